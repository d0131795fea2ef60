/* gate.c - see gate.h.
 *
 * All accesses are sequentially consistent unless they say otherwise. Each side first writes its own word,
 * and then reads that of the other side, so at least one of them notices the other. */
#include "server/base/gate.h"

#include "server/base/check.h"
#include "server/base/spin.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    SPINS = 2000,    /* about as long as another worker needs for a batch of small requests */
    TRY_SPINS = 256, /* about as long as it needs for a few small transactions */
    RETRY_SPINS = 8,
    PLACES = 1 << 15, /* of the table of claims */
    /* If no keys are claimed during so many declarations of a worker, the gate stops asking for them. They
     * have then cost about as much as it costs to begin again. */
    IDLE_DECLARATIONS = 256,
};

/* The state of the gate. Only the thread with the turn changes it. */
enum {
    CLOSED = 1,
    DECLARING = 2, /* workers that enter must declare their keys */
    CLAIMING = 4,  /* all workers inside do so, and keys may be claimed */
};

/* Where a worker is. With INSIDE, it uses any keys without a declaration. */
enum { OUTSIDE, INSIDE, INSIDE_DECLARED };

/* A declaration is one word, which is 0 if the worker uses no keys. Its lower bits are a Bloom filter of the
 * keys, and its upper bits are a number that changes with each request. */
#define ALL_KEYS ((UINT64_C(1) << 48) - 1)
#define INSISTS  (UINT64_C(1) << 48) /* the worker will not withdraw it, so claims must give way at once */
#define PRESENT  (UINT64_C(1) << 49)
#define NUMBER   (~(ALL_KEYS | INSISTS))

struct gate_slot {
    alignas(128) _Atomic uint64_t at;
    _Atomic uint64_t
        claims; /* increases when the worker begins to claim, and when it ends; so odd: it has some */
    _Atomic bool is_awaited; /* the thread with the turn sleeps until this slot changes */
    /* Only the worker itself uses these: */
    bool is_marked; /* gate_leave() has more to undo than `at` */
    bool declares;  /* it has got GATE_DECLARE */
    bool has_turn, has_closed;
    unsigned declarations, claimed_len;
    uint64_t number;      /* of its last declaration */
    uint64_t claims_seen; /* the sum of `claims` when it last looked */
    uint16_t claimed[GATE_KEYS_MAX];
    /* Each claim reads this word of all workers. It is alone in its line, so that the line only moves after
     * an ordinary request. */
    alignas(128) _Atomic uint64_t declaration;
};

struct gate {
    unsigned workers;
    _Atomic unsigned state;
    alignas(128) pthread_mutex_t turn;
    pthread_mutex_t lock; /* only for `changed` */
    pthread_cond_t changed;
    alignas(128) _Atomic uint16_t *owners; /* for each place: the worker that has claimed it + 1, or 0 */
    struct gate_slot slots[];              /* one for each worker, and one for the visitor */
};

struct gate *gate_new(unsigned workers)
{
    size_t bytes = sizeof(struct gate) + (workers + 1) * sizeof(struct gate_slot);
    struct gate *g = aligned_alloc(alignof(struct gate), bytes);

    if (g == NULL)
        return NULL;
    memset(g, 0, bytes);
    g->workers = workers;
    pthread_mutex_init(&g->turn, NULL);
    pthread_mutex_init(&g->lock, NULL);
    pthread_cond_init(&g->changed, NULL);
    if (workers > 1 && (g->owners = calloc(PLACES, sizeof *g->owners)) == NULL)
        gate_free(&g);
    return g;
}

void gate_free(struct gate **gate)
{
    struct gate *g = *gate;

    *gate = NULL;
    if (g == NULL)
        return;
    pthread_cond_destroy(&g->changed);
    pthread_mutex_destroy(&g->lock);
    pthread_mutex_destroy(&g->turn);
    free(g->owners);
    free(g);
}

/* ---- keys ---- */

static uint16_t place_of(uint64_t hash)
{
    return hash % PLACES;
}

/* Keys with the same place have the same bits. */
static uint64_t bits_of(uint64_t hash)
{
    return UINT64_C(1) << (hash & 15) | UINT64_C(1) << 16 << (hash >> 4 & 15) |
           UINT64_C(1) << 32 << (hash >> 8 & 15);
}

static uint64_t filter_of(const struct gate_keys *keys)
{
    uint64_t filter = 0;

    if (keys == NULL)
        return ALL_KEYS;
    for (unsigned i = 0; i < keys->len; i++)
        filter |= bits_of(keys->hashes[i]);
    return filter;
}

static bool declares_key(uint64_t declaration, uint64_t hash)
{
    return (bits_of(hash) & ~declaration) == 0;
}

static bool declares_some(uint64_t declaration, const struct gate_keys *keys)
{
    for (unsigned i = 0; declaration != 0 && i < keys->len; i++) {
        if (declares_key(declaration, keys->hashes[i]))
            return true;
    }
    return false;
}

static unsigned owner_of(const struct gate *g, uint64_t hash)
{
    return atomic_load(&g->owners[place_of(hash)]);
}

bool gate_is_claimed(const struct gate *g, uint64_t hash)
{
    return (atomic_load(&g->state) & CLAIMING) && owner_of(g, hash) != 0;
}

bool gate_isolates(const struct gate *g, uint64_t hash)
{
    return (atomic_load(&g->state) & CLOSED) || gate_is_claimed(g, hash);
}

void gate_expect_claim(const struct gate *g, uint64_t hash)
{
#ifdef __x86_64__ /* by default, the compiler would only fetch the line for reading */
    __asm__("prefetchw %0" : : "m"(*(const char *)&g->owners[place_of(hash)]));
#else
    __builtin_prefetch(&g->owners[place_of(hash)], 1);
#endif
}

bool gate_has_claim(const struct gate *g, unsigned worker, uint64_t hash)
{
    return g->workers == 1 || owner_of(g, hash) == worker + 1;
}

bool gate_has_turn(const struct gate *g, unsigned worker)
{
    return g->slots[worker].has_turn;
}

bool gate_allows(const struct gate *g, unsigned worker, uint64_t hash)
{
    const struct gate_slot *slot = &g->slots[worker];

    return slot->has_closed || declares_key(atomic_load(&slot->declaration), hash) ||
           gate_has_claim(g, worker, hash);
}

bool gate_keys_have(const struct gate_keys *keys, uint64_t hash)
{
    if (keys->claimed_in != NULL)
        return gate_is_claimed(keys->claimed_in, hash);
    for (unsigned i = 0; i < keys->len; i++) {
        if (keys->hashes[i] == hash)
            return true;
    }
    return false;
}

/* ---- waiting for another worker ---- */

static void __attribute__((noinline)) wake(struct gate *g)
{
    pthread_mutex_lock(&g->lock);
    pthread_cond_signal(&g->changed);
    pthread_mutex_unlock(&g->lock);
}

/* Changes a word of the caller's own slot. */
static inline void tell(struct gate *g, struct gate_slot *slot, _Atomic uint64_t *word, uint64_t value)
{
    atomic_store(word, value);
    if (atomic_load(&slot->is_awaited))
        wake(g);
}

/* A word of another worker, and the bits of it that have to change. */
struct awaited {
    struct gate_slot *slot;
    const _Atomic uint64_t *word;
    uint64_t seen, bits;
};

static bool has_changed(const struct awaited *a)
{
    return ((atomic_load(a->word) ^ a->seen) & a->bits) != 0;
}

static bool changes_soon(const struct awaited *a, unsigned *spins)
{
    for (; !has_changed(a); --*spins) {
        if (*spins == 0)
            return false;
        spin_pause();
    }
    return true;
}

/* Needs the turn, so only one thread sleeps here. */
static void await(struct gate *g, const struct awaited *a)
{
    unsigned spins = SPINS;

    if (changes_soon(a, &spins))
        return;
    pthread_mutex_lock(&g->lock);
    atomic_store(&a->slot->is_awaited, true);
    while (!has_changed(a))
        pthread_cond_wait(&g->changed, &g->lock);
    atomic_store(&a->slot->is_awaited, false);
    pthread_mutex_unlock(&g->lock);
}

/* Waits until the claims have ended that this worker has now. */
static void await_claims(struct gate *g, struct gate_slot *slot)
{
    uint64_t claims = atomic_load(&slot->claims);

    if (claims % 2 != 0)
        await(g, &(struct awaited){slot, &slot->claims, claims, UINT64_MAX});
}

/* Waits until no worker is INSIDE without a declaration, or until all others are outside. */
static void await_leaving(struct gate *g, const struct gate_slot *own, bool all)
{
    for (struct gate_slot *slot = g->slots; slot < g->slots + g->workers; slot++) {
        uint64_t at;

        while (slot != own && ((at = atomic_load(&slot->at)) == INSIDE || (all && at != OUTSIDE)))
            await(g, &(struct awaited){slot, &slot->at, at, UINT64_MAX});
    }
}

/* Pauses before the next try. Returns false if the caller should wait for the turn instead. */
static bool may_retry(const struct gate *g, unsigned *spins)
{
    if (*spins < RETRY_SPINS || atomic_load(&g->state) != (DECLARING | CLAIMING))
        return false;
    for (unsigned i = 0; i < RETRY_SPINS; i++)
        spin_pause();
    *spins -= RETRY_SPINS;
    return true;
}

/* ---- what a worker holds ---- */

static uint64_t next_claims(const struct gate_slot *slot)
{
    return atomic_load_explicit(&slot->claims, memory_order_relaxed) + 1;
}

static inline void end_claims(struct gate *g, struct gate_slot *slot)
{
    if (next_claims(slot) % 2 != 0)
        return;
    /* Pairs with each load of the place: a worker that finds it free also sees the changes of the request. */
    for (unsigned i = 0; i < slot->claimed_len; i++)
        atomic_store_explicit(&g->owners[slot->claimed[i]], 0, memory_order_release);
    slot->claimed_len = 0;
    tell(g, slot, &slot->claims, next_claims(slot));
}

static inline void announce(struct gate_slot *slot, uint64_t filter)
{
    slot->number += 2 * PRESENT;
    atomic_store(&slot->declaration, slot->number | PRESENT | filter);
}

static inline void publish(struct gate *g, struct gate_slot *slot, uint64_t filter)
{
    slot->is_marked = true;
    announce(slot, filter);
    if (atomic_load(&slot->is_awaited))
        wake(g);
}

static inline void withdraw(struct gate *g, struct gate_slot *slot)
{
    if (atomic_load_explicit(&slot->declaration, memory_order_relaxed) != 0)
        tell(g, slot, &slot->declaration, 0);
}

static void step_out(struct gate *g, struct gate_slot *slot)
{
    end_claims(g, slot);
    withdraw(g, slot);
    tell(g, slot, &slot->at, OUTSIDE);
}

static void take_turn(struct gate *g, struct gate_slot *slot)
{
    CHECK(!slot->has_turn);
    if (g->workers > 1)
        step_out(g, slot);
    pthread_mutex_lock(&g->turn);
    slot->has_turn = true;
}

static void end_turn(struct gate *g, struct gate_slot *slot)
{
    slot->has_turn = false;
    pthread_mutex_unlock(&g->turn);
}

/* ---- declarations ---- */

static bool has_claims(const struct gate *g)
{
    for (unsigned i = 0; i < g->workers; i++) {
        if (atomic_load(&g->slots[i].claims) % 2 != 0)
            return true;
    }
    return false;
}

static inline bool some_are_claimed(const struct gate *g, const struct gate_keys *keys)
{
    if (keys == NULL)
        return has_claims(g);
    for (unsigned i = 0; i < keys->len; i++) {
        if (owner_of(g, keys->hashes[i]) != 0)
            return true;
    }
    return false;
}

/* Needs the turn. Enters the gate with a declaration, and waits for the claims that were there before. */
static void declare_with_turn(struct gate *g, struct gate_slot *slot, const struct gate_keys *keys)
{
    if (!slot->declares && !(atomic_load(&g->state) & DECLARING)) {
        atomic_store(&slot->at, INSIDE);
        return;
    }
    publish(g, slot, filter_of(keys) | INSISTS);
    atomic_store(&slot->at, INSIDE_DECLARED);
    for (unsigned i = 0; i < g->workers && some_are_claimed(g, keys); i++)
        await_claims(g, &g->slots[i]);
}

/* Stops asking for declarations if no keys were claimed since this worker last looked. Its declaration of all
 * keys holds up new claims until they can see the new state. */
static void __attribute__((noinline)) stop_if_idle(struct gate *g, struct gate_slot *slot)
{
    uint64_t before = slot->claims_seen;

    slot->claims_seen = 0;
    for (unsigned i = 0; i < g->workers; i++)
        slot->claims_seen += atomic_load(&g->slots[i].claims);
    if (slot->claims_seen != before || pthread_mutex_trylock(&g->turn) != 0)
        return;
    publish(g, slot, ALL_KEYS);
    if (!has_claims(g))
        atomic_store(&g->state, 0);
    pthread_mutex_unlock(&g->turn);
}

/* Returns true if the next declaration needs nothing but to be published. */
static inline bool is_routine(const struct gate_slot *slot)
{
    return next_claims(slot) % 2 != 0 && (slot->declarations + 1) % IDLE_DECLARATIONS != 0;
}

static bool __attribute__((noinline))
declare_list(struct gate *g, unsigned worker, unsigned len, uint64_t hash)
{
    struct gate_keys keys;

    gate_keys_begin(&keys);
    keys.hashes[0] = hash;
    keys.len = len;
    return gate_declare_now(g, worker, &keys);
}

bool gate_declare_one_now(struct gate *g, unsigned worker, uint64_t hash)
{
    struct gate_slot *slot = &g->slots[worker];

    if (is_routine(slot)) {
        slot->declarations++;
        announce(slot, bits_of(hash));
        if (owner_of(g, hash) == 0 && !atomic_load(&slot->is_awaited))
            return true;
    }
    return declare_list(g, worker, 1, hash);
}

void gate_declare_none(struct gate *g, unsigned worker)
{
    struct gate_slot *slot = &g->slots[worker];

    if (is_routine(slot) && atomic_load_explicit(&slot->declaration, memory_order_relaxed) == 0)
        slot->declarations++;
    else
        (void)declare_list(g, worker, 0, 0);
}

bool gate_declare_now(struct gate *g, unsigned worker, const struct gate_keys *keys)
{
    struct gate_slot *slot = &g->slots[worker];
    uint64_t filter = filter_of(keys);
    unsigned spins = TRY_SPINS;

    end_claims(g, slot);
    if (++slot->declarations % IDLE_DECLARATIONS == 0)
        stop_if_idle(g, slot);
    if (filter == 0) {
        withdraw(g, slot);
        return true;
    }
    do {
        publish(g, slot, filter);
        if (!some_are_claimed(g, keys))
            return true;
        withdraw(g, slot);
    } while (may_retry(g, &spins));
    return false;
}

void gate_declare(struct gate *g, unsigned worker, const struct gate_keys *keys)
{
    struct gate_slot *slot = &g->slots[worker];

    take_turn(g, slot);
    declare_with_turn(g, slot, keys);
    end_turn(g, slot);
}

/* The number stays, because a worker that waits for one of the other keys must go on waiting. */
bool gate_declare_too(struct gate *g, unsigned worker, uint64_t hash)
{
    struct gate_slot *slot = &g->slots[worker];
    uint64_t before = atomic_load_explicit(&slot->declaration, memory_order_relaxed);
    unsigned owner;

    if (before == 0)
        publish(g, slot, bits_of(hash));
    else
        atomic_store(&slot->declaration, before | bits_of(hash));
    owner = owner_of(g, hash);
    return owner == 0 || owner == worker + 1;
}

/* ---- entering ---- */

static enum gate_way __attribute__((noinline))
pass_slowly(struct gate *g, struct gate_slot *slot, unsigned state)
{
    if (state & CLOSED) {
        tell(g, slot, &slot->at, OUTSIDE);
        return GATE_CLOSED;
    }
    slot->declares = slot->is_marked = true;
    tell(g, slot, &slot->at, INSIDE_DECLARED);
    return GATE_DECLARE;
}

enum gate_way gate_pass(struct gate *g, unsigned worker)
{
    unsigned state;

    if (g->workers == 1)
        return GATE_FREE;
    atomic_store(&g->slots[worker].at, INSIDE);
    state = atomic_load(&g->state);
    return state == 0 ? GATE_FREE : pass_slowly(g, &g->slots[worker], state);
}

enum gate_way gate_wait(struct gate *g, unsigned worker)
{
    enum gate_way way;

    pthread_mutex_lock(&g->turn);
    way = gate_pass(g, worker);
    pthread_mutex_unlock(&g->turn);
    return way;
}

static bool is_free(struct gate *g, gate_concerned *is_concerned, void *arg)
{
    struct gate_keys claimed;

    gate_keys_begin(&claimed);
    claimed.claimed_in = g;
    return !has_claims(g) || (is_concerned != NULL && !is_concerned(arg, &claimed));
}

/* The worker declares all keys in any case, because it cannot list them. So new claims wait for it. */
bool gate_enter_if(struct gate *g, unsigned worker, gate_concerned *is_concerned, void *arg)
{
    struct gate_slot *slot = &g->slots[worker];
    enum gate_way way = gate_pass(g, worker);
    unsigned spins = TRY_SPINS;

    if (way == GATE_FREE)
        return false;
    slot->declares = false;
    while (way == GATE_DECLARE) {
        publish(g, slot, ALL_KEYS);
        if (is_free(g, is_concerned, arg))
            return false;
        withdraw(g, slot);
        if (!may_retry(g, &spins))
            break;
    }
    gate_declare(g, worker, NULL);
    return true;
}

bool gate_enter(struct gate *g, unsigned worker)
{
    return gate_enter_if(g, worker, NULL, NULL);
}

static void __attribute__((noinline)) leave_slowly(struct gate *g, struct gate_slot *slot)
{
    CHECK(!slot->has_turn);
    slot->declares = slot->is_marked = false;
    step_out(g, slot);
}

void gate_leave(struct gate *g, unsigned worker)
{
    if (g->workers == 1)
        return;
    if (g->slots[worker].is_marked)
        leave_slowly(g, &g->slots[worker]);
    else
        tell(g, &g->slots[worker], &g->slots[worker].at, OUTSIDE);
}

/* ---- claims ---- */

static void begin_claims(struct gate_slot *slot)
{
    slot->is_marked = true;
    atomic_store(&slot->claims, next_claims(slot));
}

/* Returns the other worker that has claimed this key, or NULL if the caller has it now. */
static struct gate_slot *claim(struct gate *g, struct gate_slot *slot, uint64_t hash)
{
    uint16_t owner = 0, me = (uint16_t)(slot - g->slots + 1);

    if (!atomic_compare_exchange_strong(&g->owners[place_of(hash)], &owner, me))
        return owner == me ? NULL : &g->slots[owner - 1];
    slot->claimed[slot->claimed_len++] = place_of(hash);
    return NULL;
}

/* Waits for the ordinary requests that use claimed keys. Later ones notice the claims, so it is enough that
 * each worker begins another request. `spins` is NULL if the caller has the turn. */
static bool outlast_declarations(struct gate *g, const struct gate_slot *own, const struct gate_keys *keys,
                                 unsigned *spins)
{
    for (struct gate_slot *slot = g->slots; slot <= g->slots + g->workers; slot++) {
        struct awaited a = {slot, &slot->declaration, atomic_load(&slot->declaration), NUMBER};

        if (slot == own || !declares_some(a.seen, keys))
            continue;
        if (spins == NULL)
            await(g, &a);
        else if ((a.seen & INSISTS) || !changes_soon(&a, spins))
            return false;
    }
    return true;
}

static bool try_to_claim(struct gate *g, struct gate_slot *slot, const struct gate_keys *keys)
{
    unsigned spins = TRY_SPINS;

    end_claims(g, slot);
    withdraw(g, slot);
    if (atomic_load(&g->state) != (DECLARING | CLAIMING))
        return false;
    do {
        unsigned i = 0;

        begin_claims(slot);
        while (i < keys->len && claim(g, slot, keys->hashes[i]) == NULL)
            i++;
        if (i == keys->len && outlast_declarations(g, slot, keys, &spins) &&
            (atomic_load(&g->state) & CLAIMING))
            return true;
        end_claims(g, slot);
    } while (may_retry(g, &spins));
    return false;
}

/* The declaration makes other claims of these keys give way. */
static void claim_with_turn(struct gate *g, struct gate_slot *slot, const struct gate_keys *keys)
{
    if (!(atomic_load(&g->state) & CLAIMING)) {
        atomic_store(&g->state, DECLARING);
        await_leaving(g, slot, false);
        atomic_store(&g->state, DECLARING | CLAIMING);
    }
    atomic_store(&slot->at, INSIDE_DECLARED);
    publish(g, slot, filter_of(keys) | INSISTS);
    begin_claims(slot);
    for (unsigned i = 0; i < keys->len; i++) {
        for (struct gate_slot *owner; (owner = claim(g, slot, keys->hashes[i])) != NULL;)
            await_claims(g, owner);
    }
    (void)outlast_declarations(g, slot, keys, NULL);
    withdraw(g, slot);
}

/* A worker that does not declare needs the turn, to get all keys back in gate_open(). */
bool gate_claim_now(struct gate *g, unsigned worker, const struct gate_keys *keys)
{
    return g->slots[worker].declares && try_to_claim(g, &g->slots[worker], keys);
}

/* ---- closing ---- */

static void keep_out(struct gate *g, struct gate_slot *slot)
{
    slot->has_closed = true;
    atomic_fetch_or(&g->state, CLOSED);
}

static bool others_are_outside(const struct gate *g, unsigned worker)
{
    for (unsigned i = 0; i < g->workers; i++) {
        if (i != worker && atomic_load(&g->slots[i].at) != OUTSIDE)
            return false;
    }
    return true;
}

void gate_close_rest(struct gate *g, unsigned worker)
{
    CHECK(g->slots[worker].has_turn);
    if (g->workers == 1)
        return;
    keep_out(g, &g->slots[worker]);
    await_leaving(g, &g->slots[worker], true);
}

void gate_close(struct gate *g, unsigned worker)
{
    take_turn(g, &g->slots[worker]);
    gate_close_rest(g, worker);
}

void gate_close_for(struct gate *g, unsigned worker, const struct gate_keys *keys)
{
    take_turn(g, &g->slots[worker]);
    if (g->workers > 1)
        claim_with_turn(g, &g->slots[worker], keys);
}

static bool try_to_close(struct gate *g, unsigned worker)
{
    keep_out(g, &g->slots[worker]);
    if (others_are_outside(g, worker))
        return true;
    g->slots[worker].has_closed = false;
    atomic_fetch_and(&g->state, ~(unsigned)CLOSED);
    return false;
}

bool gate_close_now(struct gate *g, unsigned worker, const struct gate_keys *keys)
{
    struct gate_slot *slot = &g->slots[worker];

    if ((keys == NULL && !others_are_outside(g, worker)) || pthread_mutex_trylock(&g->turn) != 0)
        return false;
    slot->has_turn = true;
    if (g->workers == 1 || (keys == NULL ? try_to_close(g, worker) : try_to_claim(g, slot, keys)))
        return true;
    end_turn(g, slot);
    return false;
}

void gate_open(struct gate *g, unsigned worker)
{
    struct gate_slot *slot = &g->slots[worker];

    if (!slot->has_turn)
        return;
    if (g->workers > 1 && (slot->has_closed || !slot->declares)) {
        end_claims(g, slot);
        declare_with_turn(g, slot, NULL);
    }
    if (slot->has_closed) {
        slot->has_closed = false;
        atomic_fetch_and(&g->state, ~(unsigned)CLOSED);
    }
    end_turn(g, slot);
}

/* ---- visitors ---- */

static struct gate_slot *visitor_of(struct gate *g)
{
    return &g->slots[g->workers];
}

void gate_visit(struct gate *g)
{
    pthread_mutex_lock(&g->turn);
    declare_with_turn(g, visitor_of(g), NULL);
}

/* musl lacks pthread_mutex_clocklock(). */
#ifndef __GLIBC__
enum { VISIT_CLOCK = CLOCK_REALTIME };
#define LOCK_UNTIL(lock, until) pthread_mutex_timedlock(lock, until)
#else
enum { VISIT_CLOCK = CLOCK_MONOTONIC };
#define LOCK_UNTIL(lock, until) pthread_mutex_clocklock(lock, VISIT_CLOCK, until)
#endif

/* Claims without the turn do not last long, because scripts that may loop have the turn. */
bool gate_visit_soon(struct gate *g)
{
    enum { MAX_WAIT_NS = 5 * 1000 * 1000 };
    struct timespec until;

    clock_gettime(VISIT_CLOCK, &until);
    until.tv_nsec += MAX_WAIT_NS;
    until.tv_sec += until.tv_nsec / 1000000000;
    until.tv_nsec %= 1000000000;
    if (LOCK_UNTIL(&g->turn, &until) != 0)
        return false;
    declare_with_turn(g, visitor_of(g), NULL);
    return true;
}

void gate_depart(struct gate *g)
{
    withdraw(g, visitor_of(g));
    pthread_mutex_unlock(&g->turn);
}
