/* portable.h - converts a dense collection (dense.h) for other nodes and for files, and back.
 *
 * Nodes of 0.4.0 do not know dense images, and one record of the journal can have readers of several
 * versions. So such a collection leaves the process in the form of packed.h if it fits, and otherwise in that
 * of hashed.h, but with an empty index, because every reader builds its own. All other images leave as they
 * are.
 */
#ifndef CORRAL_PORTABLE_H
#define CORRAL_PORTABLE_H

#include "server/collection/collection.h"

struct portable {
    struct slice bytes;
    uint8_t *allocated;
    alignas(8) uint8_t run[PACKED_MAX];
};

/* Converts a dense image. The result has no bytes of removed members, and no fields that have expired at
 * `now`. If all have expired, it is that of portable_put_spent(). `seed` is explained in hashed.h. Returns
 * false if there is no memory. Otherwise, call portable_free(). */
bool portable_of(struct portable *p, const uint8_t *image, uint64_t seed, double now);
void portable_free(struct portable *p);
/* An image cannot be empty. So this writes a hash with one field that has expired at `moment`, and whose name
 * and value are empty. Returns the length. */
size_t portable_put_spent(uint8_t run[PACKED_MAX], double moment);

/* Makes a dense image from untrusted bytes, and returns its length. It is written only if it fits into
 * `room`. Returns 0 if the bytes are invalid, or if the collection needs an index. `ahead` is added to the
 * times of expiry. */
size_t portable_to_dense(uint8_t *to, size_t room, struct slice bytes, double ahead);

#endif
