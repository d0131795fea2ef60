/* bloom.h - a Bloom filter: was this key added? "No" is certain. "Maybe" is wrong at a rate that the caller
 * chooses.
 *
 * The filter is blocked (Putze, Sanders, Singler: "Cache-, Hash- and Space-Efficient Bloom Filters", 2007):
 * all bits of a key are in one block of 64 bytes, so a lookup reads one cache line per layer. Some blocks get
 * more keys than others. Therefore the filter needs more bits than a plain Bloom filter. An exact formula
 * gives the number of blocks.
 *
 * The filter is also scalable (Almeida, Baquero, Preguiça, Hutchison: "Scalable Bloom Filters", 2007): when
 * the last layer has reached its capacity, another layer is added. It is larger by a factor and has half the
 * error of the last one. So all layers together keep the chosen rate.
 *
 * A filter is one block of bytes (see image.h):
 *
 *   head (48) | layer head (64) | blocks of 64 bytes | layer head | blocks | ...
 *
 * To add a layer, make a larger filter. The existing layers keep their offsets. If the filter begins 16 bytes
 * after memory from malloc, the blocks of large filters are aligned to cache lines.
 *
 * To send a filter, split it into the combined head (the head and all layer heads) and parts. A part is a
 * sequence of blocks of one layer. The offset of a part counts the bytes of all blocks before it, in all
 * layers. Until all parts have arrived, the new filter answers "maybe" for every key, because "no" would not
 * be certain. Head and parts may be untrusted: loading never accesses memory outside of them and of the
 * filter. A filter made of wrong bytes gives wrong answers, but is safe to use. */
#ifndef CORRAL_FILTER_BLOOM_H
#define CORRAL_FILTER_BLOOM_H

#include <stddef.h>
#include <stdint.h>

#include "server/filter/image.h"

#define BLOOM_ERROR_MIN 1e-9
#define BLOOM_ERROR_MAX .5

enum { BLOOM_EXPANSION_MAX = 32768, BLOOM_LAYERS_MAX = 32 };

enum bloom_added {
    BLOOM_NEW,      /* the key was certainly not in the filter */
    BLOOM_KNOWN,    /* the key was in the filter, or seems to be; nothing changed */
    BLOOM_FULL,     /* the filter has reached its capacity and may not grow */
    BLOOM_NO_MEMORY /* the filter must grow first; nothing changed */
};

struct bloom;

/* Creates a filter for `capacity` keys (at least 1) with an error between BLOOM_ERROR_MIN and
 * BLOOM_ERROR_MAX. Each further layer is `expansion` times (1..BLOOM_EXPANSION_MAX) as large as the one
 * before. If `expansion` is 0, the filter does not grow. Returns NULL if there is not enough memory. */
struct bloom *bloom_new(uint64_t capacity, double error, unsigned expansion);
void bloom_free(struct bloom **);

/* Like bloom_new(), in the caller's memory: returns the size of such a filter, or 0 if it would be too
 * large. */
size_t bloom_size(uint64_t capacity, double error, unsigned expansion);
/* Writes an empty filter. `at` must be a multiple of 8 and have bloom_size() bytes. */
void bloom_make(struct bloom *at, uint64_t capacity, double error, unsigned expansion);

/* All 64 bits of the hash must be well mixed. */
enum bloom_added bloom_add(struct bloom *, uint64_t hash);
bool bloom_maybe(const struct bloom *, uint64_t hash);
/* Returns the size of this filter with one more layer, or 0 if it would be too large. */
size_t bloom_grown_size(const struct bloom *);
/* Copies the filter into a larger one with one more layer. bloom_add() must have returned BLOOM_NO_MEMORY for
 * `from`. */
void bloom_grow(struct bloom *to, const struct bloom *from);
/* Removes all keys, and all layers except the first. The filter then has fewer bytes than before. */
void bloom_clear(struct bloom *);

uint64_t bloom_items(const struct bloom *);    /* keys that were new when they were added */
uint64_t bloom_capacity(const struct bloom *); /* of all existing layers */
unsigned bloom_layers(const struct bloom *);
unsigned bloom_expansion(const struct bloom *);
size_t bloom_bytes(const struct bloom *);
/* Estimates how often the filter would answer "maybe" for keys that were never added, with its current
 * contents. Reads at most some thousand blocks of each layer. */
double bloom_rate(const struct bloom *);
void bloom_check(const struct bloom *);
/* Returns true if these untrusted bytes are a whole filter that is safe to use. They must be aligned. */
bool bloom_is_valid(const void *image, size_t len);

/* Returns the error rate of a blocked filter with this number of bits per key, if each key sets `bits_set`
 * bits. */
double bloom_blocked_rate(double bits_per_key, unsigned bits_set);

/* ---- sending and receiving ---- */

enum { BLOOM_HEAD_MAX = 48 + BLOOM_LAYERS_MAX * 64 };

/* Writes the combined head and returns its length. */
size_t bloom_head(const struct bloom *, uint8_t to[BLOOM_HEAD_MAX]);
/* Returns the total size of the blocks in all layers. */
uint64_t bloom_parts(const struct bloom *);
/* Returns the part that begins at offset `at`, which must be less than bloom_parts(). *len is its length, at
 * most `most`. Other threads may set bits at the same time, so copy the part with racy_read(). */
const uint8_t *bloom_part(const struct bloom *, uint64_t at, size_t most, size_t *len);

/* Returns the size of the filter that belongs to this combined head, or 0 if the head is invalid. */
size_t bloom_sized(const uint8_t *head, size_t len);
/* Writes this filter without any keys. */
void bloom_load(struct bloom *to, const uint8_t *head, size_t len);
/* Returns true if parts are missing. *next is the offset of the next one. */
bool bloom_is_loading(const struct bloom *, uint64_t *next);
/* Adds the part that begins at *next. Returns false if it is too long for its layer, or if it does not
 * consist of whole blocks. */
bool bloom_load_part(struct bloom *, const uint8_t *part, size_t len);

#endif
