#include "server/herd/fill_profiles.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/herd/loads/fetching.h"
#include "server/herd/rule_stats.h"

enum {
    SETS = 256,
    WAYS = 4,
    STRIPES = 16,
    FULL = 256, /* at this number, all counts are halved, so that old behaviour fades */
    FEW = 3,    /* with fewer values than this, nothing is known yet */
    SOME = 8,   /* with fewer misses than this, it is not clear that they are not filled */
    MANY = 32,  /* if nearly none of so many misses are filled, no client waits, even with a rule */
    /* A miss is judged after this time at the earliest, because its value may still come. */
    PERIOD_MS = 300,
    SAMPLES = 64,        /* in each period of this length */
    SAMPLES_SETTLED = 4, /* the same, while they only confirm what is known */
    TOOK_SHIFT = 2,      /* a longer time changes the average by a quarter of the difference */
    /* Of two times that are compared, the longer one counts as at most this, or as twice the other. */
    TOOK_LONG_MS = 800,
    /* After two clients that had to wait for themselves, no client has to. */
    TWICE_STEP = 2,
    TWICE_SURE = 2,
    TWICE_MAX = 8,
    /* After so many waits in vain, no request waits until this many values have come. */
    WASTED_SURE = 4,
    WASTED_PENALTY = 1024,
    WASTED_APART_MS = 250, /* waits at the same time count once, because the machine may have been busy */
    /* The same while it is not known whether clients fill such keys. */
    WASTED_UNKNOWN = 2,
    WASTED_UNKNOWN_APART_MS = 100,
    /* Keys without a prefix have their own part of the table, because there may be many. */
    SETS_OF_KEYS = SETS / 4,
    /* One value over another connection may be a writer's. More of them show a pool. */
    UNMATCHED_SURE = 2,
    UNMATCHED_MAX = 8,
    MEMORY_MS = 10 * 60 * 1000, /* for how long a pool and the slowest load are remembered */
    FEW_LEASES = 5,             /* with fewer fills than this, a percentile makes no sense */
    MARGIN_MS = 10,             /* added to leases for delays in the network and in both schedulers */
};

enum flag {
    FILLED = 1,
    RARELY = 2,
    LOOKS_TWICE = 4,
    WASTED_WAIT = 8,
    NEVER = 16,
    POOLED = 32,
    MEASURED = 64,
    TAGGED = 128
};

struct row {
    _Atomic uint32_t tag; /* from the hash of the prefix; 0: free */
    _Atomic uint32_t flags;
    _Atomic uint32_t took_ms, slowest_ms;
    _Atomic uint32_t busy_ms;      /* the lower half of `period`, once it has enough samples */
    _Atomic uint32_t p99_ms, seen; /* of the fills in `bins` */
    _Atomic struct lock_evidence lock;
    /* The rest is under the stripe's lock. */
    uint32_t sent, filled, repeats, samples;
    uint32_t young[2]; /* the latest misses, which are not in `sent` yet: of this period and the one before */
    instant period;
    uint32_t twice, wasted;
    uint32_t unmatched;
    bool tagged;
    instant unmatched_at, slowest_at;
    instant wasted_at; /* when a wait in vain was last counted */
    uint64_t noted;    /* the value of stripe.notes at the last update */
    struct stripe *stripe;
    uint16_t bins[BINS];
};

struct stripe {
    pthread_mutex_t lock;
    uint64_t notes;
};

struct fill_profiles {
    struct stripe stripes[STRIPES];
    struct row rows[SETS][WAYS];
};

struct fill_profiles *fill_profiles_new(void)
{
    return calloc(1, sizeof(struct fill_profiles)); /* zero bytes are an unlocked mutex */
}

void fill_profiles_free(struct fill_profiles **fill_profiles)
{
    free(*fill_profiles);
    *fill_profiles = NULL;
}

/* ---- rows ---- */

struct place {
    unsigned set;
    uint32_t tag;
};

static struct place place_of(struct prefix prefix)
{
    uint32_t tag = (uint32_t)(prefix.hash >> 32);
    uint64_t set =
        prefix.none ? prefix.hash % SETS_OF_KEYS : SETS_OF_KEYS + prefix.hash % (SETS - SETS_OF_KEYS);

    return (struct place){(unsigned)set, tag != 0 ? tag : 1};
}

static int way_of(const struct fill_profiles *table, struct place p)
{
    for (int way = 0; way < WAYS; way++) {
        if (atomic_load_explicit(&table->rows[p.set][way].tag, memory_order_relaxed) == p.tag)
            return way;
    }
    return -1;
}

/* Returns a row of zeros if the kind is unknown. Another prefix may take over the row while the caller reads
 * it. Then a single request is treated wrongly, or a single lease has the wrong length. */
static const struct row *row_of(const struct fill_profiles *table, struct prefix prefix)
{
    static const struct row unknown;
    struct place p = place_of(prefix);
    int way = way_of(table, p);

    return way >= 0 ? &table->rows[p.set][way] : &unknown;
}

struct fill_profile fill_profiles_of(const struct fill_profiles *table, struct prefix prefix, instant steady)
{
    const struct row *r = row_of(table, prefix), *all = prefix.none ? row_of(table, prefix_none()) : r;
    uint32_t flags = atomic_load_explicit(&r->flags, memory_order_relaxed);
    uint32_t busy_ms = atomic_load_explicit(&all->busy_ms, memory_order_relaxed);

    /* If clients rarely fill keys without a prefix, there is no need to follow each of them. */
    if ((flags & ~(uint32_t)(MEASURED | TAGGED)) == 0)
        flags |= atomic_load_explicit(&all->flags, memory_order_relaxed) & RARELY;
    return (struct fill_profile){
        .filled = flags & FILLED,
        .rarely = flags & RARELY,
        .never = flags & NEVER,
        .wasted_wait = flags & WASTED_WAIT,
        .looks_twice = flags & LOOKS_TWICE,
        .lock = own_lock_of(atomic_load_explicit(&all->lock, memory_order_relaxed), steady),
        .pooled = atomic_load_explicit(&all->flags, memory_order_relaxed) & POOLED,
        .tagged = atomic_load_explicit(&all->flags, memory_order_relaxed) & TAGGED,
        .slowest_ms = atomic_load_explicit(&all->slowest_ms, memory_order_relaxed),
        .measured = flags & MEASURED,
        .busy = busy_ms != 0 && (uint32_t)steady.ms - busy_ms < PERIOD_MS,
        .took_ms = atomic_load_explicit(&r->took_ms, memory_order_relaxed)};
}

unsigned fill_profiles_stopped(const struct fill_profiles *table)
{
    unsigned n = 0;

    for (unsigned i = 0; i < SETS * WAYS; i++)
        n += (atomic_load_explicit(&table->rows[i / WAYS][i % WAYS].flags, memory_order_relaxed) &
              (RARELY | WASTED_WAIT)) != 0;
    return n;
}

uint32_t fill_profiles_lease_ms(const struct fill_profiles *table, struct prefix prefix,
                                const struct fill_profiles_bounds *b)
{
    const struct row *r = row_of(table, prefix_together(prefix));
    uint32_t seen = atomic_load_explicit(&r->seen, memory_order_relaxed);
    uint64_t ms = 0;

    if (seen > 0)
        ms = (uint64_t)atomic_load_explicit(&r->p99_ms, memory_order_relaxed) * 3 / 2 + MARGIN_MS;
    if (seen < FEW_LEASES)
        ms = MAX(ms, b->default_ms);
    return (uint32_t)MIN(MAX(ms, b->min_ms), b->max_ms);
}

/* Other threads may read the first fields meanwhile. */
static void forget(struct row *r)
{
    for (_Atomic uint32_t *at = &r->flags; at <= &r->seen; at++)
        atomic_store_explicit(at, 0, memory_order_relaxed);
    r->lock = (struct lock_evidence){0};
    memset(&r->sent, 0, sizeof *r - offsetof(struct row, sent));
}

/* Locks the stripe of a prefix, and returns its row. If it has none, replaces the oldest row of its set. */
static struct row *begin(struct fill_profiles *table, struct prefix prefix)
{
    struct place p = place_of(prefix);
    struct stripe *s = &table->stripes[p.set % STRIPES];
    struct row *set = table->rows[p.set];
    int way;

    pthread_mutex_lock(&s->lock);
    way = way_of(table, p);
    if (way < 0) {
        way = 0;
        for (int i = 1; i < WAYS; i++) {
            if (set[i].noted < set[way].noted)
                way = i;
        }
        forget(&set[way]);
        atomic_store_explicit(&set[way].tag, p.tag, memory_order_relaxed);
    }
    set[way].stripe = s;
    set[way].noted = ++s->notes;
    return &set[way];
}

/* As long as few misses are judged, the latest ones count, too, except those of one load. Misses of the same
 * keys only count until there is a value of any key. */
static uint32_t judge(const struct row *r)
{
    uint32_t repeats = r->filled == 0 ? r->repeats : 0, judged = r->sent > 0 ? r->sent + repeats : 0;
    uint32_t all = r->sent + r->young[0] + r->young[1] + repeats;
    uint32_t sent = judged < SOME && all > judged + FETCHING_COUNTED ? all - FETCHING_COUNTED : judged;
    bool never = r->filled == 0 ? all >= MANY || r->wasted >= WASTED_UNKNOWN
                                : r->wasted >= WASTED_SURE && r->filled * 8 < all;

    if (r->filled * 3 >= sent * 2)
        return r->filled >= FEW ? FILLED : 0;
    return (never ? NEVER : 0) | (judged < SOME ? 0 : RARELY);
}

/* Ends a change of the row: halves the counts if they are large, so that older events count less, and
 * publishes the result for readers without the lock. */
static uint32_t end(struct row *r)
{
    uint32_t flags =
        (r->twice > TWICE_SURE ? LOOKS_TWICE : 0) | (r->unmatched >= UNMATCHED_SURE ? POOLED : 0);

    if (r->sent + r->filled >= FULL * 2) {
        r->sent /= 2;
        r->filled /= 2;
        r->young[0] /= 2;
        r->young[1] /= 2;
    }
    flags |= judge(r) | (r->tagged ? TAGGED : 0);
    if ((flags & FILLED) || r->wasted > 0)
        flags |= MEASURED;
    if (r->wasted >= (flags & FILLED ? WASTED_SURE : WASTED_UNKNOWN))
        flags |= WASTED_WAIT;
    atomic_store_explicit(&r->flags, flags, memory_order_relaxed);
    pthread_mutex_unlock(&r->stripe->lock);
    return flags;
}

/* ---- noting ---- */

/* What happens to a key without a prefix also counts for all such keys together. */
static bool is_single_key(struct prefix prefix)
{
    return prefix.none && prefix.hash != prefix_none().hash;
}

/* Returns true if many misses were sampled, and nearly all of them were filled. */
static bool is_settled(const struct row *r)
{
    return r->filled >= MANY * 2 && r->wasted == 0 && r->sent <= r->filled + r->filled / 8;
}

/* Counts a sample, and begins a new period if it is time. */
static void count_sample(struct row *r, instant steady)
{
    if (r->period.ms == 0 || since(steady, r->period).ms >= PERIOD_MS) {
        r->sent += r->young[1];
        r->young[1] = r->young[0];
        r->young[0] = r->samples = 0;
        r->period = steady;
    }
    if (++r->samples >= (is_settled(r) ? SAMPLES_SETTLED : SAMPLES))
        atomic_store_explicit(&r->busy_ms, (uint32_t)r->period.ms, memory_order_relaxed);
}

void fill_profiles_sent(struct fill_profiles *table, struct prefix prefix, bool repeats, instant steady)
{
    struct row *r = begin(table, prefix);

    count_sample(r, steady);
    r->young[0] += !repeats;
    r->repeats += repeats && r->repeats < MANY;
    end(r);
    if (is_single_key(prefix))
        fill_profiles_sent(table, prefix_none(), repeats, steady);
}

void fill_profiles_moved(struct fill_profiles *table, struct prefix prefix, unsigned misses)
{
    struct row *r = begin(table, prefix);

    for (unsigned i = 0; i < misses; i++) {
        uint32_t *latest = r->young[0] > 0 ? &r->young[0] : r->young[1] > 0 ? &r->young[1] : &r->sent;

        *latest -= *latest > 0;
    }
    r->repeats = 0;
    end(r);
    if (is_single_key(prefix))
        fill_profiles_moved(table, prefix_none(), misses);
}

static uint32_t limited_by(uint32_t ms, uint32_t other_ms)
{
    return MIN(ms, MAX(other_ms, TOOK_LONG_MS / 2) * 2);
}

/* One slow query must not stop clients from waiting for the next ones. So a shorter time counts for more. A
 * time that may include a wait must not make the next waits much longer. Without a rule, readers wait only
 * for quick loads, so one slow query must count for even less. */
static uint32_t average(uint32_t before, const struct fill_sample *sample)
{
    uint32_t took_ms = (uint32_t)sample->took.ms, max_ms = before + before / 4 + 1;

    if (before == 0)
        return took_ms + (took_ms == 0);
    if (took_ms < before)
        return (limited_by(before, took_ms) + took_ms + 1) / 2;
    if (sample->includes_wait || (sample->without_rule && took_ms > before * 2))
        return MIN(took_ms, max_ms);
    return before + ((limited_by(took_ms, before) - before) >> TOOK_SHIFT);
}

/* ---- the length of leases ---- */

static uint32_t p99_of(const struct row *r, uint32_t seen)
{
    uint32_t above = seen / 100, passed = 0;

    for (unsigned i = BINS; i-- > 0;) {
        passed += r->bins[i];
        if (passed > above)
            return (uint32_t)((stats_bucket_end(i) - 1) / BIN_SCALE);
    }
    return 0;
}

void fill_profiles_took(struct fill_profiles *table, struct prefix prefix, uint32_t took_ms, instant steady)
{
    struct row *r = begin(table, prefix_together(prefix));
    uint32_t seen = atomic_load_explicit(&r->seen, memory_order_relaxed);

    count_sample(r, steady);
    if (seen >= FULL) {
        seen = 0;
        for (unsigned i = 0; i < BINS; i++)
            seen += r->bins[i] /= 2;
    }
    if (since(steady, r->unmatched_at).ms >= MEMORY_MS)
        r->unmatched = 0;
    if (took_ms > atomic_load_explicit(&r->slowest_ms, memory_order_relaxed) ||
        since(steady, r->slowest_at).ms >= MEMORY_MS) {
        atomic_store_explicit(&r->slowest_ms, took_ms, memory_order_relaxed);
        r->slowest_at = steady;
    }
    r->bins[bin_of(took_ms)]++;
    atomic_store_explicit(&r->seen, ++seen, memory_order_relaxed);
    atomic_store_explicit(&r->p99_ms, p99_of(r, seen), memory_order_relaxed);
    end(r);
}

/* ---- values that follow a miss ---- */

void fill_profiles_filled(struct fill_profiles *table, struct prefix prefix, const struct fill_sample *sample)
{
    struct row *r = begin(table, prefix);
    uint32_t before = atomic_load_explicit(&r->took_ms, memory_order_relaxed);

    /* The later values of a crowd say little, because many queries at once make the database slow. */
    if (sample->measures)
        atomic_store_explicit(&r->took_ms, average(before, sample), memory_order_relaxed);
    r->filled += sample->answers;
    r->tagged |= sample->tagged;
    if (sample->gains || r->wasted >= WASTED_SURE)
        r->wasted -= r->wasted > 0;
    if (sample->looked_twice && r->twice < TWICE_MAX)
        r->twice += TWICE_STEP;
    else if (sample->unmatched && r->twice > 0) /* the connection may have served another thread */
        r->twice--;
    end(r);
    if (is_single_key(prefix))
        fill_profiles_filled(table, prefix_none(), sample);
}

void fill_profiles_note_sign(struct fill_profiles *table, struct prefix prefix,
                             const struct fetching_value *v, instant steady)
{
    struct place p = place_of(prefix_together(prefix));
    int way = way_of(table, p);
    struct lock_evidence before, next;

    if (way < 0)
        return;
    before = table->rows[p.set][way].lock;
    do
        next = own_lock_learn(before, v, steady);
    while (memcmp(&next, &before, sizeof next) != 0 &&
           !atomic_compare_exchange_weak(&table->rows[p.set][way].lock, &before, next));
}

void fill_profiles_note_lock(struct fill_profiles *table, struct prefix prefix)
{
    struct row *r = begin(table, prefix_together(prefix));

    r->lock = own_lock_certain();
    end(r);
}

void fill_profiles_unmatched(struct fill_profiles *table, struct prefix prefix, bool was_writer,
                             instant steady)
{
    struct row *r = begin(table, prefix_together(prefix));

    if (was_writer) {
        r->unmatched -= r->unmatched > 0;
    } else {
        r->unmatched += r->unmatched < UNMATCHED_MAX;
        r->unmatched_at = steady;
    }
    end(r);
}

bool fill_profiles_wasted_wait(struct fill_profiles *table, struct prefix prefix, instant steady)
{
    struct row *r = begin(table, prefix);
    uint32_t before = atomic_load_explicit(&r->flags, memory_order_relaxed);
    int64_t apart_ms = judge(r) == FILLED ? WASTED_APART_MS : WASTED_UNKNOWN_APART_MS;

    if (r->wasted < WASTED_SURE && (r->wasted_at.ms == 0 || since(steady, r->wasted_at).ms >= apart_ms)) {
        r->wasted_at = steady;
        if (++r->wasted == WASTED_SURE)
            r->wasted = WASTED_PENALTY;
    }
    return end(r) & ~before & WASTED_WAIT;
}
