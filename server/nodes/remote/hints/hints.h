/* hints.h - repeats the failed deletes of cache keys, like Cassandra's hinted handoff.
 *
 * Few applications repeat a delete. If the key's node comes back with its items, the old value would stay.
 *
 * Rules:
 * 1. The client still gets its error, so no acknowledgement depends on a hint.
 * 2. A hint ends when the node that serves the key has executed it. A failover does not end it, because the
 *    successor may have the old value, too.
 * 3. It spares unevictable items, locks that were taken after the delete arrived, and values that were stored
 *    after it failed (command/delete_guard.h).
 * 4. A new hint replaces a waiting one for the same key, but never one that is under way.
 * 5. Each worker keeps at most 16 MB of hints. Further keys go into a filter, and a scan finds them later
 *    (group_hints.h). A stopping node delivers its hints, or saves them for its next start (hints_file.h).
 * 6. A delete that this node has executed fails, too, if its term ends before the standby has confirmed it.
 * 7. Hints only name keys. Those of a group are looked up (group_hints.h). A script is never run again, but
 *    the deletes with which it begins get hints (script/lua/find_deletes.c), and so does one at which it
 *    fails.
 * 8. A failed write gets a hint, too, if it leaves an outdated value (failed_writes.h). */
#ifndef CORRAL_HINTS_H
#define CORRAL_HINTS_H

#include "server/core/command.h"
#include "server/nodes/remote/link/call.h"

struct hints;

/* Returns NULL if memory is short. */
struct hints *hints_new(struct worker *worker);
/* Call it after all calls have ended. */
void hints_free(struct hints **hints);
/* Takes over the hints that the previous process has saved. Call it for one worker, before its first turn. */
void hints_restore(struct hints *hints);
/* Call it at the end of each turn of the worker. */
void hints_turn(struct hints *hints);
/* Sends the hints whose keys are served now. */
void hints_send(struct hints *hints);

/* Returns true if the request deletes its keys without a condition. */
bool request_deletes(const struct command *command, const struct request *rq);
/* Returns true if a failed delete of this key gets a hint. `db` is the store's number of the database. */
bool hints_cover(const struct server *server, uint8_t db, struct slice name);

/* Call it when a request or a whole transaction has failed. Returns true if it has a delete that will be
 * repeated. */
bool hints_note(struct exec *x, const struct command *command, const struct request *rq);
/* The same for a request that belongs to this database, as clients number it. */
bool hints_note_in(struct exec *x, int db, const struct command *command, const struct request *rq);
/* Like hints_note(), for a request that is refused because of a long script. Redis does that, too, and leaves
 * the old value of a write. memcached would have stored the new one. */
void hints_note_busy(struct exec *x, const struct command *command, const struct request *rq);
/* Call it before a node with a standby executes a request or a whole transaction; see rule 6. */
void hints_await_standby(struct exec *x, const struct command *command, const struct request *rq);
/* The same for a command of a running script. */
void hints_script_executes(struct exec *x, const struct command *command, const struct request *rq);
/* Call it if a running script cannot reach the keys of a command. */
void hints_script_fails(struct exec *x, const struct command *command, const struct request *rq);
/* Call it if a read gets a miss because the node of its key has not answered. */
void hints_note_outage_miss(struct exec *x, struct slice name);
/* Call it for each request with one key that is forwarded. */
void hints_note_forwarded(struct exec *x, const struct key *key);
/* Deletes the old value after a memcached `set` was too long. The first attempt is an ordinary delete, which
 * the client's next request cannot overtake. */
void hints_drop_old_value(struct exec *x, struct slice name);

/* ---- for group_hints.c ---- */

/* `db` is the client's number of the database. The hint is sent at the end of the turn. */
void hints_add(struct hints *hints, uint8_t db, struct slice name, struct delete_guard guard);
/* Returns true if most of the room for hints is free. */
bool hints_are_few(const struct hints *hints);
void hints_report_limit(struct hints *hints);
void hints_report_drop(struct hints *hints, const char *why);
/* `was_late`: an earlier attempt was refused, so this one gets more time. */
struct call_options hints_call_options(const struct worker *worker, uint8_t db, bool was_late);

#endif
