/* networks.h - lists of IP networks, such as "10.0.1.0/24 10.0.2.7 fd00::/8". */
#ifndef CORRAL_NETWORKS_H
#define CORRAL_NETWORKS_H

#include "protocol/bytes.h"

/* Returns false if a word is no network, and sets `wrong` to it. 10.0.1.7/8 is none, because it is unclear
 * whether one machine or millions are meant. */
bool networks_check(const char *list, struct slice *wrong);
/* `client` is "10.0.1.7:4711" or "[fd00::7]:4711". Anything else is in no network. */
bool networks_contain(const char *list, const char *client);

#endif
