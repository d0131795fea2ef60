#include "server/nodes/control/first_share.h"

#include "server/base/log.h"
#include "server/nodes/control/routes.h"

/* If this node has lost its quorum again, it can wait for its leases for any time. Then only the granules of
 * other nodes count. */
struct share_progress first_share_progress(const struct routes *r, bool has_majority, uint64_t taken)
{
    struct share_progress p = {.taken = taken};

    for (unsigned g = 0; r->self != NOBODY && g < r->view->rules.granules; g++) {
        if (r->view->owner[g] != r->self)
            continue;
        p.owned++;
        if (r->holders[g] == ROUTE_HERE)
            p.awaited += r->source[g] != NOBODY;
        else
            p.awaited += has_majority || (r->view->holder[g] != NOBODY && r->view->holder[g] != r->self);
    }
    return p;
}

bool first_share_look(struct first_share *s, struct share_progress now, int64_t now_ms)
{
    int64_t idle_ms;

    if (s->is_over)
        return true;
    if (s->progress_ms == 0 || (s->best.owned == 0 && now.owned > 0) || now.awaited < s->best.awaited ||
        now.taken > s->best.taken) {
        s->best = now;
        s->progress_ms = now_ms;
    }
    idle_ms = now_ms - s->progress_ms;
    s->is_over = now.owned == 0 ? idle_ms >= FIRST_SHARE_OWNING_MS
                                : now.awaited == 0 || idle_ms >= FIRST_SHARE_STALLED_MS;
    if (s->is_over && now.awaited > 0)
        log_event(LOG_LEVEL_WARNING, "cluster_share_stalled",
                  "granules=%u: no keys have arrived for %d s, so /readyz no longer waits for them",
                  now.awaited, FIRST_SHARE_STALLED_MS / 1000);
    return s->is_over;
}
