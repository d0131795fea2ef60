/* standby_records.h - the records that only a standby gets: copies of keys that are not kept, and notes about
 * keys that move (cluster/REPLICATION.md). The journal must be on. */
#ifndef CORRAL_JOURNAL_STANDBY_RECORDS_H
#define CORRAL_JOURNAL_STANDBY_RECORDS_H

#include "server/journal/core/journal.h"
#include "server/store/store.h"

/* Records the changes of copied items from now on. `ended` is called for each copy that is
 * deleted, while a shard and the journal are locked. Call this before the workers run. Returns false if
 * memory is short. */
bool journal_watch_copies(struct journal *journal, void (*ended)(void *arg, const struct key *key),
                          void *arg);
/* Marks the item of an open edit as copied, and records it. Returns false if there is none. */
bool journal_copy(struct journal *journal, struct store_edit *edit);

/* Adds a note to the next group of this thread. So it stays together with the record of an edit that follows.
 * Call journal_end_notes() afterwards in any case. With `is_fence`, all replies wait for this group. */
void journal_note(struct journal *journal, struct store_local *local, struct slice note, bool is_fence);
void journal_end_notes(struct journal *journal, struct store_local *local);

/* Removes the item and ends the edit, but lets the standbys keep their copy. */
void journal_drop_here_only(struct store_edit *edit);
/* Lets them delete this copy, unless the key of the open edit exists again. */
void journal_drop_there(struct journal *journal, struct store_edit *edit);

/* Gives only this reader the item of an open edit, as an item of `key`. */
void journal_put_for(struct journal_reader *reader, const struct key *key, struct store_edit *edit);

/* Lets all replies wait until everything so far is committed, whatever their keys are. */
void journal_fence(struct journal *journal);

#endif
