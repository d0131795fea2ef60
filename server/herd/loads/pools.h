/* pools.h - guesses how applications use their connections: one for each thread, one for all, or a pool.
 *
 * No client says so. But a waiting read must not use up a small pool, because the value that it waits for
 * needs a connection, too.
 *
 * The tables have a fixed size, so a connection may replace another one. Any thread may use them. */
#ifndef CORRAL_POOLS_H
#define CORRAL_POOLS_H

#include <stdint.h>

#include "server/base/clock.h"

enum { POOLS_TRAITS = 1 << 10, POOLS_MARKS = 1 << 14 };

/* Zero bytes are an empty table. */
struct pools {
    _Atomic uint32_t marks[POOLS_MARKS];   /* pools_client() (28 bits), and its marks (4) */
    _Atomic uint64_t traits[POOLS_TRAITS]; /* pools_client() (30 bits), its trait (2), and since when */
};

/* Returns a hash of 28 bits for a result of places_owner(). It is never 0. */
static inline uint32_t pools_client(uint64_t client)
{
    return (uint32_t)(client * 0x9e3779b97f4a7c15u >> 36) | 1u << 27;
}

/* ---- connections that several threads use ---- */

enum pools_mark {
    POOLS_SHARED = 1,      /* it has carried two loads of one key at the same time */
    POOLS_UNMATCHED = 2,   /* it has stored a key that only other connections had missed */
    POOLS_MULTIPLEXED = 4, /* it has sent a request while a read was waiting, which a pool never does */
    POOLS_READER = 8,      /* it has missed a key with a rule */
};
bool pools_is_reader(const struct pools *pools, uint64_t client);
/* Returns the other marks. 0: as far as the node knows, only one thread uses the connection. */
unsigned pools_marks(const struct pools *pools, uint64_t client);
void pools_mark(struct pools *pools, uint64_t client, unsigned mark);

/* ---- connections that must not wait ---- */

/* What a wait in vain has shown about a connection. The table forgets it after an hour. */
enum pools_trait {
    TRAIT_ORDINARY,
    TRAIT_MULTIPLEXED, /* it has sent a request behind a read that waited for the connection's own value */
    TRAIT_RELEASED,    /* its read was waiting when a small pool was noticed, so it may belong to this pool */
    TRAIT_SMALL_POOL   /* threads were waiting for it, because waiting reads had used up their pool */
};
enum pools_trait pools_trait_of(const struct pools *pools, uint64_t client, instant now);

/* Watches the readers of one load for signs of a pool that is used up. Times are the lowest 16 bits of ms. */
struct pool_watch {
    uint32_t free;      /* a client whose reads do not wait, because the value may need its connection */
    uint16_t free_ms;   /* the last read over `free` */
    uint16_t joined_ms; /* when the last request began to wait */
    uint8_t burst;      /* how many reads have come over `free`, each right after the last */
    bool drains;        /* reads have come over `free` since it was chosen */
};
struct fetching_by;

/* Call this when a request has waited, and gets a miss. `cut_short`: its connection is loading the key, and
 * has sent another request. */
void pools_released(struct pools *pools, struct pool_watch *watch, const struct fetching_by *by,
                    bool cut_short);
/* Call this for each further miss. Returns true if the request must not wait. */
bool pools_keep_free(struct pools *pools, struct pool_watch *watch, const struct fetching_by *by);
bool pools_is_used_up(const struct pool_watch *watch);
/* Returns true if the request was probably waiting for a connection. */
bool pools_has_queued(const struct pool_watch *watch, const struct fetching_by *by);
/* Returns true if the value that comes now was stuck behind the reads of a small pool. */
bool pools_was_stuck(const struct pool_watch *watch, const struct fetching_by *by);

#endif
