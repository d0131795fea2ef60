#include "server/net/flow/backlog.h"

/* Stays below the limit, so that the replies to a few more requests do not exceed it at once. */
static size_t nearly(size_t limit)
{
    return limit - limit / 8;
}

size_t backlog_allowed(const struct backlog *b, size_t limit)
{
    size_t min = limit / 2 < BACKLOG_MIN ? limit / 2 : BACKLOG_MIN;

    if (b->allowed <= min)
        return min;
    return b->allowed < limit ? b->allowed : limit;
}

bool backlog_read_on(struct backlog *b, size_t untaken, size_t limit, bool scarce, int64_t ticks_ms)
{
    bool first = b->still_ms == 0, took_some = untaken < b->untaken;
    size_t allowed = backlog_allowed(b, limit);
    bool last = allowed >= nearly(limit);

    b->untaken = untaken;
    if (first || took_some) {
        b->still_ms = ticks_ms;
        b->allowed = 0;
        return false;
    }
    if (ticks_ms - b->still_ms < (last || scarce ? BACKLOG_LAST_MS : BACKLOG_LOOK_MS))
        return false;
    if (last)
        b->allowed = limit;
    else
        b->allowed = 2 * allowed < nearly(limit) ? 2 * allowed : nearly(limit);
    return true;
}
