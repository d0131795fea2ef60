#include "server/nodes/remote/link/detour.h"

#include "server/core/state.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/link.h"

enum {
    /* If a process has ended, another node has taken its granules by then. Before that, a detour would not
     * help. */
    MAX_WAIT_MS = 250,
    TRIES = 8
};

/* Returns true if no call on this link has got an answer for a while, or if the link cannot be made. */
static bool is_bad(const struct link *l, int64_t now_ms, int64_t max_wait_ms)
{
    if (l->silent_since_ms != 0)
        return true;
    return l->state != LINK_UP && l->down_since_ms != 0 && now_ms - l->down_since_ms >= max_wait_ms;
}

uint16_t detour_around(struct worker *w, uint16_t holder, unsigned failures)
{
    const struct routes *routes = w->routes.routes;
    const struct view *view = routes->view;
    const struct link *l;

    for (unsigned i = 0; i < TRIES && i < view->member_count; i++) {
        uint16_t other = (uint16_t)((routes->self + w->index + failures + i) % view->member_count);

        if (other == holder || other == routes->self || view->members[other].state == VIEW_FAILED)
            continue;
        if ((l = links_to(w->links, other)) != NULL && !is_bad(l, w->ticks_ms, 0))
            return other;
    }
    return holder;
}

uint16_t detour_to(struct worker *w, uint16_t holder, unsigned failures)
{
    const struct link *l = links_to(w->links, holder);

    return l != NULL && is_bad(l, w->ticks_ms, MAX_WAIT_MS) ? detour_around(w, holder, failures) : holder;
}
