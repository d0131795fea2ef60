#include "server/store/packing/plain_copies.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/filter/sketch.h"
#include "server/store/memory/hazard.h"

enum {
    COPIES_MAX = 4096,  /* values further down the ranking get few reads */
    READS_MIN = 2,      /* many values are read only once */
    DROPS_AT_ONCE = 32, /* then readers get the lock */
    HOT_PLACES = 64,
    HOT_READS = SKETCH_COUNT_MAX, /* in one round. The sketch would not count further ones anyway */
};

struct entry {
    struct plain_copy copy; /* its blob has the plain value, then the packed one */
    uint64_t key_hash, dictionary;
    uint32_t read_in; /* the round of its last read */
    uint32_t reads;   /* in that round */
    struct entry *in_bucket, *next, *prev;
};

struct plain_copies {
    pthread_mutex_t lock;
    size_t limit, bytes, len;
    _Atomic uint64_t *total;
    uint32_t round;
    struct entry *by_age; /* begins with the one whose last read is oldest */
    /* These two exist once a large value was read. */
    struct entry **buckets;
    struct sketch *reads;
    _Atomic(struct entry *) hot[HOT_PLACES]; /* read with a hazard pointer instead of the lock */
};

static size_t bytes_of(const struct blob *blob)
{
    return sizeof *blob + blob->capacity;
}

static struct slice packed_of(struct plain_copy copy)
{
    return (struct slice){copy.value.data + copy.value.len, copy.blob->capacity - copy.value.len};
}

/* ---- hot copies ---- */

static _Atomic(struct entry *) *hot_place(struct plain_copies *c, uint64_t key_hash)
{
    return &c->hot[key_hash % HOT_PLACES];
}

/* Like pin(), but finds only hot copies. */
static struct plain_copy pin_hot(struct plain_copies *c, const struct packed_value *value)
{
    _Atomic(struct entry *) *place = hot_place(c, value->key_hash);
    const struct entry *e = atomic_load(place);
    struct plain_copy copy = {0};

    if (e == NULL || !hazard_begin(e))
        return copy;
    if (atomic_load(place) == e && e->key_hash == value->key_hash && e->dictionary == value->dictionary) {
        copy = e->copy;
        blob_pin(copy.blob);
    }
    hazard_end();
    return copy;
}

static bool is_hot(struct plain_copies *c, uint64_t key_hash)
{
    _Atomic(struct entry *) *place = hot_place(c, key_hash);
    const struct entry *e = atomic_load(place);
    bool is_found;

    if (e == NULL || !hazard_begin(e))
        return false;
    is_found = atomic_load(place) == e && e->key_hash == key_hash;
    hazard_end();
    return is_found;
}

/* ---- the set, with its lock ---- */

/* Returns true if the entry was hot. */
static bool end_hot(struct plain_copies *c, const struct entry *e)
{
    if (atomic_load(hot_place(c, e->key_hash)) != e)
        return false;
    atomic_store(hot_place(c, e->key_hash), NULL);
    return true;
}

static void make_newest(struct plain_copies *c, struct entry *e)
{
    DL_DELETE(c->by_age, e);
    DL_APPEND(c->by_age, e);
}

/* The reads of a hot entry do not move it in the list, so it gets a second chance. */
static struct entry *oldest(struct plain_copies *c)
{
    while (end_hot(c, c->by_age))
        make_newest(c, c->by_age);
    return c->by_age;
}

/* Returns the link to the entry of this key, or the end of its bucket. */
static struct entry **link_to(struct plain_copies *c, uint64_t key_hash)
{
    struct entry **at = &c->buckets[key_hash % COPIES_MAX];

    while (*at != NULL && (*at)->key_hash != key_hash)
        at = &(*at)->in_bucket;
    return at;
}

static void drop(struct plain_copies *c, struct entry *e)
{
    struct entry **at = link_to(c, e->key_hash);
    size_t bytes = bytes_of(e->copy.blob);

    CHECK(*at == e && c->bytes >= bytes);
    *at = e->in_bucket;
    DL_DELETE(c->by_age, e);
    c->bytes -= bytes;
    c->len--;
    (void)end_hot(c, e);
    hazard_wait(e);
    blob_unpin(&e->copy.blob);
    atomic_fetch_sub_explicit(c->total, bytes, memory_order_relaxed);
    free(e);
}

static bool has_tables(struct plain_copies *c)
{
    if (c->buckets == NULL)
        c->buckets = calloc(COPIES_MAX, sizeof *c->buckets);
    if (c->reads == NULL)
        c->reads = sketch_new(COPIES_MAX);
    return c->buckets != NULL && c->reads != NULL;
}

/* The high bits of a key's hash choose the shard, so they are the same for all keys here. */
static uint64_t mixed(uint64_t key_hash)
{
    return key_hash * UINT64_C(0x9e3779b97f4a7c15);
}

static bool has_room(const struct plain_copies *c, size_t bytes)
{
    return c->len < COPIES_MAX && c->bytes + bytes <= c->limit;
}

/* The size of the new copy is not known yet. It probably resembles that of the newest one. */
static bool has_spare_room(const struct plain_copies *c)
{
    enum { SPARE_MIN = 128 * 1024 };

    return c->by_age == NULL || has_room(c, MAX(SPARE_MIN, bytes_of(c->by_age->prev->copy.blob)));
}

static bool deserves_copy(struct plain_copies *c, uint64_t key_hash)
{
    unsigned reads = sketch_count(c->reads, mixed(key_hash));

    return reads >= READS_MIN &&
           (has_spare_room(c) || reads > sketch_count(c->reads, mixed(oldest(c)->key_hash)));
}

/* Returns the pinned copy of this key, which may be of an older value. */
static struct plain_copy pin(struct plain_copies *c, const struct packed_value *value, bool *is_wanted)
{
    static const struct plain_copy none;
    struct entry *e;
    LOCKED(&c->lock);

    if (c->limit == 0 || !has_tables(c))
        return none;
    (void)sketch_add(c->reads, mixed(value->key_hash));
    if ((e = *link_to(c, value->key_hash)) == NULL || e->dictionary != value->dictionary) {
        *is_wanted = e != NULL || deserves_copy(c, value->key_hash);
        return none;
    }
    e->reads = e->read_in == c->round ? e->reads + 1 : 1;
    e->read_in = c->round;
    if (e->reads % HOT_READS == 0)
        atomic_store(hot_place(c, e->key_hash), e);
    make_newest(c, e);
    blob_pin(e->copy.blob);
    return e->copy;
}

static bool insert(struct plain_copies *c, struct entry *e)
{
    size_t bytes = bytes_of(e->copy.blob);
    LOCKED(&c->lock);

    if (bytes > c->limit || !has_tables(c))
        return false;
    if (*link_to(c, e->key_hash) != NULL)
        drop(c, *link_to(c, e->key_hash));
    while (!has_room(c, bytes))
        drop(c, oldest(c));
    e->read_in = c->round;
    *link_to(c, e->key_hash) = e;
    DL_APPEND(c->by_age, e);
    c->bytes += bytes;
    c->len++;
    atomic_fetch_add_explicit(c->total, bytes, memory_order_relaxed);
    return true;
}

/* Returns true if there may be more to drop. */
static bool drop_some(struct plain_copies *c)
{
    LOCKED(&c->lock);

    for (unsigned i = 0; i < DROPS_AT_ONCE; i++) {
        if (c->by_age == NULL ||
            (c->bytes <= c->limit && c->round - c->by_age->read_in <= PLAIN_COPIES_IDLE_ROUNDS))
            return false;
        drop(c, c->by_age);
    }
    return true;
}

/* ---- the interface ---- */

struct plain_copies *plain_copies_new(_Atomic uint64_t *total)
{
    struct plain_copies *c = calloc(1, sizeof *c);

    if (c == NULL)
        return NULL;
    pthread_mutex_init(&c->lock, NULL);
    c->total = total;
    return c;
}

void plain_copies_free(struct plain_copies **copies)
{
    struct plain_copies *c = *copies;

    *copies = NULL;
    if (c == NULL)
        return;
    plain_copies_round(c, 0);
    sketch_free(&c->reads);
    free(c->buckets);
    pthread_mutex_destroy(&c->lock);
    free(c);
}

struct plain_copy plain_copies_find(struct plain_copies *c, const struct packed_value *value, bool *is_wanted)
{
    struct plain_copy copy = pin_hot(c, value);

    *is_wanted = false;
    if (copy.blob == NULL)
        copy = pin(c, value, is_wanted);
    if (copy.blob == NULL || slice_equals(packed_of(copy), value->bytes))
        return copy;
    blob_unpin(&copy.blob);
    *is_wanted = true; /* the new value takes the place of the old one */
    return (struct plain_copy){0};
}

bool plain_copies_have(struct plain_copies *c, uint64_t key_hash)
{
    if (is_hot(c, key_hash))
        return true;
    LOCKED(&c->lock);
    return c->buckets != NULL && *link_to(c, key_hash) != NULL;
}

void plain_copies_share(struct plain_copies *c, const struct packed_value *value, struct plain_copy copy)
{
    struct entry *e = malloc(sizeof *e);

    if (e == NULL)
        return;
    blob_pin(copy.blob);
    *e = (struct entry){.copy = copy, .key_hash = value->key_hash, .dictionary = value->dictionary};
    if (insert(c, e))
        return;
    blob_unpin(&copy.blob);
    free(e);
}

void plain_copies_add(struct plain_copies *c, const struct packed_value *value, struct slice plain)
{
    struct blob *blob = blob_new(plain.len + value->bytes.len);

    if (blob == NULL)
        return;
    memcpy(blob->data, plain.data, plain.len);
    memcpy(blob->data + plain.len, value->bytes.data, value->bytes.len);
    plain_copies_share(c, value, (struct plain_copy){blob, {blob->data, plain.len}});
    blob_unpin(&blob);
}

void plain_copies_round(struct plain_copies *c, size_t limit)
{
    pthread_mutex_lock(&c->lock);
    c->limit = limit;
    for (unsigned i = 0; i < HOT_PLACES; i++) {
        struct entry *e = atomic_load(&c->hot[i]);

        if (e != NULL && end_hot(c, e))
            make_newest(c, e);
    }
    c->round++;
    pthread_mutex_unlock(&c->lock);
    while (drop_some(c))
        ;
}
