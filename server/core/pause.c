#include "server/core/pause.h"

#include "server/core/post.h"
#include "server/core/scripts.h"
#include "server/core/state.h"
#include "server/core/transaction.h"

void pause_begin(struct server *server, instant until, bool all)
{
    struct server_pause *p = &server->pause;
    LOCKED(&p->lock);

    if (until.ms > atomic_load_explicit(&p->until_ms, memory_order_relaxed))
        atomic_store_explicit(&p->until_ms, until.ms, memory_order_relaxed);
    if (all)
        atomic_store_explicit(&p->all, true, memory_order_relaxed);
    atomic_fetch_or_explicit(&server->modes, SERVER_PAUSED, memory_order_relaxed);
}

/* Must be called under the lock. */
static void forget(struct server *server)
{
    atomic_store_explicit(&server->pause.until_ms, 0, memory_order_relaxed);
    atomic_store_explicit(&server->pause.all, false, memory_order_relaxed);
    if (atomic_load_explicit(&server->pause.kept_until_ms, memory_order_relaxed) == 0)
        atomic_fetch_and_explicit(&server->modes, ~(unsigned)SERVER_PAUSED, memory_order_relaxed);
}

void pause_end(struct server *server)
{
    pthread_mutex_lock(&server->pause.lock);
    forget(server);
    pthread_mutex_unlock(&server->pause.lock);
    post_everybody(server, WORKER_MSG_UNPAUSE);
}

instant pause_until(const struct server *server)
{
    return (instant){atomic_load_explicit(&server->pause.until_ms, memory_order_relaxed)};
}

/* Ends the pause if its time is over. The first request that notices this does it for all. Waiting requests
 * have their own timers. */
static bool is_over(struct server *server, instant steady)
{
    struct server_pause *p = &server->pause;

    if (is_before(steady, pause_until(server)))
        return false;
    if (pause_until(server).ms == 0)
        return true;
    LOCKED(&p->lock);
    if (!is_before(steady, pause_until(server)))
        forget(server);
    return true;
}

/* Returns true if redis would delay this command while only writes are paused. */
static bool may_write(const struct exec *x, const struct command *c, const struct request *rq)
{
    return command_may_replicate(c) ||
           ((command_flags(c, rq) & CMD_WRITE) && !scripts_declare_no_writes(x->server, c, rq));
}

static bool queue_may_write(const struct exec *x)
{
    const struct transaction *t = x->session->transaction;

    for (const struct queued *q = t != NULL ? t->first : NULL; q != NULL; q = q->next) {
        if (may_write(x, q->command, &q->request))
            return true;
    }
    return false;
}

bool pause_holds(struct exec *x, const struct command *command, const struct request *rq)
{
    bool writes =
        command != NULL && (command->asks == ASK_BY_QUEUE ? queue_may_write(x) : may_write(x, command, rq));

    if ((x->session->modes & SESSION_MONITOR) || is_over(x->server, x->steady))
        return false;
    return writes || atomic_load_explicit(&x->server->pause.all, memory_order_relaxed);
}

/* ---- kept keys ---- */

void pause_kept_keys(struct server *server, instant until)
{
    struct server_pause *p = &server->pause;
    LOCKED(&p->lock);

    if (atomic_load_explicit(&p->kept_until_ms, memory_order_relaxed) == 0)
        atomic_store_explicit(&p->kept_until_ms, until.ms, memory_order_relaxed);
    atomic_fetch_or_explicit(&server->modes, SERVER_PAUSED, memory_order_relaxed);
}

void pause_kept_keys_end(struct server *server)
{
    struct server_pause *p = &server->pause;
    bool was_on;

    pthread_mutex_lock(&p->lock);
    was_on = atomic_exchange_explicit(&p->kept_until_ms, 0, memory_order_relaxed) != 0;
    if (pause_until(server).ms == 0)
        forget(server);
    pthread_mutex_unlock(&p->lock);
    if (was_on)
        post_everybody(server, WORKER_MSG_UNPAUSE);
}

bool pause_is_on_kept_keys(struct server *server, instant steady)
{
    int64_t until_ms = atomic_load_explicit(&server->pause.kept_until_ms, memory_order_relaxed);

    if (until_ms != 0 && steady.ms >= until_ms)
        pause_kept_keys_end(server);
    return steady.ms < until_ms;
}

instant pause_next_end(const struct server *server)
{
    instant kept = {atomic_load_explicit(&server->pause.kept_until_ms, memory_order_relaxed)};
    instant all = pause_until(server);

    return kept.ms != 0 && (all.ms == 0 || is_before(kept, all)) ? kept : all;
}
