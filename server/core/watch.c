/* watch.c - the table of watched keys; see watch.h.
 *
 * Rules:
 * (1) One lock protects the whole table. A thread may take it while it holds the lock of a shard, but not the
 * other way round. It is only taken once for each watched key, and once at the end of the transaction.
 * (2) A worker that changes a key which no client watches nearly always finds an empty bucket, and takes no
 * lock. */
#include "server/core/watch.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/core/changes.h"
#include "server/core/state.h"

/* With the default of watch-limit, each bucket has at most one or two keys. */
enum { BUCKETS = 1 << 16 };
enum { NOTE_MS = 5 * 60 * 1000 /* how long a missing key keeps its cas number */ };

struct watch {
    struct watch *next, **prev; /* links of the bucket; under the table's lock */
    struct watch *next_of_list; /* only the session's own worker uses this */
    struct watch_list *list;
    uint64_t hash;
    uint64_t cas; /* with which the key has left this node, or 0; under the table's lock */
    uint8_t db;   /* the store's number */
    bool present; /* true if the key existed when it was added */
    uint32_t len;
    uint8_t name[];
};

struct watch_bucket {
    /* Only changed under the lock; read without the lock to find out whether it is NULL. */
    struct watch *_Atomic first;
};

struct watches {
    pthread_mutex_t lock;
    /* Created for the first watched key; under the lock, or without it if a key is known to be watched. */
    struct watch_bucket *buckets;
    _Atomic(struct watch_bucket *) published;
    uint64_t len; /* under the lock */
};

bool watches_init(struct server *server)
{
    struct watches *t = calloc(1, sizeof *t);

    if (t == NULL)
        return false;
    pthread_mutex_init(&t->lock, NULL);
    server->watches = t;
    return true;
}

void watches_free(struct server *server)
{
    struct watches *t = server->watches;

    server->watches = NULL;
    if (t == NULL)
        return;
    CHECK(t->len == 0);
    pthread_mutex_destroy(&t->lock);
    free(t->buckets);
    free(t);
}

/* ---- the table, locked ---- */

static bool has_buckets(struct watches *t)
{
    if (t->buckets != NULL)
        return true;
    if ((t->buckets = calloc(BUCKETS, sizeof *t->buckets)) == NULL)
        return false;
    /* Pairs with the acquire load in watch_changed(). */
    atomic_store_explicit(&t->published, t->buckets, memory_order_release);
    return true;
}

static struct watch_bucket *bucket_of(struct watch_bucket *buckets, uint64_t hash)
{
    return &buckets[hash % BUCKETS];
}

static struct watch *first_of(struct watch_bucket *b)
{
    return atomic_load_explicit(&b->first, memory_order_relaxed);
}

/* Relaxed is enough. Before another thread needs this change, it takes the lock of the key's shard, which the
 * caller holds now. */
static void link_watch(struct watches *t, struct watch *w)
{
    struct watch_bucket *b = bucket_of(t->buckets, w->hash);

    w->next = first_of(b);
    w->prev = NULL;
    if (w->next != NULL)
        w->next->prev = &w->next;
    atomic_store_explicit(&b->first, w, memory_order_relaxed);
}

static void unlink_watch(struct watches *t, struct watch *w)
{
    if (w->next != NULL)
        w->next->prev = w->prev;
    if (w->prev != NULL)
        *w->prev = w->next;
    else
        atomic_store_explicit(&bucket_of(t->buckets, w->hash)->first, w->next, memory_order_relaxed);
}

/* Searches the bucket, because the list of a session may have thousands of keys. */
static bool is_listed(const struct watches *t, const struct watch *new)
{
    for (const struct watch *w = first_of(bucket_of(t->buckets, new->hash)); w != NULL; w = w->next) {
        if (w->list == new->list && w->hash == new->hash && w->db == new->db && w->len == new->len &&
            (new->len == 0 || memcmp(w->name, new->name, new->len) == 0))
            return true;
    }
    return false;
}

static void break_list(struct watch_list *list)
{
    atomic_store_explicit(&list->changed, true, memory_order_relaxed);
}

/* ---- a session's keys ---- */

static struct watch *watch_new(struct watch_list *list, const struct key *key)
{
    struct watch *w = malloc(sizeof *w + key->len);

    if (w == NULL)
        return NULL;
    *w = (struct watch){.list = list, .hash = key->hash, .db = key->db, .len = key->len};
    if (key->len > 0)
        memcpy(w->name, key->data, key->len);
    return w;
}

enum put_result { PUT_DOWN, PUT_ALREADY, PUT_REFUSED };

/* Adds a key to the table while an edit of the key is open. The edit finds out whether the key exists, and
 * prevents all changes until the key is in the table. */
static enum put_result put_down(struct exec *x, struct watch *w, const struct key *key)
{
    struct watches *t = x->server->watches;
    uint64_t limit = (uint64_t)option_live(x->options, watch_limit);
    uint32_t limit_of_list = (uint32_t)option_live(x->options, client_watch_limit);
    enum put_result result = PUT_REFUSED;
    struct store_edit edit;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    w->present = edit.found && state_exists(edit.state);
    pthread_mutex_lock(&t->lock);
    if (has_buckets(t) && is_listed(t, w)) {
        result = PUT_ALREADY;
    } else if (t->buckets != NULL && w->list->len < limit_of_list && t->len < limit) {
        link_watch(t, w);
        t->len++;
        result = PUT_DOWN;
    }
    pthread_mutex_unlock(&t->lock);
    store_edit_end(&edit);
    return result;
}

bool watch_add(struct exec *x, struct watch_list *list, const struct key *key)
{
    enum put_result result;
    struct watch *w;

    if (atomic_load_explicit(&list->changed, memory_order_relaxed))
        return true; /* one of the keys has changed, so the next EXEC fails anyway */
    if ((w = watch_new(list, key)) == NULL)
        return false;
    if (list->len == 0)
        changes_want(x->server, CHANGES_WATCH);
    if ((result = put_down(x, w, key)) != PUT_DOWN) {
        free(w);
        if (list->len == 0)
            changes_unwant(x->server, CHANGES_WATCH);
        return result == PUT_ALREADY;
    }
    w->next_of_list = list->first;
    list->first = w;
    list->len++;
    list->bytes += sizeof *w + w->len;
    return true;
}

void watch_end(struct server *server, struct watch_list *list)
{
    struct watches *t = server->watches;
    struct watch *next;

    if (list->len > 0) {
        pthread_mutex_lock(&t->lock);
        for (struct watch *w = list->first; w != NULL; w = w->next_of_list)
            unlink_watch(t, w);
        t->len -= list->len;
        pthread_mutex_unlock(&t->lock);
        changes_unwant(server, CHANGES_WATCH);
    }
    for (struct watch *w = list->first; w != NULL; w = next) {
        next = w->next_of_list;
        free(w);
    }
    list->first = NULL;
    list->len = 0;
    list->bytes = 0;
    atomic_store_explicit(&list->changed, false, memory_order_relaxed);
    atomic_store_explicit(&list->has_left, false, memory_order_relaxed);
}

/* Finds a key in the database with this number of the store. Do not call this under the table's lock, because
 * it may wait for the shard's lock. */
static bool look(struct exec *x, uint8_t db, struct slice name, struct store_peek *peek)
{
    struct key key = store_key_in(x->store, db, name);
    enum peek_status status;

    do {
        status = store_look(x->store, x->local, &key, x->now, false, peek);
    } while (status == PEEK_HIT && !store_peek_ok(peek));
    return status == PEEK_HIT && state_exists(peek->state);
}

/* Returns true if the item has expired but was not removed yet. The store has not reported this change. */
static bool has_expired(struct exec *x, const struct watch *w)
{
    struct store_peek peek;

    return w->present && !look(x, w->db, (struct slice){w->name, w->len}, &peek) && peek.expired;
}

/* Claimed keys are not evicted. But another worker may have begun to evict this one before it was claimed. */
static void await_eviction(struct exec *x, const struct watch *w)
{
    struct key key = {.data = w->name, .len = w->len, .db = w->db, .hash = w->hash};
    struct store_edit edit;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    store_edit_end(&edit);
}

bool watch_is_broken(struct exec *x, struct watch_list *list)
{
    for (const struct watch *w = list->first; w != NULL; w = w->next_of_list) {
        if (x->claims && w->present)
            await_eviction(x, w);
        if (has_expired(x, w))
            return true;
    }
    return atomic_load_explicit(&list->changed, memory_order_relaxed) || list->has_left;
}

void watch_each(const struct watch_list *list, void (*each)(void *arg, struct slice name), void *arg)
{
    for (const struct watch *w = list->first; w != NULL; w = w->next_of_list)
        each(arg, (struct slice){w->name, w->len});
}

bool watch_each_hash(const struct watch_list *list, bool (*each)(void *arg, uint64_t hash), void *arg)
{
    for (const struct watch *w = list->first; w != NULL; w = w->next_of_list) {
        if (!each(arg, w->hash))
            return false;
    }
    return true;
}

void watch_lost_of(struct watch_list *list, bool (*lost)(void *arg, struct slice name), void *arg)
{
    for (const struct watch *w = list->first; w != NULL; w = w->next_of_list) {
        if (lost(arg, (struct slice){w->name, w->len}))
            atomic_store_explicit(&list->changed, true, memory_order_relaxed);
    }
}

/* ---- keys that leave ---- */

/* Returns the first watch of this key from `w` on, unless the key has left since. The table must be locked.
 */
static struct watch *next_of_key(struct watch *w, const struct key *key)
{
    while (w != NULL && !(w->hash == key->hash && w->db == key->db && w->cas == 0 &&
                          slice_equals((struct slice){w->name, w->len}, key_slice(key))))
        w = w->next;
    return w;
}

uint64_t watch_cas(struct store_edit *edit)
{
    if (!edit->graced && (!edit->found || edit->state == ITEM_PENDING))
        (void)store_edit_note(edit, (span){NOTE_MS});
    return store_edit_cas(edit);
}

static void note_cas(struct watches *t, const struct key *key, bool exists, uint64_t cas)
{
    LOCKED(&t->lock);

    for (struct watch *w = first_of(bucket_of(t->buckets, key->hash)); (w = next_of_key(w, key)) != NULL;
         w = w->next) {
        if (w->present == exists && (w->cas = cas) != 0)
            w->list->has_left = true;
    }
}

void watch_leaves(struct worker *w, const struct key *key)
{
    struct watches *t = w->server->watches;
    struct watch_bucket *buckets = atomic_load_explicit(&t->published, memory_order_acquire);
    struct store_edit edit;
    bool exists;

    if (buckets == NULL || first_of(bucket_of(buckets, key->hash)) == NULL)
        return;
    store_edit_begin(w->server->store, w->exec.local, key, w->now, &edit);
    exists = edit.found && state_exists(edit.state);
    note_cas(t, key, exists, watch_cas(&edit));
    store_edit_end(&edit);
}

void watch_take_left(struct exec *x, struct watch_list *list,
                     bool (*take)(struct exec *x, struct slice name, uint64_t cas))
{
    struct watches *t = x->server->watches;

    if (!list->has_left)
        return;
    LOCKED(&t->lock);
    list->has_left = false;
    for (struct watch **at = &list->first, *w; (w = *at) != NULL;) {
        if (w->cas != 0 &&
            (list->changed || w->db != x->db || !take(x, (struct slice){w->name, w->len}, w->cas)))
            break_list(list);
        if (w->cas == 0 || list->changed) {
            at = &w->next_of_list;
            continue;
        }
        *at = w->next_of_list;
        unlink_watch(t, w);
        t->len--;
        list->bytes -= sizeof *w + w->len;
        if (--list->len == 0)
            changes_unwant(x->server, CHANGES_WATCH);
        free(w);
    }
}

/* ---- changes of keys ---- */

void watch_changed(struct server *server, uint8_t db, struct slice name)
{
    struct watches *t = server->watches;
    struct watch_bucket *buckets = atomic_load_explicit(&t->published, memory_order_acquire);
    struct key key;
    struct watch_bucket *b;

    if (buckets == NULL)
        return;
    key = store_key_in(server->store, db, name);
    b = bucket_of(buckets, key.hash);
    if (first_of(b) == NULL)
        return;
    LOCKED(&t->lock);
    for (struct watch *w = first_of(b); (w = next_of_key(w, &key)) != NULL; w = w->next)
        break_list(w->list);
}

void watch_flushed(struct server *server, int db)
{
    struct watches *t = server->watches;
    LOCKED(&t->lock);

    for (size_t i = 0; i < BUCKETS && t->len > 0; i++) {
        for (struct watch *w = first_of(&t->buckets[i]); w != NULL; w = w->next) {
            if (w->present && (db == CHANGES_ALL_DATABASES || w->db == db))
                break_list(w->list);
        }
    }
}

void watch_lost(struct server *server, bool (*lost)(void *arg, struct slice name), void *arg)
{
    struct watches *t = server->watches;
    LOCKED(&t->lock);

    for (size_t i = 0; i < BUCKETS && t->len > 0; i++) {
        for (struct watch *w = first_of(&t->buckets[i]); w != NULL; w = w->next) {
            if (lost(arg, (struct slice){w->name, w->len}))
                break_list(w->list);
        }
    }
}

/* Removes all watched keys of both databases from the table, and returns them as a list. */
static struct watch *take_out(struct watches *t, uint8_t a, uint8_t b)
{
    struct watch *taken = NULL, *next;

    for (size_t i = 0; i < BUCKETS && t->len > 0; i++) {
        for (struct watch *w = first_of(&t->buckets[i]); w != NULL; w = next) {
            next = w->next;
            if (w->db != a && w->db != b)
                continue;
            unlink_watch(t, w);
            w->next = taken;
            taken = w;
        }
    }
    return taken;
}

/* A watched key that did not exist, but may exist in the database that its session will see after SWAPDB. */
struct suspect {
    struct suspect *next;
    uint8_t db;
    size_t len;
    uint8_t name[];
};

static bool suspect(struct suspect **list, const struct watch *w)
{
    struct suspect *s = malloc(sizeof *s + w->len);

    if (s == NULL)
        return false;
    *s = (struct suspect){.next = *list, .db = w->db, .len = w->len};
    memcpy(s->name, w->name, w->len);
    *list = s;
    return true;
}

/* After SWAPDB, each session sees its database under the other number. So all watched keys first get the
 * other number. Then those that did not exist before are looked up under the new number. Meanwhile, no other
 * worker executes anything. */
void watch_swapped(struct exec *x, uint8_t a, uint8_t b)
{
    struct watches *t = x->server->watches;
    struct suspect *suspects = NULL, *after;
    struct store_peek peek;
    struct watch *next;

    pthread_mutex_lock(&t->lock);
    for (struct watch *w = take_out(t, a, b); w != NULL; w = next) {
        next = w->next;
        w->db = w->db == a ? b : a;
        w->hash = store_key_in(x->store, w->db, (struct slice){w->name, w->len}).hash;
        link_watch(t, w);
        if (w->present || !suspect(&suspects, w))
            break_list(w->list);
    }
    pthread_mutex_unlock(&t->lock);
    for (struct suspect *s = suspects; s != NULL; s = after) {
        struct slice name = {s->name, s->len};

        after = s->next;
        if (look(x, s->db, name, &peek))
            watch_changed(x->server, s->db, name);
        free(s);
    }
}
