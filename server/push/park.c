#include "server/push/park.h"

#include "server/base/check.h"
#include "server/core/state.h"
#include "server/push/push.h"

bool exec_may_park(const struct exec *x)
{
    return !x->alone && !x->worker->finishing && !(x->session->modes & SESSION_MULTI);
}

bool exec_may_wait_for_fill(const struct exec *x)
{
    return exec_may_park(x) || (x->restarts && !x->worker->finishing && !(x->session->modes & SESSION_MULTI));
}

void exec_park(struct exec *x, span most)
{
    exec_park_look(x, most, (instant){0});
}

void exec_park_look(struct exec *x, span most, instant look)
{
    struct session *s = x->session;

    CHECK(exec_may_wait_for_fill(x) && (s->outcome == PARK_FRESH || s->outcome == PARK_WOKEN));
    if (push_of(x) == NULL) /* needed so that a message from another worker can find the session */
        return;
    if (s->outcome == PARK_FRESH)
        s->parked_first = x->waits_since.ms != 0 ? x->waits_since : x->steady;
    s->park_until = most.ms > 0 ? after(s->parked_first, most) : (instant){0};
    s->park_look = look;
    s->waits_for = NULL;
    s->yields = s->insists = false;
    s->parked = PARK_WAITING;
}

/* If another node or CLIENT UNBLOCK has ended the wait early, the request must not run later. */
static bool may_wait_again(const struct exec *x)
{
    const struct session *s = x->session;

    if (s->outcome != PARK_TIMED_OUT)
        return s->outcome == PARK_WOKEN;
    return !is_before(x->steady, s->park_until) || (x->asked == NULL && s->multiplexes);
}

void exec_extend_after_fill(struct exec *x)
{
    struct session *s = x->session;

    if (!(s->holding & HOLDS_FILL) || s->waits_for != NULL || !may_wait_again(x))
        return;
    s->outcome = PARK_WOKEN;
    s->park_until = after(x->steady, (span){option_live(x->options, cluster_forward_timeout)});
}

bool exec_park_early(struct exec *x, span most, instant look, const char *waits_for)
{
    struct session *s = x->session;
    unsigned modes = s->modes;
    bool may;

    s->modes &= ~(unsigned)SESSION_MULTI;
    if ((may = exec_may_wait_for_fill(x) && !session_waits_no_more(s))) {
        exec_park_look(x, most, look);
        s->waits_for = waits_for;
    }
    s->modes = modes;
    return may;
}
