#include "server/herd/loads/reload.h"

#include "server/herd/known_key.h"
#include "server/herd/places.h"
#include "server/herd/refresh.h"

void reload_note_waiter(struct exec *x, const struct known *k)
{
    struct session *s = x->session;

    s->waiter.is_chosen = false;
    s->waiter.candidate_since_ms =
        s->waiter.joined && refresh_suits_request(x, k->rule) ? s->parked_first.ms : 0;
}

bool reload_choose(struct exec *x, const struct key *key, const struct known *k, const struct fetching_by *by,
                   const struct fetching_value *v)
{
    struct herd *h = x->server->herd;

    /* Behind a lock, the client would read the key again, and load nothing. */
    if (k->rule != NULL && (!k->rule->reloads || k->fill_profile.lock != OWN_LOCK_NONE))
        return false;
    if ((k->rule != NULL || v->spare > 0) && !reload_was_sent(x))
        recent_keys_note(&h->filled, key->hash, by->now);
    return by->waiting > 0 &&
           waiters_choose_last(h->waiters, key->hash, key->db,
                               v->last_miss.ms + v->sample.took.ms / FETCHING_BURST_PART + 1);
}

bool reload_was_sent(const struct exec *x)
{
    return x->woken && x->reloader == places_owner(x);
}

/* Returns true if this client was chosen, and would have missed the key if it had not waited. */
static bool is_due(const struct exec *x, const struct key *key)
{
    const struct session *s = x->session;

    if (s->waiter.is_chosen && waiters_is_at(&s->waiter, key->hash, key->db) && !reload_was_sent(x))
        return true;
    return (s->waiter.is_chosen || (reload_was_sent(x) && protect_key_has_rule(x, key))) &&
           recent_keys_has(&x->server->herd->filled, key->hash, s->parked_first, (span){0});
}

bool reload_send_now(struct exec *x, const struct key *key, const struct known *k)
{
    if (!refresh_may_hide(x, key, k->rule) || !protect_send_again(x, key, k))
        return false;
    recent_keys_remove(&x->server->herd->filled, key->hash);
    refresh_note_hidden(x, key);
    counter_add(x->counters, herd_reloads, 1);
    return true;
}

bool reload_send_slow(struct exec *x, const struct key *key)
{
    struct known k;

    if (!is_due(x, key) || protect_fetching(x) == NULL || !known_find(x, key, &k) ||
        !reload_send_now(x, key, &k))
        return false;
    x->reloader = places_owner(x);
    return true;
}

int64_t reload_late_ms(const struct exec *x, const struct key *key, const struct known *k, int64_t took_ms,
                       int64_t waited_ms)
{
    bool is_open = k->rule->reloads &&
                   recent_keys_has(&x->server->herd->filled, key->hash, x->steady, (span){waited_ms});

    return is_open ? took_ms - took_ms / FETCHING_BURST_PART : 0;
}
