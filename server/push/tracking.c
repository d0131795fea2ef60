/* tracking.c - the table of tracked keys; see tracking.h for the rules.
 *
 * The table is divided into stripes by the hash of the key. Each stripe has its own lock. It is taken when a
 * client reads a key, and by the store's observer, which already has the lock of a shard. Clients in BCAST
 * mode have no entries in the table. Instead, the worker that changes keys collects their names, and compares
 * them with the prefixes after its batch. */
#include "server/push/tracking.h"

#include <stdlib.h>
#include <utlist.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/table.h"
#include "server/core/changes.h"
#include "server/core/state.h"
#include "server/net/overload.h"
#include "server/push/tracking_peers.h"
#include "server/push/push.h"
#include "server/push/tracking_inside.h"

enum {
    /* If the scripts of a request read more names than this, its client must drop all copies. */
    READS_BYTES = 1024 * 1024,
    LONG_NAME = 256,    /* shorter names cannot fill the table between two measurements of the memory */
    FREED_AT_ONCE = 64, /* forgotten keys of each stripe */
    /* If one batch changes more names than this, "everything is invalid" is sent. */
    BCAST_BYTES = 1024 * 1024,
};

/* ---- the table ---- */

static struct stripe *stripe_of(struct tracking *t, uint32_t hash)
{
    /* The hash tables of the stripes use the low bits of the hash, so this uses the high ones. */
    return &t->stripes[hash >> 26];
}

static size_t tracked_bytes(const struct tracked *key)
{
    size_t more = key->to_cap > TRACKED_INLINE_CLIENTS ? key->to_cap * sizeof *key->to : 0;

    return sizeof *key + key->len + more + TRACKED_KEYS_BYTES_EACH;
}

static void tracked_free(struct tracked *key)
{
    if (key->to != key->few)
        free(key->to);
    free(key);
}

/* Must be called under the lock of the stripe. */
static void take_out(struct tracking *t, struct stripe *s, struct tracked *key)
{
    receipts_note_key(post_me(), (struct slice){key->name, key->len});
    tracked_keys_remove(&s->keys, key);
    SUB(keys, 1);
    SUB(items, key->to_len);
    s->items -= key->to_len;
    SUB(bytes, tracked_bytes(key));
}

/* Must be called under the lock of the stripe. */
static void free_forgotten(struct tracking *t, struct stripe *s, uint64_t most)
{
    for (struct tracked *key; (key = s->forgotten) != NULL && most > 0; most--) {
        DL_DELETE(s->forgotten, key);
        SUB(forgotten, 1);
        SUB(bytes, tracked_bytes(key));
        tracked_free(key);
    }
}

static struct tracked *add_key(struct tracking *t, struct stripe *s, uint32_t hash, struct slice name)
{
    struct tracked *key;

    free_forgotten(t, s, 2);
    if ((key = calloc(1, sizeof *key + name.len)) == NULL)
        return NULL;
    key->to = key->few;
    key->to_cap = TRACKED_INLINE_CLIENTS;
    key->hash = hash;
    key->len = (uint32_t)name.len;
    if (name.len > 0)
        memcpy(key->name, name.data, name.len);
    if (!tracked_keys_add(&s->keys, key)) {
        free(key);
        return NULL;
    }
    ADD(keys, 1);
    ADD(bytes, tracked_bytes(key));
    return key;
}

static bool grow_key(struct tracking *t, struct tracked *key)
{
    uint32_t cap = key->to_cap * 2;
    post_address *to = realloc(key->to == key->few ? NULL : key->to, cap * sizeof *to);

    if (to == NULL)
        return false;
    if (key->to == key->few)
        memcpy(to, key->few, sizeof key->few);
    SUB(bytes, tracked_bytes(key));
    key->to = to;
    key->to_cap = cap;
    ADD(bytes, tracked_bytes(key));
    return true;
}

static bool has_client(const struct tracked *key, post_address who)
{
    for (uint32_t i = key->to_len; i-- > 0;) { /* the last client is the most likely one */
        if (key->to[i] == who)
            return true;
    }
    return false;
}

/* Adds a client to a key. Must be called under the lock. Returns false if memory is short. */
static bool note(struct tracking *t, struct stripe *s, uint32_t hash, struct slice name, post_address who)
{
    struct tracked *key = tracked_keys_find(&s->keys, hash, name);

    if (key == NULL && (key = add_key(t, s, hash, name)) == NULL)
        return false;
    if (has_client(key, who))
        return true;
    if (key->to_len == key->to_cap && !grow_key(t, key))
        return false; /* an entry without clients does no harm */
    key->to[key->to_len++] = who;
    ADD(items, 1);
    s->items++;
    return true;
}

/* ---- sending invalidations ---- */

/* Sends the invalidation for a key that was removed from the table, and frees it. The client `but` gets
 * none. */
static void tell(struct tracking *t, struct tracked *key, post_address but)
{
    struct slice name = {key->name, key->len};
    struct blob *body;
    uint32_t n = 0;

    for (uint32_t i = 0; i < key->to_len; i++) {
        if (key->to[i] != but)
            key->to[n++] = key->to[i];
    }
    if (n > 0) {
        if ((body = push_words(&name, 1)) != NULL)
            post_later(t->server, WORKER_MSG_INVALID, body, but, key->to, n);
        else
            post_everybody(t->server, WORKER_MSG_ALL_INVALID);
        blob_unpin(&body);
    }
    tracked_free(key);
}

/* Returns the client that makes the change, if it does not want to get invalidations for its own changes
 * (NOLOOP). Otherwise returns 0. */
static post_address silent_writer(const struct exec *by)
{
    const struct push *push = by != NULL && by->session != NULL ? by->session->push : NULL;

    /* The number of the client, which only its own node understands. */
    if (by != NULL && by->asked != NULL)
        return by->asked->header.flags & PEER_NOLOOP ? by->asked->writer ^ by->asked->node : 0;
    return push != NULL && push->tracking.on && push->tracking.noloop ? address_of(by->session) : 0;
}

static bool is_over_limit(struct tracking *t)
{
    const struct options *o = &t->server->options;
    uint64_t keys_max = (uint64_t)option_live(o, tracking_table_max_keys);

    return (keys_max > 0 && COUNT(keys) > keys_max) || COUNT(bytes) + COUNT(prefix_bytes) > bytes_max(t);
}

/* Removes the oldest key of each stripe in turn, until the table is within its limits. Clients that have a
 * copy get an invalidation. */
static void evict_over_limit(struct tracking *t)
{
    for (unsigned tries = 0; tries < STRIPES && is_over_limit(t); tries++) {
        struct stripe *s =
            &t->stripes[atomic_fetch_add_explicit(&t->next_victim, 1, memory_order_relaxed) % STRIPES];
        struct tracked *victim = NULL;

        pthread_mutex_lock(&s->lock);
        if (s->forgotten != NULL && COUNT(bytes) + COUNT(prefix_bytes) > bytes_max(t))
            free_forgotten(t, s, 1);
        else if ((victim = s->keys.oldest) != NULL)
            take_out(t, s, victim);
        pthread_mutex_unlock(&s->lock);
        if (victim == NULL)
            continue;
        tell(t, victim, 0);
        if (post_me() != NULL)
            counter_add(post_me()->exec.counters, tracking_evicted, 1);
    }
}

void tracking_look_at_limit(struct server *server)
{
    struct tracking *t = server->tracking;

    while (COUNT(keys) > 0 && is_over_limit(t))
        evict_over_limit(t);
}

void tracking_tick(struct server *server)
{
    struct tracking *t = server->tracking;

    for (struct stripe *s = t->stripes; s < t->stripes + STRIPES && COUNT(forgotten) > 0; s++) {
        LOCKED(&s->lock);
        free_forgotten(t, s, FREED_AT_ONCE);
    }
}

/* Returns the address of the client. For a client of another node, this is the link to that node. */
static post_address who_asks(const struct exec *x)
{
    return address_of(x->asked != NULL ? x->asked->link : x->session);
}

void tracking_note(struct exec *x, struct slice name)
{
    struct tracking *t = x->server->tracking;
    uint32_t hash = table_hash(name.data, name.len);
    struct stripe *s = stripe_of(t, hash);
    bool noted;

    if (x->asked == NULL)
        x->session->push->tracking.has_read = true;
    pthread_mutex_lock(&s->lock);
    noted = note(t, s, hash, name, who_asks(x));
    pthread_mutex_unlock(&s->lock);
    if (!noted) {
        /* The client would miss later changes of this key, so it must not get the value. This closes the
         * connection. */
        x->out->failed = true;
        counter_add(x->counters, tracking_overflows, 1);
    }
    if (is_over_limit(t))
        evict_over_limit(t);
    else if (name.len >= LONG_NAME && post_me() != NULL)
        overload_moved(post_me(), name.len);
}

/* ---- commands ---- */

bool tracking_is_noted(const struct exec *x, struct slice name)
{
    uint32_t hash = table_hash(name.data, name.len);
    struct stripe *s = stripe_of(x->server->tracking, hash);
    struct tracked *key;
    LOCKED(&s->lock);

    key = tracked_keys_find(&s->keys, hash, name);
    return key != NULL && has_client(key, who_asks(x));
}

static bool is_by_prefix(const struct exec *x)
{
    return x->asked == NULL && x->session->push->tracking.bcast;
}

/* If `body` is NULL, all keys are invalid. The message is about its receiver, which shows that it reports no
 * new change. */
static void tell_asker(struct exec *x, struct blob *body)
{
    post_address who = who_asks(x);

    post_later(x->server, is_by_prefix(x) ? WORKER_MSG_CHANGED : WORKER_MSG_INVALID, body, who, &who, 1);
    if (x->asked == NULL && x->session->push->tracking.redirect_node != 0)
        receipts_await_batch(x->worker); /* no later write would wait for it */
}

static bool has_prefix_of(const struct push *push, struct slice name)
{
    for (uint32_t i = 0; i < push->tracking.prefixes_len; i++) {
        if (slice_begins_with(name, tracking_prefix_name(push, i)))
            return true;
    }
    return false;
}

void tracking_repeat(struct exec *x, struct slice name)
{
    struct blob *body;

    if (is_by_prefix(x) && !has_prefix_of(x->session->push, name))
        return;
    body = push_words(&name, 1);
    tell_asker(x, body);
    blob_unpin(&body);
}

void tracking_repeat_all(struct exec *x)
{
    tell_asker(x, NULL);
}

void tracking_list_add(struct out *list, struct slice name)
{
    out_commit(list, number_put(out_room(list, 4), name.len, 4));
    out_append(list, name.data, name.len);
}

struct out *tracking_script_reads(struct push *push)
{
    struct out *list = &push->tracking.request.by_scripts;

    list->limit = READS_BYTES;
    return list;
}

/* Remembers that a script has read a key. Most scripts use one key again and again. Only for a cluster,
 * because remote/copies/tracked.c needs the list and clears it. */
static void add_script_read(struct push *push, struct slice name)
{
    struct tracked_request *r = &push->tracking.request;
    struct out *list = tracking_script_reads(push);
    struct slice rest, last;

    if (list->failed)
        return;
    if (list->len > 0) {
        rest = (struct slice){list->data + r->last, list->len - r->last};
        if (peer_next_part(&rest, &last) && slice_equals(last, name))
            return;
    }
    r->last = list->len;
    tracking_list_add(list, name);
}

void tracking_end_request(struct push *push)
{
    struct tracked_request *r = &push->tracking.request;

    out_free(&r->overtaken);
    out_free(&r->by_scripts);
    *r = (struct tracked_request){0};
}

bool tracking_is_read(const struct command *command, const struct request *rq)
{
    /* For a script, the commands that it calls count. */
    return (command_flags(command, rq) & CMD_READONLY) && !command_is_script(command) &&
           keys_count(command_keys(command, rq)) > 0;
}

bool tracking_wants(const struct exec *x)
{
    const struct tracking_state *state;

    if (x->asked != NULL)
        return x->asked->header.flags & PEER_TRACKS;
    if (x->session->push == NULL)
        return false;
    state = &x->session->push->tracking;
    return state->on && !state->bcast && !(state->optin && !state->caching) &&
           !(state->optout && state->caching);
}

void tracking_before(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words keys;

    if (!tracking_is_read(command, rq) || !tracking_wants(x) || (x->asked != NULL && !nodes_listen(x)))
        return;
    keys = command_keys(command, rq);
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        tracking_note(x, rq->argv[keys_word(keys, n)]);
        if (x->scripted && x->session->push != NULL && x->worker->links != NULL)
            add_script_read(x->session->push, rq->argv[keys_word(keys, n)]);
    }
}

/* CLIENT CACHING applies to the next command, or to the whole next transaction. */
void tracking_after(struct exec *x, const struct command *command)
{
    if (!(command->flags & CMD_KEEPS_CACHING) && !(x->session->modes & SESSION_MULTI) && !x->alone &&
        x->session->push != NULL)
        x->session->push->tracking.caching = false;
}

/* ---- changes ---- */

/* Collects the names of changed keys for clients that track prefixes. They get them together at the end of
 * the turn. */
static void gather(struct worker *w, struct slice name, post_address writer)
{
    struct changed_key head = {.len = (uint32_t)name.len, .own = writer != 0};

    if (w->bcast.len + sizeof head + name.len > BCAST_BYTES || w->bcast.failed) {
        w->bcast_lost = true;
        return;
    }
    if (writer != 0)
        w->bcast_writer = writer;
    out_append(&w->bcast, &head, sizeof head);
    out_append(&w->bcast, name.data, name.len);
    if (w->bcast.failed)
        w->bcast_lost = true;
}

/* A flush may just have removed the key. The write must then wait for the flush's invalidation. */
static void await_flush(struct tracking *t)
{
    LOCKED(&t->flush_lock);
}

/* Removes a key from the table, and sends its invalidation to all clients except `but`. If `stays` is set,
 * that client remains in the table. */
static void invalidate(struct tracking *t, struct slice name, post_address but, bool stays)
{
    uint32_t hash = table_hash(name.data, name.len);
    struct stripe *s = stripe_of(t, hash);
    struct tracked *key;

    pthread_mutex_lock(&s->lock);
    if ((key = tracked_keys_find(&s->keys, hash, name)) != NULL)
        take_out(t, s, key);
    if (key != NULL && stays && has_client(key, but) && !note(t, s, hash, name, but))
        but = 0; /* it would miss the next change, so it must drop its copy now */
    pthread_mutex_unlock(&s->lock);
    if (key != NULL)
        tell(t, key, but);
    else if (t->is_flushing)
        await_flush(t);
}

/* Called for each change, under the lock of the shard. */
static void on_change(struct server *server, struct exec *by, uint8_t db, struct slice name,
                      struct store_change change)
{
    struct tracking *t = server->tracking;
    post_address writer = silent_writer(by);
    struct worker *w = post_me();

    (void)db;
    (void)change;
    if (COUNT(broadcast) > 0) {
        if (w != NULL)
            gather(w, name, writer);
        else
            post_everybody(server, WORKER_MSG_ALL_INVALID);
    }
    invalidate(t, name, writer, false);
}

/* Empties the table, but frees at most `freed` keys of each stripe. A million would take 100 ms. */
static void forget_all(struct tracking *t, uint64_t freed)
{
    for (struct stripe *s = t->stripes; s < t->stripes + STRIPES; s++) {
        LOCKED(&s->lock);

        ADD(forgotten, s->keys.len);
        SUB(keys, s->keys.len);
        SUB(items, s->items);
        s->items = 0;
        tracked_keys_move_all(&s->keys, &s->forgotten);
        free_forgotten(t, s, freed);
    }
}

static void on_flush(struct server *server, struct exec *by, int db)
{
    struct tracking *t = server->tracking;
    LOCKED(&t->flush_lock);

    (void)by;
    (void)db;
    t->is_flushing = true;
    if (COUNT(keys) > 0)
        forget_all(t, FREED_AT_ONCE);
    post_everybody(server, WORKER_MSG_ALL_INVALID);
    t->is_flushing = false;
}

/* ---- changes at other nodes ---- */

void tracking_heard(struct server *server, struct slice name, post_address but)
{
    /* The writer may have read the key again since its change, for example in the same script. */
    invalidate(server->tracking, name, but, true);
    /* A flush or an eviction may have removed the key from the table, and its message may still be on its
     * way. The writer's node must not get its CONFIRM before that has arrived. Waiting for the receipt itself
     * could deadlock, because it may wait for a CONFIRM of that node. */
    if (receipts_of_key(&server->receipts, name) != 0)
        post_everybody(server, WORKER_MSG_BARRIER);
}

void tracking_add_listener(struct server *server)
{
    struct tracking *t = server->tracking;

    if (ADD(listeners, 1) > 0)
        return;
    atomic_fetch_add_explicit(&t->wide_version, 1, memory_order_release);
    worker_wake(server->workers[0]);
}

void tracking_remove_listener(struct server *server)
{
    struct tracking *t = server->tracking;

    SUB(listeners, 1);
}

bool tracking_has_listeners(const struct tracking *t)
{
    return COUNT(listeners) > 0;
}

bool tracking_is_used(const struct tracking *t)
{
    return COUNT(clients) > 0 || COUNT(listeners) > 0 || COUNT(keys) > 0;
}

/* ---- on and off ---- */

static void show(struct push *push)
{
    const struct tracking_state *state = &push->tracking;
    struct session *s = push->session;
    int64_t redirect = state->on ? (int64_t)address_id(state->redirect) : -1;

    session_show(s, SHOWN_TRACKING, state->on);
    session_show(s, SHOWN_BROADCAST, state->bcast);
    session_show(s, SHOWN_BROKEN_REDIRECT, state->broken);
    atomic_store_explicit(&s->redirect_shown, redirect, memory_order_relaxed);
}

void tracking_on(struct exec *x, struct push *push)
{
    struct tracking *t = x->server->tracking;
    struct tracking_state *state = &push->tracking;

    if (!state->on) {
        state->on = true;
        if (push->session->dialect != DIALECT_PEER)
            ADD(clients, 1);
        if (state->bcast)
            ADD(broadcast, 1);
        changes_want(x->server, CHANGES_TRACKING);
        if (push->session->dialect != DIALECT_PEER)
            push->session->modes |= SESSION_TRACKING;
    }
    show(push);
}

void tracking_off(struct server *server, struct push *push)
{
    struct tracking *t = server->tracking;
    struct tracking_state *state = &push->tracking;

    tracking_remove_prefixes(t, push);
    if (state->on) {
        if (push->session->dialect != DIALECT_PEER)
            SUB(clients, 1);
        if (state->bcast)
            SUB(broadcast, 1);
        changes_unwant(server, CHANGES_TRACKING);
    }
    tracking_end_request(push);
    *state = (struct tracking_state){0};
    push->session->modes &= ~(unsigned)SESSION_TRACKING;
    show(push);
}

struct tracking *tracking_new(struct server *server)
{
    struct tracking *t = aligned_alloc(64, sizeof *t);

    if (t == NULL)
        return NULL;
    memset(t, 0, sizeof *t);
    t->server = server;
    pthread_mutex_init(&t->flush_lock, NULL);
    pthread_mutex_init(&t->prefixes_lock, NULL);
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_init(&t->stripes[i].lock, NULL);
    changes_set_tracking_hook(server, on_change);
    changes_set_flush_hook(server, on_flush);
    return t;
}

void tracking_free(struct tracking **tracking)
{
    struct tracking *t = *tracking;

    *tracking = NULL;
    if (t == NULL)
        return;
    forget_all(t, UINT64_MAX);
    CHECK(t->prefixes == NULL);
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_destroy(&t->stripes[i].lock);
    pthread_mutex_destroy(&t->prefixes_lock);
    pthread_mutex_destroy(&t->flush_lock);
    free(t);
}

void tracking_stats(const struct tracking *t, struct tracking_stats *out)
{
    *out = (struct tracking_stats){.clients = COUNT(clients),
                                   .keys = COUNT(keys),
                                   .items = COUNT(items),
                                   .prefixes = COUNT(prefixes_len),
                                   .bytes = COUNT(bytes) + COUNT(prefix_bytes)};
}
