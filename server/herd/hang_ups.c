#include "server/herd/hang_ups.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/base/lock.h"
#include "server/herd/max_wait.h"

enum { VOTES_SURE = 3, APART_MS = 50, LIMIT_LASTS_MS = 10 * 60 * 1000 };

void hang_ups_note(struct hang_ups *h, span waited, instant now)
{
    LOCKED(&h->lock);

    if (waited.ms <= MAX_WAIT_HARMLESS_MS || since(now, h->last).ms < APART_MS)
        return;
    h->last = now;
    if (h->votes == 0)
        h->timeout = waited;
    if (llabs(waited.ms - h->timeout.ms) > 10 + h->timeout.ms / 20) {
        h->votes--;
        return;
    }
    h->votes = MIN(h->votes + 1, VOTES_SURE);
    if (h->votes == VOTES_SURE) {
        h->limit_ms = MAX(h->timeout.ms / 2, MAX_WAIT_HARMLESS_MS);
        h->limit_ends_ms = now.ms + LIMIT_LASTS_MS;
    }
}

int64_t hang_ups_limit_ms(const struct hang_ups *h, int64_t ms, instant now)
{
    return now.ms < h->limit_ends_ms ? MIN(ms, h->limit_ms) : ms;
}
