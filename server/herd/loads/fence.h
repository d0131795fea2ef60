/* fence.h - decides whether a value is proven to have been loaded after the last delete of its key.
 *
 * A plain SET does not say which miss it answers, so the fence only counts. It makes two assumptions:
 *
 * 1. Writers delete the key after the commit.
 * 2. A miss brings at most one value, within `longest`, over any connection.
 *
 * Then `open` is never below the number of running loads, and `old` never below the number of those that
 * began before the last delete. These functions use nothing but their arguments. */
#ifndef CORRAL_FENCE_H
#define CORRAL_FENCE_H

#include <stdint.h>

#include "server/base/clock.h"

enum { FENCE_TOO_MANY = UINT16_MAX }; /* a count that has reached this stays until its time is over */

/* Zero bytes are a key that no client loads. */
struct fence {
    instant missed;     /* the last miss */
    instant old_missed; /* the last one before the last delete */
    uint64_t bytes;     /* a hash of the last value since this delete; 0: unknown */
    uint16_t open;      /* misses that no value has answered */
    uint16_t old;       /* how many of them may have come before the delete */
    uint16_t suspects;  /* how many further values with these bytes may be old */
};

/* Ends the loads whose time is over. */
void fence_expire(struct fence *fence, instant now, span longest);
void fence_missed(struct fence *fence, instant now);
/* `when` may be earlier than the last miss, if the delete becomes known late. */
void fence_deleted(struct fence *fence, instant when);
/* Call this once for each value, before fence_answered(). `bytes` is its hash, or 0. */
bool fence_proves(struct fence *fence, uint64_t bytes);
/* Call this if so many loads have certainly ended. */
void fence_answered(struct fence *fence, unsigned loads);

#endif
