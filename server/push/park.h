/* park.h - lets a request wait for something ("parks" it).
 *
 * If a handler cannot answer yet, it writes no reply, calls exec_park() and returns. The request stays the
 * first one of its connection, from which nothing is read meanwhile. When another thread wakes the request,
 * or when the time is over, the handler is called again with the same request. exec_outcome() says what has
 * happened. So the handler checks everything again each time. It needs no stored state, and no second
 * function that replies later.
 *
 *     if (there_is_an_answer)                          reply;
 *     else if (exec_outcome(x) == PARK_TIMED_OUT)      reply that there was none;
 *     else if (exec_may_park(x))                       exec_park(x, timeout);
 *
 * A request may also be woken for no reason. To wake a client, call post_to() or post_later() with
 * WORKER_MSG_WAKE and the client's address. A handler that stores this address somewhere must do so before
 * its last check. If the message arrives before the request begins to wait, the request is still woken. */
#ifndef CORRAL_PARK_H
#define CORRAL_PARK_H

#include "server/core/exec.h"

/* Returns false if the request must not wait, because it is in a transaction or because the node stops. */
bool exec_may_park(const struct exec *x);
/* Like exec_may_park(), for a request that waits for a fill. A script may also do this if it can be executed
 * again from its beginning. */
bool exec_may_wait_for_fill(const struct exec *x);
/* Lets the request wait for at most this time, counted from its first wait. 0 ms: no limit. If no
 * session_part (core/hooks.h) shows what it waits for, set x->session->waits_for afterwards. */
void exec_park(struct exec *x, span most);
/* The same, but if nothing wakes the request, it is tried again at `look` (on the clock of x->steady). Then
 * the outcome is also PARK_WOKEN. 0 ms: never. */
void exec_park_look(struct exec *x, span most, instant look);
/* For a request that has changed nothing yet, so that it may wait even if it is EXEC. Does the same as
 * exec_park_look() if the request may still wait, and returns false otherwise. */
bool exec_park_early(struct exec *x, span most, instant look, const char *waits_for);
/* Call this if a request lacks keys. If it has just waited for a fill, they may have left meanwhile. That
 * wait must not use up the time for getting them back, so its limit becomes cluster-forward-timeout from now
 * on, even if it has timed out. */
void exec_extend_after_fill(struct exec *x);
static inline enum park_outcome exec_outcome(const struct exec *x)
{
    return x->session->outcome;
}

#endif
