/* batch_run.h - what happens around every batch of requests, whether they come from clients or from other
 * nodes. The functions are inline, so that a batch of one request costs no more because of them. */
#ifndef CORRAL_BATCH_RUN_H
#define CORRAL_BATCH_RUN_H

#include "server/base/gate.h"
#include "server/core/batch.h"
#include "server/core/stats/command_stats.h"
#include "server/core/state.h"
#include "server/command/run.h"
#include "server/net/group_io.h"
#include "server/net/memory.h"
#include "server/nodes/control/routes.h"
#include "server/push/push.h"

/* The rare part of batch_enter(). */
bool batch_enter_slowly(struct worker *w, enum gate_way way);

/* Call it before the requests are executed. `routed` is true in a cluster. Returns true if the worker had to
 * wait for another one. */
static inline bool batch_enter(struct worker *w, bool routed)
{
    enum gate_way way;

    w->exec.errors = 0;
    if (__builtin_expect(routed, 0))
        routes_enter(w->server, &w->routes);
    way = gate_pass(w->server->gate, w->index);
    return way != GATE_FREE && batch_enter_slowly(w, way);
}

/* If x->declares is set, call it before each request of x->session, after setting x->db and x->first_key. It
 * waits while other workers have claimed keys of the request. Then it updates the time and x->db, and returns
 * true, because the modes of the server may have changed. */
bool batch_declare(struct exec *x, const struct entry *e);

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
    if (__builtin_expect(w->exec.declares, 0)) {
        w->exec.declares = false;
        store_local_check_keys(w->exec.local, NULL);
    }
    memory_end_batch(w);
    ns = stats_batch_end(w->stats);
    gate_leave(w->server->gate, w->index);
    if (__builtin_expect(routed, 0))
        routes_leave(&w->routes);
    push_flush(w);
    return ns;
}

#endif
