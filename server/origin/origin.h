/* origin.h - one origin: its requests, and the limits that protect the origin and the node.
 * Everything runs on the origin thread, except for functions that any thread may call. A job reads or writes
 * one key. It first waits in a queue (bulkhead.h), because only `in-flight` jobs may run at the same time. If
 * the origin fails, the job is tried again after a delay (backoff.h). It ends exactly once, by its function
 * ended(): with the answer of the origin, or with the reason why there is none. While the breaker is open,
 * nothing is sent (breaker.h).
 * Sometimes an origin answers, but accepts no writes, for example because it has become a replica, or because
 * its disk is full. For this, writes have a second breaker, which does not affect reads. A patient job is a
 * write that the client already believes to be done. It is never given up for such a reason, nor because the
 * node has no memory. It stays in the queue. */
#ifndef CORRAL_ORIGIN_ORIGIN_H
#define CORRAL_ORIGIN_ORIGIN_H

#include <stdatomic.h>

#include "server/base/lock.h"
#include "server/core/stats/command_stats.h"
#include "server/options/options.h"
#include "server/origin/backend.h"
#include "server/origin/breaker.h"
#include "server/origin/bulkhead.h"

struct origin;

enum job_state { JOB_NEW, JOB_IN_LINE, JOB_RUNNING, JOB_BACKING_OFF };

struct job {
    struct origin_call call; /* must be the first member */
    struct in_line in_line;
    struct timer timer;
    struct origin *origin; /* this job has a pin */
    void (*ended)(struct job *job, const struct answer *answer);
    /* Called before each try, because the call may have changed since the last one. May be NULL. */
    void (*renew)(struct job *job);
    enum job_state state;
    unsigned tries;
    bool patient;        /* write-behind: tried until the origin has accepted it */
    int64_t deadline_ms; /* by the clock of origin_ticks_ms(); patient jobs have no deadline */
    int64_t began_ns;    /* when the current try began */
};

/* Sums since the start. Only the origin thread changes them, except for those marked "any thread". */
#define ORIGIN_COUNTS(COUNT)                                                                                 \
    COUNT(fetches)   /* reads that were sent to the origin; any thread */                                    \
    COUNT(coalesced) /* readers that waited for the read of another one; any thread */                       \
    COUNT(hits)      /* reads that returned a value */                                                       \
    COUNT(absent)    /* reads of keys that the origin does not have */                                       \
    COUNT(failures)  /* reads and writes that failed after all retries */                                    \
    COUNT(timeouts)  /* tries that took too long */                                                          \
    COUNT(retries)                                                                                           \
    COUNT(retry_after)      /* answers that asked for a pause */                                             \
    COUNT(refused_breaker)  /* any thread */                                                                 \
    COUNT(refused_bulkhead) /* any thread */                                                                 \
    COUNT(late)             /* values that arrived after the key was written or deleted */                   \
    COUNT(stale_served)     /* any thread */                                                                 \
    COUNT(refreshes)        /* reads of keys that had not expired yet; any thread */                         \
    COUNT(writes)           /* writes that the origin has accepted */                                        \
    COUNT(writes_coalesced) /* replaced by a later write before they were sent; any thread */                \
    COUNT(writes_refused)   /* the client got an error; any thread */                                        \
    COUNT(writes_postponed) /* tries that the origin could not accept in its current state */                \
    COUNT(writes_lost)      /* the client got OK, but the origin refused it, or the node stopped */

struct origin_counts {
#define COUNT(name) _Atomic uint64_t name;
    ORIGIN_COUNTS(COUNT)
#undef COUNT
};

enum { ORIGIN_SAID_MAX = 160 };

struct origin {
    struct origin_rule rule;
    struct origin_rules *rules; /* a copy for this origin; contains the strings of `rule` */
    const struct options *options;
    struct loop *loop;
    struct timers *timers;
    struct backend *backend; /* NULL until it is needed */
    struct breaker breaker;
    struct breaker writes; /* the second breaker: does the working origin accept writes? */
    struct bulkhead bulkhead;
    struct timer again; /* when to try the patient jobs again */
    int64_t next_log_ms;
    uint64_t rng;
    /* any thread may use the following fields */
    _Atomic unsigned pins;
    _Atomic unsigned jobs;         /* jobs that are reserved, waiting or running, without patient ones */
    _Atomic unsigned in_flight;    /* number of running jobs, for statistics */
    _Atomic int breaker_shown;     /* state of the breaker: enum breaker_state */
    _Atomic int64_t shut_until_ms; /* the breaker is open until then, in ticks; 0: it is not open */
    _Atomic bool told_to_wait;     /* it is open because the origin has asked for a pause */
    _Atomic int64_t no_writes_until_ms;
    _Atomic int write_breaker_shown;
    pthread_mutex_t said_lock; /* protects `said`: the last reason why the origin accepted no write */
    char said[ORIGIN_SAID_MAX];
    struct origin_counts counts;
    uint64_t latency[STATS_BUCKETS]; /* durations of tries that were answered, in ns; relaxed atomics */
};

#define origin_count(origin, name)                                                                           \
    ((void)atomic_fetch_add_explicit(&(origin)->counts.name, 1, memory_order_relaxed))

/* Creates an origin for the first rule of *rules, and takes over *rules, even if this fails. Returns NULL if
 * memory is short or *rules is NULL. The caller gets one pin. */
struct origin *origin_new(struct origin_rules **rules, const struct options *options, struct loop *loop,
                          struct timers *timers);
void origin_pin(struct origin *origin); /* any thread may call it while another pin exists */
/* Releases a pin. The last one frees the origin. This must happen on the origin thread, or after that thread
 * has ended. */
void origin_unpin(struct origin **origin);

/* ---- for any thread ---- */

/* Returns why this key can never be read from or written to the origin, or NULL if it can. Check this
 * first. */
const char *origin_refuses(const struct origin *origin, struct slice name);
/* Reserves a place for another job. Returns PLACE_KEPT on success. Otherwise the refusal is counted. */
enum origin_place { PLACE_KEPT, PLACE_SHUT, PLACE_FULL };
enum origin_place origin_reserve(struct origin *origin);
/* Like origin_reserve(), without a limit. Use it for jobs that do not send a request to the origin. */
void origin_keep(struct origin *origin);
void origin_unreserve(struct origin *origin);
/* Returns the error message for PLACE_SHUT. */
const char *origin_shut_text(const struct origin *origin);
/* Returns false if the origin has recently accepted no writes, and counts this. `why`, which needs
 * ORIGIN_WHY_MAX bytes, then contains what the origin has said. */
enum { ORIGIN_WHY_MAX = ORIGIN_SAID_MAX + 40 };
bool origin_takes_writes(struct origin *origin, char *why);
/* Returns how long all tries of a job can take together. */
int64_t origin_max_wait_ms(const struct origin *origin);
int64_t origin_ticks_ms(void);

/* ---- for the origin thread ---- */

/* Puts a job into the queue. Its call, origin and ended() must be set. The next origin_pump() starts it. */
void origin_begin(struct job *job);
/* Starts as many waiting jobs as the limits allow. */
void origin_pump(struct origin *origin);
/* The node is stopping, but some writes are left: tries them more often than usual. */
void origin_hurry(struct origin *origin);
/* The node is stopping: ends a job in any state, even a patient one. */
void job_give_up(struct job *job, const char *why);

#endif
