/* manual_clock.h - lets a test stop and advance the clocks of the servers that it starts.
 *
 * While the clock is stopped, no key or lease expires and no request times out, however slow the machine is.
 * It works with Corral, Redis and memcached, because it is a preloaded library. The clocks of the test
 * program itself do not change. */
#ifndef CORRAL_TESTS_MANUAL_CLOCK_H
#define CORRAL_TESTS_MANUAL_CLOCK_H

#include <stdint.h>

/* Gives this clock to all servers that start from now on. Call it once. The clock is running afterwards. */
void manual_clock_install(void);

/* Lets the clock run at the usual speed. Servers need this to start and to stop, so spawn.c calls it. Does
 * nothing if the clock is not installed. */
void manual_clock_run(void);
void manual_clock_stop(void);

/* Moves the stopped clock forward. The next request sees the new time, but the timers of an idle server fire
 * only when it wakes up. */
void manual_clock_advance(int64_t ms);

/* Returns the Unix time of the servers. */
int64_t manual_clock_now_ms(void);

#endif
