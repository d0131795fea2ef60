/* round_several.c - lets transactions and requests with several keys join a round.
 *
 * Each node gets the same part or transaction as without a round, only earlier, so nothing is less atomic.
 * The keys of this node are left for the request's turn (round_turn.c). */
#include "server/request/round_inside.h"

#include <stdlib.h>

#include "server/command/admission/admission.h"
#include "server/command/admission/kept_writes.h"
#include "server/command/handlers.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/gather/several_nodes.h"
#include "server/nodes/remote/transaction_frame.h"

/* Adds a step for each key. Sets *follows if an earlier request for one of them has no reply yet. Returns
 * false if the round has to end before the request. */
static bool add_steps(struct round *r, const struct entry *e, bool *follows)
{
    struct exec *x = r->x;
    const struct request *rq = &e->request;
    struct key_words keys = command_keys(e->command, rq);
    uint32_t flags = command_flags(e->command, rq);
    size_t longest = x->session->dialect == DIALECT_RESP ? STORE_KEY_MAX : MEMCACHE_KEY_MAX;

    for (uint32_t k = 0, n = keys_count(keys); k < n; k++) {
        struct slice name = rq->argv[keys_word(keys, k)];
        const struct forward *before = NULL;
        const struct target *t;
        struct key key;
        uint16_t node;

        if (name.len > longest)
            return false;
        key = store_key_in(x->store, x->db, name);
        node = key_holder(x->worker, &key, slot_of_key(name));
        if (!round_add_step(r, e->command, flags, key.hash, node, &before) ||
            (before != NULL && before->is_deferred))
            return false;
        if (node == ROUTE_HERE)
            r->runs = false;
        else if ((t = round_target(r, node)) == NULL || !t->keeps_order || t->is_closed)
            return false;
        *follows |= before != NULL;
    }
    r->has_several = true;
    r->several_write |= (flags & CMD_WRITE) != 0;
    return true;
}

/* ---- parts ---- */

struct part {
    struct request request;
    uint8_t flags; /* enum peer_flags */
    bool bundled;
    struct slice words[ROUND_PART_WORDS];
};

/* `gat` and `lease-get` have arguments or leases that need the stages. */
bool round_has_parts(const struct entry *e)
{
    const struct command *c = e->command;

    return several_nodes_divide(c, &e->request) && c->first_key == 1 && c->writes != WRITES_TIME &&
           c->row_with == NULL && e->request.argc <= ROUND_PART_WORDS;
}

/* Collects the words that the current request has for this node. Returns false if they cannot be sent. Only a
 * gather can end the wait for a load in time, so a part that insists needs a bundle, which leaves it out
 * instead. */
static bool make_part(const struct round *r, const struct target *t, const struct entry *e, bool may_bundle,
                      struct part *p)
{
    const struct command *c = e->command;
    const struct slice *word = e->request.argv;
    uint32_t step = (uint32_t)c->key_step, n = 0;

    p->words[n++] = *word++;
    for (unsigned i = r->steps_at; i < r->steps_end; i++, word += step) {
        for (uint32_t k = 0; r->steps[i].node == t->node && k < step; k++)
            p->words[n++] = word[k];
    }
    p->request = (struct request){.argv = p->words, .argc = n};
    p->flags = c->asks == ASK_HOLDERS_OK ? remote_misses_flag(r->x, &p->request, 1, step) : 0;
    p->bundled = t->takes_bundles && (may_bundle || several_nodes_insists(r->x, e));
    if (p->bundled && (c->flags & CMD_WRITE)) /* see stages_run_at_once() */
        p->bundled = p->flags == 0 && peer_request_size(&p->request) <= BUNDLED_BYTES &&
                     !request_names_kept_key(r->x, c, &p->request);
    return p->bundled || !several_nodes_insists(r->x, e);
}

static void send_part(struct round *r, struct target *t, struct forward *f, const struct entry *e,
                      const struct part *p)
{
    struct exec *x = r->x;
    struct call_options o;

    f->kind = FORWARD_PART;
    f->writes = e->command->flags & CMD_WRITE;
    counter_add(x->counters, gather_calls, 1);
    if (p->bundled) {
        round_bundle(r, t, f, e, &p->request);
        return;
    }
    o = round_options(r, t, f->ask, PEER_REQUEST);
    o.flags |= p->flags;
    o.marks |= PEER_PART;
    if (!f->writes)
        outage_limit_call(x, f->ask, t->node, false, f->ask->deadline, &o);
    round_sent(r, t, f->ask, f->writes, call_begin(x->worker, t->node, &p->request, &o));
}

/* If a part cannot be sent, the round ends, and the request asks for the missing keys at its turn. */
static bool take_parts(struct round *r, const struct entry *e)
{
    bool follows = false;
    struct part p;

    if ((e->command->asks == ASK_HOLDERS_OK &&
         admission_is_too_long(r->x, &e->request, command_keys(e->command, &e->request))) ||
        !add_steps(r, e, &follows))
        return false;
    for (const struct step *s = &r->steps[r->steps_at]; s < &r->steps[r->steps_end]; s++) {
        struct target *t;
        struct forward *f;
        uint64_t tickets = 0;

        if (s->node == ROUTE_HERE || s->place != STEP_NO_PLACE)
            continue;
        t = round_target(r, s->node);
        if (!make_part(r, t, e, true, &p))
            return false;
        if (!follows && (r->reach != REACHES_ONE_NODE || e == r->first) &&
            round_copy_part(r, e, t->node, &p.request, &tickets))
            continue;
        if ((f = round_add(r, e, round_ask(r, t, p.bundled, e->command->flags), t->node)) == NULL)
            return false;
        if (tickets != 0 && (f->extras = calloc(1, sizeof *f->extras)) != NULL)
            f->extras->near.ticket = tickets;
        send_part(r, t, f, e, &p);
    }
    return r->x->session->queue != NULL;
}

/* ---- transactions ---- */

/* Returns true if the request would get the reply QUEUED, and only concerns the keys that it names. */
static bool is_plain(const struct entry *e)
{
    static const uint32_t special = CMD_NO_MULTI | CMD_NOT_QUEUED | CMD_ADMIN | CMD_PUBSUB | CMD_OF_SESSION |
                                    CMD_BLOCKING | CMD_MOVABLE_KEYS | CMD_EXCLUSIVE;
    const struct command *c = e->command;

    return !(c->flags & special) && e->key.data != NULL &&
           (c->asks == ASK_BY_KEYS || several_nodes_knows(c)) && c->family == NULL && c->row_with == NULL &&
           c->keys_with == NULL && c->refused_in_cluster == NULL && c->database_with == NULL &&
           !keys_lack_words(c, &e->request);
}

struct entry *round_find_exec(struct exec *x, struct entry *multi, uint16_t *node)
{
    struct key_place place = {0};
    size_t bytes = 0;

    for (struct entry *e = multi + 1; round_has_entry(x, e) && round_may_take(x, e); e++) {
        if (e->command->asks == ASK_BY_QUEUE) {
            *node = place.holder;
            return place.some ? e : NULL;
        }
        bytes += sizeof(struct queued) + e->request.argc * sizeof(struct slice) + (e->end - e->begin);
        if (!is_plain(e) || e - multi > option_live(x->options, client_multi_limit) ||
            bytes > option_live(x->options, client_multi_bytes_limit))
            break;
        keys_place(x, e->command, &e->request, &place);
        if (place.many_holders || place.joint_keys)
            break;
    }
    return NULL;
}

static bool would_push_too_early(struct round *r, const struct target *t, const struct entry *multi,
                                 const struct entry *exec)
{
    const struct entry *e = multi;

    while (e < exec && !e->command->pushes)
        e++;
    return e < exec && round_overtakes_write(r, t, false);
}

static void send_transaction(struct round *r, struct target *t, const struct forward *f,
                             const struct entry *multi, const struct entry *exec)
{
    struct exec *x = r->x;
    struct call_options o = round_options(r, t, f->ask, PEER_TRANSACTION);
    size_t size = 0, len = 0;
    struct call *call;
    uint8_t *body;

    for (const struct entry *e = multi + 1; e < exec; e++) {
        size = transaction_frame_add(x, NULL, size, &e->request);
        o.flags |= remote_misses_flag_request(x, e->command, &e->request, t->node);
        x->session->forwarded_lease |= e->command->leases;
    }
    call = call_room(x->worker, t->node, size, &o, &body);
    for (const struct entry *e = multi + 1; body != NULL && e < exec; e++)
        len = transaction_frame_add(x, body, len, &e->request);
    counter_add(x->counters, gather_calls, 1);
    round_sent(r, t, f->ask, true, call);
}

/* Another worker may have moved a key since round_find_exec() has looked. */
static bool add_transaction_steps(struct round *r, const struct entry *multi, const struct entry *exec,
                                  uint16_t node)
{
    bool follows = false;

    for (const struct entry *e = multi + 1; e < exec; e++) {
        if (!add_steps(r, e, &follows))
            return false;
    }
    for (unsigned i = r->steps_at; i < r->steps_end; i++) {
        if (r->steps[i].node != node)
            return false;
    }
    return true;
}

static struct entry *take_transaction(struct round *r, struct entry *multi)
{
    struct exec *x = r->x;
    struct entry *exec;
    struct forward *f;
    struct target *t;
    uint16_t node;

    if (atomic_load_explicit(&x->session->watched, memory_order_relaxed) > 0 ||
        (exec = round_find_exec(x, multi, &node)) == NULL ||
        (multi == r->first && (node == ROUTE_HERE || !round_has_entry(x, exec + 1))) ||
        !add_transaction_steps(r, multi, exec, node))
        return NULL;
    if (node == ROUTE_HERE)
        return exec;
    t = round_target(r, node);
    if (would_push_too_early(r, t, multi, exec) ||
        (f = round_add(r, exec, round_ask(r, t, false, CMD_WRITE), node)) == NULL)
        return NULL;
    f->kind = FORWARD_TRANSACTION;
    f->begins = queue_place(x->session, multi->begin);
    f->of_one_key = false;
    f->writes = true;
    send_transaction(r, t, f, multi, exec);
    return exec;
}

/* ---- both ---- */

struct entry *round_take_several(struct round *r, struct entry *e)
{
    /* In these modes, a stage may refuse the request before any node has executed a part, or has to see it.
     */
    if ((r->modes & (SERVER_STANDBY | SERVER_DISK | SERVER_ORIGINS | SERVER_MONITORED | SESSION_TRACKING)) ||
        (e == r->first && r->x->session->outcome != PARK_FRESH))
        return NULL;
    if (e->command->handler != cmd_multi && !round_has_parts(e))
        return round_take_whole(r, e) ? e : NULL;
    if (r->has_script || (e == r->first && !round_find_reach(r, e)))
        return NULL;
    if (e->command->handler == cmd_multi)
        return take_transaction(r, e);
    return take_parts(r, e) ? e : NULL;
}

bool round_resend_several(struct round *r, struct target *t, struct forward *f, struct entry *e)
{
    const struct entry *exec;
    struct part p;
    uint16_t node;

    if (f->kind == FORWARD_PART) {
        if (!make_part(r, t, e, false, &p) || (p.bundled && r->x->session->queue->resend_failed) ||
            !round_replace_ask(f, round_ask(r, t, p.bundled, e->command->flags)))
            return false;
        send_part(r, t, f, e, &p);
        return true;
    }
    if ((exec = round_find_exec(r->x, e, &node)) == NULL || node != t->node ||
        would_push_too_early(r, t, e, exec) || !round_replace_ask(f, round_ask(r, t, false, CMD_WRITE)))
        return false;
    send_transaction(r, t, f, e, exec);
    return true;
}
