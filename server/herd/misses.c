#include "server/herd/misses.h"

#include <stdlib.h>

#include "cluster/slot.h"
#include "server/core/batch.h"
#include "server/herd/protect.h"
#include "server/nodes/control/routes.h"

enum {
    FIRST = 4, /* places for a new client. Most clients load one key at a time */
    LAPSE_MIN_MS = 250,
};

struct session *misses_owner(struct session *s, const struct asked *asked)
{
    return asked != NULL ? asked->link : s;
}

struct miss *misses_find(const struct session *owner, uint64_t key, uint64_t client)
{
    struct misses *m = owner->misses;

    for (unsigned i = 0; m != NULL && i < m->len; i++) {
        if (m->list[i].key == key && (key == 0 || m->list[i].client == client))
            return &m->list[i];
    }
    return NULL;
}

static struct miss *free_oldest(struct misses *m)
{
    struct miss *found = m->list;

    for (unsigned i = 1; i < m->len; i++) {
        if (is_before(m->list[i].at, found->at))
            found = &m->list[i];
    }
    found->key = 0;
    return found;
}

/* Returns a free place, or NULL if memory is short. If there are too many misses, it frees the oldest. */
static struct miss *free_place(struct session *s)
{
    unsigned max_len = s->dialect == DIALECT_PEER ? MISSES_LINK_MAX : MISSES_MAX;
    unsigned len = s->misses != NULL ? s->misses->len : 0, more = len == 0 ? FIRST : len * 2;
    struct miss *at = misses_find(s, 0, 0);
    struct misses *m;

    if (at != NULL)
        return at;
    if (len >= max_len)
        return free_oldest(s->misses);
    if ((m = realloc(s->misses, sizeof *m + more * sizeof *m->list)) == NULL)
        return NULL;
    memset(&m->list[len], 0, (more - len) * sizeof *m->list);
    m->len = more;
    s->misses = m;
    s->misses_bytes = sizeof *m + more * sizeof *m->list;
    return &m->list[len];
}

static void put_single(struct miss *at, const struct miss *miss)
{
    *at = *miss;
    at->first_at = at->at;
    at->count = at->streak = 1;
}

static bool is_answered(const struct fetching *f, const struct miss *miss)
{
    return miss->streak == 0 && (f == NULL || !(pools_marks(f->pools, miss->client) & POOLS_SHARED));
}

/* If no second value comes in time, a single thread has only read the key twice. */
bool miss_is_recent(const struct worker *w, const struct miss *miss)
{
    if (is_answered(protect_fetching(&w->exec), miss) && !is_before(w->steady, miss->lapses))
        return false;
    return since(w->steady, miss->at).ms < option_live(w->exec.options, lease_max_ms);
}

void miss_add(const struct worker *w, struct miss *at, const struct miss *miss)
{
    struct miss before = *at;

    if (at->key == 0 || !miss_is_recent(w, at)) {
        put_single(at, miss);
        return;
    }
    *at = *miss;
    at->streak = before.streak + 1;
    at->first_at = before.first_at;
    at->count = before.count + 1;
    at->several = true;
}

void misses_add(const struct worker *w, struct session *owner, const struct miss *miss)
{
    struct miss *at = misses_find(owner, miss->key, miss->client);

    if (at != NULL || (at = free_place(owner)) != NULL)
        miss_add(w, at, miss);
}

bool miss_take(const struct worker *w, struct miss *at, struct miss *taken)
{
    struct fetching *f = protect_fetching(&w->exec);

    *taken = *at;
    at->streak = 0;
    at->lapses =
        after(w->steady, (span){since(w->steady, at->first_at).ms * FETCHING_LOST_AFTER + LAPSE_MIN_MS});
    if (--at->count == 0 || !miss_is_recent(w, taken))
        at->key = 0;
    if (!miss_is_recent(w, taken))
        return false;
    if (taken->streak == 0 && f != NULL)
        pools_mark(f->pools, taken->client, POOLS_SHARED);
    return true;
}

bool misses_take(const struct worker *w, struct session *owner, uint64_t key, uint64_t client,
                 struct miss *taken)
{
    struct miss *at = misses_find(owner, key, client);

    return at != NULL && key != 0 && miss_take(w, at, taken);
}

void misses_put_back(struct session *owner, const struct miss *taken)
{
    struct miss *at = misses_find(owner, taken->key, taken->client);

    if (at == NULL) {
        if ((at = free_place(owner)) != NULL)
            put_single(at, taken);
        return;
    }
    at->count++;
    at->streak += taken->streak;
}

uint32_t misses_moved(const struct worker *w, struct slice name)
{
    const struct routes *r = w->routes.routes;

    return r != NULL ? r->moved[routes_granule(r, slot_of_key(name))] : 0;
}
