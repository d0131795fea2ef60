#include "server/herd/loads/forgotten.h"

#include "server/base/atomic_max.h"
#include "server/base/lock.h"

static uint64_t bits_of(uint64_t key)
{
    return UINT64_C(1) << (key >> 20 & 63) | UINT64_C(1) << (key >> 26 & 63) |
           UINT64_C(1) << (key >> 32 & 63) | UINT64_C(1) << (key >> 38 & 63);
}

static bool is_earlier(uint32_t drops, uint32_t other)
{
    return (int32_t)(drops - other) < 0;
}

/* Makes a period cover one more load. If the period is over, it begins with an empty filter. */
static void widen(struct forgotten *f, unsigned period, struct forgotten_load load, instant now)
{
    LOCKED(&f->lock);
    struct forgotten_period *p = &f->periods[period];
    bool is_over = p->until_ms <= now.ms, was_used = p->until_ms != 0;

    for (unsigned i = 0; is_over && was_used && i < FORGOTTEN_WORDS; i++)
        atomic_store_explicit(&f->words[i][period], 0, memory_order_relaxed);
    if (is_over || is_earlier(load.drops, p->drops))
        p->drops = load.drops;
    atomic_max_ms(&p->until_ms, load.until.ms);
    atomic_max_ms(&f->until_ms, load.until.ms);
}

static void add_delete(struct forgotten *f, uint64_t key, instant until)
{
    LOCKED(&f->lock);
    struct forgotten_delete *set = f->deletes[key % FORGOTTEN_SETS], *place = set;

    for (struct forgotten_delete *d = set; d < set + FORGOTTEN_WAYS && place->key != key; d++) {
        if (d->key == key || d->until_ms < place->until_ms)
            place = d;
    }
    if (place->key != key)
        atomic_max_ms(&f->all_deleted_until_ms, place->until_ms);
    place->key = key;
    atomic_max_ms(&place->until_ms, until.ms);
}

static bool has_delete(const struct forgotten *f, uint64_t key, instant now)
{
    const struct forgotten_delete *set = f->deletes[key % FORGOTTEN_SETS];

    for (const struct forgotten_delete *d = set; d < set + FORGOTTEN_WAYS; d++) {
        if (d->key == key)
            return now.ms < d->until_ms;
    }
    return false;
}

void forgotten_add(struct forgotten *f, uint64_t key, struct forgotten_load load, instant now)
{
    /* The first and the last period are used only in part, and one more must be over, so it can be reused. */
    int64_t period_ms = f->longest_ms / (FORGOTTEN_PERIODS - 2) + 1;
    unsigned period = (unsigned)(load.until.ms / period_ms) % FORGOTTEN_PERIODS;

    if (!is_before(now, load.until))
        return;
    if (f->periods[period].until_ms < load.until.ms || is_earlier(load.drops, f->periods[period].drops))
        widen(f, period, load, now);
    if ((f->words[key % FORGOTTEN_WORDS][period] & bits_of(key)) != bits_of(key))
        f->words[key % FORGOTTEN_WORDS][period] |= bits_of(key);
    if (load.is_deleted)
        add_delete(f, key, load.until);
}

struct forgotten_load forgotten_find(const struct forgotten *f, uint64_t key, bool has_rule, instant now)
{
    struct forgotten_load load = {0};
    uint64_t bits = bits_of(key);

    for (unsigned i = 0; i < FORGOTTEN_PERIODS; i++) {
        const struct forgotten_period *p = &f->periods[i];

        if (p->until_ms <= now.ms || (f->words[key % FORGOTTEN_WORDS][i] & bits) != bits)
            continue;
        if (load.until.ms == 0 || is_earlier(p->drops, load.drops))
            load.drops = p->drops;
        if (load.until.ms < p->until_ms)
            load.until.ms = p->until_ms;
    }
    load.is_deleted =
        load.until.ms != 0 && (has_delete(f, key, now) || (has_rule && now.ms < f->all_deleted_until_ms));
    return load;
}

void forgotten_deleted(struct forgotten *f, uint64_t key, instant now)
{
    struct forgotten_load load = forgotten_find(f, key, false, now);

    if (load.until.ms != 0)
        add_delete(f, key, load.until);
}

void forgotten_flushed(struct forgotten *f)
{
    LOCKED(&f->lock);
    atomic_max_ms(&f->all_deleted_until_ms, f->until_ms);
}
