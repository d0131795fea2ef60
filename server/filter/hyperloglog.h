/* hyperloglog.h - estimates the number of different elements with an error of about 1 %, in at most 12 KB.
 *
 * The bytes are the same as in redis, so clients can read, store and copy the value as a string:
 *
 *   "HYLL" | 0 dense, 1 sparse | 3 unused | the last estimate (8); its highest bit is set if it is out of
 *   date
 *   dense    16384 registers of 6 bits, lowest bits first
 *   sparse   00nnnnnn n + 1 zeros | 01nnnnnn nnnnnnnn the same | 1vvvvvnn n + 1 registers of v + 1
 *
 * A sparse value becomes dense when it is longer than HLL_SPARSE_MAX, or when a register exceeds 32.
 * Estimates follow Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches". */
#ifndef CORRAL_HYPERLOGLOG_H
#define CORRAL_HYPERLOGLOG_H

#include "protocol/bytes.h"

enum {
    HLL_REGISTERS = 16384,
    HLL_HEAD = 16,
    HLL_DENSE = HLL_HEAD + HLL_REGISTERS * 6 / 8, /* size of a dense value */
    HLL_SPARSE_MAX = 3000,                        /* limit for a sparse value, the default of redis */
};

/* Returns true if the value has a valid head. Its registers may still be damaged. */
bool hll_is_one(struct slice value);

/* Writes an empty value and returns its length. The functions below change a value in place. Its buffer must
 * have HLL_DENSE bytes. */
size_t hll_make(uint8_t *value);
void hll_become_dense(uint8_t *value, size_t *len);

enum hll_change { HLL_DAMAGED = -1, HLL_SAME, HLL_CHANGED };
/* hll_place() returns the register for an element in *index, and the lowest value that this register must
 * have. hll_raise() sets a register to at least this value. */
uint8_t hll_place(struct slice element, uint32_t *index);
enum hll_change hll_raise(uint8_t *value, size_t *len, uint32_t index, uint8_t least);
/* Does the same for all registers. It may change `registers`. */
void hll_raise_all(uint8_t *value, size_t *len, uint8_t registers[HLL_REGISTERS]);

/* Copies each register of `value` that is higher. Returns false if `value` is damaged. */
bool hll_merge(uint8_t registers[HLL_REGISTERS], struct slice value);
uint64_t hll_estimate(const uint8_t registers[HLL_REGISTERS]);
/* Estimates a single value. Returns false if it is damaged. */
bool hll_count(struct slice value, uint64_t *estimate);

/* Returns the stored estimate in *estimate. Returns false if it is out of date. */
bool hll_last(struct slice value, uint64_t *estimate);
static inline bool hll_is_dense(struct slice value)
{
    return value.data[4] == 0;
}

#endif
