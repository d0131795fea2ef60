/* pack_try.h - `corral pack-try`: samples a running redis, memcached or Corral, and says how much memory the
 * option `pack` would save there. It changes nothing. */
#ifndef CORRAL_TOOL_PACK_TRY_H
#define CORRAL_TOOL_PACK_TRY_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_pack_try(struct node *node, const struct args *args);

#endif
