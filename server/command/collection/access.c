#include "server/command/collection/access.h"

#include <sched.h>

#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/racy.h"
#include "server/base/spin.h"
#include "server/core/command.h"
#include "server/collection/entry.h"
#include "server/command/arguments.h"
#include "server/command/collection/ahead.h"
#include "server/command/collection/timed.h"
#include "server/command/fills/hash_fills.h"
#include "server/herd/loads/reload.h"
#include "server/herd/refresh.h"

static_assert((int)PACKED_MAX == (int)STORE_COLLECTION_PACKED_MAX, "the store goes by the same length");

/* ---- reading ---- */

static bool is_kind(const uint8_t *image, enum collection_kind kind)
{
    if (kind == COLLECTION_SCORED)
        return image[0] == COLLECTION_SORTED || image[0] == COLLECTION_SET;
    if (kind == COLLECTION_OF_ELEMENTS)
        return image[0] == COLLECTION_LIST || image[0] == COLLECTION_SET || image[0] == COLLECTION_SORTED;
    if (kind == COLLECTION_ANY)
        return true;
    return image[0] == kind;
}

static enum access_found refuse(struct exec *x)
{
    reply_wrong_type(x);
    return ACCESS_REFUSED;
}

enum opening { OPEN_FIRST, OPEN_AGAIN = 1, OPEN_QUIETLY = 2 };

static enum access_found found_other(struct exec *x, enum opening how)
{
    return how & OPEN_QUIETLY ? ACCESS_ABSENT : refuse(x);
}

/* Lets the following requests load members ahead if the collection is large. */
static void note_length(struct exec *x, size_t len)
{
    if (len >= ACCESS_LARGE && x->worker != NULL)
        x->worker->batch->large = true;
}

/* Opens a large collection, which is in a blob, or the value that has replaced it since the peek. */
static enum access_found open_locked(struct exec *x, const struct key *key, enum collection_kind kind,
                                     enum opening how, struct reading *r)
{
    store_edit_begin(x->store, x->local, key, x->now, &r->edit);
    if (!(how & OPEN_AGAIN))
        count_lookup(x, edit_exists(&r->edit), r->edit.expired);
    if (edit_exists(&r->edit) && state_is_collection(r->edit.state) &&
        is_kind(store_edit_value(&r->edit).data, kind)) {
        r->locked = true;
        r->image = store_edit_value(&r->edit).data;
        r->len = store_edit_value(&r->edit).len;
        note_length(x, r->len);
        if (__builtin_expect(!(r->image[1] & COLLECTION_TIMED), 1) || reading_part(r))
            return ACCESS_FOUND;
        reading_close(r);
        return ACCESS_ABSENT;
    }
    bool exists = edit_exists(&r->edit);
    store_edit_end(&r->edit);
    return exists ? found_other(x, how) : ACCESS_ABSENT;
}

/* Unpacks a small collection that store_look() has found. Returns false if it has changed. If it is not
 * packed, but in a blob because of its long key, peek->value stays NULL. */
static bool unpack(struct exec *x, const struct key *key, struct store_peek *peek)
{
    enum peek_status status = store_peek(x->store, x->local, key, x->now, false, peek);

    if (status == PEEK_BLOB) {
        blob_unpin(&peek->blob);
        peek->value = NULL;
        return state_is_collection(peek->state);
    }
    return status == PEEK_HIT && state_is_collection(peek->state) && peek->len <= PACKED_MAX;
}

static void begin_reading(const struct exec *x, struct reading *r)
{
    r->image = NULL;
    r->len = 0;
    r->locked = r->timed = false;
    r->now = (double)x->now.ms;
}

static enum access_found open_reading(struct exec *x, const struct key *key, enum collection_kind kind,
                                      enum opening how, struct reading *r)
{
    struct store_peek peek;

    begin_reading(x, r);
    for (;;) {
        if (store_look(x->store, x->local, key, x->now, !x->no_touch, &peek) == PEEK_MISS) {
            if (!(how & OPEN_AGAIN))
                count_lookup(x, false, peek.expired);
            return ACCESS_ABSENT;
        }
        if (state_is_collection(peek.state)) {
            if (peek.value == NULL && peek.len <= PACKED_MAX && !unpack(x, key, &peek))
                continue;
            if (peek.value == NULL || peek.len > PACKED_MAX)
                return open_locked(x, key, kind, how, r);
            racy_read(r->copy, peek.value, peek.len);
        }
        if (store_peek_ok(&peek))
            break;
    }
    if (!(how & OPEN_AGAIN))
        count_lookup(x, state_exists(peek.state), false);
    if (!state_exists(peek.state))
        return ACCESS_ABSENT;
    if (!state_is_collection(peek.state) || !is_kind(r->copy, kind))
        return found_other(x, how);
    r->image = r->copy;
    r->len = peek.len;
    if (__builtin_expect(!(r->copy[1] & COLLECTION_TIMED), 1) || reading_part(r))
        return ACCESS_FOUND;
    r->image = NULL;
    return ACCESS_ABSENT;
}

enum access_found reading_open(struct exec *x, const struct key *key, enum collection_kind kind,
                               struct reading *r)
{
    return open_reading(x, key, kind, OPEN_FIRST, r);
}

enum access_found reading_reopen(struct exec *x, const struct key *key, enum collection_kind kind,
                                 struct reading *r)
{
    return open_reading(x, key, kind, OPEN_AGAIN, r);
}

enum access_found reading_try(struct exec *x, const struct key *key, enum collection_kind kind,
                              struct reading *r)
{
    return open_reading(x, key, kind, OPEN_QUIETLY, r);
}

enum access_found reading_retry(struct exec *x, const struct key *key, enum collection_kind kind,
                                struct reading *r)
{
    return open_reading(x, key, kind, OPEN_AGAIN | OPEN_QUIETLY, r);
}

static enum access_found may_show(struct exec *x, const struct key *key, const struct request *rq)
{
    struct store_peek peek;

    if (store_look(x->store, x->local, key, x->now, false, &peek) == PEEK_MISS ||
        !state_is_collection(peek.state))
        return ACCESS_FOUND;
    if (store_peek_ok(&peek) &&
        (reload_send(x, key) || (peek.herded && refresh_is_due(peek.expires, &peek.herd, x->now) &&
                                 refresh_send(x, key, &peek.herd))))
        return ACCESS_ABSENT;
    return x->woken ? fill_await_rest(x, key, (struct field_list){rq->argv + 2, rq->argc - 2, 1})
                    : ACCESS_FOUND;
}

enum access_found reading_may_show(struct exec *x, const struct key *key, const struct request *rq,
                                   struct reading *r)
{
    enum access_found found = may_show(x, key, rq);

    if (found != ACCESS_FOUND)
        begin_reading(x, r);
    if (found == ACCESS_ABSENT)
        count_lookup(x, false, false);
    return found;
}

enum access_found reading_missed(struct exec *x, const struct key *key, const struct request *rq,
                                 struct reading *r, uint64_t misses, uint64_t expired)
{
    /* A hash in which all fields have expired still exists in the store, but is read as missing. So limit the
     * retries. */
    enum { TRIES = 3 };
    enum access_found found = ACCESS_ABSENT;
    struct store_edit edit;

    for (unsigned tries = 1; found == ACCESS_ABSENT && (protect_fetching(x) != NULL || protect_on(x));
         tries++) {
        enum protect_verdict verdict = protect_missed(x, key, &edit, false);

        if (verdict != PROTECT_PARKED && (verdict != PROTECT_RETRY || tries == TRIES))
            break;
        /* The key will be read again, and this read is counted then. */
        __atomic_store_n(&exec_reads(x)->misses, misses, __ATOMIC_RELAXED);
        __atomic_store_n(&x->counters->expired_on_read, expired, __ATOMIC_RELAXED);
        if (verdict == PROTECT_PARKED)
            return ACCESS_REFUSED;
        if (x->woken && (found = reading_may_show(x, key, rq, r)) != ACCESS_FOUND)
            break;
        found = reading_open(x, key, COLLECTION_HASH, r);
    }
    return found;
}

void reading_close(struct reading *r)
{
    if (r->locked)
        store_edit_end(&r->edit);
    r->locked = false;
    r->image = NULL;
}

bool holds_other(struct exec *x, const struct key *key, enum collection_kind kind)
{
    struct reading r;

    if (reading_reopen(x, key, kind, &r) == ACCESS_REFUSED)
        return true;
    reading_close(&r);
    return false;
}

/* ---- changing ---- */

void writing_begin(struct exec *x, enum collection_kind kind, uint64_t seed, struct writing *w)
{
    w->x = x;
    w->kind = kind;
    w->image = NULL;
    w->len = 0;
    w->changed = w->timed = false;
    w->had_len = w->had = 0;
    w->expired = 0;
    w->status = STORE_OK;
    w->seed = seed;
    w->made = w->before = NULL;
    w->steps = NULL;
}

void writing_begin_for(struct exec *x, enum collection_kind kind, const struct key *key, struct writing *w)
{
    uint64_t seed = key->hash;
    struct store_edit edit;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    if (edit_exists(&edit) && state_is_collection(edit.state)) {
        const uint8_t *image = store_edit_value(&edit).data;

        if (collection_is_kind(image[0]) && collection_is_hashed(image))
            seed = hashed_seed(image);
    }
    store_edit_end(&edit);
    writing_begin(x, kind, seed, w);
}

/* Waits until no other thread reads the collection, but not longer than copying it would take. Returns false
 * if there still is a reader. While the shard is locked, no reader can come in addition. */
static bool wait_for_readers(const struct blob *blob, size_t len)
{
    enum { SPINS = 1000, COPIED_PER_US = 1024 };
    int64_t until;

    /* EXISTS, TYPE, ahead.c and others pin the collection only for a moment. */
    for (unsigned i = 0; i < SPINS; i++) {
        if (blob_is_sole(blob))
            return true;
        spin_pause();
    }
    /* But meanwhile, their thread may have lost its core. */
    until = clock_ticks_ns() + (int64_t)(len / COPIED_PER_US) * 1000;
    while (!blob_is_sole(blob)) {
        if (clock_ticks_ns() >= until)
            return false;
        sched_yield();
    }
    return true;
}

bool writing_own(struct writing *w)
{
    size_t len = store_edit_value(&w->edit).len;

    if (w->edit.blob == NULL || __builtin_expect(blob_is_sole(w->edit.blob), 1))
        return true;
    return wait_for_readers(w->edit.blob, len) || store_edit_resize(&w->edit, len, len) == STORE_OK;
}

enum access_found writing_open(struct exec *x, const struct key *key, enum collection_kind kind,
                               struct writing *w)
{
    writing_begin(x, kind, key->hash, w);
    store_edit_begin(x->store, x->local, key, x->now, &w->edit);
    if (!edit_exists(&w->edit))
        return ACCESS_ABSENT;
    if (!state_is_collection(w->edit.state) || store_edit_value(&w->edit).data[0] != kind) {
        store_edit_end(&w->edit);
        return refuse(x);
    }
    if (!writing_own(w)) {
        store_edit_end(&w->edit);
        reply_store_refused(x, STORE_NO_SPACE);
        return ACCESS_REFUSED;
    }
    return writing_take(w) ? ACCESS_FOUND : ACCESS_ABSENT;
}

bool writing_take(struct writing *w)
{
    w->len = store_edit_value(&w->edit).len;
    if (w->edit.blob != NULL) {
        w->image = store_edit_bytes(&w->edit);
        w->had_len = w->len;
        w->had = collection_count(w->image);
        note_length(w->x, w->len);
    } else {
        memcpy(w->run, store_edit_value(&w->edit).data, w->len);
        w->image = w->run;
    }
    if (__builtin_expect(w->image[1] & COLLECTION_TIMED, 0) && !writing_part(w)) {
        writing_drop_expired(w);
        return false;
    }
    if (store_edit_is_watched(&w->edit))
        w->steps = steps_begin(&w->edit);
    return true;
}

/* Returns the largest size of a collection with its key. In a cluster, it must be able to move, and one
 * node may then have both the collection and its replica. A replay, which has no `server`, must accept what
 * a node with more memory has allowed. */
static size_t largest(const struct exec *x)
{
    size_t most = store_collection_max(x->store), movable = option_live(x->options, maxmemory) / 5 * 2;

    if (!x->options->cluster_enabled || x->server == NULL || movable == 0 || movable >= most)
        return most;
    return movable > x->options->max_item_size ? movable : x->options->max_item_size;
}

/* Returns how much room a large collection gets, so that it can grow without being moved. Small collections
 * get little, because they are moved soon anyway. The allocator often gives them pages that were used before,
 * and such pages occupy memory even if the collection does not use them. The smallest get none, because
 * moving them is cheap. Huge collections get all the room that they can ever need, because moving them would
 * stop their shard for too long. */
static size_t room_ahead(const struct writing *w, size_t size)
{
    enum { TINY = 128 * 1024, SMALL = 256 * 1024, VERY_LARGE = 64 << 20 };
    size_t most = largest(w->x), room = size * (size < TINY ? 1 : size < SMALL ? 2 : 8);

    return room < most && room < VERY_LARGE ? room : most;
}

static bool refused(struct writing *w, enum store_status why)
{
    w->status = why;
    return false;
}

/* The allocator has four sizes for each power of two, so the bytes up to the next of them cost nothing. */
static size_t rounded_up(const struct writing *w, size_t size)
{
    enum { SIZES = 4, LARGE = 128 * 1024 };
    size_t all = size + sizeof(struct blob), step = ((size_t)1 << (63 - __builtin_clzll(all))) / SIZES;

    all = (all + step - 1) / step * step - sizeof(struct blob);
    return size != 0 && all < LARGE && all + STORE_KEY_MAX <= largest(w->x) ? all : size;
}

bool writing_make(struct writing *w, size_t size)
{
    if (size == 0)
        return refused(w, STORE_TOO_BIG);
    if ((w->made = blob_new(size)) == NULL)
        return refused(w, STORE_NO_SPACE);
    w->image = w->made->data;
    w->len = size;
    return true;
}

bool writing_make_dense(struct writing *w, size_t len)
{
    if (len > PACKED_MAX)
        return writing_make(w, rounded_up(w, len));
    w->image = w->run;
    w->len = len;
    return true;
}

bool writing_make_hashed(struct writing *w, struct dense_walk walk, uint8_t flags, struct slice member,
                         struct slice value)
{
    size_t size = dense_hashed_size(walk, entry_size(member, value, true) + HASHED_MOMENT_COST);

    if (size == 0)
        return refused(w, STORE_TOO_BIG);
    if ((w->image == NULL || w->image == w->run) && !writing_make(w, rounded_up(w, size)))
        return false;
    while (w->len < size || w->len % 4 != 0) /* a step may end at the limit */
        if (!writing_lengthen(w, ((w->len > size ? w->len : size) + 7) & ~(size_t)7))
            return false;
    hashed_make(w->image, w->len, w->kind, flags & COLLECTION_ENCODING, w->seed);
    while (dense_walk_next(&walk, &member, &value))
        CHECK(hashed_append(w->image, member, value, dense_walk_moment(&walk)));
    return true;
}

/* Gives a dense collection an index. A blob stays the same one, so that a later refusal finds the changes of
 * this request in the stored image, as it does for all other changes in place. */
static bool become_hashed(struct writing *w, struct slice member, struct slice value)
{
    struct blob *copy = blob_new(dense_length(w->image));
    struct dense_walk walk;
    uint32_t indexed = 0;
    bool is_made;

    if (copy == NULL)
        return refused(w, STORE_NO_SPACE);
    dense_walk_begin(&walk, memcpy(copy->data, w->image, copy->capacity), 0);
    if ((is_made = writing_make_hashed(w, walk, copy->data[1], member, value))) {
        CHECK(hashed_index(w->image, &indexed));
        hashed_order_each(w->image);
    }
    blob_unpin(&copy);
    return is_made;
}

/* Logs a warning when a collection has used 7/8 of its maximum size, so that the operator knows it early. A
 * single value can count on three quarters of the memory. */
static void warn_if_nearly_full(struct writing *w, size_t size, size_t most)
{
    size_t memory = option_live(w->x->options, maxmemory) / 4 * 3, much;

    if (memory != 0 && memory < most)
        most = memory;
    much = most / 8 * 7;
    if (w->len < much && size >= much && w->x->worker != NULL && worker_may_log(w->x->worker))
        log_event(LOG_LEVEL_WARNING, "collection_nearly_full", "key=\"%s\" bytes=%zu limit=%zu",
                  LOG_TEXT((key_slice(&w->edit.key))), size, most);
}

/* While a collection moves, one node may have both the collection and a replica of it. That node probably has
 * as many other kept keys and replicas as this one. The check is made at each sixteenth of the memory. */
static void warn_if_too_large_for_standby(struct writing *w, size_t size)
{
    struct exec *x = w->x;
    uint64_t memory = option_live(x->options, maxmemory), step = memory / 16, hidden, needed;

    if (step == 0 || size / step == w->len / step || x->worker == NULL || x->server->standby == NULL ||
        !store_keeps(x->store, w->edit.key.db, key_slice(&w->edit.key)))
        return;
    needed = store_kept_bytes(x->store, &hidden) + size;
    if (needed > memory / 8 * 7 && worker_may_log(x->worker))
        log_event(
            LOG_LEVEL_WARNING, "collection_may_lose_replica",
            "key=\"%s\" bytes=%zu needs=%llu: when it moves, a node needs room for it and for its replica, "
            "beside the other kept keys. Raise maxmemory",
            LOG_TEXT((key_slice(&w->edit.key))), size, (unsigned long long)(needed / 7 * 8));
}

/* Collections grow by large steps. If the next step would exceed the limit, it ends at the limit. */
static size_t next_length(const struct writing *w, size_t size, size_t most)
{
    enum { HEADROOM_MIN = 64 };

    if (size <= most || w->edit.beyond != 0)
        return size;
    most &= ~(size_t)7;
    return most >= w->len + HEADROOM_MIN ? most : size;
}

bool writing_lengthen(struct writing *w, size_t size)
{
    enum store_status status;
    struct blob *grown;

    if (size == 0)
        return refused(w, STORE_TOO_BIG);
    if (collection_is_kind((uint8_t)w->kind))
        size = rounded_up(w, size);
    if (w->made != NULL) {
        if ((grown = blob_grow(w->made, size, room_ahead(w, size))) == NULL)
            return refused(w, STORE_NO_SPACE);
        w->made = grown;
        w->image = grown->data;
    } else {
        size_t most = largest(w->x) - w->edit.key.len;

        size = next_length(w, size, most);
        warn_if_nearly_full(w, size, most);
        warn_if_too_large_for_standby(w, size);
        if (size > most + w->edit.beyond)
            return refused(w, STORE_TOO_BIG);
        status = store_edit_resize(&w->edit, size, room_ahead(w, size));
        w->image = w->edit.found ? store_edit_bytes(&w->edit) : NULL;
        if (status != STORE_OK)
            return refused(w, status);
    }
    collection_lengthen(w->image, size);
    w->len = size;
    return true;
}

/* `needed` comes from COLLECTION_FULL. Afterwards, the image may have an index. */
static bool grow_dense(struct writing *w, size_t needed, struct slice member, struct slice value)
{
    if (needed == 0)
        return become_hashed(w, member, value);
    if (w->image != w->run)
        return writing_lengthen(w, needed);
    if (!writing_make_dense(w, needed))
        return false;
    memcpy(w->image, w->run, dense_length(w->run));
    return true;
}

static size_t room_of_dense(const struct writing *w)
{
    return w->image == w->run ? PACKED_MAX : w->len;
}

/* Call this after a change of a hash, set or sorted set. */
static void note_change(struct writing *w)
{
    w->changed = true;
    if (w->image == w->run)
        w->len = dense_length(w->run);
}

enum writing_set writing_put(struct writing *w, struct slice member, struct slice value, double moment)
{
    if (w->image == NULL) {
        w->len = dense_make(w->run, w->kind, 0);
        w->image = w->run;
    }
    for (;;) {
        size_t room = room_of_dense(w);
        bool is_dense = collection_is_dense(w->image);
        enum collection_set how = is_dense ? dense_set(w->image, &room, member, value, moment)
                                           : hashed_set_until(w->image, member, value, moment);

        if (how != COLLECTION_FULL) {
            if (how == COLLECTION_NEW || collection_has_values(w->kind))
                note_change(w);
            return how == COLLECTION_NEW ? WRITING_NEW : WRITING_KNOWN;
        }
        if (is_dense ? !grow_dense(w, room, member, value)
                     : !writing_lengthen(w, hashed_wants(w->image, member, value, moment)))
            return WRITING_REFUSED;
    }
}

bool writing_put_moment(struct writing *w, struct slice field, double moment)
{
    struct slice value = {NULL, 0};

    while (collection_is_dense(w->image)) {
        size_t room = room_of_dense(w);

        if (dense_set_moment(w->image, &room, field, moment) != COLLECTION_FULL) {
            note_change(w);
            return true;
        }
        if (!grow_dense(w, room, field, value))
            return false;
    }
    w->changed = true;
    do { /* repeated, because the value is inside the image, which may have moved */
        CHECK(collection_find(w->image, field, &value));
        if (hashed_set_until(w->image, field, value, moment) != COLLECTION_FULL)
            return true;
    } while (writing_lengthen(w, hashed_wants(w->image, field, value, moment)));
    return false;
}

enum writing_set writing_set(struct writing *w, struct slice member, struct slice value)
{
    if (__builtin_expect(w->timed, 0))
        return writing_set_until(w, member, value, COLLECTION_NEVER);
    STEP(w->steps, member, member, value, COLLECTION_NEVER, w->x->now);
    return writing_put(w, member, value, COLLECTION_NEVER);
}

bool writing_take_out(struct writing *w, struct slice member)
{
    if (!collection_remove(w->image, member))
        return false;
    note_change(w);
    return true;
}

bool writing_remove(struct writing *w, struct slice member)
{
    bool is_shown;

    if (w->image == NULL)
        return false;
    STEP(w->steps, no_member, member);
    is_shown = !w->timed || writing_find(w, member, NULL);
    return writing_take_out(w, member) && is_shown;
}

void writing_remove_range(struct writing *w, uint32_t first, uint32_t count)
{
    struct slice member, value;

    for (uint32_t i = first; w->steps != NULL && i < first + count; i++) {
        dense_at(w->image, i, &member, &value);
        step_no_member(w->steps, member);
    }
    dense_remove_range(w->image, first, count);
    note_change(w);
}

void writing_remove_all(struct writing *w)
{
    w->steps = NULL; /* the rest is shorter than the steps would be */
    /* a collection that was large is still reported as large */
    w->len = dense_make(w->run, w->kind, w->image != NULL ? w->image[1] : 0);
    w->image = w->run;
    w->changed = true;
}

static enum store_status put_run(struct writing *w, size_t len)
{
    return store_edit_replace(&w->edit, (struct slice){w->run, len}, ITEM_COLLECTION);
}

/* Stores the collection that has become too large for `run`. */
static enum store_status put_made(struct writing *w)
{
    struct store_value value = {.head = {w->image, w->len}, .state = ITEM_COLLECTION, .backing = w->made};

    if (edit_exists(&w->edit)) {
        value.expires = w->edit.expires;
        value.key_binary = w->edit.key_binary;
    }
    return store_edit_put(&w->edit, &value);
}

/* Returns a shorter length for a collection that was changed in place, or 0. */
static size_t could_be(struct writing *w)
{
    enum { SOON_GATHERED = 256 * 1024 };
    uint32_t count = collection_count(w->image);
    size_t shorter;

    if (!collection_is_kind((uint8_t)w->kind) || !collection_is_hashed(w->image))
        return collection_could_be(w->image, w->len);
    if (count < w->had)
        hashed_gather(w->image, w->had - count);
    if (w->len < w->had_len + w->had_len / 10 * 3 || w->len > SOON_GATHERED)
        return hashed_could_be(w->image);
    /* The request has made room for the worst case (writing_reserve()), which is often twice too much. */
    shorter = rounded_up(w, hashed_gather_all(w->image));
    return shorter + HEAP_PIECE_MIN <= w->len ? shorter : 0;
}

/* Stores a collection that was changed in place, and returns memory that it no longer needs. */
static void keep_in_place(struct writing *w)
{
    size_t shorter = could_be(w);

    if (shorter != 0) {
        collection_shorten(w->image, shorter);
        if (store_edit_resize(&w->edit, shorter, shorter) != STORE_OK) /* there is no memory to move it */
            collection_lengthen(w->image, w->len);
    }
    store_edit_changed(&w->edit);
}

/* Returns how many bytes the arguments need that are not in the collection yet, and counts them. */
static size_t bytes_to_add(const struct writing *w, const struct request *rq, uint32_t first, uint32_t *more)
{
    bool has_values = collection_has_values(w->kind);
    size_t bytes = 0;

    *more = 0;
    for (uint32_t i = first; i + has_values < rq->argc; i += 1 + has_values) {
        struct slice member = rq->argv[i + (w->kind == COLLECTION_SORTED)], value = {NULL, 0}, old;

        if (w->kind == COLLECTION_HASH)
            value = rq->argv[i + 1];
        if (writing_find(w, member, &old) && value.len <= old.len)
            continue;
        bytes += member.len + value.len + WRITING_MEMBER_COST;
        ++*more;
    }
    return bytes;
}

static void keep_for_undo(struct writing *w)
{
    if ((w->before = blob_new(w->len)) == NULL)
        w->status = STORE_NO_SPACE;
    else
        memcpy(w->before->data, w->image, w->len);
}

void writing_reserve(struct writing *w, size_t bytes, uint32_t members)
{
    size_t room, step = hashed_step(w->len);

    if (collection_is_dense(w->image)) {
        keep_for_undo(w);
        return;
    }
    room = hashed_room(w->image, members);
    if (bytes > room && w->len + bytes + w->edit.key.len <= largest(w->x))
        writing_lengthen(w, (w->len + (bytes - room > step ? bytes - room : step) + 7) & ~(size_t)7);
}

/* Makes the collection long enough for all arguments, which need at most `bytes`. If the store has no memory,
 * it refuses this, and not only the last members. */
static void make_room_ahead(struct writing *w, const struct request *rq, uint32_t first, size_t bytes)
{
    uint32_t more = rq->argc - first;

    if (w->kind == COLLECTION_LIST || bytes <= hashed_room(w->image, more))
        return;
    bytes = bytes_to_add(w, rq, first, &more);
    writing_reserve(w, bytes, more);
}

void writing_all_or_none(struct writing *w, const struct request *rq, uint32_t first)
{
    enum { EACH = 64 }; /* the highest number of extra bytes for each argument */
    size_t bytes = 0;

    uint32_t single = w->kind == COLLECTION_HASH || w->kind == COLLECTION_SORTED ? 2 : 1;

    if (w->image == NULL || w->image == w->run || rq->argc - first <= single)
        return;
    for (uint32_t i = first; i < rq->argc; i++)
        bytes += rq->argv[i].len + EACH;
    if (!collection_is_dense(w->image) && w->len + bytes + w->edit.key.len <= largest(w->x))
        make_room_ahead(w, rq, first, bytes);
    else
        keep_for_undo(w);
}

/* Restores the old image. The present one may be longer. */
static void undo(struct writing *w)
{
    size_t len = w->before->capacity;

    if (w->image == NULL)
        return;
    memcpy(w->image, w->before->data, len);
    if (w->len > len)
        collection_lengthen(w->image, w->len);
    w->changed = false;
}

enum store_status writing_close(struct writing *w)
{
    bool in_place = w->image != w->run && w->made == NULL;

    if (__builtin_expect(w->before != NULL, 0)) {
        if (w->status != STORE_OK)
            undo(w);
        blob_unpin(&w->before);
    }
    if (__builtin_expect(w->timed && w->changed, 0) && w->image != NULL) {
        writing_join(w);
        in_place = w->image != w->run && w->made == NULL;
    }
    if (w->changed && w->image != NULL) {
        if (w->image != w->run)
            collection_tidy(w->image);
        if (collection_is_gone(w->image))
            store_edit_drop(&w->edit);
        else if (in_place && !w->timed && collection_is_small(w->image))
            w->status = put_run(w, collection_pack(w->run, w->image));
        else if (in_place)
            keep_in_place(w);
        else if (w->status == STORE_OK) /* otherwise, the old value stays */
            w->status = w->made != NULL ? put_made(w) : put_run(w, w->len);
    }
    if (__builtin_expect(w->expired > 0 && w->changed, 0))
        writing_tell(w, "hexpired");
    if (__builtin_expect(w->steps != NULL, 0) && w->changed)
        (w->status == STORE_OK ? steps_explain : steps_give_up)(&w->edit);
    if (w->status != STORE_OK && w->x->session != NULL)
        protect_refused(w->x, &w->edit.key);
    store_edit_end(&w->edit);
    blob_unpin(&w->made);
    return w->status;
}

void writing_forget(struct writing *w)
{
    blob_unpin(&w->made);
    w->image = NULL;
}

void writing_clear(struct writing *w)
{
    if (w->steps != NULL)
        steps_give_up(&w->edit);
    writing_forget(w);
    writing_begin(w->x, w->kind, w->seed, w);
}

void writing_share(struct writing *w, const struct reading *r)
{
    if ((w->made = reading_blob(r)) != NULL)
        blob_pin(w->made);
    w->image = w->made != NULL ? (uint8_t *)(uintptr_t)r->image : memcpy(w->run, r->image, r->len);
    w->len = r->len;
}

void writing_become(struct writing *w, struct writing *other)
{
    writing_forget(w);
    w->status = other->status;
    w->made = other->made;
    w->len = other->len;
    if (other->image == other->run)
        memcpy(w->run, other->run, other->len);
    w->image = other->image == other->run ? w->run : other->image;
}

bool writing_value(struct writing *w, struct store_value *value)
{
    if (w->timed && w->image != NULL)
        writing_join(w);
    *value = (struct store_value){
        .head = {w->image, w->len}, .state = ITEM_COLLECTION, .sets_expiry = true, .backing = w->made};
    return w->image != NULL && !collection_is_gone(w->image);
}

enum store_status writing_store(struct writing *w, const struct key *key)
{
    struct store_value value;
    bool some = writing_value(w, &value);

    store_edit_begin(w->x->store, w->x->local, key, w->x->now, &w->edit);
    if (!some)
        store_edit_drop(&w->edit);
    else if (w->status == STORE_OK)
        w->status = store_edit_put(&w->edit, &value);
    store_edit_end(&w->edit);
    writing_forget(w);
    return w->status;
}

bool reply_collection_refused(struct exec *x, enum store_status why)
{
    if (why != STORE_TOO_BIG)
        return reply_store_refused(x, why);
    counter_add(x->counters, too_large, 1);
    if (largest(x) > x->options->max_item_size)
        return reply_error(x, "ERR the collection is full: it would be larger than %s",
                           largest(x) == STORE_COLLECTION_MAX ? "1000 MB" : "40 % of maxmemory");
    return reply_error(x, "ERR the collection is full: it would be larger than max-item-size allows");
}

void call_it(struct exec *x, const char *command)
{
    if (x->running != NULL)
        x->running = command_find(slice_of(command));
}

void reply_member_count(struct exec *x, const struct request *rq, enum collection_kind kind)
{
    struct reading r;

    if (reading_open_first(x, rq, kind, &r) == ACCESS_REFUSED)
        return;
    reply_integer(x, reading_count(&r));
    reading_close(&r);
}

void remove_members(struct exec *x, const struct request *rq, enum collection_kind kind)
{
    enum store_status status;
    int64_t removed = 0;
    struct writing w;

    load_ahead(x, rq, 2, 1);
    if (writing_open_first(x, rq, kind, &w) == ACCESS_REFUSED)
        return;
    for (uint32_t i = 2; i < rq->argc; i++)
        removed += writing_remove(&w, rq->argv[i]);
    if (kind == COLLECTION_HASH)
        delete_if_rule(x, &w.edit);
    status = writing_close(&w);
    reply_collection_count(x, status, removed);
}
