#include "server/nodes/handover/pulls.h"

#include <stdlib.h>

#include "server/base/lock.h"
#include "server/base/table.h"

enum { STRIPES = 64, GENERATION_MIN = 2048, WAITERS_MAX = 65536 };

struct pull {
    UT_hash_handle hh;
    uint64_t id;
    uint64_t serial;
    bool given_up;
    uint32_t waiters_len, waiters_cap;
    post_address *waiters;
};

/* A hash table with linear probing. At most half of it is used. 0: a free place. */
struct id_set {
    uint64_t *ids;
    size_t len, cap;
};

/* Settled ids are kept in two generations. The previous node has no item with a settled key, so if the id is
 * forgotten, the key is only asked for once more. It is different if a key was given up: its item may still
 * exist there, and would undo a delete that did not wait for it. So none of these ids is forgotten. */
struct stripe {
    alignas(64) pthread_mutex_t lock;
    struct pull *under_way; /* by id, and in the order of their serials */
    struct id_set settled, settled_before, given_up;
    size_t peak; /* the most pulls that were under way at once */
};

struct pulls {
    struct stripe stripes[STRIPES];
    _Atomic uint64_t begun; /* number of the latest pull */
};

struct pulls *pulls_new(void)
{
    struct pulls *ps = aligned_alloc(64, sizeof *ps);

    if (ps == NULL)
        return NULL;
    atomic_init(&ps->begun, 0);
    for (unsigned i = 0; i < STRIPES; i++) {
        ps->stripes[i] = (struct stripe){.under_way = NULL};
        pthread_mutex_init(&ps->stripes[i].lock, NULL);
    }
    return ps;
}

static void pull_free(struct pull *p)
{
    free(p->waiters);
    free(p);
}

void pulls_free(struct pulls **pulls)
{
    struct pulls *ps = *pulls;

    *pulls = NULL;
    if (ps == NULL)
        return;
    pulls_forget(ps);
    for (unsigned i = 0; i < STRIPES; i++) {
        struct stripe *s = &ps->stripes[i];

        while (s->under_way != NULL) {
            struct pull *p = s->under_way;

            HASH_DEL(s->under_way, p);
            pull_free(p);
        }
        pthread_mutex_destroy(&s->lock);
    }
    free(ps);
}

static struct stripe *stripe_of(struct pulls *ps, uint64_t id)
{
    return &ps->stripes[id >> 58];
}

/* Returns the place of the id, or the free place where it belongs. */
static uint64_t *place_of(const struct id_set *set, uint64_t id)
{
    size_t at = id & (set->cap - 1);

    while (set->ids[at] != 0 && set->ids[at] != id)
        at = (at + 1) & (set->cap - 1);
    return &set->ids[at];
}

static bool has_id(const struct id_set *set, uint64_t id)
{
    return set->cap > 0 && *place_of(set, id) == id;
}

static bool make_room(struct id_set *set)
{
    struct id_set more = {.len = set->len, .cap = set->cap > 0 ? 2 * set->cap : 64};

    if (2 * (set->len + 1) <= set->cap)
        return true;
    if ((more.ids = calloc(more.cap, sizeof *more.ids)) == NULL)
        return false;
    for (size_t i = 0; i < set->cap; i++) {
        if (set->ids[i] != 0)
            *place_of(&more, set->ids[i]) = set->ids[i];
    }
    free(set->ids);
    *set = more;
    return true;
}

/* Returns false if memory is short. */
static bool add_id(struct id_set *set, uint64_t id)
{
    if (has_id(set, id))
        return true;
    if (!make_room(set))
        return false;
    *place_of(set, id) = id;
    set->len++;
    return true;
}

/* A request goes on only when all its missing keys are settled at the same time. It pulls them at once, so a
 * generation has room for more ids than were ever under way. */
static void note_settled(struct stripe *s, uint64_t id)
{
    if (s->settled.len >= GENERATION_MIN && s->settled.len >= 2 * s->peak) {
        free(s->settled_before.ids);
        s->settled_before = s->settled;
        s->settled = (struct id_set){0};
    }
    (void)add_id(&s->settled, id);
}

void pulls_forget(struct pulls *ps)
{
    for (unsigned i = 0; i < STRIPES; i++) {
        struct stripe *s = &ps->stripes[i];
        LOCKED(&s->lock);

        free(s->settled.ids);
        free(s->settled_before.ids);
        free(s->given_up.ids);
        s->settled = s->settled_before = s->given_up = (struct id_set){0};
        s->peak = HASH_COUNT(s->under_way);
    }
}

static struct pull *find(struct stripe *s, uint64_t id)
{
    struct pull *p;

    HASH_FIND(hh, s->under_way, &id, sizeof id, p);
    return p;
}

static bool wait_for(struct pull *p, post_address who)
{
    if (who == 0)
        return true;
    for (uint32_t i = 0; i < p->waiters_len; i++) {
        if (p->waiters[i] == who)
            return true;
    }
    if (p->waiters_len == p->waiters_cap) {
        uint32_t cap = p->waiters_cap == 0 ? 4 : 2 * p->waiters_cap;
        post_address *grown = cap > WAITERS_MAX ? NULL : realloc(p->waiters, cap * sizeof *grown);

        if (grown == NULL)
            return false;
        p->waiters = grown;
        p->waiters_cap = cap;
    }
    p->waiters[p->waiters_len++] = who;
    return true;
}

static bool is_settled(struct stripe *s, uint64_t id)
{
    return has_id(&s->settled, id) || has_id(&s->settled_before, id) || has_id(&s->given_up, id);
}

bool pulls_is_settled(struct pulls *ps, uint64_t id)
{
    struct stripe *s = stripe_of(ps, id);
    LOCKED(&s->lock);

    return is_settled(s, id);
}

/* Decides what a request does about an item of the previous node: fetch it, wait for another request that
 * does, or neither because it has arrived. */
static enum pulls_answer begin(struct pulls *ps, struct stripe *s, uint64_t id, post_address who)
{
    struct pull *p = find(s, id);

    if (is_settled(s, id))
        return PULLS_SETTLED;
    if (p != NULL)
        return wait_for(p, who) ? PULLS_UNDER_WAY : PULLS_NO_MEMORY;
    if ((p = calloc(1, sizeof *p)) == NULL)
        return PULLS_NO_MEMORY;
    p->id = id;
    if (wait_for(p, who))
        HASH_ADD(hh, s->under_way, id, sizeof p->id, p);
    if (p->hh.tbl == NULL) {
        pull_free(p);
        return PULLS_NO_MEMORY;
    }
    p->serial = atomic_fetch_add_explicit(&ps->begun, 1, memory_order_relaxed) + 1;
    if (HASH_COUNT(s->under_way) > s->peak)
        s->peak = HASH_COUNT(s->under_way);
    return PULLS_YOURS;
}

enum pulls_answer pulls_begin(struct pulls *ps, uint64_t id, post_address who)
{
    struct stripe *s = stripe_of(ps, id);
    LOCKED(&s->lock);

    return begin(ps, s, id, who);
}

void pulls_end(struct pulls *ps, struct server *server, uint64_t id, bool settled, void (*put)(void *arg),
               void *arg)
{
    struct stripe *s = stripe_of(ps, id);
    struct pull *p;

    pthread_mutex_lock(&s->lock);
    if ((p = find(s, id)) == NULL) {
        pthread_mutex_unlock(&s->lock);
        return;
    }
    HASH_DEL(s->under_way, p);
    /* The lock is held, so that pulls_settle() runs either before all of this or after it. */
    if (put != NULL && !p->given_up)
        put(arg);
    if (settled)
        note_settled(s, id);
    pthread_mutex_unlock(&s->lock);
    if (p->waiters_len > 0)
        post_to(server, WORKER_MSG_WAKE, NULL, 0, p->waiters, p->waiters_len);
    pull_free(p);
}

void pulls_drop(struct pulls *ps, uint64_t id)
{
    struct stripe *s = stripe_of(ps, id);
    struct pull *p;

    pthread_mutex_lock(&s->lock);
    if ((p = find(s, id)) != NULL)
        HASH_DEL(s->under_way, p);
    pthread_mutex_unlock(&s->lock);
    if (p != NULL)
        pull_free(p);
}

void pulls_settle(struct pulls *ps, uint64_t id)
{
    struct stripe *s = stripe_of(ps, id);
    struct pull *p;
    LOCKED(&s->lock);

    if ((p = find(s, id)) != NULL)
        p->given_up = true;
    if (!add_id(&s->given_up, id))
        note_settled(s, id); /* the best that is possible, but it may be forgotten */
}

uint64_t pulls_serial(struct pulls *ps)
{
    return atomic_load_explicit(&ps->begun, memory_order_relaxed);
}

bool pulls_ended_until(struct pulls *ps, uint64_t serial)
{
    bool ended = true;

    for (unsigned i = 0; i < STRIPES && ended; i++) {
        struct stripe *s = &ps->stripes[i];
        LOCKED(&s->lock);

        ended = s->under_way == NULL || s->under_way->serial > serial;
    }
    return ended;
}

size_t pulls_under_way(struct pulls *ps)
{
    size_t n = 0;

    for (unsigned i = 0; i < STRIPES; i++) {
        LOCKED(&ps->stripes[i].lock);

        n += HASH_COUNT(ps->stripes[i].under_way);
    }
    return n;
}
