/* slow_requests.h - finds slow requests, and other work that delays requests; see docs/TROUBLESHOOTING.md. */
#ifndef CORRAL_SLOW_REQUESTS_H
#define CORRAL_SLOW_REQUESTS_H

#include <pthread.h>
#include <stdatomic.h>

#include "server/core/exec.h"
#include "server/core/stats/command_stats.h"
#include "server/metrics/latency.h"
#include "server/metrics/slowlog.h"

struct slow_requests {
    _Atomic uint64_t slow_ns;    /* slower requests are added to the slowlog; UINT64_MAX: none */
    _Atomic uint64_t latency_ns; /* slower requests are events of LATENCY; UINT64_MAX: none */
    _Atomic uint64_t min_ns;     /* the smaller one of these two */
    _Atomic bool tracking;       /* the option latency-tracking: keep histograms */
    struct slowlog *slowlog;
    struct latency *latency;
    pthread_mutex_t lock;
    struct stats *baseline; /* the statistics at the last CONFIG RESETSTAT; under the lock */
};

/* If a limit is lower than this, each request is timed. For higher limits, this would cost more than it is
 * worth. */
#define SLOW_REQUESTS_TIME_EACH_NS UINT64_C(1000000)

struct slow_requests *slow_requests_new(void);
void slow_requests_free(struct slow_requests **slow_requests);

/* Call this after the options were read, or after one has changed. Returns NULL, or the reason why an option
 * is wrong. */
const char *slow_requests_apply(struct slow_requests *slow_requests, const struct options *options);

/* Returns true if every request has to be timed, because a limit is very low. */
static inline bool slow_requests_time_each(const struct slow_requests *slow_requests)
{
    return atomic_load_explicit(&slow_requests->min_ns, memory_order_relaxed) < SLOW_REQUESTS_TIME_EACH_NS;
}

/* Checks the time of a request. The second function is only called for slow requests, so it is not
 * inlined. */
void slow_requests_add(struct exec *x, const struct command *command, const struct request *rq, uint64_t ns);
static inline void slow_requests_look(struct exec *x, const struct slow_requests *slow_requests,
                                      const struct command *command, const struct request *rq, uint64_t ns)
{
    if (__builtin_expect(ns >= atomic_load_explicit(&slow_requests->min_ns, memory_order_relaxed), 0))
        slow_requests_add(x, command, rq, ns);
}
/* Records a batch that was slower than a limit, and whose requests were not timed one by one. `first` is its
 * first request, and `followers` the number of the others. */
void slow_requests_add_batch(struct exec *x, const struct request *first, unsigned followers, uint64_t ns);
/* Records how long a step of background maintenance took. */
void slow_requests_upkeep(struct slow_requests *slow_requests, instant now, uint64_t ns);

/* Returns the sum of all workers since the last reset. Free it with stats_free(). Returns NULL if memory is
 * short. */
struct stats *slow_requests_stats(struct server *server);
/* Starts these statistics again from zero. */
void slow_requests_reset(struct server *server);

enum { SLOW_REQUESTS_PERCENTILES = 16 };
/* Parses latency-tracking-info-percentiles, which is a list of numbers from 0 to 100. Returns false if the
 * text is invalid. */
bool slow_requests_percentiles(const char *text, double percent[SLOW_REQUESTS_PERCENTILES], unsigned *n);

#endif
