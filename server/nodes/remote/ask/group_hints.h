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
 * 4. A worker runs one pass at a time, which pauses while many hints wait. Its groups use at most 4 MB. */
#ifndef CORRAL_GROUP_HINTS_H
#define CORRAL_GROUP_HINTS_H

#include "server/core/exec.h"

struct group_hints;
struct hints;

/* Returns NULL if memory is short. */
struct group_hints *group_hints_new(struct worker *worker, struct hints *hints);
/* Call it after all calls have ended. */
void group_hints_free(struct group_hints **all);
/* Notes the groups that the request names. `db` is the client's number of the database. */
void group_hints_note(struct group_hints *all, int db, const struct request *rq, struct delete_guard guard);

#endif
