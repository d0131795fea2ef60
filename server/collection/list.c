#include "server/collection/list.h"

#include "server/collection/chain.h"

/* ---- reading ---- */

static void enter(struct list_walk *w, uint32_t chunk)
{
    w->place.chunk = chunk;
    if (collection_is_hashed(w->image)) {
        const struct chunk *c = chain_chunk(w->image, chunk);

        w->base = (const uint8_t *)(c + 1);
        w->from = c->from;
        w->to = c->to;
        w->before = c->before;
        w->after = c->after;
    } else {
        w->base = w->image;
        w->from = PACKED_HEAD;
        w->to = (uint32_t)w->len;
        w->before = w->after = 0;
    }
}

void list_walk_begin(struct list_walk *w, const uint8_t *image, size_t len, struct list_place place,
                     bool back)
{
    w->image = image;
    w->len = len;
    w->back = back;
    w->place = place;
    enter(w, place.chunk);
}

const uint8_t *list_walk_step(struct list_walk *w)
{
    if (w->back) {
        if (w->place.at == w->from) {
            if (w->before == 0)
                return NULL;
            enter(w, w->before);
            w->place.at = w->to;
        }
        w->place.at -= (uint32_t)element_size_before(w->base + w->place.at);
        w->place.number--;
        w->found = w->place;
        return w->base + w->place.at;
    }
    if (w->place.at == w->to) {
        if (w->after == 0)
            return NULL;
        enter(w, w->after);
        w->place.at = w->from;
    }
    w->found = w->place;
    w->place.at += (uint32_t)element_size_at(w->base + w->place.at);
    w->place.number++;
    return w->base + w->found.at;
}

/* Finds the element with this number among `count` elements, beginning at the nearer end.
 *
 * Neighbours often have the same length. As long as they do, the next position does not depend on the byte
 * that was just read, so the processor reads several elements at the same time. But at each change of the
 * length, it has to start over. After a few changes, this would take longer than the usual way. */
static uint32_t skip(const uint8_t *base, uint32_t from, uint32_t to, uint32_t count, uint32_t number)
{
    enum { CHANGES = 8, UNKNOWN = -1 };
    int code = UNKNOWN;
    uint32_t size = 0;

    if (number <= count / 2) {
        for (unsigned changes = 0; number > 0 && changes < CHANGES; number--, from += size) {
            if (base[from] != code) {
                code = base[from] != ELEMENT_LONG ? base[from] : UNKNOWN;
                size = (uint32_t)element_size_at(base + from);
                changes++;
            }
        }
        for (; number > 0; number--)
            from += (uint32_t)element_size_at(base + from);
        return from;
    }
    for (unsigned changes = 0; number < count && changes < CHANGES; number++, to -= size) {
        if (base[to - 1] != code) {
            code = base[to - 1] != ELEMENT_LONG ? base[to - 1] : UNKNOWN;
            size = (uint32_t)element_size_before(base + to);
            changes++;
        }
    }
    for (; number < count; number++)
        to -= (uint32_t)element_size_before(base + to);
    return to;
}

/* Finds the chunk that contains the place before the element with this number. Sets *before to the number of
 * elements before the chunk. */
static uint32_t chunk_for(const uint8_t *image, uint32_t number, uint32_t *before)
{
    const struct chain *h = chain_look(image);
    const struct milestones *m = &h->milestones;
    uint32_t chunk = h->first, i = 0, next;
    const struct chunk *c;

    *before = 0;
    if (number == 0)
        return chunk;
    if (h->count - number <= 1) {
        *before = h->count - chain_chunk(image, h->last)->count;
        return h->last;
    }
    for (; i < m->used && (next = milestone_number(m, i)) <= number; i++) {
        chunk = m->at[i].chunk;
        *before = next;
    }
    c = chain_chunk(image, chunk);
    if (i < m->used && number - *before > c->count && next - number < number - *before) {
        chunk = m->at[i].chunk;
        for (*before = next; number < *before; *before -= chain_chunk(image, chunk)->count)
            chunk = chain_chunk(image, chunk)->before;
        return chunk;
    }
    for (; number - *before > c->count; c = chain_chunk(image, chunk)) {
        *before += c->count;
        chunk = c->after;
    }
    return chunk;
}

struct list_place list_place_before(const uint8_t *image, size_t len, uint32_t number)
{
    uint32_t count = collection_count(image), chunk, before;
    const struct chunk *c;

    if (number > count)
        number = count;
    if (!collection_is_hashed(image))
        return (struct list_place){0, skip(image, PACKED_HEAD, (uint32_t)len, count, number), number};
    chunk = chunk_for(image, number, &before);
    c = chain_chunk(image, chunk);
    return (struct list_place){
        chunk, skip((const uint8_t *)(c + 1), c->from, c->to, c->count, number - before), number};
}

/* ---- small ones ---- */

size_t list_make(uint8_t *run)
{
    memcpy(run, &(struct collection_head){.kind = COLLECTION_LIST}, PACKED_HEAD);
    return PACKED_HEAD;
}

static void count_more(uint8_t *run, int more)
{
    struct collection_head head = collection_head(run);

    head.packed_count = (uint16_t)(head.packed_count + more);
    memcpy(run, &head, sizeof head);
}

bool list_insert(uint8_t *run, size_t *len, struct list_place place, const struct element *e)
{
    size_t size = element_size(e);

    if (*len + size > PACKED_MAX)
        return false;
    memmove(run + place.at + size, run + place.at, *len - place.at);
    element_put(run + place.at, e);
    *len += size;
    count_more(run, 1);
    return true;
}

bool list_append_all(uint8_t *run, size_t *len, struct slice elements, uint32_t count)
{
    if (*len + elements.len > PACKED_MAX)
        return false;
    memcpy(run + *len, elements.data, elements.len);
    *len += elements.len;
    count_more(run, (int)count);
    return true;
}

bool list_replace(uint8_t *run, size_t *len, struct list_place place, const struct element *e)
{
    size_t had = element_size_at(run + place.at), size = element_size(e);

    if (*len - had + size > PACKED_MAX)
        return false;
    memmove(run + place.at + size, run + place.at + had, *len - place.at - had);
    element_put(run + place.at, e);
    *len += size - had;
    return true;
}

void list_remove(uint8_t *run, size_t *len, struct list_place place, uint32_t n)
{
    uint32_t end = place.at;

    for (uint32_t i = 0; i < n; i++)
        end += (uint32_t)element_size_at(run + end);
    memmove(run + place.at, run + end, *len - end);
    *len -= end - place.at;
    count_more(run, -(int)n);
}

/* ---- bytes from elsewhere ---- */

/* Checks untrusted bytes up to `end`. Returns the size of the element at their beginning, or 0 if there is no
 * valid element. */
static size_t element_check(const uint8_t *at, const uint8_t *end)
{
    size_t left = (size_t)(end - at), size;
    uint8_t digits[ELEMENT_DIGITS];
    struct element e;

    if (left < ELEMENT_SHORTEST || at[0] > ELEMENT_INTEGER + 8 || (at[0] == ELEMENT_LONG && left < 10) ||
        (size = element_size_at(at)) > left || at[size - 1] != at[0] ||
        element_size_before(at + size) != size)
        return 0;
    e = element_of(element_get(at, digits));
    return element_size(&e) == size && element_is(at, &e) ? size : 0; /* each text has only one valid form */
}

bool elements_are_valid(const uint8_t *at, size_t len, uint32_t *count)
{
    const uint8_t *end = at + len;
    size_t size;

    for (*count = 0; at < end; at += size, (*count)++)
        if ((size = element_check(at, end)) == 0)
            return false;
    return true;
}

bool list_is_valid(const uint8_t *run, size_t len)
{
    struct collection_head head;
    uint32_t count;

    if (len <= PACKED_HEAD || len > PACKED_MAX)
        return false;
    head = collection_head(run);
    return head.kind == COLLECTION_LIST && head.flags == 0 &&
           elements_are_valid(run + PACKED_HEAD, len - PACKED_HEAD, &count) && count == head.packed_count;
}
