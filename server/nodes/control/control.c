#include "server/nodes/control/control.h"

#include <poll.h>
#include <stdio.h>

#include "server/access/rights.h"
#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/core/hooks.h"
#include "server/nodes/control/control_inside.h"
#include "server/nodes/loss/aside.h"

enum {
    STATUS_MS = 100,   /* maximum age of the statistics while something happens */
    IDLE_MS = 1000,    /* maximum age of the statistics while nothing happens */
    STRAGGLER_MS = 5,  /* how often to check while a worker still uses older routes */
    GOODBYE_MS = 1000, /* time for the news that this node leaves to reach the other nodes */
};

const struct node_id *control_self(const struct control *c)
{
    return &c->self;
}

const struct cluster_identity *control_identity(const struct control *c)
{
    return &c->identity;
}

struct secrets *control_secrets(const struct control *c)
{
    return c->secrets;
}

void control_password_is_agreed(struct control *c)
{
    c->password_is_agreed = true;
}

bool control_view_has_quorum(const struct control *c, const struct view *view)
{
    return c->quorum_view == view->hash;
}

bool control_grants_only_to_members(const struct control *c)
{
    int64_t known_ms = c->members_only_ms;

    return known_ms != 0 && clock_ticks_ms() - known_ms <= c->server->options.cluster_lease_ms / 2;
}

const char *control_state_path(const struct control *c)
{
    return c->state_path;
}

struct losses *control_losses(const struct server *server)
{
    return server->control != NULL ? server->control->losses : NULL;
}

/* ---- the control thread ---- */

bool control_sees_others(struct control *c, unsigned weight)
{
    const struct record *r;
    uint32_t cursor = 0;

    while ((r = membership_next(cluster_membership(c->cluster), &cursor)) != NULL) {
        if (!node_id_equals(&r->id, &c->self) && r->state <= MEMBER_SUSPECT && r->weight >= weight)
            return true;
    }
    return false;
}

bool control_derive_secret(struct control *c, bool alone)
{
    struct server *server = c->server;
    char password[OPTION_VALUE_MAX];
    bool ok;

    pthread_mutex_lock(&server->options_lock);
    snprintf(password, sizeof password, "%s", server->options.requirepass);
    pthread_mutex_unlock(&server->options_lock);
    /* Only the hash of a saved password is known, but the state file has its key. */
    ok = (password_is_hashed(slice_of(password)) && c->cluster != NULL) ||
         secrets_derive(c->secrets, server->options.cluster_name, password, alone, clock_ticks_ms());
    explicit_bzero(password, sizeof password);
    return ok;
}

/* Returns true if another node is known to have at least this state. */
static bool knows_other(struct control *c, enum member_state least)
{
    const struct record *r;
    uint32_t cursor = 0;

    while ((r = membership_next(cluster_membership(c->cluster), &cursor)) != NULL) {
        if (!node_id_equals(&r->id, &c->self) && r->state >= least)
            return true;
    }
    return false;
}

static void save_secret(struct control *c)
{
    secrets_print(c->secrets, c->state.secret);
    if (c->writer != NULL)
        state_writer_give(c->writer, &c->state);
}

/* An absent node does not have the new password, so the old key stays in use until it is back or forgotten.
 */
static void follow_password(struct control *c, int64_t now)
{
    if (c->password_is_agreed && c->writer != NULL && !knows_other(c, MEMBER_SUSPECT)) {
        c->password_is_agreed = false;
        secrets_agree(c->secrets, now);
    }
    if (!secrets_step(c->secrets, real_transport_take_other_key(c->transport), now))
        return;
    log_event(LOG_LEVEL_NOTICE, "cluster_secret_changing",
              "limit_s=%d: the old password's key is removed then", SECRETS_STEP_MS / 1000);
    save_secret(c);
}

/* After SIGHUP: reads the keys of cluster-secret-file again, or derives the key from the present password. */
static void reload(struct control *c)
{
    const char *path = c->server->options.cluster_secret_file;
    char err[160];

    if (path[0] == '\0') {
        if (!control_derive_secret(c, !knows_other(c, MEMBER_ALIVE)))
            log_event(LOG_LEVEL_WARNING, "cluster_secret_refused",
                      "reason=\"no memory\": the key of the old password stays in use");
        save_secret(c);
    } else if (secrets_load(c->secrets, path, err, sizeof err)) {
        uint32_t ids[KEYS_MAX];
        size_t count = keyring_list(secrets_ring(c->secrets), ids);

        log_event(LOG_LEVEL_NOTICE, "cluster_secret_read", "keys=%zu used=%08x", count, ids[0]);
    } else {
        log_event(LOG_LEVEL_WARNING, "cluster_secret_refused",
                  "path=\"%s\" reason=\"%s\": the old keys stay in use", LOG_STRING(path), err);
    }
}

static void forget(struct control *c, const struct node_id *id)
{
    char text[NODE_ID_TEXT + 1] = "";

    node_id_to_text(id, text);
    if (!membership_forget(cluster_membership(c->cluster), id) && log_limit_allows(&c->log, clock_ticks_ms()))
        log_event(LOG_LEVEL_NOTICE, "cluster_not_forgotten", "node=%s: it still answers, or is unknown",
                  text);
}

static void open_worker_msg(struct control *c, const struct notice *notice)
{
    switch (notice->kind) {
    case NOTICE_MEET: seeds_meet(c, notice->seed); return;
    case NOTICE_FORGET: forget(c, &notice->id); return;
    case NOTICE_RELOAD: reload(c); return;
    case NOTICE_DRAIN: drain_begin(c); return;
    case NOTICE_LEAVE: drain_leave(c); return;
    case NOTICE_VOUCH:
        membership_vouch(cluster_membership(c->cluster), &notice->id,
                         (clock_ticks_ns() - notice->replied_ns) / 1000);
        return;
    case NOTICE_LINK_REFUSED: membership_link_refused(cluster_membership(c->cluster), &notice->id); return;
    case NOTICE_PING: mailbox_ping(c, &notice->id); return;
    case NOTICE_VOTERS_LOST: cluster_voters_are_lost(c->cluster); return;
    case NOTICE_STOP: c->stop = true; return;
    }
}

static void open_worker_msgs(struct control *c)
{
    struct notice notices[NOTICES_MAX];
    size_t count = mailbox_take(c, notices);

    for (size_t i = 0; i < count; i++)
        open_worker_msg(c, &notices[i]);
    if (atomic_exchange(&c->has_flushed, false))
        cluster_flushed(c->cluster);
    for (unsigned word = 0; word * 64 < cluster_state(c->cluster)->view->rules.granules; word++) {
        /* Pairs with the release in control_pulled(). */
        uint64_t bits = atomic_exchange_explicit(&c->pulled[word], 0, memory_order_acquire);

        for (; bits != 0; bits &= bits - 1)
            cluster_pulled(c->cluster, (uint16_t)(word * 64 + (unsigned)__builtin_ctzll(bits)));
        bits = atomic_exchange_explicit(&c->brought[word], 0, memory_order_acquire);
        for (; bits != 0; bits &= bits - 1)
            cluster_brought(c->cluster, (uint16_t)(word * 64 + (unsigned)__builtin_ctzll(bits)));
    }
}

/* Voters may answer before the gossip has found them. */
static bool has_met_voters(const struct control *c)
{
    struct cluster_voters v;

    if (!cluster_hears_voters(c->cluster))
        return false;
    cluster_voters(c->cluster, &v);
    return cluster_state(c->cluster)->view->member_count > 1 ||
           (v.voters == 1 && v.voter[0].known && node_id_equals(&v.voter[0].node, &c->self));
}

/* A node that has joined has published its first real routes before, so that no thread takes it for the only
 * one. */
void control_show_quorum(struct control *c)
{
    const struct cluster *cluster = c->cluster;

    if (!c->has_joined) {
        bool knows_cluster = (c->seed_count == 0 && c->state.peer_count == 0) ||
                             (cluster_learned(cluster) && cluster_is_published(cluster));

        c->has_joined = knows_cluster && (!cluster_is_bound(cluster) || has_met_voters(c));
    }
    c->has_quorum = c->has_joined && cluster_has_quorum(cluster);
    if (c->unconfirmed_us != 0 && cluster_heard_voters_since(cluster, c->unconfirmed_us))
        c->unconfirmed_us = 0;
}

/* Publishes the statistics for other threads, and logs changes of the promised consistency. */
static void show(struct control *c, int64_t now)
{
    control_show_quorum(c);
    if (c->members_changed) {
        c->members_changed = false;
        mailbox_show_stats(c); /* first, so that INFO never counts a voter that it shows as gone */
        mailbox_show_members(c);
        c->next_status_ms = now;
    }
    /* If no majority answers, an operator can replace the voters, and all keys are lost. So this must be
     * true. */
    if (cluster_hears_voters(c->cluster) != c->status.voters.enough)
        c->next_status_ms = now;
    if (now < c->next_status_ms)
        return;
    c->next_status_ms = now + STATUS_MS;
    mailbox_show_stats(c);
    consistency_log(&c->consistency, &c->status.voters, now,
                    (int64_t)c->server->options.cluster_lease_ms * 5 / 4);
}

static void note_voters(struct control *c, int64_t now)
{
    int64_t lease_us = (int64_t)c->server->options.cluster_lease_ms * 1000;

    c->quorum_view = cluster_view_has_quorum(c->cluster) ? cluster_state(c->cluster)->view->hash : 0;
    c->members_only_ms = cluster_grants_only_to_members(c->cluster, 2 * lease_us) ? now : 0;
}

static void turn(struct control *c, int limit_ms)
{
    struct pollfd fds[] = {{.fd = c->eventfd, .events = POLLIN},
                           {.fd = real_transport_fd(c->transport), .events = POLLIN}};
    int64_t now;

    poll(fds, 2, limit_ms);
    if (atomic_exchange(&c->has_quiet_notices, false) || fds[0].revents != 0)
        open_worker_msgs(c);
    real_transport_turn(c->transport, 0);
    if (c->seeds_changed) {
        c->seeds_changed = false;
        c->found_count = 0; /* the remaining addresses are looked up again at once */
        seeds_tell(c);
        seeds_look_up(c);
    }
    real_transport_hurry_seeds(c->transport, cluster_misses_seeds(c->cluster));
    if (c->server->standby != NULL)
        standbys_turn(c);
    now = clock_ticks_ms();
    identity_keep(c, now);
    note_voters(c, now);
    follow_password(c, now);
    if (secrets_version(c->secrets) != c->keys) {
        c->keys = secrets_version(c->secrets);
        server_wake_workers(c->server); /* workers then end the links whose key was removed */
    }
    drain_follow(c, now);
    losses_log(c->losses);
    show(c, now);
}

static void say_goodbye(struct control *c)
{
    int64_t until = clock_ticks_ms() + GOODBYE_MS;

    drain_leave(c);
    while (!cluster_gone(c->cluster) && clock_ticks_ms() < until)
        turn(c, STATUS_MS);
    drain_end(c);
}

/* Drops some items that remain although their granule has moved. Returns true if there are more. */
static bool sweep(struct control *c)
{
    /* If no other node still pulls keys from this one, all leftover keys can be dropped. A node that stops
     * keeps them, so that it can count what it loses. And the next routes may give it some of them back. */
    bool all = cluster_pulled_from(c->cluster) == 0 && c->drain_until_ms == 0 &&
               cluster_is_published(c->cluster) && clock_ticks_ms() >= c->sweeps_from_ms;

    publish_follow(c);
    if (c->straggles) /* a worker with older routes might add these items again */
        return false;
    switch (hooks.sweep(c->server, c->local, all)) {
    case SWEEP_IDLE: return false;
    case SWEEP_MORE: return true;
    case SWEEP_OPENS: publish_again(c); return true;
    }
    CHECK_UNREACHABLE();
}

static int pause_ms(const struct control *c)
{
    if (c->straggles || aside_is_awaited(c->losses))
        return STRAGGLER_MS;
    return c->drain_until_ms != 0 ? STATUS_MS : IDLE_MS;
}

void *control_run(void *arg)
{
    struct control *c = arg;

    pthread_setname_np(pthread_self(), "control");
    while (!c->stop)
        turn(c, sweep(c) ? 0 : pause_ms(c));
    say_goodbye(c);
    return NULL;
}
