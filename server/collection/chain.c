#include "server/collection/chain.h"

#include "server/base/check.h"

enum {
    CHUNK_MIN = 512,
    CHUNK_MAX = 4096,
    SIZE_MAX_OF_IMAGE = 1 << 30, /* the same limit as in hashed.c */
};

static struct chain *head_of(uint8_t *image)
{
    return (struct chain *)(void *)image;
}
static struct chunk *chunk_at(uint8_t *image, uint32_t chunk)
{
    return (struct chunk *)(void *)(image + chunk + HEAP_OVERHEAD);
}
static uint8_t *bytes_of(struct chunk *c)
{
    return (uint8_t *)(c + 1);
}
static uint32_t used_by(const struct chunk *c)
{
    return c->to - c->from;
}
static uint32_t room_of(const uint8_t *image, uint32_t chunk)
{
    return heap_room(image, chunk) - (uint32_t)sizeof(struct chunk);
}

/* Returns the size of a new chunk: a sixteenth of the list. So a half empty chunk wastes little memory
 * compared to the list. */
static uint32_t chunk_bytes(const struct chain *h)
{
    uint32_t bytes = h->bytes / 16;

    bytes = bytes < CHUNK_MIN ? CHUNK_MIN : bytes > CHUNK_MAX ? CHUNK_MAX : bytes;
    return bytes - HEAP_OVERHEAD - (uint32_t)sizeof(struct chunk);
}

/* ---- chunks ---- */

/* Adds a chunk between two neighbours. `before` or `after` is 0 at an end of the list. `number` is the number
 * of elements before the chunk. Returns 0 if there is no room. */
static uint32_t add_chunk(uint8_t *image, uint32_t before, uint32_t after, uint32_t number, uint32_t bytes)
{
    struct chain *h = head_of(image);
    uint32_t chunk = heap_take(image, &h->heap, sizeof(struct chunk) + bytes);

    if (chunk == 0)
        return 0;
    *chunk_at(image, chunk) = (struct chunk){.before = before, .after = after};
    *(before != 0 ? &chunk_at(image, before)->after : &h->first) = chunk;
    *(after != 0 ? &chunk_at(image, after)->before : &h->last) = chunk;
    if (before != 0)
        milestones_add(&h->milestones, chunk, number);
    else if (after != 0)
        milestones_add(&h->milestones, after, number);
    return chunk;
}

static void drop_chunk(uint8_t *image, uint32_t chunk)
{
    struct chain *h = head_of(image);
    struct chunk *c = chunk_at(image, chunk);

    *(c->before != 0 ? &chunk_at(image, c->before)->after : &h->first) = c->after;
    *(c->after != 0 ? &chunk_at(image, c->after)->before : &h->last) = c->before;
    milestones_remove(&h->milestones, c->before != 0 ? chunk : c->after);
    h->loosened += heap_room(image, chunk);
    heap_give(image, &h->heap, chunk);
}

/* Moves all elements of a chunk, so that they begin at `from`. */
static void shift(struct chunk *c, uint32_t from)
{
    memmove(bytes_of(c) + from, bytes_of(c) + c->from, used_by(c));
    c->to = from + used_by(c);
    c->from = from;
}

/* Call this after elements were added behind `place`, or removed if `more` is negative. */
static void count_more(struct chain *h, const struct list_place *place, int32_t more)
{
    if (place->chunk == h->first)
        h->milestones.begin += (uint32_t)more;
    else if (place->chunk != h->last)
        milestones_shift(&h->milestones, place->chunk, place->number, more);
    h->count += (uint32_t)more;
}

/* Makes room for an element at *place by moving the elements on the shorter side. If there is no room on that
 * side, all elements move, and the free bytes are divided between both sides. This is done only if at least
 * an eighth of the chunk stays free. Otherwise, it would soon be needed again. */
static bool open_gap(uint8_t *image, struct list_place *place, uint32_t size)
{
    struct chunk *c = chunk_at(image, place->chunk);
    uint32_t room = room_of(image, place->chunk), used = used_by(c), ahead = place->at - c->from;
    bool in_front = 2 * ahead < used || (used == 0 && c->from > 0);
    uint8_t *bytes = bytes_of(c);

    if (used + size > room)
        return false;
    if (in_front ? c->from < size : c->to + size > room) {
        uint32_t left = room - used - size;

        if (left < room / 8)
            return false;
        shift(c, left / 2 + (in_front ? size : 0));
        place->at = c->from + ahead;
    }
    if (in_front) {
        memmove(bytes + c->from - size, bytes + c->from, ahead);
        c->from -= size;
        place->at -= size;
    } else {
        memmove(bytes + place->at + size, bytes + place->at, used - ahead);
        c->to += size;
    }
    return true;
}

/* Moves the elements behind the place to a new chunk. */
static bool split(uint8_t *image, struct list_place place)
{
    struct chain *h = head_of(image);
    struct chunk *c = chunk_at(image, place.chunk), *next;
    uint32_t tail = c->to - place.at, most = chunk_bytes(h),
             chunk = add_chunk(image, place.chunk, c->after, place.number, tail > most ? tail : most);

    if (chunk == 0)
        return false;
    next = chunk_at(image, chunk);
    memcpy(bytes_of(next), bytes_of(c) + place.at, tail);
    next->to = tail;
    for (uint32_t at = 0; at < tail; at += (uint32_t)element_size_at(bytes_of(next) + at))
        next->count++;
    c->count -= next->count;
    c->to = place.at;
    return true;
}

/* Makes room in a new chunk. The chunk will be filled from the side where its neighbour is. */
static bool open_chunk(uint8_t *image, struct list_place *place, uint32_t before, uint32_t after, bool back,
                       uint32_t size)
{
    uint32_t most = chunk_bytes(head_of(image)),
             chunk = add_chunk(image, before, after, place->number, size > most / 4 ? size : most);
    struct chunk *c;

    if (chunk == 0)
        return false;
    c = chunk_at(image, chunk);
    c->from = c->to = back ? room_of(image, chunk) : 0;
    *place = (struct list_place){chunk, c->from, place->number};
    return open_gap(image, place, size);
}

/* Makes room in the neighbour or in a new chunk, because the chunk of *place is full. */
static bool open_elsewhere(uint8_t *image, struct list_place *place, uint32_t size)
{
    struct chunk *c = chunk_at(image, place->chunk);
    bool left = place->at == c->from;
    uint32_t neighbour = left ? c->before : c->after;
    struct list_place there = {neighbour, 0, place->number};

    if (neighbour != 0) {
        there.at = left ? chunk_at(image, neighbour)->to : chunk_at(image, neighbour)->from;
        if (open_gap(image, &there, size)) {
            *place = there;
            return true;
        }
    }
    return left ? open_chunk(image, place, neighbour, place->chunk, true, size)
                : open_chunk(image, place, place->chunk, neighbour, false, size);
}

bool chain_insert(uint8_t *image, struct list_place *place, const struct element *e)
{
    struct chain *h = head_of(image);
    uint32_t size = (uint32_t)element_size(e);

    if (place->chunk == 0) {
        if (!open_chunk(image, place, 0, 0, false, size))
            return false;
    } else if (!open_gap(image, place, size)) {
        const struct chunk *c = chunk_at(image, place->chunk);

        if (place->at != c->from && place->at != c->to && !split(image, *place))
            return false;
        if (!open_gap(image, place, size) && !open_elsewhere(image, place, size))
            return false;
    }
    element_put(bytes_of(chunk_at(image, place->chunk)) + place->at, e);
    chunk_at(image, place->chunk)->count++;
    count_more(h, place, 1);
    h->bytes += size;
    return true;
}

bool chain_append(uint8_t *image, const struct element *e)
{
    struct chain *h = head_of(image);
    struct chunk *c = chunk_at(image, h->last);
    size_t size = element_size(e);

    if (h->last == 0 || c->to + size > room_of(image, h->last))
        return false;
    element_put(bytes_of(c) + c->to, e);
    c->to += (uint32_t)size;
    c->count++;
    count_more(h, &(struct list_place){.chunk = h->last}, 1);
    h->bytes += (uint32_t)size;
    return true;
}

void chain_fit_last(uint8_t *image, const struct element *e)
{
    struct chain *h = head_of(image);
    uint32_t to = h->last != 0 ? chunk_at(image, h->last)->to : 0;

    if (h->last != 0 && to + element_size(e) > room_of(image, h->last))
        (void)heap_resize(image, &h->heap, h->last, sizeof(struct chunk) + to);
}

bool chain_replace(uint8_t *image, struct list_place place, const struct element *e)
{
    struct chunk *c = chunk_at(image, place.chunk);
    uint32_t had, size = (uint32_t)element_size(e), more;
    uint8_t *bytes;

    if (place.at == c->to) { /* the element is the first one of the next chunk */
        place.chunk = c->after;
        c = chunk_at(image, place.chunk);
        place.at = c->from;
    }
    bytes = bytes_of(c);
    had = (uint32_t)element_size_at(bytes + place.at);
    more = size > had ? size - had : 0;
    if (more > 0 && c->to + more > room_of(image, place.chunk)) {
        if (c->from < more)
            return false;
        memmove(bytes + c->from - more, bytes + c->from, place.at - c->from);
        c->from -= more;
        place.at -= more;
    } else if (size != had) {
        memmove(bytes + place.at + size, bytes + place.at + had, c->to - place.at - had);
        c->to = c->to - had + size;
    }
    element_put(bytes + place.at, e);
    head_of(image)->bytes += size - had;
    return true;
}

/* ---- removing ---- */

/* Removes up to n elements of one chunk, but never all of its elements. Returns how many were removed. */
static uint32_t remove_some(struct chain *h, struct chunk *c, struct list_place *place, uint32_t n)
{
    uint32_t end = place->at, done = 0, size;
    uint8_t *bytes = bytes_of(c);

    for (; done < n && end < c->to; done++)
        end += (uint32_t)element_size_at(bytes + end);
    size = end - place->at;
    if (place->at - c->from < c->to - end) {
        memmove(bytes + c->from + size, bytes + c->from, place->at - c->from);
        c->from += size;
        place->at = end;
    } else {
        memmove(bytes + place->at, bytes + end, c->to - end);
        c->to -= size;
    }
    c->count -= done;
    count_more(h, place, -(int32_t)done);
    h->bytes -= size;
    return done;
}

/* Appends the next chunk to this one if both have become small. */
static void join_next(uint8_t *image, struct list_place *place)
{
    struct chunk *c = chunk_at(image, place->chunk), *next;
    uint32_t room = room_of(image, place->chunk), ahead = place->at - c->from;

    if (used_by(c) > room / 4 || c->after == 0)
        return;
    next = chunk_at(image, c->after);
    if (used_by(c) + used_by(next) > room / 2)
        return;
    if (c->to + used_by(next) > room)
        shift(c, 0);
    place->at = c->from + ahead;
    memcpy(bytes_of(c) + c->to, bytes_of(next) + next->from, used_by(next));
    c->to += used_by(next);
    c->count += next->count;
    drop_chunk(image, c->after);
}

void chain_remove(uint8_t *image, struct list_place *place, uint32_t n)
{
    struct chain *h = head_of(image);

    while (n > 0) {
        struct chunk *c = chunk_at(image, place->chunk);
        uint32_t after = c->after;

        if (place->at == c->from && n >= c->count) {
            n -= c->count;
            count_more(h, place, -(int32_t)c->count);
            h->bytes -= used_by(c);
            drop_chunk(image, place->chunk);
        } else if (place->at != c->to) {
            n -= remove_some(h, c, place, n);
            continue;
        }
        place->chunk = after != 0 ? after : h->last;
        place->at = after != 0     ? chunk_at(image, after)->from
                    : h->last != 0 ? chunk_at(image, h->last)->to
                                   : 0;
    }
    if (place->chunk != 0)
        join_next(image, place);
}

/* ---- its length ---- */

size_t chain_size(size_t run_len)
{
    size_t size = sizeof(struct chain) + heap_cost(sizeof(struct chunk) + run_len) + CHUNK_MIN + HEAP_END;

    size = (size + 7) & ~(size_t)7;
    return size > PACKED_MAX ? size : PACKED_MAX + 8;
}

static void make_empty(uint8_t *image, size_t size)
{
    struct chain *h = head_of(image);

    memset(h, 0, sizeof *h);
    h->head = (struct collection_head){.kind = COLLECTION_LIST, .flags = COLLECTION_HASHED};
    heap_make(image, &h->heap, sizeof *h, (uint32_t)size);
}

bool chain_append_all(uint8_t *image, struct slice elements, uint32_t count)
{
    struct chain *h = head_of(image);
    uint32_t len = (uint32_t)elements.len;
    uint32_t chunk = add_chunk(image, h->last, 0, h->count, len);
    struct chunk *c;

    if (chunk == 0)
        return false;
    c = chunk_at(image, chunk);
    memcpy(bytes_of(c), elements.data, len);
    c->to = len;
    c->count = count;
    h->count += count;
    h->bytes += len;
    return true;
}

void chain_make(uint8_t *image, size_t size, const uint8_t *run, size_t run_len)
{
    make_empty(image, size);
    if (run_len > PACKED_HEAD)
        CHECK(chain_append_all(image, (struct slice){run + PACKED_HEAD, run_len - PACKED_HEAD},
                               collection_head(run).packed_count));
}

struct list_place chain_place(const uint8_t *image, struct list_place of_run)
{
    return (struct list_place){chain_look(image)->first, of_run.at - PACKED_HEAD, of_run.number};
}

/* One more chunk is enough. Growing often is cheap, because the store reserves addresses behind the image
 * (store_edit_resize()), and a larger step would waste memory. */
size_t chain_wants(const uint8_t *image, const struct element *e)
{
    const struct chain *h = chain_look(image);
    size_t most = chunk_bytes(h), size = element_size(e),
           more = heap_cost(sizeof(struct chunk) + (size > most ? size : most));

    return h->heap.size + more <= SIZE_MAX_OF_IMAGE ? h->heap.size + more : 0;
}

size_t chain_wants_for_all(const uint8_t *image, struct slice elements)
{
    const struct heap *heap = &chain_look(image)->heap;
    size_t size = heap->size - heap_loose_end(image, heap) + heap_cost(sizeof(struct chunk) + elements.len);

    if (size < heap->size + HEAP_PIECE_MIN)
        size = heap->size + HEAP_PIECE_MIN;
    return size <= SIZE_MAX_OF_IMAGE ? size : 0;
}

void chain_lengthen(uint8_t *image, size_t size)
{
    heap_lengthen(image, &head_of(image)->heap, (uint32_t)size);
}

size_t chain_could_be(const uint8_t *image)
{
    return heap_could_be(image, &chain_look(image)->heap, PACKED_MAX + 8);
}

void chain_shorten(uint8_t *image, size_t size)
{
    struct heap *heap = &head_of(image)->heap;

    heap_shorten(image, heap, heap->size - (uint32_t)size);
}

static void moved(uint8_t *image, uint32_t from, uint32_t to)
{
    struct chain *h = head_of(image);
    const struct chunk *c = chunk_at(image, to);

    milestones_moved(&h->milestones, from, to);
    *(c->before != 0 ? &chunk_at(image, c->before)->after : &h->first) = to;
    *(c->after != 0 ? &chunk_at(image, c->after)->before : &h->last) = to;
}

/* Updates the flag that decides what OBJECT ENCODING returns. In redis, this depends on the number of
 * bytes. */
static void note_size(struct chain *h)
{
    enum { LARGE = 8185, SMALL = 4096 };

    if (h->bytes > LARGE)
        h->head.flags |= COLLECTION_LARGE;
    else if (h->bytes <= SMALL)
        h->head.flags &= (uint8_t)~COLLECTION_LARGE;
}

void chain_tidy(uint8_t *image)
{
    enum { AHEAD = 4, AT_ONCE = 256 * 1024 };
    struct chain *h = head_of(image);
    uint32_t bytes = h->loosened < AT_ONCE / AHEAD ? h->loosened : AT_ONCE / AHEAD;

    note_size(h);
    if (bytes == 0)
        return;
    if (h->heap.free > h->heap.size / 4)
        heap_slide(image, &h->heap, AHEAD * bytes, moved);
    h->loosened -= bytes;
}

void chain_scrub(uint8_t *image)
{
    struct chunk *c;

    heap_scrub_free(image, &chain_look(image)->heap);
    for (uint32_t at = chain_look(image)->first; at != 0; at = c->after) {
        c = chunk_at(image, at);
        heap_scrub_bytes(bytes_of(c), c->from);
        heap_scrub_rest(image, at, sizeof *c + c->to);
    }
}

bool chain_is_small(const uint8_t *image)
{
    return chain_look(image)->bytes <= PACKED_MAX / 2;
}

size_t chain_pack(uint8_t *run, const uint8_t *image)
{
    size_t len = list_make(run);
    struct collection_head head = collection_head(run);
    const struct chunk *c;

    for (uint32_t at = chain_look(image)->first; at != 0; at = c->after) {
        c = chain_chunk(image, at);
        memcpy(run + len, (const uint8_t *)(c + 1) + c->from, used_by(c));
        len += used_by(c);
    }
    head.packed_count = (uint16_t)chain_look(image)->count;
    memcpy(run, &head, sizeof head);
    return len;
}

/* ---- images from elsewhere ---- */

/* Reads a chunk from untrusted bytes, and finds its elements. Returns false if the chunk is invalid. */
static bool said_chunk(const uint8_t *from, size_t len, uint32_t at, struct chunk *c, struct slice *elements)
{
    size_t begin = (size_t)at + HEAP_OVERHEAD + sizeof *c;

    if (at < offsetof(struct chain, milestones) || begin > len)
        return false;
    memcpy(c, from + at + HEAP_OVERHEAD, sizeof *c);
    if (c->from >= c->to || c->to > len - begin)
        return false;
    *elements = (struct slice){from + begin + c->from, c->to - c->from};
    return true;
}

size_t chain_arrival_size(const uint8_t *from, size_t len)
{
    size_t size = sizeof(struct chain) + HEAP_END + HEAP_PIECE_MIN;
    uint32_t count = 0, some;
    struct slice elements;
    size_t bytes = 0;
    struct chain h;
    struct chunk c;

    if (len <= PACKED_MAX || len > SIZE_MAX_OF_IMAGE || len < sizeof h)
        return 0;
    memcpy(&h, from, sizeof h);
    if (h.head.kind != COLLECTION_LIST || (h.head.flags & ~(unsigned)COLLECTION_LARGE) != COLLECTION_HASHED ||
        h.first == 0)
        return 0;
    /* if the links form a circle, the total length soon exceeds the limit */
    for (uint32_t at = h.first; at != 0; at = c.after) {
        if (!said_chunk(from, len, at, &c, &elements) ||
            !elements_are_valid(elements.data, elements.len, &some) || some != c.count ||
            bytes + elements.len > len)
            return 0;
        count += some;
        bytes += elements.len;
        size += heap_cost(sizeof c + elements.len);
    }
    if (count != h.count || size > SIZE_MAX_OF_IMAGE)
        return 0;
    size = (size + 7) & ~(size_t)7;
    return size > PACKED_MAX ? size : PACKED_MAX + 8;
}

bool chain_arrive(uint8_t *to, size_t size, const uint8_t *from, size_t len, struct spent_pages *spent)
{
    struct slice elements;
    struct chain h;
    struct chunk c;
    uint32_t some;

    memcpy(&h, from, sizeof h);
    make_empty(to, size);
    heap_spend_free(from, len, h.heap.first, spent);
    for (uint32_t at = h.first; at != 0; at = c.after) {
        /* If crafted pieces overlap, some of these bytes may be gone. */
        if (!said_chunk(from, len, at, &c, &elements) ||
            (spent != NULL && !(elements_are_valid(elements.data, elements.len, &some) && some == c.count)) ||
            !chain_append_all(to, elements, c.count))
            return false;
        heap_spend_checked(from, len, at, spent);
    }
    note_size(head_of(to));
    return chain_look(to)->count == h.count;
}

void chain_check(const uint8_t *image)
{
    const struct chain *h = chain_look(image);
    uint32_t count = 0, bytes = 0, before = 0, some, found = 0;
    const struct chunk *c;

    heap_check(image, &h->heap);
    CHECK(collection_is_hashed(image) && h->heap.size > PACKED_MAX);
    for (uint32_t at = h->first; at != 0; before = at, at = c->after) {
        c = chain_chunk(image, at);
        CHECK(c->before == before && c->count > 0 && c->from < c->to && c->to <= room_of(image, at));
        CHECK(elements_are_valid((const uint8_t *)(c + 1) + c->from, used_by(c), &some) && some == c->count);
        if (found < h->milestones.used && h->milestones.at[found].chunk == at)
            CHECK(before != 0 && milestone_number(&h->milestones, found++) == count);
        count += some;
        bytes += used_by(c);
    }
    CHECK(found == h->milestones.used);
    CHECK(h->last == before && count == h->count && bytes == h->bytes);
}
