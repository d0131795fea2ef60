#include "server/base/gate.h"

#include "server/base/spin.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

enum { SPINS = 2000 }; /* about as long as another worker needs for a batch of small requests */

/* The state of a worker. Each time the gate is closed for some keys, this closing gets a number from
 * FIRST_CLOSING on. If `at` contains such a number, the worker is inside, and its batch does not use the keys
 * of that closing. */
enum { OUTSIDE, INSIDE, FIRST_CLOSING };

struct gate_slot {
    _Alignas(64) _Atomic uint32_t at;
};

struct gate {
    unsigned workers;
    pthread_mutex_t turn; /* locked by the thread that has closed the gate, or is about to close it */
    pthread_mutex_t lock;
    pthread_cond_t left;
    _Alignas(64) _Atomic bool closed;
    _Atomic uint32_t closing; /* number of the current closing; 0: no worker may pass */
    uint32_t last_closing;
    /* The keys for which the gate is closed. Other workers may read them while they are being written;
     * may_pass() then notices that `closing` has changed, and ignores them. */
    _Atomic unsigned keys_len;
    _Atomic uint64_t keys[GATE_KEYS_MAX];
    struct gate_slot slots[];
};

struct gate *gate_new(unsigned workers)
{
    struct gate *g = aligned_alloc(64, sizeof *g + workers * sizeof *g->slots);

    if (g == NULL)
        return NULL;
    g->workers = workers;
    pthread_mutex_init(&g->turn, NULL);
    pthread_mutex_init(&g->lock, NULL);
    pthread_cond_init(&g->left, NULL);
    atomic_init(&g->closed, false);
    atomic_init(&g->closing, 0);
    atomic_init(&g->keys_len, 0);
    g->last_closing = FIRST_CLOSING;
    for (unsigned i = 0; i < workers; i++)
        atomic_init(&g->slots[i].at, OUTSIDE);
    return g;
}

void gate_free(struct gate **gate)
{
    struct gate *g = *gate;

    *gate = NULL;
    if (g == NULL)
        return;
    pthread_cond_destroy(&g->left);
    pthread_mutex_destroy(&g->lock);
    pthread_mutex_destroy(&g->turn);
    free(g);
}

/* The gate is closed, but the worker has already marked itself as inside. Returns true if it may stay,
 * because its batch does not use the keys for which the gate is closed. These keys are only valid if
 * `closing` has the same number before and after they were read. */
static bool may_pass(struct gate *g, struct gate_slot *slot, gate_concerned *is_concerned, void *arg)
{
    uint32_t closing = atomic_load(&g->closing);
    struct gate_keys keys = {.len = atomic_load(&g->keys_len)};

    if (closing == 0 || is_concerned == NULL)
        return false;
    for (unsigned i = 0; i < keys.len; i++)
        keys.hashes[i] = atomic_load(&g->keys[i]);
    if (atomic_load(&g->closing) != closing || is_concerned(arg, &keys))
        return false;
    atomic_store(&slot->at, closing);
    return atomic_load(&g->closing) == closing;
}

/* The accesses here and where the gate is closed are sequentially consistent. Each side writes its own flag
 * and then reads the flag of the other side, so at least one of them notices the other. */
bool gate_pass(struct gate *g, unsigned worker, gate_concerned *is_concerned, void *arg)
{
    if (g->workers == 1)
        return true;
    atomic_store(&g->slots[worker].at, INSIDE);
    if (!atomic_load(&g->closed) || may_pass(g, &g->slots[worker], is_concerned, arg))
        return true;
    gate_leave(g, worker);
    return false;
}

void gate_wait(struct gate *g, unsigned worker, gate_concerned *is_concerned, void *arg)
{
    do {
        pthread_mutex_lock(&g->turn);
        pthread_mutex_unlock(&g->turn);
    } while (!gate_pass(g, worker, is_concerned, arg));
}

bool gate_enter_if(struct gate *g, unsigned worker, gate_concerned *is_concerned, void *arg)
{
    if (gate_pass(g, worker, is_concerned, arg))
        return false;
    gate_wait(g, worker, is_concerned, arg);
    return true;
}

bool gate_enter(struct gate *g, unsigned worker)
{
    return gate_enter_if(g, worker, NULL, NULL);
}

void gate_leave(struct gate *g, unsigned worker)
{
    if (g->workers == 1)
        return;
    atomic_store(&g->slots[worker].at, OUTSIDE);
    if (atomic_load(&g->closed)) {
        pthread_mutex_lock(&g->lock);
        pthread_cond_signal(&g->left);
        pthread_mutex_unlock(&g->lock);
    }
}

static bool is_out_of_the_way(const struct gate_slot *slot, uint32_t closing)
{
    uint32_t at = atomic_load(&slot->at);

    return at == OUTSIDE || (closing != 0 && at == closing);
}

static void wait_until_outside(struct gate *g, const struct gate_slot *slot, uint32_t closing)
{
    for (unsigned spins = 0; spins < SPINS; spins++) {
        if (is_out_of_the_way(slot, closing))
            return;
        spin_pause();
    }
    pthread_mutex_lock(&g->lock);
    while (!is_out_of_the_way(slot, closing))
        pthread_cond_wait(&g->left, &g->lock);
    pthread_mutex_unlock(&g->lock);
}

static void wait_for_all(struct gate *g, uint32_t closing)
{
    for (unsigned i = 0; i < g->workers; i++)
        wait_until_outside(g, &g->slots[i], closing);
}

/* From now on, no other worker can enter, or only one that uses none of these keys. Returns the number of
 * this closing. */
static uint32_t keep_out(struct gate *g, const struct gate_keys *keys)
{
    if (keys != NULL) {
        if (++g->last_closing < FIRST_CLOSING)
            g->last_closing = FIRST_CLOSING;
        atomic_store(&g->keys_len, keys->len);
        for (unsigned i = 0; i < keys->len; i++)
            atomic_store(&g->keys[i], keys->hashes[i]);
        atomic_store(&g->closing, g->last_closing);
    }
    atomic_store(&g->closed, true);
    return keys != NULL ? g->last_closing : 0;
}

void gate_close_for(struct gate *g, unsigned worker, const struct gate_keys *keys)
{
    gate_leave(g, worker);
    pthread_mutex_lock(&g->turn);
    if (g->workers > 1)
        wait_for_all(g, keep_out(g, keys));
}

void gate_close(struct gate *g, unsigned worker)
{
    gate_close_for(g, worker, NULL);
}

bool gate_close_now(struct gate *g, unsigned worker, const struct gate_keys *keys)
{
    uint32_t closing;

    for (unsigned i = 0; i < g->workers; i++) {
        if (i != worker && atomic_load_explicit(&g->slots[i].at, memory_order_relaxed) != OUTSIDE)
            return false;
    }
    if (pthread_mutex_trylock(&g->turn) != 0)
        return false;
    if (g->workers == 1)
        return true;
    atomic_store(&g->slots[worker].at, OUTSIDE);
    closing = keep_out(g, keys);
    for (unsigned i = 0; i < g->workers; i++) {
        if (!is_out_of_the_way(&g->slots[i], closing)) {
            gate_open(g, worker);
            return false;
        }
    }
    return true;
}

void gate_close_rest(struct gate *g)
{
    if (g->workers == 1)
        return;
    atomic_store(&g->closing, 0);
    wait_for_all(g, 0);
}

void gate_open(struct gate *g, unsigned worker)
{
    if (g->workers > 1) {
        atomic_store(&g->slots[worker].at, INSIDE);
        atomic_store(&g->closing, 0);
        atomic_store(&g->closed, false);
    }
    pthread_mutex_unlock(&g->turn);
}

void gate_visit(struct gate *g)
{
    pthread_mutex_lock(&g->turn);
}

/* The ThreadSanitizer of gcc 12 does not recognise pthread_mutex_clocklock() as a lock. musl lacks it. */
#if defined(CORRAL_SANITIZED) || !defined(__GLIBC__)
enum { VISIT_CLOCK = CLOCK_REALTIME };
#define LOCK_UNTIL(lock, until) pthread_mutex_timedlock(lock, until)
#else
enum { VISIT_CLOCK = CLOCK_MONOTONIC };
#define LOCK_UNTIL(lock, until) pthread_mutex_clocklock(lock, VISIT_CLOCK, until)
#endif

bool gate_visit_soon(struct gate *g)
{
    enum { PATIENCE_NS = 5 * 1000 * 1000 };
    struct timespec until;

    clock_gettime(VISIT_CLOCK, &until);
    until.tv_nsec += PATIENCE_NS;
    until.tv_sec += until.tv_nsec / 1000000000;
    until.tv_nsec %= 1000000000;
    return LOCK_UNTIL(&g->turn, &until) == 0;
}

void gate_depart(struct gate *g)
{
    pthread_mutex_unlock(&g->turn);
}
