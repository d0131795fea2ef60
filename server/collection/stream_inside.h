/* stream_inside.h - shared by the files that implement streams: the layout of chunks and of pending
 * entries. */
#ifndef CORRAL_STREAM_INSIDE_H
#define CORRAL_STREAM_INSIDE_H

#include "server/collection/stream_group.h"

enum { STREAM_SIZE_MAX = 1 << 30 }; /* the same limit as for other collections */

struct stream_chunk {
    uint8_t first[STREAM_ID_BYTES]; /* ID of the entry for which the chunk was made */
    uint32_t count, fields;
    uint32_t names, used; /* bytes of the field names, and bytes of the names and all entries together */
};

static inline const struct stream_chunk *stream_chunk(const uint8_t *image, uint32_t chunk)
{
    return (const struct stream_chunk *)(const void *)(image + chunk + HEAP_OVERHEAD);
}
static inline struct stream_chunk *chunk_change(uint8_t *image, uint32_t chunk)
{
    return (struct stream_chunk *)(void *)(image + chunk + HEAP_OVERHEAD);
}
static inline const uint8_t *chunk_bytes(const struct stream_chunk *c)
{
    return (const uint8_t *)(c + 1);
}

/* Compares the names of groups or consumers. Their lists are in this order. */
static inline int stream_names_compare(struct slice a, struct slice b)
{
    size_t len = a.len < b.len ? a.len : b.len;
    int order = len > 0 ? memcmp(a.data, b.data, len) : 0;

    return order != 0 ? order : a.len == b.len ? 0 : a.len < b.len ? -1 : 1;
}

/* With more groups than this, a stream has an index of them, unless it came from an older version of Corral.
 */
enum { STREAM_GROUPS_FEW = 16 };
/* Writes the offsets of all groups to the index, if there is one. */
void stream_groups_index(uint8_t *image);

/* Saves searches in the pending entries. It follows the name of a consumer if the piece is long enough, which
 * it never is in older versions of Corral. Zeros are always valid, so stream_copy() and stream_scrub() write
 * zeros. */
struct stream_hints {
    uint8_t oldest[STREAM_ID_BYTES]; /* the consumer has no pending entry with a lower ID */
    struct halves next_serial;       /* see stream_next_serial(); 0 if it is unknown */
};
static_assert(sizeof(struct stream_hints) >= HEAP_PIECE_MIN, "a piece can have fewer spare bytes by chance");
/* Returns the offset of the hints from the beginning of struct stream_consumer. */
static inline size_t stream_hints_offset(size_t name_len)
{
    return (sizeof(struct stream_consumer) + name_len + 3) & ~(size_t)3;
}
static inline size_t stream_consumer_bytes(size_t name_len)
{
    return stream_hints_offset(name_len) + sizeof(struct stream_hints);
}

/* A piece with rows of pending entries. The rows follow this struct. */
struct stream_rows_piece {
    uint8_t first[STREAM_ID_BYTES];
    uint32_t count;
};
enum { STREAM_ROWS_MAX = 127 }; /* per piece, which then has 4 KB */

/* Reads a chunk from untrusted bytes. All its IDs must be higher than *last, which is updated. Returns false
 * if the chunk is invalid. */
bool stream_chunk_checked(const uint8_t *from, size_t len, uint32_t at, struct stream_id *last,
                          struct stream_chunk *c, const uint8_t **bytes);
/* The part of stream_scrub() for groups, consumers and pending entries. */
void stream_groups_scrub(uint8_t *image);
/* Stops the process if the groups are inconsistent. */
void stream_groups_check(const uint8_t *image);

#endif
