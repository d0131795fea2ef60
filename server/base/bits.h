/* bits.h - counts, finds and combines bits in strings, for commands like BITCOUNT.
 * Bits have the same numbers as in redis: bit 0 is the highest bit of byte 0.
 * If an argument is a `const uint8_t *`, a writer may change the memory at the same time (racy.h). The
 * functions then still read only inside of it, but the caller has to discard the result. */
#ifndef CORRAL_BITS_H
#define CORRAL_BITS_H

#include <stddef.h>
#include <stdint.h>

/* Returns how many of the bits from `first` to `last` are set, including both. `first` must not be greater
 * than `last`, and both must be inside of `bytes`. */
uint64_t bits_count(const uint8_t *bytes, uint64_t first, uint64_t last);

/* Returns the position of the first bit from `first` to `last` whose value is `set`, or -1 if there is
 * none. */
int64_t bits_find(const uint8_t *bytes, uint64_t first, uint64_t last, bool set);

enum bits_operation { BITS_AND, BITS_OR, BITS_XOR, BITS_AND_NOT, BITS_NOT };
/* Combines n bytes: into = into OP other, or into = NOT other. Both may be the same bytes. */
void bits_combine(enum bits_operation operation, uint8_t *into, const uint8_t *other, size_t n);

/* Returns the `width` bits (1 to 64) from position `at` as an unsigned number. The first bit becomes the
 * highest one. Bits behind the end of the `len` bytes are 0. */
uint64_t bits_load(const uint8_t *bytes, size_t len, uint64_t at, unsigned width);
/* Writes the low `width` bits of `value` at position `at`. All of them must be inside of `bytes`. */
void bits_store(uint8_t *bytes, uint64_t at, unsigned width, uint64_t value);
/* Returns the low `width` bits as a signed number (two's complement). */
int64_t bits_signed(uint64_t value, unsigned width);

#endif
