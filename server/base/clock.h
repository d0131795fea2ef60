/* clock.h - points in time and durations; only this module reads the time.
 * There are three clocks:
 * - The wall clock is Unix time, for people and logs. It can be set, by an hour or even by years.
 * - The clock of items was equal to Unix time when the process started, and is never set. `now` and all
 *   expiries use it. If a client sends a Unix time, it is converted where the request is parsed.
 * - The steady clock is for everything that waits or takes time: timers, deadlines, leases and pauses. Its
 *   instants are called `steady`. Only their differences have a meaning, and the clock stops while the
 *   machine sleeps.
 * A worker reads the last two clocks once per turn of its loop, and passes the instants down. Modules below
 * server/worker.c do not read them. */
#ifndef CORRAL_CLOCK_H
#define CORRAL_CLOCK_H

#include <stdckdint.h>
#include <stdint.h>

typedef struct {
    int64_t ms;
} instant; /* a point in time; ms == 0 means "never" for an expiry, and "not needed" for a deadline */
typedef struct {
    int64_t ms;
} span; /* a duration */

static inline instant after(instant t, span d)
{
    return (instant){t.ms + d.ms};
}
/* Like after(), for an expiry, which a client may have put at any distance. The result neither overflows nor
 * means "never". */
static inline instant expiry_after(instant t, span d)
{
    int64_t sum;

    if (ckd_add(&sum, t.ms, d.ms))
        return (instant){d.ms > 0 ? INT64_MAX : 1};
    return (instant){sum > 0 ? sum : 1};
}
static inline span since(instant later, instant earlier)
{
    return (span){later.ms - earlier.ms};
}
static inline bool is_before(instant a, instant b)
{
    return a.ms < b.ms;
}

/* Limits a TTL for another process, which adds it to a later time, and may refuse it if that overflows. */
#define TTL_SENT_MAX_MS (INT64_MAX / 4) /* 73 million years */
static inline int64_t ttl_to_send(int64_t ms)
{
    return ms < TTL_SENT_MAX_MS ? ms : TTL_SENT_MAX_MS;
}

/* Returns the time of the wall clock. */
instant clock_now(void);
/* Returns the time of the clock of items. */
instant clock_items(void);
/* Convert between Unix time and the clock of items. 0 means "never" and stays 0. Negative times stay
 * unchanged, too. */
instant clock_from_unix(instant moment);
instant clock_to_unix(instant moment);
/* Checks by how much the wall clock has been set since the process started. The two functions above use the
 * result. Call it regularly; any thread may do so. Returns by how many milliseconds the wall clock was set
 * since the last call. */
int64_t clock_compare(void);
/* Returns by how many milliseconds the wall clock is ahead of the clock of items. `wall` was read between
 * `before` and `after`, which are times of the clock of items. Returns `was`, the previous result, if the
 * time between the readings can explain the difference. */
int64_t clock_ahead(int64_t was, instant before, instant wall, instant after);
/* Returns the wall clock in microseconds, for the command TIME. */
int64_t clock_now_us(void);
/* Returns milliseconds of a clock that cannot be set. It is precise to a few milliseconds, and cheap to read.
 * Use it for delays. */
int64_t clock_ticks_ms(void);

/* Returns nanoseconds of a monotonic clock. Use it to measure durations. */
int64_t clock_ticks_ns(void);
/* Returns the time of the steady clock (see above). */
static inline instant clock_steady(void)
{
    return (instant){clock_ticks_ns() / 1000000};
}

#endif
