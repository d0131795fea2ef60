/* replica_aside.c - sets a replica aside before it is freed, if the cluster has gone on without its keys.
 *
 * A replica that was replaced, or whose keys another standby has taken over, is no loss. The loss counts of
 * the granules (cluster/holders/holders.h) tell these cases apart. */
#include "server/base/lock.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/loss/aside.h"
#include "server/nodes/standby/replica.h"
#include "server/nodes/standby/standby_inside.h"

/* Returns NOBODY if the process does not live. */
static uint16_t find_holder(const struct replica *e, const struct view *view)
{
    uint16_t member = view_find(view, &e->holder.id);

    return view_lives(view, member) && routes_boots(&view->members[member]) == e->holder.boots ? member
                                                                                               : NOBODY;
}

void replica_follow_losses(struct replica *e, const struct routes *r)
{
    uint16_t holder;

    if (e->state != REPLICA_OPEN)
        return;
    holder = find_holder(e, r->view);
    for (unsigned g = 0; g < GRANULES_DEFAULT; g++) {
        if (!e->aside.is_followed || (holder != NOBODY && r->view->holder[g] == holder))
            e->aside.losses[g] = r->losses[g];
    }
    e->aside.is_followed = true;
}

static bool has_holder_left(const struct replica *e)
{
    struct control_status status;

    control_status(e->server->control, &status);
    for (size_t i = 0; i < status.absent.count; i++) {
        if (node_id_equals(&status.absent.all[i].id, &e->holder.id))
            return status.absent.all[i].state == MEMBER_LEFT;
    }
    return status.absent.count == CONTROL_NOTED_MAX && status.members[MEMBER_DEAD] == 0;
}

/* A holder that has left as planned saves its keys, or reports their loss itself. */
static bool may_be_last_copy(const struct replica *e, const struct view *view)
{
    return e->manifest != NULL && !e->is_superseded && find_holder(e, view) == NOBODY &&
           (e->end == FEED_NO_ROOM || !has_holder_left(e));
}

/* Returns true if there are such granules. If this node deletes the replica of a dead holder early, for
 * example because it stops or has no room, it does not wait for the loss counts. */
static bool find_lost(const struct replica *e, struct aside_keys *keys)
{
    const struct routes *r = routes_pin_current(e->server);
    bool is_last = may_be_last_copy(e, r->view);
    bool some = false, is_certain = e->end == FEED_NO_ROOM;

    for (unsigned g = 0; g < GRANULES_DEFAULT; g++) {
        bool is_counted = r->losses[g] != e->aside.losses[g];

        is_certain |= is_counted;
        some |= keys->granules[g] = is_counted || (is_last && r->view->holder[g] == NOBODY);
    }
    if (!is_certain) /* the holder may return, or this node may be the one that is cut off */
        keys->kind = aside_kind_name(ASIDE_UNCONFIRMED);
    routes_unpin(&r);
    return some;
}

static struct aside_job *begin(struct replica *e)
{
    struct aside_keys keys = {.kind = "replica", .late = {REPLICA_LATE_MS}};

    if (!find_lost(e, &keys) || !hidden_include(e->server, e->owner, &keys))
        return NULL;
    LOCKED(&e->server->standby->replicas->lock);
    (void)drops_apply(e); /* flushed keys are not lost */
    return aside_begin(control_losses(e->server), &keys);
}

/* Until its full sync has ended, a replica may have half a collection, with a placeholder in it. */
bool replica_set_aside(struct replica *e)
{
    if (e->aside.is_followed && !replay_report(e->replay).walks)
        e->aside.job = begin(e);
    e->aside.is_followed = false;
    return aside_may_drop(&e->aside.job, false);
}
