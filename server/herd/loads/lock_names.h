/* lock_names.h - recognizes an application's own lock (own_lock.h) by its name, such as "lock:page:1".
 *
 * Otherwise, the holder of the first lock waits for a value that only it can load. */
#ifndef CORRAL_LOCK_NAMES_H
#define CORRAL_LOCK_NAMES_H

#include "server/core/exec.h"

/* Call this when a client has created a key with NX, if there are rules. */
void lock_names_note(struct exec *x, struct slice name);

#endif
