/* sentinel_replies.c - SENTINEL, INFO and ROLE at sentinel-port, with the fields of redis-sentinel. */
#include <stdarg.h>
#include <stdio.h>

#include "server/core/command.h"
#include "server/command/appearance.h"
#include "server/nodes/control/control.h"
#include "server/sentinel/sentinel_inside.h"

/* The nodes, as one request sees them. */
struct sight {
    struct sentinel *sentinel; /* locked */
    const struct sentinel_node *nodes, *master;
    size_t len;
    struct place place;
    bool is_cut_off; /* it names no master */
    bool stops;
};

static void look(struct exec *x, struct sight *v)
{
    struct sentinel *s = v->sentinel = x->server->sentinel;
    struct control *control = x->server->control;

    own_place(x, &v->place);
    v->stops = control != NULL && control_drains(control);
    pthread_mutex_lock(&s->lock);
    v->is_cut_off = control != NULL && !(s->names_master && sentinel_has_quorum(x->server) &&
                                         s->term == serving_term(&x->server->serving));
    v->nodes = s->nodes.len > 1 ? s->nodes.all : &s->alone;
    v->master = s->nodes.len > 1 && s->master.ports.master != 0 ? &s->master : &s->alone;
    v->len = s->nodes.len > 1 ? s->nodes.len : 1;
}

static void look_away(struct sight *v)
{
    pthread_mutex_unlock(&v->sentinel->lock);
}

static const char *host_of(const struct sight *v, const struct sentinel_node *node)
{
    return node == &v->sentinel->alone ? v->place.endpoint : node->host;
}

static bool is_replica(const struct sight *v, const struct sentinel_node *node)
{
    return node->ports.replica != 0 && node->is_active &&
           !(node->is_self && (v->is_cut_off || (v->stops && v->len > 1)));
}

static bool is_other_sentinel(const struct sight *v, const struct sentinel_node *node)
{
    (void)v;
    return node->ports.sentinel != 0 && !node->is_self;
}

static size_t count(const struct sight *v, bool (*is)(const struct sight *, const struct sentinel_node *))
{
    size_t n = 0;

    for (size_t i = 0; i < v->len; i++)
        n += is(v, &v->nodes[i]);
    return n;
}

/* ---- descriptions of nodes: maps in which all values are strings ---- */

struct fields {
    struct exec *x;
    size_t mark, len;
};

__attribute__((format(printf, 3, 4))) static void field(struct fields *f, const char *name,
                                                        const char *format, ...)
{
    char text[OPTION_VALUE_MAX + 16];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    reply_text(f->x, name);
    reply_text(f->x, text);
    f->len++;
}

/* Writes the fields that all three kinds have, except for the name. */
static void common_fields(struct fields *f, const struct sight *v, const struct sentinel_node *node, int port,
                          const char *flags)
{
    static const char *const zeros[] = {"link-pending-commands", "last-ping-sent", "last-ok-ping-reply",
                                        "last-ping-reply"};
    char id[NODE_ID_TEXT + 1] = "";

    node_id_to_text(&node->id, id);
    field(f, "ip", "%s", host_of(v, node));
    field(f, "port", "%d", port);
    field(f, "runid", "%s", id);
    field(f, "flags", "%s", flags);
    for (size_t i = 0; i < sizeof zeros / sizeof *zeros; i++)
        field(f, zeros[i], "0");
    field(f, "link-refcount", "1");
    field(f, "down-after-milliseconds", "%d", option_live(f->x->options, cluster_lease_ms));
}

static void reply_master(struct exec *x, const struct sight *v)
{
    struct fields f = {x, reply_array_open(x), 0};

    field(&f, "name", "%s", x->options->sentinel_name);
    common_fields(&f, v, v->master, v->master->ports.master,
                  v->is_cut_off ? "s_down,o_down,master" : "master");
    field(&f, "info-refresh", "0");
    field(&f, "role-reported", "master");
    field(&f, "role-reported-time", "0");
    field(&f, "config-epoch", "%llu",
          (unsigned long long)(sentinel_is_common(x->server) ? v->sentinel->election.own.choice.epoch
                                                             : v->sentinel->switches));
    field(&f, "num-slaves", "%zu", count(v, is_replica));
    field(&f, "num-other-sentinels", "%zu", count(v, is_other_sentinel));
    field(&f, "quorum", "1");
    field(&f, "failover-timeout", "180000");
    field(&f, "parallel-syncs", "1");
    reply_map_close(x, f.mark, f.len);
}

static void reply_replica(struct exec *x, const struct sight *v, const struct sentinel_node *node)
{
    struct fields f = {x, reply_array_open(x), 0};

    field(&f, "name", strchr(host_of(v, node), ':') != NULL ? "[%s]:%d" : "%s:%d", host_of(v, node),
          node->ports.replica);
    common_fields(&f, v, node, node->ports.replica, "slave");
    field(&f, "info-refresh", "0");
    field(&f, "role-reported", "slave");
    field(&f, "role-reported-time", "0");
    field(&f, "master-link-down-time", "0");
    field(&f, "master-link-status", "ok");
    field(&f, "master-host", "%s", host_of(v, v->master));
    field(&f, "master-port", "%d", v->master->ports.master);
    field(&f, "slave-priority", "100");
    field(&f, "slave-repl-offset", "0");
    field(&f, "replica-announced", "1");
    reply_map_close(x, f.mark, f.len);
}

static void reply_sentinel(struct exec *x, const struct sight *v, const struct sentinel_node *node)
{
    struct fields f = {x, reply_array_open(x), 0};
    char id[NODE_ID_TEXT + 1] = "";

    node_id_to_text(&node->id, id);
    field(&f, "name", "%s", id);
    common_fields(&f, v, node, node->ports.sentinel, "sentinel");
    field(&f, "last-hello-message", "0");
    field(&f, "voted-leader", "?");
    field(&f, "voted-leader-epoch", "0");
    reply_map_close(x, f.mark, f.len);
}

/* ---- SENTINEL ---- */

static bool is_known(const struct exec *x, const struct request *rq)
{
    return slice_equals(rq->argv[2], slice_of(x->options->sentinel_name));
}

static bool refuse_name(struct exec *x)
{
    return reply_error(x, "ERR No such master with that name");
}

static void master_address(struct exec *x, struct request *rq)
{
    char port[8];
    struct sight v;

    look(x, &v);
    if (is_known(x, rq) && !v.is_cut_off) {
        snprintf(port, sizeof port, "%d", v.master->ports.master);
        reply_array(x, 2);
        reply_text(x, host_of(&v, v.master));
        reply_text(x, port);
    } else {
        reply_null_array(x);
    }
    look_away(&v);
}

static void masters(struct exec *x, struct request *rq)
{
    struct sight v;

    (void)rq;
    look(x, &v);
    reply_array(x, 1);
    reply_master(x, &v);
    look_away(&v);
}

static void master(struct exec *x, struct request *rq)
{
    struct sight v;

    look(x, &v);
    if (!is_known(x, rq))
        refuse_name(x);
    else if (v.is_cut_off) /* node-redis asks the next sentinel only after an error */
        reply_error(x, "ERR this node has lost contact with the voters: ask another sentinel");
    else
        reply_master(x, &v);
    look_away(&v);
}

static void list(struct exec *x, const struct request *rq,
                 bool (*is)(const struct sight *, const struct sentinel_node *),
                 void (*reply)(struct exec *, const struct sight *, const struct sentinel_node *))
{
    struct sight v;

    if (!is_known(x, rq)) {
        refuse_name(x);
        return;
    }
    look(x, &v);
    reply_array(x, count(&v, is));
    for (size_t i = 0; i < v.len; i++) {
        if (is(&v, &v.nodes[i]))
            reply(x, &v, &v.nodes[i]);
    }
    look_away(&v);
}

static void replicas(struct exec *x, struct request *rq)
{
    list(x, rq, is_replica, reply_replica);
}

static void sentinels(struct exec *x, struct request *rq)
{
    list(x, rq, is_other_sentinel, reply_sentinel);
}

/* The voters decide instead of the sentinels. */
static void check_quorum(struct exec *x, struct request *rq)
{
    char text[100];
    struct sight v;
    size_t usable;

    look(x, &v);
    usable = count(&v, is_other_sentinel) + 1;
    look_away(&v);
    snprintf(text, sizeof text, "OK %zu usable Sentinels. Quorum and failover authorization can be reached",
             usable);
    if (!is_known(x, rq))
        refuse_name(x);
    else if (x->server->control != NULL && !sentinel_has_quorum(x->server))
        reply_error(x, "NOQUORUM 1 usable Sentinels. This node reaches no majority of the voters");
    else
        reply_simple(x, text);
}

static void own_id(struct exec *x, struct request *rq)
{
    char id[NODE_ID_TEXT + 1] = "";

    (void)rq;
    node_id_to_text(&x->server->sentinel->alone.id, id);
    reply_text(x, id);
}

static void pending_scripts(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_array(x, 0);
}

void sentinel_command(struct exec *x, struct request *rq)
{
    static const struct subcommand subcommands[] = {
        {"ckquorum", "sentinel|ckquorum", 3, check_quorum},
        {"get-master-addr-by-name", "sentinel|get-master-addr-by-name", 3, master_address},
        {"get-primary-addr-by-name", "sentinel|get-primary-addr-by-name", 3, master_address},
        {"master", "sentinel|master", 3, master},
        {"masters", "sentinel|masters", 2, masters},
        {"myid", "sentinel|myid", 2, own_id},
        {"pending-scripts", "sentinel|pending-scripts", 2, pending_scripts},
        {"primaries", "sentinel|primaries", 2, masters},
        {"primary", "sentinel|primary", 3, master},
        {"replicas", "sentinel|replicas", 3, replicas},
        {"sentinels", "sentinel|sentinels", 3, sentinels},
        {"slaves", "sentinel|slaves", 3, replicas},
        {0},
    };
    static const char *const help[] = {
        "CKQUORUM <name>",
        "    Checks whether this node reaches a majority of the voters.",
        "GET-MASTER-ADDR-BY-NAME <name>",
        "    Returns the address and port of a node that serves all keys.",
        "MASTER <name>",
        "    Describes that node.",
        "MASTERS",
        "    Returns a list with the same description.",
        "MYID",
        "    Returns the id of this node.",
        "PENDING-SCRIPTS",
        "    Returns nothing, because a failover runs no scripts.",
        "PRIMARY <name>, PRIMARIES, GET-PRIMARY-ADDR-BY-NAME <name>",
        "    Valkey's names for the subcommands with MASTER.",
        "REPLICAS <name>",
        "    Describes all nodes, with their sentinel-replica-port. SLAVES does the same.",
        "SENTINELS <name>",
        "    Describes the other nodes that have a sentinel-port.",
        NULL,
    };
    static const struct command_family family = {"SENTINEL", "sentinel|help", subcommands, help};

    command_family_run(x, rq, &family);
}

/* ---- INFO and ROLE ---- */

static bool is_asked_for(const struct request *rq, const char *section)
{
    for (uint32_t i = 1; i < rq->argc; i++) {
        if (slice_is(rq->argv[i], section) || slice_is(rq->argv[i], "all") ||
            slice_is(rq->argv[i], "default") || slice_is(rq->argv[i], "everything"))
            return true;
    }
    return rq->argc == 1;
}

void sentinel_info(struct exec *x, struct request *rq)
{
    char text[2 * OPTION_VALUE_MAX + 768];
    struct sight v;
    int len = 0;

    look(x, &v);
    if (is_asked_for(rq, "server"))
        len = snprintf(text, sizeof text,
                       "# Server\r\nredis_version:" SERVER_REDIS_VERSION "\r\nserver_name:corral\r\n"
                       "redis_mode:sentinel\r\nrun_id:%s\r\ntcp_port:%d\r\n",
                       x->server->run_id, x->options->sentinel_port);
    if (is_asked_for(rq, "sentinel"))
        len += snprintf(text + len, sizeof text - (size_t)len,
                        "%s# Sentinel\r\nsentinel_masters:1\r\nsentinel_tilt:0\r\n"
                        "sentinel_tilt_since_seconds:-1\r\nsentinel_running_scripts:0\r\n"
                        "sentinel_scripts_queue_length:0\r\nsentinel_simulate_failure_flags:0\r\n"
                        "master0:name=%s,status=%s,address=%s:%d,slaves=%zu,sentinels=%zu\r\n",
                        len > 0 ? "\r\n" : "", x->options->sentinel_name, v.is_cut_off ? "odown" : "ok",
                        host_of(&v, v.master), v.master->ports.master, count(&v, is_replica),
                        count(&v, is_other_sentinel) + 1);
    look_away(&v);
    reply_verbatim(x, (struct slice){(const uint8_t *)text, (size_t)len});
}

void sentinel_role(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_array(x, 2);
    reply_text(x, "sentinel");
    reply_array(x, 1);
    reply_text(x, x->options->sentinel_name);
}
