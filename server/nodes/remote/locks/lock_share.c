#include "server/nodes/remote/locks/lock_share.h"

#include <stdlib.h>

#include "server/command/admission/admission.h"
#include "server/command/admission/kept_writes.h"
#include "server/core/batch.h"
#include "server/core/changes.h"
#include "server/core/hooks.h"
#include "server/core/pause.h"
#include "server/core/scripts.h"
#include "server/nodes/near/key_locks.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/intents.h"
#include "server/nodes/remote/locks/lock_watch.h"
#include "server/push/park.h"

enum { NEXT_LINK_MS = 100 /* a link that was only replaced brings the next LOCK within this time */ };

void lock_share_lose_link(struct worker *w, const struct session *link)
{
    key_locks_lose_link(w->server->key_locks, link, after(w->steady, (span){NEXT_LINK_MS}));
}

/* ---- taking the locks ---- */

struct share {
    struct lock_request request;
    struct slice names;
    struct out keys, nodes;
    size_t intents_count;
    uint32_t generations;
    uint8_t dialect, db;
    bool writes, is_home, recovers;
    const char *refusal; /* with SHARE_REFUSED */
};

static void note_home_key(const struct routes *routes, struct share *s, unsigned slot)
{
    s->is_home &= routes_holder(routes, slot) == ROUTE_HERE;
    s->generations += routes->generation[routes_granule(routes, slot)];
}

/* Returns false if the body is wrong, or if memory is short. */
static bool read_share(struct exec *x, struct slice body, struct share *s)
{
    size_t nodes_len = body.len >= SHARE_HEAD_BYTES ? number_get(body.data + 11, 2) : 0;
    size_t head = SHARE_HEAD_BYTES + 8 * nodes_len;
    struct share_key k;
    struct slice left;

    if (body.len < head)
        return false;
    for (size_t at = SHARE_HEAD_BYTES; at < head; at += 8) {
        uint64_t node = number_get(body.data + at, 8);

        out_append(&s->nodes, &node, sizeof node);
    }
    left = s->names = (struct slice){body.data + head, body.len - head};
    while (share_key_cut(&left, &k)) {
        struct locked_key key = {.hash = store_key_in(x->store, k.db, k.name).hash,
                                 .writes = k.flags & LOCK_KEY_WRITES};

        if (k.intent.len > 0 && k.intent.len < INTENT_DIGEST_BYTES)
            return false;
        out_append(&s->keys, &key, sizeof key);
        s->writes |= key.writes;
        s->request.growth += k.adds;
        s->intents_count += k.intent.len > 0;
        if (k.flags & LOCK_KEY_AT_HOME)
            note_home_key(x->worker->routes.routes, s, slot_of_key(k.name));
    }
    s->request.id = span_id(number_get(body.data, 8));
    s->request.waiter = body.data[8] & LOCK_WAITS ? address_of(x->session) : 0;
    s->request.can_restart = body.data[8] & LOCK_CAN_RESTART;
    s->recovers = body.data[8] & LOCK_RECOVERS;
    s->dialect = body.data[9];
    s->db = body.data[10];
    s->request.nodes = (const void *)s->nodes.data;
    s->request.nodes_len = nodes_len;
    s->request.keys = (const void *)s->keys.data;
    s->request.keys_len = s->keys.len / sizeof *s->request.keys;
    return left.len == 0 && !s->keys.failed && !s->nodes.failed;
}

static bool is_paused(const struct exec *x, bool writes)
{
    return (x->server->modes & SERVER_PAUSED) && is_before(x->steady, pause_until(x->server)) &&
           (writes || x->server->pause.all);
}

/* Call it after the keys were locked: a LEND looks for locks after it has noted its loan. */
static bool call_in_loans(struct exec *x, const struct share *s)
{
    bool some = false;

    for (size_t i = 0; s->writes && i < s->request.keys_len; i++)
        some |= s->request.keys[i].writes &&
                !lend_is_over(x->worker, &(struct key){.hash = s->request.keys[i].hash});
    return some;
}

/* has_room() does not see the values of the other spans yet, so these must fit into the overdraft. */
static bool others_grow_much(const struct exec *x, const struct share *s)
{
    return key_locks_growth(x->server->key_locks) > s->request.growth + store_overdraft_bytes(x->store) / 4;
}

/* A key that is borrowed needs room only at its borrower. */
static bool has_room(struct exec *x, const struct share *s)
{
    struct out writes = {0};
    struct planned_write w;
    struct share_key k;
    bool fits;

    for (struct slice names = s->names; share_key_cut(&names, &k);) {
        w = (struct planned_write){.db = k.db,
                                   .name = k.name,
                                   .growth = {.adds = k.flags & LOCK_KEY_ADDS,
                                              .replaces = k.flags & LOCK_KEY_REPLACES,
                                              .bytes = k.adds}};
        if ((w.growth.adds || w.growth.replaces) && keys_holder(x->worker, w.db, w.name) == ROUTE_HERE)
            out_append(&writes, &w, sizeof w);
    }
    fits = !writes.failed && admit_writes(x, (const void *)writes.data, writes.len / sizeof w);
    out_free(&writes);
    return fits;
}

static bool lacks_replica(struct exec *x, const struct share *s)
{
    struct share_key k;

    for (struct slice names = s->names; (x->server->modes & SERVER_STANDBY) && share_key_cut(&names, &k);) {
        if ((k.flags & LOCK_KEY_WRITES) && store_keeps(x->store, k.db, k.name) &&
            keys_holder(x->worker, k.db, k.name) == ROUTE_HERE)
            return standby_refuses_writes(x->server);
    }
    return false;
}

static enum share_state check_locked_keys(struct exec *x, struct share *s)
{
    bool needs_room = s->request.growth > 0 && store_may_be_full(x->store);

    if (needs_room && others_grow_much(x, s))
        return SHARE_SOON;
    if (s->writes && (x->server->modes & SERVER_BUSY))
        s->refusal = SCRIPTS_BUSY_ERROR;
    else if (needs_room && !has_room(x, s))
        s->refusal = no_room_error(x);
    else if (lacks_replica(x, s))
        s->refusal = "NOREPLICAS " NOREPLICAS_TEXT;
    if (s->refusal != NULL)
        return SHARE_REFUSED;
    return call_in_loans(x, s) ? SHARE_SOON : SHARE_GRANTED;
}

static enum lock_result take_with_intents(struct exec *x, struct share *s)
{
    struct intents *intents = NULL;
    enum lock_result result;

    if (s->intents_count > 0 || s->recovers) {
        if ((intents = intents_new(x->worker, s->names, s->intents_count)) == NULL)
            return LOCK_REFUSED;
        intents->generations = s->generations;
        intents->dialect = s->dialect;
        intents->db = s->db;
    }
    s->request.intents = &intents;
    result = key_locks_take(x->server->key_locks, &s->request, x->steady);
    s->request.intents = NULL;
    free(intents);
    return result;
}

static enum share_state take(struct exec *x, struct share *s)
{
    enum lock_result result;
    enum share_state state;

    if (!s->is_home)
        return serving_is_cut_off(&x->server->serving) || routes_are_long_unserved(x->worker) ? SHARE_FAILED
                                                                                              : SHARE_LATER;
    /* A span that has its locks only brings its intents. */
    if (is_paused(x, s->writes) && !key_locks_look(x->server->key_locks, s->request.id.token, 0).is_granted)
        return SHARE_PAUSED;
    if ((result = take_with_intents(x, s)) == LOCK_HELD)
        return SHARE_GRANTED;
    if (result != LOCK_GRANTED) {
        lock_watch(x->worker);
        return result == LOCK_BUSY ? SHARE_BUSY : result == LOCK_BLOCKED ? SHARE_BLOCKED : SHARE_LATER;
    }
    if ((state = check_locked_keys(x, s)) != SHARE_GRANTED)
        key_locks_release(x->server->key_locks, s->request.id);
    return state;
}

/* Call it after the keys were locked: a JOIN notes that its key is away before it looks for locks, so one of
 * the two notices the other. Returns enum share_flags. */
static uint8_t put_borrowers(struct exec *x, uint64_t coordinator, struct slice names, struct out *answer)
{
    const struct routes *r = x->worker->routes.routes;
    struct joint_keys *j = x->server->joint_keys;
    struct joint_keys_sizes sizes = joint_keys_sizes(j);
    uint8_t found = sizes.guests > 0 ? SHARE_HAS_GUESTS : 0, mark[8];
    uint64_t last = 0;
    bool is_known; /* the coordinator is the key's home */
    struct node_id borrower;
    struct share_key k;

    while (sizes.away + sizes.guests > 0 && share_key_cut(&names, &k)) {
        if (!joint_keys_in_slot(j, slot_of_key(k.name)))
            continue;
        if (joint_keys_place(j, k.db, k.name, &borrower) != JOINT_KEYS_HOME) {
            is_known = false;
        } else if (joint_keys_is_guest(j, k.db, k.name) && r->self != NOBODY) {
            /* The key may have arrived after its home's answer. */
            uint16_t home = routes_holder(r, slot_of_key(k.name));

            borrower = r->view->members[r->self].id;
            is_known = home < ROUTE_HERE && node_id_mark(&r->view->members[home].id) == coordinator;
        } else {
            continue;
        }
        found |= SHARE_IS_BORROWED;
        if (is_known || node_id_mark(&borrower) == last)
            continue;
        number_put(mark, last = node_id_mark(&borrower), sizeof mark);
        out_append(answer, mark, sizeof mark);
    }
    return found;
}

void lock_share_take(struct exec *x, uint64_t coordinator, struct slice body, const void *link,
                     struct out *answer)
{
    struct share s = {.request = {.coordinator = link != NULL ? coordinator : 0,
                                  .version = x->worker->routes.routes->version,
                                  .link = link,
                                  .max_wait = lock_max_wait(x),
                                  .lease = link != NULL ? lock_lease(x) : lock_max_hold(x)},
                      .is_home = true};
    enum share_state state = read_share(x, body, &s) ? take(x, &s) : SHARE_FAILED;
    size_t at = out_mark(answer);
    uint8_t flags;

    if (!s.writes) /* the next reads may then need no locks: snapshot/quiet_reads.h */
        changes_note_times(x->server, x->steady);
    out_free(&s.keys);
    out_free(&s.nodes);
    out_append(answer, (uint8_t[]){(uint8_t)state, 0}, SHARE_ANSWER_BYTES);
    if (state == SHARE_REFUSED)
        out_append(answer, s.refusal, strlen(s.refusal));
    flags = state == SHARE_GRANTED ? put_borrowers(x, coordinator, s.names, answer) : 0;
    if (answer->failed)
        return;
    answer->data[at + 1] = flags;
    /* This node could not pass its share on, after the others have executed theirs. */
    if ((flags & SHARE_IS_BORROWED) && s.writes && hooks.joint_is_out_of_reach(x->worker))
        answer->data[at] = SHARE_FAILED;
}

void lock_share_serve(struct exec *x, struct slice body)
{
    struct lock_id id = span_id(number_get(body.data, 8));
    bool has_waited = x->asked->has_waited;
    size_t at = out_mark(x->out);

    /* An UNLOCK may have overtaken it. */
    if (x->worker->routes.routes == NULL || (has_waited && !key_locks_have(x->server->key_locks, id))) {
        x->asked->status = PEER_OVERLOADED;
        return;
    }
    lock_share_take(x, x->asked->node, body, x->asked->link, x->out);
    if (!has_waited && (body.data[8] & LOCK_WAITS) && !x->out->failed && x->out->data[at] == SHARE_BUSY)
        (void)exec_park_early(x, (span){0}, after(x->steady, (span){KEY_LOCKS_LOOK_MS}), "another-node");
}

void lock_share_unlock(struct worker *w, uint64_t lock)
{
    if (!(lock & PEER_LOCK_COMMITS)) {
        key_locks_release(w->server->key_locks, span_id(lock));
        return;
    }
    key_locks_commit(w->server->key_locks, lock & PEER_LOCK_TOKEN);
    lock_watch(w);
}

/* ---- the requests of a span ---- */

/* A node on a detour may have a share of its own. And the coordinator may only have guessed that the joint
 * node has a key. */
static bool is_passed_on(struct exec *x, const struct peer_header *h, const struct entry *e)
{
    uint8_t room[COMMAND_KEY_ROOM];
    struct key key;

    if (h->kind == PEER_TRANSACTION)
        return (h->flags & PEER_HOPS) == HOPS_BY_ANOTHER;
    if (h->kind != PEER_REQUEST || e->command == NULL || x->worker->routes.routes == NULL ||
        !command_arity_ok(e->command->arity, e->request.argc))
        return false;
    if ((key = entry_key(x, e, room)).data == NULL)
        key = e->key; /* the first of several keys */
    return key.data != NULL && keys_holder(x->worker, x->db, key_slice(&key)) != ROUTE_HERE;
}

static struct span_state look_at_locks(struct worker *w, struct asked *asked, unsigned how)
{
    struct span_state state = key_locks_look(w->server->key_locks, asked->lock & PEER_LOCK_TOKEN, how);

    asked->has_all_locks =
        state.is_granted && w->routes.routes != NULL && state.version == w->routes.routes->version;
    return state;
}

/* Rule 5 of recovery.h. The UNLOCK may have been lost. */
static bool may_run_without_locks(struct worker *w, struct asked *asked)
{
    uint64_t token = asked->lock & PEER_LOCK_TOKEN;

    asked->header.has_locks = false;
    key_locks_release(w->server->key_locks, span_id(token));
    return !key_locks_look(w->server->key_locks, token, 0).is_committed;
}

static bool may_run_with_locks(struct worker *w, struct asked *asked)
{
    uint64_t terms = asked->lock & PEER_LOCK_TERMS;
    bool commits = asked->lock & PEER_LOCK_COMMITS;
    struct span_state state;

    asked->frees_keys = asked->lock & PEER_LOCK_ENDS;
    state = look_at_locks(w, asked, (asked->frees_keys ? LOOK_BRINGS_SHARE : 0) | (commits ? LOOK_RUNS : 0));
    asked->is_running = commits && state.is_granted && !state.is_sealed;
    return (terms == 0 || state.is_granted) && !(terms == PEER_LOCK_REPEATS && state.had_share) &&
           !(commits && state.is_sealed);
}

bool lock_share_admits(struct exec *x, struct asked *asked, const struct entry *e)
{
    const struct peer_header *h = &asked->header;

    asked->lock = h->has_locks && !(h->marks & PEER_GUARDED) ? h->epoch : 0;
    asked->has_all_locks = h->has_locks && asked->lock == 0;
    asked->lacks_lock = asked->is_blocked = asked->frees_keys = false;
    if (asked->lock & PEER_LOCK_GIVEN_UP)
        asked->lacks_lock = !may_run_without_locks(x->worker, asked);
    else if (asked->lock != 0 && !is_passed_on(x, h, e))
        asked->lacks_lock = !may_run_with_locks(x->worker, asked);
    else if (asked->lock != 0)
        (void)look_at_locks(x->worker, asked, 0);
    return !asked->lacks_lock ||
           (h->kind != PEER_BUNDLE && (asked->lock & PEER_LOCK_TERMS) != PEER_LOCK_RESTARTS);
}

/* The frame may have waited for a key that had no holder. */
void lock_share_resume(struct exec *x, struct asked *asked, const struct entry *e)
{
    if ((asked->lock & PEER_LOCK_COMMITS) && !asked->is_running && !is_passed_on(x, &asked->header, e) &&
        x->session->gather == NULL && forward_progress(x, e) == ELSEWHERE_NOT)
        asked->lacks_lock = !may_run_with_locks(x->worker, asked);
    else if (asked->lock != 0 && asked->header.has_locks)
        (void)look_at_locks(x->worker, asked, 0);
}

void lock_share_note(const struct asked *asked, const struct command *c, const struct request *rq,
                     struct out *digests)
{
    if (asked->is_running && !asked->frees_keys && !asked->lacks_lock)
        intents_digest(c, rq, digests);
}

void lock_share_done(struct worker *w, const struct asked *asked)
{
    if (asked->frees_keys && !asked->lacks_lock && asked->status == PEER_OK)
        key_locks_free_keys(w->server->key_locks, asked->lock & PEER_LOCK_TOKEN);
}

void lock_share_leave(struct worker *w, struct asked *asked, struct out *digests)
{
    struct slice executed = {0};

    if (!asked->is_running)
        return;
    if (digests != NULL)
        executed = (struct slice){digests->data, digests->failed ? SIZE_MAX : digests->len};
    /* With other routes, this node may have got the keys of a failed one, for which it has no intents. */
    key_locks_leave(w->server->key_locks, asked->lock & PEER_LOCK_TOKEN, executed,
                    asked->has_all_locks && option_live(w->exec.options, self_check));
    asked->is_running = false;
    if (digests != NULL)
        out_free(digests);
}
