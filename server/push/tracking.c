/* tracking.c - the table of tracked keys; see tracking.h for the rules.
 *
 * The table is divided into stripes by the hash of the key. Each stripe has its own lock. It is taken when a
 * client reads a key, and by the store's observer, which already has the lock of a shard. Clients in BCAST
 * mode have no entries in the table. Instead, the worker that changes keys collects their names, and compares
 * them with the prefixes after its batch. */
#include "server/push/tracking.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/table.h"
#include "server/client/changes.h"
#include "server/client/state.h"
#include "server/push/nodes.h"
#include "server/push/push.h"

enum {
    STRIPES = 64,
    /* If the scripts of a request read more names than this, its client must drop all copies. */
    READS_BYTES = 1024 * 1024,
    INLINE_CLIENTS = 2,
    /* If one batch changes more names than this, "everything is invalid" is sent. */
    BCAST_BYTES = 1024 * 1024,
};

/* A key of which clients have a copy. The database is not stored, because clients only get names, as in
 * redis. */
struct tracked {
    UT_hash_handle hh;
    post_address *to; /* points to `few`, or to allocated memory */
    post_address few[INLINE_CLIENTS];
    uint32_t to_len, to_cap;
    uint32_t len;
    uint8_t name[];
};

struct stripe {
    _Alignas(64) pthread_mutex_t lock;
    struct tracked *keys; /* in the order in which they were added */
};

struct tracking_prefix {
    UT_hash_handle hh;
    post_address *to;
    uint32_t to_len, to_cap;
    size_t len;
    /* True: for clients that need the changes of all nodes; this byte is a part of the hash key. */
    uint8_t wide;
    uint8_t name[];
};

struct tracking {
    struct server *server;
    _Atomic uint64_t clients, keys, items, bytes;
    _Atomic uint64_t broadcast; /* number of clients in BCAST mode */
    _Atomic unsigned next_victim;
    pthread_mutex_t prefixes_lock;
    struct tracking_prefix *prefixes;
    /* Number of names, and number of all uses by clients. */
    _Atomic uint64_t prefixes_len, prefixes_used;
    _Atomic uint64_t prefix_bytes; /* length of all names */
    _Atomic uint64_t wide_version; /* changes when a prefix with `wide` is added or removed */
    struct stripe stripes[STRIPES];
};

#define COUNT(field)  atomic_load_explicit(&t->field, memory_order_relaxed)
#define ADD(field, n) atomic_fetch_add_explicit(&t->field, (uint64_t)(n), memory_order_relaxed)
#define SUB(field, n) atomic_fetch_sub_explicit(&t->field, (uint64_t)(n), memory_order_relaxed)

/* ---- the table ---- */

static struct stripe *stripe_of(struct tracking *t, struct slice name)
{
    /* The hash tables of the stripes use the low bits of the hash, so this uses the high ones. */
    return &t->stripes[table_hash(name.data, name.len) >> 26];
}

static size_t tracked_bytes(const struct tracked *key)
{
    size_t more = key->to_cap > INLINE_CLIENTS ? key->to_cap * sizeof *key->to : 0;

    return sizeof *key + key->len + more + sizeof(UT_hash_bucket) / 4;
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
    HASH_DEL(s->keys, key);
    SUB(keys, 1);
    SUB(items, key->to_len);
    SUB(bytes, tracked_bytes(key));
}

static struct tracked *add_key(struct tracking *t, struct stripe *s, struct slice name)
{
    struct tracked *key = calloc(1, sizeof *key + name.len);

    if (key == NULL)
        return NULL;
    key->to = key->few;
    key->to_cap = INLINE_CLIENTS;
    key->len = (uint32_t)name.len;
    if (name.len > 0)
        memcpy(key->name, name.data, name.len);
    HASH_ADD_KEYPTR(hh, s->keys, key->name, key->len, key);
    if (key->hh.tbl == NULL) {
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
static bool note(struct tracking *t, struct stripe *s, struct slice name, post_address who)
{
    struct tracked *key;

    HASH_FIND(hh, s->keys, name.data, name.len, key);
    if (key == NULL && (key = add_key(t, s, name)) == NULL)
        return false;
    if (has_client(key, who))
        return true;
    if (key->to_len == key->to_cap && !grow_key(t, key))
        return false; /* an entry without clients does no harm */
    key->to[key->to_len++] = who;
    ADD(items, 1);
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
            post_later(t->server, LETTER_INVALID, body, but, key->to, n);
        else
            post_everybody(t->server, LETTER_ALL_INVALID);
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

static uint64_t bytes_max(struct tracking *t)
{
    enum { SHARE = 4 }; /* at most one quarter of maxmemory */

    return server_at_most(t->server, option_live(&t->server->options, tracking_table_max_memory), SHARE);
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
        struct tracked *victim;

        pthread_mutex_lock(&s->lock);
        if ((victim = s->keys) != NULL)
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

/* Returns the address of the client. For a client of another node, this is the link to that node. */
static post_address who_asks(const struct exec *x)
{
    return address_of(x->asked != NULL ? x->asked->link : x->session);
}

void tracking_note(struct exec *x, struct slice name)
{
    struct tracking *t = x->server->tracking;
    struct stripe *s = stripe_of(t, name);
    bool noted;

    if (x->asked == NULL)
        x->session->push->tracking.has_read = true;
    pthread_mutex_lock(&s->lock);
    noted = note(t, s, name, who_asks(x));
    pthread_mutex_unlock(&s->lock);
    if (!noted) {
        /* The client would miss later changes of this key, so it must not get the value. This closes the
         * connection. */
        x->out->failed = true;
        counter_add(x->counters, tracking_overflows, 1);
    }
    if (is_over_limit(t))
        evict_over_limit(t);
}

/* ---- commands ---- */

bool tracking_is_noted(const struct exec *x, struct slice name)
{
    struct stripe *s = stripe_of(x->server->tracking, name);
    struct tracked *key;
    LOCKED(&s->lock);

    HASH_FIND(hh, s->keys, name.data, name.len, key);
    return key != NULL && has_client(key, who_asks(x));
}

static bool is_by_prefix(const struct exec *x)
{
    return x->asked == NULL && x->session->push->tracking.bcast;
}

/* If `body` is NULL, all keys are invalid. The letter is about its receiver, which shows that it reports no
 * new change. */
static void tell_asker(struct exec *x, struct blob *body)
{
    post_address who = who_asks(x);

    post_later(x->server, is_by_prefix(x) ? LETTER_CHANGED : LETTER_INVALID, body, who, &who, 1);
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
 * because remote/ask/tracked.c needs the list and clears it. */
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

/* The header of each name in worker->bcast. The name follows it. */
struct changed_key {
    uint32_t len;
    bool own; /* changed by the client bcast_writer, which uses NOLOOP */
};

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

/* Removes a key from the table, and sends its invalidation to all clients except `but`. If `stays` is set,
 * that client remains in the table. */
static void invalidate(struct tracking *t, struct slice name, post_address but, bool stays)
{
    struct stripe *s = stripe_of(t, name);
    struct tracked *key;

    pthread_mutex_lock(&s->lock);
    HASH_FIND(hh, s->keys, name.data, name.len, key);
    if (key != NULL)
        take_out(t, s, key);
    if (key != NULL && stays && has_client(key, but) && !note(t, s, name, but))
        but = 0; /* it would miss the next change, so it must drop its copy now */
    pthread_mutex_unlock(&s->lock);
    if (key != NULL)
        tell(t, key, but);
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
            post_everybody(server, LETTER_ALL_INVALID);
    }
    invalidate(t, name, writer, false);
}

static void forget_all(struct tracking *t)
{
    for (unsigned i = 0; i < STRIPES; i++) {
        struct stripe *s = &t->stripes[i];
        struct tracked *key;
        LOCKED(&s->lock);

        while ((key = s->keys) != NULL) {
            take_out(t, s, key);
            tracked_free(key);
        }
    }
}

static void on_flush(struct server *server, struct exec *by, int db)
{
    (void)by;
    (void)db;
    forget_all(server->tracking);
    post_everybody(server, LETTER_ALL_INVALID);
}

/* ---- BCAST ---- */

struct changed_names {
    struct slice *names; /* sorted by their bytes, without duplicates */
    bool *own;           /* true if only the client with NOLOOP has changed the key */
    size_t len;
};

/* Returns an array of the names that begin with the prefix. *n is their number. */
static struct blob *names_with_prefix(const struct changed_names *c, struct slice prefix, bool skip_own,
                                      struct slice *scratch, size_t *n)
{
    size_t first = 0, end = c->len;

    while (first < end) {
        size_t middle = first + (end - first) / 2;

        if (slice_compare(&c->names[middle], &prefix) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    *n = 0;
    for (size_t i = first; i < c->len && slice_begins_with(c->names[i], prefix); i++) {
        if (!skip_own || !c->own[i])
            scratch[(*n)++] = c->names[i];
    }
    return *n > 0 ? push_words(scratch, *n) : NULL;
}

static bool is_among(const struct tracking_prefix *prefix, post_address who)
{
    for (uint32_t i = 0; i < prefix->to_len; i++) {
        if (prefix->to[i] == who)
            return true;
    }
    return false;
}

static void tell_but_one(struct tracking *t, const struct tracking_prefix *prefix, struct blob *body,
                         post_address but)
{
    for (uint32_t i = 0; i < prefix->to_len; i++) {
        if (prefix->to[i] != but)
            post_later(t->server, LETTER_CHANGED, body, but, &prefix->to[i], 1);
    }
}

/* Sends the changed names to the clients of a prefix. Must be called under the lock of the prefixes. `writer`
 * does not get its own changes. Other nodes get all changes, together with the number of the writer. */
static void tell_prefix(struct tracking *t, const struct tracking_prefix *prefix,
                        const struct changed_names *c, struct slice *scratch, post_address writer)
{
    struct slice name = {prefix->name, prefix->len};
    size_t n;
    struct blob *body = names_with_prefix(c, name, false, scratch, &n);

    if (n == 0)
        return;
    if (body == NULL) {
        post_everybody(t->server, LETTER_ALL_INVALID);
        return;
    }
    if (writer == 0 || !is_among(prefix, writer)) {
        post_later(t->server, LETTER_CHANGED, body, writer, prefix->to, prefix->to_len);
    } else {
        tell_but_one(t, prefix, body, writer);
        blob_unpin(&body);
        body = names_with_prefix(c, name, true, scratch, &n);
        if (body != NULL)
            post_later(t->server, LETTER_CHANGED, body, 0, &writer, 1);
        else if (n > 0)
            post_everybody(t->server, LETTER_ALL_INVALID);
    }
    blob_unpin(&body);
}

struct gathered {
    struct slice name; /* must be first, because slice_compare() reads it */
    bool own;
};

/* Sorts the collected names and removes duplicates. Returns false if memory is short. */
static bool sort_names(const struct out *bytes, struct changed_names *c)
{
    size_t count = 0, n = 0;
    struct changed_key head;
    struct gathered *all;

    for (size_t at = 0; at < bytes->len; at += sizeof head + head.len, count++)
        memcpy(&head, bytes->data + at, sizeof head);
    all = calloc(count, sizeof *all);
    c->names = calloc(count, sizeof *c->names);
    c->own = calloc(count, sizeof *c->own);
    if (all == NULL || c->names == NULL || c->own == NULL) {
        free(all);
        return false;
    }
    for (size_t at = 0; at < bytes->len; at += sizeof head + head.len) {
        memcpy(&head, bytes->data + at, sizeof head);
        all[n++] = (struct gathered){{bytes->data + at + sizeof head, head.len}, head.own};
    }
    qsort(all, n, sizeof *all, slice_compare);
    for (size_t i = 0; i < n; i++) {
        if (c->len > 0 && slice_equals(c->names[c->len - 1], all[i].name)) {
            c->own[c->len - 1] = c->own[c->len - 1] && all[i].own;
            continue;
        }
        c->names[c->len] = all[i].name;
        c->own[c->len++] = all[i].own;
    }
    free(all);
    return true;
}

/* Tells the clients that track prefixes which keys have changed. Returns false if memory is short. */
static bool tell_prefixes(struct tracking *t, struct worker *w)
{
    struct changed_names changed = {0};
    struct slice *scratch = NULL;
    bool done = sort_names(&w->bcast, &changed) && (scratch = calloc(changed.len, sizeof *scratch)) != NULL;

    if (done) {
        LOCKED(&t->prefixes_lock);

        for (struct tracking_prefix *p = t->prefixes; p != NULL; p = p->hh.next)
            tell_prefix(t, p, &changed, scratch, w->bcast_writer);
    }
    free(scratch);
    free(changed.names);
    free(changed.own);
    return done;
}

void tracking_flush(struct worker *w)
{
    if (w->bcast.len == 0 && !w->bcast_lost)
        return;
    if (w->bcast_lost || !tell_prefixes(w->server->tracking, w)) {
        counter_add(w->exec.counters, tracking_overflows, 1);
        post_everybody(w->server, LETTER_ALL_INVALID);
    }
    out_clear(&w->bcast, 4096);
    w->bcast_lost = false;
    w->bcast_writer = 0;
}

/* ---- changes at other nodes ---- */

void tracking_heard(struct server *server, struct slice name, post_address but)
{
    /* The writer may have read the key again since its change, for example in the same script. */
    invalidate(server->tracking, name, but, true);
}

void tracking_heard_all(struct server *server, struct slice *names, size_t len, post_address but)
{
    struct tracking *t = server->tracking;
    struct slice *scratch = calloc(len, sizeof *scratch);
    bool *own = calloc(len, sizeof *own);
    struct changed_names changed = {.names = names, .own = own, .len = len};

    for (size_t i = 0; i < len && own != NULL; i++)
        own[i] = but != 0;
    if (scratch == NULL || own == NULL) {
        post_everybody(server, LETTER_ALL_INVALID);
    } else {
        LOCKED(&t->prefixes_lock);

        for (struct tracking_prefix *p = t->prefixes; p != NULL; p = p->hh.next) {
            if (p->wide)
                tell_prefix(t, p, &changed, scratch, but);
        }
    }
    free(scratch);
    free(own);
}

/* Removes prefixes that begin with another one of the list, because their changes would be sent twice.
 * Returns how many are left. */
static size_t drop_covered(struct slice *prefixes, size_t n)
{
    size_t left = 0;

    qsort(prefixes, n, sizeof *prefixes, slice_compare);
    for (size_t i = 0; i < n; i++) {
        if (left == 0 || !slice_begins_with(prefixes[i], prefixes[left - 1]))
            prefixes[left++] = prefixes[i];
    }
    return left;
}

struct blob *tracking_wide(struct tracking *t)
{
    struct slice *names;
    struct blob *all = NULL;
    size_t n = 0;

    pthread_mutex_lock(&t->prefixes_lock);
    names = malloc((COUNT(prefixes_len) + 1) * sizeof *names);
    for (struct tracking_prefix *p = t->prefixes; p != NULL && names != NULL; p = p->hh.next) {
        if (p->wide)
            names[n++] = (struct slice){p->name, p->len};
    }
    if (names != NULL)
        all = push_words(names, drop_covered(names, n));
    pthread_mutex_unlock(&t->prefixes_lock);
    free(names);
    return all;
}

uint64_t tracking_wide_version(const struct tracking *t)
{
    return atomic_load_explicit(&t->wide_version, memory_order_acquire);
}

bool tracking_is_used(const struct tracking *t)
{
    return COUNT(clients) > 0 || COUNT(keys) > 0;
}

/* ---- prefixes ---- */

static size_t prefix_bytes(const struct tracking_prefix *p)
{
    return sizeof *p + p->len;
}

static bool prefix_join(struct tracking_prefix *p, post_address who)
{
    if (p->to_len == p->to_cap) {
        uint32_t cap = p->to_cap > 0 ? 2 * p->to_cap : 2;
        post_address *to = realloc(p->to, cap * sizeof *to);

        if (to == NULL)
            return false;
        p->to = to;
        p->to_cap = cap;
    }
    p->to[p->to_len++] = who;
    return true;
}

static void prefix_leave(struct tracking *t, struct tracking_prefix *p, post_address who)
{
    for (uint32_t i = 0; i < p->to_len; i++) {
        if (p->to[i] == who) {
            p->to[i] = p->to[--p->to_len];
            break;
        }
    }
    if (p->to_len > 0)
        return;
    HASH_DEL(t->prefixes, p);
    if (p->wide)
        atomic_fetch_add_explicit(&t->wide_version, 1, memory_order_release);
    SUB(prefixes_len, 1);
    SUB(prefix_bytes, prefix_bytes(p));
    free(p->to);
    free(p);
}

static struct tracking_prefix *prefix_of(struct tracking *t, struct slice name, bool wide)
{
    struct tracking_prefix *fresh = calloc(1, sizeof *fresh + name.len), *known;

    if (fresh == NULL)
        return NULL;
    fresh->len = name.len;
    fresh->wide = wide;
    if (name.len > 0)
        memcpy(fresh->name, name.data, name.len);
    HASH_FIND(hh, t->prefixes, &fresh->wide, 1 + name.len, known);
    if (known == NULL)
        HASH_ADD_KEYPTR(hh, t->prefixes, &fresh->wide, 1 + fresh->len, fresh);
    if (known != NULL || fresh->hh.tbl == NULL) {
        free(fresh);
        return known;
    }
    if (wide)
        atomic_fetch_add_explicit(&t->wide_version, 1, memory_order_release);
    ADD(prefixes_len, 1);
    ADD(prefix_bytes, prefix_bytes(fresh));
    return fresh;
}

struct slice tracking_prefix_name(const struct push *push, uint32_t i)
{
    return (struct slice){push->tracking.prefixes[i]->name, push->tracking.prefixes[i]->len};
}

static int by_name(const void *a, const void *b)
{
    const struct tracking_prefix *left = *(struct tracking_prefix *const *)a;
    const struct tracking_prefix *right = *(struct tracking_prefix *const *)b;
    struct slice names[] = {{left->name, left->len}, {right->name, right->len}};

    return slice_compare(&names[0], &names[1]);
}

void tracking_sort_prefixes(struct push *push)
{
    if (push->tracking.prefixes_len > 1)
        qsort(push->tracking.prefixes, push->tracking.prefixes_len, sizeof(struct tracking_prefix *),
              by_name);
}

static bool list_prefix(struct push *push, struct tracking_prefix *p)
{
    struct tracking_state *state = &push->tracking;

    if (state->prefixes_len == state->prefixes_cap) {
        uint32_t cap = state->prefixes_cap > 0 ? 2 * state->prefixes_cap : 2;
        struct tracking_prefix **list = realloc(state->prefixes, cap * sizeof(*list));

        if (list == NULL)
            return false;
        state->prefixes = list;
        state->prefixes_cap = cap;
    }
    state->prefixes[state->prefixes_len++] = p;
    return true;
}

static bool prefix_fits(struct exec *x, struct slice name)
{
    struct tracking *t = x->server->tracking;

    return name.len <= STORE_KEY_MAX &&
           COUNT(prefixes_used) < (uint64_t)option_live(x->options, tracking_max_prefixes) &&
           COUNT(prefix_bytes) + name.len <= bytes_max(t);
}

bool tracking_add_prefix(struct exec *x, struct push *push, struct slice name)
{
    struct tracking *t = x->server->tracking;
    post_address who = address_of(push->session);
    /* Clients that know the cluster have connections to all nodes, and each node reports its own changes. */
    bool wide = push->session->dialect != DIALECT_PEER && !push->session->redirects;
    struct tracking_prefix *p;
    bool done = false;

    if (!prefix_fits(x, name))
        return false;
    pthread_mutex_lock(&t->prefixes_lock);
    if ((p = prefix_of(t, name, wide)) != NULL) {
        done = prefix_join(p, who) && list_prefix(push, p);
        if (!done)
            prefix_leave(t, p, who);
    }
    pthread_mutex_unlock(&t->prefixes_lock);
    if (done)
        ADD(prefixes_used, 1);
    return done;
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

    pthread_mutex_lock(&t->prefixes_lock);
    for (uint32_t i = 0; i < state->prefixes_len; i++)
        prefix_leave(t, state->prefixes[i], address_of(push->session));
    pthread_mutex_unlock(&t->prefixes_lock);
    SUB(prefixes_used, state->prefixes_len);
    free(state->prefixes);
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
    forget_all(t);
    CHECK(t->prefixes == NULL);
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_destroy(&t->stripes[i].lock);
    pthread_mutex_destroy(&t->prefixes_lock);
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
