/* digest.h - a hash of what clients can see of a kept item. It does not depend on the layout. */
#ifndef CORRAL_JOURNAL_DIGEST_H
#define CORRAL_JOURNAL_DIGEST_H

#include "server/store/store.h"

/* Leaves out the fields that have expired at `now`. Returns 0 if no field is left. */
uint64_t digest_of_item(struct store_edit *edit, instant now);

#endif
