#include "server/collection/stream.h"

#include "server/base/check.h"
#include "server/collection/stream_inside.h"

enum { NAMED = 1, HAS_SEQ = 2, FLAG_BITS = 2, VARINT_MAX = 10 };
/* the longest time in milliseconds between a chunk's first ID and its last one */
#define SPAN_MAX (UINT64_C(1) << 48)

/* ---- words: elements (element.h) without their last byte, because they are only read forwards ---- */

static size_t word_less(uint8_t code)
{
    return code == ELEMENT_LONG ? 5 : 1;
}
static size_t word_size(const struct element *e)
{
    return element_size(e) - word_less(e->code);
}
static size_t word_size_at(const uint8_t *at)
{
    return element_size_at(at) - word_less(at[0]);
}

static uint8_t *word_put(uint8_t *to, const struct element *e)
{
    uint32_t len = (uint32_t)e->text.len;

    *to++ = e->code;
    if (e->code > ELEMENT_INTEGER) {
        memcpy(to, &e->number, e->code - ELEMENT_INTEGER);
        return to + (e->code - ELEMENT_INTEGER);
    }
    if (e->code == ELEMENT_LONG) {
        memcpy(to, &len, sizeof len);
        to += sizeof len;
    }
    if (len > 0)
        memcpy(to, e->text.data, len);
    return to + len;
}

/* Checks untrusted bytes up to `end`. Returns 0 if they do not begin with a valid word. */
static size_t word_check(const uint8_t *at, const uint8_t *end)
{
    size_t left = (size_t)(end - at), size;

    if (left == 0 || at[0] > ELEMENT_INTEGER + 8 || (at[0] == ELEMENT_LONG && left < 5))
        return 0;
    size = word_size_at(at);
    return size <= left ? size : 0;
}

/* ---- numbers of 1 to 10 bytes, 7 bits in each ---- */

static uint8_t *varint_put(uint8_t *to, uint64_t v)
{
    for (; v >= 0x80; v >>= 7)
        *to++ = (uint8_t)(v | 0x80);
    *to++ = (uint8_t)v;
    return to;
}
static const uint8_t *varint_get(const uint8_t *at, uint64_t *v)
{
    *v = 0;
    for (unsigned shift = 0;; shift += 7) {
        *v |= (uint64_t)(*at & 0x7f) << shift;
        if ((*at++ & 0x80) == 0)
            return at;
    }
}
/* Like varint_get(), with untrusted bytes up to `end`. Returns NULL if they are invalid. */
static const uint8_t *varint_check(const uint8_t *at, const uint8_t *end, uint64_t *v)
{
    for (unsigned i = 0; i < VARINT_MAX && at + i < end; i++)
        if ((at[i] & 0x80) == 0)
            return varint_get(at, v);
    return NULL;
}

/* ---- entries as bytes ---- */

/* The part of an entry before its words. */
struct entry {
    struct stream_id id;
    bool named;
    uint64_t pairs; /* only stored in the entry if `named` is set */
};

static uint8_t *entry_put(uint8_t *to, struct stream_id first, const struct entry *e)
{
    to = varint_put(to, (e->id.ms - first.ms) << FLAG_BITS | (e->id.seq != 0 ? HAS_SEQ : 0) |
                            (e->named ? NAMED : 0));
    if (e->id.seq != 0)
        to = varint_put(to, e->id.seq);
    return e->named ? varint_put(to, e->pairs) : to;
}

static const uint8_t *entry_get(const uint8_t *at, struct stream_id first, struct entry *e)
{
    uint64_t head;

    at = varint_get(at, &head);
    *e = (struct entry){.id = {first.ms + (head >> FLAG_BITS), 0}, .named = head & NAMED};
    if (head & HAS_SEQ)
        at = varint_get(at, &e->id.seq);
    return e->named ? varint_get(at, &e->pairs) : at;
}

/* Reads an entry from untrusted bytes up to `end`, and also checks all its words. Returns NULL if the bytes
 * are invalid. */
static const uint8_t *entry_check(const uint8_t *at, const uint8_t *end, struct stream_id first,
                                  uint32_t fields, struct entry *e)
{
    uint64_t head, words = fields, ignored;
    const uint8_t *next = varint_check(at, end, &head);

    if (next == NULL || ((head & HAS_SEQ) && (next = varint_check(next, end, &ignored)) == NULL) ||
        ((head & NAMED) && (next = varint_check(next, end, &ignored)) == NULL))
        return NULL;
    next = entry_get(at, first, e);
    if (e->named)
        words = e->pairs <= UINT32_MAX ? 2 * e->pairs : 0;
    if (words == 0 || head >> FLAG_BITS >= SPAN_MAX || first.ms + (head >> FLAG_BITS) < first.ms)
        return NULL;
    for (; words > 0; words--) {
        size_t size = word_check(next, end);

        if (size == 0)
            return NULL;
        next += size;
    }
    return next;
}

static const uint8_t *skip_words(const uint8_t *at, uint64_t words)
{
    for (; words > 0; words--)
        at += word_size_at(at);
    return at;
}

static const uint8_t *entry_skip(const uint8_t *at, const struct stream_chunk *c, struct stream_id first,
                                 struct entry *e)
{
    at = entry_get(at, first, e);
    return skip_words(at, e->named ? 2 * e->pairs : c->fields);
}

/* ---- its length ---- */

size_t stream_make(uint8_t *image)
{
    struct stream *s = stream_head(image);
    size_t size = sizeof *s + HEAP_PIECE_MIN + HEAP_END;

    memset(s, 0, sizeof *s);
    s->head.kind = COLLECTION_STREAM;
    heap_make(image, &s->heap, sizeof *s, (uint32_t)size);
    return size;
}

void stream_lengthen(uint8_t *image, size_t size)
{
    heap_lengthen(image, &stream_head(image)->heap, (uint32_t)size);
}

void stream_shorten(uint8_t *image, size_t size)
{
    struct heap *heap = &stream_head(image)->heap;

    heap_shorten(image, heap, heap->size - (uint32_t)size);
}

size_t stream_could_be(const uint8_t *image)
{
    return heap_could_be(image, &stream_look(image)->heap, PACKED_MAX + 8);
}

bool stream_is_small(const uint8_t *image)
{
    const struct heap *heap = &stream_look(image)->heap;

    return heap->size - heap->free <= PACKED_MAX / 2;
}

size_t stream_pack(uint8_t *run, const uint8_t *image)
{
    size_t len = stream_look(image)->heap.size, size = stream_copy_size(image, len);

    CHECK(size > 0 && size <= PACKED_MAX);
    stream_copy(run, size, image, len, NULL);
    return stream_cut(run);
}

size_t stream_wants(const uint8_t *image, size_t bytes)
{
    size_t size = stream_look(image)->heap.size, more = heap_cost(bytes);
    size_t step = size < STREAM_CHUNK_BYTES ? size : STREAM_CHUNK_BYTES;

    /* A large stream can grow often, but should not grow for each entry. */
    if (size > PACKED_MAX && more < step)
        more = step;
    return size + more <= STREAM_SIZE_MAX ? size + more : 0;
}

size_t stream_cut(uint8_t *image)
{
    struct heap *heap = &stream_head(image)->heap;
    uint32_t loose = heap_loose_end(image, heap);

    if (loose > 0)
        heap_shorten(image, heap, loose);
    return heap->size;
}

bool stream_is_loose(const uint8_t *image)
{
    const struct heap *heap = &stream_look(image)->heap;

    return heap->size > PACKED_MAX && heap->free > heap->size / 4 * 3;
}

/* ---- adding ---- */

/* Returns the size of every `step`th word. */
static size_t words_size(const struct slice *words, uint32_t count, uint32_t step)
{
    size_t size = 0;

    for (uint32_t i = 0; i < count; i++) {
        struct element word = element_of(words[i * step]);

        size += word_size(&word);
    }
    return size;
}
static uint8_t *words_put(uint8_t *to, const struct slice *words, uint32_t count, uint32_t step)
{
    for (uint32_t i = 0; i < count; i++) {
        struct element word = element_of(words[i * step]);

        to = word_put(to, &word);
    }
    return to;
}

static size_t entry_size(struct stream_id first, const struct entry *e, const struct slice *words)
{
    uint8_t head[3 * VARINT_MAX];
    uint32_t pairs = (uint32_t)e->pairs;

    return (size_t)(entry_put(head, first, e) - head) +
           (e->named ? words_size(words, 2 * pairs, 1) : words_size(words + 1, pairs, 2));
}

static bool has_these_fields(const struct stream_chunk *c, const struct slice *words, uint32_t pairs)
{
    const uint8_t *name = chunk_bytes(c);

    if (c->fields != pairs)
        return false;
    for (uint32_t i = 0; i < pairs; i++, name += word_size_at(name)) {
        struct element field = element_of(words[2 * i]);

        if (!element_is(name, &field))
            return false;
    }
    return true;
}

/* Makes room for `bytes` in the last chunk, which may move. Returns false if the image has to grow. */
static bool widen(uint8_t *image, uint32_t *chunk, size_t bytes)
{
    enum { AHEAD = 512 };
    struct stream *s = stream_head(image);
    size_t ahead = s->heap.size > PACKED_MAX ? AHEAD : 0, needed = sizeof(struct stream_chunk) + bytes;
    uint32_t wider;

    if (heap_room(image, *chunk) >= needed || heap_resize(image, &s->heap, *chunk, needed + ahead) ||
        heap_resize(image, &s->heap, *chunk, needed))
        return true;
    if ((wider = heap_take(image, &s->heap, needed + ahead)) == 0)
        return false;
    memcpy(image + wider + HEAP_OVERHEAD, image + *chunk + HEAP_OVERHEAD,
           sizeof(struct stream_chunk) + stream_chunk(image, *chunk)->used);
    heap_give(image, &s->heap, *chunk);
    shelf_set(image, &s->chunks, s->chunks.len - 1, wider);
    *chunk = wider;
    return true;
}

/* Adds a new last chunk with the field names of its first entry, and room for `bytes` more. Returns 0 if the
 * image has to grow. */
static uint32_t open_chunk(uint8_t *image, struct stream_id id, const struct slice *words, uint32_t pairs,
                           size_t bytes)
{
    struct stream *s = stream_head(image);
    uint32_t names = (uint32_t)words_size(words, pairs, 2), chunk;
    struct stream_chunk *c;

    if ((chunk = heap_take(image, &s->heap, sizeof *c + names + bytes)) == 0)
        return 0;
    if (!shelf_insert(image, &s->heap, &s->chunks, s->chunks.len, chunk)) {
        heap_give(image, &s->heap, chunk);
        return 0;
    }
    c = chunk_change(image, chunk);
    *c = (struct stream_chunk){.fields = pairs, .names = names, .used = names};
    stream_id_keep(c->first, id);
    words_put((uint8_t *)(c + 1), words, pairs, 2);
    return chunk;
}

/* Frees the unused bytes of the last chunk, because it gets no more entries. */
static void seal(uint8_t *image, uint32_t chunk)
{
    heap_resize(image, &stream_head(image)->heap, chunk,
                sizeof(struct stream_chunk) + stream_chunk(image, chunk)->used);
}

/* Returns the chunk for a new entry: the last chunk, or a new one if the last one is full. Returns 0 if the
 * image has to grow. */
static uint32_t chunk_for(uint8_t *image, struct entry *e, const struct slice *words, size_t *size)
{
    const struct shelf *chunks = &stream_look(image)->chunks;
    uint32_t chunk = chunks->len > 0 ? shelf_at(image, chunks, chunks->len - 1) : 0;
    const struct stream_chunk *c;
    struct stream_id first;

    if (chunk != 0) {
        c = stream_chunk(image, chunk);
        first = stream_id_kept(c->first);
        e->named = !has_these_fields(c, words, (uint32_t)e->pairs);
        *size = entry_size(first, e, words);
        if (c->count < STREAM_CHUNK_ENTRIES && c->used + *size <= STREAM_CHUNK_BYTES &&
            e->id.ms - first.ms < SPAN_MAX)
            return widen(image, &chunk, c->used + *size) ? chunk : 0;
        seal(image, chunk);
    }
    e->named = false;
    *size = entry_size(e->id, e, words);
    return open_chunk(image, e->id, words, (uint32_t)e->pairs, *size);
}

bool stream_add(uint8_t *image, struct stream_id id, const struct slice *words, uint32_t pairs)
{
    struct stream *s = stream_head(image);
    struct entry e = {.id = id, .pairs = pairs};
    struct stream_chunk *c;
    size_t size;
    uint32_t chunk = chunk_for(image, &e, words, &size);
    uint8_t *to;

    if (chunk == 0)
        return false;
    c = chunk_change(image, chunk);
    to = entry_put((uint8_t *)(c + 1) + c->used, stream_id_kept(c->first), &e);
    if (e.named)
        words_put(to, words, 2 * pairs, 1);
    else
        words_put(to, words + 1, pairs, 2);
    c->used += (uint32_t)size;
    c->count++;
    s->count++;
    s->added++;
    stream_id_keep(s->last, id);
    return true;
}

size_t stream_add_wants(const uint8_t *image, const struct slice *words, uint32_t pairs)
{
    size_t bytes = sizeof(struct stream_chunk) + 3 * VARINT_MAX + words_size(words, 2 * pairs, 1);
    const struct shelf *chunks = &stream_look(image)->chunks;

    if (chunks->len > 0 && bytes < STREAM_CHUNK_BYTES) /* the last chunk may have to move */
        bytes += stream_chunk(image, shelf_at(image, chunks, chunks->len - 1))->used;
    return stream_wants(image, bytes + shelf_wants(chunks));
}

/* ---- reading ---- */

static bool open_next(struct stream_walk *w)
{
    const struct shelf *chunks = &stream_look(w->image)->chunks;
    const struct stream_chunk *c;
    struct stream_id first;
    struct entry e;
    uint32_t at;

    if (w->back ? w->chunk == 0 : w->chunk == chunks->len)
        return false;
    w->open = shelf_at(w->image, chunks, w->back ? --w->chunk : w->chunk++);
    c = stream_chunk(w->image, w->open);
    w->left = c->count;
    w->at = (uint32_t)(chunk_bytes(c) + c->names - w->image);
    if (!w->back)
        return true;
    first = stream_id_kept(c->first);
    w->left = 0;
    for (at = w->at; w->left < c->count; w->left++) {
        uint32_t next = (uint32_t)(entry_skip(w->image + at, c, first, &e) - w->image);

        if (stream_id_compare(e.id, w->from) > 0)
            break;
        w->starts[w->left] = at;
        at = next;
    }
    return true;
}

void stream_walk_begin(struct stream_walk *w, const uint8_t *image, struct stream_id from, bool back)
{
    uint32_t chunk = shelf_find(image, &stream_look(image)->chunks, from);

    w->image = image;
    w->back = back;
    w->from = from;
    w->chunk = back || chunk == 0 ? chunk : chunk - 1;
    w->open = w->left = w->pairs = 0;
}

static void read_entry(struct stream_walk *w, uint32_t at)
{
    const struct stream_chunk *c = stream_chunk(w->image, w->open);
    struct entry e;

    w->word = (uint32_t)(entry_get(w->image + at, stream_id_kept(c->first), &e) - w->image);
    w->name = (uint32_t)(chunk_bytes(c) - w->image);
    w->id = e.id;
    w->named = e.named;
    w->pairs = e.named ? (uint32_t)e.pairs : c->fields;
}

bool stream_walk_next(struct stream_walk *w)
{
    do {
        if (w->pairs > 0 && !w->back) {
            const uint8_t *end = skip_words(w->image + w->word, w->named ? 2 * (uint64_t)w->pairs : w->pairs);

            w->word = (uint32_t)(end - w->image);
            w->pairs = 0;
        }
        if (w->open != 0 && !w->back)
            w->at = w->word;
        while (w->left == 0)
            if (!open_next(w))
                return false;
        w->left--;
        read_entry(w, w->back ? w->starts[w->left] : w->at);
    } while (!w->back && stream_id_compare(w->id, w->from) < 0);
    return true;
}

static struct slice next_word(const struct stream_walk *w, uint32_t *at, uint8_t digits[ELEMENT_DIGITS])
{
    const uint8_t *word = w->image + *at;

    *at += (uint32_t)word_size_at(word);
    return element_get(word, digits);
}

void stream_walk_pair(struct stream_walk *w, struct slice *field, struct slice *value)
{
    *field = next_word(w, w->named ? &w->word : &w->name, w->digits[0]);
    *value = next_word(w, &w->word, w->digits[1]);
    w->pairs--;
}

/* Returns false if each entry that is left has field names of its own. */
static bool needs_names(const struct stream_chunk *c)
{
    const uint8_t *at = chunk_bytes(c) + c->names;
    struct entry e = {.named = true};

    for (uint32_t i = 0; i < c->count && e.named; i++)
        at = entry_skip(at, c, stream_id_kept(c->first), &e);
    return !e.named;
}

void stream_walk_names(const struct stream_walk *w, struct stream_names *names)
{
    const struct stream_chunk *c = stream_chunk(w->image, w->open);

    *names = (struct stream_names){
        .first = stream_id_kept(c->first), .left = c->fields, .at = needs_names(c) ? chunk_bytes(c) : NULL};
}

struct slice stream_names_next(struct stream_names *names)
{
    struct slice name;

    names->left--;
    if (names->at == NULL)
        return slice_of("");
    name = element_get(names->at, names->digits);
    names->at += word_size_at(names->at);
    return name;
}

bool stream_has(const uint8_t *image, struct stream_id id)
{
    struct stream_walk walk;

    stream_walk_begin(&walk, image, id, false);
    return stream_walk_next(&walk) && stream_id_compare(walk.id, id) == 0;
}

struct stream_id stream_end_id(const uint8_t *image, bool back)
{
    struct stream_walk walk;

    stream_walk_begin(&walk, image, back ? STREAM_ID_MAX : (struct stream_id){0, 0}, back);
    return stream_walk_next(&walk) ? walk.id : (struct stream_id){0, 0};
}

/* ---- removing ---- */

static void drop_chunk(uint8_t *image, uint32_t number)
{
    struct stream *s = stream_head(image);
    uint32_t chunk = shelf_at(image, &s->chunks, number);

    s->count -= stream_chunk(image, chunk)->count;
    shelf_remove(image, &s->heap, &s->chunks, number, 1);
    heap_give(image, &s->heap, chunk);
}

/* Removes the bytes from..to with `count` entries from a chunk. If the chunk is then empty, removes the
 * chunk. */
static void cut_out(uint8_t *image, uint32_t number, const uint8_t *from, const uint8_t *to, uint32_t count)
{
    struct stream *s = stream_head(image);
    struct stream_chunk *c = chunk_change(image, shelf_at(image, &s->chunks, number));
    uint8_t *bytes = (uint8_t *)(c + 1);

    if (count == c->count) {
        drop_chunk(image, number);
        return;
    }
    memmove(bytes + (from - bytes), to, (size_t)(bytes + c->used - to));
    c->used -= (uint32_t)(to - from);
    c->count -= count;
    s->count -= count;
}

bool stream_remove(uint8_t *image, struct stream_id id)
{
    struct stream *s = stream_head(image);
    uint32_t number = shelf_find(image, &s->chunks, id);
    const struct stream_chunk *c;
    const uint8_t *at, *next;
    struct stream_id first;
    struct entry e;

    if (number == 0)
        return false;
    c = stream_chunk(image, shelf_at(image, &s->chunks, --number));
    first = stream_id_kept(c->first);
    at = chunk_bytes(c) + c->names;
    for (uint32_t i = 0; i < c->count; i++, at = next) {
        next = entry_skip(at, c, first, &e);
        if (stream_id_compare(e.id, id) != 0)
            continue;
        cut_out(image, number, at, next, 1);
        if (stream_id_compare(id, stream_id_kept(s->deleted)) > 0)
            stream_id_keep(s->deleted, id);
        return true;
    }
    return false;
}

/* Returns how many entries of a chunk must be removed, at most `most`. *rest is the beginning of the
 * others. */
static uint32_t trimmed(const struct stream_chunk *c, const struct stream_trim *trim, uint64_t most,
                        const uint8_t **rest)
{
    struct stream_id first = stream_id_kept(c->first);
    uint32_t count = 0;
    struct entry e;

    for (*rest = chunk_bytes(c) + c->names; count < c->count && count < most; count++) {
        const uint8_t *next = entry_skip(*rest, c, first, &e);

        if (trim->by_id && stream_id_compare(e.id, trim->id) >= 0)
            break;
        *rest = next;
    }
    return count;
}

uint64_t stream_trim(uint8_t *image, const struct stream_trim *trim)
{
    struct stream *s = stream_head(image);
    uint64_t removed = 0;

    while (s->count > 0 && (trim->by_id || s->count > trim->keep)) {
        const struct stream_chunk *c = stream_chunk(image, shelf_at(image, &s->chunks, 0));
        uint64_t most = trim->by_id ? c->count : s->count - trim->keep;
        const uint8_t *rest;
        uint32_t count;

        if (trim->limit > 0 && removed + c->count > trim->limit)
            break;
        if (!trim->by_id && most >= c->count)
            count = c->count;
        else if (trim->chunks && !trim->by_id)
            break;
        else
            count = trimmed(c, trim, most, &rest);
        removed += count;
        if (count == c->count) {
            drop_chunk(image, 0);
            continue;
        }
        if (!trim->chunks && count > 0)
            cut_out(image, 0, chunk_bytes(c) + c->names, rest, count);
        else
            removed -= count;
        break;
    }
    return removed;
}

uint64_t stream_trim_some(uint8_t *image, const struct stream_trim *trim, struct stream_id last,
                          bool (*may_go)(void *context, struct stream_id id), void *context)
{
    struct stream *s = stream_head(image);
    uint32_t before = s->count;
    bool goes_on = true;

    for (uint32_t number = 0; goes_on && number < s->chunks.len;) {
        const struct stream_chunk *c = stream_chunk(image, shelf_at(image, &s->chunks, number));
        const uint8_t *at = chunk_bytes(c) + c->names;
        struct stream_id first = stream_id_kept(c->first);
        uint32_t chunks = s->chunks.len;

        if (trim->limit > 0 && before - s->count + c->count > trim->limit)
            break;
        /* Like redis, stop after the chunk that reaches the wanted length, even if some entries had to stay.
         */
        goes_on = trim->by_id || s->count - c->count >= trim->keep;
        for (uint32_t left = c->count; left > 0; left--) {
            struct entry e;
            const uint8_t *next = entry_skip(at, c, first, &e);

            if (stream_id_compare(e.id, last) > 0 ||
                (trim->by_id ? stream_id_compare(e.id, trim->id) >= 0 : s->count <= trim->keep))
                return before - s->count;
            if (may_go(context, e.id))
                cut_out(image, number, at, next, 1);
            else
                at = next;
        }
        number += s->chunks.len == chunks;
    }
    return before - s->count;
}

/* ---- unused bytes ---- */

/* The names keep their lengths, so that no entry has to move. */
static void scrub_names(struct stream_chunk *c)
{
    uint8_t *name = (uint8_t *)(c + 1);

    for (uint32_t i = 0; i < c->fields; i++) {
        size_t size = word_size_at(name), head = name[0] == ELEMENT_LONG ? 5 : 1;

        heap_scrub_bytes(name + head, size - head);
        name += size;
    }
}

void stream_scrub(uint8_t *image)
{
    const struct stream *s = stream_look(image);

    heap_scrub_free(image, &s->heap);
    shelf_scrub(image, &s->chunks);
    for (uint32_t i = 0; i < s->chunks.len; i++) {
        uint32_t chunk = shelf_at(image, &s->chunks, i);
        struct stream_chunk *c = chunk_change(image, chunk);

        if (!needs_names(c))
            scrub_names(c);
        heap_scrub_rest(image, chunk, sizeof *c + c->used);
    }
    stream_groups_scrub(image);
}

/* ---- what must hold ---- */

bool stream_chunk_checked(const uint8_t *from, size_t len, uint32_t at, struct stream_id *last,
                          struct stream_chunk *c, const uint8_t **bytes)
{
    const uint8_t *next, *end;
    struct stream_id first;
    struct entry e;
    uint32_t room;

    if (!heap_piece_checked(from, len, at, &next, &room) || room < sizeof *c)
        return false;
    memcpy(c, next, sizeof *c);
    *bytes = next += sizeof *c;
    first = stream_id_kept(c->first);
    if (c->used > room - sizeof *c || c->names > c->used || c->count == 0 ||
        c->count > STREAM_CHUNK_ENTRIES || c->fields == 0)
        return false;
    end = next + c->names;
    for (uint32_t i = 0; i < c->fields; i++) {
        size_t size = word_check(next, end);

        if (size == 0)
            return false;
        next += size;
    }
    if (next != end)
        return false;
    end = *bytes + c->used;
    for (uint32_t i = 0; i < c->count; i++) {
        if ((next = entry_check(next, end, first, c->fields, &e)) == NULL ||
            stream_id_compare(e.id, *last) <= 0 || stream_id_compare(e.id, first) < 0)
            return false;
        *last = e.id;
    }
    return next == end;
}

void stream_check(const uint8_t *image)
{
    const struct stream *s = stream_look(image);
    struct stream_id last = {0, 0};
    uint32_t count = 0;

    heap_check(image, &s->heap);
    CHECK(s->head.kind == COLLECTION_STREAM && s->count <= s->added);
    for (uint32_t i = 0; i < s->chunks.len; i++) {
        struct stream_chunk c;
        const uint8_t *bytes;

        CHECK(stream_chunk_checked(image, s->heap.size, shelf_at(image, &s->chunks, i), &last, &c, &bytes));
        count += c.count;
    }
    CHECK(count == s->count && stream_id_compare(last, stream_id_kept(s->last)) <= 0);
    stream_groups_check(image);
}
