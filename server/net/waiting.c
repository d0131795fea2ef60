#include "server/net/waiting.h"

#include <stdlib.h>
#include <string.h>

#include "server/core/hooks.h"
#include "server/core/pause.h"
#include "server/core/state.h"

void conn_show_unblocked(struct conn *c)
{
    atomic_store_explicit(&c->session.waiting, false, memory_order_relaxed);
    session_show(&c->session, SHOWN_BLOCKED, false);
    atomic_fetch_sub_explicit(&c->worker->server->blocked, 1, memory_order_relaxed);
}

/* Returns true if clients see this session as blocked. A request that only waits for the answer of another
 * node does not count, unless it also waits there. */
static bool is_shown(const struct session *s)
{
    return (s->parked == PARK_PAUSED || session_waits_openly(s)) && !s->hung_up;
}

void conn_unpark(struct conn *c)
{
    struct session *s = &c->session;
    bool was_shown = is_shown(s);

    if (s->parked == PARK_NOT)
        return;
    s->parked = PARK_NOT;
    atomic_store_explicit(&s->waits, NULL, memory_order_relaxed);
    s->waits_by_wish = s->yields = false;
    timers_cancel(&c->worker->timers, &c->timer);
    if (was_shown)
        conn_show_unblocked(c);
}

/* Returns when the request is tried again if nothing wakes it before. */
static instant wait_end(const struct session *s)
{
    if (s->park_look.ms != 0 && (s->park_until.ms == 0 || is_before(s->park_look, s->park_until)))
        return s->park_look;
    return s->park_until;
}

/* The request waits from now on. Returns false if the caller has to close the connection. */
static bool begin_wait(struct conn *c)
{
    struct worker *w = c->worker;
    struct session *s = &c->session;
    instant until = s->parked == PARK_PAUSED ? pause_next_end(w->server) : wait_end(s);

    atomic_store_explicit(&s->waits, session_waits_for(s), memory_order_relaxed);
    if (is_shown(s)) {
        atomic_store_explicit(&s->waiting, s->parked != PARK_PAUSED, memory_order_relaxed);
        session_show(s, SHOWN_BLOCKED, true);
        atomic_fetch_add_explicit(&w->server->blocked, 1, memory_order_relaxed);
    }
    if (s->parked == PARK_PAUSED && until.ms == 0)
        conn_wake_later(c, PARK_WOKEN); /* the pause is already over */
    timers_cancel(&w->timers, &c->timer);
    return until.ms == 0 || timers_set(&w->timers, &c->timer, until);
}

bool conn_park(struct conn *c, const struct window *in, size_t consumed)
{
    return begin_wait(c) && window_park(c, in, consumed);
}

bool conn_park_request(struct conn *c, struct slice frame)
{
    if (frame.data != NULL) {
        if ((c->rest = malloc(frame.len)) == NULL) {
            c->session.parked = PARK_NOT; /* it has not been counted as waiting yet */
            return false;
        }
        memcpy(c->rest, frame.data, frame.len);
        c->rest_len = frame.len;
    }
    if (!begin_wait(c))
        return false;
    conn_account(c);
    return true;
}
