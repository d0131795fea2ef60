/* unserved.h - the texts about slots that nobody serves, for the node and the tool. */
#ifndef CORRAL_UNSERVED_H
#define CORRAL_UNSERVED_H

#include "cluster/cluster.h"
#include "cluster/granule/states.h"

enum { UNSERVED_TEXT_MAX = 256 };

/* Returns the reason's name in states.def. The reply to NODES uses it, so it must not change. */
const char *unserved_reason_name(enum wait_reason reason);
/* Says how many slots wait, for what, and until when. Returns `text`. */
const char *unserved_describe(enum wait_reason reason, const struct unserved_slots *slots,
                              char text[UNSERVED_TEXT_MAX]);

#endif
