#include "server/nodes/remote/snapshot/quiet_reads.h"

#include <stdlib.h>
#include <sys/param.h>

#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/core/changes.h"
#include "server/core/node_question.h"
#include "server/filter/change_times.h"
#include "server/net/conn.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/lock_watch.h"
#include "server/nodes/remote/snapshot/snapshot_share.h"

enum {
    NODES_MAX = 64,
    AGE_BYTES = 8,
    FLOW_PAUSE_MS = 1000, /* reads that are further apart are no steady flow */
    WARM_UP_READS = 16,
    PENALTY_MAX = 63,
};

struct asked_node {
    struct quiet_read *read;
    uint16_t member;
    struct out names;
    struct call *call;
};

struct quiet_read {
    struct session *session;
    enum quiet_verdict verdict;
    bool falls_short;
    instant began_steady;
    struct clock_sample began;
    int64_t began_ns;
    struct share_keys own;
    unsigned under_way, nodes_len;
    struct asked_node nodes[NODES_MAX];
};

/* ---- the guess ---- */

static bool is_promising(struct exec *x)
{
    struct quiet_reads_guess *guess = &x->worker->links->quiet_reads;
    uint8_t warm_up = option_live(x->options, self_check) ? 1 : WARM_UP_READS;

    if (guess->last_read.ms == 0 || since(x->steady, guess->last_read).ms > FLOW_PAUSE_MS)
        guess->skips = MAX(guess->skips, warm_up);
    guess->last_read = x->steady;
    if (guess->skips == 0)
        return true;
    guess->skips--;
    return false;
}

static void learn(struct worker *w, bool has_helped)
{
    struct quiet_reads_guess *guess = &w->links->quiet_reads;
    int most = option_live(w->exec.options, self_check) ? 1 : PENALTY_MAX;

    if (has_helped)
        guess->penalty = (uint8_t)(guess->penalty * 3 / 4);
    else
        guess->skips = guess->penalty = (uint8_t)MIN(2 * guess->penalty + 1, most);
}

/* ---- the keys ---- */

struct quiet_read *quiet_read_begin(struct exec *x)
{
    struct quiet_read *q;

    if (x->asked != NULL ||
        !queue_is_plain_if_permitted(x, SERVER_MONITORED | SERVER_ORIGINS | SERVER_EVENTS) ||
        !wait_budget_is_full(&x->session->budget) || links_lack(x->worker->links, PEER_AGE) ||
        !is_promising(x) || (q = malloc(sizeof *q)) == NULL)
        return NULL;
    memset(q, 0, offsetof(struct quiet_read, nodes));
    q->session = x->session;
    q->own.x = &x->worker->exec;
    q->began_steady = x->steady;
    changes_note_times(x->server, x->steady);
    clock_sample_now(&q->began);
    q->began_ns = clock_ticks_ns();
    return q;
}

void quiet_read_spoil(struct quiet_read *q)
{
    if (q->verdict != QUIET_SILENT)
        q->verdict = QUIET_SPOILED;
}

void quiet_read_falls_short(struct quiet_read *q)
{
    q->falls_short = true;
}

void quiet_read_add(struct exec *x, struct quiet_read *q, struct slice name, uint16_t node)
{
    struct asked_node *n = q->nodes;

    if (node == ROUTE_HERE) {
        share_add_key(&q->own, name);
        return;
    }
    while (n < q->nodes + q->nodes_len && n->member != node)
        n++;
    if (n == q->nodes + NODES_MAX) {
        quiet_read_spoil(q);
        return;
    }
    if (n == q->nodes + q->nodes_len)
        q->nodes[q->nodes_len++] = (struct asked_node){.read = q, .member = node};
    out_commit(&n->names, key_name_put(out_room(&n->names, KEY_NAME_HEAD + name.len), x->db, name));
}

bool quiet_read_check_own(struct quiet_read *q)
{
    share_await_writers(&q->own);
    if (share_changed_ns(&q->own) >= q->began_ns)
        quiet_read_spoil(q);
    return q->verdict != QUIET_SPOILED;
}

bool quiet_read_still_holds(struct exec *x)
{
    const struct gather *g = gather_of(x);

    return g == NULL || g->quiet == NULL || quiet_read_check_own(g->quiet);
}

/* ---- asking ---- */

static bool is_under_way_on(const struct ask *a, const struct link *l)
{
    return a->state == ASK_SENT && a->call->link == l;
}

/* Rule 1: a node answers in the order in which it executes. */
static bool has_overtaken_read(const struct session *s, const struct link *l)
{
    for (unsigned i = s->queue != NULL ? s->queue->at : 0; s->queue != NULL && i < s->queue->len; i++) {
        if (is_under_way_on(s->queue->of[i].ask, l))
            return true;
    }
    for (uint32_t i = 0; s->gather != NULL && i < s->gather->parts_len; i++) {
        if (is_under_way_on(s->gather->parts[i], l))
            return true;
    }
    return false;
}

static void on_answered(void *arg, struct call *call, const struct call_answer *answer)
{
    struct asked_node *n = arg;
    struct quiet_read *q = n->read;

    n->call = NULL;
    CHECK(q->under_way-- > 0);
    if (q->verdict != QUIET_PENDING)
        return;
    if (answer->end == CALL_LOST || answer->end == CALL_BUSY)
        q->verdict = QUIET_SILENT;
    else if (answer->end != CALL_ANSWERED || answer->bytes.len != AGE_BYTES ||
             (int64_t)number_get(answer->bytes.data, AGE_BYTES) <= share_quiet_ns(&q->began) ||
             has_overtaken_read(q->session, call->link))
        q->verdict = QUIET_SPOILED;
    else if (q->under_way == 0)
        q->verdict = QUIET_HOLDS;
    if (q->verdict != QUIET_PENDING)
        conn_wake_later(conn_of(q->session), PARK_WOKEN);
}

static void ask(struct exec *x, struct asked_node *n)
{
    const struct link *l = links_to(x->worker->links, n->member);
    struct call_options o = {.kind = PEER_AGE,
                             .max_wait_ms = (uint32_t)option_live(x->options, cluster_forward_timeout),
                             .silence_ms = (uint32_t)lock_max_silence(x).ms,
                             .done = on_answered,
                             .told = call_waits_if_busy,
                             .arg = n};

    if (!n->names.failed && link_takes(l, PEER_AGE) && !link_is_bad(l))
        n->call = call_message(x->worker, n->member, (struct slice){n->names.data, n->names.len}, &o);
    if (n->call != NULL)
        n->read->under_way++;
    else
        quiet_read_spoil(n->read);
}

void quiet_read_ask(struct exec *x, struct quiet_read *q)
{
    if (q->verdict == QUIET_UNASKED)
        q->verdict = q->nodes_len > 0 ? QUIET_PENDING : QUIET_HOLDS;
    for (unsigned i = 0; i < q->nodes_len && q->verdict == QUIET_PENDING; i++)
        ask(x, &q->nodes[i]);
}

enum quiet_verdict quiet_read_verdict(const struct quiet_read *q)
{
    return q->verdict;
}

void quiet_read_charge(const struct exec *x, const struct quiet_read *q)
{
    wait_budget_charge(x, q->began_steady);
}

void quiet_read_end(struct quiet_read **read)
{
    struct quiet_read *q = *read;
    struct worker *w;

    if (q == NULL)
        return;
    *read = NULL;
    w = conn_of(q->session)->worker;
    counter_add(w->exec.counters, gather_quiet_reads, q->verdict == QUIET_HOLDS);
    counter_add(w->exec.counters, gather_conflicts, q->verdict == QUIET_SPOILED);
    if (q->verdict > QUIET_PENDING && w->links != NULL)
        learn(w, q->verdict == QUIET_HOLDS && !q->falls_short);
    for (struct asked_node *n = q->nodes; n < q->nodes + q->nodes_len; n++) {
        call_forget(&n->call);
        out_free(&n->names);
    }
    out_free(&q->own.hashes);
    free(q);
}

/* ---- answering ---- */

enum peer_status quiet_reads_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    struct server *server = w->server;
    int64_t changed_ns = 0, age_ns;
    struct slice name;
    uint8_t db;

    changes_note_times(server, w->steady);
    for (struct slice names = q->body; key_name_cut(&names, &db, &name);) {
        uint64_t hash = store_key_in(server->store, db, name).hash;
        unsigned slot = slot_of_key(name);
        int64_t ns;

        if (routes_holder(w->routes.routes, slot) != ROUTE_HERE ||
            joint_keys_in_slot(server->joint_keys, slot))
            return PEER_NOT_MINE;
        if (server->workers_len > 1)
            store_await_writer(server->store, hash);
        ns = change_times_last_ns(server->change_times, hash);
        changed_ns = MAX(changed_ns, ns);
    }
    age_ns = clock_ticks_ns() - changed_ns;
    out_commit(out, number_put(out_room(out, AGE_BYTES), (uint64_t)MAX(age_ns, 0), AGE_BYTES));
    return PEER_OK;
}
