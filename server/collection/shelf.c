#include "server/collection/shelf.h"

enum { TABLE_MIN = 4 };

static uint32_t *table_of(uint8_t *image, const struct shelf *s)
{
    return (uint32_t *)(void *)(image + s->table + HEAP_OVERHEAD);
}

static bool begins_behind(const uint8_t *image, const struct shelf *s, uint32_t number,
                          const uint8_t id[STREAM_ID_BYTES])
{
    return memcmp(image + shelf_at(image, s, number) + HEAP_OVERHEAD, id, STREAM_ID_BYTES) > 0;
}

/* Checks the end first, because most searches are for the last piece. */
uint32_t shelf_find(const uint8_t *image, const struct shelf *s, struct stream_id id)
{
    uint32_t low = 0, high = s->len;
    uint8_t kept[STREAM_ID_BYTES];

    stream_id_keep(kept, id);
    if (high > 0 && !begins_behind(image, s, high - 1, kept))
        return high;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (begins_behind(image, s, middle, kept))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

size_t shelf_wants(const struct shelf *s)
{
    return heap_cost(((size_t)s->len + TABLE_MIN) * 2 * sizeof(uint32_t));
}

/* Makes room for one more offset at the end of the table. */
static bool make_room(uint8_t *image, struct heap *heap, struct shelf *s)
{
    uint32_t room = s->table != 0 ? heap_room(image, s->table) / (uint32_t)sizeof(uint32_t) : 0, grown;

    if (s->from + s->len < room)
        return true;
    if (s->from > 0 && s->from >= s->len) {
        memmove(table_of(image, s), table_of(image, s) + s->from, s->len * sizeof(uint32_t));
        s->from = 0;
        return true;
    }
    grown = heap_take(image, heap, (s->len < TABLE_MIN ? TABLE_MIN : s->len * 2) * sizeof(uint32_t));
    if (grown == 0)
        return false;
    if (s->len > 0)
        memcpy(image + grown + HEAP_OVERHEAD, table_of(image, s) + s->from, s->len * sizeof(uint32_t));
    if (s->table != 0)
        heap_give(image, heap, s->table);
    s->table = grown;
    s->from = 0;
    return true;
}

bool shelf_insert(uint8_t *image, struct heap *heap, struct shelf *s, uint32_t number, uint32_t piece)
{
    uint32_t *at;

    if (!make_room(image, heap, s))
        return false;
    at = table_of(image, s) + s->from + number;
    memmove(at + 1, at, (s->len - number) * sizeof *at);
    *at = piece;
    s->len++;
    return true;
}

void shelf_set(uint8_t *image, const struct shelf *s, uint32_t number, uint32_t piece)
{
    table_of(image, s)[s->from + number] = piece;
}

void shelf_remove(uint8_t *image, struct heap *heap, struct shelf *s, uint32_t number, uint32_t count)
{
    uint32_t *at = table_of(image, s) + s->from + number;

    if (number > 0)
        memmove(at, at + count, (s->len - number - count) * sizeof *at);
    else
        s->from += count;
    s->len -= count;
    if (s->len > 0)
        return;
    heap_give(image, heap, s->table);
    *s = (struct shelf){0};
}

void shelf_scrub(uint8_t *image, const struct shelf *s)
{
    if (s->table == 0)
        return;
    heap_scrub_bytes(image + s->table + HEAP_OVERHEAD, s->from * sizeof(uint32_t));
    heap_scrub_rest(image, s->table, ((size_t)s->from + s->len) * sizeof(uint32_t));
}
