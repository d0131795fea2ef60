#include "bench/sim/fills.h"
#include "bench/sim/hidden_deletes.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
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
    uint64_t write;  /* the last write of the whole value */
    int64_t expires; /* in ms; 0: never, or unknown */
    uint32_t size, ttl;
    uint8_t packed;
    uint8_t rewrites; /* reads in a row that a write has followed */
    bool is_absent, is_read_often, was_set, was_changed, was_found;
    bool is_ever_written, is_packing_guessed;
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

/* The size in a lookup includes what the server's allocator has rounded up. The census has exact lengths, so
 * keys with both show how much that is. Uses `popularity` as scratch space. */
static void correct_lookups(struct sim_trace *t)
{
    enum { PAIRS_MIN = 50 };
    uint32_t *found = memset(t->popularity, 0, ((size_t)t->unique + 1) * sizeof(found[0]));
    double pairs = 0, rounded = 0, exact = 0;

    for (uint64_t i = 0; i < t->requests; i++) {
        if (t->ops[i] == TRAFFIC_CENSUS && found[t->keys[i]] > 0) {
            pairs++;
            rounded += found[t->keys[i]];
            exact += size_at(t, i);
        } else if (t->ops[i] != TRAFFIC_GET) {
            found[t->keys[i]] = t->ops[i] == TRAFFIC_FOUND ? size_at(t, i) : 0;
        }
    }
    for (uint64_t i = 0; pairs >= PAIRS_MIN && exact < rounded && i < t->requests; i++)
        if (t->ops[i] == TRAFFIC_FOUND)
            t->sizes[i] = (uint32_t)ceil(t->sizes[i] * exact / rounded);
}

/* Walks backwards, so the first size and TTL remain. A lookup finds only the rest of a TTL, so it is the
 * second choice. */
static void look_ahead(const struct sim_trace *t, struct key *keys)
{
    for (uint64_t i = t->requests; i-- > 0;) {
        struct key *k = &keys[t->keys[i]];
        bool is_part = t->ops[i] == TRAFFIC_CHANGE,
             is_found = t->ops[i] == TRAFFIC_FOUND || t->ops[i] == TRAFFIC_CENSUS;

        if (t->ops[i] == TRAFFIC_REPLACE) /* the key may not exist */
            continue;
        if (size_at(t, i) > (is_part ? k->size : 0) && t->ops[i] != TRAFFIC_CENSUS)
            k->size = size_at(t, i);
        if (ttl_at(t, i) > (is_found ? k->ttl : 0))
            k->ttl = ttl_at(t, i);
        if (t->packed != NULL && t->packed[i] > 0)
            k->packed = t->packed[i];
        k->was_found |= t->ops[i] == TRAFFIC_FOUND;
        k->is_ever_written |= t->ops[i] == TRAFFIC_SET || t->ops[i] == TRAFFIC_ADD || is_part;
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

/* Keys of about the same size form two groups: those that were written, and the others. */
enum { GROUPS = 2 * 33 };

static unsigned group_of(const struct key *k)
{
    return 2 * (32 - (unsigned)__builtin_clz(k->size | 1)) + k->is_ever_written;
}

/* A key whose value was not seen packs like another one of about its size. Keys that were written stand only
 * for each other if possible, because a node may evict just those values that pack badly. The seen keys take
 * turns, so that chance gives none of them more weight. */
static void guess_packing(const struct sim_trace *t, struct key *keys)
{
    struct group {
        uint64_t seen, unseen, seen_passed, unseen_passed;
        uint32_t model; /* the last seen key that was passed */
    } groups[GROUPS] = {{0}}, *sources[GROUPS];
    const struct key *last = keys + t->unique;

    for (struct key *k = keys + 1; k <= last; k++) {
        k->is_packing_guessed = k->packed == 0;
        groups[group_of(k)].seen += !k->is_packing_guessed;
    }
    for (unsigned i = 0; i < GROUPS; i++)
        sources[i] = &groups[groups[i].seen > 0 ? i : i ^ 1];
    for (const struct key *k = keys + 1; k <= last; k++)
        sources[group_of(k)]->unseen += k->is_packing_guessed;
    for (struct key *k = keys + 1; k <= last; k++) {
        struct group *g = sources[group_of(k)];

        if (!k->is_packing_guessed)
            continue;
        for (g->unseen_passed++; g->seen_passed * g->unseen < g->unseen_passed * g->seen;) {
            const struct key *next = &keys[++g->model];

            g->seen_passed += !next->is_packing_guessed && &groups[group_of(next)] == g;
        }
        k->packed = g->seen > 0 ? keys[g->model].packed : SIM_PACKED_PLAIN;
    }
}

static double saved_share(const struct key *k)
{
    return 1 - k->packed / (double)SIM_PACKED_PLAIN;
}

/* Returns the standard error of the bytes that the guessed keys save, as a share of these bytes. */
static double error_of_guesses(const struct sim_trace *t, const struct key *keys)
{
    struct sums {
        double bytes, squares, saved;
    } seen = {0}, guessed = {0};
    double variance = 0;

    for (const struct key *k = keys + 1; k <= keys + t->unique; k++) {
        struct sums *sums = k->is_packing_guessed ? &guessed : &seen;

        sums->bytes += k->size;
        sums->squares += pow(k->size, 2);
        sums->saved += k->size * saved_share(k);
    }
    if (seen.bytes == 0 || guessed.saved == 0)
        return 0;
    for (const struct key *k = keys + 1; k <= keys + t->unique; k++)
        if (!k->is_packing_guessed)
            variance += pow(k->size * (saved_share(k) - seen.saved / seen.bytes), 2);
    /* The seen keys are a sample, and so are the guessed ones. */
    return sqrt(variance * (pow(guessed.bytes / seen.bytes, 2) + guessed.squares / seen.squares)) /
           guessed.saved;
}

/* If the data nearly fits, a few percent of its size change the misses by a third. So some of the guessed
 * keys stay plain, as a margin of one standard error. A Corral needs none, because it reports its saving. */
static void add_packing_margin(const struct sim_trace *t, struct key *keys)
{
    double margin = t->facts.packed == 0 ? error_of_guesses(t, keys) : 0, due = 0;

    for (struct key *k = keys + 1; margin > 0 && k <= keys + t->unique; k++) {
        double saved = k->is_packing_guessed ? k->size * saved_share(k) : 0;

        if (saved > 0 && due > 0) {
            k->packed = SIM_PACKED_PLAIN;
            due -= saved;
        }
        due += margin * saved;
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
    if (op == TRAFFIC_REPLACE && k->is_absent)
        return SIM_NOTHING;
    follows_read &= op != TRAFFIC_REPLACE;
    k->was_changed = op == TRAFFIC_CHANGE;
    if (follows_read) {
        t->seen_part_fills += op == TRAFFIC_CHANGE && i >= t->requests / 2;
        has_missed |= t->ops[k->read - 1] == SIM_LOOK;
        t->ops[k->read - 1] = SIM_LOOK;
    }
    k->rewrites = (uint8_t)(has_missed || !follows_read ? 0 : k->rewrites + (k->rewrites < REWRITES));
    is_rewrite = !has_missed && op != TRAFFIC_ADD && (k->rewrites == REWRITES || k->is_read_often);
    if (op != TRAFFIC_CHANGE) {
        k->ttl = ttl_at(t, i);
        k->was_set = true;
        k->write = i + 1;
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
    if (op == TRAFFIC_REPLACE)
        return SIM_REPLACE;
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

static bool expire_applies(const struct sim_trace *t, uint64_t i, const struct key *k)
{
    int64_t then = t->times[i] + (int64_t)ttl_at(t, i) * SIM_TICK_MS;

    if (k->is_absent)
        return false;
    switch (t->ops[i]) {
    case TRAFFIC_EXPIRE_NX: return k->expires == 0;
    case TRAFFIC_EXPIRE_XX: return k->expires > 0;
    case TRAFFIC_EXPIRE_GT: return k->expires > 0 && then > k->expires;
    default: return k->expires == 0 || then < k->expires;
    }
}

/* memcached logs gat and touch as plain reads. So a hit after the TTL has ended shows that it was renewed. */
static void extend_ttl(struct sim_trace *t, uint64_t i, struct key *k)
{
    int64_t ttl_ms = (int64_t)k->ttl * SIM_TICK_MS, written = t->times[k->write - 1];
    bool is_renewed = t->times[i] > written + ttl_ms + MEMCACHED_CLOCK_MS;

    k->expires = t->times[i] + (is_renewed ? ttl_ms : SIM_TICK_MS);
    t->ttls[k->write - 1] = (uint32_t)((k->expires - written) / SIM_TICK_MS + 1);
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
    bool has_expired = k->expires > 0 && t->times[i] >= k->expires;

    if (has_expired && t->ops[i] == TRAFFIC_GET && size_at(t, i) > 0 && k->write > 0) {
        extend_ttl(t, i, k);
    } else if (has_expired || t->ops[i] == TRAFFIC_DELETE) {
        k->is_absent = t->facts.origins == 0;
        k->expires = 0;
    }
    switch ((enum traffic_op)t->ops[i]) {
    case TRAFFIC_GET:
    case TRAFFIC_MISS: return on_read(t, i, k);
    case TRAFFIC_SET:
    case TRAFFIC_ADD:
    case TRAFFIC_REPLACE:
    case TRAFFIC_CHANGE: return on_write(t, i, k);
    case TRAFFIC_EXPIRE: return on_expire(t, i, k);
    case TRAFFIC_EXPIRE_NX:
    case TRAFFIC_EXPIRE_XX:
    case TRAFFIC_EXPIRE_GT:
    case TRAFFIC_EXPIRE_LT: return expire_applies(t, i, k) ? on_expire(t, i, k) : SIM_NOTHING;
    case TRAFFIC_CENSUS:
    case TRAFFIC_FOUND:
    case TRAFFIC_ABSENT: return on_lookup(t, i, k);
    case TRAFFIC_DELETE:
    case TRAFFIC_OPS: break;
    }
    return SIM_DELETE;
}

/* The server counts its misses in the second half, too. */
static void count_looks(struct sim_trace *t)
{
    uint64_t reads = 0, looks = 0;

    for (uint64_t i = t->requests / 2; i < t->requests; i++) {
        reads += sim_is_read(t->ops[i]);
        looks += t->ops[i] == SIM_LOOK;
    }
    t->seen_misses = reads > 0 ? (double)looks / (double)reads : 1;
    t->seen_part_fills /= fmax((double)reads, 1);
}

/* The census has the rows from t->requests to `end`. Its sizes include the server's overhead for a
 * collection. */
static void compare_with_census(struct sim_trace *t, const struct key *keys, uint64_t end)
{
    enum { OVERHEAD_BYTES = 128 };
    const double rounding = 1.3;
    double bytes = 0, unseen = 0;

    for (uint64_t i = t->requests; i < end; i++) {
        const struct key *k = &keys[t->keys[i]];

        bytes += size_at(t, i);
        if (k->was_changed && size_at(t, i) > rounding * k->size + OVERHEAD_BYTES)
            unseen += size_at(t, i) - k->size;
    }
    t->census_growth = unseen / fmax(bytes, 1);
}

bool fills_find(struct sim_trace *t)
{
    uint64_t rows = t->requests;
    struct key *keys;

    if (!hidden_deletes_find(t) || (keys = calloc((size_t)t->unique + 1, sizeof(keys[0]))) == NULL)
        return false;
    correct_lookups(t);
    look_ahead(t, keys);
    guess_sizes(t, keys);
    if (t->packed != NULL) {
        guess_packing(t, keys);
        add_packing_margin(t, keys);
    }
    while (t->requests > 1 && t->ops[t->requests - 1] == TRAFFIC_CENSUS)
        t->requests--;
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
    compare_with_census(t, keys, rows);
    count_looks(t);
    free(keys);
    return true;
}
