#include "server/herd/lease.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/random.h>

#include "server/base/check.h"
#include "server/base/hash/splitmix.h"

enum lease_state lease_state(const struct store_edit *e)
{
    if ((!e->found && !e->graced) || e->state == ITEM_PENDING) /* store_edit_note() */
        return LEASE_ABSENT;
    if (e->state & ITEM_PENDING)
        return LEASE_PENDING;
    if (e->state & (ITEM_NEGATIVE | ITEM_FILTER | ITEM_COLLECTION))
        return e->found ? LEASE_NEGATIVE : LEASE_ABSENT;
    return e->graced || (e->state & ITEM_STALE) ? LEASE_STALE : LEASE_LIVE;
}

instant lease_end(const struct store_edit *e)
{
    return after(e->herd.granted, (span){e->herd.length_ms});
}

bool lease_is_out(const struct store_edit *e)
{
    return e->herd.token != 0 && is_before(store_edit_steady(e), lease_end(e));
}

uint32_t lease_took(const struct store_edit *e)
{
    int64_t ms = since(store_edit_steady(e), e->herd.granted).ms;

    return ms > 0 ? (uint32_t)ms : 1;
}

/* ---- tokens ---- */

static _Atomic uint64_t tokens_seed;
static pthread_once_t seeded = PTHREAD_ONCE_INIT;

static void seed_tokens(void)
{
    uint64_t seed = 0;

    if (getrandom(&seed, sizeof seed, GRND_NONBLOCK) != sizeof seed)
        seed = splitmix((uint64_t)clock_now_us());
    atomic_store_explicit(&tokens_seed, seed, memory_order_relaxed);
}

uint64_t lease_new_token(void)
{
    enum { RANDOM_BITS = 48 };
    uint64_t token;

    pthread_once(&seeded, seed_tokens);
    do {
        token =
            splitmix(atomic_fetch_add_explicit(&tokens_seed, 1, memory_order_relaxed)) >> (64 - RANDOM_BITS);
    } while (token < 2);
    return token;
}

/* ---- transitions ---- */

uint32_t lease_only_ms(instant now, span left, instant expires, uint32_t grace_ms)
{
    instant over = after(now, left), gone = after(expires, (span){grace_ms});

    return expires.ms != 0 && is_before(gone, over) ? (uint32_t)since(over, gone).ms : 0;
}

/* Sets the lease of an item, or removes it. If `outlasts` is true, the item is kept until the lease ends,
 * even if the value expires earlier. */
static enum store_status set_lease(struct store_edit *e, struct store_herd lease, bool outlasts)
{
    uint8_t state = (uint8_t)(lease.token != 0 ? e->state | ITEM_WON : e->state & ~ITEM_WON);
    instant expires = e->expires;
    uint32_t longer;

    lease.grace_ms = e->herd.grace_ms;
    lease.fill_ms = e->herd.fill_ms;
    longer = outlasts ? lease_only_ms(e->now, (span){lease.length_ms}, expires, lease.grace_ms) : 0;
    if (e->state & ITEM_PENDING) /* there is no value that could be shown for too long */
        expires = after(expires, (span){longer});
    else
        lease.lease_only_ms = longer;
    return store_edit_mark(e, state, expires, &lease);
}

static struct store_herd new_lease(const struct store_edit *e, uint32_t length_ms)
{
    CHECK(length_ms > 0 && length_ms <= STORE_LEASE_MAX_MS);
    return (struct store_herd){
        .token = lease_new_token(), .granted = store_edit_steady(e), .length_ms = length_ms};
}

static enum lease_answer answer(enum store_status status, const struct store_herd *lease, uint64_t *token)
{
    if (status != STORE_OK)
        return LEASE_NO_ROOM;
    *token = lease->token;
    return LEASE_GRANTED;
}

static bool is_typed(const struct store_edit *e)
{
    return e->found && state_is_typed(e->state);
}

enum lease_answer lease_take(struct store_edit *e, uint32_t length_ms, uint64_t *token)
{
    struct store_herd lease = new_lease(e, length_ms);
    enum lease_state state = lease_state(e);

    if (lease_is_out(e))
        return LEASE_HELD;
    if (is_typed(e))
        return LEASE_NO_ROOM;
    if (state == LEASE_ABSENT || (state == LEASE_PENDING && !lease_is_vivified(e->state)))
        return answer(store_edit_reserve(e, &lease), &lease, token);
    return answer(set_lease(e, lease, true), &lease, token);
}

enum lease_answer lease_vivify(struct store_edit *e, uint32_t length_ms, struct store_value value,
                               uint64_t *token)
{
    if (lease_is_out(e))
        return LEASE_HELD;
    if (is_typed(e))
        return LEASE_NO_ROOM;
    value.state = LEASE_VIVIFIED | ITEM_WON;
    value.herd = new_lease(e, length_ms);
    return answer(store_edit_put(e, &value), &value.herd, token);
}

enum lease_answer lease_win(struct store_edit *e, uint32_t length_ms, uint64_t *token)
{
    struct store_herd lease = new_lease(e, length_ms);

    if (lease_is_out(e))
        return LEASE_HELD;
    return answer(set_lease(e, lease, false), &lease, token);
}

enum store_status lease_mark_stale(struct store_edit *e, instant expires)
{
    struct store_herd herd = {.grace_ms = e->herd.grace_ms, .fill_ms = e->herd.fill_ms};
    uint8_t state = (uint8_t)((e->state | ITEM_STALE) & ~ITEM_WON);

    return store_edit_mark(e, state, expires, &herd);
}

struct store_herd lease_orphaned(const struct store_edit *e)
{
    struct store_herd herd = e->herd;

    if (lease_is_out(e))
        herd.token = lease_new_token();
    return herd;
}

bool lease_is_valid(const struct store_edit *e, uint64_t token)
{
    return token != 0 && token == e->herd.token && lease_is_out(e);
}

enum lease_fill lease_fill(struct store_edit *e, uint64_t token, struct store_value value,
                           enum store_status *why, uint32_t *took_ms)
{
    if (!lease_is_valid(e, token)) {
        if (lease_state(e) == LEASE_ABSENT || lease_state(e) == LEASE_PENDING)
            store_edit_note_refused(e);
        return lease_state(e) == LEASE_STALE ? FILL_LATE_STALE : FILL_LATE;
    }
    value.herd.fill_ms = lease_took(e);
    *why = store_edit_put(e, &value);
    if (*why != STORE_OK)
        return FILL_REFUSED;
    *took_ms = value.herd.fill_ms;
    return FILL_STORED;
}

bool lease_give_back(struct store_edit *e, uint64_t token)
{
    if (!lease_is_valid(e, token))
        return false;
    if (lease_state(e) == LEASE_PENDING)
        store_edit_drop(e);
    /* If there is no memory for this, the lease stays until it expires. */
    else
        set_lease(e, (struct store_herd){0}, false);
    return true;
}

bool lease_invalidate(struct store_edit *e, uint32_t grace_ms)
{
    struct store_herd herd = {.grace_ms = grace_ms, .fill_ms = e->herd.fill_ms};
    enum lease_state state = lease_state(e);
    instant expires = e->now;

    /* The grace has begun already: only the lease is removed, and the grace does not begin again. */
    if (e->graced) {
        expires = e->expires;
        herd.grace_ms = e->herd.grace_ms;
    }
    /* An absent key may have an expired negative entry that is only kept because of its lease. */
    if ((state != LEASE_LIVE && state != LEASE_STALE) || herd.grace_ms == 0 ||
        store_edit_mark(e, ITEM_STALE, expires, &herd) != STORE_OK)
        store_edit_drop(e);
    return state != LEASE_ABSENT;
}
