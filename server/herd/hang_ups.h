/* hang_ups.h - learns the timeout of readers that keep hanging up while they wait for a value.
 *
 * A timeout ends waits of the same length at different moments. Clients that crash or cancel a request do
 * not. The clients of an address then wait half as long for ten minutes. Only their own node knows this. */
#ifndef CORRAL_HANG_UPS_H
#define CORRAL_HANG_UPS_H

#include <pthread.h>
#include <stdatomic.h>

#include "server/base/clock.h"

/* Zero bytes say that no reader has hung up. */
struct hang_ups {
    pthread_mutex_t lock;
    instant last;
    span timeout; /* the one that most recent hang-ups suggest */
    unsigned votes;
    _Atomic int64_t limit_ms, limit_ends_ms;
};

void hang_ups_note(struct hang_ups *hang_ups, span waited, instant now);
/* Returns how long these readers may wait, but at most `ms`. */
int64_t hang_ups_limit_ms(const struct hang_ups *hang_ups, int64_t ms, instant now);

#endif
