/* control_start.c - sets up what the control thread needs, and starts and stops it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <xxhash.h>

#include "server/base/escape.h"
#include "server/core/clients.h"
#include "server/nodes/control/control_inside.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/loss/losses.h"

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
    return control_derive_secret(c, true);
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
    options.vote_file.valid_from = c->state.votes;
    if (c->state_path[0] != '\0' && (c->votes = vote_writer_new(c->state_path, options.rules.granules,
                                                                c->eventfd, &options.vote_file)) == NULL)
        return false;
    if (!read_opening(c, &options.opens_us, err, err_len))
        return false;
    if (c->server->standby != NULL &&
        (c->manifest.entries = calloc(options.rules.granules, sizeof *c->manifest.entries)) == NULL)
        return false;
    c->cluster = cluster_new(&options, &self, real_transport_seam(c->transport), events_hooks(c));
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
    secrets_recall(c->secrets, c->state.secret);
    secrets_print(c->secrets, c->state.secret);
    /* The time differs even if an old copy of the state file has been restored. */
    clients_spread_ids(server->registry,
                       XXH3_64bits_withSeed(&c->self, sizeof c->self, (uint64_t)clock_now_us()));
    return open_transport(c, err, err_len) && open_losses(c) && open_cluster(c, err, err_len);
}

bool control_start(struct server *server)
{
    struct control *c = server->control;
    char id[NODE_ID_TEXT + 1] = "", address[ADDRESS_TEXT_MAX];

    if (c == NULL)
        return true;
    if (c->state_dirty && (c->writer = state_writer_new(c->state_path, c->eventfd)) == NULL)
        return false;
    if (c->votes != NULL && !vote_writer_start(c->votes))
        return false;
    node_id_to_text(&c->self, id);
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
    control_show_quorum(c);
    c->running = pthread_create(&c->thread, NULL, control_run, c) == 0;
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
    free(c->manifest.entries);
    free(c);
}

struct cluster_kept *control_keep(struct control *c)
{
    return cluster_keep(c->cluster);
}

void control_recall(struct control *c, struct cluster_kept *kept, uint32_t *items_id)
{
    cluster_recall(c->cluster, kept, items_id);
}
