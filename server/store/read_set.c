#include "server/store/read_set.h"

#include <stdlib.h>

#include "server/store/store_inside.h"

bool read_set_begin(struct read_set *set, uint32_t keys)
{
    set->len = 0;
    set->marks = keys > READ_SET_FEW ? malloc(keys * sizeof *set->marks) : set->few;
    return set->marks != NULL;
}

static struct read_mark mark_of(struct shard *s, uint64_t hash)
{
    for (;;) {
        uint64_t shape = atomic_load_explicit(&s->index.shape, memory_order_acquire);
        const _Atomic uint32_t *bucket = &home_bucket(s, shape, hash)->version;
        uint32_t version = atomic_load_explicit(bucket, memory_order_acquire);

        /* Otherwise the key may have moved to another bucket. An odd version must never match later. */
        if (atomic_load_explicit(&s->index.shape, memory_order_acquire) == shape)
            return (struct read_mark){bucket, &s->index.shape, version & ~1u, (uint32_t)(shape >> 32)};
    }
}

void read_set_note(struct read_set *set, const struct store *store, const struct key *keys, uint32_t count)
{
    struct read_mark *mark = set->marks + set->len;

    set->len += count;
    for (const struct key *key = keys; key < keys + count; key++)
        *mark++ = mark_of(shard_of(store, key->hash), key->hash);
}

bool read_set_end(struct read_set *set)
{
    uint32_t changed = 0;

    racy_fence_acquire(); /* pairs with the release fence in bucket_write_begin() */
    for (const struct read_mark *m = set->marks; m < set->marks + set->len; m++) {
        changed |= atomic_load_explicit(m->bucket, memory_order_relaxed) ^ m->version;
        changed |= (uint32_t)(atomic_load_explicit(m->shape, memory_order_relaxed) >> 32) ^ m->generation;
    }
    if (set->marks != set->few)
        free(set->marks);
    return changed == 0;
}
