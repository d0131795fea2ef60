/* pause.h - lets requests wait until a given time, for CLIENT PAUSE and for the backup of a cluster. */
#ifndef CORRAL_PAUSE_H
#define CORRAL_PAUSE_H

#include "server/core/command.h"

/* Begins a pause. If there is one already, it can only get longer, and can only change from "writes" to
 * "all". */
void pause_begin(struct server *server, instant until, bool all);
void pause_end(struct server *server);
instant pause_until(const struct server *server);

/* Returns true if the request has to wait. Only call this while SERVER_PAUSED is set. EXEC counts as a write
 * if one of its requests is a write. `command` is NULL if it is unknown. */
bool pause_holds(struct exec *x, const struct command *command, const struct request *rq);

/* ---- the pause of the whole cluster ----
 *
 * CLIENT PAUSE and UNPAUSE at `port` reach the living nodes (remote/gather/admin_all.h). Both commands have a
 * *version*, and UNPAUSE ends the pauses with earlier ones. So the order in which they arrive does not
 * matter, and a repeated one changes nothing. Nodes that join or return during a pause get it with the
 * rules about keys (command/operator/key_rules_sync.h). */

enum { PAUSE_VERSION_BYTES = 2 * 8, PAUSE_STATE_BYTES = 4 * 8 + 1 };

/* Writes a version that is later than all that this node knows, followed by that of the last UNPAUSE. A node
 * that has missed this UNPAUSE would otherwise merge the new pause with an old one, and later end both. */
void pause_next_version(struct server *server, uint8_t version[PAUSE_VERSION_BYTES]);
void pause_begin_cluster(struct server *server, const uint8_t version[PAUSE_VERSION_BYTES], instant until,
                         bool all);
/* Also ends a pause of this node alone, unless a later command has arrived first. */
void pause_end_cluster(struct server *server, const uint8_t version[PAUSE_VERSION_BYTES]);

/* Returns a number that rises when other nodes need the state again. 0: there is nothing to send. */
uint64_t pause_changes(struct server *server);
/* The state is: 8 latest   8 ended   8 version   8 milliseconds left   1 all */
void pause_put_state(struct server *server, uint8_t state[PAUSE_STATE_BYTES]);
void pause_take_state(struct server *server, const uint8_t state[PAUSE_STATE_BYTES]);

/* ---- the pause of `corral backup`. It is independent of CLIENT PAUSE, but has the same mode ---- */

/* Lets new requests for kept keys wait until then. If they wait already, the time stays as it is. */
void pause_kept_keys(struct server *server, instant until);
void pause_kept_keys_end(struct server *server);
bool pause_is_on_kept_keys(struct server *server, instant steady);

/* Returns when the first of the two pauses ends, or 0 ms if there is none. */
instant pause_next_end(const struct server *server);

#endif
