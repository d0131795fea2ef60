#include "server/store/packing/repack.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/ticks.h"
#include "server/store/edit_inside.h"
#include "server/store/eviction/policy_change.h"
#include "server/store/eviction/sampling.h"
#include "server/store/packing/packing.h"
#include "server/store/packing/training.h"

/* ---- copy, convert, swap ---- */

/* The copy of an item's key and value. Its bytes are in the worker's scratch buffer. */
struct job {
    struct key key;
    struct slice stored;
    uint8_t state;
    bool was_packed;
    const struct dictionary *with; /* NULL: the value becomes plain */
    struct slice result;
    bool is_packed;
};

/* An expired item must not be swapped, because a compaction could remove it in the middle of this. */
static bool has_expired(const struct shard *s, const struct found *f)
{
    return item_has_expiry(&f->shape) && !is_before(s->now, shard_expires(s, f));
}

/* Copies the item, and keeps its dictionaries from being freed. Returns false if there is not enough memory.
 */
static bool job_begin(struct store_local *local, const struct found *f, const struct dictionary *with,
                      struct job *job)
{
    struct slice stored = packing_stored(f);
    uint32_t key_len = f->shape.key_len;

    if (!edit_scratch_fits(local, key_len + stored.len))
        return false;
    memcpy(local->scratch, f->item + f->shape.key_at, key_len);
    memcpy(local->scratch + key_len, stored.data, stored.len);
    *job = (struct job){
        .key = {.data = local->scratch, .len = key_len, .db = item_db(&f->shape), .hash = f->hash},
        .stored = {local->scratch + key_len, stored.len},
        .state = f->shape.meta & ITEM_META_STATE,
        .was_packed = item_is_packed(&f->shape),
        .with = with};
    if (job->was_packed)
        atomic_store_explicit(&local->unpacks_with, packed_number(stored.data), memory_order_relaxed);
    if (with != NULL)
        atomic_store_explicit(&local->packs_with, dictionary_number(with), memory_order_relaxed);
    return true;
}

static struct slice job_plain(struct store_local *local, struct shard *s, const struct job *job)
{
    if (!job->was_packed)
        return job->stored;
    unsigned number = packer_take(local->packer, job->stored.data, job->stored.len);
    return packer_unpack(local->packer,
                         atomic_load_explicit(&s->packing.dictionaries[number], memory_order_acquire));
}

/* The caller has the shard's lock. Pairs with the acquire loads in is_used(), which cannot look at this shard
 * before the swap is done. */
static void release_dictionaries(struct store_local *local)
{
    atomic_store_explicit(&local->unpacks_with, 0, memory_order_release);
    atomic_store_explicit(&local->packs_with, 0, memory_order_release);
}

/* Computes the result without the lock, which the caller has before and afterwards. */
static void job_convert(struct store_local *local, struct shard *s, instant now, struct job *job)
{
    struct slice packed = {NULL, 0};

    pthread_mutex_unlock(&s->lock);
    job->result = job_plain(local, s, job);
    if (job->with != NULL)
        packed = packer_pack(local->packer, job->with, job->result);
    job->is_packed = packed.len != 0 && packed.len <= packing_room(s, job->key.len);
    if (job->is_packed)
        job->result = packed;
    pthread_mutex_lock(&s->lock);
    s->now = now;
    release_dictionaries(local);
}

/* Returns the item, if its value is still the one that was copied. Otherwise, the result has no ref. */
static struct found job_find(struct shard *s, const struct job *job)
{
    struct found f = shard_find(s, &job->key);

    if (f.ref == 0 || item_is_packed(&f.shape) != job->was_packed || has_expired(s, &f) ||
        (!job->was_packed && (f.shape.meta & ITEM_META_STATE) != job->state) ||
        !slice_equals(packing_stored(&f), job->stored))
        f.ref = 0;
    return f;
}

static uint32_t size_with(const struct found *f, struct slice value)
{
    return item_round(f->shape.key_at + f->shape.key_len + (uint32_t)value.len);
}

/* The item keeps its place in the order of eviction. Compaction frees the bytes behind it. */
static void shrink_in_place(struct shard *s, const struct found *f, struct slice packed)
{
    uint32_t size = size_with(f, packed);

    policy_change_claim(s, f->place.id);
    packing_count(s, f->item, &f->shape, -1);
    packing_count_item(s, packed, 1);
    bucket_write_begin(f->place.home);
    edit_resize(s, f, size, f->shape.size);
    racy_store32(f->item, word0_make(f->shape.key_len, (uint32_t)packed.len,
                                     word0_flags(f->shape.word0) | ITEM_PACKED));
    racy_write(f->item + f->shape.key_at + f->shape.key_len, packed.data, packed.len);
    bucket_write_end(f->place.home);
    s->packing.holes += f->shape.size - size;
}

/* Moves the item to the newest end of its queue, with the result as its value. Returns its new place, or 0 if
 * there is not enough memory. */
static item_ref move_with_result(struct shard *s, struct found f, const struct job *job)
{
    unsigned queue = shard_queue_of(s, f.ref);
    uint32_t newest = s->log.queues[queue].newest, flag = job->is_packed ? ITEM_PACKED : 0;
    struct slice value = job->result;
    struct item_blob b = {.len = value.len};
    item_ref to;

    if (!job->is_packed && shard_needs_blob(s, job->state, job->key.len, value.len)) {
        if ((b.blob = blob_new(value.len)) == NULL)
            return 0;
        b.data = memcpy(b.blob->data, value.data, value.len);
        value = (struct slice){(const uint8_t *)&b, sizeof b};
        flag = ITEM_BLOB;
    }
    if (s->log.segments[newest].state == SEGMENT_OPEN && !shard_expiry_fits(s, &f, newest))
        segment_seal(&s->log, queue);
    if ((to = shard_append_without_evicting(s, queue, size_with(&f, value))) == 0) {
        blob_unpin(&b.blob);
        return 0;
    }
    f = shard_find(s, &job->key); /* a compaction may have moved it */
    CHECK(f.ref != 0);
    shard_relocate_as(s, &f, to, value, flag);
    return to;
}

/* ---- packing ---- */

/* Returns false if there is not enough memory. Then the item waits again. */
static bool swap_packed(struct store_local *local, struct shard *s, const struct job *job)
{
    struct found f;

    if (!job->was_packed)
        packing_note_tried(s, key_slice(&job->key), job->stored.len, job->is_packed);
    /* If the dictionary has changed, all items wait again. */
    if (!packing_is_on(s) ||
        (job->is_packed ? !packing_is_current(s, key_slice(&job->key), job->result) : !job->was_packed))
        return true;
    if ((f = job_find(s, job)).ref == 0)
        return true;
    if (job->is_packed && size_with(&f, job->result) <= f.shape.size &&
        !(word0_flags(f.shape.word0) & ITEM_BLOB)) {
        shrink_in_place(s, &f, job->result);
    } else if (move_with_result(s, f, job) == 0) {
        packing_later(s, shard_find(s, &job->key).ref);
        return false;
    }
    if (s->sampled)
        sampling_resized(local, s, &job->key);
    return true;
}

/* ---- long values ---- */

/* A job that lasts for several turns of the worker, because other requests must not wait for all of it. Its
 * dictionaries may be freed meanwhile. */
struct long_job {
    struct step_packer *packer;
    struct shard *shard; /* NULL: the last job is done */
    struct job job;
    uint8_t *bytes;  /* of the job. They were the worker's scratch buffer */
    uint64_t serial; /* of the new dictionary */
    int64_t weight;  /* of the item */
    instant began;
};

static bool has_long_job(const struct store_local *local)
{
    return local->repacking.long_job != NULL && local->repacking.long_job->shard != NULL;
}

bool store_packs_long_values(const struct store_local *local)
{
    return local->repacking.long_job != NULL;
}

void repack_free(struct store_local *local)
{
    struct long_job *l = local->repacking.long_job;

    if (l == NULL)
        return;
    step_packer_free(&l->packer);
    free(l->bytes);
    free(l);
    local->repacking.long_job = NULL;
}

/* Returns false if the job has to be done at once, because it is short or because memory is. */
static bool long_job_begin(struct store_local *local, struct shard *s, const struct job *job, int64_t weight)
{
    struct long_job *l = local->repacking.long_job;

    if ((job->was_packed ? packed_length(job->stored.data) : job->stored.len) <= PACK_VALUE_LONG)
        return false;
    if (l == NULL && (l = local->repacking.long_job = calloc(1, sizeof *l)) == NULL)
        return false;
    if (l->packer == NULL && (l->packer = step_packer_new()) == NULL)
        return false;
    *l = (struct long_job){.packer = l->packer,
                           .shard = s,
                           .job = *job,
                           .bytes = local->scratch,
                           .serial = dictionary_serial(job->with),
                           .weight = weight,
                           .began = s->now};
    local->scratch = NULL;
    local->scratch_cap = 0;
    pthread_mutex_unlock(&s->lock);
    l->job.result = step_packer_begin(l->packer, job->with, job_plain(local, s, job));
    pthread_mutex_lock(&s->lock);
    release_dictionaries(local);
    return true;
}

/* Returns false if there is not enough memory. */
static bool long_job_step(struct store_local *local, struct long_job *l, instant now)
{
    struct shard *s = l->shard;
    struct slice packed;

    if (!step_packer_step(l->packer, packing_room(s, l->job.key.len), &packed))
        return true;
    l->job.is_packed = packed.len != 0;
    if (l->job.is_packed)
        l->job.result = packed;
    LOCKED(&s->lock);
    s->now = now;
    const struct dictionary *current = packing_dictionary(s, key_slice(&l->job.key));
    bool ok = current == NULL || dictionary_serial(current) != l->serial || swap_packed(local, s, &l->job);
    local->repacking.debt -= l->weight;
    free(l->bytes);
    l->bytes = NULL;
    l->shard = NULL;
    return ok;
}

/* ---- the values that wait ---- */

/* Frees the bytes that packing has left behind the items, so that writers need not do it. Returns false if
 * there are too few. */
static bool close_holes(struct shard *s)
{
    enum { RUN_MAX = 4, BYTES = 16 * 1024 }; /* a packed value has saved at least a quarter */

    if (s->packing.holes < s->log.segment_bytes)
        return false;
    if (!compact_slice(s, RUN_MAX, BYTES))
        s->packing.holes = 0;
    return true;
}

/* Otherwise the item would keep its old dictionary in use. */
static void drop_expired(struct shard *s, struct found f)
{
    s->stats.expired++;
    shard_drop(s, &f, EVICT_REMOVED);
    shard_tell_of(s, &f, CHANGE_EXPIRED);
}

/* Packs the next value that waits, or passes some that stay as they are. Returns false if there is nothing to
 * do, or not enough memory. */
static bool pack_step(struct store_local *local, struct shard *s, instant now)
{
    enum { PASSES_MAX = 64 };
    LOCKED(&s->lock);

    s->now = now;
    if (close_holes(s))
        return true;
    for (unsigned i = 0; i < PASSES_MAX; i++) {
        struct found f = {.ref = packing_is_on(s) ? segment_next_to_pack(&s->log) : 0};
        const struct dictionary *with = NULL;
        struct job job;

        if (f.ref == 0) {
            atomic_store_explicit(&s->packing.behind, false, memory_order_relaxed);
            return false;
        }
        f.item = segment_item(&s->log, f.ref);
        item_read(f.item, &f.shape);
        if (!(word0_flags(f.shape.word0) & ITEM_DEAD))
            with = packing_wanted(s, &f);
        if (with != NULL) {
            f.hash = shard_hash_of(s, f.ref);
            if (has_expired(s, &f) && !expiry_must_wait(s, f.hash)) {
                drop_expired(s, shard_at(s, index_find_ref(&s->index, f.hash, f.ref), f.hash));
                continue;
            }
            shard_prefetch_bucket(s, f.hash);
            if (!job_begin(local, &f, with, &job))
                return false;
        }
        segment_pack_passed(&s->log, f.ref, f.shape.size);
        if (with != NULL && long_job_begin(local, s, &job, (int64_t)shard_weight_of(&f)))
            return true;
        local->repacking.debt -= with != NULL ? (int64_t)shard_weight_of(&f) : ITEM_HEADER;
        if (with != NULL) {
            job_convert(local, s, now, &job);
            return swap_packed(local, s, &job);
        }
    }
    return true;
}

/* Like pack_step(), but first finishes a long job. */
static bool next_step(struct store_local *local, struct shard *s, instant now)
{
    if (has_long_job(local))
        return long_job_step(local, local->repacking.long_job, now);
    return atomic_load_explicit(&s->packing.behind, memory_order_relaxed) && pack_step(local, s, now);
}

enum store_pack_need store_pack_need(const struct store_local *local)
{
    enum { ENOUGH = 32 * 1024 }; /* for less, it is not worth looking at all shards */

    if (local->repacking.debt > ENOUGH)
        return PACK_NEED_NOW;
    return local->repacking.left_plain > ENOUGH ? PACK_NEED_SOON : PACK_NEED_NONE;
}

bool store_pack(struct store_local *local, instant now, unsigned budget_us)
{
    enum { IDLE_MS = 1000 };
    struct store *store = local->store;
    struct repacking *r = &local->repacking;
    int64_t stop = clock_ticks_ns() + (int64_t)budget_us * 1000;

    for (uint32_t i = 0; i < store->shards_len; i++) {
        /* A long job counts as one turn. Otherwise, jobs of equal length could always begin in the same
         * shard. */
        r->turn += !has_long_job(local);
        struct shard *s = &store->shards[r->turn % store->shards_len];

        while (next_step(local, s, now)) {
            if (r->debt > 0)
                continue;
            r->debt = 0;
            if (clock_ticks_ns() >= stop)
                return true;
        }
    }
    if (r->long_job != NULL && since(now, r->long_job->began).ms > IDLE_MS)
        repack_free(local);
    r->left_plain = 0;
    r->debt = 0;
    return false;
}

void store_fit_kept(struct store_local *local, instant now, uint64_t limit)
{
    enum { STEP_US = 1000 };

    if (!store_train_for_kept(local->store, limit))
        return;
    while (training_keep_is_short(local->store, limit) && store_pack(local, now, STEP_US))
        ;
}

/* ---- thawing ---- */

static void thaw(struct store_local *local, uint64_t hash, item_ref ref, instant now)
{
    struct shard *s = shard_of(local->store, hash);
    LOCKED(&s->lock);
    struct found f = shard_at(s, index_find_ref(&s->index, hash, ref), hash);
    struct job job;
    item_ref to;

    if (f.ref == 0 || !item_is_packed(&f.shape) || !shard_tracks(s, &f))
        return;
    f.hash = shard_hash_of(s, ref); /* another key of the same bucket may have this place now */
    if (!job_begin(local, &f, NULL, &job))
        return;
    job_convert(local, s, now, &job);
    if (job_find(s, &job).ref == 0 || !shard_make_room(s, job.result.len - job.stored.len) ||
        (f = job_find(s, &job)).ref == 0 || (to = move_with_result(s, f, &job)) == 0)
        return;
    s->packing.thawed++;
    if (s->sampled)
        sampling_resized(local, s, &job.key);
    if (packing_is_on(s))
        packing_later(s, to);
    if (job.result.len > s->log_item_max / 2) /* it may be a blob now, which needs memory beside the log */
        shard_give_way(s, 2 * job.result.len);
}

void store_thaw(struct store_local *local, instant now, bool goes_on)
{
    struct repacking *r = &local->repacking;

    for (uint32_t i = 0; i < r->chosen_len; i++)
        thaw(local, r->chosen[i].hash, r->chosen[i].ref, now);
    r->chosen_len = 0;
    r->thaws = goes_on;
}

int64_t store_unpack_ns(const struct store_local *local)
{
    return (int64_t)ticks_to_ns(local->repacking.unpack_ticks);
}
