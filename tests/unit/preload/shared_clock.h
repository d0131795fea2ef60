/* shared_clock.h - the clock that a test shares with its servers. See support/manual_clock.h. */
#ifndef CORRAL_TESTS_SHARED_CLOCK_H
#define CORRAL_TESTS_SHARED_CLOCK_H

#include <stdatomic.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* This environment variable has the file descriptor of the shared memory. */
#define SHARED_CLOCK_FD "SHARED_CLOCK_FD"

/* The lowest bit of `now_ns`. Both are in one word, so that no reader gets a later time than the one at which
 * the clock stops. */
enum { SHARED_CLOCK_STOPPED = 1 };

struct shared_clock {
    _Atomic int64_t now_ns;   /* the latest monotonic time that any process has read */
    _Atomic int64_t ahead_ns; /* of the machine's monotonic clock, while this clock runs */
    int64_t unix_ns;          /* the Unix time at which `now_ns` was 0 */
};

/* Uses the system call, because the preloaded library replaces clock_gettime(). */
static inline int64_t shared_clock_machine_ns(clockid_t which)
{
    struct timespec t = {0};

    syscall(SYS_clock_gettime, which, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static inline int64_t shared_clock_read_ns(struct shared_clock *c)
{
    int64_t latest = c->now_ns;

    while (!(latest & SHARED_CLOCK_STOPPED)) {
        int64_t now = (shared_clock_machine_ns(CLOCK_MONOTONIC) + c->ahead_ns) & ~SHARED_CLOCK_STOPPED;

        if (now <= latest)
            break;
        if (atomic_compare_exchange_weak(&c->now_ns, &latest, now))
            return now;
    }
    return latest & ~SHARED_CLOCK_STOPPED;
}

#endif
