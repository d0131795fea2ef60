/* popular.h - keeps plain copies of the packed values that a worker reads most often.
 *
 * A few keys often get half of all reads. So this saves half of the time for unpacking, and needs 0.5 MB. A
 * value is found by its packed bytes. So it does not matter who has changed a key in the meantime. */
#ifndef CORRAL_PACK_POPULAR_H
#define CORRAL_PACK_POPULAR_H

#include "protocol/bytes.h"

enum { POPULAR_BYTES_MAX = 2000 }; /* of the packed bytes and the plain value. Most cached values fit */

struct popular;
struct popular *popular_new(void); /* returns NULL if there is not enough memory */
void popular_free(struct popular **popular);

/* Returns the plain value of these bytes, which were packed with the dictionary `number`. It stays valid
 * until the next popular_offer(). The result is empty if the value is not known. `era` has to change whenever
 * a dictionary is freed, because another one may get its number. */
struct slice popular_find(struct popular *popular, unsigned number, struct slice packed, uint64_t era);
/* Call this when popular_find() has found nothing. Keeps the value if it is read more often than the one
 * whose place it needs. */
void popular_offer(struct popular *popular, struct slice plain);

#endif
