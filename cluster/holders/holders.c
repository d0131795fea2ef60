#include "cluster/holders/holders.h"

#include <stdlib.h>

#include <xxhash.h>

#include "server/base/check.h"

struct holders {
    unsigned granules;
    uint64_t bucket[HOLDERS_BUCKETS];
    struct held all[];
};

struct holders *holders_new(unsigned granules)
{
    struct holders *h = calloc(1, sizeof *h + granules * sizeof *h->all);

    if (h != NULL)
        h->granules = granules;
    return h;
}

void holders_free(struct holders **h)
{
    free(*h);
    *h = NULL;
}

void holders_clear(struct holders *h)
{
    memset(h->bucket, 0, sizeof h->bucket);
    memset(h->all, 0, h->granules * sizeof *h->all);
}

const struct held *holders_at(const struct holders *h, unsigned granule)
{
    CHECK(granule < h->granules);
    return &h->all[granule];
}

/* Returns true if the entry `told` is newer than the entry `known`. */
static bool is_news(const struct held *known, const struct held *told)
{
    int order = node_id_compare(&told->holder.id, &known->holder.id);

    if (told->version != known->version)
        return told->version > known->version;
    if (told->version == 0 || order != 0)
        return told->version > 0 && order < 0;
    return told->holder.boots > known->holder.boots;
}

/* Hashes only the parts that are merged. */
static uint64_t hash_of(unsigned granule, const struct held *held)
{
    uint64_t numbers[3] = {granule, held->version, held->holder.boots};

    if (held->version == 0)
        return 0;
    return XXH3_64bits_withSeed(held->holder.id.bytes, NODE_ID_BYTES, XXH3_64bits(numbers, sizeof numbers));
}

bool holders_merge(struct holders *h, unsigned granule, const struct held *told)
{
    struct held *known;

    CHECK(granule < h->granules);
    known = &h->all[granule];
    if (!is_news(known, told))
        return false;
    h->bucket[granule % HOLDERS_BUCKETS] ^= hash_of(granule, known) ^ hash_of(granule, told);
    *known = *told;
    return true;
}

void holders_digest(const struct holders *h, uint64_t *out)
{
    memcpy(out, h->bucket, sizeof h->bucket);
}

uint64_t holders_hash(const struct holders *h)
{
    uint64_t hash = 0;

    for (int i = 0; i < HOLDERS_BUCKETS; i++)
        hash ^= h->bucket[i];
    return hash;
}

void holders_check(const struct holders *h)
{
    uint64_t bucket[HOLDERS_BUCKETS] = {0};

    for (unsigned g = 0; g < h->granules; g++) {
        CHECK((h->all[g].version == 0) == (h->all[g].holder.boots == 0));
        bucket[g % HOLDERS_BUCKETS] ^= hash_of(g, &h->all[g]);
    }
    CHECK(memcmp(bucket, h->bucket, sizeof bucket) == 0);
}
