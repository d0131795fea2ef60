#include "server/herd/limit.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/base/lock.h"

enum {
    ALL_SLOTS = 16384,
    QUEUE_MAX = 16384, /* the most keys in the list; requests for other keys try again by themselves */
    FETCHES_KEPT = 4,  /* a place lasts as long as this many usual fetches */
    PLACE_MIN_MS = 50,
    LOOK_MS = 500, /* how often a request tries again if its key does not fit into the list */
    AUTO_FIRST = 16,
    AUTO_MIN = 4,
    SMOOTHING = 8, /* of the average duration of a fetch */
    TOOK_MAX_MS = 1000 * 1000,
};

struct place {
    uint64_t key;
    uint64_t owner; /* the client that loads the key */
    bool several;   /* the client loads other keys at the same time */
    instant end;
};

struct waiting_key {
    uint64_t key;
    uint8_t db;
};

struct limit {
    pthread_mutex_t lock;  /* zero bytes are an unlocked mutex */
    uint32_t max;          /* as set by limit_set() */
    unsigned before, with; /* as set by limit_share() */
    unsigned taken, queue_len;
    uint32_t rng;
    uint32_t usual_ms;    /* the current average duration of a fetch; 0: unknown */
    uint32_t quickest_ms; /* the duration when the origin has nothing else to do */
    uint32_t found;       /* the limit that `auto` has found */
    /* Number of fetches, and of requests without a place, since `auto` last changed the limit. */
    uint32_t fetched, hindered;
    struct place places[LIMIT_MAX];
    struct waiting_key queue[QUEUE_MAX];
};

struct limit *limit_new(void)
{
    struct limit *l = calloc(1, sizeof *l);

    if (l == NULL)
        return NULL;
    l->with = ALL_SLOTS;
    l->found = AUTO_FIRST;
    return l;
}

void limit_free(struct limit **limit)
{
    free(*limit);
    *limit = NULL;
}

void limit_set(struct limit *l, uint32_t max)
{
    LOCKED(&l->lock);

    l->max = max;
}

void limit_share(struct limit *l, unsigned before, unsigned with)
{
    LOCKED(&l->lock);

    l->before = before;
    l->with = with;
}

/* ---- places; call these functions under the lock ---- */

/* Returns how many places belong to the first `slots` slots. */
static uint32_t places_up_to(const struct limit *l, unsigned slots)
{
    return (uint32_t)(((uint64_t)l->max * slots + ALL_SLOTS / 2) / ALL_SLOTS);
}

static uint32_t places_here(const struct limit *l)
{
    if (l->max == LIMIT_AUTO)
        return l->found; /* with `auto`, each node finds the limit for its own fetches */
    return MAX(places_up_to(l, l->with) - places_up_to(l, l->before), 1);
}

static void drop_ended(struct limit *l, instant steady)
{
    for (unsigned i = 0; i < l->taken;) {
        if (is_before(steady, l->places[i].end))
            i++;
        else
            l->places[i] = l->places[--l->taken];
    }
}

static bool has_room(struct limit *l, instant steady)
{
    if (l->taken >= places_here(l))
        drop_ended(l, steady);
    return l->taken < places_here(l);
}

/* Returns the place of the fetch that has loaded this key. This is the place of the client itself, either for
 * this key or for several keys. Otherwise, if `others` is true, it is the place of any client that was sent
 * for this key, because programs with a connection pool may store the value over another connection. */
static struct place *place_of(struct limit *l, uint64_t key, uint64_t owner, bool others)
{
    struct place *several = NULL, *any = NULL;

    for (unsigned i = 0; i < l->taken; i++) {
        struct place *p = &l->places[i];

        if (p->owner == owner && p->key == key)
            return p;
        if (p->owner == owner && p->several)
            several = p;
        if (p->key == key && others)
            any = p;
    }
    return several != NULL ? several : any;
}

static span length_of(const struct limit *l, span lease, bool learned)
{
    int64_t ms = (int64_t)l->usual_ms * FETCHES_KEPT;

    if (!learned || l->usual_ms == 0 || ms > lease.ms)
        return lease;
    return (span){MAX(ms, PLACE_MIN_MS)};
}

bool limit_take(struct limit *l, const struct limited_fetch *f, instant steady, span lease, bool learned)
{
    LOCKED(&l->lock);
    struct place *place = place_of(l, f->key, f->owner, false);

    if (place == NULL || place->key != f->key)
        place = has_room(l, steady) ? &l->places[l->taken++] : NULL;
    if (place != NULL)
        *place = (struct place){f->key, f->owner, f->several, after(steady, length_of(l, lease, learned))};
    l->hindered += place == NULL;
    return place != NULL;
}

bool limit_belongs_to(struct limit *l, uint64_t owner)
{
    LOCKED(&l->lock);
    unsigned i = 0;

    while (i < l->taken && l->places[i].owner == owner)
        i++;
    return i > 0 && i == l->taken;
}

/* ---- the limit of `fetches auto` ---- */

/* Adapts the limit, once after as many fetches as there are places. If even very few fetches are slow, their
 * number is not the reason: either the origin has become slower, or the quickest time was an exception. Then
 * the current time becomes the new standard. */
static void find_number(struct limit *l)
{
    if (l->fetched < l->found)
        return;
    if (l->usual_ms <= 2 * l->quickest_ms + 1)
        l->found += l->hindered > 0 && l->found < LIMIT_MAX;
    else if (l->found > AUTO_MIN)
        l->found -= l->found / 4;
    else
        l->quickest_ms = l->usual_ms;
    l->fetched = l->hindered = 0;
}

/* Notes how long a fetch took. With `fetches auto`, the limit follows from these times. */
static void learn(struct limit *l, uint32_t took_ms)
{
    if (l->usual_ms == 0)
        l->usual_ms = took_ms;
    else
        l->usual_ms = (l->usual_ms * (SMOOTHING - 1) + took_ms + SMOOTHING - 1) / SMOOTHING;
    if (l->quickest_ms == 0 || took_ms < l->quickest_ms)
        l->quickest_ms = took_ms;
    l->fetched++;
    find_number(l);
}

bool limit_leave(struct limit *l, const struct limited_fetch *f, bool others, uint32_t took_ms)
{
    struct place *place;
    LOCKED(&l->lock);

    if (took_ms > 0)
        learn(l, MIN(took_ms, TOOK_MAX_MS));
    if ((place = place_of(l, f->key, f->owner, others)) != NULL)
        *place = l->places[--l->taken];
    return place != NULL;
}

unsigned limit_leave_all(struct limit *l, uint64_t owner)
{
    LOCKED(&l->lock);
    unsigned before = l->taken;

    for (unsigned i = 0; i < l->taken;) {
        if (l->places[i].owner != owner)
            i++;
        else
            l->places[i] = l->places[--l->taken];
    }
    return before - l->taken;
}

/* ---- the waiting list ---- */

instant limit_enqueue(struct limit *l, uint64_t key, uint8_t db, instant steady)
{
    LOCKED(&l->lock);

    if (has_room(l, steady)) /* a place became free after the caller had found none */
        return steady;
    if (l->queue_len == QUEUE_MAX)
        return after(steady, (span){LOOK_MS});
    l->queue[l->queue_len++] = (struct waiting_key){key, db};
    return (instant){0};
}

/* Returns which key of the list is compared next: each of them if the list is short, and random ones
 * otherwise. */
static unsigned look_at(struct limit *l, unsigned nth)
{
    if (l->queue_len <= LIMIT_LOOKS)
        return nth;
    l->rng = l->rng * 1664525 + 1013904223;
    return (unsigned)((uint64_t)l->rng * l->queue_len >> 32);
}

bool limit_next(struct limit *l, instant steady, limit_count *waiting, void *arg, uint64_t *key, uint8_t *db)
{
    uint32_t max_waiting = 0;
    LOCKED(&l->lock);

    while (max_waiting == 0 && l->queue_len > 0 && has_room(l, steady)) {
        unsigned looks = MIN(l->queue_len, LIMIT_LOOKS), best = 0;

        for (unsigned i = 0; i < looks; i++) {
            unsigned at = look_at(l, i);
            uint32_t n = waiting(arg, l->queue[at].key, l->queue[at].db);

            if (i == 0 || n > max_waiting) {
                best = at;
                max_waiting = n;
            }
        }
        *key = l->queue[best].key;
        *db = l->queue[best].db;
        l->queue[best] = l->queue[--l->queue_len];
        /* Take the next key if no request waits for this one any more, or if a client already loads it. */
        if (place_of(l, *key, 0, true) != NULL)
            max_waiting = 0;
    }
    return max_waiting > 0;
}

struct limit_stats limit_stats(struct limit *l, instant steady)
{
    LOCKED(&l->lock);

    drop_ended(l, steady);
    return (struct limit_stats){places_here(l), l->taken};
}
