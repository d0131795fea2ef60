/* small_herds.h - without a rule, a reader risks a delay only for the sake of a crowd, because a dozen
 * queries do not hurt a database.
 *
 * Rules, while few readers load a key or wait for it:
 * 1. If the load time is unknown, a reader only pauses, to see whether a crowd gathers.
 * 2. After many pauses in vain, no reader pauses until a client stores a key of a new kind.
 * 3. A reader that might have to reload the key after its wait (reload.h) gets its miss at once.
 * 4. So does a reader on a loader's connection, if readers arrive more than a pause apart on average. */
#ifndef CORRAL_SMALL_HERDS_H
#define CORRAL_SMALL_HERDS_H

#include "server/herd/loads/fetching.h"

enum { HERD_BURST_PART = 10 }; /* readers within a tenth of the load time count as simultaneous */

struct small_herds {
    _Atomic unsigned wasted_pauses;
};

/* Call this for a request that would wait until `until`, under the lock of the row. Returns true if it gets a
 * miss instead. Otherwise, `until` may become earlier. `released`: the fetches beyond those of the round. */
bool small_herds_release(struct small_herds *herds, const struct row *row, const struct fetching_by *by,
                         unsigned released, instant *until);
/* Call this when a value has ended a fetch. */
void small_herds_note_value(struct small_herds *herds, const struct fetching_by *by);

#endif
