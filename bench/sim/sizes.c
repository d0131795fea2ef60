#include "bench/sim/sizes.h"
#include "bench/sim/node_memory.h"
#include "bench/sim/server_check.h"

#include <math.h>
#include <stdlib.h>

bool sizes_are_maxmemory(const struct sim_options *o, const struct sim_trace *t)
{
    return o->of_maxmemory || (!o->has_sizes && o->by == NULL && t->facts.maxmemory > 0);
}

static int ascending(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

/* The server's maxmemory and twice as much, and more steps of a factor of two up to a size that holds all
 * keys of the trace or the server with any of the usual policies. */
static unsigned around_maxmemory(const struct sim_trace *t, double packed, uint64_t *sizes)
{
    enum { MB = 1 << 20, SMALLER_MAX = 4 };
    const struct evict_type *lru = evict_type_find("lru");
    double headroom = t->facts.keys > 0 ? 1.25 : 1; /* what the server holds is an estimate */
    uint64_t now = (uint64_t)t->facts.maxmemory,
             all = node_maxmemory(t, lru,
                                  headroom * fmax(node_room_for_all(t, lru, packed), server_room(t, lru)));
    uint64_t size = now;
    unsigned n = 0;

    sizes[n++] = now;
    sizes[n++] = 2 * now;
    if (all < now || all > 2 * now)
        sizes[n++] = all;
    for (uint64_t larger = 4 * now; larger < all && n < SIZES_MAX - SMALLER_MAX; larger *= 2)
        sizes[n++] = larger;
    for (unsigned smaller = 0; smaller < SMALLER_MAX;) {
        size = size / 2 / MB * MB;
        if (node_room(t, lru, (double)size) < MB)
            break;
        if (size < all) {
            sizes[n++] = size;
            smaller++;
        }
    }
    return n;
}

static unsigned as_asked(const struct sim_options *o, const struct sim_trace *t, bool by_bytes,
                         uint64_t *sizes)
{
    double whole = (by_bytes ? (double)t->footprint : (double)t->unique) / t->sample;

    for (unsigned i = 0; i < o->size_count; i++) {
        sizes[i] = o->sizes[i].amount > 0 ? o->sizes[i].amount : (uint64_t)(o->sizes[i].share * whole);
        if (sizes[i] == 0)
            sizes[i] = 1;
    }
    return o->size_count;
}

unsigned sizes_choose(const struct sim_options *o, const struct sim_trace *t,
                      const struct sim_run_options *run, uint64_t *sizes)
{
    unsigned count = run->of_maxmemory && !o->of_maxmemory ? around_maxmemory(t, run->packed, sizes)
                                                           : as_asked(o, t, run->by_bytes, sizes);
    unsigned n = 0;

    qsort(sizes, count, sizeof(sizes[0]), ascending);
    for (unsigned i = 0; i < count; i++)
        if (n == 0 || sizes[n - 1] != sizes[i])
            sizes[n++] = sizes[i];
    return n;
}
