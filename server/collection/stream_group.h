/* stream_group.h - consumer groups, which distribute the entries of a stream (stream.h) between consumers.
 *
 * A group knows the last entry that it has delivered. An entry is pending if a consumer has received it and
 * not acknowledged it yet. For each pending entry there is a row that says which consumer has it, since when,
 * and how often it was delivered.
 *
 * An entry that XNACK has *released* is pending, but no consumer has it. Its row names the consumer with the
 * empty name, and has a serial number in place of the time of its delivery. So code that knows nothing about
 * this, for example in older nodes, sees an entry that has been idle for decades. Clients see that consumer
 * only if they use it themselves.
 *
 * All structs in this file are pieces of the image. Pointers to them are valid until the image grows. Groups
 * and consumers are linked in the order of their names. */
#ifndef CORRAL_STREAM_GROUP_H
#define CORRAL_STREAM_GROUP_H

#include "server/collection/stream.h"

struct stream_group {
    uint32_t next; /* 0 for the last group */
    uint32_t name_len;
    uint8_t last[STREAM_ID_BYTES]; /* the last delivered ID */
    /* number of entries that were read since the stream began, or STREAM_READ_UNKNOWN */
    struct halves read;
    struct shelf rows; /* the pending entries */
    uint32_t pending;
    /* the first consumer in the order of names, and the number of consumers */
    uint32_t consumers, consumers_len;
    /* a piece with the offset of each consumer, by its number; 0 if the consumer was deleted */
    uint32_t table, table_len;
}; /* the name follows */
#define STREAM_READ_UNKNOWN UINT64_MAX

struct stream_consumer {
    uint32_t next, number, name_len, pending;
    /* Unix times in ms: the last request, and the last request that returned entries; 0 if there was none */
    struct halves seen, active;
}; /* the name follows, and maybe struct stream_hints */

struct stream_pending {
    uint8_t id[STREAM_ID_BYTES];
    struct halves delivered;  /* a Unix time in ms */
    uint32_t times, consumer; /* `times` stops at STREAM_TIMES_MAX */
};
#define STREAM_TIMES_MAX UINT32_MAX

/* Returns the number of deliveries for clients. They compare it with INT64_MAX to find XNACK's FATAL. */
static inline int64_t stream_pending_times(const struct stream_pending *row)
{
    return row->times == STREAM_TIMES_MAX ? INT64_MAX : row->times;
}
static inline uint32_t stream_times_kept(uint64_t times)
{
    return times < STREAM_TIMES_MAX ? (uint32_t)times : STREAM_TIMES_MAX;
}
/* Returns true if the consumer exists only for released entries. */
static inline bool stream_consumer_is_hidden(const struct stream_consumer *c)
{
    return c->name_len == 0 && halves_join(c->seen) == 0;
}

static inline struct slice stream_group_name(const struct stream_group *g)
{
    return (struct slice){(const uint8_t *)(g + 1), g->name_len};
}
static inline struct slice stream_consumer_name(const struct stream_consumer *c)
{
    return (struct slice){(const uint8_t *)(c + 1), c->name_len};
}

/* ---- groups ---- */

/* Returns NULL if there is no group with this name. */
struct stream_group *stream_group_find(uint8_t *image, struct slice name);
/* Returns the next group, or NULL. `before` is NULL for the first call. */
const struct stream_group *stream_group_next(const uint8_t *image, const struct stream_group *before);
/* Adds a group, which must not exist yet. Returns NULL if the image has to grow by stream_group_wants()
 * first. */
struct stream_group *stream_group_add(uint8_t *image, struct slice name);
size_t stream_group_wants(const uint8_t *image, struct slice name);
void stream_group_remove(uint8_t *image, struct stream_group *group);

/* ---- consumers ---- */

struct stream_consumer *stream_consumer_find(uint8_t *image, const struct stream_group *group,
                                             struct slice name);
const struct stream_consumer *stream_consumer_next(const uint8_t *image, const struct stream_group *group,
                                                   const struct stream_consumer *before);
/* Finds a consumer by the number in a pending entry. */
struct stream_consumer *stream_consumer_at(uint8_t *image, const struct stream_group *group, uint32_t number);
/* Returns NULL if the image has to grow by stream_consumer_wants() first. */
struct stream_consumer *stream_consumer_add(uint8_t *image, struct stream_group *group, struct slice name);
size_t stream_consumer_wants(const uint8_t *image, const struct stream_group *group, struct slice name);
/* Also removes the pending entries of the consumer. If released entries name it, it is only hidden. */
void stream_consumer_remove(uint8_t *image, struct stream_group *group, struct stream_consumer *consumer);

/* ---- pending entries ---- */

/* A position in the pending entries. stream_rows_from() returns the first entry with this ID or a higher
 * one. */
struct stream_rows {
    uint32_t piece, row; /* the numbers of the piece and of the row in it that come next */
};
struct stream_rows stream_rows_from(const uint8_t *image, const struct stream_group *group,
                                    struct stream_id id);
/* Returns the position of the last pending entry. There must be at least one. */
struct stream_rows stream_rows_last(const uint8_t *image, const struct stream_group *group);
/* Returns the next pending entry, or NULL at the end. */
struct stream_pending *stream_rows_next(uint8_t *image, const struct stream_group *group,
                                        struct stream_rows *at);
/* The same for the pending entries that name one consumer. No row may be added or removed between the calls.
 */
struct stream_own_rows {
    struct stream_rows at;
    uint32_t consumer, left;        /* its number, and how many of its rows were not returned */
    uint32_t counted_from, counted; /* the pieces from this one on have so many of its rows */
};
struct stream_own_rows stream_own_rows_from(const uint8_t *image, const struct stream_group *group,
                                            const struct stream_consumer *consumer, struct stream_id id);
struct stream_pending *stream_own_rows_next(uint8_t *image, const struct stream_group *group,
                                            struct stream_own_rows *own);
/* Finds the first pending entry of a consumer, so that later searches can begin there. */
void stream_own_rows_prepare(uint8_t *image, const struct stream_group *group,
                             struct stream_consumer *consumer);
struct stream_pending *stream_pending_find(uint8_t *image, const struct stream_group *group,
                                           struct stream_id id);
/* Assigns an entry to a consumer, and returns its row. The row is new, or belonged to another consumer.
 * Returns NULL if the image has to grow by stream_pending_wants() first. */
struct stream_pending *stream_pending_give(uint8_t *image, struct stream_group *group, struct stream_id id,
                                           struct stream_consumer *consumer);
size_t stream_pending_wants(const uint8_t *image, const struct stream_group *group);
/* Returns false if the entry was not pending. */
bool stream_pending_remove(uint8_t *image, struct stream_group *group, struct stream_id id);

/* ---- released entries ---- */

bool stream_pending_is_released(const uint8_t *image, const struct stream_group *group,
                                const struct stream_pending *row);
/* Returns the number of released entries. May read all pending entries, unless the consumer with the empty
 * name has none. */
uint32_t stream_group_released(const uint8_t *image, const struct stream_group *group);
/* Returns the serial number for the next released entry. The caller notes the number that follows those it
 * has used, because otherwise the next call has to read all released entries. `nameless` is the consumer with
 * the empty name. */
uint64_t stream_next_serial(const uint8_t *image, const struct stream_group *group,
                            const struct stream_consumer *nameless);
void stream_note_next_serial(uint8_t *image, struct stream_consumer *nameless, uint64_t serial);
/* Return the numbers that clients see: without a hidden consumer, and without released entries. */
uint32_t stream_group_consumers(const uint8_t *image, const struct stream_group *group);
uint32_t stream_consumer_pending(const uint8_t *image, const struct stream_group *group,
                                 const struct stream_consumer *consumer);

#endif
