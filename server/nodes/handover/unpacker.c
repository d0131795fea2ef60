#include "server/nodes/handover/unpacker.h"

#include <pthread.h>
#include <stdlib.h>

enum { LARGE = 256 * 1024, ENOUGH = 64 << 20 };

struct unpacker {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    pthread_t thread;
    bool runs, ends;
    struct unpacked *waiting, **last, *ready;
    _Atomic size_t bytes; /* size of all wire items that are waiting or finished */
};

struct unpacker *unpacker_new(void)
{
    struct unpacker *u = calloc(1, sizeof *u);

    if (u == NULL)
        return NULL;
    pthread_mutex_init(&u->lock, NULL);
    pthread_cond_init(&u->changed, NULL);
    u->last = &u->waiting;
    return u;
}

void unpacked_free(struct unpacked **unpacked)
{
    struct unpacked *p = *unpacked;

    *unpacked = NULL;
    blob_unpin(&p->wire_item.built);
    blob_unpin(&p->wire_item.received);
    free(p);
}

static void free_all(struct unpacked *first)
{
    while (first != NULL) {
        struct unpacked *next = first->next;

        unpacked_free(&first);
        first = next;
    }
}

void unpacker_free(struct unpacker **unpacker)
{
    struct unpacker *u = *unpacker;

    *unpacker = NULL;
    if (u == NULL)
        return;
    pthread_mutex_lock(&u->lock);
    u->ends = true;
    pthread_cond_signal(&u->changed);
    pthread_mutex_unlock(&u->lock);
    if (u->runs)
        pthread_join(u->thread, NULL);
    free_all(u->waiting);
    free_all(u->ready);
    pthread_cond_destroy(&u->changed);
    pthread_mutex_destroy(&u->lock);
    free(u);
}

/* The thread that builds large collections, so that no worker has to. */
static void *run(void *arg)
{
    struct unpacker *u = arg;

    pthread_mutex_lock(&u->lock);
    while (!u->ends) {
        struct unpacked *p = u->waiting;

        if (p == NULL) {
            pthread_cond_wait(&u->changed, &u->lock);
            continue;
        }
        if ((u->waiting = p->next) == NULL)
            u->last = &u->waiting;
        pthread_mutex_unlock(&u->lock);
        p->status = wire_item_build(&p->wire_item, p->now);
        pthread_mutex_lock(&u->lock);
        p->next = u->ready;
        u->ready = p;
    }
    pthread_mutex_unlock(&u->lock);
    return NULL;
}

/* Returns false if memory is short. */
static bool keep_bytes(struct unpacked *p, const struct wire_item *wire_item)
{
    struct slice bytes;
    struct blob *copy;

    if (wire_item->received != NULL) {
        blob_pin(wire_item->received);
        blob_set_moving(wire_item->received, true);
        p->wire_item = *wire_item;
        return true;
    }
    if ((copy = blob_new(p->size)) == NULL)
        return false;
    blob_set_moving(copy, true);
    wire_item_put(copy->data, wire_item);
    bytes = (struct slice){copy->data, p->size};
    wire_item_take(&bytes, &p->wire_item);
    p->wire_item.trip = wire_item->trip;
    p->wire_item.is_spendable = true;
    p->wire_item.received = copy;
    return true;
}

bool unpacker_take(struct unpacker *u, const struct wire_item *wire_item, instant now, uint64_t id,
                   uint64_t settled)
{
    size_t size = wire_item_size(wire_item);
    struct unpacked *p;

    if (!state_is_collection(wire_item->state) || wire_item->value.len < LARGE)
        return false;
    if (!u->runs && !(u->runs = pthread_create(&u->thread, NULL, run, u) == 0))
        return false;
    if ((p = malloc(sizeof *p)) == NULL)
        return false;
    *p = (struct unpacked){.id = id, .settled = settled, .now = now, .size = size};
    if (!keep_bytes(p, wire_item)) {
        free(p);
        return false;
    }
    atomic_fetch_add_explicit(&u->bytes, size, memory_order_relaxed);
    pthread_mutex_lock(&u->lock);
    *u->last = p;
    u->last = &p->next;
    pthread_cond_signal(&u->changed);
    pthread_mutex_unlock(&u->lock);
    return true;
}

struct unpacked *unpacker_next(struct unpacker *u)
{
    struct unpacked *p;

    if (!unpacker_has_some(u))
        return NULL;
    pthread_mutex_lock(&u->lock);
    if ((p = u->ready) != NULL)
        u->ready = p->next;
    pthread_mutex_unlock(&u->lock);
    return p;
}

void unpacker_stored(struct unpacker *u, const struct unpacked *p)
{
    atomic_fetch_sub_explicit(&u->bytes, p->size, memory_order_release);
}

size_t unpacker_bytes(const struct unpacker *u)
{
    return atomic_load_explicit(&u->bytes, memory_order_acquire);
}

bool unpacker_has_some(const struct unpacker *u)
{
    return unpacker_bytes(u) > 0;
}

bool unpacker_is_busy(const struct unpacker *u)
{
    return unpacker_bytes(u) >= ENOUGH;
}
