/* watch.h - the keys that sessions WATCH, and whether these keys have changed.
 *
 * watch_add() locks the key's shard, and notes the key and whether it exists. From then on, the store's
 * observer (changes.h) reports each change of the key under the same lock. So no change is missed, and no
 * earlier change is reported. A flush is not reported for each key. It counts as a change for all watched
 * keys that existed when they were added.
 *
 * A key may go to the joint node or back home while it is watched. Its watches then keep the cas number with
 * which it has left, and EXEC compares that (remote/gather/expected.h).
 *
 * While at least one client watches keys, each write takes about 20 ns longer. */
#ifndef CORRAL_WATCH_H
#define CORRAL_WATCH_H

#include "server/core/exec.h"

struct watch;

/* The watched keys of a session. If all fields are zero, there are none. */
struct watch_list {
    struct watch *first;
    uint32_t len;
    size_t bytes;          /* of memory that the keys use */
    _Atomic bool changed;  /* at least one of the keys has changed */
    _Atomic bool has_left; /* one has left this node, and watch_take_left() has not removed it yet */
};

/* Call watches_init() before the workers start, and watches_free() after they have ended. Returns false if
 * memory is short. */
bool watches_init(struct server *server);
void watches_free(struct server *server);

/* Adds a key. Returns false if client-watch-limit or watch-limit is reached, or if memory is short. */
bool watch_add(struct exec *x, struct watch_list *list, const struct key *key);
/* Calls `each` for the name of every key. */
void watch_each(const struct watch_list *list, void (*each)(void *arg, struct slice name), void *arg);
/* The same for their hashes. Stops and returns false as soon as `each` does. */
bool watch_each_hash(const struct watch_list *list, bool (*each)(void *arg, uint64_t hash), void *arg);
/* Removes all keys. The list may be empty. */
void watch_end(struct server *server, struct watch_list *list);
/* Returns true if at least one key has changed, expired or left since it was added. */
bool watch_is_broken(struct exec *x, struct watch_list *list);

/* Returns the cas number of the edit's key, or 0 if memory is short. A missing key gets an item without a
 * value for it. */
uint64_t watch_cas(struct store_edit *edit);
/* Call it before an item is sent to another node, while no request uses its key. */
void watch_leaves(struct worker *worker, const struct key *key);
/* Removes the keys that have left, and passes them to `take`. If it returns false, the key counts as changed.
 */
void watch_take_left(struct exec *x, struct watch_list *list,
                     bool (*take)(struct exec *x, struct slice name, uint64_t cas));

/* changes.c calls these two: watch_changed() under the lock of the key's shard, and watch_flushed() after a
 * flush. There, `db` is the store's number or CHANGES_ALL_DATABASES. */
void watch_changed(struct server *server, uint8_t db, struct slice name);
void watch_flushed(struct server *server, int db);
/* This node no longer learns about changes of the keys for which `lost` returns true, so they count as
 * changed. Any thread may call this. */
void watch_lost(struct server *server, bool (*lost)(void *arg, struct slice name), void *arg);
/* Like watch_lost(), for the keys of one session. Only its own worker may call this. */
void watch_lost_of(struct watch_list *list, bool (*lost)(void *arg, struct slice name), void *arg);
/* For SWAPDB: call this before the store's numbers a and b are swapped, and while no other worker executes
 * anything (gate.h). A watched key counts as changed, except if it exists in neither database. */
void watch_swapped(struct exec *x, uint8_t a, uint8_t b);

#endif
