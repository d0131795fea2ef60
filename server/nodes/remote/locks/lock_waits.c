#include "server/nodes/remote/locks/lock_waits.h"

#include "server/command/handlers.h"
#include "server/core/post.h"
#include "server/nodes/near/key_locks.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/locks/lock_share.h"
#include "server/nodes/remote/locks/lock_watch.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/nodes/remote/snapshot/quiet_reads.h"
#include "server/push/park.h"

static const char waits_for_lock[] = "a-lock";

/* ---- the keys of a request ---- */

struct used {
    struct exec *x;
    bool writes, is_locked;
    struct out *keys; /* NULL: they are only looked at */
};

static struct locked_key locked_key_of(const struct exec *x, struct slice name, bool writes)
{
    return (struct locked_key){
        .hash = store_key_in(x->store, x->db, name).hash, .writes = writes, .own_span = locking_token(x)};
}

static void use_key(void *arg, struct slice name)
{
    struct used *u = arg;
    struct locked_key key = locked_key_of(u->x, name, u->writes);

    if (u->keys != NULL)
        out_append(u->keys, &key, sizeof key);
    else
        u->is_locked = u->is_locked || key_locks_cover(u->x->server->key_locks, key);
}

static void use_keys(struct used *u, const struct command *c, const struct request *rq)
{
    const struct transaction *t = u->x->session->transaction;

    if (c->asks != ASK_BY_QUEUE) {
        u->writes = command_flags(c, rq) & CMD_WRITE;
        keys_each(u->x, c, rq, use_key, u);
        return;
    }
    for (const struct queued *q = t != NULL ? t->first : NULL; q != NULL; q = q->next) {
        IN_DB_OF(u->x, q);

        use_keys(u, q->command, &q->request);
    }
}

static bool sorts_by_patterns(const struct command *c, const struct request *rq)
{
    for (uint32_t i = 2; (c->handler == cmd_sort || c->handler == cmd_sort_ro) && i < rq->argc; i++) {
        if (slice_is(rq->argv[i], "by") || slice_is(rq->argv[i], "get"))
            return true;
    }
    return false;
}

static bool may_use_any_key(const struct queued *q)
{
    return command_is_script(q->command) || sorts_by_patterns(q->command, &q->request);
}

/* ---- waiting ---- */

/* A request that must not wait any longer has been here before the lock, or its node stops. */
static bool take_turn(struct exec *x, enum lock_kind kind, const struct out *keys)
{
    struct session *s = x->session;
    struct lock_request rq = {.id.token = address_of(s),
                              .kind = kind,
                              .keys = (const void *)keys->data,
                              .keys_len = keys->failed ? 0 : keys->len / sizeof *rq.keys,
                              .waiter = address_of(s),
                              .max_wait = lock_max_wait(x)};
    bool is_alone = x->alone, waits;

    if (!(s->holding & HOLDS_LOCK_TURN))
        s->was_fresh = s->outcome == PARK_FRESH;
    s->holding |= HOLDS_LOCK_TURN;
    if (key_locks_take(x->server->key_locks, &rq, x->steady) == LOCK_GRANTED)
        return true;
    lock_watch(x->worker);
    x->alone = false; /* it has changed nothing yet */
    waits = exec_park_early(x, (span){0}, after(x->steady, (span){KEY_LOCKS_LOOK_MS}), waits_for_lock);
    x->alone = is_alone;
    counter_add(x->counters, locks_waits, waits && s->outcome == PARK_FRESH);
    return !waits;
}

/* The handler must not take the wait for one of its own. */
static bool go_on(struct session *s)
{
    if ((s->holding & HOLDS_LOCK_TURN) && s->was_fresh && s->outcome == PARK_WOKEN)
        s->outcome = PARK_FRESH;
    return true;
}

bool lock_waits_admit_script(struct exec *x)
{
    if (x->worker->links == NULL || !routes_of_several(x->worker->routes.routes) || exec_has_locks(x))
        return true;
    return take_turn(x, LOCK_OF_SCRIPT, &(struct out){0}) && go_on(x->session);
}

bool lock_waits_admit(struct exec *x, const struct command *c, const struct request *rq)
{
    const struct transaction *t = x->session->transaction;
    struct used used = {.x = x};
    struct out keys = {0};
    bool is_admitted;

    if (c->asks == ASK_BY_QUEUE ? t != NULL && transaction_has(t, may_use_any_key) : sorts_by_patterns(c, rq))
        return lock_waits_admit_script(x);
    if (key_locks_some(x->server->key_locks) && !exec_has_all_locks(x))
        use_keys(&used, c, rq);
    if (!used.is_locked)
        return go_on(x->session);
    used.keys = &keys;
    use_keys(&used, c, rq);
    is_admitted = take_turn(x, LOCK_OF_WAITER, &keys);
    out_free(&keys);
    counter_add(x->counters, gather_writes_delayed,
                !is_admitted && used.writes && exec_outcome(x) == PARK_FRESH);
    return is_admitted && go_on(x->session);
}

struct cache_read {
    struct exec *x;
    bool is_blocked, may_miss;
};

static void look_at_read(void *arg, struct slice name)
{
    struct cache_read *r = arg;

    r->is_blocked =
        r->is_blocked || key_locks_block(r->x->server->key_locks, locked_key_of(r->x, name, false));
    r->may_miss &= outage_max_wait(r->x, 0, name) != MAX_WAIT_FULL;
}

bool lock_waits_in_vain(struct exec *x, const struct entry *e)
{
    const struct command *c = e->command;
    struct cache_read read = {.x = x, .may_miss = true};

    if (!key_locks_some_blocked(x->server->key_locks) || exec_has_all_locks(x) || command_is_script(c) ||
        (command_flags(c, &e->request) & (CMD_READONLY | CMD_BLOCKING)) != CMD_READONLY ||
        !(command_is_of_one_key(c, &e->request) || c->asks == ASK_HOLDERS_LIST ||
          c->asks == ASK_HOLDERS_HITS))
        return false;
    keys_each(x, c, &e->request, look_at_read, &read);
    if (!read.is_blocked || !read.may_miss)
        return false;
    if (x->asked != NULL) {
        x->asked->status = PEER_NOT_MINE;
        x->asked->is_blocked = true;
        return true;
    }
    if (wait_budget_allows(x, wait_budget_began(x), (span){option_live(x->options, cluster_hold_ms)}))
        return false;
    wait_budget_charge(x, wait_budget_began(x));
    return true;
}

bool lock_waits_delay_read(struct exec *x, const struct request *rq)
{
    struct used used = {.x = x};

    for (uint32_t i = 1; key_locks_some(x->server->key_locks) && !exec_has_all_locks(x) && i < rq->argc; i++)
        use_key(&used, rq->argv[i]);
    return used.is_locked || !quiet_read_still_holds(x);
}

bool lock_waits_delay_pop(struct exec *x, const struct command *c, const struct request *rq)
{
    struct used used = {.x = x, .writes = true};

    if (c->handler == cmd_blmove || c->handler == cmd_brpoplpush)
        use_key(&used, rq->argv[2]);
    return used.is_locked;
}

bool lock_waits_pin(struct worker *w, const struct node_question *q, const struct key *key)
{
    enum { ASKS_AGAIN_MS = 100 };
    struct key_locks *locks = w->server->key_locks;
    struct lock_request turn = {.id = {ID_OF_KEY, key->hash},
                                .kind = LOCK_OF_WAITER,
                                .keys = &(struct locked_key){.hash = key->hash, .writes = true},
                                .keys_len = 1,
                                .waiter = LOCK_POLLS,
                                .max_wait = {ASKS_AGAIN_MS}};

    if (!key_locks_pin(locks, key->hash, q->header->flags & PEER_AWAITED ? node_id_mark(q->from) : 0)) {
        key_locks_release(locks, turn.id);
        return false;
    }
    (void)key_locks_take(locks, &turn, w->steady);
    lock_watch(w);
    return true;
}

void lock_waits_done(struct exec *x)
{
    if (x->session->parked != PARK_WAITING || x->session->waits_for != waits_for_lock)
        lock_waits_end(x->worker, x->session);
}

void lock_waits_end(struct worker *w, struct session *s)
{
    s->holding &= ~(unsigned)HOLDS_LOCK_TURN;
    key_locks_release(w->server->key_locks, (struct lock_id){.token = address_of(s)});
}
