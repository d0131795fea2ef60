#include "server/nodes/standby/standby.h"

#include <stdlib.h>
#include <string.h>

#include "server/client/protection.h"
#include "server/nodes/near/voids.h"
#include "server/nodes/standby/standby_inside.h"

bool standby_init(struct server *server)
{
    const struct options *o = &server->options;
    struct standby *s;

    if (!o->cluster_enabled || strcmp(o->standby, "no") == 0 || o->standby[0] == '\0')
        return true;
    if ((s = calloc(1, sizeof *s)) == NULL || (server->voids = voids_new(server->store)) == NULL) {
        free(s);
        return false;
    }
    pthread_mutex_init(&s->lock, NULL);
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_init(&s->stripes[i], NULL);
    server->standby = s;
    return true;
}

void standby_free(struct server *server)
{
    struct standby *s = server->standby;

    server->standby = NULL;
    if (s == NULL)
        return;
    voids_free(&server->voids);
    for (unsigned i = 0; i < HEIRS_MAX; i++)
        free(s->heirs[i].newest);
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_destroy(&s->stripes[i]);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

void standby_protection(struct server *server, struct protection *out)
{
    *out = (struct protection){.gap = server->standby == NULL ? GAP_OFF : GAP_NO_HEIR,
                               .since_ms = server->up_since.ms};
}

void standby_settled(struct server *server, const struct worker *by)
{
    server_wake_holders(server, by);
}

bool standby_turn(struct worker *w)
{
    if (w->server->standby == NULL)
        return false;
    holder_tell_voids(w);
    return w->index == 0 && heir_bring_some(w);
}

void standby_tick(struct worker *w)
{
    if (w->server->standby == NULL || w->index != 0)
        return;
    heir_tick(w);
    holder_tick(w);
    voids_hurry(w->server->voids);
}

void standby_before_drop(struct server *server)
{
    if (server->standby != NULL)
        store_unsettle_all(server->store);
}

/* The store does not find out that the worker has changed these keys. */
static void note_change(void)
{
    struct worker *w = post_me();

    if (w != NULL)
        store_local_note_unsettled(w->exec.local);
}

void standby_flushed(struct server *server, int db)
{
    if (server->standby == NULL)
        return;
    voids_note_all(server->voids, db < 0 ? VOID_ALL_DATABASES : (uint8_t)db);
    heir_flushed(server, db);
    note_change();
}

void standby_dropped(struct server *server, const struct group_drop *drop)
{
    if (server->standby == NULL)
        return;
    if (drop == NULL) {
        store_settle_all(server->store);
        return;
    }
    voids_note_group(server->voids, drop);
    heir_dropped(server, drop);
    note_change();
}
