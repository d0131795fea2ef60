#include "server/core/pause.h"

#include <sys/param.h>

#include "server/core/post.h"
#include "server/core/scripts.h"
#include "server/core/state.h"
#include "server/core/transaction.h"

/* Must be called under the lock. */
static void extend(struct server *server, instant until, bool all)
{
    struct server_pause *p = &server->pause;

    if (until.ms > atomic_load_explicit(&p->until_ms, memory_order_relaxed))
        atomic_store_explicit(&p->until_ms, until.ms, memory_order_relaxed);
    if (all)
        atomic_store_explicit(&p->all, true, memory_order_relaxed);
    atomic_fetch_or_explicit(&server->modes, SERVER_PAUSED, memory_order_relaxed);
}

void pause_begin(struct server *server, instant until, bool all)
{
    LOCKED(&server->pause.lock);

    extend(server, until, all);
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

/* Returns true for a CLIENT request that is on its way through the cluster. Its own pause, or that of a
 * single node, must not stop it half way. */
static bool is_spreading(const struct exec *x, const struct command *c)
{
    return c != NULL && (x->asked != NULL || x->session->gather != NULL) && strcmp(c->name, "client") == 0;
}

bool pause_holds(struct exec *x, const struct command *command, const struct request *rq)
{
    bool writes =
        command != NULL && (command->asks == ASK_BY_QUEUE ? queue_may_write(x) : may_write(x, command, rq));

    if ((x->session->modes & SESSION_MONITOR) || is_over(x->server, x->steady) || is_spreading(x, command))
        return false;
    return writes || atomic_load_explicit(&x->server->pause.all, memory_order_relaxed);
}

/* ---- the whole cluster ---- */

static struct cluster_pause pause_of_cluster(struct server *server)
{
    LOCKED(&server->pause.lock);

    return server->pause.of_cluster;
}

void pause_next_version(struct server *server, uint8_t version[PAUSE_VERSION_BYTES])
{
    struct cluster_pause known = pause_of_cluster(server);
    uint64_t now_us = (uint64_t)clock_now_us();

    number_put(number_put(version, MAX(now_us, known.latest + 1), 8), known.ended, 8);
}

/* Returns true if it has ended a pause early. */
static bool merge(struct server *server, const struct cluster_pause *news, instant now)
{
    struct cluster_pause *own = &server->pause.of_cluster;
    bool ends;
    LOCKED(&server->pause.lock);

    own->latest = MAX(own->latest, news->latest);
    own->ended = MAX(own->ended, news->ended);
    ends = is_before(now, own->until) && own->version <= own->ended;
    if (ends || !is_before(now, pause_until(server)))
        forget(server);
    if (ends || !is_before(now, own->until))
        *own = (struct cluster_pause){.latest = own->latest, .ended = own->ended, .version = own->version};
    if (news->version <= own->ended || news->version == own->version || !is_before(now, news->until))
        return ends;
    if (is_before(own->until, news->until)) {
        own->version = news->version;
        own->until = news->until;
    }
    own->all |= news->all;
    extend(server, own->until, own->all);
    return ends;
}

static void apply(struct server *server, struct cluster_pause news)
{
    if (merge(server, &news, clock_steady()))
        post_everybody(server, WORKER_MSG_UNPAUSE);
}

void pause_begin_cluster(struct server *server, const uint8_t version[PAUSE_VERSION_BYTES], instant until,
                         bool all)
{
    uint64_t number = number_get(version, 8), ended = number_get(version + 8, 8);

    apply(server, (struct cluster_pause){
                      .latest = number, .ended = ended, .version = number, .until = until, .all = all});
}

void pause_end_cluster(struct server *server, const uint8_t version[PAUSE_VERSION_BYTES])
{
    uint64_t number = number_get(version, 8);

    apply(server, (struct cluster_pause){.latest = number, .ended = number});
    pthread_mutex_lock(&server->pause.lock);
    if (server->pause.of_cluster.latest == number)
        forget(server);
    pthread_mutex_unlock(&server->pause.lock);
    post_everybody(server, WORKER_MSG_UNPAUSE);
}

uint64_t pause_changes(struct server *server)
{
    struct cluster_pause p = pause_of_cluster(server);

    return p.latest + p.ended;
}

void pause_put_state(struct server *server, uint8_t state[PAUSE_STATE_BYTES])
{
    struct cluster_pause p = pause_of_cluster(server);
    int64_t left_ms = since(p.until, clock_steady()).ms;
    uint8_t *at = number_put(number_put(number_put(state, p.latest, 8), p.ended, 8), p.version, 8);

    *number_put(at, (uint64_t)MAX(left_ms, 0), 8) = p.all;
}

void pause_take_state(struct server *server, const uint8_t state[PAUSE_STATE_BYTES])
{
    uint64_t left_ms = MIN(number_get(state + 24, 8), INT64_MAX / 2);

    apply(server, (struct cluster_pause){.latest = number_get(state, 8),
                                         .ended = number_get(state + 8, 8),
                                         .version = number_get(state + 16, 8),
                                         .until = after(clock_steady(), (span){(int64_t)left_ms}),
                                         .all = state[32] != 0});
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
