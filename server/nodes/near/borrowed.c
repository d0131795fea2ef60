#include "server/nodes/near/borrowed.h"

#include <sys/param.h>
#include <sys/random.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/pages.h"
#include "server/nodes/near/answers.h"
#include "server/nodes/near/heat.h"

enum {
    WAYS = 4, /* number of places where a key can be */
    PLACE_BITS = 12,
    ASK_AGAIN_US = 20 * 1000, /* pause after a refusal */
    /* For warm keys, see rule 4. */
    WARM_WAYS = 2,
    WARM_UNUSED_US = 500 * 1000,        /* pause for a key whose loan was not renewed */
    WARM_FAILED_US = 2000 * 1000,       /* for one whose loan was refused or called in */
    WARM_PAUSE_US = 2000 * 1000,        /* for all keys, after each loan that was called in */
    WARM_CREDIT_US = 2 * WARM_PAUSE_US, /* so the first two cause no pause */
    WARM_PAUSE_MAX_US = 10 * WARM_PAUSE_US,
};

/* One borrowed key. It is only written under the lock. The lower bits of a ticket are the number of the
 * place, and the upper bits are a number that is never used again. */
struct place {
    alignas(64) _Atomic uint64_t ticket;
    _Atomic int64_t until_us[SERVING_CLOCKS], half_us; /* half_us: by SERVING_TICKS */
    /* by SERVING_TICKS: do not ask again before this time, or before the second one if the key is only warm
     */
    _Atomic int64_t ask_at_us, warm_at_us;
    _Atomic bool asked;     /* this node has asked for the key and has no answer yet */
    _Atomic bool is_proven; /* a loan was renewed, and none has failed since. So no pause applies */
    bool is_warm;           /* the key was only warm when its loan began */
};

struct borrowed {
    pthread_mutex_t lock;
    uint64_t tickets;
    unsigned asking;       /* places with `asked` */
    int64_t lent_until_us; /* by SERVING_TICKS: until then, another node may assume that a loan runs */
    bool closed;
    alignas(64) uint64_t seed;
    _Atomic int64_t warm_at_us; /* by SERVING_TICKS: the end of the pause for all warm keys */
    struct answers *answers;
    struct heat_table heat;
    /* The keys of the places. They lie together, because each forwarded read looks at WAYS of them. The last
     * bit is cleared while the key has no loan, so that keys which change all the time cost no more than
     * others. */
    alignas(64) _Atomic uint64_t keys[BORROWED_MAX];
    struct place places[BORROWED_MAX];
};

/* This reserves half a megabyte. A node that forwards no reads uses only one page of it. */
struct borrowed *borrowed_new(void)
{
    struct borrowed *b = pages_reserve_struct(sizeof *b);

    static_assert(BORROWED_MAX == 1 << PLACE_BITS, "a ticket has its place in it");
    if (b == NULL)
        return NULL;
    b->tickets = 1;
    if (getrandom(&b->seed, sizeof b->seed, 0) != sizeof b->seed)
        b->seed = (uint64_t)(uintptr_t)b;
    pthread_mutex_init(&b->lock, NULL);
    if ((b->answers = answers_new(NULL)) == NULL)
        borrowed_free(&b);
    return b;
}

void borrowed_free(struct borrowed **borrowed)
{
    struct borrowed *b = *borrowed;

    *borrowed = NULL;
    if (b == NULL)
        return;
    answers_free(&b->answers);
    pthread_mutex_destroy(&b->lock);
    pages_release(b, sizeof *b);
}

uint64_t borrowed_seed(const struct borrowed *b)
{
    return b->seed;
}

struct heat_table *borrowed_heat(struct borrowed *b)
{
    return &b->heat;
}

struct answers *borrowed_answers(struct borrowed *b)
{
    return b->answers;
}

/* ---- looking ---- */

static const struct place *place_of(const struct borrowed *b, uint64_t ticket)
{
    return &b->places[ticket & (BORROWED_MAX - 1)];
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

static bool may_ask(const struct place *p, int64_t now_us)
{
    return !p->asked && now_us >= p->ask_at_us;
}

bool borrowed_ends_soon(const struct borrowed *b, uint64_t ticket)
{
    const struct place *p = place_of(b, ticket);
    int64_t now_us = serving_clock_us(SERVING_TICKS);

    return now_us >= atomic_load_explicit(&p->half_us, memory_order_relaxed) && may_ask(p, now_us);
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

enum { NO_PLACE = BORROWED_MAX };

static bool is_place_of(const struct borrowed *b, size_t i, uint64_t key)
{
    return (atomic_load_explicit(&b->keys[i], memory_order_relaxed) | 1) == key;
}

/* Returns the place of the key, or else the free place that was not used for the longest time. */
static size_t choose_place(const struct borrowed *b, uint64_t key, unsigned most, bool is_hot, int64_t now_us)
{
    size_t first = first_way(key, most), best = NO_PLACE;

    for (size_t i = first; i < first + WAYS; i++) {
        const struct place *p = &b->places[i];

        if (is_place_of(b, i, key))
            return i;
        if ((is_hot || i < first + WARM_WAYS) && !p->asked && now_us >= p->until_us[SERVING_TICKS] &&
            (best == NO_PLACE || p->warm_at_us <= b->places[best].warm_at_us))
            best = i;
    }
    return best;
}

bool borrowed_wants(const struct borrowed *b, uint64_t key, unsigned most, bool is_hot)
{
    int64_t now_us = serving_clock_us(SERVING_TICKS);
    size_t i = choose_place(b, key, most, is_hot, now_us);
    const struct place *p;

    if (i == NO_PLACE || most < WAYS)
        return false;
    if (!is_place_of(b, i, key))
        return is_hot || now_us >= b->warm_at_us;
    p = &b->places[i];
    return may_ask(p, now_us) &&
           (is_hot || p->is_proven || (now_us >= p->warm_at_us && now_us >= b->warm_at_us));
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

static void give_place(struct borrowed *b, struct place *p, uint64_t key)
{
    new_ticket(b, p);
    p->ask_at_us = INT64_MIN;
    p->is_proven = false;
    atomic_store_explicit(&b->keys[p - b->places], key & ~UINT64_C(1), memory_order_release);
}

static void note_failure(struct place *p, int64_t now_us)
{
    p->is_proven = false;
    p->warm_at_us = now_us + WARM_FAILED_US;
}

/* Returns the ticket with which to ask for a loan, or 0 if it is not time to ask. */
static uint64_t ask(struct borrowed *b, uint64_t key, unsigned most, bool is_hot, bool *renews)
{
    int64_t now_us = serving_clock_us(SERVING_TICKS);
    size_t i = choose_place(b, key, most, is_hot, now_us);
    struct place *p;

    if (b->closed || i == NO_PLACE)
        return 0;
    p = &b->places[i];
    if (!is_place_of(b, i, key))
        give_place(b, p, key);
    if (!may_ask(p, now_us))
        return 0;
    if ((*renews = !is_over(p))) {
        p->is_proven = true;
    } else {
        new_ticket(b, p);
        p->is_warm = !is_hot;
    }
    p->warm_at_us = now_us + WARM_UNUSED_US;
    p->asked = true;
    b->asking++;
    return atomic_load_explicit(&p->ticket, memory_order_relaxed);
}

uint64_t borrowed_ask(struct borrowed *b, uint64_t key, unsigned most, bool is_hot, bool *renews)
{
    if (most < WAYS || key == 0)
        return 0;
    LOCKED(&b->lock);
    return ask(b, key, most < BORROWED_MAX ? most : BORROWED_MAX, is_hot, renews);
}

/* Handles the answer of the other node. The copy may be used until the loan ends, by whichever clock is
 * fastest. */
static void answered(struct borrowed *b, struct place *p, const struct borrowed_answer *a)
{
    /* Use only three quarters of the time. This is safe even if the clock of this node is too slow and
     * that of the other node too fast, each by one twelfth. */
    int64_t us = a->ms * 1000 / 4 * 3;
    int64_t now_us = serving_clock_us(SERVING_TICKS), lent_until_us = now_us + a->ms * 1000;

    CHECK(p->asked && b->asking > 0);
    p->asked = false;
    b->asking--;
    if (lent_until_us > b->lent_until_us)
        b->lent_until_us = lent_until_us;
    if (atomic_load_explicit(&p->ticket, memory_order_relaxed) != a->ticket)
        return; /* the other node has ended the loan before this answer arrived */
    if (a->ms == 0) {
        p->ask_at_us = now_us + ASK_AGAIN_US;
        note_failure(p, now_us);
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

    answered(b, &b->places[a->ticket & (BORROWED_MAX - 1)], a);
}

void borrowed_return(struct borrowed *b, uint64_t ticket)
{
    struct place *p = &b->places[ticket & (BORROWED_MAX - 1)];
    int64_t now_us = serving_clock_us(SERVING_TICKS);
    LOCKED(&b->lock);

    if (atomic_load_explicit(&p->ticket, memory_order_relaxed) != ticket)
        return;
    new_ticket(b, p);
    note_failure(p, now_us);
    if (p->is_warm)
        b->warm_at_us =
            MIN(MAX(b->warm_at_us, now_us - WARM_CREDIT_US) + WARM_PAUSE_US, now_us + WARM_PAUSE_MAX_US);
}

bool borrowed_close(struct borrowed *b)
{
    LOCKED(&b->lock);

    b->closed = true;
    return b->asking == 0 && serving_clock_us(SERVING_TICKS) >= b->lent_until_us;
}
