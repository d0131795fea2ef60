#include "server/store/memory/lending.h"

#include <sched.h>

#include "server/store/store_inside.h"

enum {
    HEAVY_PART = 16,  /* of a share, rounded down to a power of two */
    MARGIN_PART = 16, /* of the weight, see lending_has_spare() */
    /* If a share changes by less than this, it is enough that the shard notices it by itself. */
    UNNOTICED = 64 * 1024,
    TRIES = 100, /* for the lock of another shard */
};

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static uint64_t distance(uint64_t a, uint64_t b)
{
    return a > b ? a - b : b - a;
}

/* ---- the counters of the store ---- */

uint64_t lending_total(const struct store *store)
{
    return minus(store->memory_max, store->lending.other_bytes);
}

/* Returns how much all loans may be together. Each shard keeps some segments, however small its share is. */
static uint64_t lendable(const struct store *store)
{
    uint64_t total = lending_total(store);

    return larger(minus(total, store->shards_len * shard_room_min(store->shards)), total / 4 * 3);
}

static uint64_t left_to_lend(const struct store *store)
{
    return minus(lendable(store), store->lending.lent);
}

/* Lends up to so many bytes, and returns how many. */
static uint64_t lend(struct store *store, uint64_t bytes)
{
    uint64_t most = lendable(store), lent = store->lending.lent, more;

    do
        more = smaller(bytes, minus(most, lent));
    while (more > 0 && !atomic_compare_exchange_weak(&store->lending.lent, &lent, lent + more));
    return more;
}

bool lending_has_spare(const struct store *store, uint64_t weight)
{
    weight += store->lending.needed;
    return weight + weight / MARGIN_PART <= lending_total(store);
}

bool lending_is_heavy(const struct store *store, uint64_t bytes)
{
    return bytes >= lending_total(store) / store->shards_len / HEAVY_PART;
}

/* ---- the loans of a shard ---- */

static unsigned class_of(uint64_t bytes)
{
    return (unsigned)smaller(63 - (unsigned)__builtin_clzll(bytes | 1), BLOB_CLASSES - 1);
}

/* Returns the lowest class of heavy values. All lighter ones fit into the share, even if that has shrunk. */
static unsigned heavy_class(const struct shard *s)
{
    uint64_t usual = lending_total(s->store) / s->store->shards_len, least = shard_room_min(s);

    return class_of(smaller(larger(usual, least) / HEAVY_PART, larger(s->loans.share, least) / 8));
}

static uint64_t heavy_bytes(const struct shard *s)
{
    uint64_t bytes = 0;

    for (unsigned i = heavy_class(s); i < BLOB_CLASSES; i++)
        bytes += s->loans.blobs[i];
    return bytes;
}

static bool evicts_nothing(const struct shard *s)
{
    return s->scope == EVICT_NOTHING || (s->scope == EVICT_VOLATILE && s->stats.items_expiring == 0);
}

/* Tells the store what the shard needs. A full shard that evicts has nearly the same weight all the time, so
 * it seldom writes the counter. */
static void publish(struct shard *s)
{
    uint64_t needed = s->weight + s->loans.beside;

    if (distance(needed, s->loans.published) <= (evicts_nothing(s) ? 0 : s->loans.share / 128))
        return;
    s->store->lending.needed += needed - s->loans.published;
    s->loans.published = needed;
}

/* Returns the loan with which the shard has `bytes`. A loan also makes the shard's own share smaller. */
static uint64_t loan_for(const struct shard *s, uint64_t bytes)
{
    const struct store *store = s->store;
    uint64_t n = store->shards_len, to_others = store->lending.lent - s->loans.borrowed;

    return minus(bytes, minus(lending_total(store), to_others) / n) * n / (n - 1);
}

/* Returns the loan for the reasons (2) and (3). It grows only while the store has room. */
static uint64_t extra_loan(const struct shard *s)
{
    const struct loans *l = &s->loans;
    uint64_t weight = s->weight + l->arriving, wanted;
    bool has_room;

    if (evicts_nothing(s)) { /* any small item must fit next */
        uint64_t margin = 2 * (uint64_t)s->log_item_max;

        wanted = loan_for(s, weight + margin + l->beside);
        has_room =
            s->store->lending.needed + l->arriving + s->store->shards_len * margin <= lending_total(s->store);
    } else {
        wanted = smaller(loan_for(s, weight + weight / MARGIN_PART + l->beside), s->blob_bytes + l->arriving);
        has_room = lending_has_spare(s->store, l->arriving);
    }
    wanted = minus(wanted, l->heavy);
    return has_room ? wanted : smaller(wanted, l->extra);
}

/* Returns the loan for the reason (4). It leaves a little room for other items. It grows only while the kept
 * items fit into the store. */
static uint64_t kept_loan(const struct shard *s)
{
    const struct store *store = s->store;
    const struct loans *l = &s->loans;
    uint64_t wanted, all;

    if (s->keep.weight == 0)
        return 0;
    wanted = loan_for(s, s->keep.weight + l->arriving + s->log.segment_bytes + l->beside);
    all = store->kept.weight + l->arriving + store->shards_len * (s->log.segment_bytes + l->beside);
    return all <= lending_total(store) ? wanted : smaller(wanted, l->kept);
}

static void refresh_loans(struct shard *s)
{
    struct store *store = s->store;
    struct loans *l = &s->loans;
    uint64_t wanted, too_much;

    publish(s);
    if (l->heavy > 0 && !l->is_storing)
        l->heavy = smaller(l->heavy, heavy_bytes(s));
    l->extra = extra_loan(s);
    l->kept = kept_loan(s);
    wanted = larger(l->heavy + l->extra, l->kept);
    /* If the store has become smaller, loans must be returned, except for those of kept items. */
    too_much = minus(store->lending.lent, lendable(store));
    if (too_much > 0)
        wanted = smaller(wanted, larger(minus(l->borrowed, too_much), s->keep.weight));
    if (wanted > l->borrowed) {
        l->borrowed += lend(store, wanted - l->borrowed);
    } else if (wanted < l->borrowed) {
        store->lending.lent -= l->borrowed - wanted;
        l->borrowed = wanted;
    }
    l->heavy = smaller(l->heavy, l->borrowed);
    l->extra = smaller(l->extra, l->borrowed - l->heavy);
}

void lending_refresh(struct shard *s)
{
    const struct store *store = s->store;

    if (store->shards_len > 1)
        refresh_loans(s);
    s->loans.share = minus(lending_total(store), store->lending.lent) / store->shards_len;
}

uint64_t lending_capacity_max(const struct shard *s)
{
    const struct store *store = s->store;

    if (!s->loans.is_storing || !evicts_nothing(s))
        return UINT64_MAX;
    return larger(s->weight + minus(lending_total(store), store->lending.needed), shard_room_min(s));
}

void lending_count_blob(struct shard *s, uint64_t now, uint64_t before)
{
    s->blob_bytes += now - before;
    s->loans.blobs[class_of(now)] += now;
    s->loans.blobs[class_of(before)] -= before;
    if (now < before && (s->loans.heavy > 0 || evicts_nothing(s)))
        lending_refresh(s); /* other shards may need this memory at once */
}

/* ---- visiting all shards ---- */

/* Returns where a visit begins. The first shards pay most, so each visit begins somewhere else. */
static uint32_t first_to_visit(struct store *store)
{
    return (uint32_t)((store->lending.visits++ * UINT64_C(0x9e3779b97f4a7c15)) >> 40);
}

static struct shard *shard_at_number(const struct store *store, uint32_t number)
{
    return &store->shards[number & (store->shards_len - 1)];
}

static uint64_t beside_shares(const struct store *store)
{
    return store->lending.other_bytes + store->lending.lent;
}

static bool have_shares_moved(const struct store *store)
{
    return distance(beside_shares(store), store->lending.spread) >
           (uint64_t)(store->shards_len - 1) * UNNOTICED;
}

static void spread(struct store *store)
{
    uint32_t first = first_to_visit(store);

    store->lending.spread = beside_shares(store);
    for (uint32_t i = 0; i < store->shards_len; i++) {
        struct shard *s = shard_at_number(store, first + i);
        LOCKED(&s->lock);

        shard_refresh_budget(s);
    }
}

uint64_t store_set_memory_max(struct store *store, uint64_t bytes)
{
    bytes = smaller(bytes, store->memory_addressable);
    store->memory_max = bytes;
    groups_set_memory(store->groups, bytes);
    spread(store);
    if (store->lending.lent > 0) /* the first shards have not seen the new loans of the others */
        spread(store);
    return bytes;
}

void store_set_other_bytes(struct store *store, uint64_t bytes)
{
    store->lending.other_bytes = bytes;
    if (have_shares_moved(store))
        spread(store);
}

/* If some shards have less to give than their part, the others give more in a second round. */
void store_give_way(struct store *store, uint64_t bytes)
{
    for (unsigned round = 0; round < 2 && store->lending.owing > 0 && bytes > 0; round++) {
        uint64_t part = bytes / larger(store->lending.owing, 1) + 1;
        uint32_t first = first_to_visit(store);

        for (uint32_t i = 0; i < store->shards_len && bytes > 0; i++) {
            struct shard *s = shard_at_number(store, first + i);

            if (!shard_owes(s))
                continue;
            LOCKED(&s->lock);
            bytes = minus(bytes, shard_give_way(s, smaller(part, bytes)));
        }
    }
}

void store_try_to_give_way(struct store *store, uint64_t other_bytes, uint64_t bytes)
{
    enum { FEW_TRIES = 4 }; /* the caller's own shard never becomes free */

    store->lending.other_bytes = other_bytes;
    if (!have_shares_moved(store) && store->lending.owing == 0)
        return;
    for (struct shard *s = store->shards; s < store->shards + store->shards_len; s++) {
        unsigned tries = FEW_TRIES;

        while (pthread_mutex_trylock(&s->lock) != 0 && --tries > 0)
            sched_yield();
        if (tries == 0)
            continue;
        (void)shard_give_way(s, bytes);
        pthread_mutex_unlock(&s->lock);
    }
}

/* ---- heavy values ---- */

/* The caller holds the lock of `s`, so waiting for the lock of another shard could be a deadlock. */
static bool try_to_enter(const struct shard *s, struct shard *other, unsigned tries)
{
    while (pthread_mutex_trylock(&other->lock) != 0) {
        if (--tries == 0)
            return false;
        sched_yield();
    }
    other->now = s->now;
    return true;
}

/* Makes other shards evict the values for which they have borrowed, until `bytes` can be lent. */
static void recall(struct shard *s, uint64_t bytes)
{
    struct store *store = s->store;
    uint32_t first = first_to_visit(store);

    for (uint32_t i = 0; i < store->shards_len && left_to_lend(store) < bytes; i++) {
        struct shard *other = shard_at_number(store, first + i);

        if (other == s || !try_to_enter(s, other, TRIES))
            continue;
        while (other->loans.heavy > other->keep.weight && left_to_lend(store) < bytes &&
               shard_evict_one(other))
            ;
        shard_refresh_budget(other);
        pthread_mutex_unlock(&other->lock);
    }
}

/* Makes a shard free up to `part` bytes, as far as its share has shrunk. Returns how many bytes it has too
 * many and cannot evict. This is negative if it has room. */
static int64_t pay(struct shard *s, uint64_t part)
{
    uint64_t before = s->weight;
    bool is_stuck = false;

    shard_refresh_budget(s);
    while (s->weight > s->capacity && s->weight + part > before && !is_stuck)
        is_stuck = !shard_evict_one(s) && !expiry_sweep(s, false);
    shard_give_way(s, part);
    return is_stuck || s->weight < s->capacity ? (int64_t)(s->weight - s->capacity) : 0;
}

/* Makes the other shards pay for a loan of `bytes` that `s` has just got. Returns false if they cannot. */
static bool collect(struct shard *s, uint64_t bytes)
{
    struct store *store = s->store;
    uint64_t part = bytes / store->shards_len, level = beside_shares(store);
    bool is_easy = s->scope == EVICT_ALLKEYS || lending_has_spare(store, bytes);
    int64_t lack = 0;

    if (is_easy && !have_shares_moved(store))
        return true;
    for (uint32_t i = 0; i < store->shards_len; i++) {
        struct shard *other = &store->shards[i];

        if (other == s)
            continue;
        if (try_to_enter(s, other, is_easy ? 1 : TRIES)) { /* a busy shard soon notices its share by itself */
            lack += pay(other, 2 * part + UNNOTICED);
            pthread_mutex_unlock(&other->lock);
        } else if (!is_easy) {
            lack += (int64_t)part;
        }
    }
    if (lack <= 0)
        store->lending.spread = level;
    return lack <= 0;
}

static void borrow(struct shard *s, uint64_t bytes, uint64_t before)
{
    struct loans *l = &s->loans;
    uint64_t growth = minus(bytes, class_of(before) >= heavy_class(s) ? before : 0);
    uint64_t more = smaller(growth, minus(heavy_bytes(s) + growth, l->heavy));
    uint64_t left = left_to_lend(s->store), had = l->heavy, debt_base = s->debt_base;

    if (more == 0 || bytes > lendable(s->store))
        return;
    /* If nothing is left to lend, it is best that the shard's own policy chooses among its heavy values. */
    if (left < more && (s->scope != EVICT_ALLKEYS || had + left < s->keep.weight + bytes))
        recall(s, more);
    l->heavy += more;
    shard_refresh_budget(s);
    if (l->heavy <= had || collect(s, l->heavy - had))
        return;
    l->heavy = had;
    s->debt_base = debt_base; /* a loan that was refused must not make a debt smaller */
    shard_refresh_budget(s);
}

void lending_begin(struct shard *s, uint64_t bytes, uint64_t before)
{
    if (s->store->shards_len == 1)
        return;
    s->loans.arriving = minus(bytes, before);
    s->loans.is_storing = true;
    if (class_of(bytes) >= heavy_class(s))
        borrow(s, bytes, before);
    if (evicts_nothing(s) || s->weight + s->loans.arriving + s->log_item_max > s->capacity)
        shard_refresh_budget(s);
}

void lending_end(struct shard *s)
{
    bool has_changed = s->loans.borrowed > 0 || (s->loans.is_storing && evicts_nothing(s));

    s->loans.arriving = 0;
    s->loans.is_storing = false;
    if (has_changed)
        shard_refresh_budget(s);
}
