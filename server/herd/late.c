/* late.c - the second half of protect.h: values that clients store, and keys that they delete. Values of keys
 * with a rule are refused if they came too late. */
#include <stdlib.h>

#include "server/base/gate.h"
#include "server/herd/known_key.h"
#include "server/herd/loads/reload.h"
#include "server/herd/misses.h"
#include "server/herd/moves/moving_loads.h"
#include "server/herd/open_misses.h"
#include "server/herd/places.h"
#include "server/herd/protect.h"
#include "server/herd/refresh.h"
#include "server/nodes/control/routes.h"
#include "server/store/eviction/keep_all.h"

bool protect_has_missed(const struct exec *x, const struct key *key)
{
    return protect_was_missed_elsewhere(x) || open_misses_has(x->worker, key->hash, false) ||
           misses_find(misses_owner(x->session, x->asked), key->hash, places_owner(x)) != NULL;
}

bool protect_has_uncounted_slow(const struct exec *x, const struct key *key)
{
    struct forgotten_load load = loads_uncounted(x->worker, key);

    return load.is_deleted || (load.until.ms != 0 && load.drops != (uint32_t)store_last_drop(x->store));
}

/* Returns true if the key counts as deleted only because all forgotten keys do. On a busy node, this may
 * never end, so fresh values cannot wait for it. */
static bool is_presumed_deleted(const struct fetching *f, const struct fetching_by *by)
{
    return by->now.ms < f->forgotten->all_deleted_until_ms && by->now.ms >= f->lost_until_ms &&
           !forgotten_find(f->forgotten, by->key, false, by->now).is_deleted;
}

/* Returns true if the value belongs to a load that the node counts. If several threads use the connection,
 * that is only likely, and with a rule it is not enough while the uncounted values are still due. */
static bool is_explained(const struct fetching *f, const struct fetching_by *by,
                         const struct fetching_value *v, bool is_shared, instant uncounted_until)
{
    if (is_shared && by->own != OWN_UNKNOWN &&
        since(uncounted_until, by->now).ms > by->longest.ms - by->lost_after.ms &&
        !is_presumed_deleted(f, by))
        return false;
    return (load_cases[v->state].ends_fetch && (!v->sample.unmatched || is_shared)) ||
           (by->own == OWN_FRESH && !by->own_dropped);
}

/* Returns true if the value may come from a load that the node does not count, and that was overtaken. */
static bool may_be_uncounted(const struct exec *x, const struct key *key, const struct fetching_by *by,
                             const struct fetching_value *v, bool is_shared)
{
    struct forgotten_load load = loads_uncounted(x->worker, key);

    if (load.until.ms == 0 || is_explained(x->server->herd->fetching, by, v, is_shared, load.until))
        return false;
    /* Readers wait for this value, and its connection looks like a writer's. */
    if (load_cases[v->state].ends_fetch && by->waiting > 0 && by->own == OWN_NONE &&
        !pools_is_reader(x->server->herd->fetching->pools, by->client))
        return false;
    return load.is_deleted || fetching_was_dropped(by, load.drops);
}

/* Ends the misses of the client in both places of misses.h. Only its connection knows those that a previous
 * holder has reported, or that no holder has seen. Returns false if there is none. */
static bool take_both(struct exec *x, const struct key *key, uint64_t client, struct miss *miss)
{
    struct miss listed;
    bool is_open = open_misses_take(x->worker, key->hash, client, miss);

    if (!misses_take(x->worker, misses_owner(x->session, x->asked), key->hash, client, &listed))
        return is_open;
    if (listed.moved != misses_moved(x->worker, key_slice(key))) {
        *miss = listed;
        return true;
    }
    if (is_open && is_before(miss->old_at, listed.old_at))
        miss->old_at = listed.old_at;
    return is_open;
}

/* Ends a miss of the client, and describes its misses in *by. Returns false if it has none. */
static bool take_miss(struct exec *x, const struct key *key, struct fetching_by *by, struct miss *miss)
{
    by->own = OWN_NONE;
    if (!take_both(x, key, by->client, miss))
        return false;
    if (protect_is_atomic(x) && miss->cleared_at.ms == x->steady.ms)
        miss->when = miss->cleared;
    if (fetching_has_changed(x->server->herd->fetching, by->key, miss->when))
        by->own = OWN_OLD;
    else
        by->own = miss->old_at.ms != 0 ? OWN_MIXED : OWN_FRESH;
    by->clears = by->own == OWN_FRESH && miss->when == miss->cleared && miss->cleared != 0 &&
                 !fetching_was_dropped(by, miss->drops);
    by->missed_twice = miss->streak > 1;
    by->has_rival = by->missed_twice && open_misses_has(x->worker, key->hash, true);
    by->own_age = since(by->now, miss->at);
    by->old_age = since(by->now, miss->old_at);
    by->own_dropped = fetching_was_dropped(by, miss->drops);
    return true;
}

/* Learns from a value that has ended a fetch. */
static void learn(struct exec *x, const struct store_edit *edit, const struct known *k,
                  const struct fetching_value *v)
{
    struct herd *h = x->server->herd;
    struct advice_cause cause = {ADVICE_OLD_VALUES, (uint32_t)v->sample.took.ms,
                                 (uint32_t)known_max_wait_ms(x, k->rule)};

    if (v->state == LOAD_TOLERATED && k->fill_profile.filled)
        advice_note(&h->advice, herd_name(edit), cause);
    cause.reason = v->crowd == CROWD_BLOCKED                              ? ADVICE_CONNECTIONS
                   : !fetching_fits(v->sample.took.ms, cause.max_wait_ms) ? ADVICE_SLOW
                                                                          : ADVICE_WASTED_WAITS;
    if (cause.reason == ADVICE_WASTED_WAITS && k->rule == NULL &&
        known_was_just_deleted(x, &edit->key, v->last_miss))
        cause.reason = ADVICE_DELETED;
    if (v->crowd != CROWD_NONE && cause.max_wait_ms > 0 &&
        (cause.reason != ADVICE_WASTED_WAITS || (k->fill_profile.filled && k->fill_profile.wasted_wait)))
        advice_note(&h->advice, herd_name(edit), cause);
    if (v->sample.teaches)
        fill_profiles_filled(h->fill_profiles, k->prefix, &v->sample);
    if (v->sample.unmatched && x->asked == NULL)
        x->session->is_pooled = true;
}

/* Learns whether this kind's clients use pools. A connection that has never missed a key is a writer's. */
static void learn_pools(struct exec *x, const struct known *k, const struct fetching_value *v)
{
    bool is_surplus = v->state == LOAD_SURPLUS || v->state == LOAD_HIDES_WRITE;

    if (is_surplus ||
        (v->sample.unmatched && pools_is_reader(x->server->herd->fetching->pools, places_owner(x)) &&
         (v->sample.teaches || !k->fill_profile.pooled)))
        fill_profiles_unmatched(x->server->herd->fill_profiles, k->prefix, is_surplus, x->steady);
}

/* Records how long the fetch took, and returns it. `own` is NULL if the connection has not missed the key. */
static uint32_t note_took(struct exec *x, const struct known *k, const struct fetching_value *v,
                          const struct miss *own)
{
    CHECK(own != NULL || load_cases[v->state].ends_fetch);
    bool exact = own != NULL && !own->several && !k->fill_profile.pooled;
    bool is_own = exact || !load_cases[v->state].ends_fetch;
    uint32_t took = (uint32_t)(is_own ? since(x->steady, own->at).ms : v->sample.took.ms);

    counter_add(x->counters, herd_fills, 1);
    /* The later values of a herd are not measured from their own misses. */
    if (exact ? v->sample.teaches || !k->fill_profile.busy || took > k->fill_profile.slowest_ms
              : v->sample.teaches && (v->sample.first || k->rule == NULL))
        fill_profiles_took(x->server->herd->fill_profiles, k->prefix, took, x->steady);
    return is_own ? took : (uint32_t)min_i64(v->slowest.ms, option_live(x->options, lease_max_ms));
}

/* The refused value may also be a new one, which its client has not loaded. So the value in the cache has to
 * go, and those that are being loaded are old, also with a lease. */
static void refuse(struct exec *x, struct store_edit *edit, enum load_action action, bool own)
{
    bool drops = action == VALUE_DELETE || !lease_is_out(edit);

    herd_note_late(x, herd_name(edit));
    if (action == VALUE_IGNORE)
        return;
    if (action == VALUE_DELETE && !own)
        fetching_changed(x->server->herd->fetching, edit->key.hash);
    if (drops && edit->found)
        store_edit_drop(edit);
    else if (drops)
        protect_drop(x, edit); /* which spares the value of a soft delete */
    store_edit_note_refused(edit);
    herd_changed(x->server, edit->key.db, herd_name(edit), false);
}

/* Returns false if the value is probably a writer's, which needs no reload. */
static bool may_be_loaded(const struct fetching *f, const struct fetching_by *by,
                          const struct fetching_value *v)
{
    return load_cases[v->state].ends_fetch &&
           (!v->sample.unmatched || v->sample.reread || by->pooled ||
            (by->own == OWN_UNKNOWN ? v->spare > 0 : pools_is_reader(f->pools, by->client)));
}

enum protect_late protect_came_slow(struct exec *x, struct store_edit *edit, struct store_value *value,
                                    bool is_there, enum protect_store how)
{
    struct herd *h = x->server->herd;
    struct fetching_value v;
    struct fetching_by by;
    struct miss miss;
    struct known k;
    enum load_cached cached = is_there ? CACHED_SAME : edit->found ? CACHED_OTHER : CACHED_NOTHING;
    enum load_action action;
    bool own, accepts, is_shared;

    if (!protect_has_rule(x, herd_name(edit)) &&
        fetching_stored_simply(h->fetching, edit->key.hash, places_owner(x), store_last_drop(x->store))) {
        counter_add(x->counters, herd_fills, 1);
        return PROTECT_IN_TIME;
    }
    if (!known_find(x, &edit->key, &k))
        return PROTECT_IN_TIME;
    by = known_fetch(x, &edit->key, value != NULL ? value->tags : NULL, &k);
    own = k.rule != NULL && take_miss(x, &edit->key, &by, &miss);
    /* max-age promises more than a guess can keep, and it stores an ambiguous value anyway */
    by.trusts = !by.limited && (k.rule != NULL || !x->session->is_pooled);
    by.reconnects = routes_saw_departure(x->worker, by.lost_after);
    by.replaces = edit->found && !is_there;
    by.partial = how == PROTECT_PART;
    by.waiting = waiters_count(h->waiters, by.key, edit->key.db);
    is_shared = fetching_is_shared(h->fetching, &by);
    v = fetching_stored(h->fetching, &by, value != NULL ? value->head : (struct slice){0});
    /* A conditional store may take a lock or start a counter, so a forgotten load must not refuse it. */
    if (how == PROTECT_WHOLE && (k.rule != NULL || !by.limited) &&
        may_be_uncounted(x, &edit->key, &by, &v, is_shared))
        v.state = load_cases[v.state].if_forgotten;
    if (how == PROTECT_PART && k.rule == NULL && v.state == LOAD_STALE)
        v.state = LOAD_TOLERATED;
    CHECK(k.rule != NULL || (!v.late && v.state != LOAD_SUPERSEDED && v.state != LOAD_SURPLUS));
    if (k.rule != NULL) {
        v.late |= protect_was_missed_elsewhere(x) ||
                  (own && miss.moved != misses_moved(x->worker, herd_name(edit)));
        learn_pools(x, &k, &v);
    }
    if (load_cases[v.state].ends_fetch)
        learn(x, edit, &k, &v);
    action = load_decide(v.state, cached, v.late);
    accepts = action == VALUE_STORE;
    if (own || load_cases[v.state].ends_fetch) {
        uint32_t took = note_took(x, &k, &v, own ? &miss : NULL);

        if (k.rule != NULL && k.rule->fetches > 0)
            places_leave(x->server, by.client, &edit->key, !v.late, x->steady, took);
        if (k.rule != NULL && accepts) {
            edit->announced = true;
            if (k.rule->early != EARLY_OFF)
                refresh_note_fill(x, edit, value, took);
            /* The values of a herd are no changes, or else they would delete each other. */
            if (!is_there && !own)
                fetching_changed(h->fetching, by.key);
        }
    }
    if (v.state == LOAD_TOLERATED && by.limited)
        store_edit_deleted(edit); /* so the value lives only briefly, see groups/age_limits.h */
    /* In a pool, a reload of single fields looks like a write, and could undo a real one. */
    if (accepts && how != PROTECT_CONDITIONAL &&
        !(by.partial && k.rule != NULL && (is_shared || v.sample.reread || v.sample.unmatched)) &&
        !(edit->found && state_exists(edit->state)) && may_be_loaded(h->fetching, &by, &v))
        v.spare += reload_choose(x, &edit->key, &k, &by, &v);
    /* Except in a pool, the holder of a lock has missed the key twice over this connection. */
    if (own && !miss.several &&
        (!is_shared || (pools_marks(h->fetching->pools, by.client) & POOLS_MULTIPLEXED)))
        v.spare = 0;
    if (k.rule != NULL && load_cases[v.state].ends_fetch)
        fill_profiles_note_sign(h->fill_profiles, k.prefix, &v, by.now);
    if (accepts)
        return PROTECT_IN_TIME;
    if (load_cases[v.state].is_old &&
        (by.lock == OWN_LOCK_EXCLUDES || (by.lock == OWN_LOCK_REREADS && v.spare > 2)))
        advice_note(&h->advice, herd_name(edit), (struct advice_cause){.reason = ADVICE_LOCK});
    refuse(x, edit, action, own);
    return action == VALUE_REJECT ? PROTECT_LATE : PROTECT_LATE_UNSAID;
}

/* The old value is not served for longer than it would have been without the delete. */
void protect_drop_slow(struct exec *x, struct store_edit *edit)
{
    const struct herd_rule *rule = known_rule(x->server, herd_name(edit));
    int64_t grace_ms;

    edit->announced = true; /* by protect_deleted() */
    if (rule == NULL || !rule->soft_deletes || store_keeps_by_name(x->store, edit->key.db, herd_name(edit))) {
        store_edit_drop(edit);
        return;
    }
    grace_ms = rule->grace_ms > 0 ? rule->grace_ms : (uint32_t)option_live(x->options, herd_grace_ms);
    if (edit->found && edit->expires.ms != 0)
        grace_ms = min_i64(grace_ms, since(edit->expires, edit->now).ms + rule->grace_ms);
    (void)lease_invalidate(edit, (uint32_t)grace_ms);
}

void protect_note_delete(struct exec *x, const struct key *key)
{
    struct fetching *f = x->server->herd->fetching;
    struct miss own;
    bool was_fresh = protect_is_atomic(x) && open_misses_get(x->worker, key->hash, places_owner(x), &own) &&
                     !fetching_has_changed(f, key->hash, own.when);

    fetching_changed(f, key->hash);
    if (was_fresh) {
        own.cleared = fetching_time(f);
        own.cleared_at = x->steady;
        open_misses_put(x->worker, &own);
    }
}

void protect_deleted_slow(struct exec *x, const struct store_edit *edit, bool copy)
{
    struct fetching_by by;
    struct known k;

    if (!known_find(x, &edit->key, &k))
        return;
    by = known_fetch(x, &edit->key, NULL, &k);
    by.copies |= copy;
    fetching_deleted(x->server->herd->fetching, &by);
    if (by.copies)
        herd_changed(x->server, edit->key.db, herd_name(edit), false);
}

void protect_refused(struct exec *x, const struct key *key)
{
    struct fetching *f = protect_fetching(x);
    uint64_t client = places_owner(x);

    if (f == NULL || !protect_on(x))
        return;
    fetching_left(f, key->hash, client);
    places_leave(x->server, client, key, false, x->steady, 0);
    herd_changed(x->server, key->db, key_slice(key), false);
}

void protect_leave(struct worker *w, struct session *s)
{
    struct herd *h = w->server->herd;

    if (s->misses == NULL)
        return;
    (void)gate_enter(w->server->gate, w->index);
    for (unsigned i = 0; i < s->misses->len; i++) {
        const struct miss *miss = &s->misses->list[i];

        open_misses_remove(w, miss->key, miss->client);
        if (miss->key != 0 && h->fetching != NULL &&
            fetching_disconnected(h->fetching, miss->key, miss->client))
            herd_wake(w->server, waiters_first(h->waiters, miss->key, miss->db));
    }
    free(s->misses);
    s->misses = NULL;
    s->misses_bytes = 0;
    places_leave_all(w->server, s, w->steady);
    gate_leave(w->server->gate, w->index);
}

/* ---- what the store calls for each value ---- */

/* Notes that a key with a rule has changed. If the client that changes it has missed it, for example before
 * an INCR, its next SET is an independent write and not a fill. */
static void note_change(struct server *server, const struct key *key)
{
    struct worker *me = post_me();
    struct miss *miss;

    fetching_changed(server->herd->fetching, key->hash);
    if (me == NULL || me->serving == NULL || me->exec.session == NULL)
        return;
    open_misses_remove(me, key->hash, places_owner(&me->exec));
    miss = misses_find(misses_owner(me->exec.session, me->exec.asked), key->hash, places_owner(&me->exec));
    if (miss != NULL)
        miss->key = 0;
}

/* Origins decide for themselves when to load a key again. */
static bool comes_from_client(const struct key *key)
{
    struct worker *me = post_me();

    return me != NULL && me->serving != NULL && !known_has_origin(&me->exec, key);
}

static bool carries_over(const struct store_edit *before, const struct store_value *value)
{
    return before->found && value->expires.ms == before->expires.ms && !value->sets_expiry;
}

/* Returns the duration of the fetch for the eviction policy. It was measured by the client with the token, by
 * the origin or by protect_came_slow(), or it is the time since the lease was granted, or since the miss.
 * Keys that a client has missed together share this time. */
static uint32_t fetch_took(struct server *server, const struct store_edit *before,
                           const struct store_value *value)
{
    struct fetch_time missed =
        fetch_times_take(server->herd->fetch_times, before->key.hash, store_edit_steady(before));
    uint32_t ms = value->herd.fill_ms;

    if (ms == 0)
        ms = lease_is_out(before) ? lease_took(before) : missed.ms;
    if (missed.keys > 1 && comes_from_client(&before->key))
        return (uint32_t)(((uint64_t)ms + missed.keys - 1) / missed.keys);
    return ms;
}

/* Called under the lock of the shard. */
uint32_t herd_shape(void *arg, const struct store_edit *before, struct store_value *value)
{
    const struct herd_rules *rules = herd_rules_now(arg);
    const struct herd_rule *rule;
    uint32_t took;

    if (rules == NULL || server_db_is_hidden(arg, before->key.db))
        return 0;
    took = rules->measures ? fetch_took(arg, before, value) : 0;
    if ((rule = rules_find(rules, herd_name(before))) == NULL)
        return took;
    if (!before->announced)
        note_change(arg, &before->key);
    if (store_keeps_by_name(((struct server *)arg)->store, before->key.db, herd_name(before)))
        return took;
    if (value->herd.fill_ms > 0 && rule->early != EARLY_OFF && comes_from_client(&before->key))
        refresh_plan(before, value);
    if (value->state == ITEM_LIVE && value->expires.ms != 0 && value->herd.grace_ms == 0 &&
        !carries_over(before, value))
        value->herd.grace_ms = rule->grace_ms;
    return took;
}
