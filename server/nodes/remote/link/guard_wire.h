/* guard_wire.h - encodes the guard of a delete (command/delete_guard.h) for a frame with PEER_GUARDED.
 *
 * It takes the place of the epoch. Times are sent as ages in milliseconds, so the clocks need not agree:
 *
 *   bits 0..25 age of locks_after   26..51 age of values_after   52 it is a hint   53 it goes last
 *
 * A frame takes its time, so the receiver computes times that are a little too late, and spares too little.
 * An acknowledged delete must err on this side, so its age is also shortened by as much as two clocks may
 * drift. But a hint must not remove a lock, so that age counts from the deadline of the frame, which is never
 * too late (peer_clock.h). */
#ifndef CORRAL_GUARD_WIRE_H
#define CORRAL_GUARD_WIRE_H

#include "server/command/delete_guard.h"
#include "server/nodes/remote/link/peer_clock.h"

enum { GUARD_AGE_BITS = 26, GUARD_AGE_MAX = (1 << GUARD_AGE_BITS) - 1, GUARD_ROUNDING_MS = 2 };
#define GUARD_IS_HINT   (UINT64_C(1) << 52)
#define GUARD_GOES_LAST (UINT64_C(1) << 53)

static inline uint64_t guard_age(int64_t ms)
{
    return ms < 0 ? 0 : ms < GUARD_AGE_MAX ? (uint64_t)ms : GUARD_AGE_MAX;
}

/* `left` is the time until the deadline of the frame. */
static inline uint64_t guard_encode(const struct delete_guard *g, instant now, span left)
{
    int64_t ms = since(now, g->locks_after).ms;

    if (!delete_is_hint(g))
        return guard_age(ms * 5 / 6 - GUARD_ROUNDING_MS) | (g->goes_last ? GUARD_GOES_LAST : 0);
    return guard_age(ms + left.ms) | guard_age(since(now, g->values_after).ms) << GUARD_AGE_BITS |
           GUARD_IS_HINT;
}

/* The clocks must have been read after the frame arrived. */
static inline struct delete_guard guard_decode(const struct peer_header *h, instant now, instant steady)
{
    struct delete_guard g = {.locks_after = {now.ms - (int64_t)(h->epoch & GUARD_AGE_MAX)},
                             .goes_last = h->epoch & GUARD_GOES_LAST};

    if (h->epoch & GUARD_IS_HINT) {
        g.locks_after.ms += h->flags & PEER_BY_CLOCK ? peer_clock_left(h->time_ms, steady).ms : h->time_ms;
        g.values_after.ms = now.ms - (int64_t)(h->epoch >> GUARD_AGE_BITS & GUARD_AGE_MAX);
    }
    return g;
}

#endif
