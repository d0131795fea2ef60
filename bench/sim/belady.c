/* belady.c - policies that know the future. They show the limit that no real policy can exceed.
 *
 * belady      evicts the key whose next request is the latest. This gives the
 *             fewest possible misses if every weight is 1 (Belady, 1966).
 * beladysize  takes CANDIDATES random items, and evicts the one with the largest
 *             product of weight and time until its next request. With weights, this
 *             is close to the fewest possible misses. Finding the exact optimum is
 *             NP-hard.
 *
 * They need the next request of each key from the replay, so they are here and not among the policies of the
 * server. Both store the items in an array, and the node of an item contains its index. For belady, the array
 * is a heap with the latest next request on top. */
#include "bench/sim/belady.h"
#include "bench/sim/replay.h"
#include "server/base/check.h"
#include "server/evict/evict_list.h"
#include "server/evict/policies.h"

#include <stdlib.h>

enum { CANDIDATES = 64, SIZE_MIN = 1024 };

struct entry {
    uint32_t next_use;
    evict_id id;
};

struct evict_policy {
    const struct evict_host *host;
    struct entry *entries;
    uint32_t count, size, now;
    uint64_t rng;
};

static bool belady_begin(struct evict_policy *p, const struct evict_config *config)
{
    p->rng = config->seed * 2 + 1;
    return true;
}

static void belady_end(struct evict_policy *p)
{
    free(p->entries);
}

static void put(struct evict_policy *p, uint32_t place, struct entry e)
{
    p->entries[place] = e;
    node_set_next(p->host->nodes, e.id, place);
}

static void settle(struct evict_policy *p, uint32_t place, struct entry e)
{
    while (place > 0 && e.next_use > p->entries[(place - 1) / 2].next_use) {
        put(p, place, p->entries[(place - 1) / 2]);
        place = (place - 1) / 2;
    }
    for (uint32_t child; (child = 2 * place + 1) < p->count; place = child) {
        if (child + 1 < p->count && p->entries[child + 1].next_use > p->entries[child].next_use)
            child++;
        if (p->entries[child].next_use <= e.next_use)
            break;
        put(p, place, p->entries[child]);
    }
    put(p, place, e);
}

static struct entry entry_of(const struct evict_policy *p, evict_id id)
{
    return (struct entry){replay_next_use(p->host->ctx, id), id};
}

/* Without memory, the simulator has no useful result, so it may stop here. */
static void make_place(struct evict_policy *p)
{
    if (p->count == p->size) {
        p->size = p->size < SIZE_MIN ? SIZE_MIN : p->size * 2;
        p->entries = realloc(p->entries, p->size * sizeof(p->entries[0]));
        CHECK(p->entries != NULL);
    }
    p->count++;
}

static void belady_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                            unsigned queue)
{
    (void)hash, (void)weight, (void)queue;
    make_place(p);
    settle(p, p->count - 1, entry_of(p, id));
}

static void belady_touched(struct evict_policy *p, evict_id id)
{
    settle(p, node_next(p->host->nodes, id), entry_of(p, id));
}

static evict_id belady_victim(struct evict_policy *p)
{
    return p->count > 0 ? p->entries[0].id : EVICT_NOBODY;
}

static void belady_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                        enum evict_reason why)
{
    uint32_t place = node_next(p->host->nodes, id);
    struct entry last = p->entries[--p->count];

    (void)hash, (void)weight, (void)queue, (void)why;
    if (place < p->count)
        settle(p, place, last);
    p->host->nodes[id] = 0;
}

static void size_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue)
{
    (void)hash, (void)weight, (void)queue;
    make_place(p);
    put(p, p->count - 1, (struct entry){0, id});
    p->now++;
}

static void size_touched(struct evict_policy *p, evict_id id)
{
    (void)id;
    p->now++;
}

static void size_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                      enum evict_reason why)
{
    uint32_t place = node_next(p->host->nodes, id);
    struct entry last = p->entries[--p->count];

    (void)hash, (void)weight, (void)queue, (void)why;
    if (place < p->count)
        put(p, place, last);
    p->host->nodes[id] = 0;
}

static evict_id size_victim(struct evict_policy *p)
{
    evict_id worst = EVICT_NOBODY;
    double most = -1;

    if (replay_next_use(p->host->ctx, BELADY_NOW) > p->now)
        p->now = replay_next_use(p->host->ctx, BELADY_NOW);
    for (unsigned i = 0; p->count > 0 && i < CANDIDATES; i++) {
        uint32_t next;
        double cost;
        evict_id id;

        p->rng = p->rng * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        id = p->entries[((p->rng >> 32) * p->count) >> 32].id;
        next = replay_next_use(p->host->ctx, id);
        cost = next == REPLAY_NEVER ? 1e300 : (double)(next - p->now) * p->host->weight(p->host->ctx, id);
        if (cost > most) {
            most = cost;
            worst = id;
        }
        if (next == REPLAY_NEVER)
            break;
    }
    return worst;
}

static void belady_moved(struct evict_policy *p, evict_id from, evict_id to)
{
    (void)p, (void)from, (void)to; /* in a replay, ids are keys and never change */
    CHECK_UNREACHABLE();
}

static void belady_each(struct evict_policy *p, void (*visit)(void *arg, evict_id id), void *arg)
{
    for (uint32_t i = 0; i < p->count; i++)
        visit(arg, p->entries[i].id);
}

static size_t belady_more_bytes(const struct evict_policy *p)
{
    return p->size * sizeof(p->entries[0]);
}

static void belady_check(const struct evict_policy *p)
{
    for (uint32_t i = 0; i < p->count; i++)
        CHECK(node_next(p->host->nodes, p->entries[i].id) == i);
}

const struct evict_type sim_belady = {
    .name = "belady",
    .linked = true,
    .size = sizeof(struct evict_policy),
    .begin = belady_begin,
    .end = belady_end,
    .arriving = evict_no_ghosts,
    .admitted = belady_admitted,
    .touched = belady_touched,
    .victim = belady_victim,
    .gone = belady_gone,
    .moved = belady_moved,
    .each_cold_first = belady_each,
    .more_bytes = belady_more_bytes,
    .check = belady_check,
};

const struct evict_type sim_beladysize = {
    .name = "beladysize",
    .linked = true,
    .size = sizeof(struct evict_policy),
    .begin = belady_begin,
    .end = belady_end,
    .arriving = evict_no_ghosts,
    .admitted = size_admitted,
    .touched = size_touched,
    .victim = size_victim,
    .gone = size_gone,
    .moved = belady_moved,
    .each_cold_first = belady_each,
    .more_bytes = belady_more_bytes,
    .check = belady_check,
};
