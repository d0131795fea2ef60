/* changes.c - the only observer of the store; see changes.h.
 *
 * `lock` is taken before the locks of the shards. The observer runs under the lock of a shard, so it must
 * read the counts without `lock`. This is enough: a module that wants to know about changes of a key first
 * increases the count, and then locks the key's shard to read it. A later change locks the same shard after
 * that, so it sees the new count. */
#include "server/core/changes.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/core/blocked_pops.h"
#include "server/filter/change_times.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/core/watch.h"

/* Keep the observer for this time, because installing and removing it locks every shard. */
enum { LINGER_MS = 5000 };

struct changes {
    pthread_mutex_t lock;
    struct store_observer observer;
    bool installed; /* under the lock */
    /* The observer may be installed in a few shards, even if `installed` is false. */
    _Atomic bool some_shards;
    /* Under the lock: when changes_tick() last saw that a module needs the observer. */
    int64_t last_use_ms;
    /* Until when the times of changes are needed, or 0. It changes only under the lock. */
    _Atomic int64_t times_until_ms;
    _Atomic uint64_t wants[CHANGES_KINDS];
    void (*tracking_changed)(struct server *server, struct exec *by, uint8_t db, struct slice name,
                             struct store_change change);
    void (*tracking_flushed)(struct server *server, struct exec *by, int db);
};

static bool is_wanted(const struct changes *c, enum changes_kind kind)
{
    return atomic_load_explicit(&c->wants[kind], memory_order_relaxed) > 0;
}

bool changes_are_tracked(const struct server *server)
{
    return server->changes != NULL && is_wanted(server->changes, CHANGES_TRACKING);
}

/* The store calls this after each change, under the lock of the shard. It informs all modules that want to
 * know about changes. */
static void on_change(void *arg, void *by, uint8_t db, struct slice name, struct store_change change)
{
    struct server *server = arg;
    struct changes *c = server->changes;
    bool is_write = change.kind == CHANGE_WRITTEN || change.kind == CHANGE_REMOVED;

    if (server_db_is_hidden(server, db)) {
        if (change.kind == CHANGE_EXPIRED && is_wanted(c, CHANGES_EVENTS))
            hooks.hidden_key_expired(server, db, name);
        return;
    }
    if (is_wanted(c, CHANGES_TIMES) && is_write)
        change_times_note(server->change_times, store_key_in(server->store, db, name).hash, clock_ticks_ns());
    if (is_wanted(c, CHANGES_WATCH))
        watch_changed(server, db, name);
    if (is_wanted(c, CHANGES_TRACKING) && c->tracking_changed != NULL)
        c->tracking_changed(server, by, db, name, change);
    if (is_wanted(c, CHANGES_HERD))
        hooks.key_changed(server, db, name, change.kind == CHANGE_WRITTEN);
    if (is_wanted(c, CHANGES_EVENTS))
        hooks.key_event(server, by, db, name, change);
    if (is_write && (is_wanted(c, CHANGES_TRACKING) || is_wanted(c, CHANGES_EVENTS)))
        receipts_await_key(post_me(), name);
    if (!is_wanted(c, CHANGES_POPS))
        return;
    /* A client that reads a stream for a consumer group must also learn that the stream is gone. */
    if (is_write) {
        struct key key = store_key_in(server->store, db, name);

        blocked_pops_written(server, by, &key);
    } else {
        blocked_pops_lost(server, db, name);
    }
}

void changes_moved(struct server *server, const struct key *key)
{
    static const struct store_change removed = {.kind = CHANGE_REMOVED};
    struct changes *c = server->changes;
    struct slice name = {key->data, key->len};

    if (is_wanted(c, CHANGES_WATCH))
        watch_changed(server, key->db, name);
    if (is_wanted(c, CHANGES_TRACKING) && c->tracking_changed != NULL)
        c->tracking_changed(server, NULL, key->db, name, removed);
    receipts_await_key(post_me(), name); /* the other node must not acknowledge a write before that */
    if (is_wanted(c, CHANGES_HERD))
        hooks.key_changed(server, key->db, name, true);
    if (is_wanted(c, CHANGES_POPS) && blocked_pops_has(server, key))
        blocked_pops_look_again(server);
}

void changes_arrived(struct server *server, const struct key *key)
{
    change_times_note(server->change_times, key->hash, clock_ticks_ns());
}

static void on_lease_lost(void *arg, uint8_t db, struct slice name)
{
    struct server *server = arg;

    if (is_wanted(server->changes, CHANGES_HERD))
        hooks.key_changed(server, db, name, false);
}

bool changes_init(struct server *server)
{
    struct changes *c = calloc(1, sizeof *c);

    if (c == NULL)
        return false;
    pthread_mutex_init(&c->lock, NULL);
    c->observer = (struct store_observer){.changed = on_change, .lease_lost = on_lease_lost, .arg = server};
    server->changes = c;
    return (server->change_times = change_times_new()) != NULL;
}

/* The store may have been freed already. */
void changes_free(struct server *server)
{
    if (server->changes == NULL)
        return;
    pthread_mutex_destroy(&server->changes->lock);
    change_times_free(&server->change_times);
    free(server->changes);
    server->changes = NULL;
}

void changes_want(struct server *server, enum changes_kind kind)
{
    struct changes *c = server->changes;
    LOCKED(&c->lock);

    atomic_fetch_add_explicit(&c->wants[kind], 1, memory_order_relaxed);
    /* Clients that use tracking read without the lock of a shard. Installing the observer again locks each
     * shard in turn. So a thread that changes a key after this sees the new count, and this thread sees all
     * earlier changes. */
    if (!c->installed || kind == CHANGES_TRACKING) {
        store_observe(server->store, &c->observer);
        c->installed = true;
    }
}

void changes_want_here(struct server *server, enum changes_kind kind, const struct store_edit *edit)
{
    struct changes *c = server->changes;

    atomic_fetch_add_explicit(&c->wants[kind], 1, memory_order_relaxed);
    if (store_edit_observe(edit, &c->observer))
        atomic_store_explicit(&c->some_shards, true, memory_order_relaxed);
}

void changes_unwant(struct server *server, enum changes_kind kind)
{
    struct changes *c = server->changes;

    CHECK(atomic_fetch_sub_explicit(&c->wants[kind], 1, memory_order_relaxed) > 0);
}

void changes_note_times(struct server *server, instant steady)
{
    struct changes *c = server->changes;

    if (c->times_until_ms > steady.ms + LINGER_MS / 2)
        return;
    LOCKED(&c->lock);
    if (c->times_until_ms == 0) {
        atomic_fetch_add(&c->wants[CHANGES_TIMES], 1);
        store_observe(server->store, &c->observer); /* in any case, as for CHANGES_TRACKING */
        c->installed = true;
        change_times_start(server->change_times, clock_ticks_ns());
    }
    c->times_until_ms = steady.ms + LINGER_MS;
}

static bool is_any_wanted(void *arg)
{
    const struct changes *c = arg;
    bool wanted = false;

    for (unsigned kind = 0; kind < CHANGES_KINDS; kind++)
        wanted |= is_wanted(c, kind);
    return wanted;
}

/* Removes the observer. changes_want_here() does not take `lock`, so a module may just have begun to need the
 * observer in one shard. That module increases `wants` under the lock of the shard. Therefore
 * store_unobserve() asks is_any_wanted() again under the lock of each shard. */
static void stop_listening(struct server *server)
{
    struct changes *c = server->changes;

    c->installed = false;
    atomic_store_explicit(&c->some_shards, false, memory_order_relaxed);
    if (!store_unobserve(server->store, is_any_wanted, c))
        atomic_store_explicit(&c->some_shards, true, memory_order_relaxed);
}

void changes_tick(struct server *server, instant steady)
{
    struct changes *c = server->changes;
    bool wanted = is_any_wanted(c);
    LOCKED(&c->lock);

    if (c->times_until_ms != 0 && c->times_until_ms < steady.ms) {
        c->times_until_ms = 0;
        change_times_stop(server->change_times);
        changes_unwant(server, CHANGES_TIMES);
    }
    if (wanted || c->last_use_ms == 0)
        c->last_use_ms = steady.ms;
    if ((c->installed || atomic_load_explicit(&c->some_shards, memory_order_relaxed)) &&
        steady.ms - c->last_use_ms > LINGER_MS)
        stop_listening(server);
}

void changes_set_tracking_hook(struct server *server,
                               void (*changed)(struct server *server, struct exec *by, uint8_t db,
                                               struct slice name, struct store_change change))
{
    server->changes->tracking_changed = changed;
}

void changes_set_flush_hook(struct server *server,
                            void (*flushed)(struct server *server, struct exec *by, int db))
{
    server->changes->tracking_flushed = flushed;
}

/* Call this even if no client uses tracking now, because the table still contains keys that were read
 * before. */
static void flush_tracked(struct server *server, struct exec *by, int db)
{
    if (server->changes->tracking_flushed != NULL)
        server->changes->tracking_flushed(server, by, db);
}

void changes_swapped(struct server *server, struct exec *by)
{
    struct changes *c = server->changes;

    flush_tracked(server, by, CHANGES_ALL_DATABASES);
    if (is_wanted(c, CHANGES_POPS))
        blocked_pops_look_again(server);
}

void changes_dropped(struct server *server, struct exec *by, int db)
{
    struct changes *c = server->changes;

    if (is_wanted(c, CHANGES_POPS))
        blocked_pops_look_again(server);
    flush_tracked(server, by, db);
    if (is_wanted(c, CHANGES_HERD))
        hooks.keys_flushed(server, db);
}

void changes_flushed(struct server *server, struct exec *by, int db)
{
    struct changes *c = server->changes;

    if (is_wanted(c, CHANGES_POPS))
        blocked_pops_look_again(server);
    if (is_wanted(c, CHANGES_WATCH))
        watch_flushed(server, db);
    if (is_wanted(c, CHANGES_TIMES))
        change_times_note_all(server->change_times, clock_ticks_ns());
    flush_tracked(server, by, db);
    if (is_wanted(c, CHANGES_HERD))
        hooks.keys_flushed(server, db);
}
