/* rule_stats.h - statistics of herd protection for each rule. Any thread may update them. */
#ifndef CORRAL_RULE_STATS_H
#define CORRAL_RULE_STATS_H

#include <stdatomic.h>
#include <stdint.h>
#include <sys/param.h>

#include "server/core/stats/command_stats.h"

enum { TALLY_GLOB_MAX = 256, TALLIES = 128 };
enum { BINS = 88, BIN_SCALE = 4 }; /* the first buckets of command_stats.h, in quarters of a ms */

struct tally {
    /* The pattern of the rule; "": this struct is free. Only changed while no thread uses the struct. */
    char glob[TALLY_GLOB_MAX];
    _Atomic uint64_t parked_now, parked;
    _Atomic uint64_t fetches; /* clients that got a miss together with the right to fill the key */
    _Atomic uint64_t avoided; /* requests that were answered with a value that another client loaded */
    _Atomic uint64_t stale;   /* the part of `avoided` that got an expired value */
    _Atomic uint64_t early;   /* the part of `fetches` that began before the value had expired */
    _Atomic uint64_t late;    /* fills that came too late and were refused */
    _Atomic uint64_t expired; /* leases that expired */
    /* Requests that got a miss at once, because keys with this prefix are rarely filled. */
    _Atomic uint64_t not_parked;
    /* Requests that got an error, because too many fetches were running. */
    _Atomic uint64_t turned_away;
    /* Readers that disconnected while they waited. The client's node counts them, not the key's. */
    _Atomic uint64_t disconnected;
    _Atomic uint64_t disconnected_before, parked_before; /* the counts when `park` was last changed */
    _Atomic bool names_park;                             /* as in the current rule */
    _Atomic uint64_t waits[BINS];
    /* The limit of running fetches; NULL: the rule never had one. Freed when the struct is reused. */
    _Atomic int64_t polled_ms; /* when a client has last polled for such a key; loads/polls.h */
    struct limit *limit;
};

static inline void tally_add(_Atomic uint64_t *figure, uint64_t n)
{
    atomic_fetch_add_explicit(figure, n, memory_order_relaxed);
}
static inline uint64_t tally_get(const _Atomic uint64_t *figure)
{
    return atomic_load_explicit(figure, memory_order_relaxed);
}
static inline unsigned bin_of(int64_t ms)
{
    return MIN(stats_bucket((uint64_t)MAX(ms, 0) * BIN_SCALE), BINS - 1u);
}
static inline void tally_wait(_Atomic uint64_t *waits, int64_t ms)
{
    tally_add(&waits[bin_of(ms)], 1);
}
/* A few clients always disconnect for other reasons, for example in a deployment. */
static inline bool tally_shows_timeouts(uint64_t disconnected, uint64_t waited)
{
    return disconnected > 0 && disconnected * 1000 >= waited;
}
/* Returns the time within which `percent` of the requests were answered, or 0 if there was none. */
uint32_t tally_quantile(const _Atomic uint64_t *waits, unsigned percent);
/* Sets everything except parked_now to 0. */
void tally_reset(struct tally *tally);

#endif
