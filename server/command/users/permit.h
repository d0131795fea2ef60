/* permit.h - checks whether a client's user may send a request.
 *
 * The functions are needed only for sessions with SESSION_LIMITED. */
#ifndef CORRAL_COMMAND_PERMIT_H
#define CORRAL_COMMAND_PERMIT_H

#include "server/core/command.h"

struct rights;

/* Returns false if the user may not send the request. Then the error was sent and noted for ACL LOG. The
 * reply is an error in all protocols, and never a miss, because after a miss the client would try to fill the
 * key. */
bool permit(struct exec *x, const struct command *command, const struct request *rq);
/* A quick check for most requests, which have one key. Returns true only if permit() would. Otherwise it has
 * done nothing, and permit() has to decide. */
bool permit_at_once(const struct exec *x, const struct command *command, const struct request *rq);
/* Like permit(), but sends and notes nothing. */
bool permit_quietly(const struct exec *x, const struct command *command, const struct request *rq);
/* The same for a request that is going to run in database `db`. */
bool permit_quietly_in(const struct exec *x, int db, const struct command *command, const struct request *rq);
/* For EXEC: checks the queued requests again, because the user's rights may have changed. Returns false if
 * one is refused. Then the transaction has ended, and the error was sent. */
bool permit_queue(struct exec *x);

/* Returns true if the user may read, with this request, all keys of all databases that begin with `prefix`.
 * Sends no reply. */
bool permit_reads_prefix(const struct exec *x, const struct request *rq, struct slice prefix);

enum { PERMIT_TEXT_MAX = 320 };
/* Like permit(), but for scripts and ACL DRYRUN. They send no reply. If they return false, `why` contains the
 * reason. With `verbose`, it also names the key or channel. */
bool permit_script(struct exec *x, const struct command *command, const struct request *rq,
                   char why[PERMIT_TEXT_MAX]);
bool permit_dry(const char *user, const struct rights *rights, int db, const struct command *command,
                const struct request *rq, char why[PERMIT_TEXT_MAX]);

#endif
