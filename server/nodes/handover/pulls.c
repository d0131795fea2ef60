#include "server/nodes/handover/pulls.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/lock.h"

enum { STRIPES = 64, SETTLED = 4096, WAITERS_MAX = 65536 };

struct pull {
    struct pull *next;
    uint64_t id;
    uint64_t serial;
    bool given_up;
    uint32_t waiters_len, waiters_cap;
    post_address *waiters;
};

/* The ids of keys that were given up, in a hash table with linear probing. At most half of it is used. 0:
 * a free place. */
struct given_up {
    uint64_t *ids;
    size_t len, cap;
};

/* In `settled`, each id has only one possible place, and a new id replaces the old one there. This is no
 * problem: the previous node has no item with a settled key, so if the id is forgotten, the key is only
 * asked for once more. It is different if a key was given up: its item may still exist there, and would
 * undo a delete that did not wait for it. So none of these ids is forgotten. */
struct stripe {
    _Alignas(64) pthread_mutex_t lock;
    struct pull *under_way;
    uint64_t *settled;
    struct given_up given_up;
    size_t count;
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
    for (unsigned i = 0; i < STRIPES; i++) {
        struct stripe *s = &ps->stripes[i];

        while (s->under_way != NULL) {
            struct pull *p = s->under_way;

            s->under_way = p->next;
            pull_free(p);
        }
        free(s->settled);
        free(s->given_up.ids);
        pthread_mutex_destroy(&s->lock);
    }
    free(ps);
}

static struct stripe *stripe_of(struct pulls *ps, uint64_t id)
{
    return &ps->stripes[id >> 58];
}

static uint64_t *place_of(struct stripe *s, uint64_t id)
{
    return s->settled == NULL ? NULL : &s->settled[id >> 8 & (SETTLED - 1)];
}

static void note_settled(struct stripe *s, uint64_t id)
{
    if (s->settled == NULL)
        /* if this fails, the keys are asked for once more */
        s->settled = calloc(SETTLED, sizeof *s->settled);
    if (s->settled != NULL)
        *place_of(s, id) = id;
}

/* Returns the place of the id, or the free place where it belongs. */
static uint64_t *place_given_up(const struct given_up *g, uint64_t id)
{
    size_t at = id & (g->cap - 1);

    while (g->ids[at] != 0 && g->ids[at] != id)
        at = (at + 1) & (g->cap - 1);
    return &g->ids[at];
}

static bool was_given_up(const struct given_up *g, uint64_t id)
{
    return g->cap > 0 && *place_given_up(g, id) == id;
}

static bool make_room(struct given_up *g)
{
    struct given_up more = {.len = g->len, .cap = g->cap > 0 ? 2 * g->cap : 64};

    if (2 * (g->len + 1) <= g->cap)
        return true;
    if ((more.ids = calloc(more.cap, sizeof *more.ids)) == NULL)
        return false;
    for (size_t i = 0; i < g->cap; i++) {
        if (g->ids[i] != 0)
            *place_given_up(&more, g->ids[i]) = g->ids[i];
    }
    free(g->ids);
    *g = more;
    return true;
}

static void note_given_up(struct stripe *s, uint64_t id)
{
    if (was_given_up(&s->given_up, id))
        return;
    if (id == 0 || !make_room(&s->given_up)) {
        note_settled(s, id); /* the best that is possible, but it may be forgotten */
        return;
    }
    *place_given_up(&s->given_up, id) = id;
    s->given_up.len++;
}

void pulls_forget(struct pulls *ps)
{
    for (unsigned i = 0; i < STRIPES; i++) {
        struct stripe *s = &ps->stripes[i];
        LOCKED(&s->lock);

        free(s->given_up.ids);
        s->given_up = (struct given_up){0};
    }
}

static struct pull **find(struct stripe *s, uint64_t id)
{
    struct pull **at = &s->under_way;

    while (*at != NULL && (*at)->id != id)
        at = &(*at)->next;
    return at;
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
    const uint64_t *place = place_of(s, id);

    return was_given_up(&s->given_up, id) || (place != NULL && *place == id);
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
    struct pull *p = *find(s, id);

    if (is_settled(s, id))
        return PULLS_SETTLED;
    if (p != NULL)
        return wait_for(p, who) ? PULLS_UNDER_WAY : PULLS_NO_MEMORY;
    if ((p = calloc(1, sizeof *p)) == NULL)
        return PULLS_NO_MEMORY;
    p->id = id;
    if (!wait_for(p, who)) {
        pull_free(p);
        return PULLS_NO_MEMORY;
    }
    p->serial = atomic_fetch_add_explicit(&ps->begun, 1, memory_order_relaxed) + 1;
    p->next = s->under_way;
    s->under_way = p;
    s->count++;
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
    struct pull **at, *p;

    pthread_mutex_lock(&s->lock);
    at = find(s, id);
    if ((p = *at) == NULL) {
        pthread_mutex_unlock(&s->lock);
        return;
    }
    CHECK(s->count > 0);
    *at = p->next;
    s->count--;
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
    struct pull **at, *p;

    pthread_mutex_lock(&s->lock);
    at = find(s, id);
    if ((p = *at) != NULL) {
        CHECK(s->count > 0);
        *at = p->next;
        s->count--;
    }
    pthread_mutex_unlock(&s->lock);
    if (p != NULL)
        pull_free(p);
}

void pulls_settle(struct pulls *ps, uint64_t id)
{
    struct stripe *s = stripe_of(ps, id);
    struct pull *p;
    LOCKED(&s->lock);

    if ((p = *find(s, id)) != NULL)
        p->given_up = true;
    note_given_up(s, id);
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

        for (const struct pull *p = s->under_way; p != NULL; p = p->next)
            ended &= p->serial > serial;
    }
    return ended;
}

size_t pulls_under_way(struct pulls *ps)
{
    size_t n = 0;

    for (unsigned i = 0; i < STRIPES; i++) {
        LOCKED(&ps->stripes[i].lock);

        n += ps->stripes[i].count;
    }
    return n;
}
