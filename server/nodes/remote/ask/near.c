#include "server/nodes/remote/ask/near.h"

#include <stdlib.h>

#include <xxhash.h>

#include "cluster/slot.h"
#include "protocol/memcache_binary.h"
#include "server/client/figures/figures.h"
#include "server/client/node_question.h"
#include "server/client/state.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/near/borrowed.h"
#include "server/nodes/remote/ask/lend.h"
#include "server/nodes/remote/link/link.h"

enum {
    COUNTED = 1024,    /* maximum number of keys whose reads are counted */
    WINDOW_BITS = 7,   /* length of the counting period in milliseconds, as a power of two */
    HOT = 24,          /* number of reads in a period that are worth a loan: about 200 a second */
    REQUEST_MAX = 512, /* maximum size of the words of a request; replies to longer requests are not stored */
};

/* The reads of one key. Several keys may share a place in the table, and the most used one of them gets
 * it. */
struct heat {
    uint32_t key, window;
    uint32_t reads;
};

/* A stored reply for a request of the batch. When it is the request's turn, the loan is checked again. */
struct found {
    struct slice reply; /* its data is NULL if there is none */
    uint64_t key;
    uint64_t ticket;     /* of the loan; 0: the key is not borrowed */
    struct answer_id id; /* of the request, if its reply may be stored */
    bool lasts;          /* a copy may answer such a request */
    bool named;          /* `id` is set */
};

struct near {
    struct answers *answers;
    struct heat heat[COUNTED];
    /* For the current batch. */
    /* the time when the requests had arrived, or when the last one was executed */
    struct borrowed_moment now;
    size_t next; /* index of the request for which this time is still correct; BATCH: it was not read yet */
    uint32_t known; /* a bit for each request for which a reply was already searched */
    struct found found[BATCH];
    unsigned skipped_len; /* number of keys whose requests wait for their turn */
    uint64_t skipped[BATCH];
};

static unsigned most(const struct worker *w)
{
    return (unsigned)option_live(w->exec.options, near_copies);
}

static struct near *near_of(struct worker *w)
{
    struct near *n = w->links->near;

    if (n != NULL || (n = calloc(1, sizeof *n)) == NULL)
        return n;
    if ((n->answers = answers_new()) == NULL)
        near_free(&n);
    w->links->near = n;
    return n;
}

void near_free(struct near **near)
{
    struct near *n = *near;

    *near = NULL;
    if (n == NULL)
        return;
    answers_free(&n->answers);
    free(n);
}

/* ---- identifying keys and requests ---- */

/* Returns the hash of the request's key. The store's hash uses a secret seed, so nobody can choose keys with
 * the same hash. */
static uint64_t key_mark(const struct worker *w, const struct session *s, const struct entry *e,
                         struct slice name)
{
    uint64_t hash = e->key.data == name.data
                        ? e->key.hash
                        : store_key_in(w->exec.store, server_db(w->server, s->db), name).hash;

    return hash | 1;
}

static uint8_t *put(uint8_t *p, const void *bytes, size_t len)
{
    memcpy(p, bytes, len);
    return p + len;
}

/* Computes the id of a request. Returns false if the request is too long to store its reply. */
static bool identify(const struct worker *w, const struct session *s, const struct command *c,
                     const struct request *rq, struct answer_id *id)
{
    uint8_t room[REQUEST_MAX], *p = room;
    uint32_t dialect = (uint32_t)s->dialect << 8 | (uint32_t)s->resp;
    XXH128_hash_t hash;

    p = put(p, &c, sizeof c);
    p = put(p, &dialect, sizeof dialect);
    p = put(p, &s->db, sizeof s->db);
    for (uint32_t i = 1; i < rq->argc; i++) {
        uint32_t len = (uint32_t)rq->argv[i].len;

        if (rq->argv[i].len + sizeof len > (size_t)(room + sizeof room - p))
            return false;
        p = put(p, &len, sizeof len);
        p = put(p, rq->argv[i].data, len);
    }
    hash = XXH3_128bits_withSeed(room, (size_t)(p - room), borrowed_seed(w->server->borrowed));
    *id = (struct answer_id){hash.low64, hash.high64};
    return true;
}

static bool lasts(const struct session *s, const struct command *c, const struct request *rq)
{
    return (command_flags(c, rq) & CMD_LASTS) &&
           (s->modes & ~(unsigned)(SESSION_NO_TOUCH | SESSION_LIMITED | SESSION_TRACED)) == 0;
}

/* Returns the time when the requests had arrived. */
static const struct borrowed_moment *arrival(struct near *n)
{
    if (n->next == BATCH) {
        borrowed_now(&n->now);
        n->next = 0;
    }
    return &n->now;
}

/* Looks for a copy that can answer this request of the batch. */
static struct found *find(struct worker *w, const struct session *s, const struct entry *e, struct slice name)
{
    struct near *n = w->links->near;
    size_t number = (size_t)(e - w->batch->entries);
    struct found *f = &n->found[number];
    const struct borrowed *b = w->server->borrowed;
    uint64_t ticket;

    _Static_assert(BATCH <= 32, "a bit for each entry");
    if (n->known >> number & 1)
        return f;
    n->known |= UINT32_C(1) << number;
    f->key = key_mark(w, s, e, name);
    f->reply = (struct slice){0};
    f->ticket = 0;
    f->lasts = lasts(s, e->command, &e->request);
    if (!f->lasts || !borrowed_may_have(b, f->key, most(w)) ||
        (f->ticket = borrowed_ticket(b, f->key, most(w), arrival(n))) == 0)
        return f;
    f->named = identify(w, s, e->command, &e->request, &f->id);
    if (f->named)
        f->reply = answers_find(n->answers, f->id, &ticket);
    if (f->reply.data != NULL && ticket != f->ticket) /* it belongs to an earlier loan */
        f->reply = (struct slice){0};
    return f;
}

/* ---- asking for a loan ---- */

/* Counts a read of another node's key. Returns true if there are so many that a copy is worth its cost. */
static bool is_hot(struct near *n, uint64_t key, int64_t now_ms)
{
    struct heat *h = &n->heat[key / 2 % COUNTED];
    uint32_t tag = (uint32_t)(key >> 32), window = (uint32_t)(now_ms >> WINDOW_BITS);

    if (h->window != window)
        *h = (struct heat){.key = tag, .window = window};
    if (h->key != tag && h->reads > 0) {
        h->reads--;
        return false;
    }
    h->key = tag;
    return ++h->reads % HOT == 0; /* so that the node does not ask with each read until it gets the loan */
}

struct asking {
    struct worker *worker;
    struct borrowed_answer answer;
};

/* The other node has lent the key, or has refused to. */
static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct asking *a = arg;
    struct lend_answer said = {0};

    (void)call;
    if (answer->end == CALL_ANSWERED && lend_read(answer->bytes, &said) && said.ms > 0) {
        a->answer.ms = said.ms;
        a->answer.without_gap = said.without_gap;
        counter_add(a->worker->exec.counters, near_borrowed, 1);
    }
    borrowed_answered(a->worker->server->borrowed, &a->answer);
    free(a);
}

/* Asks for a loan. No client waits for the answer, so nothing is lost if it does not arrive. */
static void ask_for(struct worker *w, const struct session *s, uint16_t holder, struct slice name,
                    uint64_t key)
{
    struct borrowed *b = w->server->borrowed;
    const struct link *l = links_find(w->links, holder);
    struct asking *a;
    uint8_t body[LEND_HEAD + STORE_KEY_MAX];
    struct call_options o = {.kind = PEER_LEND,
                             .db = (uint8_t)s->db,
                             .patience_ms = (uint32_t)option_live(w->exec.options, cluster_lease_ms),
                             .done = on_answer};

    if (l == NULL || l->state != LINK_UP || !link_takes(l, PEER_LEND) || (a = malloc(sizeof *a)) == NULL)
        return;
    *a = (struct asking){.worker = w};
    borrowed_now(&a->answer.sent);
    a->answer.ticket = borrowed_ask(b, key, most(w), &a->answer.renews);
    if (a->answer.ticket == 0) {
        free(a);
        return;
    }
    o.arg = a;
    if (call_message(w, holder, lend_question(body, a->answer.ticket, name), &o) == NULL) {
        borrowed_answered(b, &a->answer);
        free(a);
    }
}

/* ---- forwarded reads ---- */

bool near_asks(struct worker *w, const struct session *s, const struct entry *e, struct slice name,
               uint16_t holder, struct near_read *out)
{
    const struct borrowed *b = w->server->borrowed;
    struct near *n = most(w) > 0 ? near_of(w) : NULL;
    const struct found *f;

    if (n == NULL || !(f = find(w, s, e, name))->lasts)
        return false;
    if (f->ticket == 0 ? is_hot(n, f->key, w->ticks_ms) : borrowed_ends_soon(b, f->ticket))
        ask_for(w, s, holder, name, f->key);
    if (f->ticket == 0 || !f->named)
        return false;
    *out = (struct near_read){.id = f->id, .ticket = f->ticket};
    return true;
}

static bool begins(struct slice reply, const char *text, size_t len)
{
    return reply.len >= len && memcmp(reply.data, text, len) == 0;
}

static bool is_binary_value(struct slice reply)
{
    return reply.len >= BINARY_HEADER && reply.data[0] == BINARY_MAGIC + 1 && reply.data[6] == 0 &&
           reply.data[7] == 0;
}

/* Returns true if the reply contains a value, in any protocol. */
static bool is_value(struct slice reply)
{
    return (begins(reply, "$", 1) && !begins(reply, "$-", 2)) || begins(reply, ":", 1) ||
           (begins(reply, "*1\r\n$", 5) && !begins(reply, "*1\r\n$-", 6)) || begins(reply, "VA", 2) ||
           begins(reply, "HD", 2) || is_binary_value(reply);
}

void near_answered(struct worker *w, const struct near_read *read, struct slice reply)
{
    if (is_value(reply) && borrowed_is_good(w->server->borrowed, read->ticket))
        answers_keep(w->links->near->answers, read->id, read->ticket, reply);
}

/* ---- reads that are answered from copies ---- */

static bool has_any(const struct worker *w)
{
    return w->links->near != NULL && answers_bytes(w->links->near->answers) > 0 && most(w) > 0;
}

static bool is_skipped(const struct near *n, uint64_t key)
{
    unsigned i = 0;

    while (i < n->skipped_len && n->skipped[i] != key)
        i++;
    return i < n->skipped_len;
}

void near_begin(struct worker *w)
{
    struct near *n = w->links->near;

    if (n == NULL)
        return;
    n->known = n->skipped_len = 0;
    n->next = BATCH;
}

enum near_verdict near_looks_ahead(struct worker *w, const struct session *s, const struct entry *e,
                                   struct slice name, uint16_t holder, struct near_read *out)
{
    unsigned copies = most(w);
    struct near *n = copies > 0 ? near_of(w) : w->links->near;
    uint64_t key = key_mark(w, s, e, name);

    if (n == NULL)
        return NEAR_ASK;
    if (is_skipped(n, key))
        return command_flags(e->command, &e->request) & CMD_LASTS ? NEAR_SKIP : NEAR_STOP;
    if (copies == 0 || !lasts(s, e->command, &e->request))
        return NEAR_ASK;
    if (!borrowed_may_have(w->server->borrowed, key, copies)) { /* as for most keys */
        if (is_hot(n, key, w->ticks_ms))
            ask_for(w, s, holder, name, key);
        return NEAR_ASK;
    }
    if (find(w, s, e, name)->reply.data == NULL)
        return near_asks(w, s, e, name, holder, out) ? NEAR_ASK_AND_KEEP : NEAR_ASK;
    n->skipped[n->skipped_len++] = key;
    return NEAR_SKIP;
}

void near_skipped(struct worker *w, const struct session *s, const struct entry *e, struct slice name)
{
    struct near *n = w->links->near;

    if (n != NULL)
        n->skipped[n->skipped_len++] = key_mark(w, s, e, name);
}

/* A reply in the binary protocol repeats a number from the request, so this number is replaced. */
static void give(struct exec *x, const struct request *rq, struct slice reply)
{
    uint8_t head[BINARY_HEADER];

    if (x->session->binary) {
        memcpy(head, reply.data, sizeof head);
        memcpy(head + 12, rq->argv[0].data + 12, 4);
        out_append(x->out, head, sizeof head);
        reply.data += sizeof head;
        reply.len -= sizeof head;
    }
    out_append(x->out, reply.data, reply.len);
}

bool near_gives(struct exec *x, const struct entry *e, struct slice name)
{
    struct worker *w = x->worker;
    const struct session *s = x->session;
    struct borrowed *b = w->server->borrowed;
    struct near *n = w->links->near;
    size_t number = (size_t)(e - w->batch->entries);
    const struct found *f;
    uint16_t holder;

    if (!has_any(w) || (f = find(w, s, e, name))->reply.data == NULL)
        return false;
    if (n->next != number) /* the requests in between may have taken long */
        borrowed_now(&n->now);
    n->next = number + 1;
    if (!borrowed_was_good(b, f->ticket, &n->now))
        return false;
    give(x, &e->request, f->reply);
    counter_add(x->counters, near_hits, 1);
    if (s->dialect == DIALECT_RESP)
        figures_count(&figures_of(w->figures, e->command)->calls);
    if (borrowed_ends_soon(b, f->ticket)) {
        holder = routes_holder(w->routes.routes, slot_of_key(name));
        if (holder < ROUTE_HERE)
            ask_for(w, s, holder, name, f->key);
    }
    return true;
}

enum peer_status near_returns(struct worker *w, const struct node_question *q, struct out *out)
{
    uint64_t ticket;

    (void)out;
    if (!lend_read_ticket(q->body, &ticket))
        return PEER_NOT_MINE;
    borrowed_return(w->server->borrowed, ticket);
    return PEER_OK;
}
