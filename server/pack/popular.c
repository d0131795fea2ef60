#include "server/pack/popular.h"

#include <stdlib.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

enum {
    PLACES = 256,
    COUNTERS = 4096,      /* number of reads, by hashes */
    READS = 8 * COUNTERS, /* after this number of values, all counters are halved */
};

struct place {
    uint64_t hash;
    unsigned number;
    uint32_t packed_len; /* 0: empty */
    uint32_t plain_len;
    uint8_t bytes[POPULAR_BYTES_MAX]; /* the plain value, then the packed one */
};

struct popular {
    uint64_t era;
    uint32_t reads;
    uint64_t hash; /* this and the next two describe the last value that was looked for */
    unsigned number;
    struct slice packed;
    uint8_t counters[COUNTERS];
    struct place places[PLACES];
};

struct popular *popular_new(void)
{
    return calloc(1, sizeof(struct popular));
}

void popular_free(struct popular **p)
{
    free(*p);
    *p = NULL;
}

static void forget_all(struct popular *p, uint64_t era)
{
    for (unsigned i = 0; i < PLACES; i++)
        p->places[i].packed_len = 0;
    p->era = era;
}

static uint8_t *counter(struct popular *p, uint64_t hash)
{
    return &p->counters[(hash >> 32) % COUNTERS];
}

static void count(struct popular *p, uint64_t hash)
{
    uint8_t *c = counter(p, hash);

    if (*c < UINT8_MAX)
        ++*c;
    if (++p->reads < READS)
        return;
    p->reads = 0;
    for (unsigned i = 0; i < COUNTERS; i++)
        p->counters[i] /= 2;
}

struct slice popular_find(struct popular *p, unsigned number, struct slice packed, uint64_t era)
{
    uint64_t hash = XXH3_64bits_withSeed(packed.data, packed.len, number);
    const struct place *place = &p->places[hash % PLACES];

    if (p->era != era)
        forget_all(p, era);
    count(p, hash);
    p->hash = hash;
    p->number = number;
    p->packed = packed;
    if (place->hash != hash || place->number != number || place->packed_len != packed.len ||
        memcmp(place->bytes + place->plain_len, packed.data, packed.len) != 0)
        return (struct slice){NULL, 0};
    return (struct slice){place->bytes, place->plain_len};
}

void popular_offer(struct popular *p, struct slice plain)
{
    struct place *place = &p->places[p->hash % PLACES];

    if (plain.len + p->packed.len > POPULAR_BYTES_MAX ||
        (place->packed_len != 0 && *counter(p, p->hash) <= *counter(p, place->hash)))
        return;
    place->hash = p->hash;
    place->number = p->number;
    place->packed_len = (uint32_t)p->packed.len;
    place->plain_len = (uint32_t)plain.len;
    memcpy(place->bytes, plain.data, plain.len);
    memcpy(place->bytes + plain.len, p->packed.data, p->packed.len);
}
