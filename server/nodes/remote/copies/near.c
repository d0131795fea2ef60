#include "server/nodes/remote/copies/near.h"

#include <stdlib.h>

#include <xxhash.h>

#include "protocol/cut.h"
#include "protocol/memcache_binary.h"
#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/core/stats/command_stats.h"
#include "server/core/stats/hot_keys.h"
#include "server/core/node_question.h"
#include "server/core/state.h"
#include "server/herd/protect.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/near/borrowed.h"
#include "server/nodes/near/heat.h"
#include "server/nodes/remote/copies/lend.h"
#include "server/nodes/remote/link/link.h"

enum {
    COUNTED_PER_MS = 16, /* beyond so many reads, a worker counts only a sample */
    COUNTING_MS = 128,   /* the period for this limit */
    SAMPLE_BITS = 3,     /* one in eight */
    PART_KEYS_MAX = 128, /* a larger part of a multi-get hardly ever has only hot keys */
    PROBE_MS = 1000,     /* see probe_period() */
    REQUEST_MAX = 512, /* maximum size of the words of a request; replies to longer requests are not stored */
};

struct near {
    struct answers *answers;
    struct out reply; /* room to put one together */
    int64_t period;
    uint64_t reads;    /* in this period */
    uint32_t sequence; /* chooses the sample */
    /* Reading the clocks takes long, so this is the time when the requests of the batch had arrived, or when
     * the last one got a copy. */
    struct clock_sample now;
    const struct entry
        *next; /* the request for which this time is still correct; NULL: it was not read yet */
};

static unsigned max_copies(const struct worker *w)
{
    return (unsigned)option_live(w->exec.options, near_copies);
}

static struct near *near_of(struct worker *w)
{
    struct near *n = w->links->near;

    if (n != NULL || (n = calloc(1, sizeof *n)) == NULL)
        return n;
    if ((n->answers = answers_new(borrowed_answers(w->server->borrowed))) == NULL)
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
    out_free(&n->reply);
    free(n);
}

/* ---- identifying requests ---- */

static uint8_t *put(uint8_t *p, const void *bytes, size_t len)
{
    memcpy(p, bytes, len);
    return p + len;
}

/* After EXISTS and the like, the key's node must not give an early miss (refresh_note_probe()). So with
 * rules, one such request goes there in each period. Returns 0 for plain reads. */
static uint32_t probe_period(const struct worker *w, const struct command *c)
{
    return !(c->flags & CMD_ASKS_LATE) && protect_on(&w->exec) ? (uint32_t)(w->ticks_ms / PROBE_MS) : 0;
}

/* Computes the id of a request. Returns false if the request is too long to store its reply. */
static bool identify(const struct worker *w, const struct session *s, const struct command *c,
                     const struct request *rq, struct answer_id *id)
{
    uint8_t room[REQUEST_MAX], *p = room;
    uint32_t dialect = (uint32_t)s->dialect << 8 | (uint32_t)s->resp;
    uint32_t period = probe_period(w, c);
    XXH128_hash_t hash;

    p = put(p, &c, sizeof c);
    p = put(p, &dialect, sizeof dialect);
    p = put(p, &s->db, sizeof s->db);
    if (period != 0)
        p = put(p, &period, sizeof period);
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

/* The store's hash uses a secret seed, so nobody can choose keys with the same mark. */
static uint64_t mark_of(struct key key)
{
    return key.hash | 1;
}

static bool lasts(const struct session *s, const struct command *c, const struct request *rq)
{
    return (command_flags(c, rq) & CMD_LASTS) &&
           (s->modes & ~(unsigned)(SESSION_NO_TOUCH | SESSION_LIMITED | SESSION_TRACED)) == 0;
}

/* ---- asking for a loan ---- */

/* Returns true if the worker counts a read of so many keys. All workers write to the same table, which would
 * slow down busy ones. */
static bool is_counted(const struct worker *w, uint32_t keys)
{
    struct near *n = w->links->near;

    if (n->period != w->ticks_ms / COUNTING_MS) {
        n->period = w->ticks_ms / COUNTING_MS;
        n->reads = 0;
    }
    n->reads += keys;
    n->sequence += UINT32_C(0x9e3779b9); /* the golden ratio, so that no pattern of requests matches it */
    return n->reads <= COUNTED_PER_MS * COUNTING_MS || n->sequence >> (32 - SAMPLE_BITS) == 0;
}

static enum heat count_read(const struct worker *w, uint64_t mark)
{
    return heat_count(borrowed_heat(w->server->borrowed), mark, w->ticks_ms);
}

static bool wants_loan(const struct worker *w, uint64_t mark, enum heat heat)
{
    return heat != HEAT_COLD && borrowed_wants(w->server->borrowed, mark, max_copies(w), heat == HEAT_HOT);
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
                    uint64_t key, enum heat heat)
{
    struct borrowed *b = w->server->borrowed;
    const struct link *l = holder < ROUTE_HERE ? links_find(w->links, holder) : NULL;
    struct asking *a;
    uint8_t body[LEND_HEAD + STORE_KEY_MAX];
    struct call_options o = {.kind = PEER_LEND,
                             .db = (uint8_t)s->db,
                             .max_wait_ms = (uint32_t)option_live(w->exec.options, cluster_lease_ms),
                             .done = on_answer};

    if (!link_is_up(l) || (a = malloc(sizeof *a)) == NULL)
        return;
    *a = (struct asking){.worker = w};
    clock_sample_now(&a->answer.sent);
    a->answer.ticket = borrowed_ask(b, key, max_copies(w), heat == HEAT_HOT, &a->answer.renews);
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

    if (!borrowed_may_have(w->server->borrowed, key, max_copies(w))) /* as for most keys */
        return 0;
    if (n->next == NULL) {
        clock_sample_now(&n->now);
        n->next = e;
    }
    return borrowed_ticket(w->server->borrowed, key, max_copies(w), &n->now);
}

struct slice near_find(struct exec *x, const struct entry *e, const struct key *key, uint16_t holder,
                       struct near_read *read)
{
    struct worker *w = x->worker;
    const struct session *s = x->session;
    uint64_t mark = mark_of(*key), ticket;
    struct slice reply = {0};
    enum heat heat;

    if (max_copies(w) == 0 || !lasts(s, e->command, &e->request) || near_of(w) == NULL)
        return reply;
    heat = is_counted(w, 1) ? count_read(w, mark) : HEAT_COLD;
    if ((ticket = ticket_of(w, e, mark)) != 0 && identify(w, s, e->command, &e->request, &read->id)) {
        read->ticket = ticket;
        reply = answers_find(w->links->near->answers, read->id, ticket);
    }
    if (ticket == 0 ? wants_loan(w, mark, heat)
                    : reply.data != NULL && borrowed_ends_soon(w->server->borrowed, ticket))
        ask_for(w, s, holder, key_slice(key), mark, heat);
    return reply;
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

/* The key's node never sees these reads, and dashboards compute the hit ratio from the usual counters. */
static void count_near_hits(struct exec *x, const struct command *c, const struct request *rq, uint32_t keys)
{
    if (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_HOT_KEYS)
        hot_keys_copy_read(x, c, rq);
    counter_add(x->counters, near_hits, keys);
    if (!(x->session->modes & SESSION_NO_TOUCH))
        count_hits(x, keys);
    if (x->session->dialect == DIALECT_MEMCACHE) {
        counter_add(x->counters, mc_cmd_get, keys);
        counter_add(x->counters, mc_get_hits, keys);
    }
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
    count_near_hits(x, e->command, &e->request, 1);
    if (x->session->dialect == DIALECT_RESP)
        stats_count(&stats_of(x->worker->stats, e->command)->calls);
    return true;
}

/* ---- multi-gets ---- */

/* The keys that one node has of a multi-get. Each one shares its copy with a read of only this key. */
struct part {
    struct exec *x;
    const struct command *single; /* the command of such a read */
    size_t end_len;               /* of the line that ends a reply */
    uint32_t len;
    struct part_key {
        struct slice name;
        uint64_t mark, ticket;
        enum heat heat;
    } keys[PART_KEYS_MAX];
};

static void read_part(struct part *p, struct exec *x, const struct command *c, const struct request *rq)
{
    CHECK(rq->argc - 1 <= PART_KEYS_MAX);
    p->x = x;
    p->single = c;
    p->end_len = c->asks == ASK_HOLDERS_HITS ? strlen(MEMCACHE_END) : 0;
    p->len = rq->argc - 1;
    if (c->asks == ASK_HOLDERS_LIST)
        p->single = command_find(slice_of("get"));
    for (uint32_t i = 0; i < p->len; i++) {
        struct slice name = rq->argv[i + 1];

        p->keys[i] = (struct part_key){.name = name, .mark = mark_of(store_key_in(x->store, x->db, name))};
    }
}

static bool identify_key(const struct part *p, const struct part_key *key, struct answer_id *id)
{
    struct slice words[] = {{0}, key->name};

    return identify(p->x->worker, p->x->session, p->single, &(struct request){.argv = words, .argc = 2}, id);
}

/* Counts the reads if `counts` is set. Returns false if some key is neither borrowed nor worth a loan. */
static bool count_part(struct part *p, bool counts)
{
    const struct worker *w = p->x->worker;
    bool is_worth = true;

    for (struct part_key *k = p->keys; k < p->keys + p->len; k++) {
        k->heat = counts ? count_read(w, k->mark) : HEAT_COLD;
        is_worth = is_worth && k->name.len <= REQUEST_MAX &&
                   (k->heat != HEAT_COLD || borrowed_may_have(w->server->borrowed, k->mark, max_copies(w)));
    }
    return is_worth;
}

/* Looks up the tickets. Returns their sum, or 0 if a key has none. A key's next ticket is always higher, so
 * if two calls return the same sum, no key has changed in between. */
static uint64_t find_tickets(struct part *p)
{
    const struct worker *w = p->x->worker;
    struct clock_sample now;
    uint64_t sum = 0;
    bool has_all = true;

    clock_sample_now(&now);
    for (struct part_key *k = p->keys; k < p->keys + p->len; k++) {
        k->ticket = borrowed_ticket(w->server->borrowed, k->mark, max_copies(w), &now);
        has_all &= k->ticket != 0;
        sum += k->ticket;
    }
    return has_all ? sum : 0;
}

/* Returns false if a key has no copy. */
static bool join_copies(const struct part *p, struct out *out)
{
    out_clear(out, ANSWERS_LONGEST);
    if (p->end_len == 0)
        out_commit(out, resp_put_array(out_room(out, RESP_HEADER_MAX), p->len));
    for (const struct part_key *k = p->keys; k < p->keys + p->len; k++) {
        struct slice copy = {0};
        struct answer_id id;

        if (identify_key(p, k, &id))
            copy = answers_find(p->x->worker->links->near->answers, id, k->ticket);
        if (copy.len <= p->end_len)
            return false;
        out_append(out, copy.data, copy.len - p->end_len);
    }
    out_append(out, MEMCACHE_END, p->end_len);
    return !out->failed;
}

/* Asks for the loans that are missing, but only if it may ask for all of them. */
static void borrow_part(const struct part *p, uint16_t holder)
{
    for (const struct part_key *k = p->keys; k < p->keys + p->len; k++) {
        if (k->ticket == 0 && !wants_loan(p->x->worker, k->mark, k->heat))
            return;
    }
    for (const struct part_key *k = p->keys; k < p->keys + p->len; k++) {
        if (k->ticket == 0)
            ask_for(p->x->worker, p->x->session, holder, k->name, k->mark, k->heat);
    }
}

static void renew_part(const struct part *p, uint16_t holder)
{
    for (const struct part_key *k = p->keys; k < p->keys + p->len; k++) {
        if (borrowed_ends_soon(p->x->server->borrowed, k->ticket))
            ask_for(p->x->worker, p->x->session, holder, k->name, k->mark, k->heat);
    }
}

/* MONITOR shows a part where it is executed. */
static bool may_use_copies(const struct exec *x, const struct command *c, const struct request *rq)
{
    return (c->asks == ASK_HOLDERS_LIST || c->asks == ASK_HOLDERS_HITS) && x->asked == NULL && rq->argc > 1 &&
           rq->argc - 1 <= PART_KEYS_MAX && max_copies(x->worker) > 0 && lasts(x->session, c, rq) &&
           !(atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_MONITORED);
}

struct slice near_find_part(struct exec *x, const struct command *c, const struct request *rq,
                            uint16_t holder, uint64_t *tickets)
{
    static const struct slice none;
    struct worker *w = x->worker;
    struct near *n;
    struct part p;
    bool counts;

    *tickets = 0;
    if (!may_use_copies(x, c, rq) || (n = near_of(w)) == NULL)
        return none;
    if (!(counts = is_counted(w, rq->argc - 1)) &&
        !borrowed_may_have(x->server->borrowed, mark_of(store_key_in(x->store, x->db, rq->argv[1])),
                           max_copies(w)))
        return none;
    read_part(&p, x, c, rq);
    if (!count_part(&p, counts))
        return none;
    if ((*tickets = find_tickets(&p)) == 0)
        borrow_part(&p, holder);
    /* The second look shows that all loans were running at the same moment. */
    if (*tickets == 0 || !join_copies(&p, &n->reply) || find_tickets(&p) != *tickets)
        return none;
    renew_part(&p, holder);
    count_near_hits(x, c, rq, p.len);
    *tickets = 0;
    return (struct slice){n->reply.data, n->reply.len};
}

uint64_t near_tickets(struct exec *x, const struct command *c, const struct request *rq)
{
    struct worker *w = x->worker;
    struct clock_sample now;
    uint64_t sum = 0, ticket;

    if (!may_use_copies(x, c, rq))
        return 0;
    for (uint32_t i = 1; i < rq->argc; i++) {
        uint64_t mark = mark_of(store_key_in(x->store, x->db, rq->argv[i]));

        if (routes_holder(w->routes.routes, slot_of_key(rq->argv[i])) == ROUTE_HERE)
            continue;
        if (!borrowed_may_have(w->server->borrowed, mark, max_copies(w)))
            return 0;
        if (sum == 0)
            clock_sample_now(&now);
        if ((ticket = borrowed_ticket(w->server->borrowed, mark, max_copies(w), &now)) == 0)
            return 0;
        sum += ticket;
    }
    return sum;
}

/* Cuts the reply for this key off that for its part. Returns false if it has none. */
static bool cut_for_key(const struct part *p, const struct part_key *key, struct slice *left,
                        struct slice *one)
{
    struct slice name;

    return p->end_len == 0 ? cut_reply(left, one)
                           : cut_value(left, &name, one) && slice_equals(name, key->name);
}

void near_part_answered(struct exec *x, const struct command *c, const struct request *rq, uint64_t tickets,
                        struct slice reply)
{
    struct near *n = x->worker->links->near;
    struct answer_id id;
    struct slice one;
    struct part p;
    size_t count;

    read_part(&p, x, c, rq);
    if (find_tickets(&p) != tickets || (p.end_len == 0 && (!cut_array(&reply, &count) || count != p.len)))
        return;
    for (const struct part_key *k = p.keys; k < p.keys + p.len && cut_for_key(&p, k, &reply, &one); k++) {
        if (!is_value(one) || one.len > ANSWERS_LONGEST || !identify_key(&p, k, &id))
            continue;
        out_clear(&n->reply, ANSWERS_LONGEST);
        out_append(&n->reply, one.data, one.len);
        out_append(&n->reply, MEMCACHE_END, p.end_len);
        if (!n->reply.failed)
            answers_keep(n->answers, id, k->ticket, (struct slice){n->reply.data, n->reply.len});
    }
}

/* ---- loans that are called in ---- */

enum peer_status near_returns(struct worker *w, const struct node_question *q, struct out *out)
{
    uint64_t ticket;

    (void)out;
    if (!lend_read_ticket(q->body, &ticket))
        return PEER_NOT_MINE;
    borrowed_return(w->server->borrowed, ticket);
    return PEER_OK;
}
