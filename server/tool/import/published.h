/* published.h - finds out whether a server publishes all changes of keys, by changing one. Hosted servers
 * often have no CONFIG command that would show this. */
#ifndef CORRAL_TOOL_PUBLISHED_H
#define CORRAL_TOOL_PUBLISHED_H

#include "server/tool/node.h"

/* Sets and deletes a key with a unique name in database 0. Returns true if all expected events arrived. */
bool published_all(const struct node *node);

#endif
