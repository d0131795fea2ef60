/* core_distance.c - measures how long a cache line needs from core 0 to core 1 and back, in ns.
 * Two threads write to the line in turn. The result is the shortest of many short measurements, so other
 * programs seldom disturb it. bench/workers.py uses this program. */
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <time.h>

enum { MEASUREMENTS = 50, TRIPS = 200 };

static alignas(64) _Atomic unsigned line;

static void run_on(int core)
{
    cpu_set_t cores;

    CPU_ZERO(&cores);
    CPU_SET(core, &cores);
    sched_setaffinity(0, sizeof cores, &cores);
}

static int64_t now_ns(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

/* Waits until the line contains this odd or even number, and writes the next one. */
static void answer(unsigned number)
{
    while (atomic_load(&line) != number) {
    }
    atomic_store(&line, number + 1);
}

static void *other_core(void *unused)
{
    run_on(1);
    for (unsigned i = 0; i < MEASUREMENTS * TRIPS; i++)
        answer(2 * i + 1);
    return unused;
}

int main(void)
{
    int64_t shortest = INT64_MAX;
    pthread_t thread;

    run_on(0);
    if (pthread_create(&thread, NULL, other_core, NULL) != 0)
        return 1;
    for (unsigned i = 0; i < MEASUREMENTS; i++) {
        int64_t begin = now_ns();

        for (unsigned trip = 0; trip < TRIPS; trip++)
            answer(2 * (i * TRIPS + trip));
        if (now_ns() - begin < shortest)
            shortest = now_ns() - begin;
    }
    pthread_join(thread, NULL);
    printf("%d\n", (int)(shortest / TRIPS));
    return 0;
}
