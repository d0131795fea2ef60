#include "server/herd/open_misses.h"

#include <stdlib.h>

#include "server/base/lock.h"
#include "server/base/pages.h"
#include "server/herd/herd_inside.h"

enum {
    BUCKETS = 4096,
    PLACES_MAX = 32 * 1024, /* in all buckets together. Beyond that, only an empty bucket gets a place */
    TIDIED_AT_ONCE = 64,    /* buckets */
};

struct bucket {
    pthread_mutex_t lock; /* zero bytes are an unlocked mutex */
    struct miss *list;
    _Atomic unsigned len; /* most stores find an empty bucket, and need no lock */
    unsigned places;
};

struct open_misses {
    struct bucket buckets[BUCKETS];
    _Atomic unsigned places;
    unsigned tidied;
};

struct open_misses *open_misses_new(void)
{
    return pages_reserve(sizeof(struct open_misses));
}

void open_misses_free(struct open_misses **table)
{
    if (*table == NULL)
        return;
    for (unsigned i = 0; i < BUCKETS; i++)
        free((*table)->buckets[i].list);
    pages_release(*table, sizeof **table);
    *table = NULL;
}

static struct bucket *bucket_of(const struct worker *w, uint64_t key)
{
    return &w->server->herd->open_misses->buckets[key % BUCKETS];
}

/* ---- under the lock of the bucket ---- */

static struct miss *find(const struct bucket *b, uint64_t key, uint64_t client)
{
    for (unsigned i = b->len; i-- > 0;) {
        if (b->list[i].key == key && b->list[i].client == client)
            return &b->list[i];
    }
    return NULL;
}

/* The last miss takes the place. */
static void remove_at(struct bucket *b, struct miss *at)
{
    *at = b->list[--b->len];
}

static bool resize(struct open_misses *table, struct bucket *b, unsigned places)
{
    struct miss *list = NULL;

    if (places == 0)
        free(b->list);
    else if ((list = realloc(b->list, places * sizeof *list)) == NULL)
        return false;
    table->places += places - b->places;
    b->list = list;
    b->places = places;
    return true;
}

/* Prefers the client's own misses, so that a client with very many does not push out those of others. */
static struct miss *oldest_for(const struct bucket *b, uint64_t client)
{
    struct miss *found = b->list;

    for (unsigned i = 1; i < b->len; i++) {
        bool is_own = b->list[i].client == client;

        if (is_own == (found->client == client) ? is_before(b->list[i].at, found->at) : is_own)
            found = &b->list[i];
    }
    return found;
}

/* Returns the misses of this key and client, or a place whose key is 0. Returns NULL if memory is short. */
static struct miss *place_for(struct open_misses *table, struct bucket *b, const struct miss *miss)
{
    struct miss *at = find(b, miss->key, miss->client);

    if (at != NULL)
        return at;
    if (b->places == 0 && !resize(table, b, 1))
        return NULL;
    if (b->len == b->places && b->places * 2 <= OPEN_MISSES_PER_KEY && table->places < PLACES_MAX)
        (void)resize(table, b, b->places * 2);
    at = b->len < b->places ? &b->list[b->len++] : oldest_for(b, miss->client);
    at->key = 0;
    return at;
}

/* ---- the misses of one client ---- */

void open_misses_add(const struct worker *w, const struct miss *miss)
{
    struct bucket *b = bucket_of(w, miss->key);
    LOCKED(&b->lock);
    struct miss *at = place_for(w->server->herd->open_misses, b, miss);

    if (at != NULL)
        miss_add(w, at, miss);
}

void open_misses_put(const struct worker *w, const struct miss *miss)
{
    struct bucket *b = bucket_of(w, miss->key);
    LOCKED(&b->lock);
    struct miss *at = place_for(w->server->herd->open_misses, b, miss);

    if (at != NULL)
        *at = *miss;
}

bool open_misses_get(const struct worker *w, uint64_t key, uint64_t client, struct miss *found)
{
    struct bucket *b = bucket_of(w, key);
    const struct miss *at;

    if (b->len == 0)
        return false;
    LOCKED(&b->lock);
    if ((at = find(b, key, client)) != NULL)
        *found = *at;
    return at != NULL;
}

bool open_misses_take(const struct worker *w, uint64_t key, uint64_t client, struct miss *taken)
{
    struct bucket *b = bucket_of(w, key);
    LOCKED(&b->lock);
    struct miss *at = find(b, key, client);
    bool is_taken = at != NULL && miss_take(w, at, taken);

    if (at != NULL && at->key == 0)
        remove_at(b, at);
    return is_taken;
}

void open_misses_remove(const struct worker *w, uint64_t key, uint64_t client)
{
    struct bucket *b = bucket_of(w, key);
    struct miss *at;

    if (b->len == 0)
        return;
    LOCKED(&b->lock);
    if ((at = find(b, key, client)) != NULL)
        remove_at(b, at);
}

/* ---- the misses of all clients ---- */

bool open_misses_has(const struct worker *w, uint64_t key)
{
    struct bucket *b = bucket_of(w, key);

    if (b->len == 0)
        return false;
    LOCKED(&b->lock);
    for (unsigned i = b->len; i-- > 0;) {
        if (b->list[i].key == key)
            return true;
    }
    return false;
}

void open_misses_extract(const struct worker *w, uint64_t key,
                         void (*visit)(void *arg, const struct miss *miss), void *arg)
{
    struct bucket *b = bucket_of(w, key);

    if (b->len == 0)
        return;
    LOCKED(&b->lock);
    for (unsigned i = b->len; i-- > 0;) {
        if (b->list[i].key != key)
            continue;
        if (miss_is_recent(w, &b->list[i]))
            visit(arg, &b->list[i]);
        remove_at(b, &b->list[i]);
    }
}

void open_misses_tidy(struct open_misses *table, instant oldest)
{
    for (unsigned n = 0; n < TIDIED_AT_ONCE && table->places > 0; n++) {
        struct bucket *b = &table->buckets[table->tidied++ % BUCKETS];
        LOCKED(&b->lock);

        for (unsigned i = b->len; i-- > 0;) {
            if (is_before(b->list[i].at, oldest))
                remove_at(b, &b->list[i]);
        }
        if (b->len * 2 < b->places)
            (void)resize(table, b, b->len);
    }
}
