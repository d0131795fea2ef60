#include "server/request/round_inside.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/command/memcache/memcache.h"
#include "server/command/users/permit.h"
#include "server/core/hooks.h"
#include "server/herd/protect.h"
#include "server/net/overload.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/push/push.h"
#include "server/request/parse.h"
#include "server/request/stages.h"

enum { GROWTH = 4 /* of the queue and the steps, which begin with room for one batch */ };

/* Properties of all requests with the same command and the same number of words. Most pipelines consist of
 * them. */
struct kind {
    uint32_t flags;
    bool again;  /* the next such request is like this one, and its key is e->key */
    bool quick;  /* this node may execute them before their turn */
    bool blocks; /* they may wait for an element, unlike GETLEASE (WRITES_TIME), which waits like GET */
};

bool round_has_entry(struct exec *x, const struct entry *e)
{
    const struct batch *b = x->worker->batch;

    return e < b->entries + b->len ||
           (b->status == PARSE_DONE && overload_is_far(x->server, 0) && batch_extend(x->worker));
}

bool round_may_take(const struct exec *x, const struct entry *e)
{
    return e->status == PARSE_DONE && e->command != NULL &&
           command_arity_ok(e->command->arity, e->request.argc) &&
           (!(x->session->modes & SESSION_LIMITED) || permit_at_once(x, e->command, &e->request) ||
            permit_quietly(x, e->command, &e->request));
}

bool round_find_reach(struct round *r, struct entry *e)
{
    return (r->reach = round_choose_reach(r, e)) != WAITS_FOR_LOCKS;
}

/* ---- steps and places ---- */

static bool grow_steps(struct round *r)
{
    unsigned cap = r->steps_cap > 0 ? GROWTH * r->steps_cap : 2 * BATCH;
    struct step *steps = cap <= ROUND_KEYS ? realloc(r->steps, cap * sizeof *steps) : NULL;

    if (steps == NULL)
        return false;
    if (r->steps_cap == 0)
        memset(r->buckets, 0, sizeof r->buckets);
    r->steps = steps;
    r->steps_cap = cap;
    return true;
}

/* Returns the latest step with this key in a chain, or NULL. */
static inline struct step *find_step(const struct round *r, uint16_t chain, uint64_t hash)
{
    while (chain != 0 && r->steps[chain - 1].hash != hash)
        chain = r->steps[chain - 1].chain;
    return chain != 0 ? &r->steps[chain - 1] : NULL;
}

/* A trim may also come before the push to its key, as in a sliding window. */
static void stop_awaiting_limits(const struct round *r, struct step *last)
{
    for (struct step *s = last; s != NULL && !s->is_pushed_to; s = find_step(r, s->chain, s->hash))
        s->is_open_write &= !s->limits_key;
}

bool round_add_step(struct round *r, const struct command *c, uint32_t flags, uint64_t hash, uint16_t node,
                    const struct forward **before)
{
    struct session *s = r->x->session;
    struct step step = {
        .hash = hash, .node = node, .place = STEP_NO_PLACE, .limits_key = command_limits_key(c)};
    uint16_t *bucket = &r->buckets[hash % ROUND_BUCKETS];
    struct step *last;

    if (r->reach == REACHES_ONE_NODE && r->steps_len > 0 && node != r->steps[0].node)
        return false;
    if (node == ROUTE_NOBODY || (r->steps_len == r->steps_cap && !grow_steps(r)))
        return false;
    /* Another worker may have moved the key to the joint node or back. */
    if ((last = find_step(r, *bucket, hash)) != NULL && last->node != node)
        return false;
    if (last != NULL && last->place != STEP_NO_PLACE && round_place(r, last->place)->ask != r->own)
        *before = round_place(r, last->place);
    if (c->pushes) {
        s->pushed_key = (uint32_t)hash; /* its trim may be in the next round */
        stop_awaiting_limits(r, last);
    }
    step.is_pushed_to = s->pushed_key == (uint32_t)hash || (last != NULL && last->is_pushed_to);
    step.is_open_write = (flags & CMD_WRITE) && !c->pushes && !(step.limits_key && step.is_pushed_to);
    step.chain = *bucket;
    r->steps[r->steps_len++] = step;
    *bucket = (uint16_t)(r->steps_end = r->steps_len);
    return true;
}

struct forward *round_add(struct round *r, const struct entry *e, struct ask *ask, uint16_t node)
{
    struct session *s = r->x->session;
    unsigned cap = s->queue != NULL ? s->queue->cap : 0;
    struct forward *f;

    if (ask == NULL)
        return NULL;
    if ((cap == 0 || s->queue->len == cap) &&
        !queue_grow(r->x, cap > 0 ? GROWTH * cap : r->x->worker->batch->len)) {
        ask_release(ask);
        return NULL;
    }
    for (unsigned i = r->steps_at; i < r->steps_end; i++) {
        if (r->steps[i].node == node)
            r->steps[i].place = (uint16_t)s->queue->len;
    }
    f = queue_set(s, &s->queue->of[s->queue->len++], e, ask);
    f->steps_at = (uint16_t)r->steps_at;
    f->steps_end = (uint16_t)r->steps_end;
    return f;
}

/* Like round_add(), with an ask that is never sent. It is created with the node `label` when it is needed. */
static struct forward *add_shared(struct round *r, const struct entry *e, uint16_t node, struct ask **shared,
                                  uint16_t label)
{
    struct forward *f;

    if (*shared != NULL)
        (*shared)->users++;
    if ((f = round_add(r, e, *shared != NULL ? *shared : queue_ask(r->x), node)) == NULL)
        return NULL;
    *shared = f->ask;
    f->ask->node = label;
    f->nth = f->ask->users;
    return f;
}

/* Returns true if the target would execute its next request only after this step. */
static bool precedes(const struct round *r, const struct step *s, const struct target *t, bool bundled)
{
    const struct forward *f;

    if (t == NULL || s->node != t->node || s->place == STEP_NO_PLACE ||
        (f = round_place(r, s->place))->is_deferred)
        return false;
    return t->keeps_order || s->hash == r->steps[r->steps_at].hash || (bundled && f->ask == t->bundle);
}

bool round_overtakes_write(struct round *r, const struct target *t, bool bundled)
{
    while (r->first_open < r->steps_at && !r->steps[r->first_open].is_open_write)
        r->first_open++;
    for (unsigned i = r->steps_at; i-- > r->first_open;) {
        if (r->steps[i].is_open_write && !precedes(r, &r->steps[i], t, bundled))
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

/* Keeps the reply that begins at this mark. If that is not possible, removes it and returns NULL. The request
 * is then executed again. */
static struct forward *end_own(struct round *r, const struct entry *e, uint16_t node, size_t at, size_t pins,
                               bool answered)
{
    struct out *out = r->x->out;
    struct forward *f = NULL;

    if (answered && out->pins_len == pins && !out->failed &&
        (f = add_shared(r, e, node, &r->own, ROUTE_HERE)) != NULL)
        peer_put_result(out->data + at, PEER_OK, out->len - at - PEER_RESULT_HEAD);
    else
        out_cut(out, at, pins);
    return f;
}

static bool has_room_for_own(const struct round *r)
{
    return r->x->out->len - r->mark < EXEC_TURN_BYTES;
}

/* A client must not get the lease of a key with a rule while it waits for earlier keys, because other clients
 * would wait for it. And if the reply is large, the request is executed again, so a lease would be lost. */
static bool may_get_lease(struct exec *x, const struct entry *e, uint32_t flags)
{
    bool asks_for_it = (flags & CMD_SHOWS) && e->command->writes == WRITES_TIME;
    struct store_peek found;

    if (!asks_for_it && !protect_on(x))
        return false;
    if (flags & CMD_WRITE)
        return asks_for_it || protect_has_rule(x, key_slice(&e->key));
    if (x->declares && !gate_declare_too(x->server->gate, x->worker->index, e->key.hash))
        return true;
    if (store_look(x->store, x->local, &e->key, x->now, false, &found) != PEEK_MISS)
        return found.len > BUNDLED_BYTES || (found.state != ITEM_LIVE && !state_is_typed(found.state));
    return found.herded || (protect_on(x) && protect_has_rule(x, key_slice(&e->key)));
}

/* Executes a request for this node. Returns false if it is left for its turn. */
static bool run_here(struct round *r, struct entry *e, const struct kind *kind)
{
    struct exec *x = r->x;
    size_t pins = x->out->pins_len, at;

    if (!kind->quick || x->turn_bytes == 0 || !has_room_for_own(r) || may_get_lease(x, e, kind->flags) ||
        (x->session->binary && !binary_is_well_formed(&e->request)) ||
        (e->command->pushes && round_overtakes_write(r, NULL, false)))
        return false;
    at = begin_own(x->out);
    x->first_key = e->key;
    x->backing = NULL;
    if (end_own(r, e, ROUTE_HERE, at, pins, stages_run_at_once(x, e, r->modes)) == NULL)
        return false;
    r->steps[r->steps_at].is_open_write = false;
    if (r->reach == REACHES_SPAN)
        locking_note_ran_ahead(x->session, e);
    return true;
}

static bool give_copy(struct round *r, const struct entry *e, uint16_t node, struct slice copy,
                      const struct near_read *read)
{
    struct exec *x = r->x;
    size_t at = begin_own(x->out);

    return end_own(r, e, node, at, x->out->pins_len, has_room_for_own(r) && near_give(x, e, copy, read)) !=
           NULL;
}

bool round_copy_part(struct round *r, const struct entry *e, uint16_t node, const struct request *part,
                     uint64_t *tickets)
{
    struct exec *x = r->x;
    struct slice reply;
    struct forward *f;
    size_t at;

    if (!has_room_for_own(r) || (reply = near_find_part(x, e->command, part, node, tickets)).data == NULL)
        return false;
    at = begin_own(x->out);
    out_append(x->out, reply.data, reply.len);
    if ((f = end_own(r, e, node, at, x->out->pins_len, true)) != NULL)
        f->kind = FORWARD_PART;
    return f != NULL;
}

/* ---- requests for other nodes ---- */

/* Returns true if a node of rule 6 would notice that it has not executed this request, and would then leave
 * out a later one for the same key. Before the first handshake, it is unknown whether that rule applies. */
static bool may_be_followed(const struct forward *f)
{
    return f->nth == 0 && f->ask->state == ASK_SENT && f->ask->call->link != NULL && f->ask->call->link->met;
}

/* The joint node would leave such a request out of a bundle. */
static bool is_guest_of(const struct exec *x, const struct target *t, struct entry *e)
{
    return routes_holder(x->worker->routes.routes, entry_slot(e)) != t->node;
}

/* Sends the current request, or adds it to a bundle. `before` is what round_add_step() has found. Returns
 * false if no further request may be sent. */
static bool send(struct round *r, struct target *t, struct entry *e, const struct key *key,
                 const struct kind *kind, const struct near_read *read, const struct forward *before)
{
    struct exec *x = r->x;
    bool follows = before != NULL && !t->keeps_order, may_go = true;
    bool bundled = round_fits_bundle(x, t, e) && (!follows || before->ask == t->bundle) &&
                   !(t->keeps_order && is_guest_of(x, t, e));
    struct forward_extras *extras = NULL;
    struct forward *f;

    if (follows && before->ask != t->bundle && !may_be_followed(before))
        return false;
    if (!bundled || read->ticket != 0 || protect_on(x))
        extras = forward_prepare(x, e, key, read);
    bundled = bundled && round_bundle_extras(x, t, e, extras);
    if (!bundled && !t->keeps_order) {
        round_flush(r, t);
        may_go = (!follows || may_be_followed(before)) &&
                 !(e->command->pushes && round_overtakes_write(r, t, false));
    }
    if (!may_go || (f = round_add(r, e, round_ask(r, t, bundled, kind->flags), t->node)) == NULL) {
        if (extras != NULL && extras->has_miss)
            remote_miss_end(x->worker, x->session, &extras->miss, extras->reads, (struct slice){0});
        free(extras);
        return false;
    }
    f->extras = extras;
    f->writes = kind->flags & CMD_WRITE;
    if (bundled)
        round_bundle(r, t, f, e, &e->request);
    else
        round_send_request(r, t, f, e, key, follows ? PEER_FOLLOWS : 0);
    return !t->is_closed && !kind->blocks;
}

/* Reserves a place in the queue for the current request. Returns false if the round has to end before it. */
static bool defer(struct round *r, const struct target *t, const struct entry *e, const struct kind *kind)
{
    struct forward *f;

    CHECK(r->x->session->queue != NULL); /* the first request of a round has nothing to wait for */
    /* Each write that is left for its turn costs the pushes behind it a round trip. A new round executes
     * them. */
    if (r->could_run && r->has_left_write && e - r->first >= BATCH)
        return false;
    if ((kind->flags & CMD_BLOCKING) || !(t->keeps_order || round_fits_bundle(r->x, t, e)) ||
        (f = add_shared(r, e, t->node, &r->deferred, ROUTE_NOBODY)) == NULL)
        return false;
    f->is_deferred = true;
    f->writes = kind->flags & CMD_WRITE;
    return true;
}

/* ---- the round ---- */

/* Returns the key of a request that has one, and may be handled before its turn. Otherwise, it has no data.
 */
static inline struct key examine(struct exec *x, const struct entry *e, struct kind *kind, uint8_t *room)
{
    const struct command *c = e->command;
    struct key key;
    bool is_first_key;

    if (kind->again && e->repeats && e->key.data != NULL)
        return e->key;
    kind->again = false;
    if ((c->flags & CMD_EXCLUSIVE) ||
        ((c->flags & CMD_MOVABLE_KEYS) && plan_needs_joint_node(x, c, &e->request)))
        return (struct key){0};
    key = entry_key(x, e, room);
    if (key.data != NULL && command_is_script(c) &&
        ((x->session->modes & SESSION_TRACKING) || !hooks.script_keeps_to_keys(x, c, &e->request)))
        return (struct key){0};
    is_first_key = key.data == e->key.data && key.db == e->key.db && key.data != NULL;
    kind->flags = command_flags(c, &e->request);
    kind->blocks = (kind->flags & CMD_BLOCKING) && c->writes != WRITES_TIME;
    /* If the reply is large, the request is executed again. */
    kind->quick = is_first_key && (kind->flags & (CMD_FAST | CMD_BRIEF)) && !(c->flags & CMD_BLOCKING) &&
                  (kind->flags & CMD_WRITE ? kind->flags & CMD_REPEATS : c->flags & CMD_LASTS);
    kind->again = is_first_key && c->flags_with == NULL && c->keys_with == NULL;
    return key;
}

/* Returns true if the round has read the current key so often that a near copy should answer the rest. Only a
 * new round can use one. This is checked once for each batch. */
static bool awaits_copy(const struct round *r, const struct entry *e)
{
    const struct step *s = &r->steps[r->steps_at];
    unsigned reads = 0;

    if ((e - r->first) % BATCH != 0 || option_live(r->x->options, near_copies) == 0)
        return false;
    while ((s = find_step(r, s->chain, s->hash)) != NULL && !s->is_open_write)
        reads++;
    return reads >= BATCH;
}

enum take_result {
    TAKEN,
    ENDS_ROUND,
    ANSWERED /* a near copy has answered the first request, so no round begins */
};

static enum take_result take_remote(struct round *r, struct entry *e, const struct key *key,
                                    const struct kind *kind, uint16_t node)
{
    struct exec *x = r->x;
    struct near_read read = {.ticket = 0};
    struct slice copy = kind->flags & CMD_LASTS ? near_find(x, e, key, node, &read) : (struct slice){0};
    const struct forward *before = NULL;
    struct target *t;

    if (copy.data != NULL && e == r->first)
        return !(r->modes & SERVER_MONITORED) && near_give(x, e, copy, &read) ? ANSWERED : ENDS_ROUND;
    if ((e == r->first && !round_find_reach(r, e)) ||
        !round_add_step(r, e->command, kind->flags, key->hash, node, &before))
        return ENDS_ROUND;
    if (r->quiet != NULL)
        quiet_read_add(x, r->quiet, key_slice(key), node);
    /* An earlier request may change the value, or see a newer one than that of the copy. */
    if (copy.data != NULL && before == NULL && r->reach != REACHES_ONE_NODE &&
        give_copy(r, e, node, copy, &read))
        return TAKEN;
    if (before != NULL && (kind->flags & CMD_LASTS) && awaits_copy(r, e))
        return ENDS_ROUND;
    if ((t = round_target(r, node)) == NULL || t->is_closed ||
        (!t->keeps_order && e - r->first >= (r->reach == REACHES_ONE_NODE ? 1 : BATCH)))
        return ENDS_ROUND;
    if ((before != NULL && before->is_deferred) ||
        (e->command->pushes && round_overtakes_write(r, t, round_fits_bundle(x, t, e))))
        return defer(r, t, e, kind) ? TAKEN : ENDS_ROUND;
    return send(r, t, e, key, kind, &read, before) ? TAKEN : ENDS_ROUND;
}

/* Returns true if rule 7 ends the round before the request. */
static bool may_release_lock(const struct round *r, const struct command *c, uint32_t flags, uint64_t hash)
{
    const struct step *last;

    if (!(flags & CMD_WRITE) || c->pushes || c->trims)
        return false;
    last = find_step(r, r->buckets[hash % ROUND_BUCKETS], hash);
    return last == NULL || !(last->is_open_write || last->is_pushed_to);
}

static enum take_result take_one_key(struct round *r, struct entry *e, const struct key *key,
                                     const struct kind *kind)
{
    uint16_t node = round_holder(r->x, e, key);
    const struct forward *before = NULL;

    r->has_script |= command_is_script(e->command);
    if (node == ROUTE_NOBODY || (r->has_script && r->has_several) ||
        (r->several_write && may_release_lock(r, e->command, kind->flags, key->hash)))
        return ENDS_ROUND;
    if (node != ROUTE_HERE)
        return take_remote(r, e, key, kind, node);
    if (e == r->first || !round_add_step(r, e->command, kind->flags, key->hash, node, &before))
        return ENDS_ROUND;
    r->runs = r->runs && run_here(r, e, kind);
    if (r->quiet != NULL && !r->runs) { /* at its turn, it would see a later value than the reads behind it */
        quiet_read_falls_short(r->quiet);
        return ENDS_ROUND;
    }
    if (r->quiet != NULL)
        quiet_read_add(r->x, r->quiet, key_slice(key), ROUTE_HERE);
    r->has_left_write |= r->steps[r->steps_at].is_open_write;
    return kind->blocks ? ENDS_ROUND : TAKEN;
}

static bool is_in_reach(const struct round *r, const struct entry *e)
{
    const struct session *s = r->x->session;

    if (r->quiet != NULL)
        return round_may_repeat(r->x, e) || (e->command->flags & CMD_PASSABLE);
    return s->locking == NULL || queue_place(s, e->end) <= locking_ends(s);
}

static enum take_result look_through(struct round *r, struct entry *e)
{
    uint8_t room[COMMAND_KEY_ROOM];
    struct kind kind = {.again = false};
    enum take_result taken = TAKEN;

    for (; taken == TAKEN && round_has_entry(r->x, e) && round_may_take(r->x, e) && is_in_reach(r, e); e++) {
        struct key key = examine(r->x, e, &kind, room);

        r->steps_at = r->steps_end = r->steps_len;
        if (key.data != NULL)
            taken = take_one_key(r, e, &key, &kind);
        else if (e != r->first && (e->command->flags & CMD_PASSABLE))
            r->runs = false;
        else if (r->quiet != NULL || (e = round_take_several(r, e)) == NULL)
            break;
    }
    return taken;
}

/* Returns true if a near copy has answered the request, or if it waits for locks. */
static bool __attribute__((noinline)) begin_round(struct exec *x, struct entry *e, unsigned modes)
{
    struct session *s = x->session;
    const struct key first_key = x->first_key;
    const char *doing = session_does(s);
    struct round r;

    round_init(&r, x, e);
    r.modes = modes;
    r.mark = out_mark(x->out);
    r.runs = r.could_run = modes == SERVER_CLUSTER && x->server->standby == NULL && s->outcome == PARK_FRESH;
    if (look_through(&r, e) == ANSWERED || r.reach == WAITS_FOR_LOCKS)
        return true;
    round_end_sending(&r);
    if (s->queue != NULL)
        queue_keep_steps(s, r.steps, r.steps_len, r.steps_cap);
    else
        free(r.steps);
    if (r.own != NULL) {
        if (x->out->failed || !ask_answer(r.own, (struct slice){x->out->data + r.mark, x->out->len - r.mark}))
            r.own->end = CALL_LOST;
        out_rollback(x->out, r.mark);
    }
    if (r.quiet != NULL && s->queue != NULL) {
        (void)quiet_read_check_own(s->queue->quiet = r.quiet);
        quiet_read_ask(x, r.quiet);
    } else {
        quiet_read_end(&r.quiet);
    }
    x->first_key = first_key;
    session_doing(s, doing);
    return false;
}

/* CLIENT CACHING and CLIENT REPLY SKIP only apply to the next request. */
static bool session_allows_round(const struct exec *x)
{
    const struct session *s = x->session;

    return (s->replies == REPLY_ON || s->replies == REPLY_OFF) &&
           queue_is_open(x, SESSION_TRACKING | (s->resp == 3 ? SESSION_SUBSCRIBED : 0), 0) &&
           !((s->modes & SESSION_TRACKING) && s->push->tracking.caching);
}

bool round_run(struct exec *x, struct entry *e, unsigned modes)
{
    const struct session *s = x->session;

    /* A request that has waited for an element (HOLDS_POP) may have got it already. If its key has left this
     * node since then, another node would take a second element, which no client would get. */
    if (x->asked != NULL || !session_allows_round(x) ||
        routes_all_here(x->server, x->worker->routes.routes) ||
        (s->holding & (HOLDS_GATHER | HOLDS_JOINT | HOLDS_POP | HOLDS_LOCK_TURN)) || locking_is_for_one(s) ||
        session_waits_no_more(s) || !round_has_entry(x, e + 1))
        return false;
    return begin_round(x, e, modes) || (s->queue != NULL && round_continue(x, e));
}
