/* small_herds.h - without a rule, a reader risks a delay only for the sake of a crowd, because a dozen
 * queries do not hurt a database.
 *
 * Rules, while few readers load a key or wait for it:
 * 1. A reader that might have to reload the key after its wait (reload.h) gets its miss at once.
 * 2. So does a reader on a loader's connection, if readers arrive more than 10 ms apart on average. */
#ifndef CORRAL_SMALL_HERDS_H
#define CORRAL_SMALL_HERDS_H

#include "server/herd/loads/fetching.h"

enum { HERD_BURST_PART = 10 }; /* readers within a tenth of the load time count as simultaneous */

/* Call this for a request that would wait, under the lock of the row. Returns true if it gets a miss. */
bool small_herds_release(const struct row *row, const struct fetching_by *by);

#endif
