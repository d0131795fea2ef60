/* visibility.h - asks PostgreSQL when committed transactions have become visible, and tells deletes.h.
 *
 * The log has a commit before other sessions can see its rows. Usually this takes microseconds, but a busy
 * server may take milliseconds, and a synchronous standby any time. A client that loads a deleted key in
 * between gets the old row. So the keys are deleted again when a snapshot contains their transaction.
 *
 * This has a connection of its own, because a marker (rounds.h) waits for the standby, too. */
#ifndef CORRAL_FOLLOW_VISIBILITY_H
#define CORRAL_FOLLOW_VISIBILITY_H

#include "server/tool/follow/row_changes.h"

struct visibility;

/* Connects to the same server as `like`. Call this after the log was opened. Returns NULL if it fails. */
struct visibility *visibility_open(PGconn *like, const struct followed *followed, struct postgres_error *e);
/* Deletes the remaining names without waiting any longer. */
void visibility_close(struct visibility **visibility);
int visibility_socket(const struct visibility *visibility);

/* Drops all keys that belong to rows. The transactions that are running now may have committed just before
 * the log was opened, so the keys are dropped again when these have ended. Returns false if the query fails.
 */
bool visibility_drop_all(struct visibility *visibility, struct postgres_error *e);

/* Sends the next query, or reads its answer. Never waits. Returns false if the connections must be opened
 * again. */
bool visibility_turn(struct visibility *visibility, const struct row_changes *changes,
                     struct postgres_error *e);
/* Returns a message if a transaction has been invisible for a while, otherwise NULL. */
const char *visibility_trouble(void);

#endif
