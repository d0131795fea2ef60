/* batch_run.h - what happens around every batch of requests, whether they come from clients or from other
 * nodes. The functions are inline, so that a batch of one request costs no more because of them. */
#ifndef CORRAL_BATCH_RUN_H
#define CORRAL_BATCH_RUN_H

#include "server/base/gate.h"
#include "server/client/figures/figures.h"
#include "server/client/state.h"
#include "server/command/run.h"
#include "server/net/group_io.h"
#include "server/net/memory.h"
#include "server/nodes/control/routes.h"
#include "server/push/push.h"

/* Call it before the requests are executed. `routed` is true in a cluster. `is_concerned` gets the worker
 * (base/gate.h). Returns true if the worker had to wait for another one. */
static inline bool batch_enter(struct worker *w, bool routed,
                               bool (*is_concerned)(void *worker, const struct gate_keys *keys))
{
    w->exec.errors = 0;
    if (__builtin_expect(routed, 0))
        routes_enter(w->server, &w->routes);
    if (gate_pass(w->server->gate, w->index, is_concerned, w))
        return false;
    group_io_send(w->group_io);
    gate_wait(w->server->gate, w->index, is_concerned, w);
    worker_look_at_clock(w);
    return true;
}

/* Call it after the requests were executed. Returns true if this node has lost its right to serve keys
 * meanwhile, for example because it was frozen. Other nodes may serve them by now, so the caller has to
 * replace the replies. */
static inline bool batch_is_void(struct worker *w, bool routed)
{
    if (__builtin_expect(!routed || !routes_are_void(w->server, &w->routes), 1))
        return false;
    counter_add(w->exec.counters, batches_void, 1);
    return true;
}

/* Ends the batch. Unless it is void, clients that wait for an element of a written key get it now. Returns
 * how many nanoseconds the batch took, or 0 if this was not measured. */
static inline uint64_t batch_leave(struct worker *w, bool routed, bool is_void)
{
    uint64_t ns;

    if (!is_void)
        command_serve_others(&w->exec);
    memory_end_batch(w);
    ns = figures_batch_end(w->figures);
    gate_leave(w->server->gate, w->index);
    if (__builtin_expect(routed, 0))
        routes_leave(&w->routes);
    push_flush(w);
    return ns;
}

#endif
