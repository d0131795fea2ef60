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
static uint16_t find_holder(const struct replica *replica, const struct view *view)
{
    uint16_t member = view_find(view, &replica->holder.id);

    return view_lives(view, member) && routes_boots(&view->members[member]) == replica->holder.boots ? member
                                                                                                     : NOBODY;
}

void replica_follow_losses(struct replica *replica, const struct routes *r)
{
    uint16_t holder;

    if (replica->state != REPLICA_OPEN)
        return;
    holder = find_holder(replica, r->view);
    for (unsigned g = 0; g < GRANULES_DEFAULT; g++) {
        if (!replica->aside.is_followed || (holder != NOBODY && r->view->holder[g] == holder))
            replica->aside.losses[g] = r->losses[g];
    }
    replica->aside.is_followed = true;
}

static bool has_holder_left(const struct replica *replica)
{
    struct control_status status;

    control_status(replica->server->control, &status);
    for (size_t i = 0; i < status.absent.count; i++) {
        if (node_id_equals(&status.absent.all[i].id, &replica->holder.id))
            return status.absent.all[i].state == MEMBER_LEFT;
    }
    return status.absent.count == MEMBER_LIST_MAX && status.members[MEMBER_DEAD] == 0;
}

/* A holder that has left as planned saves its keys, or reports their loss itself. */
static bool may_be_last_copy(const struct replica *replica, const struct view *view)
{
    return replica->manifest != NULL && !replica->is_superseded && find_holder(replica, view) == NOBODY &&
           (replica->end == FEED_NO_ROOM || !has_holder_left(replica));
}

/* Returns true if there are such granules. If this node deletes the replica of a dead holder early, for
 * example because it stops or has no room, it does not wait for the loss counts. */
static bool find_lost(const struct replica *replica, struct aside_keys *keys)
{
    const struct routes *r = routes_pin_current(replica->server);
    bool is_last = may_be_last_copy(replica, r->view);
    bool some = false, is_certain = replica->end == FEED_NO_ROOM;

    for (unsigned g = 0; g < GRANULES_DEFAULT; g++) {
        bool is_counted = r->losses[g] != replica->aside.losses[g];

        is_certain |= is_counted;
        some |= keys->granules[g] = is_counted || (is_last && r->view->holder[g] == NOBODY);
    }
    if (!is_certain) /* the holder may return, or this node may be the one that is cut off */
        keys->kind = aside_kind_name(ASIDE_UNCONFIRMED);
    routes_unpin(&r);
    return some;
}

static struct aside_job *begin(struct replica *replica)
{
    struct aside_keys keys = {.kind = "replica", .late = {REPLICA_LATE_MS}};

    if (!find_lost(replica, &keys) || !hidden_include(replica->server, replica->owner, &keys))
        return NULL;
    LOCKED(&replica->server->standby->replicas->lock);
    (void)drops_apply(replica); /* flushed keys are not lost */
    return aside_begin(control_losses(replica->server), &keys);
}

/* Until its full sync has ended, a replica may have half a collection, with a placeholder in it. */
bool replica_set_aside(struct replica *replica)
{
    if (replica->aside.is_followed && !replay_report(replica->replay).walks)
        replica->aside.job = begin(replica);
    replica->aside.is_followed = false;
    return aside_may_drop(&replica->aside.job, false);
}
