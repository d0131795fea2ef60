/* missing.c - for handlers: loads missing keys from their origin, or finds another value for the reply.
 * It also decides when to load a key again before it expires. */
#include <math.h>
#include <stdlib.h>

#include "server/core/state.h"
#include "server/herd/herd.h"
#include "server/origin/origins_inside.h"

uint32_t origins_lease_ms(const struct origin *o)
{
    enum { SLACK_MS = 1000 }; /* a fetch must end before its lease, so the lease lasts longer */
    int64_t ms = origin_max_wait_ms(o) + SLACK_MS;

    return ms < STORE_LEASE_MAX_MS ? (uint32_t)ms : STORE_LEASE_MAX_MS;
}

span origins_tagged_span(struct server *server)
{
    struct origins *os = server->origins;
    uint32_t longest_ms = 0;

    if (!(atomic_load_explicit(&server->modes, memory_order_relaxed) & SERVER_ORIGINS))
        return (span){0};
    pthread_mutex_lock(&os->lock);
    for (unsigned i = 0; i < os->len; i++) {
        uint32_t ms = origins_lease_ms(os->all[i]);

        if (os->all[i]->rule.kind == ORIGIN_HTTP && ms > longest_ms)
            longest_ms = ms;
    }
    pthread_mutex_unlock(&os->lock);
    return (span){longest_ms};
}

/* ---- loading a key again before it expires ---- */

/* This is XFetch (Vattani, Chierichetti and Lowenstein, VLDB 2015). Each reader decides at random. A fetch
 * becomes more likely when the expiry is near, and if the last fetch took long. So about one of many readers
 * begins in time, and a key that is rarely read is not loaded for nothing. */
static bool is_time(struct exec *x, const struct store_peek *peek)
{
    double beta = option_live(x->options, origin_refresh_beta) / 100.0, reach;
    /* not negative, because origins_hit() has already compared the times */
    int64_t left = since(peek->expires, x->now).ms;

    reach = peek->herd.fill_ms * beta;
    return -reach * log(((double)random() + 1) / ((double)RAND_MAX + 2)) >= (double)left;
}

static bool take_live(struct exec *x, const struct key *key, struct origin *o, uint64_t *token)
{
    struct store_edit edit;
    bool taken;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    taken = lease_state(&edit) == LEASE_LIVE &&
            herd_take_for(x, &edit, origins_lease_ms(o), token) == LEASE_GRANTED;
    store_edit_end(&edit);
    return taken;
}

/* No client waits for this fetch. While it is running, its lease prevents another one. */
static void refresh(struct exec *x, const struct key *key)
{
    struct origin *o = origins_match(x->server->origins, key_slice(key));
    struct fetch *f;
    uint64_t token;

    if (o == NULL)
        return;
    if (origin_refuses(o, key_slice(key)) == NULL && origin_reserve(o) == PLACE_KEPT) {
        f = origins_fetch_new(x->server->origins, o, key);
        if (f != NULL)
            origin_pin(o);
        if (f != NULL && take_live(x, key, o, &token)) {
            origin_count(o, refreshes);
            origins_submit(f, token);
        } else {
            origins_fetch_free(&f);
            origin_unreserve(o);
        }
    }
    origin_unpin(&o);
}

void origins_hit_slow(struct exec *x, const struct key *key, const struct store_peek *peek)
{
    if (is_time(x, peek))
        refresh(x, key);
}

/* ---- one key ---- */

bool origins_has(struct exec *x, struct slice name)
{
    struct origin *o = origins_match(x->server->origins, name);
    bool has = o != NULL;

    origin_unpin(&o);
    return has;
}

bool origins_ask(struct exec *x, const struct key *key)
{
    if (!origins_has(x, key_slice(key)))
        return false;
    x->session->parked = PARK_ASKING;
    return true;
}

/* ---- values for keys that are missing ---- */

static bool give_stale(struct exec *x, const struct key *key, struct origin_loaded *loaded)
{
    struct store_edit edit;
    bool stale;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    stale = lease_state(&edit) == LEASE_STALE;
    if (stale && edit.blob != NULL) {
        blob_pin(edit.blob);
        *loaded =
            (struct origin_loaded){.blob = edit.blob, .value = store_edit_value(&edit), .flags = edit.flags};
    } else if (stale && (loaded->blob = blob_new(store_edit_value(&edit).len)) != NULL) {
        if (store_edit_value(&edit).len > 0)
            memcpy(loaded->blob->data, store_edit_value(&edit).data, store_edit_value(&edit).len);
        loaded->value = (struct slice){loaded->blob->data, store_edit_value(&edit).len};
        loaded->flags = edit.flags;
    } else {
        stale = false;
    }
    store_edit_end(&edit);
    return stale;
}

bool origins_instead(struct exec *x, const struct key *key, struct origin_loaded *loaded)
{
    struct origins *os = x->server->origins;
    struct outcome outcome;
    struct slice name = {key->data, key->len};
    struct origin *o = origins_match(os, name);
    bool kept;

    if (o == NULL)
        return false;
    origin_unpin(&o);
    pthread_mutex_lock(&os->lock);
    kept = outcomes_get(os->outcomes, key->db, name, origin_ticks_ms(), &outcome);
    pthread_mutex_unlock(&os->lock);
    if (kept && outcome.kind == OUTCOME_VALUE) {
        *loaded = (struct origin_loaded){.blob = outcome.value,
                                         .value = {outcome.value->data, outcome.value->capacity}};
        return true;
    }
    return give_stale(x, key, loaded);
}
