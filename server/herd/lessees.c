#include "server/herd/lessees.h"

#include <stdatomic.h>

#include "server/base/lock.h"
#include "server/base/pages.h"

enum { WAYS = 16, SETS = LESSEES_MAX / WAYS };

/* The atomic fields are written under the lock. Readers use them only to avoid taking it. */
struct set {
    pthread_mutex_t lock;
    _Atomic(const void *) connections[WAYS]; /* NULL: the row is free, or its client is gone */
    _Atomic uint64_t clients[WAYS];
    _Atomic uint64_t gone_tokens[WAYS]; /* 0: the row is free, or its client is connected */
    struct lessee rows[WAYS];
};

struct lessees {
    struct set sets[SETS];
};

/* Zero bytes are an unlocked mutex, so the table needs no memory until clients ask for leases. */
struct lessees *lessees_new(void)
{
    return pages_reserve(sizeof(struct lessees));
}

void lessees_free(struct lessees **lessees)
{
    pages_release(*lessees, sizeof **lessees);
    *lessees = NULL;
}

/* Returns the row of the key, or else the row that it would replace. */
static unsigned way_for(const struct set *s, uint64_t key)
{
    unsigned earliest = 0;

    for (unsigned way = 0; way < WAYS; way++) {
        if (s->rows[way].key == key)
            return way;
        if (is_before(s->rows[way].end, s->rows[earliest].end))
            earliest = way;
    }
    return earliest;
}

static void put(struct set *s, unsigned way, const struct lessee *lessee)
{
    s->rows[way] = *lessee;
    atomic_store_explicit(&s->connections[way], lessee->route.connection, memory_order_relaxed);
    atomic_store_explicit(&s->clients[way], lessee->route.client, memory_order_relaxed);
    atomic_store_explicit(&s->gone_tokens[way], 0, memory_order_relaxed);
}

void lessees_add(struct lessees *t, const struct lessee *lessee)
{
    struct set *s = &t->sets[lessee->key % SETS];
    LOCKED(&s->lock);

    put(s, way_for(s, lessee->key), lessee);
}

void lessees_remove(struct lessees *t, uint64_t key)
{
    struct set *s = &t->sets[key % SETS];
    LOCKED(&s->lock);
    unsigned way = way_for(s, key);

    if (s->rows[way].key == key)
        put(s, way, &(struct lessee){0});
}

bool lessees_has(struct lessees *t, uint64_t key, uint64_t owner)
{
    struct set *s = &t->sets[key % SETS];
    LOCKED(&s->lock);
    const struct lessee *row = &s->rows[way_for(s, key)];

    return row->key == key && row->owner == owner;
}

static bool matches(struct lessee_route wanted, struct lessee_route r)
{
    return (wanted.connection == NULL || wanted.connection == r.connection) &&
           (wanted.node == 0 || wanted.node == r.node) && (wanted.client == 0 || wanted.client == r.client);
}

static bool may_match(const struct set *s, unsigned way, struct lessee_route wanted)
{
    struct lessee_route r = {.connection = atomic_load_explicit(&s->connections[way], memory_order_relaxed),
                             .node = wanted.node};

    if (r.connection == NULL)
        return false;
    r.client = atomic_load_explicit(&s->clients[way], memory_order_relaxed);
    return matches(wanted, r);
}

static bool mark_gone(struct set *s, unsigned way, struct lessee_route route, struct lessee *copy)
{
    LOCKED(&s->lock);

    if (!matches(route, s->rows[way].route))
        return false;
    *copy = s->rows[way];
    atomic_store_explicit(&s->connections[way], NULL, memory_order_relaxed);
    atomic_store(&s->gone_tokens[way], copy->token);
    return true;
}

/* There is no index by client: the table is small, and only clients with lease commands cause a scan. */
void lessees_leave(struct lessees *t, struct lessee_route route, lessee_visitor *visit, void *arg)
{
    for (struct set *s = t->sets; s < t->sets + SETS; s++) {
        for (unsigned way = 0; way < WAYS; way++) {
            struct lessee gone;

            if (may_match(s, way, route) && mark_gone(s, way, route, &gone))
                visit(arg, &gone);
        }
    }
}

uint32_t lessees_takeover_ms(struct lessees *t, uint64_t key, uint64_t token)
{
    struct set *s = &t->sets[key % SETS];

    for (unsigned way = 0; token != 0 && way < WAYS; way++) {
        if (atomic_load(&s->gone_tokens[way]) == token) {
            LOCKED(&s->lock);

            return s->rows[way].token == token ? s->rows[way].takeover_ms : 0;
        }
    }
    return 0;
}
