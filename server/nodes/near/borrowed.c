#include "server/nodes/near/borrowed.h"

#include <sys/random.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/pages.h"

enum {
    WAYS = 4, /* number of places where a key can be */
    PLACE_BITS = 12,
    ASK_AGAIN_US = 20 * 1000, /* pause after a refusal */
    SOON_US = 1000,           /* longer than it takes to answer some requests */
};

/* One borrowed key. It is only written under the lock. The lower bits of a ticket are the number of the
 * place, and the upper bits are a number that is never used again. */
struct place {
    _Alignas(64) _Atomic uint64_t ticket;
    _Atomic int64_t until_us[SERVING_CLOCKS], half_us; /* half_us: by SERVING_TICKS */
    /* by SERVING_TICKS: do not ask again before this time */
    int64_t ask_at_us;
    /* this node has asked for the key and has no answer yet */
    bool asked;
};

struct borrowed {
    pthread_mutex_t lock;
    uint64_t tickets, seed;
    unsigned asking;       /* places with `asked` */
    int64_t lent_until_us; /* by SERVING_TICKS: until then, another node may assume that a loan runs */
    bool closed;
    /* The keys of the places. They lie together, because each forwarded read looks at WAYS of them. The last
     * bit is cleared while the key has no loan, so that keys which change all the time cost no more than
     * others. */
    _Alignas(64) _Atomic uint64_t keys[BORROWED_MOST];
    struct place places[BORROWED_MOST];
};

/* This reserves half a megabyte. A node that borrows no keys uses only one page of it. */
struct borrowed *borrowed_new(void)
{
    struct borrowed *b = pages_reserve_struct(sizeof *b);

    _Static_assert(BORROWED_MOST == 1 << PLACE_BITS, "a ticket has its place in it");
    if (b == NULL)
        return NULL;
    b->tickets = 1;
    if (getrandom(&b->seed, sizeof b->seed, 0) != sizeof b->seed)
        b->seed = (uint64_t)(uintptr_t)b;
    pthread_mutex_init(&b->lock, NULL);
    return b;
}

void borrowed_free(struct borrowed **borrowed)
{
    struct borrowed *b = *borrowed;

    *borrowed = NULL;
    if (b == NULL)
        return;
    pthread_mutex_destroy(&b->lock);
    pages_release(b, sizeof *b);
}

uint64_t borrowed_seed(const struct borrowed *b)
{
    return b->seed;
}

/* ---- looking ---- */

static const struct place *place_of(const struct borrowed *b, uint64_t ticket)
{
    return &b->places[ticket & (BORROWED_MOST - 1)];
}

static size_t first_way(uint64_t key, unsigned most)
{
    uint32_t sets = most / WAYS;

    return sets > 0 ? (uint32_t)(key / 2) % sets * WAYS : 0; /* the last bit of all keys is 1 */
}

static bool is_over(const struct place *p)
{
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++) {
        if (serving_clock_us(c) >= atomic_load_explicit(&p->until_us[c], memory_order_acquire))
            return true;
    }
    return false;
}

bool borrowed_was_good(const struct borrowed *b, uint64_t ticket, const struct clock_sample *then)
{
    const struct place *p = place_of(b, ticket);

    if (atomic_load_explicit(&p->ticket, memory_order_acquire) != ticket)
        return false;
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++) {
        if (then->us[c] >= atomic_load_explicit(&p->until_us[c], memory_order_acquire))
            return false;
    }
    /* If the ticket has changed, the times may belong to another loan that has just begun. */
    return atomic_load_explicit(&p->ticket, memory_order_acquire) == ticket;
}

bool borrowed_is_good(const struct borrowed *b, uint64_t ticket)
{
    struct clock_sample now;

    clock_sample_now(&now);
    return borrowed_was_good(b, ticket, &now);
}

bool borrowed_ends_soon(const struct borrowed *b, uint64_t ticket)
{
    return serving_clock_us(SERVING_TICKS) >=
           atomic_load_explicit(&place_of(b, ticket)->half_us, memory_order_relaxed);
}

bool borrowed_may_have(const struct borrowed *b, uint64_t key, unsigned most)
{
    const _Atomic uint64_t *keys = &b->keys[first_way(key, most)];
    bool found = false;

    for (unsigned i = 0; i < WAYS; i++)
        found |= atomic_load_explicit(&keys[i], memory_order_relaxed) == key;
    return found;
}

uint64_t borrowed_ticket(const struct borrowed *b, uint64_t key, unsigned most,
                         const struct clock_sample *then)
{
    size_t first = first_way(key, most);

    for (size_t i = first; i < first + WAYS; i++) {
        uint64_t ticket;

        if (atomic_load_explicit(&b->keys[i], memory_order_acquire) != key)
            continue;
        ticket = atomic_load_explicit(&b->places[i].ticket, memory_order_acquire);
        /* The place may belong to another key in the meantime. */
        if (atomic_load_explicit(&b->keys[i], memory_order_acquire) == key &&
            borrowed_was_good(b, ticket, then))
            return ticket;
    }
    return 0;
}

/* ---- under the lock ---- */

/* Gives the place a new ticket, so that all replies with the old one become invalid. */
static void new_ticket(struct borrowed *b, struct place *p)
{
    uint64_t ticket = b->tickets++ << PLACE_BITS | (uint64_t)(p - b->places);

    atomic_fetch_and(&b->keys[p - b->places], ~UINT64_C(1));
    atomic_store_explicit(&p->ticket, ticket, memory_order_release);
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++)
        atomic_store_explicit(&p->until_us[c], INT64_MIN, memory_order_release);
}

static struct place *find_or_clear(struct borrowed *b, uint64_t key, unsigned most)
{
    size_t first = first_way(key, most);
    struct place *p = NULL;

    for (size_t i = first; i < first + WAYS; i++) {
        if ((atomic_load_explicit(&b->keys[i], memory_order_relaxed) | 1) == key)
            return &b->places[i];
        if (!b->places[i].asked && is_over(&b->places[i]))
            p = &b->places[i];
    }
    if (p == NULL)
        return NULL;
    new_ticket(b, p);
    p->ask_at_us = INT64_MIN;
    atomic_store_explicit(&b->keys[p - b->places], key & ~UINT64_C(1), memory_order_release);
    return p;
}

/* Returns the ticket with which to ask for a loan, or 0 if it is not time to ask. */
static uint64_t ask(struct borrowed *b, uint64_t key, unsigned most, bool *renews)
{
    struct place *p = b->closed ? NULL : find_or_clear(b, key, most);

    if (p == NULL || p->asked || serving_clock_us(SERVING_TICKS) < p->ask_at_us)
        return 0;
    *renews = !is_over(p);
    if (!*renews)
        new_ticket(b, p);
    p->asked = true;
    b->asking++;
    return atomic_load_explicit(&p->ticket, memory_order_relaxed);
}

uint64_t borrowed_ask(struct borrowed *b, uint64_t key, unsigned most, bool *renews)
{
    if (most < WAYS || key == 0)
        return 0;
    LOCKED(&b->lock);
    return ask(b, key, most < BORROWED_MOST ? most : BORROWED_MOST, renews);
}

/* Handles the answer of the other node. The copy may be used until the loan ends, by whichever clock is
 * fastest. */
static void answered(struct borrowed *b, struct place *p, const struct borrowed_answer *a)
{
    /* Use only three quarters of the time. This is safe even if the clock of this node is too slow and
     * that of the other node too fast, each by one twelfth. */
    int64_t us = a->ms * 1000 / 4 * 3, lent_until_us = serving_clock_us(SERVING_TICKS) + a->ms * 1000;

    CHECK(p->asked && b->asking > 0);
    p->asked = false;
    b->asking--;
    if (lent_until_us > b->lent_until_us)
        b->lent_until_us = lent_until_us;
    if (atomic_load_explicit(&p->ticket, memory_order_relaxed) != a->ticket)
        return; /* the other node has ended the loan before this answer arrived */
    if (a->ms == 0) {
        p->ask_at_us = serving_clock_us(SERVING_TICKS) + ASK_AGAIN_US;
        return;
    }
    if (a->renews && !a->without_gap) {
        new_ticket(b, p);
        return;
    }
    atomic_store_explicit(&p->half_us, a->sent.us[SERVING_TICKS] + us / 2, memory_order_relaxed);
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++)
        atomic_store_explicit(&p->until_us[c], a->sent.us[c] + us, memory_order_release);
    atomic_fetch_or(&b->keys[p - b->places], 1);
}

void borrowed_answered(struct borrowed *b, const struct borrowed_answer *a)
{
    LOCKED(&b->lock);

    answered(b, &b->places[a->ticket & (BORROWED_MOST - 1)], a);
}

void borrowed_return(struct borrowed *b, uint64_t ticket)
{
    struct place *p = &b->places[ticket & (BORROWED_MOST - 1)];
    LOCKED(&b->lock);

    if (atomic_load_explicit(&p->ticket, memory_order_relaxed) == ticket)
        new_ticket(b, p);
}

bool borrowed_close(struct borrowed *b)
{
    LOCKED(&b->lock);

    b->closed = true;
    return b->asking == 0 && serving_clock_us(SERVING_TICKS) >= b->lent_until_us;
}
