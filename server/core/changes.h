/* changes.h - tells other modules when a key has changed.
 *
 * The store can call one observer at each change, which makes every write slower. So the observer is only
 * installed while a module wants to know about changes. It is removed a few seconds later than necessary, so
 * that a client that often repeats WATCH and EXEC does not install and remove it each time.
 *
 * Six modules use it: WATCH (watch.h), BLPOP and similar commands (blocked_pops.h), requests that wait for a
 * fill (herd.h), keyspace events (push/events.h), client tracking (push/tracking.h) and change_times.h. */
#ifndef CORRAL_CHANGES_H
#define CORRAL_CHANGES_H

#include "server/core/exec.h"

enum changes_kind {
    CHANGES_WATCH,
    CHANGES_TRACKING,
    CHANGES_HERD,
    CHANGES_EVENTS,
    CHANGES_POPS,
    CHANGES_TIMES,
    CHANGES_KINDS
};

/* Call changes_init() before the workers start, and changes_free() after they have ended. Returns false if
 * memory is short. */
bool changes_init(struct server *server);
void changes_free(struct server *server);

/* Counts how many users want to know about changes. So each call of changes_want() needs a call of
 * changes_unwant() later. After changes_want() has returned, no change is missed (see store_observe()). It
 * may lock one shard after the other, so do not call it while you hold the lock of a shard. */
void changes_want(struct server *server, enum changes_kind kind);
void changes_unwant(struct server *server, enum changes_kind kind);
/* Returns true if a client or another node uses tracking. */
bool changes_are_tracked(const struct server *server);
/* Like changes_want(), but only for changes in the shard of `edit`. Call this while the edit is open. */
void changes_want_here(struct server *server, enum changes_kind kind, const struct store_edit *edit);

/* Keeps server->change_times up to date for the next seconds. Hold no lock of a shard. */
void changes_note_times(struct server *server, instant steady);

/* Worker 0 calls this regularly. Removes the observer if no module has needed it for some seconds. */
void changes_tick(struct server *server, instant steady);

/* Sets the function that tells client tracking about a change. Call this before the workers start. The
 * function is called while CHANGES_TRACKING is wanted. The shard is locked then, so the function must not
 * wait and must not call the store. `by` belongs to the worker that changed the key, and its session is
 * the client. `by` is NULL if the item has expired or was evicted. `db` is the store's number, see
 * server_db(). */
void changes_set_tracking_hook(struct server *server,
                               void (*changed)(struct server *server, struct exec *by, uint8_t db,
                                               struct slice name, struct store_change change));

/* Call this when another node begins to serve a key instead of this one, and when the key comes back. Clients
 * that wait for it, watch it or track it then look again. */
void changes_moved(struct server *server, const struct key *key);
/* Call this before this node serves a key that another one had, even if there is no item. */
void changes_arrived(struct server *server, const struct key *key);

/* Call this after a flush, while you hold no lock, because the store does not report flushes. `db` is the
 * store's number, or CHANGES_ALL_DATABASES. */
enum { CHANGES_ALL_DATABASES = -1 };
void changes_flushed(struct server *server, struct exec *by, int db);
/* Like changes_flushed(), after store_drop_groups(). WATCH does not need this, because EXEC checks its keys
 * again. */
void changes_dropped(struct server *server, struct exec *by, int db);
/* Call this after SWAPDB. Client tracking only knows the names of keys, so it cannot know which of them now
 * have other values. For WATCH, call watch_swapped(). */
void changes_swapped(struct server *server, struct exec *by);
/* Sets the function that tells client tracking about such changes. Call this before the workers start. */
void changes_set_flush_hook(struct server *server,
                            void (*flushed)(struct server *server, struct exec *by, int db));

#endif
