/* shared_clock.c - a library for LD_PRELOAD that makes a server read the clock of its test. */
#include "tests/unit/preload/shared_clock.h"

#include <sched.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>

static struct shared_clock *shared; /* NULL at first: memory allocators read the clock before attach() */

__attribute__((constructor)) static void attach(void)
{
    const char *fd = getenv(SHARED_CLOCK_FD);

    if (fd == NULL)
        return;
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, atoi(fd), 0);
    if (shared == MAP_FAILED)
        abort();
}

/* A thread that yields and then reads the clock may be spinning until a deadline. So each such turn takes a
 * moment, even while the clock is stopped. */
enum { TURN_NS = 1000 };
static thread_local bool has_yielded __attribute__((tls_model("initial-exec")));

int sched_yield(void)
{
    has_yielded = true;
    return (int)syscall(SYS_sched_yield);
}

static int64_t read_ns(clockid_t which)
{
    if (shared == NULL)
        return shared_clock_machine_ns(which);
    if (has_yielded)
        shared->now_ns += TURN_NS;
    has_yielded = false;
    switch (which) {
    case CLOCK_REALTIME:
    case CLOCK_REALTIME_COARSE: return shared->unix_ns + shared_clock_read_ns(shared);
    case CLOCK_MONOTONIC:
    case CLOCK_MONOTONIC_COARSE:
    case CLOCK_MONOTONIC_RAW:
    case CLOCK_BOOTTIME: return shared_clock_read_ns(shared);
    default: return shared_clock_machine_ns(which); /* CPU time */
    }
}

int clock_gettime(clockid_t which, struct timespec *t)
{
    int64_t ns = read_ns(which);

    *t = (struct timespec){.tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000};
    return 0;
}

int gettimeofday(struct timeval *restrict t, void *restrict zone)
{
    int64_t ns = read_ns(CLOCK_REALTIME);

    if (zone != NULL)
        *(struct timezone *)zone = (struct timezone){0};
    *t = (struct timeval){.tv_sec = ns / 1000000000, .tv_usec = ns / 1000 % 1000000};
    return 0;
}

time_t time(time_t *out)
{
    time_t now = (time_t)(read_ns(CLOCK_REALTIME) / 1000000000);

    if (out != NULL)
        *out = now;
    return now;
}
