/* effects.h - applies changed options to the running node, and resets statistics. */
#ifndef CORRAL_COMMAND_EFFECTS_H
#define CORRAL_COMMAND_EFFECTS_H

#include "server/core/state.h"

/* Applies a changed option, for example maxmemory or loglevel. Returns NULL, or the reason why it was
 * refused. */
const char *server_apply_option(struct server *server, const char *name);
/* Sets the statistics to zero, for CONFIG RESETSTAT and `stats reset`. */
void server_reset_stats(struct server *server);

#endif
