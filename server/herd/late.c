/* late.c - the second half of protect.h: values that clients store, and keys that they delete. Values of keys
 * with a rule are refused if they came too late. */
#include <stdlib.h>
#include <sys/param.h>

#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/herd/known_key.h"
#include "server/herd/loads/reload.h"
#include "server/herd/misses.h"
#include "server/herd/moves/moving_loads.h"
#include "server/herd/open_misses.h"
#include "server/herd/places.h"
#include "server/herd/protect.h"
#include "server/herd/refresh.h"
#include "server/store/eviction/keep_all.h"

/* Returns true if the value may be older than a delete, although the node has no record of its miss. */
static bool lacks_record(const struct exec *x, const struct fetching_by *by)
{
    struct fetching *f = x->server->herd->fetching;
    int64_t dropped_ms;

    if (loads_are_unknown(x->worker) || !loads_may_be_unreported(x->worker))
        return loads_are_unknown(x->worker);
    dropped_ms = MAX(f->flushed_ms, by->dropped != 0 ? store_drop_time(x->store, by->dropped).ms : 0);
    return recent_keys_has(&f->deleted, by->key, by->now, by->longest) ||
           by->now.ms < dropped_ms + by->longest.ms;
}

bool protect_has_missed(const struct exec *x, const struct key *key)
{
    return x->token != TOKEN_NONE || protect_was_missed_elsewhere(x) ||
           open_misses_has(x->worker, key->hash) || loads_are_unknown(x->worker) ||
           loads_may_be_unreported(x->worker) ||
           misses_find(misses_owner(x->session, x->asked), key->hash, places_owner(x)) != NULL;
}

bool protect_has_uncounted_slow(const struct exec *x, const struct key *key)
{
    struct forgotten_load load = loads_uncounted(x->worker, key);

    return load.is_deleted || (load.until.ms != 0 && load.drops != (uint32_t)store_last_drop(x->store));
}

/* Returns true if the value probably belongs to a load that the node counts. If several threads use the
 * connection, the uncounted loads must be overdue, unless all forgotten keys count as deleted. */
static bool seems_counted(const struct fetching *f, const struct fetching_by *by,
                          const struct fetching_value *v, instant uncounted_until)
{
    if (!v->ends_fetch)
        return by->own == OWN_FRESH;
    if (by->was_shared)
        return by->own == OWN_UNKNOWN || by->now.ms < f->forgotten->all_deleted_until_ms ||
               since(uncounted_until, by->now).ms <= by->longest.ms - by->lost_after.ms;
    /* Readers may also wait for the value of a connection that looks like a writer's. */
    return !v->sample.unmatched ||
           (by->waiting > 0 && by->own == OWN_NONE && !pools_is_reader(f->pools, by->client));
}

/* The fence proves nothing if a delete may have overtaken a load that it does not count. A conditional store
 * may take a lock or start a counter, and a part may belong to any value, so they are not refused. */
static enum stale_verdict judge_uncounted(const struct exec *x, const struct fetching_by *by,
                                          const struct fetching_value *v, struct forgotten_load load,
                                          enum protect_store how)
{
    bool has_rule = by->own != OWN_UNKNOWN;

    if (load.until.ms == 0 || !(load.is_deleted || fetching_was_dropped(by, load.drops)))
        return has_rule && lacks_record(x, by) ? VALUE_PROBATION : VALUE_STORE;
    if (!has_rule && (how != PROTECT_WHOLE || by->limited))
        return VALUE_STORE;
    return how != PROTECT_WHOLE || seems_counted(x->server->herd->fetching, by, v, load.until)
               ? VALUE_PROBATION
               : VALUE_DELETE;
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
    return is_open;
}

/* Ends a miss of the client, and describes its misses in *by. Returns false if it has none. */
static bool take_miss(struct exec *x, const struct key *key, struct fetching_by *by, struct miss *miss)
{
    by->own = OWN_NONE;
    if (!take_both(x, key, by->client, miss))
        return false;
    by->own = fetching_has_changed(x->server->herd->fetching, by->key, miss->when) ? OWN_OLD : OWN_FRESH;
    by->missed_twice = miss->streak > 1;
    return true;
}

/* Returns true if the client has named a library for Node.js. These share one connection. */
static bool needs_hook(const struct exec *x)
{
    static const char *const libraries[] = {"ioredis", "iovalkey", "node-redis"};
    const char *name = x->asked == NULL && !x->session->polls ? x->session->lib_name : NULL;

    for (size_t i = 0; name != NULL && i < sizeof libraries / sizeof *libraries; i++) {
        if (strncmp(name, libraries[i], strlen(libraries[i])) == 0)
            return true;
    }
    return false;
}

static enum advice_reason reason_of_crowd(const struct exec *x, const struct fetching_value *v,
                                          uint32_t max_wait_ms)
{
    if (v->crowd == CROWD_ATOMIC)
        return ADVICE_TRANSACTIONS;
    if (v->crowd == CROWD_BLOCKED || (v->crowd == CROWD_LOADED && needs_hook(x)))
        return ADVICE_CONNECTIONS;
    return fetching_fits(v->sample.took.ms, max_wait_ms) ? ADVICE_WASTED_WAITS : ADVICE_SLOW;
}

/* Learns from a value that has ended a fetch. */
static void learn(struct exec *x, const struct store_edit *edit, const struct known *k,
                  const struct fetching_value *v)
{
    struct herd *h = x->server->herd;
    struct advice_cause cause = {ADVICE_OLD_VALUES, (uint32_t)v->sample.took.ms,
                                 (uint32_t)known_max_wait_ms(x, k->rule)};

    if (v->is_old && v->verdict == VALUE_STORE && k->rule == NULL && k->fill_profile.filled)
        advice_note(&h->advice, edit->key.db, herd_name(edit), cause);
    cause.reason = reason_of_crowd(x, v, cause.max_wait_ms);
    if (cause.reason == ADVICE_WASTED_WAITS && k->rule == NULL &&
        known_was_just_deleted(x, &edit->key, v->last_miss))
        cause.reason = ADVICE_DELETED;
    if (v->crowd != CROWD_NONE && cause.max_wait_ms > 0 &&
        (cause.reason != ADVICE_WASTED_WAITS || (k->fill_profile.filled && k->fill_profile.wasted_wait)))
        advice_note(&h->advice, edit->key.db, herd_name(edit), cause);
    if (v->sample.teaches)
        fill_profiles_filled(h->fill_profiles, k->prefix, &v->sample);
    if (v->sample.unmatched && x->asked == NULL)
        x->session->is_pooled = true;
}

/* Learns whether this kind's clients use pools. A connection that has never missed a key is a writer's. */
static void learn_pools(struct exec *x, const struct known *k, const struct fetching_value *v)
{
    bool is_surplus = !v->answers && v->verdict >= VALUE_DELETE;

    if (is_surplus || (v->ends_fetch && v->sample.unmatched &&
                       pools_is_reader(x->server->herd->fetching->pools, places_owner(x)) &&
                       (v->sample.teaches || !k->fill_profile.pooled)))
        fill_profiles_unmatched(x->server->herd->fill_profiles, k->prefix, is_surplus, x->steady);
}

/* Records how long the fetch took, and returns it. `own` is NULL if the connection has not missed the key. */
static uint32_t note_took(struct exec *x, const struct known *k, const struct fetching_value *v,
                          const struct miss *own)
{
    CHECK(own != NULL || v->ends_fetch);
    bool exact = own != NULL && !own->several && !k->fill_profile.pooled;
    bool is_own = exact || !v->ends_fetch;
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
static enum protect_late refuse(struct exec *x, struct store_edit *edit, const struct fetching_value *v,
                                bool own, bool is_hash)
{
    bool drops = (!v->late || !lease_is_out(edit) || protect_client_polls(x)) &&
                 !(is_hash && edit->found && state_exists(edit->state));

    herd_note_late(x, herd_name(edit));
    if (v->verdict == VALUE_IGNORE && !v->late && edit->found)
        return PROTECT_SUPERSEDED;
    if (!v->late && !own)
        fetching_changed(x->server->herd->fetching, edit->key.hash);
    if (drops && edit->found)
        store_edit_drop(edit);
    else if (drops)
        protect_drop(x, edit); /* which spares the value of a soft delete */
    store_edit_note_refused(edit);
    herd_changed(x->server, edit->key.db, herd_name(edit), false);
    return v->late ? PROTECT_LATE : PROTECT_LATE_UNSAID;
}

/* Returns false if the value is probably a writer's, which needs no reload. */
static bool may_be_loaded(const struct fetching *f, const struct fetching_by *by,
                          const struct fetching_value *v)
{
    return v->ends_fetch && (!v->sample.unmatched || v->sample.reread || by->pooled ||
                             (by->own == OWN_UNKNOWN ? v->spare > 0 : pools_is_reader(f->pools, by->client)));
}

/* Judges a value. All that can let it stay is here: the fence, and the loads that the fence does not count.
 */
static struct fetching_value judge(struct exec *x, const struct store_edit *edit, const struct known *k,
                                   struct fetching_by *by, struct slice bytes, enum protect_store how)
{
    struct fetching *f = x->server->herd->fetching;
    struct forgotten_load uncounted = loads_uncounted(x->worker, &edit->key);
    unsigned marks = pools_marks(f->pools, by->client);
    struct fetching_value v;

    by->is_value = true;
    by->partial = how == PROTECT_PART;
    by->adds_fields = k->rule != NULL && by->partial && edit->found && state_exists(edit->state) &&
                      (by->own != OWN_FRESH || by->was_shared);
    by->may_be_uncounted = k->rule != NULL && (uncounted.until.ms != 0 || x->token == TOKEN_UNCOUNTED ||
                                               loads_are_unknown(x->worker));
    by->serves_many = (marks & POOLS_SHARED) || (marks != 0 && by->pooled);
    by->waiting = waiters_count(x->server->herd->waiters, by->key, edit->key.db);
    v = fetching_stored(f, by, bytes);
    if (k->rule != NULL)
        learn_pools(x, k, &v);
    else if (by->partial)
        v.verdict = VALUE_STORE;
    enum stale_verdict verdict = judge_uncounted(x, by, &v, uncounted, how);

    v.verdict = MAX(v.verdict, verdict);
    return v;
}

/* See the rules in loads/polls.h. A lease does not notice the drop of a tag that only the value brings. */
static void judge_token(enum protect_token token, const struct fetching_by *by, struct fetching_value *v)
{
    if (token == TOKEN_VALID && !by->tagged) {
        v->verdict = VALUE_STORE;
        v->late = false;
    } else if (token == TOKEN_UNCOUNTED ||
               (token == TOKEN_ENDED && (!v->answers || v->verdict == VALUE_PROBATION))) {
        v->verdict = MAX(v->verdict, VALUE_DELETE);
    }
}

/* The reload of a hash would keep its limit, so only a string is refreshed early. */
static void put_on_probation(struct store_edit *edit, const struct store_value *value,
                             const struct fetching_by *by)
{
    uint32_t took_ms = value != NULL ? value->herd.fill_ms : 0;

    store_edit_limit(edit, by->longest, took_ms > 0 ? refresh_planned_ms(took_ms, by->longest) : 0);
    if (by->limited) /* so that it also keeps to its max-age */
        store_edit_deleted(edit);
}

enum protect_late protect_came_slow(struct exec *x, struct store_edit *edit, struct store_value *value,
                                    bool is_there, enum protect_store how)
{
    struct herd *h = x->server->herd;
    struct miss miss;
    struct known k;

    if (!protect_key_has_rule(x, &edit->key) &&
        fetching_stored_simply(h->fetching, edit->key.hash, places_owner(x), store_last_drop(x->store))) {
        counter_add(x->counters, herd_fills, 1);
        return PROTECT_IN_TIME;
    }
    if (!known_find(x, &edit->key, &k))
        return PROTECT_IN_TIME;
    struct fetching_by by = known_fetch(x, &edit->key, value != NULL ? value->tags : NULL, &k);
    bool own = k.rule != NULL && take_miss(x, &edit->key, &by, &miss);

    by.was_shared = fetching_is_shared(h->fetching, &by);
    by.replaces = edit->found && !is_there;
    struct fetching_value v =
        judge(x, edit, &k, &by, value != NULL && value->tail.len == 0 ? value->head : (struct slice){0}, how);

    v.late |= k.rule != NULL && (protect_was_missed_elsewhere(x) ||
                                 (own && miss.moved != misses_moved(x->worker, herd_name(edit))));
    if (x->token != TOKEN_NONE && k.rule != NULL && !known_has_origin(x, &edit->key))
        judge_token(x->token, &by, &v);
    bool is_stale = v.verdict > VALUE_PROBATION || v.late;

    if (is_there && v.verdict != VALUE_PURGE) /* the same bytes again prove nothing, and do no harm */
        v.verdict = edit->brief && (v.verdict != VALUE_STORE || v.late) ? VALUE_PROBATION : VALUE_STORE;
    bool accepts = v.verdict <= VALUE_PROBATION && (is_there || !v.late);

    if (v.ends_fetch)
        learn(x, edit, &k, &v);
    if (own || v.ends_fetch) {
        uint32_t took = note_took(x, &k, &v, own ? &miss : NULL);

        if (k.rule != NULL && k.rule->fetches > 0)
            places_leave(x->server, by.client, &edit->key, !v.late, x->steady, took);
        if (k.rule != NULL && accepts) {
            edit->announced = true;
            if (k.rule->early != EARLY_OFF && (value != NULL || v.verdict == VALUE_STORE))
                refresh_note_fill(x, edit, value, took);
            /* The values of a herd are no changes, or else they would delete each other. */
            if (!is_there && !own)
                fetching_changed(h->fetching, by.key);
        }
    }
    if (accepts && v.verdict == VALUE_PROBATION)
        put_on_probation(edit, value, &by);
    /* In a pool, a reload of single fields looks like a write, and could undo a real one. */
    if (accepts && how != PROTECT_CONDITIONAL &&
        !(by.partial && k.rule != NULL && (by.was_shared || v.sample.reread || v.sample.unmatched)) &&
        !(edit->found && state_exists(edit->state)) && may_be_loaded(h->fetching, &by, &v))
        v.spare += reload_choose(x, &edit->key, &k, &by, &v);
    /* Except in a pool, the holder of a lock has missed the key twice over this connection. */
    if (own && !miss.several &&
        (!by.was_shared || (pools_marks(h->fetching->pools, by.client) & POOLS_MULTIPLEXED)))
        v.spare = 0;
    if (k.rule != NULL && v.ends_fetch)
        fill_profiles_note_sign(h->fill_profiles, k.prefix, &v, by.now);
    if (accepts)
        return is_stale ? PROTECT_LATE_SAME : PROTECT_IN_TIME;
    if (v.answers && (by.lock == OWN_LOCK_EXCLUDES || (by.lock == OWN_LOCK_REREADS && v.spare > 2)))
        advice_note(&h->advice, edit->key.db, herd_name(edit), (struct advice_cause){.reason = ADVICE_LOCK});
    return refuse(x, edit, &v, own, value == NULL);
}

/* The old value is not served for longer than it would have been without the delete. */
void protect_drop(struct exec *x, struct store_edit *edit)
{
    const struct herd_rule *rule = known_rule(x->server, edit->key.db, herd_name(edit));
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

/* A loader may fill a hash with MULTI, DEL, HSET, EXEC, which is no change. If no value follows, the fence
 * still counts the delete. */
void protect_note_delete(struct exec *x, const struct key *key)
{
    struct fetching *f = x->server->herd->fetching;
    struct miss own;

    if (!x->alone || !open_misses_get(x->worker, key->hash, places_owner(x), &own) ||
        fetching_has_changed(f, key->hash, own.when))
        fetching_changed(f, key->hash);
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
    fetching_left(f, key->hash, client, true);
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
    if ((rule = known_rule(arg, before->key.db, herd_name(before))) == NULL)
        return took;
    if (!before->announced)
        note_change(arg, &before->key);
    if (store_keeps_by_name(((struct server *)arg)->store, before->key.db, herd_name(before)))
        return took;
    if (value->herd.fill_ms > 0 && rule->early != EARLY_OFF && comes_from_client(&before->key))
        refresh_plan(before, value);
    if (value->state == ITEM_LIVE && value->expires.ms != 0 && value->herd.grace_ms == 0 && !value->brief &&
        !carries_over(before, value))
        value->herd.grace_ms = rule->grace_ms;
    return took;
}
