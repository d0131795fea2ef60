/* timers.h - the timers of a worker, sorted in a heap. Without timers, it costs almost nothing. */
#ifndef CORRAL_TIMERS_H
#define CORRAL_TIMERS_H

#include <stddef.h>

#include "server/base/clock.h"

/* Embed it in the struct that waits. If all fields are 0, the timer is not set. */
struct timer {
    instant due;
    size_t place; /* position in the heap, beginning with 1; 0: not set */
    void (*fire)(struct timer *timer);
};

struct timers {
    struct timer **heap;
    size_t len, cap;
};

void timers_free(struct timers *timers);
/* Sets the timer, or changes its time. Returns false if memory is short; the timer is then not set. */
bool timers_set(struct timers *timers, struct timer *timer, instant due);
/* For a timer that only ends the sleep of its thread, and needs no function. A time of 0 cancels it. */
void timers_wake_at(struct timers *timers, struct timer *timer, instant due);
/* Cancels the timer, if it is set. */
void timers_cancel(struct timers *timers, struct timer *timer);
/* Removes all timers that are due, and calls their functions. These may set and cancel other timers, and free
 * their own. timers_run() makes no more calls than there were timers at the beginning. So a timer that sets
 * itself again to the current time is only called in the next run, and the loop can continue in between. */
void timers_run(struct timers *timers, instant now);
static inline bool timers_some(const struct timers *timers)
{
    return timers->len > 0;
}
/* Returns the earliest time. Only call it if timers_some() returns true. */
instant timers_next(const struct timers *timers);

#endif
