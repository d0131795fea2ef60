/* drain.c - decides when a node that stops has handed over enough, and lets it leave the cluster. */
#include <time.h>

#include "server/base/escape.h"
#include "server/base/lock.h"
#include "server/base/process/start_again.h"
#include "server/base/process/supervisor.h"
#include "server/core/hooks.h"
#include "server/core/protection.h"
#include "server/core/stats/statistics.h"
#include "server/nodes/control/control_inside.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/near/borrowed.h"
#include "server/nodes/near/loans.h"

enum {
    JOINED_MS = 5000,   /* time for keys of other nodes to go home */
    NEWCOMER_MS = 3000, /* time for a node that has joined to announce its weight */
    PROGRESS_MS = 1000, /* time between two looks at the progress of a drain */
    DRAIN_MAX_MS = 24 * 3600 * 1000,
};

/* A node that joins has weight 0 at first, like one that stops. But it will take keys in a moment. */
void drain_note_member(struct control *c, enum member_event event, const struct record *record)
{
    bool may_come = record->weight == 0 && record->state <= MEMBER_SUSPECT;

    if (may_come && (event == MEMBER_JOINED || event == MEMBER_RESTARTED || event == MEMBER_REVIVED)) {
        c->newcomer = record->id;
        c->newcomer_until_ms = clock_ticks_ms() + NEWCOMER_MS;
    } else if (!may_come && node_id_equals(&record->id, &c->newcomer)) {
        c->newcomer_until_ms = 0;
    }
}

/* A node that was lately declared dead may only be cut off. If no member is dead now, none can return. */
static bool somebody_may_return(struct control *c)
{
    const struct record *r;
    uint32_t cursor = 0;

    while ((r = membership_next(cluster_membership(c->cluster), &cursor)) != NULL) {
        if (r->state == MEMBER_DEAD)
            return control_may_find_others(c);
    }
    return false;
}

/* Waits until all loans have ended, because the next holder of this node's keys does not know about them. */
static void wait_for_loans(struct control *c)
{
    static const struct timespec pause = {.tv_nsec = 5 * 1000 * 1000};
    instant now = clock_steady(), last = loans_close(c->server->loans, now, (instant){INT64_MAX});

    while (is_before(clock_steady(), last))
        nanosleep(&pause, NULL);
}

static bool standby_takes_over(struct control *c)
{
    struct protection p;

    hooks.protection(c->server, &p);
    return p.gap == GAP_NONE && control_sees_others(c, 1);
}

void drain_leave(struct control *c)
{
    if (c->left)
        return;
    c->is_accounted_for |= standby_takes_over(c);
    c->state_due_ms = 0; /* like in drain_begin(), which a node skips if it has only just started */
    identity_keep(c, clock_ticks_ms());
    c->left = true;
    (void)borrowed_close(c->server->borrowed);
    wait_for_loans(c);
    cluster_leave(c->cluster);
}

bool drain_extends(struct server *server)
{
    LOCKED(&server->options_lock);

    return options_given(&server->options, "cluster-drain-timeout") == OPTION_DEFAULT;
}

static uint64_t items_moved(struct server *server)
{
    struct counters all;

    statistics_sum(server, &all);
    return all.handover_given + all.handover_taken;
}

/* No fixed time suits nodes of all sizes. A node must also take its own share before it can pass that on. */
static void extend_while_items_move(struct control *c, int64_t now)
{
    uint64_t moved;

    if (now - c->drain_looked_ms < PROGRESS_MS)
        return;
    c->drain_looked_ms = now;
    moved = items_moved(c->server);
    if (moved != c->drain_moved && cluster_is_moving(c->cluster) && now - c->drain_began_ms < DRAIN_MAX_MS &&
        drain_extends(c->server))
        c->drain_until_ms = now + (int64_t)option_live(&c->server->options, cluster_drain_timeout) * 1000;
    c->drain_moved = moved;
}

void drain_begin(struct control *c)
{
    int seconds = option_live(&c->server->options, cluster_drain_timeout);

    if (c->drain_until_ms != 0 || c->left)
        return;
    c->drain_began_ms = clock_ticks_ms();
    c->drain_until_ms = c->drain_began_ms + (int64_t)seconds * 1000;
    c->state_due_ms = 0; /* the last chance to remember the members that this node has just met */
    log_event(LOG_LEVEL_NOTICE, "cluster_draining", "limit_s=%d", seconds);
    cluster_drain(c->cluster);
}

/* This node may never run again, so it repeats its failed deletes first (remote/hints/hints.h). But the
 * last seconds of the drain are for the keys at the joint node, which would be lost. */
static bool can_deliver_hints(struct control *c)
{
    return c->server->hints > 0 && c->has_quorum && control_sees_others(c, 1) &&
           c->drain_until_ms - clock_ticks_ms() > JOINED_MS;
}

/* Call it when nothing else keeps the node. Returns false while it still has keys of others as the joint
 * node, or others have some of this one. No more keys move in this way from now on, because they would be in
 * no save-file. The node also stops borrowing hot keys, and waits until its copies have expired, because
 * nobody could recall them afterwards. */
bool drain_may_leave(void *owner)
{
    struct control *c = owner;
    enum departure leaving;
    bool has_no_loans;

    if (can_deliver_hints(c))
        return false;
    has_no_loans = borrowed_close(c->server->borrowed);
    joint_keys_shut(c->server->joint_keys);
    leaving = hooks.departure(c->server);
    if (c->joint_keys_until_ms == 0 || leaving >= DEPARTURE_IS_STANDBY)
        c->joint_keys_until_ms = clock_ticks_ms() + JOINED_MS;
    return (leaving == DEPARTURE_FREE && has_no_loans) || clock_ticks_ms() >= c->joint_keys_until_ms;
}

bool drain_returns_keys(void *owner)
{
    const struct control *c = owner;

    return hooks.departure(c->server) == DEPARTURE_RETURNS_KEYS;
}

bool drain_saves(void *owner)
{
    const struct control *c = owner;

    return c->server->options.save_file[0] != '\0' && !atomic_load(&c->server->saves_not);
}

static void tell_delay(struct control *c, int64_t now)
{
    if (!c->told_no_room && hooks.departure(c->server) == DEPARTURE_NO_ROOM) {
        c->told_no_room = true;
        log_event(
            LOG_LEVEL_WARNING, "cluster_stop_delayed",
            "limit_s=%lld advice=\"raise maxmemory of the other nodes, or add a node\": they have no room "
            "for the kept keys of this one",
            (long long)(c->drain_until_ms - now) / 1000);
    }
    if (c->told_delay || !c->status.voters.needed || c->status.voters.disks_failing == 0)
        return;
    c->told_delay = true;
    log_event(
        LOG_LEVEL_WARNING, "cluster_stop_delayed",
        "limit_s=%lld advice=\"%s\": the other nodes need the vote of this one, and it cannot hand it over",
        (long long)(c->drain_until_ms - now) / 1000, LOG_STRING(c->status.disk_advice));
}

/* The voters wait for all borrowed keys, so no node may wait for them before it stops borrowing. */
static bool is_needed_by_others(struct control *c)
{
    joint_keys_shut(c->server->joint_keys);
    return cluster_is_moving(c->cluster) || !drain_may_leave(c);
}

/* If other nodes still pull keys, the drain has merely timed out. Otherwise, this node may be cut off. */
static bool may_have_failed_over(struct control *c)
{
    return c->server->standby != NULL && !(control_sees_others(c, 1) && cluster_pulled_from(c->cluster) > 0);
}

/* If the whole cluster stops, drain_end() decides about the keys instead. */
static void set_aside_at_stop(struct control *c)
{
    if (drain_saves(c) && joint_keys_sizes(c->server->joint_keys).guests > 0) /* no save-file has them */
        c->has_lost_in_drain = c->waited;
    if (cluster_will_save(c->cluster) ||
        !(control_sees_others(c, 1) || (!drain_saves(c) && somebody_may_return(c))))
        return;
    c->has_lost_in_drain = c->waited;
    c->is_accounted_for = true;
    if (!atomic_load(&c->server->saves_not))
        hooks.set_all_aside(c->server, may_have_failed_over(c));
}

/* Looks whether the handover of a stopping node is complete or has taken too long, and then lets the server
 * stop. */
void drain_follow(struct control *c, int64_t now)
{
    bool gone = cluster_gone(c->cluster);
    /* if c->left is set, a second signal or SHUTDOWN NOW has ended the handover early */
    bool complete = gone && !c->left, alone;
    uint64_t lost;

    if (c->drain_until_ms == 0)
        return;
    extend_while_items_move(c, now);
    /* If a whole cluster is stopped, all nodes want to give their granules away, and none accepts any. But
     * some may still be on their way. */
    if (!gone && now < c->drain_until_ms &&
        (control_sees_others(c, 1) || now < c->newcomer_until_ms || somebody_may_return(c) ||
         is_needed_by_others(c))) {
        tell_delay(c, now);
        supervisor_ask_for_time();
        return;
    }
    c->drain_until_ms = 0;
    c->waited = !c->left;
    alone = !gone && !control_sees_others(c, 1);
    lost = hooks.count_lost(c->server, alone && drain_saves(c), cluster_pulled_from(c->cluster) > 0);
    log_event(lost == 0 && (complete || (alone && drain_saves(c))) ? LOG_LEVEL_NOTICE : LOG_LEVEL_WARNING,
              "cluster_drained", "complete=%d kept_lost=%llu", complete && lost == 0,
              (unsigned long long)lost);
    if (gone)
        c->left = true;
    else if (!alone) /* otherwise, this node answers its last requests first, and then saves its items */
        drain_leave(c);
    c->is_accounted_for |= lost == 0 && !alone;
    if (lost > 0)
        set_aside_at_stop(c);
    server_stop(c->server, false);
}

/* The node may have stopped without a drain, or together with all others and without a save-file. */
void drain_end(struct control *c)
{
    if (c->is_accounted_for || cluster_will_save(c->cluster) || control_is_lone(c) ||
        atomic_load(&c->server->saves_not) || hooks.count_lost(c->server, false, true) == 0)
        return;
    hooks.set_all_aside(c->server, c->server->standby != NULL && control_sees_others(c, 1));
}

bool control_has_lost_in_drain(const struct server *server)
{
    return server->control != NULL && server->control->has_lost_in_drain;
}

bool server_is_stopping(const struct server *server)
{
    return atomic_load_explicit(&server->stopping, memory_order_relaxed) ||
           (server->control != NULL && control_drains(server->control));
}

void server_shutdown(struct server *server, bool drain, bool now)
{
    if (server->options.supervised >= SUPERVISED_SYSTEMD && !start_again_wanted())
        (void)supervisor_tell("STOPPING=1");
    if (server->control != NULL && drain && control_drain(server->control))
        return; /* the control thread stops the node when the handover is finished */
    if (server->control != NULL)
        control_leave(server->control);
    server_stop(server, now);
}
