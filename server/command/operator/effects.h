/* effects.h - applies changed options to the running node, and resets statistics. */
#ifndef CORRAL_COMMAND_EFFECTS_H
#define CORRAL_COMMAND_EFFECTS_H

#include "server/core/state.h"

/* Applies a changed option, for example maxmemory or loglevel. Returns NULL, or the reason why it was
 * refused. */
const char *server_apply_option(struct server *server, const char *name);
/* Sets the statistics to zero, for CONFIG RESETSTAT and `stats reset`. */
void server_reset_stats(struct server *server);

/* Returns true for options that CONFIG SET changes at all nodes if the client is at `port`. These are rules
 * about keys, and for such a client, the cluster is one server. */
bool config_counts_everywhere(struct slice option);
/* Returns true for a CONFIG SET of only such options. */
bool config_is_for_nodes(const struct request *rq);

#endif
