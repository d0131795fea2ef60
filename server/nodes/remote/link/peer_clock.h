/* peer_clock.h - estimates what the steady clock of another node shows.
 *
 * A forwarded request contains the time until which it may be executed, by the clock of the node that
 * executes it. If a request arrives later, for example because a cable was cut or a process froze, that node
 * refuses it. By then, the client was told that the request failed, or another node has executed it.
 *
 * Items travel with the time that they have left. So this node also needs to know when an answer was written.
 *
 * Rules:
 * 1. The estimate is never ahead of the other clock. The reported time was on its way for a while, and the
 *    two clocks drift apart. So the longer ago the last report was, the more is subtracted.
 * 2. So the other node may refuse a request as late although it is in time. Its answer contains the time of
 *    its clock, and the request is sent again. Not all requests can be, so idle links renew the estimate.
 * 3. An answer is never taken for younger than it is. This needs a second estimate, which is never behind the
 *    other clock. It comes from the question that reached the other node fastest, because no node answers a
 *    question before it was sent. */
#ifndef CORRAL_PEER_CLOCK_H
#define CORRAL_PEER_CLOCK_H

#include "server/base/clock.h"

enum {
    /* the clocks drift by at most 1 ms in this many ms: twice the correction that the system allows */
    PEER_CLOCK_DRIFT = 1000,
    PEER_CLOCK_FRESH_MS = 1000,
    PEER_CLOCK_RENEW_MS = 100 * PEER_CLOCK_DRIFT,
    PEER_CLOCK_SLOW_MS = 500
};

struct peer_clock {
    uint32_t ahead; /* compared with the steady clock of this node, in milliseconds that wrap around */
    instant heard;
    uint32_t ahead_max; /* like `ahead`, but the upper limit (rule 3) */
    instant asked;      /* when the question was sent that has shown this limit; ms 0: there is none */
};

/* Returns true if the clock in the next answer should be used. */
static inline bool peer_clock_is_old(const struct peer_clock *c, instant steady)
{
    return since(steady, c->heard).ms >= PEER_CLOCK_FRESH_MS;
}

/* Returns true if the estimate may be far behind, because the last report is very old or was read late. */
static inline bool peer_clock_is_vague(const struct peer_clock *c, instant steady)
{
    return since(steady, c->heard).ms >= PEER_CLOCK_RENEW_MS ||
           (peer_clock_is_old(c, steady) && (int32_t)(c->ahead_max - c->ahead) > PEER_CLOCK_SLOW_MS);
}

/* Stores the time that the other node has reported. `steady` must have been read after the report arrived. */
static inline void peer_clock_heard(struct peer_clock *c, uint32_t shows, instant steady)
{
    c->ahead = shows - (uint32_t)steady.ms;
    c->heard = steady;
}

/* A question was sent at `asked` or later, and the other clock showed `shows` when the answer was written.
 * Returns how much time, at least, has passed in between. `steady` is like above. */
static inline span peer_clock_answered(struct peer_clock *c, uint32_t shows, instant asked, instant steady)
{
    uint32_t ahead = shows - (uint32_t)asked.ms;
    int64_t ms = (int32_t)(ahead - c->ahead_max) - since(steady, c->asked).ms / PEER_CLOCK_DRIFT;

    /* If the answer seems to come from the future, this node's clock has stopped for a while, for example
     * because its machine slept. The old limit is wrong then. The one millisecond is for rounding. */
    if (c->asked.ms != 0 && ms > 0 && ms <= since(steady, asked).ms + 1)
        return (span){ms - 1};
    c->ahead_max = ahead;
    c->asked = asked;
    return (span){0};
}

/* Returns what the other clock shows, at least, when the clock of this node shows `when`. Both clocks are
 * rounded to milliseconds, so `ahead` may be up to one too high. */
static inline uint32_t peer_clock_at(const struct peer_clock *c, instant when, instant steady)
{
    return (uint32_t)when.ms + c->ahead - 1 - (uint32_t)(since(steady, c->heard).ms / PEER_CLOCK_DRIFT);
}

/* Returns how much time is left until `until`, by the clock of this node. 0 or less: this time has passed. */
static inline span peer_clock_left(uint32_t until, instant steady)
{
    return (span){(int32_t)(until - (uint32_t)steady.ms)};
}

#endif
