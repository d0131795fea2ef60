#include "server/nodes/remote/ask/near.h"

#include <stdlib.h>

#include <xxhash.h>

#include "protocol/memcache_binary.h"
#include "server/core/stats/command_stats.h"
#include "server/core/node_question.h"
#include "server/core/state.h"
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

struct near {
    struct answers *answers;
    struct heat heat[COUNTED];
    /* Reading the clocks takes long, so this is the time when the requests of the batch had arrived, or when
     * the last one got a copy. */
    struct clock_sample now;
    const struct entry
        *next; /* the request for which this time is still correct; NULL: it was not read yet */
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

/* ---- identifying requests ---- */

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
    const struct link *l = holder < ROUTE_HERE ? links_find(w->links, holder) : NULL;
    struct asking *a;
    uint8_t body[LEND_HEAD + STORE_KEY_MAX];
    struct call_options o = {.kind = PEER_LEND,
                             .db = (uint8_t)s->db,
                             .max_wait_ms = (uint32_t)option_live(w->exec.options, cluster_lease_ms),
                             .done = on_answer};

    if (l == NULL || l->state != LINK_UP || !link_takes(l, PEER_LEND) || (a = malloc(sizeof *a)) == NULL)
        return;
    *a = (struct asking){.worker = w};
    clock_sample_now(&a->answer.sent);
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

/* ---- replies of other nodes ---- */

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

void near_begin(struct worker *w)
{
    if (w->links->near != NULL)
        w->links->near->next = NULL;
}

/* Returns the ticket of the key, or 0 if it is not borrowed. */
static uint64_t ticket_of(struct worker *w, const struct entry *e, uint64_t key)
{
    struct near *n = w->links->near;

    if (!borrowed_may_have(w->server->borrowed, key, most(w))) /* as for most keys */
        return 0;
    if (n->next == NULL) {
        clock_sample_now(&n->now);
        n->next = e;
    }
    return borrowed_ticket(w->server->borrowed, key, most(w), &n->now);
}

struct slice near_find(struct exec *x, const struct entry *e, const struct key *key, uint16_t holder,
                       struct near_read *read)
{
    struct worker *w = x->worker;
    const struct session *s = x->session;
    /* The store's hash uses a secret seed, so nobody can choose keys with the same hash. */
    uint64_t mark = key->hash | 1, ticket, stored_with;
    struct slice reply;

    if (most(w) == 0 || !lasts(s, e->command, &e->request) || near_of(w) == NULL)
        return (struct slice){0};
    ticket = ticket_of(w, e, mark);
    if (ticket == 0 ? is_hot(w->links->near, mark, w->ticks_ms)
                    : borrowed_ends_soon(w->server->borrowed, ticket))
        ask_for(w, s, holder, key_slice(key), mark);
    if (ticket == 0 || !identify(w, s, e->command, &e->request, &read->id))
        return (struct slice){0};
    read->ticket = ticket;
    reply = answers_find(w->links->near->answers, read->id, &stored_with);
    return reply.data != NULL && stored_with == ticket ? reply : (struct slice){0};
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

bool near_give(struct exec *x, const struct entry *e, struct slice reply, const struct near_read *read)
{
    struct near *n = x->worker->links->near;

    if (reply.data == NULL)
        return false;
    if (n->next != e) /* the requests in between may have taken long */
        clock_sample_now(&n->now);
    n->next = e + 1;
    if (!borrowed_was_good(x->server->borrowed, read->ticket, &n->now))
        return false;
    give(x, &e->request, reply);
    counter_add(x->counters, near_hits, 1);
    if (x->session->dialect == DIALECT_RESP)
        stats_count(&stats_of(x->worker->stats, e->command)->calls);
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
