#include "server/store/packing/packing.h"

#include <math.h>

#include "server/base/check.h"
#include "server/base/ticks.h"
#include "server/collection/collection.h"
#include "server/pack/popular.h"
#include "server/store/edit_inside.h"

/* ---- values that never become smaller ---- */

enum {
    GIVE_UP =
        100, /* after this number of failures in a row, most values of the prefix are not tried any more */
    TRY_AGAIN = 200 /* after that, one of this number of values is still tried */
};

/* Two prefixes may share their counter of failures. Images and other values that are compressed already
 * usually have a prefix of their own. */
static uint8_t *failures_of(struct shard *s, struct slice key)
{
    return &s->packing.failures[prefix_hash(key, s->packing.with.depth) % sizeof s->packing.failures];
}

void packing_note_tried(struct shard *s, struct slice key, bool is_packed)
{
    uint8_t *failures = failures_of(s, key);

    if (is_packed)
        *failures = 0;
    else
        *failures = *failures >= GIVE_UP ? GIVE_UP : (uint8_t)(*failures + 1);
}

/* ---- new values ---- */

bool packing_allows_place(const struct store_edit *e, const struct found *f)
{
    return segment_packs_later(&e->shard->log, f->ref) ||
           *failures_of(e->shard, key_slice(&e->key)) >= GIVE_UP;
}

void packing_later(struct shard *s, item_ref ref)
{
    segment_pack_from(&s->log, ref);
    if (!atomic_load_explicit(&s->packing.behind, memory_order_relaxed))
        atomic_store_explicit(&s->packing.behind, true, memory_order_relaxed);
}

/* Returns true if the item is never evicted, and the memory for such items is getting short. */
static bool is_lasting_and_tight(const struct shard *s, const struct found *f)
{
    if (shard_is_kept(s, f->ref))
        return atomic_load_explicit(&s->keep.total->weight, memory_order_relaxed) >
               keep_limit(s->keep.total) / 2;
    return !shard_tracks(s, f) && s->weight > s->capacity / 2;
}

void packing_note_stored(struct store_edit *e, const struct store_value *v, const struct found *f)
{
    struct repacking *r = &e->local->repacking;
    uint64_t weight = shard_weight_of(f);

    packing_later(e->shard, f->ref);
    r->left_plain += weight;
    /* A full cache evicts its coldest items for plain values. But here the node would refuse writes, or lose
     * items that had room before they moved. With twice the weight, the worker also catches up. */
    if (v->handed || is_lasting_and_tight(e->shard, f))
        r->debt += 2 * (int64_t)weight;
}

/* ---- values that wait ---- */

static bool may_pack(uint8_t state, struct slice value)
{
    if (value.len < PACK_VALUE_MIN || value.len > PACK_VALUE_MAX)
        return false;
    /* The store looks into hashes that have fields with a time to live. */
    return state == ITEM_LIVE || (state == ITEM_COLLECTION && value.len <= STORE_COLLECTION_PACKED_MAX &&
                                  isinf(collection_next_due(value.data, value.len)));
}

static const struct dictionary *dictionary_for(const struct shard *s, struct slice key)
{
    return dictionaries_find(&s->packing.with, prefix_hash(key, s->packing.with.depth));
}

bool packing_is_current(const struct shard *s, struct slice key, struct slice packed)
{
    return !packing_is_on(s) || packed_number(packed.data) == dictionary_number(dictionary_for(s, key));
}

const struct dictionary *packing_wanted(struct shard *s, const struct found *f)
{
    struct slice key = {f->item + f->shape.key_at, f->shape.key_len}, value = packing_stored(f);
    uint8_t *failures;

    if (item_is_packed(&f->shape))
        return packing_is_current(s, key, value) ? NULL : dictionary_for(s, key);
    if (!may_pack(f->shape.meta & ITEM_META_STATE, value))
        return NULL;
    failures = failures_of(s, key);
    if (*failures >= GIVE_UP && *failures < TRY_AGAIN && ++*failures < TRY_AGAIN)
        return NULL;
    return dictionary_for(s, key);
}

/* ---- unpacking ---- */

static const struct dictionary *dictionary_of(_Atomic(struct dictionary *) *dictionaries, unsigned number)
{
    return atomic_load_explicit(&dictionaries[number], memory_order_acquire);
}

struct slice packing_unpack(struct shard *s, struct slice packed)
{
    struct shared_packer *p = s->packing.shared;
    LOCKED(&p->lock);
    unsigned number = packer_take(p->packer, packed.data, packed.len);

    return packer_unpack_to(p->packer, dictionary_of(s->packing.dictionaries, number), s->packing.plain);
}

/* ---- reading without the lock ---- */

/* Returns the value that was copied last, if the worker keeps its plain bytes. The dictionary of this value
 * exists, and each earlier one with the same number was counted in `freed` before. */
static struct slice find_popular(struct store *store, struct store_local *local, unsigned number)
{
    enum { MANY = 10000 }; /* a worker that unpacks fewer values needs no copies */

    if (__builtin_expect(local->popular == NULL, 0)) {
        if (++local->unpacked < MANY || (local->popular = popular_new()) == NULL)
            return (struct slice){NULL, 0};
    }
    return popular_find(local->popular, number, packer_taken(local->packer),
                        atomic_load_explicit(&store->training.freed, memory_order_relaxed));
}

/* Chooses a sample of the reads. So the more often a value is read, the sooner it is made plain. */
static void choose_to_thaw(struct repacking *r, uint64_t hash, item_ref ref)
{
    enum { ONE_IN = 4 };

    if (++r->passed % ONE_IN != 0 || r->chosen_len == THAWS_MOST)
        return;
    r->chosen[r->chosen_len].hash = hash;
    r->chosen[r->chosen_len++].ref = ref;
}

bool __attribute__((noinline))
packing_unpack_seen(struct store_local *local, const struct key *key, item_ref hot, struct store_peek *peek)
{
    struct store *store = local->store;
    struct slice value;
    unsigned number;
    bool ok;

    /* If a writer has reused the place of the item, its flags may be wrong, and there may be no packer at
     * all. */
    if (!store_peek_ok(peek))
        return false;
    number = packer_take(local->packer, peek->value, peek->len);
    if (!store_peek_ok(peek))
        return false;
    value = find_popular(store, local, number);
    if (value.len != 0) {
        peek->value = value.data;
        peek->len = (uint32_t)value.len;
        return true;
    }
    /* Dictionaries without items are freed. If the item still exists after this store, the thread that frees
     * them sees the store. Pairs with the fence in is_used(). */
    atomic_store_explicit(&local->unpacks_with, (uint8_t)number, memory_order_relaxed);
    fence_all();
    ok = store_peek_ok(peek);
    if (ok) {
        uint64_t began = ticks_now();

        value = packer_unpack(local->packer, dictionary_of(store->training.dictionaries, number));
        local->repacking.unpack_ticks += ticks_between(began, ticks_now());
        if (local->repacking.thaws && hot != 0)
            choose_to_thaw(&local->repacking, key->hash, hot);
        peek->value = value.data;
        peek->len = (uint32_t)value.len;
        if (local->popular != NULL)
            popular_offer(local->popular, value);
    }
    atomic_store_explicit(&local->unpacks_with, 0, memory_order_release);
    return ok;
}

/* ---- the account ---- */

void packing_count_item(struct shard *s, struct slice packed, int sign)
{
    s->packing.items[packed_number(packed.data)] += (uint32_t)sign;
    s->packing.packed_bytes += (uint64_t)((int64_t)packed.len * sign);
    s->packing.plain_bytes += (uint64_t)((int64_t)packed_length(packed.data) * sign);
}

void packing_adopt(struct shard *s, const struct dictionaries *dictionaries)
{
    CHECK(dictionaries->common == NULL || s->packing.plain != NULL);
    s->packing.with = *dictionaries;
    memset(s->packing.failures, 0, sizeof s->packing.failures);
    for (unsigned queue = 0; queue < LOG_QUEUES && packing_is_on(s); queue++)
        for (uint32_t n = s->log.queues[queue].oldest; n != 0; n = s->log.segments[n].newer)
            if (s->log.segments[n].used != 0)
                packing_later(s, segment_ref(&s->log, n, 0));
}

void packing_flushed(struct shard *s)
{
    /* The dictionaries contain pieces of the values that were deleted. */
    s->packing.with = (struct dictionaries){0};
    atomic_store_explicit(&s->packing.behind, false, memory_order_relaxed);
    s->packing.plain_bytes = s->packing.packed_bytes = 0;
    memset(s->packing.items, 0, sizeof s->packing.items);
}
