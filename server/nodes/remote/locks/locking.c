#include "server/nodes/remote/locks/locking_inside.h"

#include <stdlib.h>
#include <sys/param.h>

#include <xxhash.h>

#include "server/base/check.h"
#include "server/command/admission/admission.h"
#include "server/herd/protect.h"
#include "server/net/conn.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/intents.h"
#include "server/nodes/remote/locks/lock_watch.h"
#include "server/nodes/remote/news/script_text.h"
#include "server/nodes/remote/transaction_frame.h"
#include "server/push/park.h"

enum {
    DOUBLINGS_MAX = 3, /* of ACQUIRE_MS, for slow links */
    AGAIN_MS = 5,
    LONG_INTENTS_BYTES = 64 * 1024,
    NO_REQUESTS = 1 /* no request ends at this position */
};

/* ---- the keys ---- */

bool locking_begin(struct exec *x, bool is_pipeline)
{
    struct session *s = x->session;
    struct locking *l;

    locking_end(x->worker, s);
    if ((l = calloc(1, sizeof *l)) == NULL)
        return false;
    l->session = s;
    l->is_pipeline = is_pipeline;
    l->only_deletes = true;
    l->behind_detour = NOBODY;
    l->was_fresh = s->outcome == PARK_FRESH;
    l->began = x->steady;
    /* A watched transaction may have to be left out. */
    l->lacks_intents = is_pipeline && s->transaction != NULL &&
                       (s->transaction->watched.len > 0 || s->transaction->expected != NULL);
    s->locking = l;
    s->holding |= HOLDS_LOCKS;
    return true;
}

struct adding {
    struct exec *x;
    const struct command *command;
    const struct request *rq;
    uint32_t keys; /* so far */
    bool writes, has_origin;
};

/* The other nodes may lack a script's text. So the intent of the first EVALSHA for each node has it. */
static bool needs_text(const struct adding *a, struct locking *l, struct slice name)
{
    uint64_t mark;

    if (a->command->with_text == NULL)
        return false;
    mark = XXH3_64bits_withSeed(a->rq->argv[1].data, a->rq->argv[1].len,
                                routes_holder(a->x->worker->routes.routes, slot_of_key(name)));
    if (has_mark(&l->texts, mark))
        return false;
    out_append(&l->texts, &mark, sizeof mark);
    return true;
}

/* `flags` says where the key's flags are. */
static void add_intent(struct adding *a, struct locking *l, size_t flags, uint32_t nth, struct slice name)
{
    size_t before = l->keys.len;
    enum intent_result result;

    if (needs_text(a, l, name)) {
        struct script_text text;

        result = intents_put(a->x, a->command, script_text_begin(&text, a->x->server, a->command, a->rq), nth,
                             name, &l->keys);
        script_text_end(&text);
    } else {
        result = intents_put(a->x, a->command, a->rq, nth, name, &l->keys);
    }
    l->lacks_intents = result == INTENT_TOO_LONG;
    if (result != INTENT_ADDED || l->keys.failed)
        return;
    l->keys.data[flags] |= LOCK_KEY_HAS_INTENT;
    l->intents_bytes += l->keys.len - before;
}

static void add_key(void *arg, struct slice name)
{
    struct adding *a = arg;
    struct exec *x = a->x;
    struct locking *l = x->session->locking;
    uint32_t nth = a->keys++;
    struct key_growth growth = a->writes ? admission_growth(a->command, a->rq, nth) : (struct key_growth){0};
    unsigned slot = slot_of_key(name);
    size_t flags = l->keys.len + SLOT_BYTES;
    uint8_t *p;

    a->has_origin |= (x->server->modes & SERVER_ORIGINS) && hooks.has_origin(x, x->db, name);
    if ((l->only_here && routes_holder(x->worker->routes.routes, slot) != ROUTE_HERE) ||
        (p = out_room(&l->keys, SLOT_BYTES + SHARE_KEY_HEAD + KEY_NAME_HEAD + name.len)) == NULL)
        return;
    p = number_put(p, slot, SLOT_BYTES);
    *p++ = (a->writes ? LOCK_KEY_WRITES : 0) | (growth.adds ? LOCK_KEY_ADDS : 0) |
           (growth.replaces ? LOCK_KEY_REPLACES : 0);
    p = number_put(p, growth.bytes, 4);
    out_commit(&l->keys, key_name_put(p, x->db, name));
    l->writes |= a->writes;
    if (a->writes && !l->lacks_intents)
        add_intent(a, l, flags, nth, name);
}

bool locking_add(struct exec *x, const struct command *c, const struct request *rq)
{
    struct adding a = {.x = x, .command = c, .rq = rq, .writes = command_flags(c, rq) & CMD_WRITE};

    if (c->asks != ASK_BY_QUEUE) {
        x->session->locking->only_deletes &= !x->session->locking->is_pipeline && request_deletes(c, rq);
        x->session->locking->lacks_intents |= a.writes && !intents_can_replace(x, c, rq);
        keys_each(x, c, rq, add_key, &a);
        /* A request with an invalid key is refused, perhaps by a node that has no lock. */
        x->session->locking->lacks_intents |= a.keys < keys_count(command_keys(c, rq));
        return !a.has_origin;
    }
    for (const struct queued *q = x->session->transaction->first; q != NULL; q = q->next) {
        IN_DB_OF(x, q);

        if (!queued_is_for_session(q) && !locking_add(x, q->command, &q->request))
            return false;
    }
    return true;
}

void locking_extend(struct exec *x, const struct entry *e, bool needs_homes)
{
    struct locking *l = x->session->locking;

    if (needs_homes && l->ends_if_borrowed == 0)
        l->ends_if_borrowed = l->ends != 0 ? l->ends : NO_REQUESTS;
    l->ends = queue_place(x->session, e->end);
    if (l->is_pipeline && l->writes)
        out_append(&l->pieces, &(struct span_piece){l->ends, l->keys.len}, sizeof(struct span_piece));
}

/* ---- the nodes ---- */

static void set_back(struct locking *l, enum setback why)
{
    if (why > l->setback)
        l->setback = why;
}

static void set_back_by(struct party *p, enum setback why)
{
    p->setback = why;
    set_back(p->locking, why);
}

static void note_borrower(struct locking *l, uint64_t mark)
{
    if (is_borrower(l, mark))
        return;
    for (const struct party *p = l->parties; p < l->parties + l->parties_len; p++) {
        if (p->gets_all_keys && node_id_mark(&p->id) == mark)
            return;
    }
    out_append(&l->borrowers, &mark, sizeof mark);
    set_back(l, l->borrowers.failed ? NO_LOCKS : NEEDS_OTHER_NODES);
}

static int compare_parties(const void *a, const void *b)
{
    return node_id_compare(&((const struct party *)a)->id, &((const struct party *)b)->id);
}

static void add_party(struct exec *x, struct locking *l, uint16_t member)
{
    const struct routes *r = x->worker->routes.routes;
    struct party *p = &l->parties[l->parties_len];
    const struct link *link = links_to(x->worker->links, member);

    if (has_mark(&l->omitted, node_id_mark(&r->view->members[member].id)))
        return;
    l->parties_len++;
    *p = (struct party){.locking = l, .id = r->view->members[member].id, .member = member};
    p->gets_all_keys = is_borrower(l, node_id_mark(&p->id));
    if (link == NULL || link_is_bad(link))
        set_back_by(p, link == NULL ? NO_LOCKS : NODE_IS_DOWN);
    else
        p->gets_all_keys |= link->has_guests;
}

/* A node that has left the view still serves its clients for a moment. */
static void add_this_node(struct exec *x, struct locking *l)
{
    struct party *p = &l->parties[l->parties_len++];

    *p = (struct party){.locking = l, .id = *control_self(x->server->control), .member = ROUTE_HERE};
    l->own_mark = node_id_mark(&p->id);
    p->gets_all_keys = is_borrower(l, l->own_mark) || joint_keys_sizes(x->server->joint_keys).guests > 0;
}

static void begin_attempt(struct exec *x, struct locking *l)
{
    const struct routes *r = x->worker->routes.routes;
    size_t members = r->view->member_count;
    bool *is_party;

    free(l->parties);
    l->parties = calloc(members + 1, sizeof *l->parties + sizeof *is_party);
    l->parties_len = 0;
    l->step = ACQUIRES;
    l->token = key_locks_token(x->server->key_locks);
    l->version = r->version;
    l->has_queued = l->has_borrowed_key = l->has_hidden_key = false;
    l->setback = l->parties == NULL || l->keys.failed || l->omitted.failed ? NO_LOCKS : NO_SETBACK;
    if (l->setback != NO_SETBACK)
        return;
    is_party = (bool *)(l->parties + members + 1);
    for (struct slice keys = {l->keys.data, l->keys.len}; keys.len > 0;) {
        uint16_t home = cut_key(r, &keys, &(struct share_key){0});

        if (home == ROUTE_NOBODY && !l->omits_unserved)
            set_back(l, SLOTS_MOVE);
        else if (home < ROUTE_HERE)
            is_party[home] = true;
    }
    add_this_node(x, l);
    for (uint16_t i = 0; i < members; i++) {
        if (i != r->self && (is_party[i] || is_borrower(l, node_id_mark(&r->view->members[i].id))))
            add_party(x, l, i);
    }
    qsort(l->parties, l->parties_len, sizeof *l->parties, compare_parties);
}

/* ---- asking one node ---- */

/* This node notes no digests of its own requests. So it only takes the intents of a pipeline when it knows
 * which are left. */
static bool needs_intents(const struct party *p)
{
    const struct locking *l = p->locking;

    return l->writes && !l->lacks_intents && !(p->member == ROUTE_HERE && l->is_pipeline && !l->is_abandoned);
}

/* Returns the keys of the requests that this node has not executed yet. */
static struct slice keys_left(const struct locking *l)
{
    const struct span_piece *pieces = (const void *)l->pieces.data;
    size_t done = l->pieces.failed ? l->keys.len : 0;

    for (size_t i = 0; !l->pieces.failed && i < l->pieces.len / sizeof *pieces; i++) {
        if (pieces[i].ends <= MAX(l->turns_until, l->ran_ahead_until))
            done = pieces[i].keys_end;
    }
    return (struct slice){l->keys.data + done, l->keys.len - done};
}

static void write_share(const struct exec *x, const struct party *p, bool waits, struct out *body)
{
    const struct locking *l = p->locking;
    bool is_omitted = has_mark(&l->omitted, node_id_mark(&p->id)); /* only the coordinator takes part then */
    uint8_t flags = (waits ? LOCK_WAITS : 0) | (l->can_restart ? LOCK_CAN_RESTART : 0);
    bool sends_intents = needs_intents(p) && !p->awaits_intents;
    uint8_t *at = out_room(body, SHARE_HEAD_BYTES + 8 * l->parties_len + l->keys.len);

    if (at == NULL)
        return;
    flags |= sends_intents && p->member == ROUTE_HERE ? LOCK_RECOVERS : 0;
    at = number_put(number_put(at, l->token, 8), flags, 1);
    at = number_put(number_put(at, call_dialect(l->session), 1), (uint64_t)l->session->db, 1);
    at = number_put(at, l->parties_len, 2);
    for (unsigned i = 0; i < l->parties_len; i++)
        at = number_put(at, node_id_mark(&l->parties[i].id), 8);
    for (struct slice keys = l->is_abandoned ? keys_left(l) : (struct slice){l->keys.data, l->keys.len};
         keys.len > 0 && !is_omitted;) {
        struct share_key k;
        bool is_home = cut_key(x->worker->routes.routes, &keys, &k) == p->member;
        size_t len = sends_intents ? k.bytes.len : SHARE_KEY_HEAD + KEY_NAME_HEAD + k.name.len;

        if (!is_home && !p->gets_all_keys)
            continue;
        memcpy(at, k.bytes.data, len);
        *at = (sends_intents ? k.flags : k.flags & (uint8_t)~LOCK_KEY_HAS_INTENT) |
              (is_home ? LOCK_KEY_AT_HOME | LOCK_KEY_IS_LEFT : 0);
        at += len;
    }
    out_commit(body, at);
}

static void take_answer(struct party *p, struct slice answer)
{
    static const enum setback setbacks[] = {
        [SHARE_SOON] = IS_TOO_EARLY,    [SHARE_LATER] = SLOTS_MOVE,       [SHARE_PAUSED] = NODE_IS_PAUSED,
        [SHARE_REFUSED] = NODE_REFUSES, [SHARE_BLOCKED] = KEY_IS_BLOCKED, [SHARE_FAILED] = NODE_IS_DOWN};
    struct locking *l = p->locking;
    uint8_t state = answer.len >= SHARE_ANSWER_BYTES ? answer.data[0] : SHARE_FAILED;

    set_back_by(p, state <= SHARE_FAILED ? setbacks[state] : NO_LOCKS);
    p->state = state == SHARE_GRANTED ? PARTY_GRANTED : state == SHARE_BUSY ? PARTY_BUSY : PARTY_OPEN;
    l->has_queued |= state == SHARE_BUSY;
    l->defers_intents |= state != SHARE_GRANTED && l->intents_bytes > LONG_INTENTS_BYTES;
    if (state == SHARE_REFUSED && l->refusal.len == 0)
        out_append(&l->refusal, answer.data + SHARE_ANSWER_BYTES, answer.len - SHARE_ANSWER_BYTES);
    if (state != SHARE_GRANTED)
        return;
    l->has_borrowed_key |= (answer.data[1] & SHARE_IS_BORROWED) != 0;
    if (answer.data[1] & SHARE_HAS_GUESTS)
        note_borrower(l, node_id_mark(&p->id));
    for (size_t at = SHARE_ANSWER_BYTES; at + 8 <= answer.len; at += 8) {
        uint64_t borrower = number_get(answer.data + at, 8);

        l->has_hidden_key |= p->member != ROUTE_HERE && borrower != l->own_mark;
        note_borrower(l, borrower);
    }
}

static void end_call(struct party *p, enum call_end end)
{
    struct locking *l = p->locking;

    p->call = NULL;
    p->state = PARTY_OPEN;
    if (end != CALL_ANSWERED)
        set_back_by(p, end == CALL_LOST || end == CALL_BUSY ? NODE_IS_SILENT
                       : end == CALL_REFUSED                ? TOO_SLOW
                                                            : SLOTS_MOVE);
    if (--l->under_way == 0 || end != CALL_ANSWERED)
        conn_wake_later(conn_of(l->session), PARK_WOKEN);
}

static void on_connected(void *arg, struct call *call, const struct call_answer *answer)
{
    (void)call;
    end_call(arg, answer->end == CALL_ANSWERED ? CALL_ANSWERED : CALL_LOST);
}

static void on_answered(void *arg, struct call *call, const struct call_answer *answer)
{
    struct party *p = arg;

    end_call(p, answer->end);
    if (answer->end != CALL_ANSWERED)
        return;
    take_answer(p, answer->bytes);
    if (p->state == PARTY_GRANTED)
        call->link->has_guests = answer->bytes.data[1] & SHARE_HAS_GUESTS;
}

/* A span may have waited for a lock of another one that needs the same node, and has found it silent. */
static bool has_waited_for_silent(const struct exec *x, const struct party *p)
{
    return !is_patient(p->locking) &&
           (since(x->steady, p->locking->began).ms >= KEY_LOCKS_LOOK_MS || wait_budget_is_charged(x)) &&
           lock_node_has_failed(x, &p->id);
}

static void ask_other(struct exec *x, struct party *p, struct slice body)
{
    struct locking *l = p->locking;
    const struct link *link = links_to(x->worker->links, p->member);
    struct call_options o = {.kind = PEER_LOCK,
                             .has_locks = (locking_without_own(x) & PEER_LOCK_GIVEN_UP) != 0,
                             .lock = locking_without_own(x),
                             .max_wait_ms = (uint32_t)lock_max_wait(x).ms,
                             .silence_ms = is_patient(l) ? 0 : (uint32_t)lock_max_silence(x).ms,
                             .done = link_is_up(link) ? on_answered : on_connected,
                             .told = call_waits_if_busy,
                             .arg = p};

    if (has_waited_for_silent(x, p)) /* only a call that fails makes the next requests take a detour */
        o.silence_ms = KEY_LOCKS_LOOK_MS;
    if (!link_is_up(link))
        p->call = call_connect(x->worker, p->member, &o);
    else if (link_takes(link, PEER_LOCK))
        p->call = call_message(x->worker, p->member, body, &o);
    if (p->call == NULL) {
        set_back(l, NO_LOCKS);
        return;
    }
    p->may_have_entry = link_is_up(link);
    p->state = PARTY_ASKED;
    l->under_way++;
}

static void ask(struct exec *x, struct party *p, bool waits)
{
    struct out body = {0}, answer = {0};

    p->awaits_intents = needs_intents(p) && p->locking->defers_intents && p->state != PARTY_GRANTED;
    write_share(x, p, waits, &body);
    if (body.failed) {
        set_back(p->locking, NO_LOCKS);
    } else if (p->member != ROUTE_HERE) {
        ask_other(x, p, (struct slice){body.data, body.len});
    } else {
        p->may_have_entry = true;
        lock_share_take(x, node_id_mark(&p->id), (struct slice){body.data, body.len}, NULL, &answer);
        take_answer(p, (struct slice){answer.data, answer.failed ? 0 : answer.len});
    }
    out_free(&body);
    out_free(&answer);
}

static void unlock(struct worker *w, struct party *p)
{
    struct locking *l = p->locking;

    l->under_way -= p->call != NULL;
    call_forget(&p->call);
    if (p->may_have_entry && p->member == ROUTE_HERE)
        key_locks_release(w->server->key_locks, span_id(l->token));
    else if (p->may_have_entry)
        calls_unlock(w, &p->id, l->token);
    p->may_have_entry = false;
    p->state = PARTY_OPEN;
    if (p == &l->parties[l->queue])
        l->queue = 0;
}

static void unlock_from(struct worker *w, struct locking *l, unsigned first)
{
    for (unsigned i = first; i < l->parties_len; i++)
        unlock(w, &l->parties[i]);
}

/* Rules 4 and 6 of recovery.h. */
static void leave_rest_to_nodes(struct worker *w, struct locking *l)
{
    struct key_locks *locks = w->server->key_locks;

    if (l->is_pipeline || l->runs_here) {
        if (l->runs_here && !l->waits_here)
            key_locks_free_keys(locks, l->token);
        key_locks_commit(locks, l->token);
        calls_commit(w, l->token);
    } else {
        key_locks_seal(locks, l->token, key_locks_look(locks, l->token, 0).place);
        lock_watch(w);
    }
    for (struct party *p = l->parties; p < l->parties + l->parties_len; p++)
        p->may_have_entry = false;
    l->is_committed = false;
}

static void go_on_without_locks(struct worker *w, struct session *s)
{
    struct locking *l = s->locking;

    if (l->is_committed) {
        s->given_up_token = l->token;
        s->given_up_until = l->ends;
        l->is_committed = false;
    }
    unlock_from(w, l, 0);
    s->has_locks = s->has_all_locks = false;
}

/* ---- attempts ---- */

static unsigned first_without_lock(const struct locking *l)
{
    unsigned i = 0;

    while (i < l->parties_len && l->parties[i].state == PARTY_GRANTED)
        i++;
    return i;
}

/* This node answers at once. If it is busy, the locks of the later ones would be useless. */
static void try_rest(struct exec *x, struct locking *l, unsigned first)
{
    unsigned end = l->parties_len;

    for (unsigned i = first; i < end; i++) {
        if (l->parties[i].member != ROUTE_HERE || l->parties[i].state != PARTY_OPEN)
            continue;
        ask(x, &l->parties[i], false);
        end = l->parties[i].state == PARTY_GRANTED ? end : i;
    }
    for (unsigned i = first; i < end && l->setback == NO_SETBACK; i++) {
        if (l->parties[i].state == PARTY_OPEN)
            ask(x, &l->parties[i], false);
    }
}

/* A link that is still connecting has no call that would notice a frozen node. */
static bool connects_in_vain(const struct exec *x, const struct party *p)
{
    int64_t ms = since(x->steady, p->locking->locks_since).ms;

    return (is_patient(p->locking) ? ms >= lock_max_wait(x).ms : ms > 0) && lock_node_has_failed(x, &p->id);
}

static void watch_over_calls(struct exec *x, struct locking *l)
{
    for (struct party *p = l->parties; p < l->parties + l->parties_len; p++) {
        if (p->state == PARTY_GRANTED && l->setback != NO_SETBACK)
            unlock(x->worker, p);
        else if (p->state == PARTY_ASKED && !p->may_have_entry && connects_in_vain(x, p))
            set_back_by(p, NODE_IS_SILENT);
    }
}

static bool has_some_lock(const struct locking *l)
{
    for (const struct party *p = l->parties; p < l->parties + l->parties_len; p++) {
        if (p->state == PARTY_GRANTED)
            return true;
    }
    return false;
}

/* Rule 5. If the span lost its place in a long queue, it would never get to the front. */
static void return_old_locks(struct exec *x, struct locking *l)
{
    int64_t max_ms = (int64_t)ACQUIRE_MS << (l->has_queued ? 0 : MIN(l->slow_attempts, DOUBLINGS_MAX));

    if (!has_some_lock(l) || since(x->steady, l->locks_since).ms <= max_ms)
        return;
    if (l->is_pipeline || l->queue == 0 || l->parties[0].state != PARTY_GRANTED) {
        set_back(l, TOO_SLOW);
        return;
    }
    for (unsigned i = 0; i < l->queue; i++)
        unlock(x->worker, &l->parties[i]);
    if (l->parties[l->queue].state == PARTY_GRANTED)
        l->queue = 0;
    l->locks_since = x->steady;
}

static unsigned next_to_ask(const struct locking *l)
{
    return l->queue > 0 && l->parties[l->queue].state == PARTY_BUSY && !has_some_lock(l)
               ? l->queue
               : first_without_lock(l);
}

/* Returns false if all nodes have their intents. */
static bool send_intents(struct exec *x, struct locking *l)
{
    bool some = false;

    for (struct party *p = l->parties; p < l->parties + l->parties_len && l->setback == NO_SETBACK; p++) {
        some |= p->awaits_intents;
        if (p->awaits_intents)
            ask(x, p, false);
    }
    return some;
}

enum progress { WAITS, HAS_LOCKS, IS_SET_BACK };

static enum progress attempt(struct exec *x, struct locking *l)
{
    for (;;) {
        unsigned first;

        if (l->version != x->worker->routes.routes->version)
            set_back(l, NEEDS_OTHER_NODES);
        return_old_locks(x, l);
        first = next_to_ask(l);
        if (l->under_way > 0)
            watch_over_calls(x, l);
        if (l->under_way > 0 && l->setback < KEY_IS_BLOCKED)
            return WAITS;
        if (first == l->parties_len && send_intents(x, l))
            continue;
        if (l->setback != NO_SETBACK || first == l->parties_len)
            return l->setback != NO_SETBACK ? IS_SET_BACK : HAS_LOCKS;
        if (l->parties[first].state == PARTY_BUSY)
            unlock_from(x->worker, l, first + 1);
        if (!has_some_lock(l))
            l->locks_since = x->steady;
        if (l->parties[first].state != PARTY_BUSY) {
            try_rest(x, l, first);
            continue;
        }
        l->queue = first;
        ask(x, &l->parties[first], true);
        if (l->parties[first].state == PARTY_BUSY && l->setback == NO_SETBACK)
            return WAITS;
    }
}

/* After a failure, slots have no holder for much longer than in a move. */
static bool may_wait_for_slots(struct exec *x, struct locking *l)
{
    span timeout = {option_live(x->options, cluster_forward_timeout)};

    if (l->moves_since.ms == 0)
        l->moves_since = x->steady;
    if (outage_of(x, ROUTE_NOBODY, NULL, (struct slice){0}) != OUTAGE_GAP ||
        !control_has_majority(x->server->control) ||
        (!is_patient(l) &&
         control_saw_failure(x->server->control, 2 * (int64_t)x->options->cluster_lease_ms)))
        return false;
    return wait_budget_allows(x, l->moves_since, timeout);
}

static bool tries_again(struct exec *x, struct locking *l)
{
    bool is_overdue = since(x->steady, l->began).ms >= option_live(x->options, cluster_forward_timeout) +
                                                           option_live(x->options, cluster_busy_timeout);

    if (l->setback != SLOTS_MOVE)
        l->moves_since = (instant){0};
    l->again = after(
        x->steady,
        (span){l->setback == NODE_IS_PAUSED || l->setback == KEY_IS_BLOCKED ? KEY_LOCKS_LOOK_MS : AGAIN_MS});
    switch (l->setback) {
    case NEEDS_OTHER_NODES: l->again = x->steady; return !is_overdue;
    case IS_TOO_EARLY: l->again = after(x->steady, (span){1}); return !is_overdue;
    case TOO_SLOW:
        l->slow_attempts += !l->has_queued;
        l->lacks_intents |= l->slow_attempts > DOUBLINGS_MAX; /* they may be too long for the link */
        return !l->is_pipeline && !is_overdue;
    case NODE_IS_PAUSED: l->began = x->steady; return !l->is_pipeline;
    case SLOTS_MOVE:
        if (!l->is_pipeline && may_wait_for_slots(x, l))
            return true;
        [[fallthrough]];
    case KEY_IS_BLOCKED:
    case NODE_IS_DOWN:
    case NODE_IS_SILENT: return !is_overdue && lock_outage_needs_locks(x, l) && lock_outage_goes_on(x, l);
    case NO_SETBACK:
    case NO_LOCKS:
    case NODE_REFUSES: break;
    }
    return false;
}

/* The time that was lost for an unavailable node counts towards that of the requests. A request that may not
 * wait at all, because its node stops, is not refused. */
static void give_up(struct exec *x, struct locking *l, enum progress progress)
{
    unlock_from(x->worker, l, 0);
    l->is_refused = (progress == IS_SET_BACK || l->setback == NODE_REFUSES) && l->setback != NO_LOCKS &&
                    l->writes && lock_outage_needs_locks(x, l);
    if (l->setback == NODE_IS_SILENT)
        wait_budget_charge(x, is_patient(l) ? l->locks_since : l->began);
    else if (l->moves_since.ms != 0 && is_before(l->moves_since, x->steady))
        wait_budget_charge(x, l->moves_since);
    if (l->is_pipeline)
        x->session->unlocked_until = MAX(x->session->unlocked_until, l->ends);
    else if (!l->is_refused)
        counter_add(x->counters, locks_skipped, 1);
}

static void look_at_routes(const struct exec *x, struct session *s)
{
    const struct locking *l = s->locking;

    s->has_all_locks = s->has_locks && l->version == x->worker->routes.routes->version &&
                       !has_mark(&l->omitted, l->own_mark);
}

static enum progress acquire(struct exec *x, struct locking *l)
{
    for (;;) {
        enum progress progress;

        if (l->step == BEGINS_ATTEMPT && is_before(x->steady, l->again))
            return WAITS;
        if (l->step == BEGINS_ATTEMPT)
            begin_attempt(x, l);
        if ((progress = attempt(x, l)) != IS_SET_BACK || !tries_again(x, l))
            return progress;
        unlock_from(x->worker, l, 0);
        l->step = BEGINS_ATTEMPT;
    }
}

bool locking_acquire(struct exec *x)
{
    struct session *s = x->session;
    struct locking *l = s->locking;
    enum progress progress = acquire(x, l);
    instant look = l->step == BEGINS_ATTEMPT ? l->again : after(x->steady, (span){KEY_LOCKS_LOOK_MS});

    if (progress == WAITS && !l->only_here && exec_park_early(x, (span){0}, look, "another-node"))
        return false;
    l->step = HAS_ENDED_ATTEMPTS;
    if (l->was_fresh && s->outcome == PARK_WOKEN) /* the handler must not take the wait for one of its own */
        s->outcome = PARK_FRESH;
    if (l->has_borrowed_key && l->ends_if_borrowed != 0) {
        s->unlocked_until = l->ends; /* the rest would meet the same key again and again */
        l->ends = l->ends_if_borrowed;
    }
    if ((s->has_locks = progress == HAS_LOCKS))
        counter_add(x->counters, locks_taken, 1);
    else if (!l->only_here)
        give_up(x, l, progress);
    l->until = after(l->locks_since, lock_max_hold(x));
    l->unlocks_early = l->writes && !l->has_borrowed_key && lock_outage_needs_locks(x, l);
    look_at_routes(x, s);
    if (l->is_pipeline && (!s->has_locks || l->ends == NO_REQUESTS))
        locking_end(x->worker, s);
    return true;
}

bool locking_ready(struct exec *x, const struct entry *e)
{
    struct locking *l;

    if (exec_has_locks(x) || x->session->locking != NULL || !locking_begin(x, false))
        return true;
    locking_extend(x, e, false);
    l = x->session->locking;
    l->may_miss = e->command->asks == ASK_HOLDERS_LIST;
    l->is_transaction = e->command->asks == ASK_BY_QUEUE;
    l->validates_itself = x->session->gather != NULL;
    l->can_restart = l->validates_itself || (e->command->flags & CMD_READONLY);
    if (locking_add(x, e->command, &e->request))
        return locking_acquire(x);
    l->step = HAS_ENDED_ATTEMPTS;
    return true;
}

static void end_load(void *arg, struct slice name)
{
    struct exec *x = arg;
    struct key key = store_key_in(x->store, x->db, name);

    protect_refused(x, &key);
}

static bool is_refused_with(const struct locking *l, const char *code)
{
    return slice_begins_with((struct slice){l->refusal.data, l->refusal.len}, slice_of(code));
}

/* Only the readers at this node learn at once that the values will not come. */
bool locking_refuses(struct exec *x, const struct entry *e)
{
    const struct locking *l = x->session->locking;
    bool is_exec = e->command->asks == ASK_BY_QUEUE;

    if (l == NULL || !l->is_refused)
        return false;
    if (l->behind_detour != NOBODY)
        return true;
    if (l->setback != NODE_REFUSES) {
        counter_add(x->counters, gather_lost, 1);
        forward_tell_unreached(x, &e->request, hints_note(x, e->command, &e->request));
        return true;
    }
    keys_each(x, e->command, &e->request, end_load, x);
    if (is_refused_with(l, "BUSY"))
        hints_note_busy(x, e->command, &e->request);
    counter_add(x->counters, scripts_busy_refused, is_refused_with(l, "BUSY"));
    counter_add(x->counters, oom_refused, is_refused_with(l, "OOM"));
    counter_add(x->counters, standby_writes_refused, is_refused_with(l, "NOREPLICAS"));
    counter_add(x->counters, transactions_aborted, is_exec);
    reply_error(x, "%s%.*s", is_exec ? "EXECABORT Transaction discarded because of: " : "",
                (int)l->refusal.len, (const char *)l->refusal.data);
    return true;
}

bool locking_again(struct exec *x)
{
    struct locking *l = x->session->locking;

    go_on_without_locks(x->worker, x->session);
    l->step = BEGINS_ATTEMPT;
    l->can_restart = false;
    l->began = x->steady;
    return locking_acquire(x);
}

uint16_t locking_detour(const struct session *s)
{
    return s->locking != NULL ? s->locking->behind_detour : NOBODY;
}

bool locking_try_here(struct exec *x, const struct entry *e)
{
    if (!locking_begin(x, false))
        return false;
    x->session->locking->only_here = true;
    locking_extend(x, e, false);
    if (locking_add(x, e->command, &e->request) && locking_acquire(x) && x->session->has_locks)
        return true;
    locking_end(x->worker, x->session);
    return false;
}

/* ---- while the requests are executed ---- */

/* All requests of the span have their replies. */
static void finish(struct worker *w, struct session *s)
{
    struct locking *l = s->locking;

    l->waits_here = false;
    if (l->is_committed && !l->has_refusal && (l->has_failure || !(l->is_pipeline || l->runs_here)))
        leave_rest_to_nodes(w, l);
    l->is_committed = false;
    locking_end(w, s);
}

bool locking_resume(struct exec *x, const struct entry *e)
{
    struct session *s = x->session;

    if (s->locking != NULL && s->locking->step != HAS_ENDED_ATTEMPTS && !locking_acquire(x))
        return false;
    if (s->locking != NULL && queue_place(s, e->end) > s->locking->ends)
        finish(x->worker, s);
    if (s->has_locks && !is_before(x->steady, s->locking->until))
        go_on_without_locks(x->worker, s); /* other spans may have them by now */
    if (s->has_locks && s->locking->is_pipeline && s->queue == NULL && s->gather == NULL &&
        lock_outage_has_gaps(x->worker->routes.routes, s->locking))
        locking_end(x->worker, s);
    if (s->locking != NULL) {
        s->locking->turns_until = queue_place(s, e->end);
        s->locking->waits_here = false;
    }
    look_at_routes(x, s);
    return true;
}

void locking_note_ran_ahead(struct session *s, const struct entry *e)
{
    s->locking->ran_ahead_until = queue_place(s, e->end);
}

uint64_t locking_ends(const struct session *s)
{
    return s->locking->ends;
}

bool locking_is_for_one(const struct session *s)
{
    return s->locking != NULL && !s->locking->is_pipeline;
}

bool locking_has_hidden_key(const struct session *s)
{
    return s->has_locks && s->locking->has_hidden_key;
}

static bool waits_for_load(const struct session *s)
{
    return s->parked != PARK_NOT &&
           (s->yields || (s->holding & HOLDS_FILL) || (queue_waits_long(s) && queue_first(s)->row->leases));
}

/* The client may never read its replies. */
static void wait_for_client(struct worker *w, struct locking *l)
{
    l->until.ms = MIN(l->until.ms, after(w->steady, lock_max_wait(&w->exec)).ms);
    key_locks_renew(w->server->key_locks, l->token, l->until, false);
}

void locking_pause(struct worker *w, struct session *s, bool is_done)
{
    if (s->parked != PARK_NOT)
        s->locking->turns_until = s->position;
    s->locking->waits_here = s->parked != PARK_NOT;
    if (is_done)
        finish(w, s);
    else if (s->has_locks && waits_for_load(s))
        go_on_without_locks(w, s);
    else if (s->has_locks && s->parked == PARK_NOT)
        wait_for_client(w, s->locking);
}

void locking_end(struct worker *w, struct session *s)
{
    struct locking *l = s->locking;

    if (l == NULL)
        return;
    if (l->is_committed && !l->is_pipeline)
        leave_rest_to_nodes(w, l);
    go_on_without_locks(w, s);
    CHECK(l->under_way == 0);
    s->locking = NULL;
    s->holding &= ~(unsigned)HOLDS_LOCKS;
    out_free(&l->keys);
    out_free(&l->pieces);
    out_free(&l->borrowers);
    out_free(&l->omitted);
    out_free(&l->texts);
    out_free(&l->refusal);
    free(l->parties);
    free(l);
}

void locking_abandon(struct worker *w, struct session *s)
{
    struct locking *l = s->locking;

    if (l != NULL && l->is_committed && l->is_pipeline && !l->has_refusal) {
        l->is_abandoned = true;
        for (struct party *p = l->parties; p < l->parties + l->parties_len; p++) {
            if (p->member == ROUTE_HERE && key_locks_have(w->server->key_locks, span_id(l->token)))
                ask(&w->exec, p, false);
        }
        leave_rest_to_nodes(w, l);
    }
    locking_end(w, s);
}

/* Like its frames, the intents do not count for a client. They copy requests that do. */
size_t locking_holds(const struct session *s, size_t *blobs)
{
    const struct locking *l = s->locking;

    (void)blobs;
    return sizeof *l + (l->keys.failed ? 0 : l->keys.len - l->intents_bytes) +
           l->parties_len * sizeof(struct party);
}
