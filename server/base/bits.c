#include "server/base/bits.h"

#include <endian.h>

#include "server/base/racy.h"
#include "server/base/vector.h"

enum { WORD = 8, BLOCK = sizeof(u64x4) };

static uint64_t load_word(const uint8_t *from)
{
    uint64_t w;

    racy_read(&w, from, sizeof w);
    return w;
}

/* ---- counting ---- */

/* A full adder for each position: adds the bits of `a` and `b` to those of `sum`, and sets `carry`. Vectors
 * are passed by address, because the calling convention for them differs between the clones. */
[[gnu::always_inline]] static inline void add_bits(u64x4 *carry, u64x4 *sum, const u64x4 *a, const u64x4 *b)
{
    u64x4 odd = *a ^ *b;

    *carry = (*a & *b) | (odd & *sum);
    *sum ^= odd;
}

[[gnu::always_inline]] static inline void add_four_blocks(u64x4 *fours, u64x4 *twos, u64x4 *ones,
                                                          const uint8_t *bytes)
{
    u64x4 a, b, c, d, first, second;

    racy_read(&a, bytes, BLOCK);
    racy_read(&b, bytes + BLOCK, BLOCK);
    racy_read(&c, bytes + 2 * BLOCK, BLOCK);
    racy_read(&d, bytes + 3 * BLOCK, BLOCK);
    add_bits(&first, ones, &a, &b);
    add_bits(&second, ones, &c, &d);
    add_bits(fours, twos, &first, &second);
}

[[gnu::always_inline]] static inline uint64_t count_in_block(const u64x4 *block)
{
    return (uint64_t)(__builtin_popcountll((*block)[0]) + __builtin_popcountll((*block)[1]) +
                      __builtin_popcountll((*block)[2]) + __builtin_popcountll((*block)[3]));
}

/* The method of Harley and Seal: eight blocks are added bit by bit, so only their carry has to be counted. */
VECTOR_CLONES static uint64_t count_words(const uint8_t *bytes, size_t words)
{
    const uint8_t *end = bytes + words * WORD;
    u64x4 ones = {}, twos = {}, fours = {}, eights, first, second;
    uint64_t n = 0;

    for (; end - bytes >= 8 * BLOCK; bytes += 8 * BLOCK) {
        add_four_blocks(&first, &twos, &ones, bytes);
        add_four_blocks(&second, &twos, &ones, bytes + 4 * BLOCK);
        add_bits(&eights, &fours, &first, &second);
        n += count_in_block(&eights);
    }
    n = 8 * n + 4 * count_in_block(&fours) + 2 * count_in_block(&twos) + count_in_block(&ones);
    for (; bytes < end; bytes += WORD)
        n += (uint64_t)__builtin_popcountll(load_word(bytes));
    return n;
}

static uint64_t count_in_byte(uint8_t byte)
{
    return (uint64_t)__builtin_popcount(byte);
}

/* Return masks for one byte: the bits before `bit`, and the bits after it. */
static uint8_t up_to(unsigned bit)
{
    return (uint8_t)(0xff00u >> bit);
}
static uint8_t beyond(unsigned bit)
{
    return (uint8_t)(0x7fu >> bit);
}

uint64_t bits_count(const uint8_t *bytes, uint64_t first, uint64_t last)
{
    size_t from = first / 8, to = last / 8 + 1;
    size_t words = (to - from) / WORD;
    uint64_t n = count_words(bytes + from, words);

    for (size_t i = from + words * WORD; i < to; i++)
        n += count_in_byte(racy_load8(bytes + i));
    n -= count_in_byte(racy_load8(bytes + from) & up_to(first % 8));
    n -= count_in_byte(racy_load8(bytes + to - 1) & beyond(last % 8));
    return n;
}

/* ---- finding ---- */

/* Returns the first bit that is set after each byte was combined with `flip` by XOR, or -1. To find a zero,
 * `flip` consists of ones. */
static int64_t find_in_bytes(const uint8_t *bytes, size_t n, uint64_t flip)
{
    size_t i = 0;

    for (; i + WORD <= n; i += WORD) {
        uint64_t w = load_word(bytes + i) ^ flip;
        if (w != 0)
            return (int64_t)(i * 8) + __builtin_clzll(be64toh(w));
    }
    for (; i < n; i++) {
        uint32_t byte = racy_load8(bytes + i) ^ (uint32_t)(flip & 0xff);
        if (byte != 0)
            return (int64_t)(i * 8) + __builtin_clz(byte << 24);
    }
    return -1;
}

int64_t bits_find(const uint8_t *bytes, uint64_t first, uint64_t last, bool set)
{
    uint64_t flip = set ? 0 : UINT64_MAX;
    size_t from = first / 8, to = last / 8 + 1;
    uint8_t head = (uint8_t)((racy_load8(bytes + from) ^ (uint8_t)flip) & ~up_to(first % 8));
    int64_t at;

    if (head != 0) {
        at = (int64_t)(from * 8) + __builtin_clz((uint32_t)head << 24);
    } else {
        at = find_in_bytes(bytes + from + 1, to - from - 1, flip);
        if (at >= 0)
            at += (int64_t)(from + 1) * 8;
    }
    return at <= (int64_t)last ? at : -1;
}

/* ---- combining ---- */

/* Combines up to one block. */
[[gnu::always_inline]] static inline void combine_block(enum bits_operation operation, uint8_t *into,
                                                        const uint8_t *other, size_t n)
{
    u64x4 a = {}, b = {};

    memcpy(&a, into, n);
    memcpy(&b, other, n);
    switch (operation) {
    case BITS_AND: a &= b; break;
    case BITS_OR: a |= b; break;
    case BITS_XOR: a ^= b; break;
    case BITS_AND_NOT: a &= ~b; break;
    case BITS_NOT: a = ~b; break;
    }
    memcpy(into, &a, n);
}

[[gnu::always_inline]] static inline void combine_blocks(enum bits_operation operation, uint8_t *into,
                                                         const uint8_t *other, size_t n)
{
    for (size_t at = 0; at < n; at += BLOCK)
        combine_block(operation, into + at, other + at, BLOCK);
}

/* Each operation gets a loop of its own, without a branch. */
VECTOR_CLONES static void combine_whole(enum bits_operation operation, uint8_t *into, const uint8_t *other,
                                        size_t n)
{
    switch (operation) {
    case BITS_AND: combine_blocks(BITS_AND, into, other, n); return;
    case BITS_OR: combine_blocks(BITS_OR, into, other, n); return;
    case BITS_XOR: combine_blocks(BITS_XOR, into, other, n); return;
    case BITS_AND_NOT: combine_blocks(BITS_AND_NOT, into, other, n); return;
    case BITS_NOT: combine_blocks(BITS_NOT, into, other, n); return;
    }
}

void bits_combine(enum bits_operation operation, uint8_t *into, const uint8_t *other, size_t n)
{
    size_t whole = n - n % BLOCK;

    combine_whole(operation, into, other, whole);
    if (whole < n)
        combine_block(operation, into + whole, other + whole, n - whole);
}

/* ---- numbers ---- */

static uint64_t mask_of(unsigned width)
{
    return UINT64_MAX >> (64 - width);
}

uint64_t bits_load(const uint8_t *bytes, size_t len, uint64_t at, unsigned width)
{
    /* 64 bits can touch this many bytes, because they may begin inside of a byte */
    uint8_t window[WORD + 1] = {0};
    size_t from = at / 8, want = (at % 8 + width + 7) / 8;
    unsigned shift = at % 8;
    uint64_t high;

    if (from >= len)
        return 0;
    racy_read(window, bytes + from, want < len - from ? want : len - from);
    memcpy(&high, window, sizeof high);
    high = be64toh(high) << shift | (uint64_t)window[WORD] >> (8 - shift);
    return high >> (64 - width);
}

void bits_store(uint8_t *bytes, uint64_t at, unsigned width, uint64_t value)
{
    value &= mask_of(width);
    for (uint64_t end = at + width; end > at;) {
        unsigned below = 7 - (unsigned)((end - 1) % 8); /* number of bits in this byte behind the number */
        /* number of bits in this byte that belong to the number */
        unsigned n = 8 - below;
        if (n > end - at)
            n = (unsigned)(end - at);
        uint8_t mask = (uint8_t)(mask_of(n) << below);
        uint8_t *byte = bytes + (end - 1) / 8;
        *byte = (uint8_t)((*byte & ~mask) | (uint8_t)(value << below & mask));
        value >>= n;
        end -= n;
    }
}

int64_t bits_signed(uint64_t value, unsigned width)
{
    uint64_t sign = UINT64_C(1) << (width - 1);

    return (int64_t)(((value & mask_of(width)) ^ sign) - sign);
}
