#include "server/collection/stream_group.h"

#include <math.h>

#include "server/base/check.h"
#include "server/collection/stream_inside.h"

static void *piece_at(uint8_t *image, uint32_t piece)
{
    return image + piece + HEAP_OVERHEAD;
}
static const void *piece_look(const uint8_t *image, uint32_t piece)
{
    return image + piece + HEAP_OVERHEAD;
}
static uint32_t piece_of(const uint8_t *image, const void *at)
{
    return (uint32_t)((const uint8_t *)at - image) - HEAP_OVERHEAD;
}

/* ---- groups ---- */

static struct slice group_name(const uint8_t *image, uint32_t piece)
{
    return stream_group_name(piece_look(image, piece));
}

/* Returns a link from which the search for a name can begin. */
static uint32_t *group_link_before(uint8_t *image, struct slice name)
{
    struct stream *s = stream_head(image);
    const uint32_t *index = piece_look(image, s->group_index);
    uint32_t low = 0, high = s->group_index != 0 ? s->groups_len : 0;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (stream_names_compare(group_name(image, index[middle]), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 ? &((struct stream_group *)piece_at(image, index[low - 1]))->next : &s->groups;
}

/* Returns the link to the first group whose name is equal to this one or comes after it. */
static uint32_t *group_link(uint8_t *image, struct slice name, int *order)
{
    uint32_t *link = group_link_before(image, name);

    *order = 1;
    while (*link != 0 && (*order = stream_names_compare(group_name(image, *link), name)) < 0)
        link = &((struct stream_group *)piece_at(image, *link))->next;
    return link;
}

struct stream_group *stream_group_find(uint8_t *image, struct slice name)
{
    int order;
    uint32_t *link = group_link(image, name, &order);

    return *link != 0 && order == 0 ? piece_at(image, *link) : NULL;
}

const struct stream_group *stream_group_next(const uint8_t *image, const struct stream_group *before)
{
    uint32_t next = before != NULL ? before->next : stream_look(image)->groups;

    return next != 0 ? piece_look(image, next) : NULL;
}

void stream_groups_index(uint8_t *image)
{
    const struct stream *s = stream_look(image);
    uint32_t *index = piece_at(image, s->group_index);

    for (const struct stream_group *g = NULL;
         s->group_index != 0 && (g = stream_group_next(image, g)) != NULL;)
        *index++ = piece_of(image, g);
}

static size_t wider_index_bytes(const struct stream *s)
{
    return s->groups_len < STREAM_GROUPS_FEW ? 0 : 2 * (size_t)s->groups_len * sizeof(uint32_t);
}

/* Makes room for one more group in the index. Returns false if the image has to grow. */
static bool widen_index(uint8_t *image)
{
    struct stream *s = stream_head(image);
    uint32_t room = s->group_index != 0 ? heap_room(image, s->group_index) / (uint32_t)sizeof(uint32_t) : 0,
             wider;

    /* an index is made for more than a few groups, and never shrinks */
    if (s->groups_len < STREAM_GROUPS_FEW || s->groups_len < room)
        return true;
    if ((wider = heap_take(image, &s->heap, wider_index_bytes(s))) == 0)
        return false;
    if (s->group_index != 0)
        heap_give(image, &s->heap, s->group_index);
    s->group_index = wider;
    stream_groups_index(image);
    return true;
}

struct stream_group *stream_group_add(uint8_t *image, struct slice name)
{
    struct stream *s = stream_head(image);
    struct stream_group *g;
    uint32_t piece, *link;
    int order;

    if (!widen_index(image) || (piece = heap_take(image, &s->heap, sizeof *g + name.len)) == 0)
        return NULL;
    link = group_link(image, name, &order);
    g = piece_at(image, piece);
    *g = (struct stream_group){.next = *link, .name_len = (uint32_t)name.len};
    if (name.len > 0)
        memcpy(g + 1, name.data, name.len);
    *link = piece;
    s->groups_len++;
    stream_groups_index(image);
    return g;
}

size_t stream_group_wants(const uint8_t *image, struct slice name)
{
    return stream_wants(image, sizeof(struct stream_group) + name.len + HEAP_PIECE_MIN +
                                   wider_index_bytes(stream_look(image)));
}

static void give_rows(uint8_t *image, struct stream_group *g)
{
    struct heap *heap = &stream_head(image)->heap;

    while (g->rows.len > 0) {
        uint32_t piece = shelf_at(image, &g->rows, g->rows.len - 1);

        shelf_remove(image, heap, &g->rows, g->rows.len - 1, 1);
        heap_give(image, heap, piece);
    }
}

void stream_group_remove(uint8_t *image, struct stream_group *g)
{
    struct stream *s = stream_head(image);
    uint32_t *link, next;
    int order;

    give_rows(image, g);
    for (uint32_t c = g->consumers; c != 0; c = next) {
        next = ((const struct stream_consumer *)piece_look(image, c))->next;
        heap_give(image, &s->heap, c);
    }
    if (g->table != 0)
        heap_give(image, &s->heap, g->table);
    link = group_link(image, stream_group_name(g), &order);
    *link = g->next;
    s->groups_len--;
    heap_give(image, &s->heap, piece_of(image, g));
    stream_groups_index(image);
}

/* ---- consumers ---- */

/* Returns NULL if the consumer has none. */
static struct stream_hints *hints_of(const uint8_t *image, const struct stream_consumer *c)
{
    if (heap_room(image, piece_of(image, c)) < stream_consumer_bytes(c->name_len))
        return NULL;
    return (struct stream_hints *)((uintptr_t)c + stream_hints_offset(c->name_len));
}

/* Returns a link from which the search for a name can begin. The table has the consumers in no particular
 * order. Among a sample of sqrt(n) of them, the nearest one before the name is about sqrt(n) links away. */
static uint32_t *link_before(uint8_t *image, struct stream_group *g, struct slice name)
{
    enum { FEW = 16 };
    struct stream_consumer *best = NULL;

    if (g->consumers_len <= FEW)
        return &g->consumers;
    const uint32_t *table = piece_look(image, g->table);
    /* The step is odd, so that it does not follow a pattern of the names, such as one name for each core. */
    uint32_t step = (uint32_t)sqrt(g->consumers_len) | 1;

    for (uint32_t number = 0; number < g->table_len; number += step) {
        struct stream_consumer *c = piece_at(image, table[number]);

        if (table[number] != 0 && stream_names_compare(stream_consumer_name(c), name) < 0 &&
            (best == NULL || stream_names_compare(stream_consumer_name(best), stream_consumer_name(c)) < 0))
            best = c;
    }
    return best != NULL ? &best->next : &g->consumers;
}

static uint32_t *consumer_link(uint8_t *image, struct stream_group *g, struct slice name, int *order)
{
    uint32_t *link = link_before(image, g, name);

    *order = 1;
    while (*link != 0 &&
           (*order = stream_names_compare(stream_consumer_name(piece_look(image, *link)), name)) < 0)
        link = &((struct stream_consumer *)piece_at(image, *link))->next;
    return link;
}

struct stream_consumer *stream_consumer_find(uint8_t *image, const struct stream_group *g, struct slice name)
{
    int order;
    uint32_t *link = consumer_link(image, piece_at(image, piece_of(image, g)), name, &order);

    return *link != 0 && order == 0 ? piece_at(image, *link) : NULL;
}

const struct stream_consumer *stream_consumer_next(const uint8_t *image, const struct stream_group *g,
                                                   const struct stream_consumer *before)
{
    uint32_t next = before != NULL ? before->next : g->consumers;

    return next != 0 ? piece_look(image, next) : NULL;
}

struct stream_consumer *stream_consumer_at(uint8_t *image, const struct stream_group *g, uint32_t number)
{
    const uint32_t *table = piece_look(image, g->table);

    return piece_at(image, table[number]);
}

/* Finds a number that no consumer has. Returns false if the image has to grow. */
static bool free_number(uint8_t *image, struct stream_group *g, uint32_t *number)
{
    struct heap *heap = &stream_head(image)->heap;
    uint32_t *table = g->table != 0 ? piece_at(image, g->table) : NULL, wider;

    for (*number = g->consumers_len < g->table_len ? 0 : g->table_len; *number < g->table_len; ++*number)
        if (table[*number] == 0)
            return true;
    if (g->table != 0 && (g->table_len + 1) * sizeof *table <= heap_room(image, g->table))
        return true;
    if ((wider = heap_take(image, heap, (2 * (size_t)g->table_len + 2) * sizeof *table)) == 0)
        return false;
    if (g->table != 0) {
        memcpy(piece_at(image, wider), table, g->table_len * sizeof *table);
        heap_give(image, heap, g->table);
    }
    g->table = wider;
    return true;
}

struct stream_consumer *stream_consumer_add(uint8_t *image, struct stream_group *g, struct slice name)
{
    uint32_t number, piece, *link, *table;
    struct stream_consumer *c;
    int order;

    if (!free_number(image, g, &number) ||
        (piece = heap_take(image, &stream_head(image)->heap, stream_consumer_bytes(name.len))) == 0)
        return NULL;
    link = consumer_link(image, g, name, &order);
    c = piece_at(image, piece);
    *c = (struct stream_consumer){.next = *link, .number = number, .name_len = (uint32_t)name.len};
    if (name.len > 0)
        memcpy(c + 1, name.data, name.len);
    *hints_of(image, c) = (struct stream_hints){};
    *link = piece;
    table = piece_at(image, g->table);
    table[number] = piece;
    if (number == g->table_len)
        g->table_len++;
    g->consumers_len++;
    return c;
}

size_t stream_consumer_wants(const uint8_t *image, const struct stream_group *g, struct slice name)
{
    return stream_wants(image, stream_consumer_bytes(name.len) + HEAP_PIECE_MIN +
                                   (2 * (size_t)g->table_len + 2) * sizeof(uint32_t));
}

/* ---- pending entries ---- */

static struct stream_rows_piece *rows_at(uint8_t *image, const struct stream_group *g, uint32_t number)
{
    return piece_at(image, shelf_at(image, &g->rows, number));
}
static struct stream_pending *row_at(struct stream_rows_piece *r, uint32_t row)
{
    return (struct stream_pending *)(void *)(r + 1) + row;
}

/* Returns the number of the first row with this ID or a higher one. */
static uint32_t row_from(const struct stream_rows_piece *r, struct stream_id id)
{
    const struct stream_pending *rows = (const struct stream_pending *)(const void *)(r + 1);
    uint32_t low = 0, high = r->count;
    uint8_t kept[STREAM_ID_BYTES];

    stream_id_keep(kept, id);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (memcmp(rows[middle].id, kept, sizeof kept) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct stream_rows stream_rows_from(const uint8_t *image, const struct stream_group *g, struct stream_id id)
{
    uint32_t piece = shelf_find(image, &g->rows, id);

    if (piece == 0)
        return (struct stream_rows){0, 0};
    return (struct stream_rows){piece - 1,
                                row_from(piece_look(image, shelf_at(image, &g->rows, piece - 1)), id)};
}

struct stream_rows stream_rows_last(const uint8_t *image, const struct stream_group *g)
{
    const struct stream_rows_piece *r = piece_look(image, shelf_at(image, &g->rows, g->rows.len - 1));

    return (struct stream_rows){g->rows.len - 1, r->count - 1};
}

struct stream_pending *stream_rows_next(uint8_t *image, const struct stream_group *g, struct stream_rows *at)
{
    while (at->piece < g->rows.len && at->row >= rows_at(image, g, at->piece)->count)
        *at = (struct stream_rows){at->piece + 1, 0};
    return at->piece < g->rows.len ? row_at(rows_at(image, g, at->piece), at->row++) : NULL;
}

struct stream_own_rows stream_own_rows_from(const uint8_t *image, const struct stream_group *g,
                                            const struct stream_consumer *c, struct stream_id id)
{
    const struct stream_hints *hints = hints_of(image, c);

    if (hints != NULL && stream_id_compare(id, stream_id_kept(hints->oldest)) < 0)
        id = stream_id_kept(hints->oldest);
    return (struct stream_own_rows){.at = stream_rows_from(image, g, id),
                                    .consumer = c->number,
                                    .left = c->pending,
                                    .counted_from = g->rows.len};
}

/* Returns the first row of a consumer from `row` on, or the number of rows. */
static uint32_t row_of_consumer(struct stream_rows_piece *r, uint32_t row, uint32_t consumer)
{
    while (row < r->count && row_at(r, row)->consumer != consumer)
        row++;
    return row;
}

/* The entries of a consumer that works are the newest ones, and those of a stuck one are the oldest. So for
 * each piece that is searched in vain, one more piece at the end is counted. Once these have all remaining
 * rows of the consumer, the pieces between are skipped. */
struct stream_pending *stream_own_rows_next(uint8_t *image, const struct stream_group *g,
                                            struct stream_own_rows *own)
{
    while (own->left > 0 && own->at.piece < g->rows.len) {
        struct stream_rows_piece *r = rows_at(image, g, own->at.piece);

        if ((own->at.row = row_of_consumer(r, own->at.row, own->consumer)) < r->count) {
            own->left--;
            return row_at(r, own->at.row++);
        }
        own->at = (struct stream_rows){own->at.piece + 1, 0};
        if (own->at.piece >= own->counted_from)
            continue;
        r = rows_at(image, g, --own->counted_from);
        for (uint32_t row = 0; row < r->count; row++)
            own->counted += row_at(r, row)->consumer == own->consumer;
        if (own->counted == own->left)
            own->at.piece = own->counted_from;
    }
    return NULL;
}

void stream_own_rows_prepare(uint8_t *image, const struct stream_group *g, struct stream_consumer *c)
{
    struct stream_hints *hints;

    if (g->rows.len <= 1 || c->pending == 0 || (hints = hints_of(image, c)) == NULL)
        return;
    struct stream_own_rows own = stream_own_rows_from(image, g, c, (struct stream_id){0, 0});

    memcpy(hints->oldest, stream_own_rows_next(image, g, &own)->id, sizeof hints->oldest);
}

struct stream_pending *stream_pending_find(uint8_t *image, const struct stream_group *g, struct stream_id id)
{
    struct stream_rows at = stream_rows_from(image, g, id);
    struct stream_pending *row = stream_rows_next(image, g, &at);

    return row != NULL && stream_id_compare(stream_id_kept(row->id), id) == 0 ? row : NULL;
}

static size_t rows_bytes(uint32_t count)
{
    return sizeof(struct stream_rows_piece) + count * sizeof(struct stream_pending);
}

/* Moves the rows of piece `number` from `row` on to a new piece. The new piece can also be empty. Returns
 * false if the image has to grow. */
static bool split(uint8_t *image, struct stream_group *g, uint32_t number, uint32_t row,
                  struct stream_id first)
{
    struct heap *heap = &stream_head(image)->heap;
    struct stream_rows_piece *from = g->rows.len > 0 ? rows_at(image, g, number) : NULL, *to;
    uint32_t count = from != NULL ? from->count - row : 0,
             piece = heap_take(image, heap, rows_bytes(count > 0 ? count : 1));

    if (piece == 0)
        return false;
    if (!shelf_insert(image, heap, &g->rows, g->rows.len > 0 ? number + 1 : 0, piece)) {
        heap_give(image, heap, piece);
        return false;
    }
    to = piece_at(image, piece);
    to->count = count;
    stream_id_keep(to->first, first);
    if (count > 0) {
        memcpy(to + 1, row_at(from, row), count * sizeof(struct stream_pending));
        memcpy(to->first, row_at(from, row)->id, sizeof to->first);
        from->count = row;
    }
    return true;
}

/* Makes room for one more row in a piece. Returns false if the image has to grow. */
static bool widen(uint8_t *image, struct stream_group *g, uint32_t number)
{
    struct heap *heap = &stream_head(image)->heap;
    uint32_t piece = shelf_at(image, &g->rows, number), count = rows_at(image, g, number)->count, wider,
             ahead = count < STREAM_ROWS_MAX / 2 ? count * 2 + 1 : STREAM_ROWS_MAX;

    if (rows_bytes(count + 1) <= heap_room(image, piece) ||
        heap_resize(image, heap, piece, rows_bytes(ahead)) ||
        heap_resize(image, heap, piece, rows_bytes(count + 1)))
        return true;
    if ((wider = heap_take(image, heap, rows_bytes(ahead))) == 0)
        return false;
    memcpy(piece_at(image, wider), piece_at(image, piece), rows_bytes(count));
    heap_give(image, heap, piece);
    shelf_set(image, &g->rows, number, wider);
    return true;
}

/* Makes room for a new row. Returns false if the image has to grow. */
static bool place_for(uint8_t *image, struct stream_group *g, struct stream_id id, struct stream_rows *at)
{
    *at = stream_rows_from(image, g, id);
    if (g->rows.len == 0 || rows_at(image, g, at->piece)->count == STREAM_ROWS_MAX) {
        /* At the end, a full piece is not split, because most entries are delivered in the order of their
         * IDs. */
        uint32_t row = at->row == STREAM_ROWS_MAX ? STREAM_ROWS_MAX : STREAM_ROWS_MAX / 2;

        if (!split(image, g, at->piece, row, id))
            return false;
        *at = stream_rows_from(image, g, id);
    }
    return widen(image, g, at->piece);
}

struct stream_pending *stream_pending_give(uint8_t *image, struct stream_group *g, struct stream_id id,
                                           struct stream_consumer *consumer)
{
    struct stream_pending *row = stream_pending_find(image, g, id);
    struct stream_hints *hints = hints_of(image, consumer);
    struct stream_rows at;
    struct stream_rows_piece *r;

    if (row != NULL) {
        stream_consumer_at(image, g, row->consumer)->pending--;
    } else {
        if (!place_for(image, g, id, &at))
            return NULL;
        r = rows_at(image, g, at.piece);
        row = row_at(r, at.row);
        memmove(row + 1, row, (r->count - at.row) * sizeof *row);
        *row = (struct stream_pending){0};
        stream_id_keep(row->id, id);
        if (at.row == 0 && memcmp(row->id, r->first, sizeof r->first) < 0)
            memcpy(r->first, row->id, sizeof r->first);
        r->count++;
        g->pending++;
    }
    if (hints != NULL) {
        if (consumer->pending == 0 || stream_id_compare(id, stream_id_kept(hints->oldest)) < 0)
            stream_id_keep(hints->oldest, id);
        hints->next_serial = halves_of(0); /* the caller may write any serial number to the row */
    }
    row->consumer = consumer->number;
    consumer->pending++;
    return row;
}

size_t stream_pending_wants(const uint8_t *image, const struct stream_group *g)
{
    uint32_t rows = g->pending < STREAM_ROWS_MAX / 2 ? g->pending * 2 + 2 : STREAM_ROWS_MAX;

    return stream_wants(image, rows_bytes(rows) + HEAP_PIECE_MIN + shelf_wants(&g->rows));
}

static void drop_piece_if_empty(uint8_t *image, struct stream_group *g, uint32_t number)
{
    struct heap *heap = &stream_head(image)->heap;
    uint32_t piece = shelf_at(image, &g->rows, number);

    if (rows_at(image, g, number)->count > 0)
        return;
    shelf_remove(image, heap, &g->rows, number, 1);
    heap_give(image, heap, piece);
}

bool stream_pending_remove(uint8_t *image, struct stream_group *g, struct stream_id id)
{
    struct stream_pending *row = stream_pending_find(image, g, id);
    uint32_t number = shelf_find(image, &g->rows, id);
    struct stream_rows_piece *r;

    if (row == NULL)
        return false;
    r = rows_at(image, g, --number);
    stream_consumer_at(image, g, row->consumer)->pending--;
    memmove(row, row + 1, (size_t)((uint8_t *)row_at(r, r->count) - (uint8_t *)(row + 1)));
    r->count--;
    g->pending--;
    drop_piece_if_empty(image, g, number);
    return true;
}

void stream_consumer_remove(uint8_t *image, struct stream_group *g, struct stream_consumer *c)
{
    uint32_t *table = piece_at(image, g->table), *link;
    int order;

    for (uint32_t number = g->rows.len; number-- > 0 && c->pending > 0;) {
        struct stream_rows_piece *r = rows_at(image, g, number);
        uint32_t left = 0;

        for (uint32_t row = 0; row < r->count; row++)
            if (row_at(r, row)->consumer != c->number || stream_pending_is_released(image, g, row_at(r, row)))
                *row_at(r, left++) = *row_at(r, row);
        c->pending -= r->count - left;
        g->pending -= r->count - left;
        r->count = left;
        drop_piece_if_empty(image, g, number);
    }
    if (c->pending > 0) {
        c->seen = c->active = halves_of(0);
        return;
    }
    table[c->number] = 0;
    link = consumer_link(image, g, stream_consumer_name(c), &order);
    *link = c->next;
    g->consumers_len--;
    heap_give(image, &stream_head(image)->heap, piece_of(image, c));
}

/* ---- released entries ---- */

#define SERIAL_MAX (UINT64_C(1) << 39) /* as a time, this is in 1987 */

/* Returns the consumer with the empty name, or NULL. It is the first one in the order of names. */
static const struct stream_consumer *nameless(const uint8_t *image, const struct stream_group *g)
{
    const struct stream_consumer *c = stream_consumer_next(image, g, NULL);

    return c != NULL && c->name_len == 0 ? c : NULL;
}

bool stream_pending_is_released(const uint8_t *image, const struct stream_group *g,
                                const struct stream_pending *row)
{
    const struct stream_consumer *c = halves_join(row->delivered) < SERIAL_MAX ? nameless(image, g) : NULL;

    return c != NULL && c->number == row->consumer;
}

struct released {
    uint32_t count;
    uint64_t next; /* the serial number for the next one */
};

static struct released read_released(const uint8_t *image, const struct stream_group *g)
{
    const struct stream_consumer *c = nameless(image, g);
    struct released released = {0, 0};
    const struct stream_pending *row;
    struct stream_own_rows own;

    if (c == NULL)
        return released;
    own = stream_own_rows_from(image, g, c, (struct stream_id){0, 0});
    while ((row = stream_own_rows_next((uint8_t *)(uintptr_t)image, g, &own)) != NULL) {
        if (!stream_pending_is_released(image, g, row))
            continue;
        released.count++;
        if (halves_join(row->delivered) >= released.next)
            released.next = halves_join(row->delivered) + 1;
    }
    return released;
}

uint32_t stream_group_released(const uint8_t *image, const struct stream_group *g)
{
    return read_released(image, g).count;
}

uint64_t stream_next_serial(const uint8_t *image, const struct stream_group *g,
                            const struct stream_consumer *c)
{
    const struct stream_hints *hints = c->pending > 0 ? hints_of(image, c) : NULL;
    uint64_t known = hints != NULL ? halves_join(hints->next_serial) : 0;

    return known != 0 ? known : read_released(image, g).next;
}

void stream_note_next_serial(uint8_t *image, struct stream_consumer *c, uint64_t serial)
{
    struct stream_hints *hints = hints_of(image, c);

    if (hints != NULL)
        hints->next_serial = halves_of(serial);
}

uint32_t stream_group_consumers(const uint8_t *image, const struct stream_group *g)
{
    const struct stream_consumer *c = nameless(image, g);

    return g->consumers_len - (c != NULL && stream_consumer_is_hidden(c));
}

uint32_t stream_consumer_pending(const uint8_t *image, const struct stream_group *g,
                                 const struct stream_consumer *c)
{
    return c->pending - (c->name_len == 0 ? stream_group_released(image, g) : 0);
}

/* ---- unused bytes ---- */

void stream_groups_scrub(uint8_t *image)
{
    const struct stream *s = stream_look(image);

    if (s->group_index != 0)
        heap_scrub_rest(image, s->group_index, s->groups_len * sizeof(uint32_t));
    for (const struct stream_group *g = NULL; (g = stream_group_next(image, g)) != NULL;) {
        heap_scrub_rest(image, piece_of(image, g), sizeof *g + g->name_len);
        if (g->table != 0)
            heap_scrub_rest(image, g->table, g->table_len * sizeof(uint32_t));
        for (const struct stream_consumer *c = NULL; (c = stream_consumer_next(image, g, c)) != NULL;)
            heap_scrub_rest(image, piece_of(image, c), sizeof *c + c->name_len);
        shelf_scrub(image, &g->rows);
        for (uint32_t i = 0; i < g->rows.len; i++)
            heap_scrub_rest(image, shelf_at(image, &g->rows, i), rows_bytes(rows_at(image, g, i)->count));
    }
}

/* ---- what must hold ---- */

static void group_check(uint8_t *image, const struct stream_group *g)
{
    struct stream_rows at = {0, 0};
    const struct stream_consumer *c = NULL;
    const struct stream_pending *row;
    uint32_t rows = 0, pending = 0, consumers = 0;
    struct stream_id last = {0, 0};

    while ((row = stream_rows_next(image, g, &at)) != NULL) {
        struct stream_id id = stream_id_kept(row->id);
        const struct stream_hints *hints = hints_of(image, stream_consumer_at(image, g, row->consumer));

        CHECK(hints == NULL || stream_id_compare(id, stream_id_kept(hints->oldest)) >= 0);
        CHECK(rows++ == 0 || stream_id_compare(id, last) > 0);
        CHECK(row->consumer < g->table_len && stream_pending_find(image, g, id) == row);
        last = id;
    }
    while ((c = stream_consumer_next(image, g, c)) != NULL) {
        CHECK(stream_consumer_at(image, g, c->number) == c);
        pending += c->pending;
        consumers++;
    }
    CHECK(rows == g->pending && pending == rows && consumers == g->consumers_len);
}

void stream_groups_check(const uint8_t *image)
{
    const struct stream *s = stream_look(image);
    const uint32_t *index = piece_look(image, s->group_index);
    const struct stream_group *g = NULL;
    uint32_t groups = 0;

    while ((g = stream_group_next(image, g)) != NULL) {
        group_check((uint8_t *)(uintptr_t)image, g);
        CHECK(s->group_index == 0 || index[groups] == piece_of(image, g));
        groups++;
    }
    CHECK(groups == s->groups_len);
}
