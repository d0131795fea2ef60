#include "server/command/dump/crc64.h"

#include <pthread.h>

#ifdef __x86_64__
#include <immintrin.h>
#endif

enum { AHEAD = 8, BLOCK = 16 }; /* how many bytes the tables handle in one step, and fold() */

static uint64_t table[AHEAD][256];
static uint64_t block_factors[2];
static pthread_once_t made = PTHREAD_ONCE_INIT;

/* Multiplies by x^bits, modulo the polynomial. The bits are in reverse order, so the highest one is 1. */
static uint64_t shifted(uint64_t crc, unsigned bits)
{
    const uint64_t polynomial = UINT64_C(0x95ac9329ac4bc9b5);

    while (bits-- > 0)
        crc = crc >> 1 ^ (crc & 1 ? polynomial : 0);
    return crc;
}

static void make_table(void)
{
    for (unsigned k = 0; k < AHEAD; k++)
        for (unsigned i = 0; i < 256; i++)
            table[k][i] = shifted(k == 0 ? i : table[k - 1][i], 8);
    /* The product of two reversed numbers is shifted by one bit already. */
    block_factors[0] = shifted(UINT64_C(1) << 63, 8 * BLOCK + 64 - 1);
    block_factors[1] = shifted(UINT64_C(1) << 63, 8 * BLOCK - 1);
}

static uint64_t go_on(uint64_t crc, const uint8_t *at, const uint8_t *end)
{
    for (; end - at >= AHEAD; at += AHEAD) {
        uint64_t next = 0;

#pragma GCC unroll 8
        for (unsigned i = 0; i < AHEAD; i++)
            next ^= table[AHEAD - 1 - i][(crc >> (8 * i) & 255) ^ at[i]];
        crc = next;
    }
    for (; at < end; at++)
        crc = table[0][(crc ^ *at) & 255] ^ crc >> 8;
    return crc;
}

#ifdef __x86_64__
/* Reduces whole blocks to a single one that has the same checksum, by multiplication without carries. */
[[gnu::target("pclmul")]] static void fold(const uint8_t *at, size_t len, uint8_t block[BLOCK])
{
    __m128i factors = _mm_loadu_si128((const void *)block_factors), sum = _mm_setzero_si128();

    for (size_t i = 0; i < len; i += BLOCK)
        sum = _mm_clmulepi64_si128(sum, factors, 0x00) ^ _mm_clmulepi64_si128(sum, factors, 0x11) ^
              _mm_loadu_si128((const void *)(at + i));
    _mm_storeu_si128((void *)block, sum);
}
#endif

uint64_t crc64(struct slice bytes)
{
    uint64_t crc = 0;
    size_t folded = 0;

    pthread_once(&made, make_table);
#ifdef __x86_64__
    if (bytes.len >= 2 * BLOCK && __builtin_cpu_supports("pclmul")) {
        uint8_t block[BLOCK];

        folded = bytes.len - bytes.len % BLOCK;
        fold(bytes.data, folded, block);
        crc = go_on(0, block, block + BLOCK);
    }
#endif
    return go_on(crc, bytes.data + folded, bytes.data + bytes.len);
}
