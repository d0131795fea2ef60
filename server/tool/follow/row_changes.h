/* row_changes.h - reads the log of committed changes, and gives the names of changed rows to deletes.h.
 *
 * The log is read through a temporary replication slot, which ends with the connection. So PostgreSQL never
 * keeps its log for a program that does not run. */
#ifndef CORRAL_FOLLOW_CHANGES_H
#define CORRAL_FOLLOW_CHANGES_H

#include "server/tool/follow/checks.h"

struct row_changes;

/* Begins to read at the same server as `like`. Returns NULL if this fails, or if the rules do not fit. `id`
 * is a random name. */
struct row_changes *row_changes_open(PGconn *like, const struct followed *followed, const char *id,
                                     struct postgres_error *e);
void row_changes_close(struct row_changes **changes);
int row_changes_socket(const struct row_changes *changes);

/* Reads what has arrived. Never waits. Returns CHANGES_LOST if the connection has failed, with the reason in
 * `e`. */
enum changes_turn { CHANGES_READ, CHANGES_MORE /* call it again at once */, CHANGES_LOST };
enum changes_turn row_changes_turn(struct row_changes *changes, struct postgres_error *e);

/* Where this connection began to read. */
uint64_t row_changes_from(const struct row_changes *changes);
/* Until where the log was read, in the last second. */
uint64_t row_changes_position(const struct row_changes *changes);
/* Tells PostgreSQL that it need not keep the log until this position. This would also confirm the commits
 * until there if the command counted as a synchronous standby. So first read the position, then make sure
 * that CHECKS_IS_STANDBY is false, and then call this. */
void row_changes_release(struct row_changes *changes, uint64_t position);
/* From where PostgreSQL keeps its log for this connection. */
uint64_t row_changes_released(const struct row_changes *changes);
/* Returns a name for the database, its server, the timeline and the server's start. Positions in the log can
 * repeat after a failover or a restore, but not under the same name. */
const char *row_changes_system(const struct row_changes *changes);
/* Returns POSTGRES_STARTED of the server. */
const char *row_changes_started(const struct row_changes *changes);
/* Looks for a message in the log, of pg_logical_emit_message(true, 'corral', text). */
void row_changes_expect(struct row_changes *changes, const char *text);
/* Returns the position behind the message, or 0 if it has not arrived. deletes_mark() was called there. */
uint64_t row_changes_arrived(const struct row_changes *changes);

#endif
