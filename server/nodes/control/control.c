#include "server/nodes/control/control.h"

#include <errno.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/base/process/start_again.h"
#include "server/base/process/supervisor.h"
#include "server/core/hooks.h"
#include "server/nodes/control/control_inside.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/loss/aside.h"
#include "server/nodes/near/borrowed.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/near/loans.h"

enum {
    STATUS_MS = 100,    /* maximum age of the statistics while something happens */
    IDLE_MS = 1000,     /* maximum age of the statistics while nothing happens */
    STRAGGLER_MS = 5,   /* how often to check while a worker still uses older routes */
    JOINED_MS = 5000,   /* time for keys of other nodes to go home */
    NEWCOMER_MS = 3000, /* time for a node that has joined to announce its weight */
    RETURN_MS = 2000, /* time for the loss counts to arrive after a partition; leftover keys stay meanwhile */
    GOODBYE_MS = 1000, /* time for the news that this node leaves to reach the other nodes */
};

static int64_t now_ms(void)
{
    return clock_ticks_ms();
}

static void id_text(const struct node_id *id, char text[NODE_ID_TEXT + 1])
{
    node_id_to_text(id, text);
    text[NODE_ID_TEXT] = '\0';
}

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

struct losses *control_losses(const struct server *server)
{
    return server->control != NULL ? server->control->losses : NULL;
}

bool control_has_lost_in_drain(const struct server *server)
{
    return server->control != NULL && server->control->has_lost_in_drain;
}

/* ---- the control thread ---- */

/* A node that joins has weight 0 at first, like one that stops. But it will take keys in a moment. */
static void note_newcomer(struct control *c, enum member_event event, const struct record *record)
{
    bool may_come = record->weight == 0 && record->state <= MEMBER_SUSPECT;

    if (may_come && (event == MEMBER_JOINED || event == MEMBER_RESTARTED || event == MEMBER_REVIVED)) {
        c->newcomer = record->id;
        c->newcomer_until_ms = now_ms() + NEWCOMER_MS;
    } else if (!may_come && node_id_equals(&record->id, &c->newcomer)) {
        c->newcomer_until_ms = 0;
    }
}

static void on_member(void *owner, enum member_event event, const struct record *record)
{
    struct control *c = owner;

    publish_log_member(event, record);
    note_newcomer(c, event, record);
    if (event == MEMBER_FAILED) {
        const struct transport seam = real_transport_seam(c->transport);

        atomic_store_explicit(&c->failed_ms, now_ms(), memory_order_relaxed);
        c->unconfirmed_us = seam.now_us(seam.ctx);
    }
    if (event == MEMBER_REVIVED && c->server->standby != NULL && store_has_keep_rules(c->server->store))
        c->sweeps_from_ms = now_ms() + RETURN_MS;
    if (event == MEMBER_REMOVED)
        seeds_drop(c, &record->address);
    c->members_changed = true;
    c->state_dirty = true;
}

/* Returns true if another node lives and has at least this weight. */
static bool somebody_is_there(struct control *c, unsigned weight)
{
    const struct record *r;
    uint32_t cursor = 0;

    while ((r = membership_next(cluster_membership(c->cluster), &cursor)) != NULL) {
        if (!node_id_equals(&r->id, &c->self) && r->state <= MEMBER_SUSPECT && r->weight >= weight)
            return true;
    }
    return false;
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

/* Computes the key at the start, and whenever requirepass has changed. Returns false if memory is short. */
static bool derive_secret(struct control *c, bool alone)
{
    struct server *server = c->server;
    char password[OPTION_VALUE_MAX];
    bool ok;

    pthread_mutex_lock(&server->options_lock);
    snprintf(password, sizeof password, "%s", server->options.requirepass);
    pthread_mutex_unlock(&server->options_lock);
    ok = secrets_derive(c->secrets, server->options.cluster_name, password, alone, now_ms());
    explicit_bzero(password, sizeof password);
    return ok;
}

/* After SIGHUP: reads the keys of cluster-secret-file again, or derives the key from the present password. */
static void reload(struct control *c)
{
    const char *path = c->server->options.cluster_secret_file;
    char err[160];

    if (path[0] == '\0') {
        if (!derive_secret(c, !somebody_is_there(c, 0)))
            log_event(LOG_LEVEL_WARNING, "cluster_secret_refused",
                      "reason=\"no memory\": the key of the old password stays in use");
        else if (secrets_changing(c->secrets))
            log_event(LOG_LEVEL_NOTICE, "cluster_secret_changing",
                      "limit_s=%d: the secret depends on requirepass, so change that on the other nodes now",
                      SECRETS_STEP_MS / 1000);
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
    char text[NODE_ID_TEXT + 1];

    id_text(id, text);
    if (!membership_forget(cluster_membership(c->cluster), id) && log_limit_allows(&c->log, now_ms()))
        log_event(LOG_LEVEL_NOTICE, "cluster_not_forgotten", "node=%s: it still answers, or is unknown",
                  text);
}

/* Waits until all loans have ended, because the next holder of this node's keys does not know about them. */
static void wait_for_loans(struct control *c)
{
    static const struct timespec pause = {.tv_nsec = 5 * 1000 * 1000};
    instant now = clock_steady(), last = loans_close(c->server->loans, now, (instant){INT64_MAX});

    while (is_before(clock_steady(), last))
        nanosleep(&pause, NULL);
}

static void leave(struct control *c)
{
    if (c->left)
        return;
    c->state_due_ms = 0; /* like in drain(), which a node skips if it has only just started */
    identity_keep(c, now_ms());
    c->left = true;
    (void)borrowed_close(c->server->borrowed);
    wait_for_loans(c);
    cluster_leave(c->cluster);
}

static void drain(struct control *c)
{
    int seconds = option_live(&c->server->options, cluster_drain_timeout);

    if (c->drain_until_ms != 0 || c->left)
        return;
    c->drain_until_ms = now_ms() + (int64_t)seconds * 1000;
    c->state_due_ms = 0; /* the last chance to remember the members that this node has just met */
    log_event(LOG_LEVEL_NOTICE, "cluster_draining", "limit_s=%d", seconds);
    cluster_drain(c->cluster);
}

/* Call it when nothing else keeps the node. Returns false while it still has keys of others as the joint
 * node, or others have some of this one. No more keys move in this way from now on, because they would be in
 * no save-file. The node also stops borrowing hot keys, and waits until its copies have expired, because
 * nobody could recall them afterwards. */
static bool may_leave(void *owner)
{
    struct control *c = owner;
    bool has_no_loans = borrowed_close(c->server->borrowed);
    enum departure leaving;

    joint_keys_shut(c->server->joint_keys);
    leaving = hooks.departure(c->server);
    if (c->joint_keys_until_ms == 0 || leaving >= DEPARTURE_IS_STANDBY)
        c->joint_keys_until_ms = now_ms() + JOINED_MS;
    return (leaving == DEPARTURE_FREE && has_no_loans) || now_ms() >= c->joint_keys_until_ms;
}

static bool on_saves(void *owner)
{
    const struct control *c = owner;

    return c->server->options.save_file[0] != '\0' && !atomic_load(&c->server->saves_not);
}

static bool on_lost(void *owner, unsigned granule, bool had_holder)
{
    struct control *c = owner;

    if (!store_has_keep_rules(c->server->store))
        return false;
    server_note_loss(c->server); /* a node without its files cannot tell a new cluster from a lost one */
    if (!had_holder && !c->was_in_cluster)
        return false;
    losses_add_granule(c->losses, granule);
    return true;
}

struct cluster_kept *control_keep(struct control *c)
{
    return cluster_keep(c->cluster);
}

void control_recall(struct control *c, struct cluster_kept *kept, uint32_t *items)
{
    cluster_recall(c->cluster, kept, items);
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

/* If other nodes still pull keys, the drain has merely timed out. Otherwise, this node may be cut off. */
static bool may_have_failed_over(struct control *c)
{
    return c->server->standby != NULL && !(somebody_is_there(c, 1) && cluster_pulled_from(c->cluster) > 0);
}

/* If the whole cluster stops, the option save-file decides whether its keys are written to the disk. */
static void set_aside_at_stop(struct control *c)
{
    if (cluster_will_save(c->cluster) ||
        !(somebody_is_there(c, 1) || (!on_saves(c) && somebody_may_return(c))))
        return;
    c->has_lost_in_drain = c->waited;
    if (!atomic_load(&c->server->saves_not))
        hooks.set_all_aside(c->server, may_have_failed_over(c));
}

/* Looks whether the handover of a stopping node is complete or has taken too long, and then lets the server
 * stop. */
static void follow_drain(struct control *c, int64_t now)
{
    bool gone = cluster_gone(c->cluster);
    /* if c->left is set, a second signal or SHUTDOWN NOW has ended the handover early */
    bool complete = gone && !c->left, alone;
    uint64_t lost;

    if (c->drain_until_ms == 0)
        return;
    /* If a whole cluster is stopped, all nodes want to give their granules away, and none accepts any. But
     * some may still be on their way. */
    if (!gone && now < c->drain_until_ms &&
        (somebody_is_there(c, 1) || now < c->newcomer_until_ms || somebody_may_return(c) ||
         cluster_is_moving(c->cluster) || !may_leave(c))) {
        tell_delay(c, now);
        supervisor_ask_for_time();
        return;
    }
    c->drain_until_ms = 0;
    c->waited = !c->left;
    alone = !gone && !somebody_is_there(c, 1);
    lost = hooks.count_lost(c->server, alone && on_saves(c), cluster_pulled_from(c->cluster) > 0);
    log_event(lost == 0 && (complete || (alone && on_saves(c))) ? LOG_LEVEL_NOTICE : LOG_LEVEL_WARNING,
              "cluster_drained", "complete=%d kept_lost=%llu", complete && lost == 0,
              (unsigned long long)lost);
    if (gone)
        c->left = true;
    else if (!alone) /* otherwise, this node answers its last requests first, and then saves its items */
        leave(c);
    if (lost > 0)
        set_aside_at_stop(c);
    server_stop(c->server, false);
}

/* Written at once, because a voter must not answer before. */
static void on_remember(void *owner, const struct voters_memory *memory, uint64_t save)
{
    struct control *c = owner;

    c->state.voters = *memory;
    c->state.save = save;
    if (c->writer != NULL)
        state_writer_give(c->writer, &c->state);
}

static void on_voters(void *owner, const struct voters_record *record)
{
    char text[VOTERS_MAX * (NODE_ID_TEXT + 2)] = "", endpoints[VOTERS_MAX * ADDRESS_TEXT_MAX] = "";
    size_t len = 0;

    for (unsigned i = 0; i < record->count; i++) {
        if (!(record->voter[i].sets & VOTER_NOW))
            continue;
        if (len > 0) {
            text[len++] = ' ';
            strcat(endpoints, " ");
        }
        control_print_name(owner, &record->voter[i].id, endpoints + strlen(endpoints));
        node_id_to_text(&record->voter[i].id, text + len);
        len += NODE_ID_TEXT;
        text[len] = '\0';
    }
    log_event(LOG_LEVEL_NOTICE, "cluster_voters", "record=%llu complete=%d voters=\"%s\" endpoints=\"%s\"",
              (unsigned long long)record->number, !voters_are_joint(record), text, endpoints);
    if (record->number % VOTERS_LOST_STEP == 0)
        log_event(
            LOG_LEVEL_WARNING, "cluster_begins_empty",
            "reason=\"a majority of the voters is lost, or has returned without its cluster-config-file\": "
            "no voter can confirm the keys, so all nodes drop them");
}

static void open_worker_msg(struct control *c, const struct notice *notice)
{
    switch (notice->kind) {
    case NOTICE_MEET: seeds_meet(c, notice->seed); return;
    case NOTICE_FORGET: forget(c, &notice->id); return;
    case NOTICE_RELOAD: reload(c); return;
    case NOTICE_DRAIN: drain(c); return;
    case NOTICE_LEAVE: leave(c); return;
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
    for (unsigned word = 0; word < GRANULES_MAX / 64; word++) {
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
static void show_quorum(struct control *c)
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
    show_quorum(c);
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
    if (c->server->standby != NULL)
        standbys_turn(c);
    now = now_ms();
    identity_keep(c, now);
    secrets_step(c->secrets, now);
    if (secrets_version(c->secrets) != c->keys) {
        c->keys = secrets_version(c->secrets);
        server_wake_workers(c->server); /* workers then end the links whose key was removed */
    }
    follow_drain(c, now);
    losses_log(c->losses);
    show(c, now);
}

static void say_goodbye(struct control *c)
{
    int64_t until = now_ms() + GOODBYE_MS;

    leave(c);
    while (!cluster_gone(c->cluster) && now_ms() < until)
        turn(c, STATUS_MS);
}

/* Drops some items that remain although their granule has moved. Returns true if there are more. */
static bool sweep(struct control *c)
{
    /* If no other node still pulls keys from this one, all leftover keys can be dropped. A node that stops
     * keeps them, so that it can count what it loses. And the next routes may give it some of them back. */
    bool all = cluster_pulled_from(c->cluster) == 0 && c->drain_until_ms == 0 &&
               cluster_is_published(c->cluster) && now_ms() >= c->sweeps_from_ms;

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

static void *run(void *arg)
{
    struct control *c = arg;

    pthread_setname_np(pthread_self(), "control");
    while (!c->stop)
        turn(c, sweep(c) ? 0 : pause_ms(c));
    say_goodbye(c);
    return NULL;
}

/* ---- start and end ---- */

static bool open_secrets(struct control *c, char *err, size_t err_len)
{
    const struct options *o = &c->server->options;
    char why[160];

    if ((c->secrets = secrets_new()) == NULL)
        return false;
    if (o->cluster_secret_file[0] != '\0') {
        if (secrets_load(c->secrets, o->cluster_secret_file, why, sizeof why))
            return true;
        snprintf(err, err_len, "cluster-secret-file %.200s: %s", o->cluster_secret_file, why);
        return false;
    }
    if (!c->place.loopback) {
        snprintf(err, err_len,
                 "cluster-secret-file is needed if other machines can reach a node of a cluster: create the "
                 "file with 'corral keygen FILE', and copy it to each node; or set bind to 127.0.0.1");
        return false;
    }
    return derive_secret(c, true);
}

static bool open_transport(struct control *c, char *err, size_t err_len)
{
    struct real_options options = real_options_usual();
    char address[ADDRESS_TEXT_MAX];

    options.listen = c->place.listen;
    options.ring = secrets_ring(c->secrets);
    options.identity = c->identity;
    options.self = c->self;
    options.counter = self_frames_begin_at(c);
    if ((c->transport = real_transport_new(&options)) != NULL)
        return true;
    address_print(&c->place.listen, address);
    if (errno == EADDRINUSE)
        snprintf(err, err_len,
                 "cluster-port %s is taken: stop the program that listens there, or choose another with "
                 "--cluster-port",
                 address);
    else
        snprintf(err, err_len, "cannot listen on cluster-port %s: %s", address, strerror(errno));
    return false;
}

/* Converts the option cluster-opens to a time of the transport's clock. */
static bool read_opening(const struct control *c, int64_t *at_us, char *err, size_t err_len)
{
    const char *text = c->server->options.cluster_opens;
    const struct transport seam = real_transport_seam(c->transport);
    char *end;
    double seconds = strtod(text, &end);

    *at_us = 0;
    if (*text == '\0')
        return true;
    if (*end != '\0' || !(seconds >= 0 && seconds < 1e11)) {
        snprintf(err, err_len, "cluster-opens: %.100s is not a Unix time in seconds", text);
        return false;
    }
    *at_us = seam.now_us(seam.ctx) + (int64_t)(seconds * 1e6) - clock_now_us();
    return true;
}

static bool open_cluster(struct control *c, char *err, size_t err_len)
{
    struct cluster_hooks on = {.owner = c,
                               .publish = publish_routes,
                               .changed = on_member,
                               .leased = terms_leased,
                               .let_go = publish_let_go,
                               .voters = on_voters,
                               .saves = on_saves,
                               .lost = on_lost,
                               .may_leave = may_leave};
    struct cluster_options options = cluster_lan();
    struct membership_self self = {.id = c->self,
                                   .boots = c->state.boots,
                                   .address = c->place.told,
                                   .weight = (uint16_t)c->server->options.weight,
                                   .services = c->place.services};

    snprintf(self.zone, sizeof self.zone, "%s", c->place.zone);
    memcpy(options.identity, c->identity.id, sizeof options.identity);
    options.epoch = (uint64_t)time(NULL);
    seeds_choose_voters(c, &options);
    options.strict = c->server->options.consistency == CONSISTENCY_STRICT;
    options.lease_us = (int64_t)c->server->options.cluster_lease_ms * 1000;
    atomic_init(&c->server->serving.strict, options.strict && !options.alone);
    options.memory = c->state.voters;
    if (c->state_dirty) /* there will be a state file */
        on.remember = on_remember;
    options.vote_file.valid_from = c->state.votes;
    if (c->state_path[0] != '\0' && (c->votes = vote_writer_new(c->state_path, options.rules.granules,
                                                                c->eventfd, &options.vote_file)) == NULL)
        return false;
    if (!read_opening(c, &options.opens_us, err, err_len))
        return false;
    if (c->server->standby != NULL)
        standbys_add_hooks(&on);
    c->cluster = cluster_new(&options, &self, real_transport_seam(c->transport), on);
    if (c->cluster != NULL)
        real_transport_attach(c->transport, cluster_user(c->cluster));
    return c->cluster != NULL;
}

static bool open_losses(struct control *c)
{
    const struct options *o = &c->server->options;
    struct address node = c->place.told;

    node.port = (uint16_t)(o->port != 0 ? o->port : o->tls_port);
    c->was_in_cluster = c->state.peer_count > 0;
    c->losses = losses_new(c->server, c->state_path[0] != '\0' ? c->state_path : o->save_file, &node);
    return c->losses != NULL;
}

bool control_open(struct server *server, char *err, size_t err_len)
{
    const struct options *o = &server->options;
    struct control *c;

    if (!o->cluster_enabled) {
        if (o->cluster_seeds[0] != '\0')
            log_event(LOG_LEVEL_WARNING, "cluster_not_enabled",
                      "seeds=\"%s\": this node does not join a cluster, because cluster-enabled is no",
                      LOG_STRING(o->cluster_seeds));
        return true;
    }
    if ((c = calloc(1, sizeof *c)) == NULL)
        return false;
    server->control = c;
    c->server = server;
    if (!mailbox_open(c))
        return false;
    if (o->cluster_name[0] == '\0') {
        snprintf(err, err_len, "cluster-name: a cluster needs a name");
        return false;
    }
    if (o->databases > DATABASE_OF_NOTHING) {
        snprintf(err, err_len, "databases: a node of a cluster has %d at most", DATABASE_OF_NOTHING);
        return false;
    }
    c->identity = secrets_identity(o->cluster_name);
    if (!announce_find(o, &c->place, err, err_len) || !open_secrets(c, err, err_len) ||
        !seeds_read(c, o->cluster_seeds, err, err_len))
        return false;
    if ((c->local = store_local_new(server->store)) == NULL)
        return false;
    identity_remember(c);
    return open_transport(c, err, err_len) && open_losses(c) && open_cluster(c, err, err_len);
}

bool control_start(struct server *server)
{
    struct control *c = server->control;
    char id[NODE_ID_TEXT + 1], address[ADDRESS_TEXT_MAX];

    if (c == NULL)
        return true;
    if (c->state_dirty && (c->writer = state_writer_new(c->state_path, c->eventfd)) == NULL)
        return false;
    if (c->votes != NULL && !vote_writer_start(c->votes))
        return false;
    id_text(&c->self, id);
    address_print(&c->place.told, address);
    log_event(LOG_LEVEL_NOTICE, "cluster_started", "name=%s node=%s addr=%s boots=%llu seeds=%zu peers=%zu",
              server->options.cluster_name, id, address, (unsigned long long)c->state.boots, c->seed_count,
              c->state.peer_count);
    atomic_fetch_or_explicit(&server->modes, SERVER_CLUSTER, memory_order_relaxed);
    if (c->writer != NULL)
        state_writer_give(c->writer, &c->state);
    c->state_dirty = false;
    cluster_start(c->cluster);
    seeds_tell(c);
    if (c->seed_count > 0)
        seeds_look_up(c);
    mailbox_show_members(c);
    show_quorum(c);
    c->running = pthread_create(&c->thread, NULL, run, c) == 0;
    return c->running;
}

/* Giving up is safe, because no answer of this voter has relied on an incomplete write. */
static void finish_writes(struct control *c)
{
    enum { MAX_WAIT_MS = 10 * 1000 };
    int64_t deadline_ms = clock_ticks_ms() + MAX_WAIT_MS;

    state_writer_free(&c->writer, deadline_ms);
    vote_writer_free(&c->votes, deadline_ms);
}

bool control_stop(struct server *server)
{
    struct control *c = server->control;

    if (c == NULL)
        return true;
    if (c->running) {
        while (!mailbox_put(c, &(struct notice){.kind = NOTICE_STOP}))
            usleep(1000); /* the mailbox is full, but the thread is emptying it */
        pthread_join(c->thread, NULL);
        c->running = false;
    }
    finish_writes(c);
    if (!cluster_took_majority(c->cluster)) {
        if (cluster_may_have_taken_majority(c->cluster))
            log_event(
                LOG_LEVEL_WARNING, "cluster_majority_lost",
                "reason=\"this node could not reach other nodes to hand over its vote\": if they still run, "
                "they serve nothing until a majority of the voters runs again");
        return true;
    }
    log_event(LOG_LEVEL_WARNING, "cluster_majority_lost",
              "reason=\"this node has stopped without handing over its vote\": the other nodes serve nothing "
              "until a majority of the voters runs again");
    return !c->waited;
}

void control_free(struct server *server)
{
    struct control *c = server->control;

    server->control = NULL;
    if (c == NULL)
        return;
    routes_unpin(&c->before_closing);
    finish_writes(c);
    cluster_free(&c->cluster);
    losses_free(&c->losses);
    real_transport_free(&c->transport);
    secrets_free(&c->secrets);
    store_local_free(&c->local);
    mailbox_close(c);
    free(c);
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
