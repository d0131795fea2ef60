/* keep_watch.h - reports every change of the kept items to one watcher, the journal.
 *
 * The watcher sees exactly the items of QUEUE_KEPT that exist for clients. So when the rules change, an item
 * that moves into the queue is reported as written, and one that moves out as removed. Leases, graces and
 * stale values are not reported. Neither are expiry, flushes and dropped groups, which need no edit.
 *
 * Other keys must not pay for this. So each read and edit looks at one byte of a table, which the database
 * and the first byte of the key select. Nothing more happens if it is 0. */
#ifndef CORRAL_STORE_KEEP_WATCH_H
#define CORRAL_STORE_KEEP_WATCH_H

#include "server/store/store.h"

/* What an edit has done to its key, as a combination of bits. */
enum keep_change {
    CHANGED_HEAD = 1,  /* the expiry, the tags or the cas may have changed */
    CHANGED_BYTES = 2, /* a string or filter was changed in place */
    CHANGED_VALUE = 4, /* a value was stored or removed */
    /* The watcher itself sets these two. */
    CHANGED_BY_STEPS = 8,       /* it has collected steps for this edit */
    CHANGED_VALUE_BY_STEPS = 16 /* they explain CHANGED_VALUE, too */
};

/* Each store_local has these. */
struct keep_changes {
    uint8_t what; /* bits of enum keep_change, for the open edit */
    bool had;     /* the watcher knew the key when this edit began */
    /* The highest number of an uncommitted change that this thread has made or met. 0: none. */
    uint64_t seen;
    uint64_t open_shards; /* see store_wait_for_edits() */
    /* These three belong to the watcher. */
    void *writer;
    bool is_in_group, retains;
};
struct keep_changes *store_keep_changes(struct store_local *local);

/* All functions except `unsettled` are called while the shard is locked. */
struct keep_watcher {
    /* The edit shows the item. It may have expired, because other workers may have an earlier time. */
    void (*written)(void *arg, struct store_edit *edit, unsigned what);
    void (*removed)(void *arg, struct store_edit *edit);
    /* store_edit_write() has written to an existing string. `written` follows when the edit ends. */
    void (*wrote)(void *arg, struct store_edit *edit, size_t offset, struct slice bytes);
    /* Returns the number of the last change of this key, or a higher one. 0: it is committed. */
    uint64_t (*unsettled)(void *arg, uint64_t hash);
    void *arg;
};
/* Call this before the workers start. */
void store_set_keep_watcher(struct store *store, const struct keep_watcher *watcher);
/* Returns `arg` of the watcher. */
void *store_keep_watcher(const struct store *store);
/* Turns the reports on or off. An edit that is open is not concerned. */
void store_watch_kept(struct store *store, bool on);
/* Returns false if no watched or copied key of this database can begin with these bytes. */
bool store_may_watch(const struct store *store, unsigned db, struct slice prefix);
/* Returns true if the watcher gets the changes of this edit. */
static inline bool store_edit_is_watched(const struct store_edit *edit)
{
    return __builtin_expect((edit->marks & MARK_WATCHED) != 0, 0);
}

/* Returns true if this thread has made or met a change that is not committed. */
bool store_local_met_kept(const struct store_local *local);
/* Readers take no lock, so they can see a change before its edit has ended and reported it. This waits for
 * the edits that this thread has met. Returns false if there were none. */
bool store_wait_for_edits(struct store_local *local);

/* Calls `visit` for the kept items of some buckets, like `written`. The cursor begins and ends with 0. */
uint64_t store_walk_kept(struct store_local *local, uint64_t cursor, instant now,
                         void (*visit)(void *arg, struct store_edit *edit), void *arg);
/* The same for one key. If the walk would not visit it, `visit` gets NULL, and the shard is locked, too. */
void store_visit_kept(struct store_local *local, const struct key *key, instant now,
                      void (*visit)(void *arg, struct store_edit *edit), void *arg);

/* After the rules have changed, all keys are watched until store_end_moves(). Meanwhile, the watcher moves
 * the items itself, because it must decide when they are reported. */
bool store_has_moves(const struct store *store);
enum keep_moves { MOVES_NONE, MOVES_MORE, MOVES_STUCK /* memory is short; try again later */ };
/* Moves a few items to their right queue. */
enum keep_moves store_move_kept(struct store_local *local, instant now);
/* Does nothing if the rules have changed again since store_move_kept() has returned MOVES_NONE. */
void store_end_moves(struct store *store);

/* ---- for the store itself ---- */

/* Computes the table again. The caller holds marks_lock. */
void keep_watch_refresh(struct store *store);
/* Call these if the key has MARK_KEPT. */
void keep_watch_begin(struct store_edit *e);
void keep_watch_end(struct store_edit *e);
void keep_watch_read(const struct store *store, struct store_local *local, const struct key *key);

#endif
