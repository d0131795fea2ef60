/* stream_copy.c - copies a stream without its free memory, and checks every byte, because the stream can come
 * from another node. */
#include "server/base/check.h"
#include "server/collection/stream_inside.h"

/* The functions below run twice for each stream: the first time they check it and add up the sizes, the
 * second time they copy it. */
struct copy {
    const uint8_t *from;
    size_t len;
    uint8_t *to; /* NULL in the first run */
    size_t size;
    struct spent_pages *spent;
};

/* Allocates a piece in the copy. Returns false if a stream of this length cannot contain so much data. This
 * also ends the copying if a linked list forms a circle. */
static bool take(struct copy *c, size_t bytes, uint32_t *piece)
{
    enum { ROUNDING = 256 };

    c->size += heap_cost(bytes);
    *piece = 0;
    if (c->size > c->len + ROUNDING)
        return false;
    return c->to == NULL || (*piece = heap_take(c->to, &stream_head(c->to)->heap, bytes)) != 0;
}

static bool take_with(struct copy *c, const void *head, size_t head_len, const uint8_t *rest, size_t rest_len,
                      uint32_t *piece)
{
    uint8_t *to;

    if (!take(c, head_len + rest_len, piece))
        return false;
    if (c->to == NULL)
        return true;
    to = c->to + *piece + HEAP_OVERHEAD;
    memcpy(to, head, head_len);
    if (rest_len > 0)
        memcpy(to + head_len, rest, rest_len);
    return true;
}

/* Copies the beginning of the piece at this offset to *head, and finds the bytes behind it. Returns false if
 * the piece is invalid. */
static bool look(const struct copy *c, uint32_t piece, void *head, size_t head_len, struct slice *rest)
{
    const uint8_t *bytes;
    uint32_t len;

    if (!heap_piece_checked(c->from, c->len, piece, &bytes, &len) || len < head_len)
        return false;
    memcpy(head, bytes, head_len);
    *rest = (struct slice){bytes + head_len, len - head_len};
    return true;
}

/* Returns an offset from the table that begins at `bytes`. */
static uint32_t offset_at(const uint8_t *bytes, uint32_t number)
{
    uint32_t offset;

    memcpy(&offset, bytes + (size_t)number * sizeof offset, sizeof offset);
    return offset;
}

/* Finds the table of a shelf, and allocates a table of the same length in the copy. */
static bool open_table(struct copy *c, const struct shelf *from, struct shelf *to, struct slice *table)
{
    char none;

    *to = (struct shelf){.len = from->len};
    if (from->len == 0)
        return true;
    if (!look(c, from->table, &none, 0, table) ||
        ((uint64_t)from->from + from->len) * sizeof(uint32_t) > table->len)
        return false;
    table->data += from->from * sizeof(uint32_t);
    return take(c, from->len * sizeof(uint32_t), &to->table);
}

static bool copy_chunks(struct copy *c, const struct stream *s)
{
    struct stream_id last = {0, 0};
    struct stream_chunk chunk;
    const uint8_t *bytes;
    struct slice table;
    uint32_t count = 0, piece;
    struct shelf to;

    if (!open_table(c, &s->chunks, &to, &table))
        return false;
    for (uint32_t i = 0; i < s->chunks.len; i++) {
        if (!stream_chunk_checked(c->from, c->len, offset_at(table.data, i), &last, &chunk, &bytes) ||
            !take_with(c, &chunk, sizeof chunk, bytes, chunk.used, &piece))
            return false;
        if (c->to != NULL)
            shelf_set(c->to, &to, i, piece);
        heap_spend_checked(c->from, c->len, offset_at(table.data, i), c->spent);
        count += chunk.count;
    }
    if (c->to != NULL)
        stream_head(c->to)->chunks = to;
    return count == s->count && stream_id_compare(last, stream_id_kept(s->last)) <= 0;
}

/* ---- groups ---- */

/* Returns true if this name comes after the previous one, so that the list is in order. Then *before becomes
 * this name. */
static bool is_next_name(struct slice *before, struct slice bytes, uint32_t len, uint32_t number)
{
    struct slice name = {bytes.data, len};
    bool follows = number == 0 || stream_names_compare(*before, name) < 0;

    *before = name;
    return follows;
}

static struct stream_group *group_at(struct copy *c, uint32_t group)
{
    return (struct stream_group *)(void *)(c->to + group + HEAP_OVERHEAD);
}

/* A consumer gets hints only if it had some, so that the copy is not longer than the original. */
static bool take_consumer(struct copy *c, const struct stream_consumer *consumer, struct slice rest,
                          uint32_t *piece)
{
    size_t plain = sizeof *consumer + consumer->name_len,
           with_hints = stream_consumer_bytes(consumer->name_len);
    uint8_t *to;

    if (!take(c, sizeof *consumer + rest.len >= with_hints ? with_hints : plain, piece))
        return false;
    if (c->to == NULL)
        return true;
    to = memset(c->to + *piece + HEAP_OVERHEAD, 0, heap_room(c->to, *piece));
    memcpy(mempcpy(to, consumer, sizeof *consumer), rest.data, consumer->name_len);
    return true;
}

/* Checks that the table and the linked list contain the same consumers. */
static bool copy_consumers(struct copy *c, const struct stream_group *from, uint32_t group,
                           struct slice *table)
{
    uint32_t count = 0, in_table = 0, piece, table_piece = 0, before = 0;
    struct stream_consumer consumer;
    struct slice rest, name = {NULL, 0};
    char none;

    if (from->table_len > 0 && (!look(c, from->table, &none, 0, table) ||
                                (uint64_t)from->table_len * sizeof(uint32_t) > table->len ||
                                !take(c, from->table_len * sizeof(uint32_t), &table_piece)))
        return false;
    if (table_piece != 0)
        memset(c->to + table_piece + HEAP_OVERHEAD, 0, from->table_len * sizeof(uint32_t));
    for (uint32_t at = from->consumers; at != 0; at = consumer.next, before = piece, count++) {
        if (!look(c, at, &consumer, sizeof consumer, &rest) || consumer.name_len > rest.len ||
            consumer.number >= from->table_len || offset_at(table->data, consumer.number) != at ||
            !is_next_name(&name, rest, consumer.name_len, count))
            return false;
        consumer.pending = 0; /* the pending entries are counted when their rows are copied */
        if (!take_consumer(c, &consumer, rest, &piece))
            return false;
        if (c->to == NULL)
            continue;
        memcpy(c->to + table_piece + HEAP_OVERHEAD + consumer.number * sizeof piece, &piece, sizeof piece);
        *(before != 0 ? &((struct stream_consumer *)(void *)(c->to + before + HEAP_OVERHEAD))->next
                      : &group_at(c, group)->consumers) = piece;
    }
    for (uint32_t i = 0; i < from->table_len; i++)
        in_table += offset_at(table->data, i) != 0;
    if (c->to != NULL)
        group_at(c, group)->table = table_piece;
    return count == from->consumers_len && count == in_table;
}

static bool copy_rows(struct copy *c, const struct stream_group *from, uint32_t group, struct slice consumers)
{
    struct stream_id last = {0, 0};
    uint32_t count = 0, piece;
    struct slice table, rest;
    struct shelf to;

    if (!open_table(c, &from->rows, &to, &table))
        return false;
    for (uint32_t i = 0; i < from->rows.len; i++) {
        struct stream_rows_piece rows;

        if (!look(c, offset_at(table.data, i), &rows, sizeof rows, &rest) || rows.count == 0 ||
            rows.count > STREAM_ROWS_MAX || rows.count * sizeof(struct stream_pending) > rest.len)
            return false;
        for (uint32_t k = 0; k < rows.count; k++, count++) {
            struct stream_pending row;
            struct stream_id id;

            memcpy(&row, rest.data + k * sizeof row, sizeof row);
            id = stream_id_kept(row.id);
            if ((count > 0 && stream_id_compare(id, last) <= 0) ||
                stream_id_compare(id, stream_id_kept(rows.first)) < 0 || row.consumer >= from->table_len ||
                offset_at(consumers.data, row.consumer) == 0)
                return false;
            if (c->to != NULL)
                stream_consumer_at(c->to, group_at(c, group), row.consumer)->pending++;
            last = id;
        }
        if (!take_with(c, &rows, sizeof rows, rest.data, rows.count * sizeof(struct stream_pending), &piece))
            return false;
        if (c->to != NULL)
            shelf_set(c->to, &to, i, piece);
        heap_spend_checked(c->from, c->len, offset_at(table.data, i), c->spent);
    }
    if (c->to != NULL)
        group_at(c, group)->rows = to;
    return count == from->pending;
}

static bool copy_groups(struct copy *c, const struct stream *s)
{
    uint32_t count = 0, piece, before = 0;
    struct slice rest, table = {NULL, 0}, name = {NULL, 0};
    struct stream_group from, group;

    for (uint32_t at = s->groups; at != 0; at = from.next, before = piece, count++) {
        if (!look(c, at, &from, sizeof from, &rest) || from.name_len > rest.len ||
            !is_next_name(&name, rest, from.name_len, count))
            return false;
        group = from;
        group.next = group.consumers = group.table = 0;
        group.rows = (struct shelf){0};
        if (!take_with(c, &group, sizeof group, rest.data, from.name_len, &piece))
            return false;
        if (c->to != NULL)
            *(before != 0 ? &group_at(c, before)->next : &stream_head(c->to)->groups) = piece;
        if (!copy_consumers(c, &from, piece, &table) || !copy_rows(c, &from, piece, table))
            return false;
    }
    return count == s->groups_len;
}

/* The original may have no index. Then the copy gets one only if it does not become longer by this. */
static bool index_groups(struct copy *c, const struct stream *s)
{
    size_t bytes = s->groups_len * sizeof(uint32_t);
    uint32_t piece;

    if (s->groups_len <= STREAM_GROUPS_FEW || c->size + heap_cost(bytes) > c->len)
        return true;
    if (!take(c, bytes, &piece))
        return false;
    if (c->to != NULL) {
        stream_head(c->to)->group_index = piece;
        stream_groups_index(c->to);
    }
    return true;
}

/* ---- all of it ---- */

size_t stream_copy_size(const uint8_t *from, size_t len)
{
    struct copy c = {.from = from, .len = len, .size = sizeof(struct stream) + HEAP_END};
    struct stream s;

    if (len < sizeof s || len > STREAM_SIZE_MAX)
        return 0;
    memcpy(&s, from, sizeof s);
    if (s.head.kind != COLLECTION_STREAM || s.head.flags != 0 || s.count > s.added || !copy_chunks(&c, &s) ||
        !copy_groups(&c, &s) || !index_groups(&c, &s))
        return 0;
    return c.size > sizeof s + HEAP_END ? c.size : c.size + HEAP_PIECE_MIN;
}

bool stream_copy(uint8_t *to, size_t size, const uint8_t *from, size_t len, struct spent_pages *spent)
{
    struct copy c = {
        .from = from, .len = len, .to = to, .size = sizeof(struct stream) + HEAP_END, .spent = spent};
    struct stream *copy = stream_head(to), s;
    bool is_copied;

    memcpy(&s, from, sizeof s);
    *copy = s;
    copy->chunks = (struct shelf){0};
    copy->groups = copy->group_index = 0;
    heap_make(to, &copy->heap, sizeof s, (uint32_t)size);
    heap_spend_free(from, len, s.heap.first, spent);
    is_copied = copy_chunks(&c, &s) && copy_groups(&c, &s) && index_groups(&c, &s);
    CHECK(is_copied || spent != NULL); /* if crafted pieces overlap, some of their bytes may be gone */
    return is_copied;
}
