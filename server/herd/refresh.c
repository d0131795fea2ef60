#include "server/herd/refresh.h"

#include "server/herd/known_key.h"
#include "server/herd/places.h"

enum {
    /* A quicker load counts as this long, because a short pause of its client would make it late. */
    LOAD_MIN_MS = 20,
    SHORTENED_MS = 1000,
    PROBED_MS = 10000,
    PROBED_STEP_MS = 100, /* so that the readers of a hot key rarely write the same memory */
    JUST_MS = 250,        /* so long a client may take for its next request about the same key */
    TOOK_MASK = STORE_LEASE_MAX_MS,
};

/* ---- reading ---- */

static bool client_watches(const struct exec *x)
{
    if (x->asked != NULL)
        return x->asked->header.marks & PEER_WATCHES;
    return atomic_load_explicit(&x->session->watched, memory_order_relaxed) > 0;
}

static bool insists(const struct herd_rule *rule)
{
    return rule != NULL && rule->early == EARLY_ON;
}

/* A script or transaction may rely on a key that it has just seen, or compute a new value from it. So it gets
 * a miss only if the rule asks for it. */
bool refresh_suits_request(const struct exec *x, const struct herd_rule *rule)
{
    if (rule == NULL && (x->session->modes & SESSION_TRACKING)) /* it may cache the miss and store nothing */
        return false;
    return !x->session->hung_up && (insists(rule) || !(protect_is_atomic(x) || client_watches(x)));
}

static void note_probe_at(struct exec *x, const struct key *key, instant when)
{
    struct recent_keys *probed = &x->server->herd->probed;

    if (!recent_keys_has(probed, key->hash, when, (span){PROBED_STEP_MS}))
        recent_keys_note(probed, key->hash, when);
}

void refresh_note_probe(struct exec *x, const struct key *key)
{
    note_probe_at(x, key, x->steady);
}

void refresh_note_taken(struct exec *x, const struct key *key)
{
    if (protect_key_has_rule(x, key))
        note_probe_at(x, key, after(x->steady, (span){JUST_MS - PROBED_MS}));
}

void refresh_note_hidden(struct exec *x, const struct key *key)
{
    recent_keys_note(&x->server->herd->hidden, key->hash, x->steady);
}

/* Without a rule, other clients may be waiting for exactly this value, so only the loader misses it. */
bool refresh_hides_slow(struct exec *x, const struct key *key)
{
    struct herd *h = x->server->herd;

    return recent_keys_has(&h->hidden, key->hash, x->steady, (span){JUST_MS}) &&
           (fetching_has(h->fetching, key->hash, places_owner(x)) ||
            fetching_refreshes(h->fetching, key->hash, after(x->steady, (span){-JUST_MS})));
}

bool refresh_may_hide(struct exec *x, const struct key *key, const struct herd_rule *rule)
{
    return refresh_suits_request(x, rule) && !known_has_origin(x, key) &&
           (insists(rule) || !recent_keys_has(&x->server->herd->probed, key->hash, x->steady,
                                              (span){PROBED_MS + PROBED_STEP_MS}));
}

static bool applies(struct exec *x, const struct key *key, const struct herd_rule *rule)
{
    return rule != NULL && rule->early != EARLY_OFF && !x->renews && refresh_may_hide(x, key, rule);
}

bool refresh_send(struct exec *x, const struct key *key, const struct store_herd *herd)
{
    struct fetching_by by;
    struct known k;

    if ((herd->token != 0 && is_before(x->steady, herd_lease_end(x, key, herd))) ||
        protect_fetching(x) == NULL || !known_find(x, key, &k) || !applies(x, key, k.rule))
        return false;
    by = known_fetch(x, key, NULL, &k);
    by.takes_old = by.refreshes = true;
    by.looks_twice = false; /* the next read of this connection may be another thread's */
    /* If the client fails, there is just enough time for another one. */
    if (k.rule->lease_ms == 0)
        known_wait_longer(&by, (int64_t)herd->fill_ms * (REFRESH_LOADS_AHEAD - 1));
    if (!protect_send_ahead(x, key, &k, &by))
        return false;
    refresh_note_hidden(x, key);
    HERD_COUNT(x, herd_early_refreshes, k.rule->tally, early);
    return true;
}

/* ---- writing ---- */

bool refresh_runs_slow(struct exec *x, const struct store_edit *edit)
{
    struct known k;

    return protect_is_refreshed(x, edit) && known_find(x, &edit->key, &k) && k.rule != NULL &&
           (k.fill_profile.pooled ||
            fetching_has(x->server->herd->fetching, edit->key.hash, places_owner(x)));
}

uint32_t refresh_planned_ms(uint32_t took_ms, span ttl)
{
    return (uint32_t)min_i64(took_ms > LOAD_MIN_MS ? took_ms : LOAD_MIN_MS, ttl.ms / 2 / REFRESH_LOADS_AHEAD);
}

/* One quick load does not show that the next one will be quick, too. */
void refresh_plan(const struct store_edit *before, struct store_value *value)
{
    uint32_t earlier_ms = before->found ? before->herd.fill_ms - before->herd.fill_ms / 8 : 0;
    uint32_t took_ms = value->herd.fill_ms > earlier_ms ? value->herd.fill_ms : earlier_ms;

    if (is_before(before->now, value->expires))
        value->herd.fill_ms = refresh_planned_ms(took_ms, since(value->expires, before->now));
}

/* ---- values that get their TTL with a second request ---- */

static _Atomic uint64_t *untimed_of(struct herd *h, const struct key *key)
{
    return &h->untimed[key->hash % HERD_UNTIMED];
}

void refresh_note_fill(struct exec *x, const struct store_edit *edit, struct store_value *value,
                       uint32_t took_ms)
{
    took_ms = (uint32_t)min_i64(took_ms > 0 ? took_ms : 1, TOOK_MASK);
    if (value != NULL && value->state == ITEM_LIVE)
        value->herd.fill_ms = took_ms;
    if (value == NULL || value->expires.ms == 0)
        atomic_store_explicit(untimed_of(x->server->herd, &edit->key),
                              (edit->key.hash & ~(uint64_t)TOOK_MASK) | took_ms, memory_order_relaxed);
}

/* Returns the load time of the last fill of this key that had no TTL, once. Returns 0 if there is none. */
static uint32_t take_untimed(struct herd *h, const struct key *key)
{
    uint64_t word = atomic_load_explicit(untimed_of(h, key), memory_order_relaxed);

    if ((word ^ key->hash) > TOOK_MASK)
        return 0;
    atomic_store_explicit(untimed_of(h, key), 0, memory_order_relaxed);
    return word & TOOK_MASK;
}

void refresh_cancel(void *arg, const struct key *key)
{
    struct server *server = arg;
    struct fetching *f = atomic_load_explicit(&server->herd_fetching, memory_order_acquire);

    (void)take_untimed(server->herd, key);
    if (f != NULL && fetching_knows(f, key->hash))
        fetching_overtake_refresh(f, key->hash);
}

/* A much shorter TTL has a first half of its own. But .NET sends the remaining TTL in whole seconds with each
 * read of a sliding entry, and that must not put off the refresh. */
static bool shortens(const struct store_edit *edit, instant expires)
{
    return edit->found && edit->herd.fill_ms > 0 && since(edit->expires, expires).ms > SHORTENED_MS;
}

enum store_status refresh_expire_slow(struct exec *x, struct store_edit *edit, instant expires)
{
    uint32_t took_ms =
        shortens(edit, expires) ? edit->herd.fill_ms : take_untimed(x->server->herd, &edit->key);
    enum store_status status = store_edit_expire(edit, expires);
    struct store_herd herd;

    if (took_ms == 0 || status != STORE_OK || !edit->found || !is_before(edit->now, edit->expires) ||
        !protect_key_has_rule(x, &edit->key))
        return status;
    herd = edit->herd;
    herd.fill_ms = refresh_planned_ms(took_ms, since(edit->expires, edit->now));
    if (herd.fill_ms != edit->herd.fill_ms) /* if there is no memory for this, the value just expires */
        (void)store_edit_mark(edit, edit->state, edit->expires, &herd);
    return STORE_OK;
}
