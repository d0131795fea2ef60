#include "server/store/packing/packing.h"

#include <math.h>

#include "server/base/check.h"
#include "server/base/ticks.h"
#include "server/collection/collection.h"
#include "server/pack/popular.h"
#include "server/store/edit_inside.h"
#include "server/store/packing/plain_copies.h"
#include "server/store/packing/unpack_ahead.h"

/* ---- values that never become smaller ---- */

enum {
    GIVE_UP =
        100, /* after this number of failures in a row, most values of the kind are not tried any more */
    TRY_AGAIN = 200 /* after that, one of this number of values is still tried */
};

/* Failures are counted by prefix and size, because many clients compress only the values above some length.
 * Two kinds of values may share their counter. */
static uint8_t *failures_of(struct shard *s, struct slice key, size_t len)
{
    uint32_t kind = prefix_hash(key, s->packing.with.depth) + (uint32_t)__builtin_clzll(len);

    return &s->packing.failures[kind % sizeof s->packing.failures];
}

void packing_note_tried(struct shard *s, struct slice key, size_t len, bool is_packed)
{
    uint8_t *failures = failures_of(s, key, len);

    if (is_packed)
        *failures = 0;
    else
        *failures = *failures >= GIVE_UP ? GIVE_UP : (uint8_t)(*failures + 1);
}

/* ---- long values that are changed in place ---- */

enum { EDITED_MIN = 64 * 1024 };

/* Keys share these marks. At worst, a value stays plain, or is packed once more. */
static bool *edited_mark(struct shard *s, uint64_t hash)
{
    return &s->packing.is_edited[hash % sizeof s->packing.is_edited];
}

void packing_note_edited(const struct store_edit *e)
{
    if (e->stored.len >= EDITED_MIN)
        *edited_mark(e->shard, e->key.hash) = true;
}

/* A bitmap has no mark if it was stored as a whole, for example by BITOP or after a restart. But if it can be
 * packed at all, many of its bytes have eight equal bits, and few are letters. */
static bool resembles_bitmap(struct slice value)
{
    enum { PLACES = 32, BYTES = 32 };
    unsigned uniform = 0, letters = 0;

    for (size_t i = 0; i < PLACES * BYTES; i++) {
        uint8_t byte = value.data[i / BYTES * (value.len / PLACES) + i % BYTES];

        uniform += byte == 0 || byte == UINT8_MAX;
        letters += byte >= 'a' && byte <= 'z';
    }
    return uniform > PLACES * BYTES / 16 && uniform > 2 * letters;
}

/* Notes that a value stays plain without a try. One failure tells the trainer that its dictionary may be in
 * vain. More would keep other values of the kind plain. */
static void note_skipped(struct shard *s, struct slice key, size_t len)
{
    if (*failures_of(s, key, len) == 0)
        packing_note_tried(s, key, len, false);
}

/* ---- new values ---- */

bool packing_allows_place(const struct store_edit *e, const struct found *f, size_t len)
{
    return segment_packs_later(&e->shard->log, f->ref) ||
           *failures_of(e->shard, key_slice(&e->key), len) >= GIVE_UP;
}

void packing_later(struct shard *s, item_ref ref)
{
    segment_pack_from(&s->log, ref);
    if (!atomic_load_explicit(&s->packing.behind, memory_order_relaxed))
        atomic_store_explicit(&s->packing.behind, true, memory_order_relaxed);
}

/* Returns true if items that are never evicted would use more than so many eighths of their memory, with
 * `more` bytes. */
static bool is_fuller_than(const struct shard *s, bool is_kept, uint64_t more, unsigned eighths)
{
    const struct keep_total *kept = s->keep.total;

    if (is_kept && s->scope != EVICT_NOTHING)
        return atomic_load_explicit(&kept->weight, memory_order_relaxed) + more >
                   atomic_load_explicit(&kept->weight_max, memory_order_relaxed) / 8 * eighths ||
               s->keep.weight + more > s->capacity / 8 * eighths;
    return s->weight + more > s->capacity / 8 * eighths;
}

enum { HALF = 4, NEARLY_ALL = 7 }; /* eighths */

void packing_note_stored(struct store_edit *e, const struct store_value *v, const struct found *f)
{
    struct repacking *r = &e->local->repacking;
    uint64_t weight = shard_weight_of(f);

    packing_later(e->shard, f->ref);
    if (weight >= EDITED_MIN)
        *edited_mark(e->shard, e->key.hash) = false;
    r->left_plain += weight;
    /* A full cache evicts its coldest items for plain values. But here the node would refuse writes, or lose
     * items that had room before they moved. With twice the plain size, the worker also catches up. */
    if (v->handed ||
        (!shard_tracks(e->shard, f) && is_fuller_than(e->shard, shard_is_kept(e->shard, f->ref), 0, HALF)))
        r->debt += 2 * (int64_t)(item_is_packed(&f->shape) ? v->head.len + v->tail.len : weight);
}

/* ---- values that wait ---- */

static bool may_pack(uint8_t state, struct slice value)
{
    if (value.len < PACK_VALUE_MIN || value.len > PACK_VALUE_MAX)
        return false;
    /* The store looks into hashes that have fields with a time to live. */
    return state == ITEM_LIVE || (state == ITEM_COLLECTION && value.len <= STORE_COLLECTION_PACKED_MAX &&
                                  isinf(collection_next_due(value.data)));
}

const struct dictionary *packing_dictionary(const struct shard *s, struct slice key)
{
    return dictionaries_find(&s->packing.with, prefix_hash(key, s->packing.with.depth));
}

bool packing_is_current(const struct shard *s, struct slice key, struct slice packed)
{
    return !packing_is_on(s) || packed_number(packed.data) == dictionary_number(packing_dictionary(s, key));
}

/* Returns the dictionary for a plain value, or NULL if it is not worth trying. */
static const struct dictionary *dictionary_to_try(struct shard *s, struct slice key, uint8_t state,
                                                  struct slice value)
{
    uint8_t *failures;

    if (!may_pack(state, value))
        return NULL;
    if (value.len >= EDITED_MIN && resembles_bitmap(value)) {
        note_skipped(s, key, value.len);
        return NULL;
    }
    failures = failures_of(s, key, value.len);
    if (*failures >= GIVE_UP && *failures < TRY_AGAIN && ++*failures < TRY_AGAIN)
        return NULL;
    return packing_dictionary(s, key);
}

const struct dictionary *packing_wanted(struct shard *s, const struct found *f)
{
    struct slice key = {f->item + f->shape.key_at, f->shape.key_len}, value = packing_stored(f);

    if (item_is_packed(&f->shape))
        return packing_is_current(s, key, value) ? NULL : packing_dictionary(s, key);
    if (value.len >= EDITED_MIN && *edited_mark(s, shard_hash_of(s, f->ref))) {
        note_skipped(s, key, value.len);
        return NULL;
    }
    return dictionary_to_try(s, key, f->shape.meta & ITEM_META_STATE, value);
}

/* ---- values that cannot wait ---- */

/* The worker pays its debt between requests. So a large debt means that one request stores many values. */
static bool cannot_wait(const struct store_edit *e, bool is_kept, size_t len)
{
    enum { LARGE_DEBT = 1 << 20 };

    return is_fuller_than(e->shard, is_kept, e->key.len + len + ITEM_OVERHEAD_MAX,
                          e->local->repacking.debt > LARGE_DEBT ? HALF : NEARLY_ALL);
}

bool packing_pack_if_short(struct store_edit *e, uint8_t state, struct item_plan *plan)
{
    struct shard *s = e->shard;
    struct slice value = {plan->head.data, plan->head.len + plan->tail.len}, packed;
    const struct dictionary *with;

    if (!cannot_wait(e, plan->kept, value.len))
        return false;
    if (plan->tail.len != 0) {
        if (!edit_scratch_fits(e->local, value.len))
            return false;
        if (plan->head.len != 0)
            memcpy(e->local->scratch, plan->head.data, plan->head.len);
        memcpy(e->local->scratch + plan->head.len, plan->tail.data, plan->tail.len);
        value.data = e->local->scratch;
    }
    if ((with = dictionary_to_try(s, plan->key, state, value)) == NULL)
        return false;
    packed = packer_pack(e->local->packer, with, value);
    bool is_packed = packed.len != 0 && packed.len <= packing_room(s, plan->key.len);
    packing_note_tried(s, plan->key, value.len, is_packed);
    if (!is_packed)
        return false;
    plan->head = packed;
    plan->tail = (struct slice){NULL, 0};
    plan->flags |= ITEM_PACKED;
    return true;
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

    return packer_unpack_to(p->packer, dictionary_of(s->packing.dictionaries, number), &s->packing.plain);
}

/* ---- reading without the lock ---- */

/* Returns the value that was copied last, if the worker keeps its plain bytes. */
static struct slice find_popular(struct store_local *local, unsigned number, uint64_t era)
{
    enum { MANY = 10000 }; /* a worker that unpacks fewer values needs no copies */

    if (__builtin_expect(local->popular == NULL, 0)) {
        if (++local->unpacked < MANY || (local->popular = popular_new()) == NULL)
            return (struct slice){NULL, 0};
    }
    return popular_find(local->popular, number, packer_taken(local->packer), era);
}

/* The same for a large value. If there is no copy, *is_wanted says whether to make one. This takes a lock and
 * compares the packed bytes, so its time counts as unpacking: a saturated worker thaws these values, too. */
static struct slice find_copy(struct store_local *local, const struct packed_value *packed, size_t len,
                              struct blob **blob, bool *is_wanted)
{
    enum { PINNED_MIN = 32 * 1024 }; /* shorter replies are copied faster than they are sent from a blob */
    uint64_t began = ticks_now();
    struct plain_copies *copies = shard_of(local->store, packed->key_hash)->packing.copies;
    struct plain_copy copy = plain_copies_find(copies, packed, is_wanted);

    if (copy.blob == NULL && len >= UNPACK_AHEAD_MIN) {
        copy = unpack_ahead_find(local, packed);
        if (copy.blob != NULL && *is_wanted)
            plain_copies_share(copies, packed, copy);
    }
    if (copy.blob != NULL && (blob == NULL || copy.value.len < PINNED_MIN)) {
        copy.value = packer_hold(local->packer, copy.value);
        blob_unpin(&copy.blob);
    } else if (copy.blob != NULL) {
        *blob = copy.blob;
    }
    local->repacking.unpack_ticks += ticks_between(began, ticks_now());
    return copy.value;
}

/* Chooses a sample of the reads. So the more often a value is read, the sooner it is made plain. */
static void choose_to_thaw(struct repacking *r, uint64_t hash, item_ref ref)
{
    enum { ONE_IN = 4 };

    if (++r->passed % ONE_IN != 0 || r->chosen_len == THAWS_MAX)
        return;
    r->chosen[r->chosen_len].hash = hash;
    r->chosen[r->chosen_len++].ref = ref;
}

bool __attribute__((noinline)) packing_unpack_seen(struct store_local *local, const struct key *key,
                                                   item_ref hot, bool may_pin, struct store_peek *peek)
{
    struct store *store = local->store;
    struct packed_value packed = {.key_hash = key->hash};
    struct slice value;
    unsigned number;
    uint64_t era;
    size_t len;
    bool ok, is_large, is_wanted = false;

    /* If a writer has reused the place of the item, its flags may be wrong, and there may be no packer at
     * all. */
    if (!store_peek_ok(peek))
        return false;
    number = packer_take(local->packer, peek->value, peek->len);
    len = peek->len >= PACK_HEADER ? packed_length(peek->value) : 0;
    is_large = peek->len + len > POPULAR_BYTES_MAX;
    /* If the item still exists after this, so does its dictionary, and each earlier one with the same number
     * is counted here. */
    era = atomic_load_explicit(&store->training.freed, memory_order_acquire);
    if (!store_peek_ok(peek))
        return false;
    packed.dictionary = era * PACK_NUMBERS + number;
    packed.bytes = packer_taken(local->packer);
    value = is_large ? find_copy(local, &packed, len, may_pin ? &peek->blob : NULL, &is_wanted)
                     : find_popular(local, number, era);
    if (value.len != 0) {
        if (is_large && local->repacking.thaws && hot != 0)
            choose_to_thaw(&local->repacking, key->hash, hot);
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
        if (is_wanted)
            plain_copies_add(shard_of(store, key->hash)->packing.copies, &packed, value);
        else if (!is_large && local->popular != NULL)
            popular_offer(local->popular, value);
    }
    atomic_store_explicit(&local->unpacks_with, 0, memory_order_release);
    return ok;
}

/* ---- the account ---- */

void packing_count_item(struct shard *s, struct slice packed, int sign)
{
    s->packing.items[packed_number(packed.data)] += (uint32_t)sign;
    if (packed.len > s->log_item_max)
        s->packing.long_items += (uint32_t)sign;
    s->packing.packed_bytes += (uint64_t)((int64_t)packed.len * sign);
    s->packing.plain_bytes += (uint64_t)((int64_t)packed_length(packed.data) * sign);
}

void packing_adopt(struct shard *s, const struct dictionaries *dictionaries)
{
    CHECK(dictionaries->common == NULL || s->packing.plain.data != NULL);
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
    s->packing.long_items = 0;
    memset(s->packing.items, 0, sizeof s->packing.items);
}
