/* quotient.h - a filter that counts keys. It can also delete keys, grow, merge and list its contents, and
 * needs little more memory than a filter with this error must have.
 *
 * This is a counting quotient filter (Pandey, Bender, Johnson, Patro: "A General-Purpose Counting Filter:
 * Making Every Bit Count", 2017). For each key it keeps a fingerprint, the high bits of the key's hash. The
 * first bits of the fingerprint choose the place. Only the other bits are stored there, followed by the
 * count. Counts are exact for fingerprints. For a key, the count can be too high if another key has the same
 * fingerprint. It is never too low, unless a key was removed that had not been added.
 *
 * A filter is one block of bytes. A thread must hold the lock of the shard to read it: see image.h. The block
 * never changes its size. To grow, a filter is replaced by a larger copy. */
#ifndef CORRAL_FILTER_QUOTIENT_H
#define CORRAL_FILTER_QUOTIENT_H

#include <stddef.h>
#include <stdint.h>

#include "server/filter/image.h"

#define QUOTIENT_ERROR_MIN    1e-9
#define QUOTIENT_ERROR_MAX    .25
#define QUOTIENT_CAPACITY_MAX (UINT64_C(1) << 34)

enum quotient_status {
    QUOTIENT_OK,
    QUOTIENT_FULL, /* the filter cannot grow any more, because its fingerprints are too short; nothing changed
                    */
    QUOTIENT_NO_MEMORY /* the filter must grow first, or there was no memory to grow; nothing changed */
};

struct quotient;

struct quotient_shape {
    unsigned q, r; /* the bits of a fingerprint that choose the place, and those that are stored */
    unsigned fold; /* rule 5 in quotient.c */
};

/* Returns the shape of a filter with room for `capacity` different keys. Its error, from QUOTIENT_ERROR_MIN
 * to QUOTIENT_ERROR_MAX, holds until it has grown to `most` keys (capacity <= most <= QUOTIENT_CAPACITY_MAX).
 */
struct quotient_shape quotient_shape_for(uint64_t capacity, uint64_t most, double error);
/* Finds the shape of a filter that is twice as large. Returns false if the fingerprints have too few bits. */
bool quotient_larger(const struct quotient *, struct quotient_shape *);

size_t quotient_size(const struct quotient_shape *);
/* Writes an empty filter. `at` must be a multiple of 8 and have quotient_size() bytes. */
void quotient_make(struct quotient *at, const struct quotient_shape *);

/* All 64 bits of a hash must be well mixed. Counts stop at UINT64_MAX. */
enum quotient_status quotient_add(struct quotient *, uint64_t hash, uint64_t count);
/* 0: the key is certainly not in the filter */
uint64_t quotient_count(const struct quotient *, uint64_t hash);
/* Reduces the count of a key by at most `count`. Returns by how much. Only remove keys that were added. */
uint64_t quotient_remove(struct quotient *, uint64_t hash, uint64_t count);
/* Calls `visit` for every fingerprint, in ascending order. `hash` begins with the bits of the fingerprint, so
 * it can be used to ask for this fingerprint. */
void quotient_each(const struct quotient *, void (*visit)(void *arg, uint64_t hash, uint64_t count),
                   void *arg);

/* ---- copies that grow ---- */

/* Returns a copy of the filter in allocated memory, for free(), or NULL if memory is short. The next two
 * functions replace such a copy when it has to grow. */
struct quotient *quotient_copy(const struct quotient *);
enum quotient_status quotient_add_growing(struct quotient **copy, uint64_t hash, uint64_t count);
/* Adds all keys of `from`. Its fingerprints must have at least as many bits as those of `into`
 * (quotient_bits). If this fails, some keys may have been added. */
enum quotient_status quotient_merge(struct quotient **into, const struct quotient *from);

uint64_t quotient_changes(const struct quotient *);  /* a number that is different after every change */
uint64_t quotient_distinct(const struct quotient *); /* number of different fingerprints */
uint64_t quotient_total(const struct quotient *);    /* the sum of their counts, at most UINT64_MAX */
/* slots that may be used: one for each key, and more for counts */
uint64_t quotient_capacity(const struct quotient *);
uint64_t quotient_used(const struct quotient *); /* used slots */
unsigned quotient_bits(const struct quotient *); /* bits of a fingerprint */
/* Returns how often the filter would return more than 0 for keys that were never added, with its current
 * contents. */
double quotient_rate(const struct quotient *);
size_t quotient_bytes(const struct quotient *);
void quotient_check(const struct quotient *);
/* Returns true if these untrusted bytes are a filter that keeps all rules. They must be aligned. */
bool quotient_is_valid(const void *image, size_t len);

#endif
