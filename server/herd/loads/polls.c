#include "server/herd/loads/polls.h"

#include <sys/param.h>

#include "server/herd/known_key.h"
#include "server/herd/loads/reload.h"
#include "server/herd/open_misses.h"
#include "server/herd/places.h"

unsigned polls_patterns(const struct exec *x, const char *patterns[RULES_MAX])
{
    const struct herd_rules *rules = herd_rules_now(x->server);
    unsigned len = rules != NULL ? rules->len : 0;

    for (unsigned i = 0; i < len; i++)
        patterns[i] = rules->rules[i].glob;
    return len;
}

static struct poll_answer load(const struct exec *x, enum poll_state state, uint64_t token)
{
    return (struct poll_answer){state, token, option_live(x->options, lease_max_ms)};
}

/* Returns 0 if the key has a lease already, or if there is no memory for one. */
static uint64_t take_token(const struct exec *x, struct store_edit *edit)
{
    uint64_t token = 0;

    (void)lease_take(edit, (uint32_t)option_live(x->options, lease_max_ms), &token);
    return token;
}

/* Such a client may still store the value of an earlier miss, and would send the new token with it. */
static bool has_open_miss(const struct exec *x, const struct key *key)
{
    struct miss own;

    return open_misses_get(x->worker, key->hash, places_owner(x), &own) && own.streak > 0;
}

static struct poll_answer answer_live(struct exec *x, struct store_edit *edit, const struct known *k,
                                      uint32_t waited_ms)
{
    struct fetching *f = x->server->herd->fetching;
    const struct key *key = &edit->key;
    int64_t late_ms;

    if (waited_ms == 0) { /* the read may have got the miss of an early refresh, which is counted already */
        bool refreshes = fetching_has(f, key->hash, places_owner(x)) && protect_is_refreshed(x, edit);

        return refreshes ? load(x, POLL_REFRESH, 0) : (struct poll_answer){POLL_READY, 0, 0};
    }
    late_ms = reload_late_ms(x, key, k, MAX(edit->herd.fill_ms, k->fill_profile.took_ms), waited_ms);
    if (waited_ms < late_ms && reload_send_now(x, key, k))
        return load(x, POLL_REFRESH, 0);
    HERD_COUNT(x, herd_fetches_avoided, k->rule->tally, avoided);
    return (struct poll_answer){POLL_READY, 0, waited_ms < late_ms ? 0 : late_ms};
}

/* The client reads a key again behind its own lock without a poll, so only a lock that is certain counts. */
static struct fetching_by describe(struct exec *x, const struct store_edit *edit, const struct known *k,
                                   uint32_t waited_ms)
{
    struct fetching_by by = known_fetch(x, &edit->key, NULL, k);

    by.polls = true;
    by.looks_twice = false;
    by.lock = k->rule->lock == RULE_LOCK_OWN ? OWN_LOCK_NAMED : OWN_LOCK_NONE;
    by.waits = waited_ms > 0;
    by.began = after(by.now, (span){-(int64_t)waited_ms});
    by.takes_old = protect_takes_old(k->rule, edit);
    return by;
}

static struct poll_answer hold_back(struct exec *x, const struct known *k, const struct fetching_by *by)
{
    if (by->takes_old)
        return (struct poll_answer){POLL_READY, 0, 0};
    if (!by->waits)
        HERD_COUNT(x, herd_parked, k->rule->tally, parked);
    return (struct poll_answer){POLL_FILLING, 0, by->max_wait.ms};
}

static struct poll_answer answer_missing(struct exec *x, struct store_edit *edit, const struct known *k,
                                         uint32_t waited_ms)
{
    struct fetching *f = x->server->herd->fetching;
    struct fetching_by by = describe(x, edit, k, waited_ms);
    bool has_time = waited_ms < by.max_wait.ms;
    /* If loads with tokens overlapped, each refusal would end the lease of the next one. */
    bool is_alone = fetching_is_idle(f, &by) && !has_open_miss(x, &edit->key);
    bool may_wait = has_time && (by.waits || !k->fill_profile.never) && by.lock == OWN_LOCK_NONE;
    instant until;

    /* If the lease is that of a poll, the table knows better how long to wait. */
    if (may_wait && !fetching_knows(f, by.key) && protect_awaits_lease(x, edit, &by, &until))
        return hold_back(x, k, &by);
    switch (protect_send(x, &edit->key, k, &by, may_wait || by.takes_old)) {
    case SEND_DONE: break;
    case SEND_LATER: return hold_back(x, k, &by);
    case SEND_NO_PLACE:
        if (has_time || by.takes_old)
            return hold_back(x, k, &by);
        tally_add(&k->rule->tally->turned_away, 1);
        return (struct poll_answer){POLL_TURNED_AWAY, 0, 0};
    }
    by.waits = false;
    return load(x, POLL_GRANTED,
                may_wait && is_alone && fetching_is_loaded(f, &by) ? take_token(x, edit) : 0);
}

/* The key's node does not reply. */
static struct poll_answer answer_untold(struct exec *x, const struct key *key)
{
    bool has_place = false;

    if (!protect_untold(x, key_slice(key), false, &has_place))
        return (struct poll_answer){POLL_TURNED_AWAY, 0, 0};
    return load(x, POLL_GRANTED, 0);
}

struct poll_answer polls_count_miss(struct exec *x, const struct key *key)
{
    if (key->db == DATABASE_OF_NOTHING)
        return answer_untold(x, key);
    protect_missed_quietly(x, key);
    return load(x, POLL_GRANTED, 0);
}

struct poll_answer polls_ask(struct exec *x, const struct key *key, uint32_t waited_ms)
{
    struct poll_answer answer;
    struct store_edit edit;
    struct known k;

    if (key->db == DATABASE_OF_NOTHING || protect_fetching(x) == NULL || !known_find(x, key, &k) ||
        k.rule == NULL || known_has_origin(x, key))
        return polls_count_miss(x, key);
    atomic_store_explicit(&k.rule->tally->polled_ms, x->steady.ms, memory_order_relaxed);
    store_edit_begin(x->store, x->local, key, x->now, &edit);
    if (lease_state(&edit) == LEASE_NEGATIVE)
        answer = polls_count_miss(x, key);
    else if (lease_state(&edit) == LEASE_LIVE)
        answer = answer_live(x, &edit, &k, waited_ms);
    else
        answer = answer_missing(x, &edit, &k, waited_ms);
    store_edit_end(&edit);
    return answer;
}
