#include "server/nodes/near/voids.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/base/lock.h"

enum { PLACES = 4096 }; /* keys of which the changes were lost are counted by their hashes */

struct bytes {
    uint8_t *data;
    size_t len, cap;
};

struct voids {
    struct store *store;
    pthread_mutex_t lock;
    _Atomic uint64_t number, taken, settled;
    /* Changes that were not sent to any node yet. */
    struct bytes coming;
    uint64_t *hashes;
    size_t hashes_len, hashes_cap;
    unsigned alls;
    /* If memory is short, only the number of changes is noted, and all copies are deleted. `lost_told`
     * belongs to the batch. */
    bool some_lost;
    uint32_t lost[PLACES], lost_told[PLACES];
    struct voids_batch *batch; /* the one that is not settled yet, or NULL */
};

/* ---- the form of a change ---- */

struct slice voids_next_name(struct slice *names)
{
    size_t len = (size_t)number_get(names->data, 2);
    struct slice name = {names->data + 2, len};

    names->data += 2 + len;
    names->len -= 2 + len;
    return name;
}

static bool names_fit(struct slice rest, unsigned names, size_t *size)
{
    const uint8_t *begin = rest.data;

    for (unsigned i = 0; i < names; i++) {
        if (rest.len < 2 || rest.len - 2 < number_get(rest.data, 2))
            return false;
        voids_next_name(&rest);
    }
    *size = (size_t)(rest.data - begin);
    return true;
}

bool voids_next(struct slice *bytes, struct void_item *item)
{
    const uint8_t *at = bytes->data;
    size_t size = 2, names;
    struct slice rest;

    if (bytes->len < size)
        return false;
    *item = (struct void_item){.kind = at[0], .db = at[1]};
    switch (item->kind) {
    case VOID_KEY:
        rest = (struct slice){at + 1, bytes->len - 1};
        if (!key_name_cut(&rest, &item->db, &item->name))
            return false;
        size = 1 + KEY_NAME_HEAD + item->name.len;
        break;
    case VOID_GROUP:
        if (bytes->len < 5 || at[2] > GROUP_TAG)
            return false;
        item->group = at[2];
        item->names_len = (unsigned)number_get(at + 3, 2);
        if (!names_fit((struct slice){at + 5, bytes->len - 5}, item->names_len, &names))
            return false;
        item->names = (struct slice){at + 5, names};
        size = 5 + names;
        break;
    case VOID_ALL: break;
    case VOID_TIME:
        if (bytes->len < 12 || bytes->len - 12 < number_get(at + 10, 2))
            return false;
        item->expires.ms = (int64_t)number_get(at + VOID_TIME_AT, 8);
        item->name = (struct slice){at + 12, (size_t)number_get(at + 10, 2)};
        size = 12 + item->name.len;
        break;
    default: return false;
    }
    bytes->data += size;
    bytes->len -= size;
    return true;
}

/* ---- noting changes ---- */

static uint8_t *room_for(struct bytes *b, size_t size)
{
    size_t cap = b->cap > 0 ? b->cap : 4096;
    uint8_t *grown;

    while (cap - b->len < size)
        cap *= 2;
    if (cap != b->cap) {
        if ((grown = realloc(b->data, cap)) == NULL)
            return NULL;
        b->data = grown;
        b->cap = cap;
    }
    b->len += size;
    return b->data + b->len - size;
}

static uint8_t *put_name(uint8_t *to, struct slice name)
{
    to = number_put(to, name.len, 2);
    if (name.len > 0)
        memcpy(to, name.data, name.len);
    return to + name.len;
}

static bool note_hash(struct voids *v, uint64_t hash)
{
    size_t cap = v->hashes_cap > 0 ? 2 * v->hashes_cap : 256;
    uint64_t *grown;

    if (v->hashes_len == v->hashes_cap) {
        if ((grown = realloc(v->hashes, cap * sizeof *grown)) == NULL)
            return false;
        v->hashes = grown;
        v->hashes_cap = cap;
    }
    v->hashes[v->hashes_len++] = hash;
    return true;
}

/* Notes that copies of this key are no longer valid. If memory is short, this counts for all copies. */
static void note_end(void *arg, const struct key *key)
{
    struct voids *v = arg;
    uint8_t *to;
    LOCKED(&v->lock);

    atomic_fetch_add(&v->number, 1);
    if (!note_hash(v, key->hash)) {
        v->lost[key->hash % PLACES]++;
        v->some_lost = true;
    } else if ((to = room_for(&v->coming, 4 + key->len)) == NULL) {
        v->some_lost = true;
    } else {
        *to = VOID_KEY;
        key_name_put(to + 1, key->db, key_slice(key));
    }
}

/* If there is no memory for it, the copy only ends too early. */
static void note_time(void *arg, const struct key *key, instant expires)
{
    struct voids *v = arg;
    uint8_t *to;
    LOCKED(&v->lock);

    if ((to = room_for(&v->coming, 12 + key->len)) != NULL) {
        *to++ = VOID_TIME;
        *to++ = key->db;
        to = number_put(to, (uint64_t)expires.ms, 8);
        put_name(to, key_slice(key));
    }
}

void voids_note_group(struct voids *v, const struct group_drop *drop)
{
    size_t size = 5;
    uint8_t *to;

    for (unsigned i = 0; i < drop->len; i++)
        size += 2 + drop->names[i].len;
    LOCKED(&v->lock);
    atomic_fetch_add(&v->number, 1);
    v->alls++;
    if ((to = room_for(&v->coming, size)) == NULL) {
        v->some_lost = true;
    } else {
        *to++ = VOID_GROUP;
        *to++ = drop->db;
        *to++ = (uint8_t)drop->kind;
        to = number_put(to, drop->len, 2);
        for (unsigned i = 0; i < drop->len; i++)
            to = put_name(to, drop->names[i]);
    }
}

void voids_note_all(struct voids *v, uint8_t db)
{
    uint8_t *to;
    LOCKED(&v->lock);

    atomic_fetch_add(&v->number, 1);
    v->alls++;
    if ((to = room_for(&v->coming, 2)) == NULL) {
        v->some_lost = true;
    } else {
        to[0] = VOID_ALL;
        to[1] = db;
    }
}

/* ---- batches ---- */

struct voids *voids_new(struct store *store)
{
    struct voids *v = calloc(1, sizeof *v);
    struct copy_watcher watcher = {.ends = note_end, .prolonged = note_time, .arg = v};

    if (v == NULL)
        return NULL;
    v->store = store;
    pthread_mutex_init(&v->lock, NULL);
    if (!store_watch_copies(store, &watcher))
        voids_free(&v);
    return v;
}

static void batch_free(struct voids_batch *b)
{
    if (!b->lost)
        free((void *)(uintptr_t)b->bytes.data);
    free(b->hashes);
    free(b);
}

void voids_free(struct voids **voids)
{
    struct voids *v = *voids;

    *voids = NULL;
    if (v == NULL)
        return;
    if (v->batch != NULL)
        batch_free(v->batch);
    free(v->coming.data);
    free(v->hashes);
    pthread_mutex_destroy(&v->lock);
    free(v);
}

static const uint8_t all_of_them[2] = {VOID_ALL, VOID_ALL_DATABASES};

/* Moves all noted changes into a batch, which is sent to the other nodes. */
static void fill(struct voids *v, struct voids_batch *b)
{
    *b = (struct voids_batch){.last = atomic_load(&v->number),
                              .waits = 1,
                              .alls = v->alls,
                              .lost = v->some_lost,
                              .bytes = {v->coming.data, v->coming.len},
                              .hashes = v->hashes,
                              .hashes_len = v->hashes_len};
    if (v->some_lost) {
        free(v->coming.data);
        b->bytes = (struct slice){all_of_them, sizeof all_of_them};
        memcpy(v->lost_told, v->lost, sizeof v->lost);
        memset(v->lost, 0, sizeof v->lost);
    }
    v->coming = (struct bytes){0};
    v->hashes = NULL;
    v->hashes_len = v->hashes_cap = 0;
    v->alls = 0;
    v->some_lost = false;
    v->batch = b;
    atomic_store(&v->taken, b->last);
}

struct voids_batch *voids_take(struct voids *v)
{
    struct voids_batch *b = NULL;

    if (atomic_load(&v->number) == atomic_load(&v->settled))
        return NULL;
    LOCKED(&v->lock);
    /* If there is no memory for the batch, the next turn tries again. */
    if (v->batch == NULL && (v->coming.len > 0 || v->some_lost) && (b = malloc(sizeof *b)) != NULL)
        fill(v, b);
    return b;
}

void voids_hurry(struct voids *v)
{
    LOCKED(&v->lock);

    if (v->coming.len > 0 && atomic_load(&v->taken) == atomic_load(&v->number))
        atomic_fetch_add(&v->number, 1);
}

void voids_wait(struct voids *v, struct voids_batch *b)
{
    LOCKED(&v->lock);

    b->waits++;
}

/* The number rises before the keys count as settled. So if a request still finds an unsettled key, it waits
 * for a number that has been reached. */
static void settle(struct voids *v, struct voids_batch *b)
{
    atomic_store(&v->settled, b->last);
    for (size_t i = 0; i < b->hashes_len; i++)
        store_settle(v->store, b->hashes[i]);
    for (unsigned i = 0; i < b->alls; i++)
        store_settle_all(v->store);
    for (unsigned i = 0; b->lost && i < PLACES; i++) {
        for (; v->lost_told[i] > 0; v->lost_told[i]--)
            store_settle(v->store, i);
    }
    pthread_mutex_lock(&v->lock);
    v->batch = NULL;
    pthread_mutex_unlock(&v->lock);
    batch_free(b);
}

/* Notes that so many answers are not missing any more. Returns true if the batch is settled now. */
static bool answered(struct voids *v, struct voids_batch *b, unsigned answers)
{
    bool all;

    pthread_mutex_lock(&v->lock);
    CHECK(b->waits >= answers);
    b->waits -= answers;
    all = b->waits == 0 && answers > 0;
    pthread_mutex_unlock(&v->lock);
    if (all)
        settle(v, b);
    return all;
}

bool voids_answered(struct voids *v, struct voids_batch *b)
{
    return answered(v, b, 1);
}

void voids_failed(struct voids *v, struct voids_batch *b, uint64_t node)
{
    LOCKED(&v->lock);

    b->failed |= node;
}

bool voids_struck(struct voids *v, uint64_t nodes)
{
    struct voids_batch *b;
    unsigned struck = 0;

    pthread_mutex_lock(&v->lock);
    if ((b = v->batch) != NULL) {
        struck = (unsigned)__builtin_popcountll(b->failed & nodes);
        b->failed &= ~nodes;
    }
    pthread_mutex_unlock(&v->lock);
    /* If an answer is missing, the batch cannot be gone. */
    return struck > 0 && answered(v, b, struck);
}

uint64_t voids_number(struct voids *v)
{
    return atomic_load(&v->number);
}

bool voids_is_coming(const struct voids *v, uint64_t number)
{
    return atomic_load(&v->taken) < number;
}

bool voids_are_settled(const struct voids *v, uint64_t number)
{
    return atomic_load(&v->settled) >= number;
}
