/* recording.h - records the changes that the store does not report itself (store/eviction/keep_watch.h).
 *
 * Call these functions after the change. They do nothing while the journal is off. Databases have the numbers
 * of the store. */
#ifndef CORRAL_JOURNAL_RECORDING_H
#define CORRAL_JOURNAL_RECORDING_H

#include "server/core/exec.h"

/* An atomic request begins and ends. Call the second function before other workers can use its keys. */
void journal_begin_group(struct exec *x);
void journal_end_group(struct exec *x);

/* While the journal is on, no other worker may execute requests during these changes. Otherwise, a write
 * could come before the change in the store, and behind it in the journal. */
void journal_flushed(struct exec *x, unsigned db); /* or STORE_ALL_DATABASES */
void journal_flush_planned(struct exec *x);        /* server->flush_at_ms has changed */
void journal_swapped(struct exec *x, unsigned a, unsigned b);
/* Moves all items that have become kept, or are no longer kept, at once. So their records are in the
 * request's group. Returns false if memory is short; the rest is then moved in the background. */
bool journal_move_all(struct exec *x);
void journal_dropped(struct exec *x, const struct group_drop *drop);

void journal_libraries_changed(struct exec *x);

#endif
