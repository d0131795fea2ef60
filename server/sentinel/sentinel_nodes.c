/* sentinel_nodes.c - finds out the ports of the other nodes, chooses the master, and publishes changes.
 *
 * The records of the gossip have no room for more ports. So worker 0 sends NODES to each new process, which
 * all versions answer. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/base/log.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/call.h"
#include "server/sentinel/sentinel_inside.h"

enum {
    MAX_WAIT_MS = 2000,
    AGAIN_MS = 200,    /* after a call has failed */
    DOUBT_LEASES = 3,  /* see may_believe() */
    MASTER_COMMON = 1, /* of the option sentinel-master */
};

static struct sentinel_node *find(struct sentinel_node *nodes, size_t len, const struct node_id *id)
{
    for (size_t i = 0; i < len; i++) {
        if (node_id_equals(&nodes[i].id, id))
            return &nodes[i];
    }
    return NULL;
}

/* ---- asking for ports ---- */

struct asking {
    struct worker *worker;
    struct node_id id;
    uint64_t boots;
};

/* Returns the number behind this text, or 0. */
static int port_behind(struct slice stats, const char *text)
{
    const uint8_t *at = memmem(stats.data, stats.len, text, strlen(text)), *end = stats.data + stats.len;
    int port = 0;

    for (at = at != NULL ? at + strlen(text) : end;
         at < end && *at >= '0' && *at <= '9' && port <= UINT16_MAX; at++)
        port = port * 10 + (*at - '0');
    return port <= UINT16_MAX ? port : 0;
}

static void read_ports(struct slice stats, struct sentinel_ports *ports)
{
    if (port_behind(stats, " sentinel_port=") != 0)
        *ports = (struct sentinel_ports){port_behind(stats, " master_port="),
                                         port_behind(stats, " sentinel_port="),
                                         port_behind(stats, " replica_port=")};
}

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct asking a = *(struct asking *)arg;
    struct sentinel *s = a.worker->server->sentinel;
    struct sentinel_node *node;

    (void)call;
    free(arg);
    LOCKED(&s->lock);
    if ((node = find(s->nodes, s->nodes_len, &a.id)) == NULL || node->boots != a.boots)
        return;
    node->asks_again = after(a.worker->steady, (span){AGAIN_MS});
    node->has_answered =
        answer->end == CALL_ANSWERED && answer->bytes.len > 0 && answer->bytes.data[0] != '-';
    if (node->has_answered)
        read_ports(answer->bytes, &node->ports);
}

static void ask(struct worker *w, uint16_t member, struct sentinel_node *node)
{
    struct slice words[] = {slice_of("NODES")};
    struct asking *a = malloc(sizeof *a);
    struct call_options o = {
        .kind = PEER_REQUEST, .flags = PEER_LOCAL, .max_wait_ms = MAX_WAIT_MS, .done = on_answer, .arg = a};

    if (a == NULL)
        return;
    *a = (struct asking){w, node->id, node->boots};
    if (call_begin(w, member, &(struct request){.argv = words, .argc = 1}, &o) != NULL)
        node->asks_again = (instant){INT64_MAX};
    else
        free(a);
}

static void ask_new_nodes(struct worker *w, struct sentinel *s, const struct view *view)
{
    for (struct sentinel_node *node = s->nodes; node < s->nodes + s->nodes_len; node++) {
        uint16_t member = node->has_answered || is_before(w->steady, node->asks_again)
                              ? NOBODY
                              : view_find(view, &node->id);

        if (view_lives(view, member))
            ask(w, member, node);
    }
}

/* ---- the list of nodes ---- */

static struct sentinel_node node_of(const struct server *server, const struct routes *r, uint16_t member)
{
    struct sentinel *s = server->sentinel;
    const struct view_member *m = &r->view->members[member];
    const struct sentinel_node *known = find(s->nodes, s->nodes_len, &m->id);
    struct sentinel_node node = {.id = m->id, .boots = m->incarnation >> 16, .is_self = member == r->self};

    if (known != NULL && known->boots == node.boots)
        node = *known;
    else
        node.ports.master = m->port; /* a node without sentinel-port can still be the master */
    if (m->hostname[0] != '\0' && options_prefer_names(&server->options))
        snprintf(node.host, sizeof node.host, "%s", m->hostname);
    else
        inet_ntop(m->ip_bytes == 4 ? AF_INET : AF_INET6, m->ip, node.host, sizeof node.host);
    node.is_active = m->state == VIEW_ACTIVE;
    if (node.is_self) {
        node.ports = s->alone.ports;
        node.has_answered = true;
    }
    return node;
}

static bool misses_a_node(const struct sentinel *s, const struct view *view)
{
    for (size_t i = 0; i < s->nodes_len; i++) {
        if (!view_lives(view, view_find(view, &s->nodes[i].id)))
            return true;
    }
    return false;
}

static bool all_slots_are_served(const struct routes *r)
{
    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        if (r->holders[g] == ROUTE_NOBODY)
            return false;
    }
    return true;
}

/* If other nodes seem to be gone, it may be this one that is cut off, and then it must not call their clients
 * to itself. The proof is that their slots are served again, because only a majority can allow this. If some
 * slots stay unserved, it is enough that this node has kept its majority for some time. */
static bool may_believe(struct worker *w, struct sentinel *s, const struct routes *r)
{
    int64_t doubt_ms = DOUBT_LEASES * (int64_t)option_live(w->exec.options, cluster_lease_ms);
    bool is_cut_off = serving_is_cut_off(&w->server->serving);

    if (!misses_a_node(s, r->view) || (!is_cut_off && all_slots_are_served(r))) {
        s->doubts_since = (instant){0};
        return true;
    }
    if (s->doubts_since.ms == 0 || is_cut_off || !control_has_majority(w->server->control))
        s->doubts_since = w->steady;
    if (since(w->steady, s->doubts_since).ms < doubt_ms)
        return false;
    s->doubts_since = (instant){0};
    return true;
}

/* Makes a new list. The caller must free the old one. Returns false if memory is short. */
static bool list_nodes(struct server *server, struct sentinel *s, const struct routes *r)
{
    struct sentinel_node *nodes = calloc(r->view->member_count, sizeof *nodes);
    size_t len = 0;

    if (nodes == NULL)
        return false;
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        if (view_lives(r->view, i))
            nodes[len++] = node_of(server, r, i);
    }
    s->nodes = nodes;
    s->nodes_len = len;
    s->followed = r->version;
    return true;
}

/* ---- the master ---- */

/* Without `common`, a node that stops names the next one in the list, so that the clients of several such
 * nodes spread. */
static const struct sentinel_node *choose(struct server *server, struct sentinel *s)
{
    const struct sentinel_node *self = find(s->nodes, s->nodes_len, control_self(server->control));
    bool is_common = server->options.sentinel_master == MASTER_COMMON,
         stops = control_drains(server->control);
    size_t first = self != NULL && !is_common ? (size_t)(self - s->nodes) : 0;

    for (size_t i = 0; i < s->nodes_len && (is_common || stops); i++) {
        const struct sentinel_node *node = &s->nodes[(first + i) % s->nodes_len];

        if (node->is_active && node->has_answered && node->ports.master != 0 && !(node->is_self && stops))
            return node;
    }
    return self;
}

static void publish_switch(struct server *server, struct sentinel *s, const struct sentinel_node *from)
{
    s->switches++;
    sentinel_publish(s, "+switch-master", "%s %s %d %s %d", server->options.sentinel_name, from->host,
                     from->ports.master, s->master.host, s->master.ports.master);
    log_event(LOG_LEVEL_NOTICE, "sentinel_switch", "from=%s:%d to=%s:%d", from->host, from->ports.master,
              s->master.host, s->master.ports.master);
}

static void name_master(struct server *server, struct sentinel *s)
{
    const struct sentinel_node *chosen = choose(server, s);
    struct sentinel_node before = s->master;

    if (chosen == NULL)
        return;
    s->master = *chosen;
    if (before.ports.master != 0 && !node_id_equals(&before.id, &chosen->id))
        publish_switch(server, s, &before);
}

/* Some clients subscribe at all sentinels, so those of the lost node hear this even if their connections to
 * it only hang. node-redis listens to +sdown, but not to +switch-master. */
static void publish_loss(struct server *server, struct sentinel *s, const struct sentinel_node *gone)
{
    if (gone->ports.replica != 0 && gone->is_active)
        sentinel_publish(s, "+sdown", "slave %s:%d %s %d @ %s %s %d", gone->host, gone->ports.replica,
                         gone->host, gone->ports.replica, server->options.sentinel_name, s->master.host,
                         s->master.ports.master);
    if (gone->has_answered && gone->ports.master != 0 && server->options.sentinel_master != MASTER_COMMON)
        publish_switch(server, s, gone);
}

void sentinel_follow(struct worker *w, struct sentinel *s)
{
    struct server *server = w->server;
    struct sentinel_node *before = s->nodes;
    size_t before_len = s->nodes_len;
    const struct routes *r;
    bool is_new;

    routes_enter(server, &w->routes);
    r = w->routes.routes;
    is_new = r != NULL && r->self != NOBODY && r->version != s->followed && may_believe(w, s, r);
    pthread_mutex_lock(&s->lock);
    is_new = is_new && list_nodes(server, s, r);
    name_master(server, s);
    for (size_t i = 0; is_new && i < before_len; i++) {
        if (find(s->nodes, s->nodes_len, &before[i].id) == NULL)
            publish_loss(server, s, &before[i]);
    }
    if (r != NULL)
        ask_new_nodes(w, s, r->view);
    pthread_mutex_unlock(&s->lock);
    routes_leave(&w->routes);
    if (is_new)
        free(before);
}
