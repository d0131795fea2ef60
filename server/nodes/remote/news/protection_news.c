#include "server/nodes/remote/news/protection_news.h"

#include <stdlib.h>

#include "server/core/node_question.h"
#include "server/core/post.h"
#include "server/core/protection.h"
#include "server/net/withheld.h"
#include "server/nodes/remote/link/link.h"

enum {
    RECENT_MS = 250,     /* for so long after its question, an answer counts for nodes without writes */
    REFRESH_MS = 100,    /* then a WAIT asks again, without waiting for the answer */
    CLOCKS_MS = 2,       /* by so much, times that were computed from another node's clock may be too early */
    AGAIN_MS = 50,       /* the pause between questions to a node that is not protected */
    MAX_WAIT_MS = 1000,  /* for an answer */
    WAITERS_MAX = 65536, /* more clients have to look by themselves */
    /* An answer is 1 if the node is protected, then the milliseconds since it last lost a lease, and since it
     * last passed a write on to a third node. */
    AGE_BYTES = 4,
    ANSWER_BYTES = 1 + 2 * AGE_BYTES,
};

struct peer {
    struct node_id id;
    uint64_t boots;
    bool is_asked; /* a question is under way */
    /* The last question that has ended: its result, its number, and when it was sent. */
    bool is_protected;
    uint64_t question;
    instant asked;
};

struct waiting_client {
    post_address address;
    uint64_t group; /* of the journal, which has to be committed; 0: the client waits for answers */
};

/* What one worker knows. Only its own thread uses this. */
struct knowledge {
    alignas(64) struct peer *peers; /* in the order of the members */
    size_t peers_len;
    uint64_t generation; /* changes when `peers` is replaced */
    uint64_t version;    /* of the routes for which `peers` and `is_whole` are right */
    bool is_whole;       /* living nodes serve all slots */
    uint64_t questions;
    instant others_lapsed, others_passed; /* the latest of these two times in all answers; ms 0: none */
    bool has_answers;                     /* since the waiting clients were woken */
    struct waiting_client *waiting;
    size_t waiting_len, waiting_cap;
};

struct protection_news {
    _Atomic int64_t crash_ms;  /* when this node last noticed a crash, on the steady clock; 0: never */
    _Atomic int64_t passed_ms; /* when it last passed a write of another node's client on */
    unsigned workers;
    struct knowledge *of;
};

struct protection_news *protection_news_new(unsigned workers)
{
    struct protection_news *n = calloc(1, sizeof *n);

    if (n == NULL || (n->of = aligned_alloc(alignof(struct knowledge), workers * sizeof *n->of)) == NULL) {
        free(n);
        return NULL;
    }
    memset(n->of, 0, workers * sizeof *n->of);
    n->workers = workers;
    return n;
}

void protection_news_free(struct protection_news **news)
{
    struct protection_news *n = *news;

    *news = NULL;
    if (n == NULL)
        return;
    for (unsigned i = 0; i < n->workers; i++) {
        free(n->of[i].peers);
        free(n->of[i].waiting);
    }
    free(n->of);
    free(n);
}

static struct knowledge *knowledge_of(const struct worker *w)
{
    return &w->server->protection_news->of[w->index];
}

/* ---- failures ---- */

static bool holds_granules(const struct view *view, uint16_t member)
{
    for (unsigned g = 0; g < view->rules.granules; g++) {
        if (view->holder[g] == member)
            return true;
    }
    return false;
}

static bool has_crashed(const struct view *before, uint16_t member, const struct view *now)
{
    const struct view_member *m = &before->members[member];
    uint16_t same = view_find(now, &m->id);

    if (!view_lives(before, member) ||
        (view_lives(now, same) && routes_boots(&now->members[same]) == routes_boots(m)))
        return false;
    return m->state != VIEW_LEAVING || holds_granules(before, member);
}

void protection_news_follow(struct server *server, const struct routes *before, const struct routes *now)
{
    for (uint16_t i = 0; i < before->view->member_count; i++) {
        if (has_crashed(before->view, i, now->view))
            atomic_store(&server->protection_news->crash_ms, clock_steady().ms);
    }
}

static bool is_in_doubt(const struct exec *x, const struct knowledge *k)
{
    const struct session *s = x->session;
    const struct unconfirmed_writes *u = &s->unconfirmed;
    int64_t lapsed_ms = atomic_load(&x->server->serving.lapsed_ms);

    if (u->nodes == 0 && u->in_doubt_at == s->journal_seen + 1)
        return true;
    if (u->own_since.ms != 0 && lapsed_ms >= u->own_since.ms)
        return true;
    return u->nodes != 0 && (atomic_load(&x->server->protection_news->crash_ms) >= u->since.ms ||
                             k->others_lapsed.ms + CLOCKS_MS >= u->since.ms || lapsed_ms >= u->since.ms);
}

/* ---- asking ---- */

static bool is_protected(struct server *server)
{
    struct protection p;

    hooks.protection(server, &p);
    return p.gap == GAP_NONE;
}

/* UINT32_MAX means never. Another thread may have read the clock later than this one. */
static void put_age(uint8_t *to, instant steady, int64_t then_ms)
{
    int64_t ms = steady.ms > then_ms ? steady.ms - then_ms : 0;

    number_put(to, then_ms != 0 && ms < UINT32_MAX ? (uint64_t)ms : UINT32_MAX, AGE_BYTES);
}

static void note_age(const uint8_t *from, instant steady, instant *latest)
{
    int64_t ms = (int64_t)number_get(from, AGE_BYTES);

    if (ms != UINT32_MAX && steady.ms - ms > latest->ms)
        latest->ms = steady.ms - ms;
}

void protection_news_note_passing(const struct exec *x)
{
    _Atomic int64_t *passed_ms = &x->server->protection_news->passed_ms;

    if (atomic_load(passed_ms) < x->steady.ms)
        atomic_store(passed_ms, x->steady.ms);
}

enum peer_status protection_news_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    uint8_t answer[ANSWER_BYTES] = {is_protected(w->server)};

    (void)q;
    put_age(answer + 1, w->steady, atomic_load(&w->server->serving.lapsed_ms));
    put_age(answer + 1 + AGE_BYTES, w->steady, atomic_load(&w->server->protection_news->passed_ms));
    out_append(out, answer, sizeof answer);
    return PEER_OK;
}

struct question {
    struct worker *worker;
    uint64_t generation, number;
    uint16_t member;
    instant asked;
};

static void note_answer(const struct question *q, const struct call_answer *answer)
{
    struct knowledge *k = knowledge_of(q->worker);
    bool is_valid = answer->end == CALL_ANSWERED && answer->bytes.len >= ANSWER_BYTES;
    struct peer *p;

    k->has_answers = true;
    if (is_valid) {
        note_age(answer->bytes.data + 1, q->worker->steady, &k->others_lapsed);
        note_age(answer->bytes.data + 1 + AGE_BYTES, q->worker->steady, &k->others_passed);
    }
    if (q->generation != k->generation)
        return;
    p = &k->peers[q->member];
    p->is_asked = false;
    p->is_protected = is_valid && answer->bytes.data[0] == 1;
    p->question = q->number;
    p->asked = q->asked;
}

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    (void)call;
    note_answer(arg, answer);
    free(arg);
}

static void ask(struct worker *w, struct knowledge *k, uint16_t member)
{
    struct question *q = malloc(sizeof *q);
    struct call_options o = {
        .kind = PEER_PROTECTION, .max_wait_ms = MAX_WAIT_MS, .done = on_answer, .arg = q};

    if (q == NULL)
        return;
    *q = (struct question){w, k->generation, ++k->questions, member, w->steady};
    counter_add(&w->counters, standby_asked, 1);
    k->peers[member].is_asked = call_message(w, member, (struct slice){0}, &o) != NULL;
    if (!k->peers[member].is_asked)
        free(q);
}

/* ---- the members ---- */

static bool has_same_members(const struct knowledge *k, const struct view *view)
{
    bool has = k->peers_len == view->member_count;

    for (size_t i = 0; has && i < k->peers_len; i++)
        has = node_id_compare(&k->peers[i].id, &view->members[i].id) == 0 &&
              k->peers[i].boots == routes_boots(&view->members[i]);
    return has;
}

/* Returns false if memory is short. */
static bool follow_routes(struct knowledge *k, const struct routes *r)
{
    if (k->peers != NULL && k->version == r->version)
        return true;
    if (!has_same_members(k, r->view)) {
        free(k->peers);
        k->generation++;
        k->peers = calloc(r->view->member_count, sizeof *k->peers);
        k->peers_len = k->peers != NULL ? r->view->member_count : 0;
        for (size_t i = 0; i < k->peers_len; i++)
            k->peers[i] =
                (struct peer){.id = r->view->members[i].id, .boots = routes_boots(&r->view->members[i])};
    }
    k->version = r->version;
    k->is_whole = true;
    for (unsigned g = 0; g < r->view->rules.granules; g++)
        k->is_whole &= r->holders[g] == ROUTE_HERE || view_lives(r->view, r->holders[g]);
    return k->peers != NULL;
}

/* Rule 2. Asks the member if its answer is too old, or will be soon. */
static bool has_confirmed(struct exec *x, struct knowledge *k, const struct view *view, uint16_t member)
{
    const struct unconfirmed_writes *u = &x->session->unconfirmed;
    const struct peer *p = &k->peers[member];
    int64_t age_ms = since(x->steady, p->asked).ms;
    bool has_writes = (u->nodes & protection_news_bit(&view->members[member])) != 0 ||
                      (u->nodes != 0 && k->others_passed.ms + CLOCKS_MS >= u->since.ms);
    bool has = p->is_protected && (p->question > u->question || (!has_writes && age_ms < RECENT_MS));

    if (!p->is_asked && age_ms >= (has ? REFRESH_MS : p->is_protected ? 0 : AGAIN_MS))
        ask(x->worker, k, member);
    return has;
}

static bool others_have_confirmed(struct exec *x, struct knowledge *k, const struct routes *r)
{
    bool have = true;

    for (uint16_t i = 0; i < r->view->member_count; i++) {
        if (i != r->self && view_lives(r->view, i))
            have &= has_confirmed(x, k, r->view, i);
    }
    return have;
}

/* ---- waiting clients ---- */

static void wake_later(struct worker *w, const struct session *s, uint64_t group)
{
    struct knowledge *k = knowledge_of(w);

    if (k->waiting_len == k->waiting_cap) {
        size_t cap = k->waiting_cap > 0 ? 2 * k->waiting_cap : 16;
        struct waiting_client *more = cap <= WAITERS_MAX ? realloc(k->waiting, cap * sizeof *more) : NULL;

        if (more == NULL)
            return;
        k->waiting = more;
        k->waiting_cap = cap;
    }
    k->waiting[k->waiting_len++] = (struct waiting_client){address_of(s), group};
    w->awaits_replicas = true;
}

void protection_news_turn(struct worker *w)
{
    struct knowledge *k = knowledge_of(w);
    uint64_t settled = journal_committed(w->server->journal);
    size_t left = 0;

    for (size_t i = 0; i < k->waiting_len; i++) {
        const struct waiting_client *c = &k->waiting[i];

        if (c->group != 0 ? c->group <= settled : k->has_answers)
            post_to(w->server, WORKER_MSG_WAKE, NULL, 0, &c->address, 1);
        else
            k->waiting[left++] = *c;
    }
    k->waiting_len = left;
    w->awaits_replicas = left > 0;
    k->has_answers = false;
}

static enum writes_state state_now(struct exec *x, struct knowledge *k, bool waits)
{
    const struct routes *r = x->worker->routes.routes;
    struct session *s = x->session;
    bool have_others, is_settled;

    if (is_in_doubt(x, k))
        return WRITES_IN_DOUBT;
    if (r == NULL || r->self == NOBODY || !follow_routes(k, r) || !k->is_whole)
        return WRITES_UNKNOWN;
    /* Check in this order, because a fence also commits the changes, but ends the protection first. */
    is_settled = s->journal_seen <= journal_committed(x->server->journal);
    if (!is_protected(x->server))
        return WRITES_UNKNOWN;
    have_others = others_have_confirmed(x, k, r);
    if (is_settled && have_others)
        return WRITES_PROTECTED;
    if (waits)
        wake_later(x->worker, s, is_settled ? 0 : s->journal_seen);
    return WRITES_UNKNOWN;
}

enum writes_state protection_news_state(struct exec *x, bool waits)
{
    struct knowledge *k = knowledge_of(x->worker);
    struct session *s = x->session;

    if (x->alone) /* the changes of the transaction are not in the journal yet */
        return WRITES_UNKNOWN;
    if (s->outcome == PARK_FRESH)
        s->unconfirmed.question = k->questions;
    withheld_note_seen(x, s);
    return state_now(x, k, waits);
}
