/* sentinel_nodes.c - follows the other nodes, exchanges ballots with them, and publishes changes.
 *
 * The records of the gossip have no room for more ports. So worker 0 sends NODES to each new process. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/base/log.h"
#include "server/core/node_question.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/link.h"
#include "server/sentinel/sentinel_inside.h"

enum {
    MAX_WAIT_MS = 2000,
    AGAIN_MS = 200,      /* after a call has failed */
    SETTLING_LEASES = 3, /* see may_believe() */
    MASTER_COMMON = 1,   /* of the option sentinel-master */
};

/* The clock matters after a freeze, before the control thread has noticed it. */
bool sentinel_has_quorum(const struct server *server)
{
    const struct serving *serving = &server->serving;

    return control_has_quorum(server->control) && !serving_is_cut_off(serving) &&
           (!serving_is_strict(serving) || serving_left_ms(serving) > 0);
}

bool sentinel_is_common(const struct server *server)
{
    return server->options.sentinel_master == MASTER_COMMON;
}

static int64_t settling_ms(struct server *server)
{
    return SETTLING_LEASES * (int64_t)option_live(&server->options, cluster_lease_ms);
}

/* ---- the master ---- */

/* For `sentinel-master itself`. A node that stops names the next one in the list, so that the clients of
 * several such nodes spread. */
static const struct sentinel_node *self_or_next(struct server *server, const struct sentinel *s)
{
    const struct sentinel_node *self = sentinel_nodes_find(s->nodes, control_self(server->control));

    if (self == NULL || !s->election.has_quorum)
        return NULL;
    for (size_t i = 1; i < s->nodes.len && control_drains(server->control); i++) {
        const struct sentinel_node *node = &s->nodes.all[((size_t)(self - s->nodes.all) + i) % s->nodes.len];

        if (node->is_active && node->has_answered && node->ports.master != 0)
            return node;
    }
    return self;
}

static void publish_switch(struct server *server, struct sentinel *s, const struct sentinel_node *from)
{
    struct sentinel_news *news =
        sentinel_publish(s, "+switch-master", "%s %s %d %s %d", server->options.sentinel_name, from->host,
                         from->ports.master, s->master.host, s->master.ports.master);

    news->is_after_exit = control_saw_refusal(server->control, &from->id, settling_ms(server));
    s->switches++;
    log_event(LOG_LEVEL_NOTICE, "sentinel_switch", "from=%s:%d to=%s:%d", from->host, from->ports.master,
              s->master.host, s->master.ports.master);
}

/* A new process of the same node may have another address. */
static void name_master(struct server *server, struct sentinel *s)
{
    const struct sentinel_node *chosen =
        sentinel_is_common(server) ? election_master(&s->election, s->nodes) : self_or_next(server, s);
    struct sentinel_node before = s->master;

    s->names_master = chosen != NULL;
    if (chosen == NULL)
        return;
    s->master = *chosen;
    if (before.ports.master != 0 &&
        (before.ports.master != chosen->ports.master || strcmp(before.host, chosen->host) != 0))
        publish_switch(server, s, &before);
}

/* Some clients subscribe at all sentinels, so those of the lost node hear this even if their connections to
 * it only hang. node-redis listens to +sdown, but not to +switch-master. */
static void publish_loss(struct server *server, struct sentinel *s, const struct sentinel_node *gone)
{
    if (s->master.ports.master == 0)
        return;
    if (gone->ports.replica != 0 && gone->is_active)
        sentinel_publish(s, "+sdown", "slave %s:%d %s %d @ %s %s %d", gone->host, gone->ports.replica,
                         gone->host, gone->ports.replica, server->options.sentinel_name, s->master.host,
                         s->master.ports.master);
    if (gone->has_answered && gone->ports.master != 0 && !sentinel_is_common(server))
        publish_switch(server, s, gone);
}

/* ---- asking other nodes ---- */

struct asking {
    struct worker *worker;
    struct node_id id;
    uint64_t boots;
    uint64_t generation; /* of the ballot that was sent; 0: the question is NODES */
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

/* Returns false if the question has to be repeated. */
static bool take_answer(struct sentinel *s, struct sentinel_node *node, uint64_t generation,
                        struct slice answer)
{
    struct master_ballot theirs;

    if (generation == 0) {
        node->has_answered = answer.len > 0 && answer.data[0] != '-';
        if (node->has_answered)
            read_ports(answer, &node->ports);
        return node->has_answered;
    }
    if (!master_ballot_take(answer, &theirs))
        return false;
    node->told = generation;
    election_hear(&s->election, node, &theirs);
    return true;
}

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct asking a = *(struct asking *)arg;
    struct sentinel *s = a.worker->server->sentinel;
    struct sentinel_node *node;
    bool is_done;

    (void)call;
    free(arg);
    LOCKED(&s->lock);
    if ((node = sentinel_nodes_find(s->nodes, &a.id)) == NULL || node->boots != a.boots)
        return;
    is_done = answer->end == CALL_ANSWERED && take_answer(s, node, a.generation, answer->bytes);
    node->asks_again = after(a.worker->steady, (span){is_done ? 0 : AGAIN_MS});
    name_master(a.worker->server, s);
}

/* Sends the ballot, or NODES if it is NULL. */
static void ask(struct worker *w, uint16_t member, struct sentinel_node *node,
                const struct master_ballot *ballot)
{
    struct slice words[] = {slice_of("NODES")};
    struct asking *a = malloc(sizeof *a);
    struct call_options o = {.max_wait_ms = MAX_WAIT_MS, .done = on_answer, .arg = a};
    uint8_t bytes[MASTER_BALLOT_BYTES];
    struct call *call;

    if (a == NULL)
        return;
    *a = (struct asking){w, node->id, node->boots, ballot != NULL ? ballot->generation : 0};
    if (ballot != NULL) {
        o.kind = PEER_BALLOT;
        master_ballot_put(bytes, ballot);
        call = call_message(w, member, (struct slice){bytes, sizeof bytes}, &o);
    } else {
        o.kind = PEER_REQUEST;
        o.flags = PEER_LOCAL;
        call = call_begin(w, member, &(struct request){.argv = words, .argc = 1}, &o);
    }
    if (call != NULL)
        node->asks_again = (instant){INT64_MAX};
    else
        free(a);
}

static void ask_others(struct worker *w, struct sentinel *s, const struct view *view)
{
    for (size_t i = 0; i < s->nodes.len; i++) {
        struct sentinel_node *node = &s->nodes.all[i];
        bool lacks_ballot = sentinel_node_takes_ballots(node) && node->told != s->election.own.generation;
        uint16_t member;

        if ((node->has_answered && !lacks_ballot) || is_before(w->steady, node->asks_again) ||
            !view_lives(view, member = view_find(view, &node->id)) ||
            routes_boots(&view->members[member]) != node->boots)
            continue;
        if (!node->has_answered)
            ask(w, member, node, NULL);
        else if (link_is_up(links_to(w->links, member)))
            ask(w, member, node, &s->election.own);
    }
}

enum peer_status sentinel_serve_ballot(struct worker *w, const struct node_question *q, struct out *out)
{
    struct sentinel *s = w->server->sentinel;
    uint8_t bytes[MASTER_BALLOT_BYTES];
    struct master_ballot theirs;

    if (s == NULL || !master_ballot_take(q->body, &theirs))
        return PEER_OVERLOADED;
    LOCKED(&s->lock);
    election_hear(&s->election, sentinel_nodes_find(s->nodes, q->from), &theirs);
    name_master(w->server, s);
    master_ballot_put(bytes, &s->election.own);
    out_append(out, bytes, sizeof bytes);
    return PEER_OK;
}

/* ---- the list of nodes ---- */

static struct sentinel_node node_of(const struct server *server, const struct routes *r, uint16_t member)
{
    struct sentinel *s = server->sentinel;
    const struct view_member *m = &r->view->members[member];
    const struct sentinel_node *known = sentinel_nodes_find(s->nodes, &m->id);
    struct sentinel_node node = {.id = m->id, .boots = routes_boots(m), .is_self = member == r->self};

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
    for (size_t i = 0; i < s->nodes.len; i++) {
        if (!view_lives(view, view_find(view, &s->nodes.all[i].id)))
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
 * to itself. There are two proofs that it is not: the voters still answer, or the slots of these nodes are
 * served again. The first one is quicker. But after a partition, the nodes find each other one by one, so it
 * counts only if this node has had its quorum for some time. */
static bool may_believe(struct worker *w, struct sentinel *s, const struct routes *r, bool has_quorum)
{
    const struct election *e = &s->election;
    bool is_steady = e->has_quorum &&
                     (!e->has_lost_quorum || since(w->steady, e->quorum_since).ms >= settling_ms(w->server));

    if (!misses_a_node(s, r->view))
        return true;
    return has_quorum &&
           (all_slots_are_served(r) || (is_steady && control_has_confirmed_failures(w->server->control)));
}

/* Makes a new list. The caller must free the old one. Returns false if memory is short. */
static bool list_nodes(struct server *server, struct sentinel *s, const struct routes *r)
{
    struct sentinel_nodes nodes = {calloc(r->view->member_count, sizeof *nodes.all), 0};

    if (nodes.all == NULL)
        return false;
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        if (view_lives(r->view, i))
            nodes.all[nodes.len++] = node_of(server, r, i);
    }
    for (size_t i = 0; i < s->nodes.len; i++) {
        const struct sentinel_node *now = sentinel_nodes_find(nodes, &s->nodes.all[i].id);

        if (now == NULL || now->boots != s->nodes.all[i].boots)
            election_note_gone(&s->election, &s->nodes.all[i]);
    }
    s->nodes = nodes;
    s->followed = r->version;
    s->election.own.boots = routes_boots(&r->view->members[r->self]);
    return true;
}

static void follow(struct worker *w, struct sentinel *s, const struct routes *r, bool has_quorum)
{
    struct server *server = w->server;
    uint64_t term = serving_term(&server->serving);
    struct election_state state = {.has_quorum = has_quorum,
                                   .stops = control_drains(server->control),
                                   .now = w->steady,
                                   .lease = {option_live(w->exec.options, cluster_lease_ms)}};
    LOCKED(&s->lock);
    struct sentinel_nodes before = s->nodes;
    bool is_new = r->self != NOBODY && r->version != s->followed && may_believe(w, s, r, has_quorum) &&
                  list_nodes(server, s, r);

    state.is_list_stale = r->version != s->followed;
    /* After a freeze, the quorum may be back before this thread has seen it go. */
    if (term != s->term)
        election_turn(&s->election, s->nodes, &(struct election_state){.now = state.now});
    s->term = term;
    election_turn(&s->election, s->nodes, &state);
    name_master(server, s);
    for (size_t i = 0; is_new && i < before.len; i++) {
        if (sentinel_nodes_find(s->nodes, &before.all[i].id) == NULL)
            publish_loss(server, s, &before.all[i]);
    }
    ask_others(w, s, r->view);
    if (is_new)
        free(before.all);
}

void sentinel_follow(struct worker *w, struct sentinel *s)
{
    bool has_quorum = sentinel_has_quorum(w->server); /* first, so that the routes are not older */

    routes_enter(w->server, &w->routes);
    if (w->routes.routes != NULL)
        follow(w, s, w->routes.routes, has_quorum);
    routes_leave(&w->routes);
}
