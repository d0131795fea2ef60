/* sketch.h - estimates how often a key was used recently, with 4 bits for each counter. The estimate is never
 * too low before the counters are halved.
 *
 * This is the count-min sketch of TinyLFU (Einziger, Friedman, Manes: "TinyLFU: a highly efficient cache
 * admission policy", 2017) in the layout that Caffeine uses: each key has four counters in one block of 64
 * bytes, so a lookup reads one cache line. Counters stop at 15. After a period of 10 additions per expected
 * entry, all counters are halved, so that old uses count less and less. */
#ifndef CORRAL_FILTER_SKETCH_H
#define CORRAL_FILTER_SKETCH_H

#include <stddef.h>
#include <stdint.h>

enum { SKETCH_COUNT_MAX = 15 };

struct sketch;

/* Creates a sketch for about this number of different keys. It needs 8 bytes for each, rounded up to a power
 * of two, and at least 2 KiB. Returns NULL if there is not enough memory. */
struct sketch *sketch_new(uint64_t entries);
void sketch_free(struct sketch **);
/* Adapts the size and the period to this number of keys. The sketch can grow, but never shrinks. Estimates do
 * not change. Returns false if there is not enough memory. Then nothing has changed. */
bool sketch_fit(struct sketch *, uint64_t entries);
/* Counts one use of a key. Returns true if this ended a period, so all counters have been halved. All 64 bits
 * of the hash must be well mixed. */
bool sketch_add(struct sketch *, uint64_t hash);
/* Counts one use for the period only, because the caller itself counts the uses of this key. Returns true
 * like sketch_add(). */
bool sketch_pass(struct sketch *);
/* 0..SKETCH_COUNT_MAX */
unsigned sketch_count(const struct sketch *, uint64_t hash);
/* Returns the number of additions in a period. Only additions that changed a counter are included. */
uint64_t sketch_period(const struct sketch *);
uint64_t sketch_entries(const struct sketch *); /* for which the sketch was made or adapted */
size_t sketch_bytes(const struct sketch *);
void sketch_check(const struct sketch *);

#endif
