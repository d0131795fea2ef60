/* late.c - the second half of protect.h: values that clients store, and keys that they delete. Values of keys
 * with a rule are refused if they came too late. */
#include <stdlib.h>

#include "server/base/gate.h"
#include "server/herd/known_key.h"
#include "server/herd/misses.h"
#include "server/herd/places.h"
#include "server/herd/protect.h"

/* Forgets that the client has missed the key. Returns false if it has not. *late is true if the key has
 * changed or moved since then. */
static bool take_miss(struct exec *x, const struct key *key, const struct fetching_by *by, struct miss *miss,
                      bool *late)
{
    struct miss *at = misses_find(misses_owner(x->session, x->asked), by->key, by->client);

    *late = protect_was_missed_elsewhere(x);
    if (at == NULL)
        return false;
    *miss = *at;
    at->key = 0;
    if (!is_before(x->steady, after(miss->at, (span){option_live(x->options, lease_max_ms)})))
        return false;
    *late |= fetching_has_changed(x->server->herd->fetching, by->key, miss->when) ||
             miss->moved != misses_moved(x->worker, key_slice(key));
    return true;
}

/* Learns from a value that has ended a fetch. */
static void learn(struct exec *x, const struct store_edit *edit, const struct known *k,
                  const struct fetching_value *v)
{
    struct herd *h = x->server->herd;
    struct advice_cause cause = {ADVICE_OLD_VALUES, (uint32_t)v->took.ms,
                                 (uint32_t)known_patience_ms(x, k->rule)};

    if (v->old && !v->refused && k->habit.filled)
        advice_note(&h->advice, herd_name(edit), cause);
    cause.reason = v->blocked                                      ? ADVICE_CONNECTIONS
                   : !fetching_fits(v->took.ms, cause.patience_ms) ? ADVICE_SLOW
                                                                   : ADVICE_IN_VAIN;
    if (v->herd && cause.patience_ms > 0 &&
        (cause.reason != ADVICE_IN_VAIN || (k->habit.filled && k->habit.in_vain)))
        advice_note(&h->advice, herd_name(edit), cause);
    if (v->teaches)
        habits_filled(h->habits, k->prefix, v);
    if (v->strayed && x->asked == NULL)
        x->session->is_pooled = true;
}

enum protect_late protect_came_slow(struct exec *x, struct store_edit *edit, struct store_value *value,
                                    bool is_there, bool part)
{
    struct herd *h = x->server->herd;
    struct fetching_value v;
    struct fetching_by by;
    struct miss miss;
    struct known k;
    bool own, late = false;
    uint32_t took;

    if (!protect_has_rule(x, herd_name(edit)) &&
        fetching_stored_simply(h->fetching, edit->key.hash, places_owner(x), store_last_drop(x->store))) {
        counter_add(x->counters, herd_fills, 1);
        return PROTECT_IN_TIME;
    }
    if (!fetching_knows(protect_fetching(x), edit->key.hash) && !protect_was_missed_elsewhere(x) &&
        misses_find(misses_owner(x->session, x->asked), edit->key.hash, places_owner(x)) == NULL)
        return PROTECT_IN_TIME; /* the client has only missed other keys */
    if (!known_find(x, &edit->key, &k))
        return PROTECT_IN_TIME;
    by = known_fetch(x, &edit->key, value != NULL ? value->tags : NULL, &k);
    own = k.rule != NULL && take_miss(x, &edit->key, &by, &miss, &late);
    by.in_time = own && !late;
    /* max-age promises more than a guess can keep, and it stores a doubtful value anyway */
    by.trusts = !by.limited && !x->session->is_pooled;
    by.waiting = waiters_count(h->waiters, by.key, edit->key.db);
    v = fetching_stored(h->fetching, &by, value != NULL ? value->head : (struct slice){0});
    v.refused = v.refused && !(part && k.rule == NULL);
    if (v.fills)
        learn(x, edit, &k, &v);
    took = (uint32_t)(own ? since(x->steady, miss.at).ms : v.took.ms);
    counter_add(x->counters, herd_fills, own || v.fills);
    if (v.teaches || (own && !k.habit.busy))
        habits_took(h->habits, k.prefix, took, x->steady);
    if (k.rule != NULL && k.rule->fetches > 0 && (own || v.fills))
        places_leave(x->server, by.client, &edit->key, !late, x->steady, took);
    if (value != NULL && k.rule != NULL && k.rule->early && value->state == ITEM_LIVE)
        value->herd.fill_ms = took > 0 ? took : 1;
    if (value != NULL && k.habit.hurries && k.rule != NULL && k.rule->brief_grace && value->sets_expiry &&
        value->expires.ms != 0 && value->state == ITEM_LIVE && value->herd.grace_ms == 0)
        value->herd.grace_ms = (uint32_t)by.late.ms;
    if (v.old && !v.refused && by.limited)
        store_edit_deleted(edit); /* so the value lives only briefly, see groups/followed.h */
    if (is_there || (!late && !v.refused))
        return PROTECT_IN_TIME;
    herd_note_late(x, herd_name(edit));
    /* It may also be a new value, which the client has not loaded. Then those that were loaded before it are
     * old, also with a lease. */
    if (!late)
        fetching_changed(x->server->herd->fetching, by.key);
    if (!late || !lease_is_out(edit))
        store_edit_drop(edit);
    store_edit_note_refused(edit);
    herd_changed(x->server, edit->key.db, herd_name(edit), false);
    return late ? PROTECT_LATE : PROTECT_LATE_UNSAID;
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

/* The client disconnects: other clients may load the keys that it has missed. */
void protect_leave(struct worker *w, struct session *s)
{
    struct herd *h = w->server->herd;

    if (s->misses == NULL)
        return;
    (void)gate_enter(w->server->gate, w->index);
    for (unsigned i = 0; i < s->misses->len; i++) {
        const struct miss *miss = &s->misses->list[i];

        if (miss->key != 0 && h->fetching != NULL && fetching_left(h->fetching, miss->key, miss->client))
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
    struct miss *miss = NULL;

    fetching_changed(server->herd->fetching, key->hash);
    if (me != NULL && me->serving != NULL && me->exec.session != NULL)
        miss =
            misses_find(misses_owner(me->exec.session, me->exec.asked), key->hash, places_owner(&me->exec));
    if (miss != NULL)
        miss->key = 0;
}

static bool carries_over(const struct store_edit *before, const struct store_value *value)
{
    return before->found && value->expires.ms == before->expires.ms && value->herd.grace_ms == 0 &&
           !value->sets_expiry;
}

/* Returns the duration of the fetch for the eviction policy. It was measured by the client with the token, by
 * the origin or by protect_came_slow(), or it is the time since the lease was granted, or since the miss. */
static uint32_t fetch_took(struct server *server, const struct store_edit *before,
                           const struct store_value *value)
{
    uint32_t missed =
        fetch_times_take(server->herd->fetch_times, before->key.hash, store_edit_steady(before));

    if (value->herd.fill_ms > 0)
        return value->herd.fill_ms;
    return lease_is_out(before) ? lease_took(before) : missed;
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
    if (rules->len == 0)
        return took;
    note_change(arg, &before->key);
    if (!rules->shapes || (rule = rules_find(rules, herd_name(before))) == NULL ||
        store_keeps(((struct server *)arg)->store, before->key.db, herd_name(before)))
        return took;
    if (value->state == ITEM_LIVE && value->expires.ms != 0 && value->herd.grace_ms == 0 &&
        !carries_over(before, value))
        value->herd.grace_ms = rule->grace_ms;
    return took;
}
