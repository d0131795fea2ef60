/* field_ttls.h - the times of expiry of the fields in a small hash.
 *
 *   head | entries | a time (8) for each entry, in the same order
 *
 * The times only exist while the flag COLLECTION_TIMED is set. To read or change such a hash, first separate
 * the times from the entries. The rest is a small collection as in packed.h. The times are in milliseconds.
 * HASHED_NEVER means that the field does not expire. */
#ifndef CORRAL_FIELD_TTLS_H
#define CORRAL_FIELD_TTLS_H

#include "server/collection/hashed.h"
#include "server/collection/packed.h"

/* Separates the times from the entries. Returns the length without the times. `moments` gets a time for each
 * field, even if the flag is not set. */
size_t moments_part(uint8_t *run, size_t len, double moments[PACKED_COUNT_MAX]);
/* Appends the times again if any field has one. Returns the new length, or 0 if there is no room. */
size_t moments_join(uint8_t *run, size_t len, const double moments[PACKED_COUNT_MAX]);

/* Removes all expired fields and returns their number. */
uint32_t moments_expire(uint8_t *run, size_t *len, double moments[PACKED_COUNT_MAX], double now);
/* Returns the index of a field in `moments`, or -1 if the field does not exist. */
int moments_place(const uint8_t *run, size_t len, struct slice field);
void moments_remove(double moments[PACKED_COUNT_MAX], int place);

/* Return the time at which the next field expires, and the last one. `run` has the form in which the store
 * keeps it. */
double moments_next_due(const uint8_t *run, size_t len);
double moments_last_due(const uint8_t *run, size_t len);
/* Checks untrusted bytes. Returns the length without the times, or 0 if the bytes are invalid. */
size_t moments_check(const uint8_t *run, size_t len);
/* Corrects the times of a hash from another node, whose clock is behind this node's clock by `ahead`. */
void moments_shift(uint8_t *run, size_t len, double ahead);

#endif
