#include "server/command/dump/crc64.h"

#include <pthread.h>

enum { AHEAD = 8 }; /* how many bytes are handled in one step */

static uint64_t table[AHEAD][256];
static pthread_once_t made = PTHREAD_ONCE_INIT;

static void make_table(void)
{
    /* the polynomial with its bits in reverse order */
    const uint64_t polynomial = UINT64_C(0x95ac9329ac4bc9b5);

    for (unsigned i = 0; i < 256; i++) {
        uint64_t crc = i;

        for (unsigned bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? polynomial : 0);
        table[0][i] = crc;
    }
    for (unsigned k = 1; k < AHEAD; k++)
        for (unsigned i = 0; i < 256; i++)
            table[k][i] = table[0][table[k - 1][i] & 255] ^ table[k - 1][i] >> 8;
}

uint64_t crc64(struct slice bytes)
{
    const uint8_t *at = bytes.data, *end = bytes.data + bytes.len;
    uint64_t crc = 0;

    pthread_once(&made, make_table);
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
