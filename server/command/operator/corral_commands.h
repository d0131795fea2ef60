/* corral_commands.h - writes the results of the shadows, which are simulated caches, as lines for INFO. */
#ifndef CORRAL_CORRAL_COMMANDS_H
#define CORRAL_CORRAL_COMMANDS_H

#include "server/core/state.h"

enum { SHADOW_LINES_MAX = 20 };
typedef char shadow_line[200];

/* Write the lines of INFO eviction and INFO mrc. Return the number of lines. */
size_t eviction_lines(struct server *server, shadow_line lines[SHADOW_LINES_MAX]);
size_t mrc_lines(struct server *server, shadow_line lines[SHADOW_LINES_MAX]);

#endif
