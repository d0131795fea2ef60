/* origin_reads.c - loads missing keys from their origin before the handler of a request runs.
 *
 * The handler deals with keys that exist, and with keys that are known not to exist. If other keys belong
 * to an origin, they are loaded, all at the same time. The request waits for one of them after the other,
 * and checks all keys again each time. If a key cannot be loaded, the expired value is returned during its
 * grace. If there is none, the whole request gets an error, because a null would mean that the key does
 * not exist. */
#include "server/request/origin_reads.h"

#include <stdio.h>
#include <stdlib.h>

#include "protocol/memcache_meta.h"
#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/core/state.h"
#include "server/command/memcache/memcache.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/herd/herd.h"
#include "server/origin/grace.h"
#include "server/origin/origins_inside.h"
#include "server/origin/writes.h"
#include "server/push/park.h"
#include "server/request/guard.h"
#include "server/request/origin_writes.h"

enum { TEXT_MAX = 300 };

/* The result for the keys of one request. */
struct reading {
    struct exec *x;
    bool waits;         /* the request waits for a fetch: herd_wait_held() was called */
    bool failed;        /* a key could not be loaded, and there is no expired value */
    char why[TEXT_MAX]; /* the reason, if `failed` is set */
};

/* ---- keys that exist ---- */

static bool is_stale(const struct store_edit *e)
{
    return lease_state(e) == LEASE_STALE;
}

/* Returns true if the handler can use this item as it is. */
static bool is_settled(const struct exec *x, const struct store_peek *peek)
{
    if (peek->state & ITEM_PENDING)
        return false;
    return x->session->dialect == DIALECT_MEMCACHE || (peek->state & ITEM_STALE) == 0;
}

static bool has_stale(struct exec *x, const struct key *key)
{
    struct store_edit edit;
    bool stale;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    stale = is_stale(&edit);
    store_edit_end(&edit);
    return stale;
}

/* ---- errors ---- */

/* The origin has given no value: the client gets the expired one, if it is still there, and otherwise an
 * error. */
static void fail(struct reading *r, const struct key *key, struct origin *o, const char *why)
{
    struct exec *x = r->x;

    if (has_stale(x, key)) {
        x->origin_may_answer = true;
        origin_count(o, stale_served);
        herd_note_stale_served(x, key_slice(key));
        return;
    }
    if (!r->failed)
        snprintf(r->why, sizeof r->why, "%.120s: %.160s", o->rule.shown, why);
    r->failed = true;
}

/* ---- loading ---- */

/* Lets the request wait for a key that has a lease, or until this key may be loaded. Does nothing if the
 * request already waits for another key. */
static bool wait_for(struct reading *r, const struct store_edit *edit, struct origin *o)
{
    if (r->waits)
        return true;
    r->waits = herd_wait_held(r->x, edit, origins_lease_ms(o));
    return r->waits;
}

enum taken { TAKEN_SETTLED, TAKEN_GRANTED, TAKEN_HELD, TAKEN_NO_PLACE, TAKEN_NO_ROOM, TAKEN_NO_WAITING };

/* The expired value may still be returned, while one request loads the new one. */
static enum taken revalidate(struct reading *r, struct store_edit *edit, struct origin *o, uint64_t *token)
{
    r->x->origin_may_answer = true;
    origin_count(o, stale_served);
    return herd_take_for(r->x, edit, origins_lease_ms(o), token) == LEASE_GRANTED ? TAKEN_GRANTED
                                                                                  : TAKEN_SETTLED;
}

/* Tries to get the lease for a key, while its shard is locked. In most cases, the request then waits for the
 * value. */
static enum taken take_within(struct reading *r, struct store_edit *edit, struct origin *o, uint64_t *token)
{
    if (edit->found && (edit->state & (ITEM_PENDING | ITEM_STALE)) == 0)
        return TAKEN_SETTLED;
    if (is_stale(edit) && edit->graced &&
        since(edit->now, edit->expires).ms < grace_at_once_ms(edit->herd.grace_ms))
        return revalidate(r, edit, o, token);
    switch (herd_take_for(r->x, edit, origins_lease_ms(o), token)) {
    case LEASE_GRANTED: break;
    case LEASE_HELD:
        if (!lease_is_out(edit))
            return wait_for(r, edit, o) ? TAKEN_NO_PLACE : TAKEN_NO_WAITING;
        if (exec_outcome(r->x) == PARK_FRESH)
            origins_forget(r->x->server->origins, &edit->key);
        return wait_for(r, edit, o) ? TAKEN_HELD : TAKEN_NO_WAITING;
    case LEASE_NO_ROOM: return TAKEN_NO_ROOM;
    }
    if (wait_for(r, edit, o))
        return TAKEN_GRANTED;
    herd_give_back(r->x, edit, *token);
    return TAKEN_NO_WAITING;
}

static enum taken take(struct reading *r, const struct key *key, struct origin *o, uint64_t *token)
{
    struct store_edit edit;
    enum taken taken;

    store_edit_begin(r->x->store, r->x->local, key, r->x->now, &edit);
    taken = take_within(r, &edit, o, token);
    store_edit_end(&edit);
    return taken;
}

/* Loads a key. The first request that misses it starts the fetch, and the others wait for the same one. */
static void fetch(struct reading *r, const struct key *key, struct origin *o)
{
    struct exec *x = r->x;
    struct fetch *f = origins_fetch_new(x->server->origins, o, key);
    uint64_t token = 0;
    enum taken taken;

    if (f == NULL) {
        origin_unreserve(o);
        fail(r, key, o, "out of memory");
        return;
    }
    origin_pin(o); /* this pin belongs to the fetch */
    taken = take(r, key, o, &token);
    if (taken == TAKEN_GRANTED) {
        herd_note_granted(x, key_slice(key));
        origins_submit(f, token);
        return;
    }
    origins_fetch_free(&f);
    origin_unreserve(o);
    if (taken == TAKEN_HELD && exec_outcome(x) == PARK_FRESH)
        origin_count(o, coalesced);
    if (taken == TAKEN_NO_ROOM)
        fail(r, key, o, "memory is full");
    if (taken == TAKEN_NO_WAITING)
        fail(r, key, o, "too many wait, or waited too long");
}

/* Checks whether there is a result for a request that has waited. Returns false if there is none, so that the
 * key must be loaded. */
static bool told(struct reading *r, const struct key *key, struct origin *o)
{
    struct origins *os = r->x->server->origins;
    struct outcome outcome;
    bool told;

    pthread_mutex_lock(&os->lock);
    told = outcomes_get(os->outcomes, key->db, key_slice(key), origin_ticks_ms(), &outcome);
    pthread_mutex_unlock(&os->lock);
    if (!told)
        return false;
    switch (outcome.kind) {
    case OUTCOME_FAILED: fail(r, key, o, outcome.why); break;
    case OUTCOME_ABSENT: break;
    case OUTCOME_VALUE:
        blob_unpin(&outcome.value);
        r->x->origin_may_answer = true;
        break;
    }
    return true;
}

/* Loads a missing key, or finds out why this is impossible. */
static void supply(struct reading *r, const struct key *key, struct origin *o)
{
    const char *refusal = origin_refuses(o, key_slice(key));

    if (refusal != NULL) {
        fail(r, key, o, refusal);
        return;
    }
    if (exec_outcome(r->x) != PARK_FRESH && told(r, key, o))
        return;
    if (exec_outcome(r->x) == PARK_TIMED_OUT || exec_outcome(r->x) == PARK_UNBLOCKED) {
        fail(r, key, o, "it took too long");
        return;
    }
    if (writes_hold(r->x->server->origins->writes, key)) {
        origin_keep(o); /* the value is still waiting to be written, so the origin need not be asked */
        fetch(r, key, o);
        return;
    }
    switch (origin_reserve(o)) {
    case PLACE_KEPT: fetch(r, key, o); return;
    case PLACE_SHUT: fail(r, key, o, origin_shut_text(o)); return;
    case PLACE_FULL: fail(r, key, o, "too many requests are ahead"); return;
    }
}

/* Loads the key if it is missing and has an origin. */
static void read_key(struct reading *r, const struct key *key)
{
    struct exec *x = r->x;
    struct store_peek peek;
    struct origin *o;

    if (store_look(x->store, x->local, key, x->now, false, &peek) != PEEK_MISS && is_settled(x, &peek)) {
        if (peek.herded)
            origins_hit(x, key, &peek);
        return;
    }
    o = origins_match(x->server->origins, key_slice(key));
    if (o == NULL)
        return;
    if (!guard_denies(x, o, key))
        supply(r, key, o);
    origin_unpin(&o);
}

/* ---- requests ---- */

static bool is_waiting(const struct exec *x)
{
    return x->session->parked != PARK_NOT;
}

/* Returns true if the handler can run. If one key has failed while the request waits for another one, the
 * error is ignored now, because it will be found again after the wait. */
static bool is_ready(struct reading *r)
{
    struct exec *x = r->x;

    if (!is_waiting(x) && !r->failed)
        return true;
    x->origin_may_answer = false;
    return false;
}

static bool takes_writes(const struct exec *x)
{
    return atomic_load_explicit(&x->server->origins->takes_writes, memory_order_relaxed);
}

/* Returns true if the handler will refuse the request. Then nothing is loaded for it. */
static bool is_malformed(const struct command *command, const struct request *rq)
{
    uint8_t key_room[META_KEY_ROOM];
    struct meta_request meta;

    return (command->flags & CMD_BASE64) && meta_decode(rq, META_GET, key_room, &meta) != NULL;
}

static void read_keys(struct reading *r, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);
    uint8_t room[COMMAND_KEY_ROOM];

    for (uint32_t i = keys.first, n = keys_count(keys); n > 0 && !r->failed; n--, i += keys.step) {
        struct slice name = command_key(command, rq, i, room);

        if (name.data != NULL) {
            struct key key =
                name.data == room ? store_key_in(r->x->store, r->x->db, name) : exec_key(r->x, rq, i);

            read_key(r, &key);
        }
    }
}

bool origins_ready(struct exec *x, const struct command *command, const struct request *rq)
{
    struct reading r = {.x = x};

    x->origin_may_answer = false;
    if ((command->flags & CMD_WRITE) && takes_writes(x) && !origins_write_ready(x, command, rq))
        return false;
    if (!(command->flags & CMD_SHOWS) || !exec_may_park(x) || is_malformed(command, rq))
        return true;
    read_keys(&r, command, rq);
    if (is_ready(&r))
        return true;
    if (!is_waiting(x))
        origins_refuse(x, rq, r.why);
    return false;
}

void origins_refuse(struct exec *x, const struct request *rq, const char *why)
{
    char text[TEXT_MAX + 32];

    if (x->session->dialect == DIALECT_RESP) {
        reply_error(x, "ORIGIN %s", why);
        return;
    }
    snprintf(text, sizeof text, "SERVER_ERROR origin %s", why);
    if (x->session->binary)
        binary_refuse_origin(x, rq, text + sizeof "SERVER_ERROR " - 1);
    else
        reply_line(x, text);
}
