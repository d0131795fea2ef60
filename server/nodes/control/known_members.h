/* known_members.h - a number for the set of members that a node knows, so that nodes can compare their sets.
 */
#ifndef CORRAL_KNOWN_MEMBERS_H
#define CORRAL_KNOWN_MEMBERS_H

#include "server/nodes/control/routes.h"

/* Returns the number for all members that have not failed. */
uint64_t known_members(const struct routes *routes);
/* With the option standby: returns true if a node that has failed may still return and hand items to this
 * one.
 */
bool known_members_may_lack_donor(const struct routes *routes);
/* Writes such a number as a reply in redis protocol. */
enum { KNOWN_MEMBERS_TEXT = 32 };
void known_members_text(uint64_t members, char text[KNOWN_MEMBERS_TEXT]);

#endif
