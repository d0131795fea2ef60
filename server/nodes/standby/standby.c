#include "server/nodes/standby/standby.h"

#include <stdlib.h>
#include <string.h>

#include "server/base/lock.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/standby/replica.h"
#include "server/nodes/standby/standby_inside.h"

bool standby_init(struct server *server)
{
    const struct options *o = &server->options;
    struct standby *s;

    if (!o->cluster_enabled || strcmp(o->standby, "no") == 0 || o->standby[0] == '\0')
        return true;
    if ((s = server->standby = calloc(1, sizeof *s)) == NULL)
        return false;
    pthread_mutex_init(&s->lock, NULL);
    s->version = s->renamed = 1;
    s->gap = s->logged = GAP_NO_STANDBY;
    s->since_ms = server->up_since.ms;
    store_hide_databases(server->store, (unsigned)o->databases);
    return (server->notes = notes_new()) != NULL && (s->local = store_local_new(server->store)) != NULL &&
           handover_init_standby(server) && async_copy_init(server) &&
           (s->replicas = replicas_new(server)) != NULL;
}

bool standby_start(struct server *server)
{
    if (server->standby == NULL)
        return true;
    journal_stay_on(server->journal);
    return replicas_start(server->standby->replicas);
}

void standby_stop(struct server *server)
{
    if (server->standby == NULL)
        return;
    replicas_stop(server->standby->replicas);
    LOCKED(&server->standby->lock);
    for (unsigned i = 0; i < FEEDS; i++)
        feed_end(&server->standby->feeds[i]);
}

void standby_free(struct server *server)
{
    struct standby *s = server->standby;

    if (s == NULL)
        return;
    replicas_free(&s->replicas);
    async_copy_free(&s->async_copy);
    store_local_free(&s->local);
    notes_free(&server->notes);
    pthread_mutex_destroy(&s->lock);
    free(s);
    server->standby = NULL;
}

void standby_on_committed(struct server *server)
{
    uint64_t fence = atomic_load(&server->fence);

    if (fence != 0 && fence <= journal_committed(server->journal))
        (void)atomic_compare_exchange_strong(&server->fence, &fence, 0);
    server_wake_holders(server, server->workers[0]);
}

/* Returns false if no reply waits for the node of this feed. */
static bool find_in_sync(struct standby *s, unsigned feed, struct node_id *node)
{
    const struct feed *f = &s->feeds[feed];
    LOCKED(&s->lock);

    *node = f->standby_node.id;
    return f->state != FEED_UNUSED && f->state != FEED_SYNCING;
}

bool standby_is_silent(struct worker *w)
{
    struct node_id node;

    for (unsigned i = 0; i < FEEDS; i++) {
        if (find_in_sync(w->server->standby, i, &node) &&
            control_ping(w->server->control, &node).unanswered_ms >= outage_max_silence_in_script(&w->exec))
            return true;
    }
    return false;
}

static bool connects(const struct standby *s)
{
    return s->feeds[0].connects || s->feeds[1].connects;
}

static bool __attribute__((noinline)) work(struct worker *w)
{
    struct standby *s = w->server->standby;
    bool more = false;

    if (s->replicas->has_promotions)
        more |= promotion_turn(w);
    if (s->async_copy != NULL)
        more |= async_copy_turn(w);
    if (connects(s) || s->has_news)
        more |= replication_turn(w);
    s->is_busy = s->replicas->has_promotions || s->async_copy != NULL || connects(s);
    return more;
}

/* This runs after each batch, so it must be quick if there is nothing to do. */
bool standby_turn(struct worker *w)
{
    const struct standby *s = w->server->standby;

    return w->index == 0 && (s->is_busy || s->has_news) && work(w);
}

void standby_tick(struct worker *w)
{
    struct standby *s = w->server->standby;

    if (s == NULL || w->index != 0)
        return;
    routes_enter(w->server, &w->routes);
    if (w->routes.routes != NULL) {
        replication_tick(w);
        manifest_tick(w);
        for (unsigned i = 0; i < HIDDEN_REPLICAS; i++)
            missed_expiries_tick(w, &s->replicas->all[i].expiries);
    }
    routes_leave(&w->routes);
    protection_state_tick(w);
    async_copy_tick(w);
    counter_add(&w->counters, standby_kept, atomic_exchange(&s->replicas->copies, 0));
    counter_add(&w->counters, standby_prolonged, atomic_exchange(&s->replicas->prolonged, 0));
}

bool standby_is_needed(const struct worker *w)
{
    return w->index == 0 && w->server->standby != NULL &&
           w->server->workers_ended + 1 < w->server->workers_len;
}
