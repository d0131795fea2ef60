#include "bench/sim/fills.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    FILL_MS = 2000, /* the longest time from a miss to its fill */
    /* An application may also read a value, change it, and write it back, which renews its TTL. MONITOR does
     * not say whether the read was a hit. It probably was if the key is read often, or is written after each
     * read. */
    OFTEN_MS = 100,
    REWRITES = 3,
};

/* What the server knew about a key. Rows are counted from 1, and 0 is none. */
struct key {
    uint64_t read;   /* the last read, if no write has followed it yet */
    uint64_t fill;   /* the last write, if it was a fill */
    int64_t expires; /* in ms; 0: never, or unknown */
    uint32_t size, ttl;
    uint8_t packed;
    uint8_t rewrites; /* reads in a row that a write has followed */
    bool is_absent, is_read_often, was_set, was_found;
};

static uint32_t size_at(const struct sim_trace *t, uint64_t i)
{
    return t->sizes != NULL ? t->sizes[i] : 0;
}

static uint32_t ttl_at(const struct sim_trace *t, uint64_t i)
{
    return t->ttls != NULL ? t->ttls[i] : 0;
}

/* ---- what is known about a key before its first write ---- */

/* Walks backwards, so the first size and TTL remain. A lookup finds only the rest of a TTL, so it is the
 * second choice. */
static void look_ahead(const struct sim_trace *t, struct key *keys)
{
    for (uint64_t i = t->requests; i-- > 0;) {
        struct key *k = &keys[t->keys[i]];
        bool is_part = t->ops[i] == TRAFFIC_CHANGE, is_found = t->ops[i] == TRAFFIC_FOUND;

        if (size_at(t, i) > (is_part ? k->size : 0))
            k->size = size_at(t, i);
        if (ttl_at(t, i) > (is_found ? k->ttl : 0))
            k->ttl = ttl_at(t, i);
        if (t->packed != NULL && t->packed[i] > 0)
            k->packed = t->packed[i];
        k->was_found |= is_found;
        k->is_absent |= t->ops[i] == TRAFFIC_ABSENT || t->ops[i] == TRAFFIC_MISS;
    }
    for (uint32_t key = 1; key <= t->unique; key++)
        keys[key].is_absent &= keys[key].size == 0 && t->facts.origins == 0;
}

/* Keys without a size were only read, so they resemble those that were looked up, if there are any. Each
 * takes the size of another one, so that the sizes keep their distribution. */
static void guess_sizes(struct sim_trace *t, struct key *keys)
{
    uint32_t *sizes = t->popularity, count = 0, guessed = 0;

    for (int takes_all = 0; takes_all < 2 && count == 0; takes_all++)
        for (uint32_t key = 1; key <= t->unique; key++)
            if (keys[key].size > 0 && (takes_all || keys[key].was_found))
                sizes[count++] = keys[key].size;
    for (uint32_t key = 1; key <= t->unique && count > 0; key++)
        if (keys[key].size == 0 && !keys[key].is_absent)
            keys[key].size = sizes[guessed++ * UINT64_C(2654435761) % count];
    if (guessed > 0)
        snprintf(
            t->size_text, sizeof(t->size_text),
            "The trace has no size for %u of the keys, because they were never written. They get the sizes "
            "of other keys.",
            guessed);
}

/* A key whose value was not seen packs like another one of about its size. */
static void guess_packing(const struct sim_trace *t, struct key *keys)
{
    uint8_t latest[33] = {0};

    for (int guesses = 0; guesses < 2 && t->packed != NULL; guesses++)
        for (uint32_t key = 1; key <= t->unique; key++) {
            struct key *k = &keys[key];
            uint8_t *similar = &latest[32 - __builtin_clz(k->size | 1)];

            if (k->packed > 0)
                *similar = k->packed;
            else if (guesses)
                k->packed = *similar > 0 ? *similar : SIM_PACKED_PLAIN;
        }
}

/* ---- requests ---- */

static bool is_within(const struct sim_trace *t, uint64_t row, uint64_t i, int64_t ms)
{
    return row > 0 && t->times[i] - t->times[row - 1] <= ms;
}

static void set_ttl(const struct sim_trace *t, uint64_t i, struct key *k)
{
    k->expires = ttl_at(t, i) > 0 ? t->times[i] + (int64_t)ttl_at(t, i) * SIM_TICK_MS : 0;
}

static enum sim_op on_read(const struct sim_trace *t, uint64_t i, struct key *k)
{
    bool was_hit = size_at(t, i) > 0;

    k->is_read_often = is_within(t, k->read, i, OFTEN_MS);
    k->rewrites = k->read > 0 ? 0 : k->rewrites;
    k->read = was_hit ? 0 : i + 1;
    k->fill = 0;
    if (was_hit) {
        k->size = size_at(t, i);
        k->is_absent = false;
    }
    return k->is_absent || t->ops[i] == TRAFFIC_MISS ? SIM_LOOK : SIM_READ;
}

static enum sim_op on_write(struct sim_trace *t, uint64_t i, struct key *k)
{
    enum traffic_op op = t->ops[i];
    bool follows_read = is_within(t, k->read, i, FILL_MS), has_missed = k->is_absent;
    bool is_rewrite;

    if (op == TRAFFIC_ADD && !follows_read && !k->is_absent && k->was_set)
        return SIM_FILL;
    if (follows_read) {
        has_missed |= t->ops[k->read - 1] == SIM_LOOK;
        t->ops[k->read - 1] = SIM_LOOK;
    }
    k->rewrites = (uint8_t)(has_missed || !follows_read ? 0 : k->rewrites + (k->rewrites < REWRITES));
    is_rewrite = !has_missed && op != TRAFFIC_ADD && (k->rewrites == REWRITES || k->is_read_often);
    if (op != TRAFFIC_CHANGE) {
        k->ttl = ttl_at(t, i);
        k->was_set = true;
        set_ttl(t, i, k);
    }
    if (op != TRAFFIC_CHANGE || size_at(t, i) > k->size)
        k->size = size_at(t, i);
    if (follows_read && t->sizes != NULL)
        t->sizes[k->read - 1] = k->size;
    k->read = 0;
    k->is_absent = false;
    k->fill = (follows_read && !is_rewrite) || op == TRAFFIC_ADD ? i + 1 : 0;
    if (k->fill > 0)
        return SIM_FILL;
    return op == TRAFFIC_CHANGE ? SIM_CHANGE : follows_read ? SIM_REWRITE : SIM_WRITE;
}

/* HSET and EXPIRE together are one fill. */
static enum sim_op on_expire(struct sim_trace *t, uint64_t i, struct key *k)
{
    k->ttl = ttl_at(t, i);
    set_ttl(t, i, k);
    if (!is_within(t, k->fill, i, FILL_MS))
        return SIM_EXPIRE;
    if (t->ttls != NULL)
        t->ttls[k->fill - 1] = k->ttl;
    return SIM_NOTHING;
}

/* A write knows better than a lookup, which may have raced with it. */
static enum sim_op on_lookup(struct sim_trace *t, uint64_t i, struct key *k)
{
    t->lookups++;
    if (k->was_set || t->ops[i] == TRAFFIC_ABSENT)
        return SIM_NOTHING;
    k->size = size_at(t, i);
    if (k->expires > 0)
        return SIM_NOTHING;
    set_ttl(t, i, k);
    return SIM_EXPIRE;
}

static enum sim_op translate(struct sim_trace *t, uint64_t i, struct key *k)
{
    bool is_gone = t->ops[i] == TRAFFIC_DELETE || (k->expires > 0 && t->times[i] >= k->expires);

    if (is_gone) {
        k->is_absent = t->facts.origins == 0;
        k->expires = 0;
    }
    switch ((enum traffic_op)t->ops[i]) {
    case TRAFFIC_GET:
    case TRAFFIC_MISS: return on_read(t, i, k);
    case TRAFFIC_SET:
    case TRAFFIC_ADD:
    case TRAFFIC_CHANGE: return on_write(t, i, k);
    case TRAFFIC_EXPIRE: return on_expire(t, i, k);
    case TRAFFIC_FOUND:
    case TRAFFIC_ABSENT: return on_lookup(t, i, k);
    case TRAFFIC_DELETE:
    case TRAFFIC_OPS: break;
    }
    return SIM_DELETE;
}

/* The server counts its misses in the second half, too. */
static double share_of_looks(const struct sim_trace *t)
{
    uint64_t reads = 0, looks = 0;

    for (uint64_t i = t->requests / 2; i < t->requests; i++) {
        reads += sim_is_read(t->ops[i]);
        looks += t->ops[i] == SIM_LOOK;
    }
    return reads > 0 ? (double)looks / (double)reads : 1;
}

bool fills_find(struct sim_trace *t)
{
    struct key *keys = calloc((size_t)t->unique + 1, sizeof(keys[0]));

    if (keys == NULL)
        return false;
    look_ahead(t, keys);
    guess_sizes(t, keys);
    guess_packing(t, keys);
    for (uint64_t i = 0; i < t->requests; i++) {
        struct key *k = &keys[t->keys[i]];

        t->ops[i] = (uint8_t)translate(t, i, k);
        if (t->sizes != NULL)
            t->sizes[i] = k->size;
        if (t->packed != NULL)
            t->packed[i] = k->packed;
        if (t->ttls != NULL && t->ops[i] != SIM_EXPIRE)
            t->ttls[i] = k->ttl;
    }
    free(keys);
    t->seen_misses = share_of_looks(t);
    return true;
}
