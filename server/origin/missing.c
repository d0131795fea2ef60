/* missing.c - for handlers: loads missing keys from their origin, or finds another value for the reply.
 * It also decides when to load a key again before it expires. */
#include <math.h>
#include <stdlib.h>

#include "server/core/state.h"
#include "server/herd/herd.h"
#include "server/origin/findings.h"
#include "server/origin/old_values.h"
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
    struct origin *o = origins_match(x, key->db, key_slice(key));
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

bool origins_has(struct exec *x, uint8_t db, struct slice name)
{
    struct origin *o = origins_match(x, db, name);
    bool has = o != NULL;

    origin_unpin(&o);
    return has;
}

bool origins_ask(struct exec *x, const struct key *key)
{
    if (!origins_has(x, key->db, key_slice(key)))
        return false;
    x->session->parked = PARK_ASKING;
    return true;
}

/* ---- values for keys that are missing ---- */

bool origins_may_have(struct exec *x, const struct key *key)
{
    struct store_peek peek;

    if (!(atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_ORIGINS) ||
        findings_get(x->origin_findings, key, NULL) == FINDING_ABSENT)
        return false;
    if (origins_look(x, key, &peek) && ((peek.state & ITEM_NEGATIVE) || state_is_typed(peek.state)))
        return false;
    return origins_has(x, key->db, key_slice(key));
}

bool origins_instead(struct exec *x, const struct key *key, struct origin_loaded *loaded)
{
    if (findings_get(x->origin_findings, key, loaded) == FINDING_VALUE)
        return true;
    /* A request that runs alone has checked its keys just now, and no other client can have removed them. */
    if (!x->alone && origins_may_have(x, key)) {
        origins_forget(x->server->origins, key);
        x->session->parked = PARK_ASKING;
    }
    return false;
}

bool origins_look(struct exec *x, const struct key *key, struct store_peek *peek)
{
    enum peek_status status;

    do
        status = store_look(x->store, x->local, key, x->now, false, peek);
    while (status == PEEK_HIT && !store_peek_ok(peek));
    return status != PEEK_MISS;
}

/* ---- commands of transactions and scripts ---- */

static bool is_in_store(struct exec *x, const struct key *key)
{
    struct store_peek peek;

    return origins_look(x, key, &peek) && state_exists(peek.state);
}

static bool are_loaded(struct exec *x, const struct command *command, const struct request *rq)
{
    struct old_values old = old_values_of(x, command, rq);
    uint8_t room[COMMAND_KEY_ROOM];
    struct key key;

    for (uint32_t n = 0; old.need != NEEDS_EXPIRY && n < keys_count(old.keys); n++) {
        if (!old_values_key(x, command, rq, keys_word(old.keys, n), room, &key) || is_in_store(x, &key) ||
            (old.need == NEEDS_ANY_VALUE && findings_get(x->origin_findings, &key, NULL) == FINDING_VALUE))
            continue;
        if (origins_may_have(x, &key))
            return false;
    }
    return true;
}

/* If a command removes a key, the later commands of the same request must find it missing. */
static void note_removals(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);
    uint8_t room[COMMAND_KEY_ROOM];
    struct key key;

    for (uint32_t n = 0; n < keys_count(keys); n++) {
        if (old_values_key(x, command, rq, keys_word(keys, n), room, &key) &&
            origins_has(x, key.db, key_slice(&key)) &&
            (command->writes == WRITES_DELETE || is_in_store(x, &key)))
            (void)findings_add(x->origin_findings, &key, FINDING_ABSENT); /* or else they are refused */
    }
}

bool origins_admit_step(struct exec *x, const struct command *command, const struct request *rq)
{
    if (command_is_script(command))
        return true; /* each of its commands is a step */
    if (!are_loaded(x, command, rq))
        return reply_error(x, "ORIGIN a key is not cached, and could not be loaded for this command");
    if (x->origin_findings != NULL && (command->flags & CMD_WRITE))
        note_removals(x, command, rq);
    return true;
}
