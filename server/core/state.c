#include "server/core/state.h"

#include <sys/eventfd.h>

#include "server/base/log.h"

void worker_look_at_clock(struct worker *w)
{
    w->now = w->exec.now = clock_items();
    w->steady = w->exec.steady = clock_steady();
    w->ticks_ms = w->steady.ms;
    store_local_steady(w->exec.local, w->steady);
    store_hide_old(w->server->store, w->now);
}

void worker_wake(struct worker *w)
{
    eventfd_write(w->inbox.eventfd, 1);
}

void worker_notice_killed(struct worker *w)
{
    /* Pairs with the acquire exchange in close_killed(), so that this worker also sees which sessions are
     * marked. */
    atomic_store_explicit(&w->inbox.killed_some, true, memory_order_release);
    worker_wake(w);
}

void worker_notice_overload(struct worker *w)
{
    if (!atomic_exchange_explicit(&w->inbox.overloaded, true, memory_order_relaxed))
        worker_wake(w);
}

bool worker_may_log(struct worker *w)
{
    return log_limit_allows(&w->log, w->ticks_ms);
}

void server_note_loss(struct server *server)
{
    last_loss_note(&server->last_loss, (uint64_t)clock_now_us());
}

void server_wake_workers(struct server *server)
{
    for (unsigned i = 0; i < server->workers_len; i++)
        worker_wake(server->workers[i]);
}

void server_wake_holders(struct server *server, const struct worker *by)
{
    for (unsigned i = 0; i < server->workers_len; i++) {
        struct worker *w = server->workers[i];

        if (w != by && atomic_load(&w->inbox.holds))
            worker_wake(w);
    }
}

void server_stop(struct server *server, bool now)
{
    if (now)
        atomic_store_explicit(&server->stopping_now, true, memory_order_relaxed);
    /* Pairs with the acquire load in each worker's turn. */
    atomic_store_explicit(&server->stopping, true, memory_order_release);
    server_wake_workers(server);
}

static _Atomic uint64_t memory_there; /* the memory that the cache may use if maxmemory is 0 */

struct machine_memory server_look_at_memory(void)
{
    struct machine_memory memory = machine_memory("");
    uint64_t there = machine_memory_for_cache(&memory), allowed = machine_memory_by_limits();

    atomic_store_explicit(&memory_there, there < allowed ? there : allowed, memory_order_relaxed);
    return memory;
}

/* In redis, a maxmemory of 0 means "no limit". Here, the limit is then the memory of the machine or
 * container. */
uint64_t server_memory_limit(const struct options *o)
{
    size_t limit = option_live(o, maxmemory);

    return limit != 0 ? limit : atomic_load_explicit(&memory_there, memory_order_relaxed);
}

size_t server_at_most(const struct server *server, size_t limit, unsigned part)
{
    size_t memory = option_live(&server->options, maxmemory), most = memory / part;

    return memory == 0 || limit < most ? limit : most;
}
