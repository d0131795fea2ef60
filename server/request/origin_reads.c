/* origin_reads.c - loads missing keys from their origin before the handler of a request runs.
 *
 * The handler deals with keys that exist, and with keys that are known not to exist. If other keys belong
 * to an origin, they are loaded, all at the same time. The request waits for one of them after the other,
 * and checks all keys again each time. If a key cannot be loaded, the expired value is returned during its
 * grace. If there is none, the whole request gets an error, because a null would mean that the key does
 * not exist.
 *
 * EXEC loads the keys of all its queued requests. A script loads its declared keys. It can load further ones
 * until its first write, because it can start again until then. */
#include "server/request/origin_reads.h"

#include <stdio.h>
#include <stdlib.h>

#include "protocol/memcache_meta.h"
#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/command/memcache/memcache.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/command/run.h"
#include "server/herd/herd.h"
#include "server/nodes/remote/gather/split_transaction.h"
#include "server/origin/grace.h"
#include "server/origin/old_values.h"
#include "server/origin/origins_inside.h"
#include "server/origin/writes.h"
#include "server/push/park.h"
#include "server/request/guard.h"
#include "server/request/origin_writes.h"
#include "server/store/eviction/own_writes.h"

enum { TEXT_MAX = 300 };

/* The result for the keys of one request. */
struct reading {
    struct exec *x;
    enum old_value_need need; /* of the current command */
    bool is_split;            /* other nodes execute a part of the transaction */
    bool waits;               /* the request waits for a fetch: herd_wait_held() was called */
    bool failed;              /* a key could not be loaded, and there is no expired value */
    char why[TEXT_MAX];       /* the reason, if `failed` is set */
};

/* ---- keys that exist ---- */

static bool is_stale(const struct store_edit *e)
{
    return lease_state(e) == LEASE_STALE;
}

/* A closed gate does not stop the background work of other threads. So this waits for an expiry or eviction
 * that has begun already, and prevents later evictions. Returns false if the item is gone. */
static bool hold(struct exec *x, const struct key *key)
{
    struct store_edit edit;
    bool found;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    own_writes_begin_with(&edit);
    own_writes_end(x->local); /* the item stays spared, because the request has begun its own writes */
    found = edit.found;
    store_edit_end(&edit);
    return found;
}

/* Returns true if the handler will get the stale value of this edit. */
static bool serve_stale(struct reading *r, struct store_edit *edit, struct origin *o)
{
    if (r->need == NEEDS_STORED_VALUE || !is_stale(edit) || !findings_add_stale(r->x->origin_findings, edit))
        return false;
    origin_count(o, stale_served);
    return true;
}

/* ---- errors ---- */

/* The origin has given no value: the client gets the expired one, if it is still there, and otherwise an
 * error. */
static void fail(struct reading *r, const struct key *key, struct origin *o, const char *why)
{
    struct exec *x = r->x;
    struct store_edit edit;
    bool is_served;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    is_served = serve_stale(r, &edit, o);
    store_edit_end(&edit);
    if (is_served) {
        herd_note_stale_served(x, key_slice(key));
        return;
    }
    if (!r->failed)
        snprintf(r->why, sizeof r->why, "%.120s: %.160s", o->rule.shown, why);
    r->failed = true;
}

static void note_absent(struct reading *r, const struct key *key, struct origin *o)
{
    if (!findings_add(r->x->origin_findings, key, FINDING_ABSENT))
        fail(r, key, o, "out of memory");
}

/* Takes over the pin of a value that was loaded, but not stored. */
static void note_value(struct reading *r, const struct key *key, struct origin *o, struct blob *value)
{
    struct origin_loaded loaded = {.blob = value, .value = {value->data, value->capacity}};

    if (r->need == NEEDS_STORED_VALUE) {
        blob_unpin(&value);
        fail(r, key, o, "its value could not be cached, which this command needs");
    } else if (!findings_add_value(r->x->origin_findings, key, loaded)) {
        fail(r, key, o, "out of memory");
    }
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

/* Tries to get the lease for a key, while its shard is locked. In most cases, the request then waits for the
 * value. */
static enum taken take_within(struct reading *r, struct store_edit *edit, struct origin *o, uint64_t *token)
{
    if (edit->found && (edit->state & (ITEM_PENDING | ITEM_STALE)) == 0)
        return TAKEN_SETTLED;
    /* The expired value may still be returned, while one request loads the new one. */
    if (edit->graced && since(edit->now, edit->expires).ms < grace_at_once_ms(edit->herd.grace_ms) &&
        serve_stale(r, edit, o))
        return herd_take_for(r->x, edit, origins_lease_ms(o), token) == LEASE_GRANTED ? TAKEN_GRANTED
                                                                                      : TAKEN_SETTLED;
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
    case OUTCOME_ABSENT: note_absent(r, key, o); break;
    case OUTCOME_VALUE: note_value(r, key, o, outcome.value); break;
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
    if (!exec_may_wait_for_fill(r->x)) {
        fail(r, key, o,
             r->x->scripted ? "this script cannot wait for a key any more; declare the key, or read it "
                              "before the first write"
                            : "the node stops");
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

static bool is_found_out(const struct reading *r, const struct key *key)
{
    enum finding_kind kind = findings_get(r->x->origin_findings, key, NULL);

    return kind == FINDING_VALUE ? r->need != NEEDS_STORED_VALUE : kind != FINDING_NONE;
}

/* Loads the key if it is missing and has an origin. */
static void read_key(struct reading *r, const struct key *key)
{
    struct exec *x = r->x;
    struct store_peek peek;
    struct origin *o;

    if (origins_look(x, key, &peek) && old_value_is_settled(x, r->need, peek.state) &&
        (!x->alone || hold(x, key))) {
        if (peek.herded)
            origins_hit(x, key, &peek);
        return;
    }
    if (is_found_out(r, key) || (o = origins_match(x, key->db, key_slice(key))) == NULL)
        return;
    if (guard_denies(x, o, key))
        note_absent(r, key, o);
    else
        supply(r, key, o);
    origin_unpin(&o);
}

/* ---- requests ---- */

static void read_keys(struct reading *r, const struct command *command, const struct request *rq,
                      struct old_values old)
{
    uint8_t room[COMMAND_KEY_ROOM];
    struct key key;

    r->need = old.need;
    for (uint32_t n = 0; n < keys_count(old.keys) && !r->failed; n++) {
        if (old_values_key(r->x, command, rq, keys_word(old.keys, n), room, &key) &&
            (!r->is_split || split_is_in_share(r->x, key_slice(&key))))
            read_key(r, &key);
    }
}

static bool is_waiting(const struct exec *x)
{
    return x->session->parked != PARK_NOT;
}

/* Returns true if the handler can run. If one key has failed while the request waits for another one, the
 * error is ignored now, because it will be found again after the wait. */
static bool is_ready(struct reading *r, const struct command *command, const struct request *rq)
{
    if (is_waiting(r->x))
        return false;
    if (!r->failed || r->need == NEEDS_EXPIRY)
        return true;
    origins_refuse(r->x, command, rq, r->why);
    return false;
}

/* Closes the gate until origins_done(). Returns false if the request waits or has its error. */
static bool begin_alone(struct exec *x, struct origin_reads *reads)
{
    if (x->alone)
        return true;
    if (!command_begin_alone(x))
        return false;
    own_writes_begin(x->local);
    return reads->is_alone = true;
}

/* ---- transactions ---- */

/* A key that the transaction has written is not loaded for its later requests. So it also works while the
 * origin is down. */
static void note_written(struct exec *x, const struct queued *q)
{
    struct key_words keys = command_keys(q->command, &q->request);
    uint8_t room[COMMAND_KEY_ROOM];
    struct key key;

    if (q->command->writes != WRITES_DELETE &&
        (!(q->command->flags & CMD_DENYOOM) || q->command->writes == WRITES_TIME))
        return;
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        if (old_values_key(x, q->command, &q->request, keys_word(keys, n), room, &key) &&
            findings_get(x->origin_findings, &key, NULL) == FINDING_NONE &&
            origins_has(x, key.db, key_slice(&key)))
            (void)findings_add(x->origin_findings, &key, FINDING_WRITTEN);
    }
}

static void read_queue(struct reading *r, const struct transaction *t)
{
    for (const struct queued *q = t->first; q != NULL && !r->failed; q = q->next) {
        IN_DB_OF(r->x, q);

        read_keys(r, q->command, &q->request, old_values_of(r->x, q->command, &q->request));
        r->failed = r->failed && r->need != NEEDS_EXPIRY;
        if (q->next != NULL)
            note_written(r->x, q);
    }
}

static bool reads_old_values(struct exec *x, const struct transaction *t)
{
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        if (old_values_of(x, q->command, &q->request).need != NEEDS_NO_VALUE)
            return true;
    }
    return false;
}

/* If other nodes have executed their shares already, a failure only refuses the requests that lack a key. */
static bool transaction_ready(struct exec *x, struct origin_reads *reads)
{
    struct session *s = x->session;
    struct reading r = {.x = x, .is_split = x->gathered != NULL};

    if (!(s->modes & SESSION_MULTI) || s->transaction->is_aborted || !reads_old_values(x, s->transaction))
        return true;
    if (!begin_alone(x, reads))
        return false;
    x->origin_findings = &reads->findings;
    /* EXEC has changed nothing yet, so it may wait like a script that starts again. */
    s->modes &= ~(unsigned)SESSION_MULTI;
    x->restarts = true;
    read_queue(&r, s->transaction);
    x->restarts = false;
    s->modes |= SESSION_MULTI;
    if (is_waiting(x))
        return false;
    if (!r.failed || r.is_split)
        return true;
    counter_add(x->counters, transactions_aborted, 1);
    return reply_error(x, "EXECABORT Transaction discarded because of: ORIGIN %s", r.why);
}

/* ---- other requests ---- */

static bool takes_writes(const struct exec *x)
{
    return atomic_load_explicit(&x->server->origins->takes_writes, memory_order_relaxed);
}

/* Returns true if the handler of `mg` will refuse the request. Then nothing is loaded for it. */
static bool is_malformed(const struct command *command, const struct request *rq)
{
    uint8_t key_room[META_KEY_ROOM];
    struct meta_request meta;

    return (command->flags & CMD_BASE64) && (command->flags & CMD_SHOWS) &&
           meta_decode(rq, META_GET, key_room, &meta) != NULL;
}

static bool has_origin(struct exec *x, const struct command *command, const struct request *rq,
                       struct key_words keys)
{
    uint8_t room[COMMAND_KEY_ROOM];

    for (uint32_t n = 0; n < keys_count(keys); n++) {
        struct slice name = command_key(command, rq, keys_word(keys, n), room);

        if (name.data != NULL && origins_has(x, x->db, name))
            return true;
    }
    return false;
}

bool origins_ready(struct exec *x, const struct command *command, const struct request *rq,
                   struct origin_reads *reads)
{
    struct reading r = {.x = x};
    struct old_values old;

    if (command->asks == ASK_BY_QUEUE)
        return transaction_ready(x, reads);
    if ((command->flags & CMD_WRITE) && takes_writes(x) && !origins_write_ready(x, command, rq))
        return false;
    old = old_values_of(x, command, rq);
    if (old.need == NEEDS_NO_VALUE || is_malformed(command, rq))
        return true;
    if (old.need == NEEDS_STORED_VALUE && !old.is_checked) {
        if (!has_origin(x, command, rq, old.keys))
            return true;
        if (!begin_alone(x, reads))
            return false;
    }
    x->origin_findings = &reads->findings;
    x->restarts = reads->is_alone; /* so that it may wait */
    read_keys(&r, command, rq, old);
    x->restarts = false;
    if (r.failed)
        x->origin_findings = NULL; /* if TTL goes on, it must not ask for the key again */
    return is_ready(&r, command, rq);
}

static void begin_again(struct exec *x, const struct command *command, const struct request *rq)
{
    enum { AGAIN_MAX_MS = 5000 };

    if (!exec_park_early(x, (span){AGAIN_MAX_MS}, x->steady, "a-fill"))
        origins_refuse(x, command, rq, "a key was removed before the request could use it; try again");
}

void origins_done(struct exec *x, const struct command *command, const struct request *rq,
                  struct origin_reads *reads, size_t mark, size_t pins)
{
    x->origin_findings = NULL;
    findings_free(&reads->findings);
    if (reads->is_alone) {
        own_writes_end(x->local);
        command_end_alone(x);
    }
    if (x->session->parked != PARK_ASKING)
        return;
    x->session->parked = PARK_NOT;
    out_cut(x->out, mark, pins);
    begin_again(x, command, rq);
}

bool origins_load_for_script(struct exec *x, const struct command *command, const struct request *rq,
                             bool may_restart)
{
    struct reading r = {.x = x};
    bool restarts = x->restarts;

    if (x->origin_findings == NULL) /* the script has paused, so it cannot start again */
        return true;
    x->restarts = may_restart;
    read_keys(&r, command, rq, old_values_of(x, command, rq));
    x->restarts = restarts;
    return is_ready(&r, command, rq);
}

/* Returns true if the client has sent `noreply`. This also suppresses errors, because the client would take
 * them for the reply to its next request. */
static bool is_muted(const struct exec *x, const struct command *command, const struct request *rq)
{
    return !x->session->binary && (command->flags & CMD_QUIET) && memcache_noreply(rq);
}

void origins_refuse(struct exec *x, const struct command *command, const struct request *rq, const char *why)
{
    char text[TEXT_MAX + 32];

    if (x->session->dialect == DIALECT_RESP) {
        reply_error(x, "ORIGIN %s", why);
        return;
    }
    snprintf(text, sizeof text, "SERVER_ERROR origin %s", why);
    if (x->session->binary)
        binary_refuse_origin(x, rq, text + sizeof "SERVER_ERROR " - 1);
    else if (!is_muted(x, command, rq))
        reply_line(x, text);
}
