/* cluster_commands.c - CLUSTER: shows the nodes and their slots, and adds or removes nodes.
 *
 * In a cluster with several nodes, the data comes from the control plane. A single node has all slots. It
 * reports the address that the client has used, because it knows no better one.
 *
 * Without cluster-enabled, the commands return an error, like in redis. appearance.h says which clients get
 * the same error in a cluster. */
#include <inttypes.h>
#include <stdio.h>

#include "cluster/slot.h"
#include "server/base/check.h"
#include "server/base/log.h"
#include "server/core/state.h"
#include "server/command/appearance.h"
#include "server/command/handlers.h"
#include "server/command/walk.h"
#include "server/nodes/control/cluster_report.h"
#include "server/nodes/control/consistency.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/control/state_file.h"
#include "server/options/announce.h"

static bool is_enabled(struct exec *x)
{
    if (option_live(x->options, cluster_enabled))
        return true;
    return reply_error(x, "ERR This instance has cluster support disabled");
}

/* Returns the routes for this batch of requests, or NULL if there is no other node. */
static const struct routes *several(struct exec *x)
{
    const struct routes *r = x->worker->routes.routes;

    return routes_of_several(r) ? r : NULL;
}

static void describe(struct exec *x, const struct routes *r, enum describe_kind kind)
{
    struct slice bytes = describe_reply(r->description, kind, x->session->resp);

    x->out->failed |= bytes.len == 0;
    reply_raw(x, bytes.data, bytes.len);
}

/* Without a control plane, the id of this process is used. */
static void own_id(struct exec *x, char id[NODE_ID_TEXT + 1])
{
    if (x->server->control != NULL)
        node_id_to_text(control_self(x->server->control), id);
    else
        memcpy(id, x->server->run_id, NODE_ID_TEXT);
    id[NODE_ID_TEXT] = '\0';
}

/* ---- a single node ---- */

static void find_place(struct exec *x, struct place *place)
{
    own_place(x, place);
    place->port = option_live(x->options, cluster_announce_port);
    if (place->port == 0 && x->server->control != NULL)
        place->port = announce_client_port(x->options);
    if (place->port == 0)
        place->port = x->options->port;
}

static void slots_of_one(struct exec *x)
{
    struct place place;
    char id[NODE_ID_TEXT + 1];

    find_place(x, &place);
    own_id(x, id);
    reply_array(x, 1);
    reply_array(x, 3);
    reply_integer(x, 0);
    reply_integer(x, SLOTS - 1);
    reply_array(x, 4);
    reply_text(x, place.endpoint);
    reply_integer(x, place.port);
    reply_text(x, id);
    reply_map(x, place.name[0] != '\0');
    if (place.name[0] != '\0') {
        reply_text(x, place.endpoint == place.name ? "ip" : "hostname");
        reply_text(x, place.endpoint == place.name ? place.host : place.name);
    }
}

static void shards_of_one(struct exec *x)
{
    struct place place;
    char id[NODE_ID_TEXT + 1];

    find_place(x, &place);
    own_id(x, id);
    reply_array(x, 1);
    reply_map(x, 2);
    reply_text(x, "slots");
    reply_array(x, 2);
    reply_integer(x, 0);
    reply_integer(x, SLOTS - 1);
    reply_text(x, "nodes");
    reply_array(x, 1);
    reply_map(x, place.name[0] != '\0' ? 8 : 7);
    reply_text(x, "id");
    reply_text(x, id);
    reply_text(x, "port");
    reply_integer(x, place.port);
    reply_text(x, "ip");
    reply_text(x, place.host);
    reply_text(x, "endpoint");
    reply_text(x, place.endpoint);
    if (place.name[0] != '\0') {
        reply_text(x, "hostname");
        reply_text(x, place.name);
    }
    reply_text(x, "role");
    reply_text(x, "master");
    reply_text(x, "replication-offset");
    reply_integer(x, 0);
    reply_text(x, "health");
    reply_text(x, "online");
}

/* Without a control plane, there is no port for other nodes, so the line contains @0. */
static void nodes_of_one(struct exec *x)
{
    struct place place;
    const struct routes *r = x->worker->routes.routes;
    char line[OPTION_VALUE_MAX + 160], id[NODE_ID_TEXT + 1];
    int len;

    find_place(x, &place);
    own_id(x, id);
    len = snprintf(line, sizeof line, "%s %s:%d@%d myself,master - 0 0 %" PRIu64 " connected 0-%d\n", id,
                   place.host, place.port, x->server->control != NULL ? x->options->cluster_port : 0,
                   r != NULL ? r->view->epoch : 0, SLOTS - 1);
    reply_verbatim(x, (struct slice){(const uint8_t *)line, (size_t)len});
}

/* ---- nodes and slots ---- */

/* Returns false if it has replied with an error, because the client would become a cluster client if it found
 * a cluster. The error begins like that of redis, because some clients look for its words. */
static bool may_know(struct exec *x, bool is_allowed)
{
    struct place place;

    if (is_allowed)
        return true;
    find_place(x, &place);
    return reply_error(x,
                       "ERR This instance has cluster support disabled on this port: cluster clients "
                       "connect to port %d",
                       place.port);
}

/* A node that has never reached its cluster must not claim all slots. Clients would forget the other nodes.
 * After an error, they ask the next one. */
static bool may_claim_all(struct exec *x)
{
    struct control_status status = {.is_unconnected = false};

    if (x->server->control != NULL && !control_has_joined(x->server->control))
        control_status(x->server->control, &status);
    return !status.is_unconnected ||
           reply_error(x, "CLUSTERDOWN this node has not reached the other nodes of its cluster yet");
}

static void cluster_slots(struct exec *x, struct request *rq)
{
    const struct routes *r = several(x);

    (void)rq;
    if (!may_know(x, may_find_cluster(x)))
        return;
    if (r != NULL)
        describe(x, r, options_prefer_names(x->options) ? DESCRIBE_NAMED_SLOTS : DESCRIBE_SLOTS);
    else if (may_claim_all(x))
        slots_of_one(x);
}

static void cluster_shards(struct exec *x, struct request *rq)
{
    const struct routes *r = several(x);

    (void)rq;
    if (!may_know(x, may_find_cluster(x)))
        return;
    if (r != NULL)
        describe(x, r, options_prefer_names(x->options) ? DESCRIBE_NAMED_SHARDS : DESCRIBE_SHARDS);
    else if (may_claim_all(x))
        shards_of_one(x);
}

static void cluster_nodes(struct exec *x, struct request *rq)
{
    const struct routes *r = several(x);

    (void)rq;
    if (!may_know(x, may_list_nodes(x)))
        return;
    if (r != NULL)
        describe(x, r, DESCRIBE_NODES);
    else
        nodes_of_one(x);
}

/* This subcommand exists only in Corral. Unlike clients, operators want to see slots without a node. */
static void cluster_holders(struct exec *x, struct request *rq)
{
    const struct routes *r = several(x);

    (void)rq;
    if (r != NULL)
        describe(x, r, DESCRIBE_HOLDERS);
    else
        nodes_of_one(x);
}

/* Counts the slots that are served, and the nodes that serve them. */
static void count_served(const struct routes *r, unsigned *slots, unsigned *nodes)
{
    *slots = *nodes = 0;
    for (unsigned slot = 0; slot < SLOTS; slot++)
        *slots += routes_holder(r, slot) != ROUTE_NOBODY;
    for (size_t i = 0; i < r->view->member_count; i++) {
        unsigned g = 0;

        while (g < r->view->rules.granules && r->view->holder[g] != i)
            g++;
        *nodes += g < r->view->rules.granules;
    }
}

static void cluster_info(struct exec *x, struct request *rq)
{
    const struct routes *r = x->worker->routes.routes;
    struct control_status status = {.members = {1}};
    unsigned slots = SLOTS, nodes = 1;
    uint64_t epoch = r != NULL ? r->view->epoch : 0;
    char text[1024 + CONSISTENCY_ADVICE_MAX], advice[CONSISTENCY_ADVICE_MAX];
    int len;

    (void)rq;
    if (!may_know(x, announces_cluster(x)))
        return;
    if (r != NULL) {
        control_status(x->server->control, &status);
        count_served(r, &slots, &nodes);
    }
    consistency_advice(&status.voters, advice);
    len =
        snprintf(text, sizeof text,
                 "cluster_state:%s\r\ncluster_slots_assigned:%u\r\ncluster_slots_ok:%u\r\n"
                 "cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:%u\r\n"
                 "cluster_size:%u\r\ncluster_current_epoch:%" PRIu64 "\r\ncluster_my_epoch:%" PRIu64 "\r\n"
                 "cluster_stats_messages_sent:%" PRIu64 "\r\ncluster_stats_messages_received:%" PRIu64 "\r\n"
                 "total_cluster_links_buffer_limit_exceeded:0\r\n"
                 "cluster_consistency:%s\r\ncluster_seats:%u\r\ncluster_seats_answering:%u\r\n"
                 "cluster_advice:%s\r\n",
                 r == NULL || cluster_is_whole(x->server) ? "ok" : "fail", slots, slots,
                 status.members[MEMBER_ALIVE] + status.members[MEMBER_SUSPECT] + status.members[MEMBER_DEAD],
                 nodes, epoch, epoch, status.transport.datagrams_out, status.transport.datagrams_in,
                 consistency_promise(&status.voters), status.voters.voters, status.voters.answering, advice);
    reply_verbatim(x, (struct slice){(const uint8_t *)text, (size_t)len});
}

static void cluster_myid(struct exec *x, struct request *rq)
{
    char id[NODE_ID_TEXT + 1];

    (void)rq;
    own_id(x, id);
    reply_text(x, id);
}

/* redis has two links to each other node. The links of Corral are different, and INFO cluster shows them. */
static void cluster_links(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_array(x, 0);
}

/* Corral has no replicas. */
static void cluster_replicas(struct exec *x, struct request *rq)
{
    const struct routes *r = several(x);
    char own[NODE_ID_TEXT + 1];
    struct node_id id;

    own_id(x, own);
    if (slice_equals(rq->argv[2], slice_of(own)) ||
        (r != NULL && node_id_from_text(rq->argv[2], &id) && view_find(r->view, &id) != NOBODY))
        reply_array(x, 0);
    else
        reply_error(x, "ERR Unknown node %.*s", EXEC_QUOTED(rq->argv[2]));
}

/* ---- adding and removing nodes ---- */

static bool has_control(struct exec *x)
{
    if (x->server->control != NULL)
        return true;
    return reply_error(
        x, "ERR this node was not started with cluster-enabled yes, so it can join a cluster only "
           "after a restart");
}

static void reply_answer(struct exec *x, enum control_answer answer, struct slice node)
{
    switch (answer) {
    case CONTROL_DONE: reply_ok(x); return;
    case CONTROL_BUSY: reply_error(x, "ERR too many CLUSTER commands are waiting: try again"); return;
    case CONTROL_UNKNOWN: reply_error(x, "ERR Unknown node %.*s", EXEC_QUOTED(node)); return;
    case CONTROL_ALIVE:
        reply_error(x,
                    "ERR node %.*s is there: before you forget it, stop it, for example with CLUSTER DRAIN",
                    EXEC_QUOTED(node));
        return;
    case CONTROL_SELF: reply_error(x, "ERR I tried hard but I can't forget myself..."); return;
    case CONTROL_SERVED:
        reply_error(x, "ERR a majority of the voters answers, so the cluster needs no new ones");
        return;
    }
    CHECK_UNREACHABLE();
}

/* CLUSTER MEET host port [cluster-port]. Corral needs only the cluster port, which does not follow from the
 * port for clients. If the client does not send it, the other node probably has the same cluster-port as this
 * one. */
static void cluster_meet(struct exec *x, struct request *rq)
{
    char host[SEED_TEXT_MAX], seed[SEED_TEXT_MAX];
    int64_t port, bus = x->options->cluster_port;

    if (!has_control(x))
        return;
    if (rq->argc > 5) {
        reply_syntax_error(x);
        return;
    }
    if (!slice_to_i64(rq->argv[3], &port) || port < 0 || port > 65535) {
        reply_error(x, "ERR Invalid base port specified: %.*s", EXEC_QUOTED(rq->argv[3]));
        return;
    }
    if (rq->argc == 5 && (!slice_to_i64(rq->argv[4], &bus) || bus < 1 || bus > 65535)) {
        reply_error(x, "ERR Invalid bus port specified: %.*s", EXEC_QUOTED(rq->argv[4]));
        return;
    }
    if (rq->argv[2].len >= sizeof host - 2 || memchr(rq->argv[2].data, '\0', rq->argv[2].len) != NULL) {
        reply_error(x, "ERR Invalid node address specified");
        return;
    }
    /* An IPv6 address needs brackets because a port follows. */
    snprintf(host, sizeof host, memchr(rq->argv[2].data, ':', rq->argv[2].len) != NULL ? "[%.*s]" : "%.*s",
             (int)rq->argv[2].len, (const char *)rq->argv[2].data);
    if (announce_seed(host, (int)bus, seed) != NULL)
        reply_error(x, "ERR Invalid node address specified: %.*s", EXEC_QUOTED(rq->argv[2]));
    else
        reply_answer(x, control_meet(x->server->control, seed), rq->argv[2]);
}

static void cluster_forget(struct exec *x, struct request *rq)
{
    struct node_id id;

    if (!has_control(x))
        return;
    reply_answer(
        x, node_id_from_text(rq->argv[2], &id) ? control_forget(x->server->control, &id) : CONTROL_UNKNOWN,
        rq->argv[2]);
}

/* This subcommand exists only in Corral, too. It does the same as SIGTERM, but also works from other
 * machines. */
static void cluster_drain_node(struct exec *x, struct request *rq)
{
    (void)rq;
    if (!has_control(x))
        return;
    if (control_drains(x->server->control)) {
        reply_ok(x);
    } else if (control_drain(x->server->control)) {
        log_event(LOG_LEVEL_NOTICE, "stopping", "command=cluster|drain addr=%s", x->session->address);
        reply_ok(x);
    } else {
        reply_error(
            x, "ERR there is no other node, or cluster-drain-timeout is 0: use SHUTDOWN to stop this node");
    }
}

/* This subcommand exists only in Corral, too. CLUSTER VOTERS LOST: most voters have stopped for good. */
static void cluster_voters_lost(struct exec *x, struct request *rq)
{
    enum control_answer answer;

    if (!has_control(x))
        return;
    if (!slice_is(rq->argv[2], "lost")) {
        reply_syntax_error(x);
        return;
    }
    answer = control_voters_lost(x->server->control);
    if (answer == CONTROL_DONE)
        log_event(LOG_LEVEL_WARNING, "cluster_voters_lost",
                  "addr=%s: the cluster gets new voters, and begins without keys", x->session->address);
    reply_answer(x, answer, rq->argv[2]);
}

/* ---- slots and their keys ---- */

static void cluster_keyslot(struct exec *x, struct request *rq)
{
    reply_integer(x, slot_of_key(rq->argv[2]));
}

struct slot_walk {
    struct walk walk;
    unsigned slot;
    bool list;
    int64_t max;
};

static void visit(struct walk *walk, const struct scan_item *item)
{
    struct slot_walk *of = (struct slot_walk *)walk;

    if (walk->count >= of->max || slot_of_key(item->key) != of->slot)
        return;
    if (of->list)
        walk_list(walk, item->key);
    else
        walk->count++;
}

static bool has_enough(const struct walk *walk)
{
    return walk->count >= ((const struct slot_walk *)walk)->max;
}

static void answer(struct exec *x, struct walk *walk)
{
    if (!((struct slot_walk *)walk)->list) {
        reply_integer(x, walk->count);
        return;
    }
    reply_array(x, (size_t)walk->count);
    walk_reply_listed(x, walk);
}

/* The store does not know which keys belong to a slot. So all keys are visited, like with KEYS. */
static void walk_slot(struct exec *x, int64_t slot, bool list, int64_t max)
{
    static const struct walk_kind kind = {.visit = visit, .has_enough = has_enough, .answer = answer};
    struct slot_walk *of = walk_new(x, sizeof *of, &kind);

    if (of == NULL)
        return;
    of->slot = (unsigned)slot;
    of->list = list;
    of->max = max;
    walk_run(x, &of->walk);
}

static void cluster_countkeysinslot(struct exec *x, struct request *rq)
{
    int64_t slot;

    if (!slice_to_i64(rq->argv[2], &slot)) {
        reply_not_integer(x);
    } else if (slot < 0 || slot >= SLOTS) {
        reply_error(x, "ERR Invalid slot");
    } else {
        walk_slot(x, slot, false, INT64_MAX);
    }
}

static void cluster_getkeysinslot(struct exec *x, struct request *rq)
{
    int64_t slot, max;

    if (!slice_to_i64(rq->argv[2], &slot) || !slice_to_i64(rq->argv[3], &max)) {
        reply_not_integer(x);
    } else if (slot < 0 || slot >= SLOTS || max < 0) {
        reply_error(x, "ERR Invalid slot or number of keys");
    } else {
        walk_slot(x, slot, true, max);
    }
}

/* ---- the commands ---- */

static const struct subcommand cluster_subcommands[] = {
    {"countkeysinslot", "cluster|countkeysinslot", 3, cluster_countkeysinslot},
    {"drain", "cluster|drain", 2, cluster_drain_node},
    {"forget", "cluster|forget", 3, cluster_forget},
    {"getkeysinslot", "cluster|getkeysinslot", 4, cluster_getkeysinslot},
    {"holders", "cluster|holders", 2, cluster_holders},
    {"info", "cluster|info", 2, cluster_info},
    {"keyslot", "cluster|keyslot", 3, cluster_keyslot},
    {"links", "cluster|links", 2, cluster_links},
    {"meet", "cluster|meet", -4, cluster_meet},
    {"myid", "cluster|myid", 2, cluster_myid},
    {"myshardid", "cluster|myshardid", 2, cluster_myid},
    {"nodes", "cluster|nodes", 2, cluster_nodes},
    {"replicas", "cluster|replicas", 3, cluster_replicas},
    {"shards", "cluster|shards", 2, cluster_shards},
    {"slaves", "cluster|slaves", 3, cluster_replicas},
    {"slots", "cluster|slots", 2, cluster_slots},
    {"voters", "cluster|voters", 3, cluster_voters_lost},
    {0},
};

static const char *const cluster_help[] = {
    "COUNTKEYSINSLOT <slot>",
    "    Returns how many keys of a slot this node has. It has to search all keys.",
    "DRAIN",
    "    Moves all keys of this node to the other nodes, and then stops it.",
    "FORGET <node-id>",
    "    Removes a node that has failed or left.",
    "GETKEYSINSLOT <slot> <count>",
    "    Returns some of these keys. It has to search all keys.",
    "HOLDERS",
    "    Like NODES, but leaves out the slots that no node serves at the moment.",
    "INFO",
    "    Shows the state of the cluster.",
    "KEYSLOT <key>",
    "    Returns the slot of a key.",
    "LINKS",
    "    Returns nothing. INFO cluster describes the links to other nodes.",
    "MEET <host> <port> [<cluster-port>]",
    "    Looks for a cluster at this address from now on. <port> is ignored.",
    "MYID",
    "    Returns the id of this node.",
    "MYSHARDID",
    "    Returns the same id.",
    "NODES",
    "    Shows all nodes, with a line for each.",
    "REPLICAS <node-id>",
    "    Returns nothing, because there are no replicas.",
    "SHARDS",
    "    Returns all nodes with their slots.",
    "SLAVES <node-id>",
    "    The same as REPLICAS.",
    "SLOTS",
    "    Returns all ranges of slots with their nodes.",
    "VOTERS LOST",
    "    Chooses new voters, because most of them have stopped for good. All keys are lost.",
    NULL,
};

const struct command_family cluster_family = {"CLUSTER", "cluster|help", cluster_subcommands, cluster_help};

void cmd_cluster(struct exec *x, struct request *rq)
{
    if (x->checking || slice_is(rq->argv[1], "help") || is_enabled(x))
        command_family_run(x, rq, &cluster_family);
}

/* READONLY, READWRITE and ASKING change nothing, because there are no replicas, and clients never have to ask
 * for a slot that is moving. */
void cmd_cluster_mode(struct exec *x, struct request *rq)
{
    (void)rq;
    if (is_enabled(x))
        reply_ok(x);
}
