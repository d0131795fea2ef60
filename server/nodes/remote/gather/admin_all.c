#include "server/nodes/remote/gather/admin_all.h"

#include "protocol/cut.h"
#include "server/command/client.h"
#include "server/command/handlers.h"
#include "server/core/clients.h"
#include "server/core/pause.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/link/link.h"

enum {
    DETECTION_MS = 4000, /* with two leases, enough for others to get the keys of a failed node */
    LOOK_MS = 10,        /* how often a request for one id checks whether its answer has come */
    SLOW_MS = 100,       /* a pause that has taken longer to spread begins once more */
};

/* ---- kinds of requests ---- */

enum kind { OTHER, LIST, KILL, UNBLOCK, PAUSE, UNPAUSE, TRACKING };

bool admin_all_knows(const struct command *command)
{
    return command->family == &client_family;
}

static enum kind kind_of(const struct command *command, const struct request *rq)
{
    static const char *const names[] = {[LIST] = "list",   [KILL] = "kill",       [UNBLOCK] = "unblock",
                                        [PAUSE] = "pause", [UNPAUSE] = "unpause", [TRACKING] = "tracking"};

    if (!admin_all_knows(command) || rq->argc < 2)
        return OTHER;
    for (enum kind kind = LIST; kind < sizeof names / sizeof *names; kind++) {
        if (slice_is(rq->argv[1], names[kind]))
            return kind;
    }
    return OTHER;
}

/* Returns the word behind the last option with this name, or 0. */
static uint32_t value_word(const struct request *rq, const char *option)
{
    uint32_t word = 0;

    for (uint32_t i = 2; i + 1 < rq->argc; i += 2) {
        if (slice_is(rq->argv[i], option))
            word = i + 1;
    }
    return word;
}

/* Returns the word with the id of the only client that the request concerns, or 0. */
static uint32_t id_word(enum kind kind, const struct request *rq)
{
    if (kind == TRACKING)
        return client_redirect_word(rq);
    if (kind == UNBLOCK)
        return rq->argc > 2 ? 2 : 0;
    return kind == KILL || (kind == LIST && rq->argc == 4) ? value_word(rq, "id") : 0;
}

/* Returns true if the reply promises something about all clients, instead of finding some. */
static bool is_for_all(enum kind kind, const struct request *rq)
{
    return kind == PAUSE ||
           (kind == KILL && rq->argc > 3 && id_word(kind, rq) == 0 && value_word(rq, "addr") == 0);
}

bool admin_all_concerns(const struct exec *x, const struct command *command, const struct request *rq)
{
    const struct routes *r = x->worker->routes.routes;
    enum kind kind = kind_of(command, rq);
    uint32_t word = id_word(kind, rq);
    uint64_t id;

    if (kind == OTHER || x->asked != NULL || (!routes_of_several(r) && r->all_slots))
        return false;
    if (word != 0)
        return slice_to_u64(rq->argv[word], &id) && clients_may_be_elsewhere(x->server->registry, id);
    /* The status page shows one node. */
    return kind != TRACKING && strcmp(x->session->local_address, "http-port") != 0;
}

bool admin_all_is_part(const struct command *command, const struct request *rq)
{
    return kind_of(command, rq) != OTHER;
}

/* ---- asking ---- */

/* Returns true if a reply shows that its node has some of the clients, or knows their user. */
static bool has_found(struct slice reply)
{
    int64_t count;

    if (cut_integer(reply, &count))
        return count > 0;
    return !cut_is_error(reply) && (reply.data[0] == '+' || memmem(reply.data, reply.len, "id=", 3) != NULL);
}

static bool some_have_found(const struct gather *g)
{
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state == ASK_ANSWERED && has_found(g->parts[i]->reply))
            return true;
    }
    return false;
}

static void ask_member(struct exec *x, struct gather *g, struct ask *p, enum kind kind)
{
    const struct view *view = x->worker->routes.routes->view;
    uint16_t member = view_find(view, &p->to);
    const struct link *l = view_lives(view, member) ? links_to(x->worker->links, member) : NULL;
    /* Only a link that is up shows the version of its node. */
    bool is_old = link_is_up(l) && !link_knows(l, PEER_IS_AFTER_0_4);

    p->state = view_lives(view, member) && !is_old ? ASK_OPEN : ASK_GONE;
    if (p->state == ASK_OPEN && kind == UNBLOCK && p->lost)
        g->lost = true; /* a second attempt could end the client's next wait */
    else if (p->state == ASK_OPEN && link_is_up(l))
        gather_ask(x, p, &g->words, PEER_LOCAL);
}

/* Returns true if some living member has not been asked yet, or must be asked again. */
static bool ask_members(struct exec *x, struct gather *g, enum kind kind)
{
    bool open = false;

    for (uint32_t i = 0; i < g->parts_len; i++) {
        struct ask *p = g->parts[i];

        if (p->state == ASK_OPEN || p->state == ASK_GONE)
            ask_member(x, g, p, kind);
        open |= p->state == ASK_OPEN;
    }
    return open;
}

/* The handlers of all nodes get the same version of the pause, in the data of the request. */
static void give_version(struct exec *x, struct gather *g)
{
    static_assert(sizeof g->text >= PAUSE_VERSION_BYTES, "the data must fit");
    pause_next_version(x->server, g->text);
    g->words.data = (struct slice){g->text, PAUSE_VERSION_BYTES};
}

/* The handler of CLIENT TRACKING gets the other client in the same way. */
static void give_listener(struct gather *g)
{
    int64_t address;

    static_assert(sizeof g->text >= CLIENT_LISTENER_BYTES, "the data must fit");
    for (uint32_t i = 0; i < g->parts_len; i++) {
        const struct ask *p = g->parts[i];

        if (p->state != ASK_ANSWERED || !cut_integer(p->reply, &address) || address <= 0)
            continue;
        number_put(number_put(g->text, node_id_mark(&p->to), 8), (uint64_t)address, 8);
        g->words.data = (struct slice){g->text, CLIENT_LISTENER_BYTES};
    }
}

static struct gather *begin(struct exec *x, enum kind kind, const struct request *rq)
{
    int64_t takeover_ms = is_for_all(kind, rq) ? 2 * (int64_t)x->options->cluster_lease_ms : 0;
    struct gather *g = gather_new(x, 0, rq->argc);

    if (g == NULL)
        return NULL;
    counter_add(x->counters, gather_everywhere, 1);
    if (control_has_majority(x->server->control)) /* otherwise, there is no failover to wait for */
        g->deadline = after(g->deadline, (span){DETECTION_MS + takeover_ms});
    if (kind == PAUSE || kind == UNPAUSE)
        give_version(x, g);
    return g;
}

static bool serves_some(const struct routes *r)
{
    unsigned g = 0;

    while (g < r->view->rules.granules && r->holders[g] != ROUTE_HERE)
        g++;
    return g < r->view->rules.granules;
}

/* Rule 1: returns true if no node that matters for this request can be missing from the living members. */
static bool knows_members(const struct exec *x, enum kind kind, const struct request *rq)
{
    if (serving_is_cut_off(&x->server->serving))
        return false;
    return everywhere_serves(x) || (!is_for_all(kind, rq) && serves_some(x->worker->routes.routes));
}

/* Returns false if the request has to wait. Otherwise, g->lost says whether an answer is missing. */
static bool gathered(struct exec *x, struct gather *g, enum kind kind)
{
    bool is_for_one = id_word(kind, &g->words) != 0, open;

    g->lost = false;
    if (is_for_one && some_have_found(g))
        return true;
    if (!everywhere_add(x, g))
        return false;
    open = ask_members(x, g, kind) || !knows_members(x, kind, &g->words);
    if (!gather_waits(x, g, open)) {
        g->lost |= open;
        return true;
    }
    if (is_for_one)
        x->session->park_look = after(x->steady, (span){LOOK_MS});
    return false;
}

bool admin_all_ready(struct exec *x, const struct command *command, struct request **rq)
{
    enum kind kind = kind_of(command, *rq);
    struct gather *g = gather_of(x);

    if (g == NULL && (g = begin(x, kind, *rq)) == NULL)
        return false;
    g->words.argc = (*rq)->argc;
    memcpy(g->words.argv, (*rq)->argv, (*rq)->argc * sizeof *(*rq)->argv);
    if (!gathered(x, g, kind) || gather_is_too_long(x, g))
        return false;
    if (kind == PAUSE && !g->lost && !g->has_missed && since(x->steady, g->began).ms > SLOW_MS) {
        g->has_missed = true;
        gather_restart(x, g);
        give_version(x, g);
        return admin_all_ready(x, command, rq);
    }
    if (kind == TRACKING)
        give_listener(g);
    gather_use(x, g);
    *rq = &g->words;
    return true;
}

/* ---- merging ---- */

static struct slice own_reply(const struct exec *x, const struct gather *g)
{
    return (struct slice){x->out->data + g->mark, x->out->len - g->mark};
}

/* These errors only count if all nodes return them. */
static bool says_no_such(struct slice reply)
{
    return slice_begins_with(reply, slice_of("-ERR No such ")) ||
           slice_begins_with(reply, slice_of("-ERR The client ID "));
}

static bool is_failure(struct slice reply)
{
    return cut_is_error(reply) && !says_no_such(reply);
}

/* Returns true if it has replaced the reply by an error. */
static bool has_failed(struct exec *x, const struct gather *g, enum kind kind)
{
    struct slice error = {0};

    if (id_word(kind, &g->words) != 0 && some_have_found(g))
        return false;
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state == ASK_ANSWERED && is_failure(g->parts[i]->reply))
            error = g->parts[i]->reply;
    }
    if (error.len == 0 && !g->lost)
        return false;
    out_rollback(x->out, g->mark);
    counter_add(x->counters, gather_lost, g->lost);
    if (error.len > 0)
        reply_raw(x, error.data, error.len);
    else
        reply_error(x, "CLUSTERDOWN a node of the cluster does not answer; at the cluster-client-port, this "
                       "command concerns one node");
    return true;
}

/* Appends the text of a bulk string or a verbatim string. */
static void add_lines(struct out *lines, struct slice reply)
{
    const uint8_t *header_end = memchr(reply.data, '\n', reply.len);
    size_t from = header_end != NULL ? (size_t)(header_end - reply.data) + 1 : reply.len;

    from += slice_begins_with(reply, slice_of("=")) ? strlen("txt:") : 0;
    if (from + 2 < reply.len)
        out_append(lines, reply.data + from, reply.len - from - 2);
}

static void merge_lists(struct exec *x, const struct gather *g)
{
    struct out lines = {0};

    add_lines(&lines, own_reply(x, g));
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state == ASK_ANSWERED && !cut_is_error(g->parts[i]->reply))
            add_lines(&lines, g->parts[i]->reply);
    }
    out_rollback(x->out, g->mark);
    reply_written(x, &lines);
}

static void add_counts(struct exec *x, const struct gather *g)
{
    int64_t result = 0, one;
    bool some = cut_integer(own_reply(x, g), &result), is_ok = false;

    for (uint32_t i = 0; i < g->parts_len; i++) {
        const struct ask *p = g->parts[i];

        is_ok |= p->state == ASK_ANSWERED && slice_begins_with(p->reply, slice_of("+"));
        if (p->state != ASK_ANSWERED || !cut_integer(p->reply, &one))
            continue;
        some = true;
        result += one;
    }
    if (some || is_ok)
        out_rollback(x->out, g->mark);
    if (some)
        reply_integer(x, result);
    else if (is_ok) /* the old form of CLIENT KILL */
        reply_ok(x);
}

void admin_all_end(struct exec *x, const struct command *command)
{
    const struct gather *g = x->gathered;
    enum kind kind = kind_of(command, &g->words);

    x->gathered = NULL;
    if (!x->out->failed && !is_failure(own_reply(x, g)) && !has_failed(x, g, kind)) {
        if (kind == LIST)
            merge_lists(x, g);
        else if (kind == KILL || kind == UNBLOCK)
            add_counts(x, g);
    }
    gather_end(x->session);
}
