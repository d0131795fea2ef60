/* lines.h - finds a command of memcached's text protocol, classic or meta, in the table memcache.def. */
#ifndef CORRAL_MEMCACHE_LINES_H
#define CORRAL_MEMCACHE_LINES_H

#include "server/core/command.h"

/* Returns NULL if there is no such command. */
const struct command *memcache_command(struct slice verb);

#endif
