#include "server/request/round.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/command/users/permit.h"
#include "server/herd/places.h"
#include "server/herd/protect.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/ask/protection_news.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/link/link.h"
#include "server/request/stages.h"

enum { BUNDLED_BYTES = 4096 /* a longer request is sent by itself, because the store may keep its memory */ };

/* A request that the round has examined. */
struct step {
    uint64_t hash;           /* of its key */
    uint16_t node;           /* that served the key at this moment */
    bool is_open_write;      /* it is a write that pushes wait for, and may not have been executed yet */
    bool limits_key;         /* it is a trim, or changes a TTL */
    bool is_pushed_to;       /* its key is that of a push */
    struct forward *forward; /* NULL unless the request is for another node and has no reply yet */
};

struct round {
    struct exec *x;
    unsigned modes;
    const struct entry *end;            /* of the batch */
    const struct entry *entries[BATCH]; /* for each place of the queue */
    struct ask *bundles[BATCH];         /* that are not sent yet */
    unsigned bundles_len;
    struct step steps[BATCH];
    unsigned steps_len;
    uint64_t hashes; /* a bit for the hash of each step, so that most keys need no search */
    unsigned sent;   /* the requests before this place of the queue are under way */
    /* The replies that this node has written are behind this mark of the output, in the form of an answer to
     * a bundle. `own` gets them in the end. */
    size_t mark;
    struct ask *own;
    struct ask *deferred; /* shared by the deferred requests */
    bool runs;            /* see rule 3 */
};

/* Properties of all requests with the same command and the same number of words. Most pipelines consist of
 * them. */
struct kind {
    uint32_t flags;
    bool again;   /* the next such request is like this one, and its key is e->key */
    bool quick;   /* they may be bundled */
    bool repeats; /* they may be executed twice */
    bool pushes;  /* see rule 4 */
    bool limits_key;
    bool blocks; /* they may wait for an element, unlike GETLEASE (WRITES_TIME), which waits like GET */
};

/* Adds a request to the queue, as the last user of the ask. Returns NULL if memory is short. */
static inline struct forward *add(struct round *r, const struct entry *e, struct ask *ask)
{
    struct session *s = r->x->session;
    struct forward *f;

    if (ask == NULL || (s->queue == NULL && !queue_begin(r->x, (unsigned)(r->end - e))))
        return NULL;
    CHECK(s->queue->len < s->queue->cap);
    r->entries[s->queue->len] = e;
    f = queue_set(s, &s->queue->of[s->queue->len++], e, ask);
    f->nth = ask->users;
    return f;
}

/* Returns the latest request of the round with this key, or NULL. */
static inline const struct step *last_with_key(const struct round *r, const struct key *key)
{
    for (unsigned i = r->hashes >> key->hash % 64 & 1 ? r->steps_len : 0; i-- > 0;) {
        if (r->steps[i].hash == key->hash)
            return &r->steps[i];
    }
    return NULL;
}

/* A trim may also come before the push to its key, as in a sliding window. */
static void stop_awaiting_limits(struct round *r, const struct key *key)
{
    for (struct step *s = r->steps; s < r->steps + r->steps_len; s++) {
        if (s->hash == key->hash && s->limits_key)
            s->is_open_write = false;
    }
}

/* `last` is what last_with_key() has returned. */
static inline void add_step(struct round *r, const struct key *key, uint16_t node, const struct kind *kind,
                            const struct step *last)
{
    struct session *s = r->x->session;
    struct step step = {.hash = key->hash, .node = node, .limits_key = kind->limits_key};

    if (kind->pushes) {
        s->pushed_key = (uint32_t)key->hash; /* its trim may be in the next round */
        if (last != NULL && !last->is_pushed_to)
            stop_awaiting_limits(r, key);
    }
    step.is_pushed_to = s->pushed_key == (uint32_t)key->hash || (last != NULL && last->is_pushed_to);
    step.is_open_write =
        (kind->flags & CMD_WRITE) && !kind->pushes && !(step.limits_key && step.is_pushed_to);
    r->steps[r->steps_len++] = step;
    r->hashes |= (uint64_t)1 << key->hash % 64;
}

/* Returns true if the request of the last step could be executed before an earlier write of another key. The
 * writes in `bundle` do not count; it may be NULL. */
static bool may_overtake_write(const struct round *r, const struct ask *bundle)
{
    const struct step *last = &r->steps[r->steps_len - 1];

    for (const struct step *s = r->steps; s < last; s++) {
        if (s->is_open_write && s->hash != last->hash && (s->forward == NULL || s->forward->ask != bundle))
            return true;
    }
    return false;
}

/* ---- replies of this node ---- */

static size_t begin_own(struct out *out)
{
    size_t at = out_mark(out);

    out_commit(out, out_room(out, PEER_RESULT_HEAD) + PEER_RESULT_HEAD);
    return at;
}

/* Keeps the reply that begins at this mark. If that is not possible, removes it and returns false. The
 * request is then executed again when it is its turn. */
static bool end_own(struct round *r, const struct entry *e, size_t at, size_t pins, bool answered)
{
    struct out *out = r->x->out;

    if (answered && out->pins_len == pins && !out->failed) {
        if (r->own != NULL)
            r->own->users++;
        else if ((r->own = queue_ask(r->x)) != NULL)
            r->own->node = ROUTE_HERE;
        if (add(r, e, r->own) != NULL) {
            peer_put_result(out->data + at, PEER_OK, out->len - at - PEER_RESULT_HEAD);
            return true;
        }
    }
    out_cut(out, at, pins);
    return false;
}

/* Executes a request for this node. Returns false if it is left for its turn. */
static bool run_here(struct round *r, struct entry *e, const struct kind *kind)
{
    struct exec *x = r->x;
    size_t pins = x->out->pins_len, at;

    /* If the reply is large, the request is executed again. `mg` may have got a lease the first time. */
    if (!kind->quick || !(kind->flags & (kind->flags & CMD_WRITE ? CMD_REPEATS : CMD_LASTS)) ||
        x->turn_bytes == 0 || ((e->command->flags & CMD_SHOWS) && e->command->writes == WRITES_TIME))
        return false;
    if (kind->pushes && may_overtake_write(r, NULL))
        return false;
    at = begin_own(x->out);
    x->first_key = e->key;
    x->backing = NULL;
    if (!end_own(r, e, at, pins, stages_run_at_once(x, e, r->modes)))
        return false;
    r->steps[r->steps_len - 1].is_open_write = false;
    return true;
}

static bool give_copy(struct round *r, const struct entry *e, struct slice copy, const struct near_read *read)
{
    struct exec *x = r->x;
    size_t at = begin_own(x->out);

    return end_own(r, e, at, x->out->pins_len, near_give(x, e, copy, read));
}

/* ---- requests for other nodes ---- */

static void send_bundle(struct round *r, struct ask *bundle)
{
    struct queue *q = r->x->session->queue;
    const struct request *requests[BATCH];
    struct call_options o = ask_options(r->x, bundle, PEER_BUNDLE);
    unsigned n = 0, last = 0;
    bool writes = false, is_patient = false;

    _Static_assert((int)BATCH <= (int)PEER_BUNDLE_MOST, "a node takes and remembers no more requests");
    for (unsigned i = r->sent; n < bundle->users; i++) {
        if (q->of[i].ask == bundle) {
            requests[n++] = &r->entries[last = i]->request;
            r->x->session->forwarded_lease |= r->entries[i]->command->leases;
            writes |= q->of[i].writes;
            if (q->of[i].writes && !is_patient)
                is_patient = outage_max_wait_of(r->x, r->entries[i], &r->entries[i]->key) == MAX_WAIT_FULL;
        }
    }
    CHECK(last < q->len);
    if (n > 1) {
        if (!is_patient) /* a read of a kept key is sent again, and goes on waiting */
            outage_limit_call(r->x, bundle, bundle->node, writes, bundle->deadline, &o);
        ask_sent(r->x, bundle, bundle->node, call_bundle(r->x->worker, bundle->node, requests, n, &o));
        return;
    }
    q->of[last].nth = 0; /* by itself, the request may also wait at the other node */
    forward_send(r->x, &q->of[last], r->entries[last], &r->entries[last]->key, 0);
}

static void send_bundles(struct round *r)
{
    for (unsigned i = 0; i < r->bundles_len; i++)
        send_bundle(r, r->bundles[i]);
    r->bundles_len = 0;
    r->sent = r->x->session->queue->len;
}

static struct ask *bundle_for(const struct round *r, uint16_t node)
{
    for (unsigned i = 0; i < r->bundles_len; i++) {
        if (r->bundles[i]->node == node)
            return r->bundles[i];
    }
    return NULL;
}

static bool takes_bundles(const struct exec *x, uint16_t node)
{
    return link_knows(links_to(x->worker->links, node),
                      x->session->dialect == DIALECT_RESP ? PEER_KNOWS_BUNDLES : PEER_KNOWS_TEXT_BUNDLES);
}

static bool fits_bundle(const struct exec *x, const struct entry *e, const struct kind *kind)
{
    return kind->quick && (x->session->modes & ~(unsigned)SESSION_LIMITED) == 0 &&
           e->end - e->begin <= BUNDLED_BYTES;
}

static bool is_sent(const struct round *r, const struct forward *f)
{
    return f < &r->x->session->queue->of[r->sent];
}

/* Returns true if the other node would notice that it has not executed this request, and would then leave out
 * a later one for the same key (rule 2). */
static bool may_be_followed(const struct forward *f)
{
    return f->nth == 0 && f->ask->state == ASK_SENT && link_knows(f->ask->call->link, PEER_KNOWS_FOLLOWS);
}

/* Returns false if the request is only sent when it is its turn. */
static bool send_alone(struct round *r, struct forward *f, const struct entry *e, const struct key *key,
                       const struct forward *before)
{
    f->nth = 0;
    send_bundles(r); /* the node gets the requests in their order */
    if ((before == NULL || may_be_followed(before)) && !(e->command->pushes && may_overtake_write(r, NULL)))
        forward_send(r->x, f, e, key, before != NULL ? PEER_FOLLOWS : 0);
    return f->ask->state == ASK_SENT;
}

/* Sends the request of the last step, or adds it to a bundle. `before` is the previous request for the same
 * key that has no reply yet, or NULL. Returns false if no further request may be sent. */
static bool send(struct round *r, const struct entry *e, const struct key *key, const struct kind *kind,
                 const struct near_read *read, struct forward *before)
{
    struct exec *x = r->x;
    struct step *step = &r->steps[r->steps_len - 1];
    uint16_t node = step->node;
    struct ask *a = bundle_for(r, node);
    struct forward_notes *notes = NULL;
    bool follows = before != NULL && is_sent(r, before), bundled;
    struct forward *f;

    /* If one of the requests took a detour, their order could change. */
    if ((follows && !may_be_followed(before)) || (a == NULL && detour_to(x->worker, node, 0) != node))
        return false;
    if (!kind->quick || read->ticket != 0 || protect_on(x))
        notes = forward_prepare(x, e, key, read);
    bundled = fits_bundle(x, e, kind) && !follows && (notes == NULL || !notes->has_miss) &&
              (a != NULL || takes_bundles(x, node));
    if (bundled && a != NULL) {
        a->users++;
        a->repeats &= kind->repeats;
    } else if ((a = queue_ask(x)) != NULL) {
        a->node = node;
        a->repeats = kind->repeats;
    }
    if ((f = step->forward = add(r, e, a)) == NULL) {
        if (a != NULL)
            ask_release(a);
        free(notes);
        return false;
    }
    f->notes = notes;
    f->writes = kind->flags & CMD_WRITE;
    if (before != NULL)
        before->next_of_key = (uint8_t)(f - before);
    if (!bundled)
        return send_alone(r, f, e, key, before) && !kind->blocks;
    if (f->writes && x->server->standby != NULL)
        protection_news_note_write(x, node);
    if (a->users == 1)
        r->bundles[r->bundles_len++] = a;
    return true;
}

/* Returns true if the request of the last step has to be deferred. */
static inline bool has_to_wait(const struct round *r, const struct entry *e, const struct kind *kind,
                               const struct forward *before)
{
    uint16_t node = r->steps[r->steps_len - 1].node;

    if (before != NULL && before->is_deferred)
        return true;
    return kind->pushes && may_overtake_write(r, fits_bundle(r->x, e, kind) ? bundle_for(r, node) : NULL);
}

/* Reserves a place in the queue for the request of the last step. Returns false if the round has to end
 * before it. */
static bool defer(struct round *r, const struct entry *e, const struct kind *kind, struct forward *before)
{
    struct step *step = &r->steps[r->steps_len - 1];
    struct forward *f;

    if (!fits_bundle(r->x, e, kind))
        return false;
    CHECK(r->x->session->queue != NULL); /* the first request of a round has nothing to wait for */
    if (r->deferred != NULL)
        r->deferred->users++;
    else if ((r->deferred = queue_ask(r->x)) != NULL)
        r->deferred->node = ROUTE_NOBODY;
    if ((f = step->forward = add(r, e, r->deferred)) == NULL)
        return false;
    f->is_deferred = true;
    f->writes = kind->flags & CMD_WRITE;
    if (before != NULL)
        before->next_of_key = (uint8_t)(f - before);
    return true;
}

/* ---- the round ---- */

/* Returns the key of a request that may be handled before its turn. Otherwise, the key has no data. */
static inline struct key examine(const struct exec *x, const struct entry *e, struct kind *kind,
                                 uint8_t *room)
{
    const struct command *c = e->command;
    struct key key;

    if (kind->again && e->repeats && e->key.data != NULL)
        return e->key;
    kind->again = false;
    if (e->status != PARSE_DONE || c == NULL || !command_arity_ok(c->arity, e->request.argc) ||
        (c->flags & CMD_EXCLUSIVE) ||
        ((c->flags & CMD_MOVABLE_KEYS) && plan_needs_joint_node(x, c, &e->request)))
        return (struct key){0};
    key = entry_key(x, e, room);
    kind->flags = command_flags(c, &e->request);
    kind->blocks = (kind->flags & CMD_BLOCKING) && c->writes != WRITES_TIME;
    kind->pushes = c->pushes;
    kind->limits_key = command_limits_key(c);
    kind->repeats = forward_repeats(x, kind->flags);
    kind->quick =
        (kind->flags & (CMD_FAST | CMD_BRIEF)) && !(c->flags & CMD_BLOCKING) && key.data == e->key.data;
    kind->again = key.data == e->key.data && key.db == e->key.db && key.data != NULL &&
                  c->flags_with == NULL && c->keys_with == NULL;
    return key;
}

/* Returns true if a near copy has answered the first request, so that no round begins. */
static bool look_through(struct round *r, struct entry *e)
{
    struct exec *x = r->x;
    uint8_t room[COMMAND_KEY_ROOM];
    struct kind kind = {.again = false};

    for (const struct entry *first = e; e < r->end; e++) {
        struct key key = examine(x, e, &kind, room);
        struct near_read read = {.ticket = 0};
        struct slice copy = {0};
        uint16_t node =
            key.data != NULL ? key_holder(x->worker, &key, entry_key_slot(e, &key)) : ROUTE_NOBODY;
        const struct step *last;
        struct forward *before;

        if (e != first && key.data == NULL && e->status == PARSE_DONE && e->command != NULL &&
            (e->command->flags & CMD_PASSABLE)) {
            r->runs = false;
            continue;
        }
        if (node == ROUTE_NOBODY || (node == ROUTE_HERE && e == first))
            break;
        /* The request leaves before its turn, so it does not pass check_user. */
        if ((r->modes & SESSION_LIMITED) && !permit_at_once(x, e->command, &e->request))
            break;
        /* Another worker may have moved the key to the joint node or back. */
        if ((last = last_with_key(r, &key)) != NULL && last->node != node)
            break;
        add_step(r, &key, node, &kind, last);
        if (node == ROUTE_HERE) {
            r->runs = r->runs && run_here(r, e, &kind);
            if (kind.blocks)
                break;
            continue;
        }
        before = last != NULL ? last->forward : NULL;
        if (has_to_wait(r, e, &kind, before)) {
            if (!defer(r, e, &kind, before))
                break;
            continue;
        }
        if (kind.flags & CMD_LASTS)
            copy = near_find(x, e, &key, node, &read);
        if (copy.data != NULL && e == first)
            return !(r->modes & SERVER_MONITORED) && near_give(x, e, copy, &read);
        /* The earlier request may change the value, or see a newer one than that of the copy. */
        if ((copy.data == NULL || before != NULL || !give_copy(r, e, copy, &read)) &&
            !send(r, e, &key, &kind, &read, before))
            break;
    }
    return false;
}

bool round_run(struct exec *x, struct entry *e, unsigned modes)
{
    struct session *s = x->session;
    const struct batch *b = x->worker->batch;
    const struct routes *routes = x->worker->routes.routes;
    const struct key first_key = x->first_key;
    const char *doing = session_does(s);
    struct round r; /* without an initializer, which would clear the arrays */

    /* A request that has waited for an element (HOLDS_POP) may have got it already. If its key has left this
     * node since then, another node would take a second element, which no client would get. */
    if (x->asked != NULL || e + 1 >= b->entries + b->len || routes_all_here(x->server, routes) ||
        !queue_is_plain_if_permitted(x, 0) || (s->holding & (HOLDS_GATHER | HOLDS_JOINT | HOLDS_POP)) ||
        session_waits_no_more(s))
        return false;
    r.x = x;
    r.modes = modes;
    r.end = b->entries + b->len;
    r.bundles_len = r.steps_len = r.sent = 0;
    r.hashes = 0;
    r.mark = out_mark(x->out);
    r.own = r.deferred = NULL;
    r.runs =
        modes == SERVER_CLUSTER && x->server->standby == NULL && s->outcome == PARK_FRESH && !protect_on(x);
    if (look_through(&r, e))
        return true;
    if (s->queue != NULL)
        send_bundles(&r);
    if (r.own != NULL) {
        if (x->out->failed || !ask_answer(r.own, (struct slice){x->out->data + r.mark, x->out->len - r.mark}))
            r.own->end = CALL_LOST;
        out_rollback(x->out, r.mark);
    }
    x->first_key = first_key;
    session_doing(s, doing);
    return false;
}

/* ---- deferred requests ---- */

/* Such a request cannot be bundled; see struct forward_notes. */
static bool may_need_miss_notes(struct exec *x, const struct entry *e)
{
    return protect_on(x) && ((e->command->flags & CMD_ASKS_LATE) ||
                             misses_find(x->session, e->key.hash, places_owner(x)) != NULL);
}

/* Returns true if a deferred request can go to this node in a bundle, without passing the stages. */
static bool may_resume(struct exec *x, const struct entry *e, uint16_t node)
{
    return node < ROUTE_HERE && detour_to(x->worker, node, 0) == node && takes_bundles(x, node) &&
           !may_need_miss_notes(x, e) &&
           (!(x->session->modes & SESSION_LIMITED) || permit_at_once(x, e->command, &e->request));
}

/* Moves the deferred request of the last step into a bundle. Returns false if it has to wait longer. */
static bool resume(struct round *r, struct forward *f, const struct entry *e, const struct kind *kind)
{
    struct exec *x = r->x;
    struct step *step = &r->steps[r->steps_len - 1];
    struct ask *bundle = bundle_for(r, step->node);

    if (!may_resume(x, e, step->node) || (kind->pushes && may_overtake_write(r, bundle)))
        return false;
    if (bundle != NULL) {
        bundle->users++;
        bundle->repeats &= kind->repeats;
    } else if ((bundle = queue_ask(x)) != NULL) {
        bundle->node = step->node;
        bundle->repeats = kind->repeats;
        r->bundles[r->bundles_len++] = bundle;
    } else {
        return false;
    }
    ask_release(f->ask);
    f->ask = bundle;
    f->nth = bundle->users;
    f->is_deferred = false;
    step->forward = f;
    r->entries[f - x->session->queue->of] = e;
    if (f->writes && x->server->standby != NULL)
        protection_news_note_write(x, step->node);
    return true;
}

/* Examines the rest of the round again, up to the first request that is under way or still has to wait. */
static void resume_ready(struct round *r, struct entry *e)
{
    struct exec *x = r->x;
    struct queue *q = x->session->queue;
    uint8_t room[COMMAND_KEY_ROOM];
    struct kind kind = {.again = false};

    for (unsigned i = q->at; i < q->len && e < r->end; e++) {
        /* A request without a place in the queue was left for its turn at this node. */
        struct forward *f = q->of[i].ends == queue_place(x->session, e->end) ? &q->of[i++] : NULL;
        struct key key = examine(x, e, &kind, room);
        const struct step *last;
        uint16_t node;

        if (f != NULL && !f->is_deferred && queue_has_reply(f))
            continue;
        if ((f != NULL && !f->is_deferred) || key.data == NULL)
            break;
        node = f != NULL ? key_holder(x->worker, &key, entry_key_slot(e, &key)) : ROUTE_HERE;
        if ((last = last_with_key(r, &key)) != NULL && last->node != node)
            break;
        add_step(r, &key, node, &kind, last);
        if (f != NULL && !resume(r, f, e, &kind))
            break;
    }
}

void round_resume(struct exec *x, struct entry *e)
{
    struct session *s = x->session;
    const struct batch *b = x->worker->batch;
    struct round r = {.x = x, .end = b->entries + b->len, .sent = s->queue->at};
    uint32_t pushed_key = s->pushed_key;

    if (queue_first(s)->ends != queue_place(s, e->end))
        return;
    /* The last request of the queue leaves it, so that it can begin the next round. */
    if (s->queue->at + 1 < s->queue->len && queue_is_plain_if_permitted(x, 0) && !session_waits_no_more(s))
        resume_ready(&r, e);
    s->pushed_key = pushed_key;
    if (r.bundles_len > 0)
        send_bundles(&r);
    else
        queue_pop(s);
}
