/* group_hints.h - turns a failed INVALIDATE of tags or prefixes into hints for their keys (hints.h).
 *
 * The drop itself must not be repeated, because it would also remove kept keys and newer locks.
 *
 * Rules:
 * 1. When all slots are served again, a *pass* scans all nodes for the keys of a batch of groups. Each key
 * gets a hint with the guard of its group.
 * 2. A key that moves may escape a pass. So the batch ends only after a pass in which all nodes have reported
 *    the same holders. Until then, the pauses between its passes double.
 * 3. Keys may never stop visiting the joint node. If some do, three such passes are enough.
 * 4. A worker runs one pass at a time, which pauses while many hints wait.
 * 5. Its groups use at most 4 MB. Any further group is widened to all keys of its database.
 * 6. Keys for whose hints there was no room are a group, too. Its pass lists all keys of the database, and
 *    looks them up in a filter (hint_filter.h). */
#ifndef CORRAL_GROUP_HINTS_H
#define CORRAL_GROUP_HINTS_H

#include "server/nodes/remote/hints/hints_file.h"

struct group_hints;
struct hints;

/* Returns NULL if memory is short. */
struct group_hints *group_hints_new(struct worker *worker, struct hints *hints);
/* Call it after all calls have ended. Appends what is left to `records`. */
void group_hints_free(struct group_hints **all, struct out *records);
/* Takes such a record back. */
void group_hints_restore(struct group_hints *all, const struct saved_hint *hint);
/* Notes the groups that the request names. `db` is the client's number of the database. */
void group_hints_note(struct group_hints *all, int db, const struct request *rq, struct delete_guard guard);

/* These three implement rule 6. The first adds a key to the filter, and the second asks for a pass. */
void group_hints_remember(struct group_hints *all, uint8_t db, struct slice name, struct delete_guard guard);
void group_hints_find_remembered(struct group_hints *all, uint8_t db);
/* Frees the filter unless a pass needs it. */
void group_hints_forget(struct group_hints *all);

#endif
