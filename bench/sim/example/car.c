/* car.c - an example of a policy: CAR, after Bansal and Modha, FAST 2004. It is ARC with two clocks instead
 * of two LRU lists.
 *
 * New items enter queue 0. An item that was hit moves to queue 1 instead of being evicted. Each queue has a
 * ghost, which remembers the keys of its victims. If such a key returns, the queue was too short, and its
 * share grows.
 *
 * server/evict/evict.h explains each function, and bench/sim/POLICIES.md how to run this file. */
#include "server/base/check.h"
#include "server/evict/ghost.h"
#include "server/evict/policies.h"
#include "server/evict/search_limit.h"

struct evict_policy {
    const struct evict_host *host; /* must be first */
    struct ghost *ghost[2];
    uint64_t capacity, target, weight[2]; /* target: the wanted weight of queue 0 */
    double rate;
};

static const struct evict_parameter parameters[] = {
    EVICT_PARAMETER(rate, 1, 0, 100, "how far a ghost hit moves the target"),
    {0},
};

static bool car_begin(struct evict_policy *p, const struct evict_config *config)
{
    p->capacity = config->capacity;
    return (p->ghost[0] = ghost_new()) != NULL && (p->ghost[1] = ghost_new()) != NULL;
}

static void car_end(struct evict_policy *p)
{
    ghost_free(&p->ghost[0]);
    ghost_free(&p->ghost[1]);
}

/* Returns the queue for a new item. */
static unsigned car_arriving(struct evict_policy *p, uint64_t hash, uint32_t weight)
{
    for (unsigned q = 0; q < 2; q++) {
        uint64_t own = ghost_weight(p->ghost[q]), other = ghost_weight(p->ghost[!q]), step, room;

        if (!ghost_take(p->ghost[q], hash))
            continue;
        step = evict_share(other > own ? other / own * weight : weight, p->rate);
        room = q == 0 ? p->capacity - p->target : p->target;
        step = step < room ? step : room;
        p->target = q == 0 ? p->target + step : p->target - step;
        return 1;
    }
    return 0;
}

static void car_set_capacity(struct evict_policy *p, uint64_t capacity)
{
    p->capacity = capacity;
    p->target = p->target < capacity ? p->target : capacity;
    while (p->weight[0] + ghost_weight(p->ghost[0]) > capacity && ghost_drop_oldest(p->ghost[0]))
        continue;
    while (ghost_weight(p->ghost[0]) + ghost_weight(p->ghost[1]) > capacity && ghost_drop_oldest(p->ghost[1]))
        continue;
}

static void car_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue)
{
    (void)id, (void)hash;
    p->weight[queue] += weight;
    car_set_capacity(p, p->capacity);
}

/* A running node has switched to this policy. */
static void car_adopted(struct evict_policy *p, uint64_t count, uint64_t weight)
{
    (void)count;
    p->weight[0] += weight;
}

/* The search has a limit, because clients wait for it. */
static evict_id car_victim(struct evict_policy *p)
{
    for (unsigned left = SEARCH_STEPS;; left--) {
        unsigned q = p->weight[1] > 0 && (p->weight[0] == 0 || p->weight[0] < p->target);
        evict_id id = evict_host_oldest(p->host, q);

        if (id == EVICT_NOBODY || left == 0 || evict_host_hits(p->host, id) == 0)
            return id;
        p->weight[q] -= evict_host_weight(p->host, id);
        p->weight[1] += evict_host_weight(p->host, id);
        evict_host_requeue(p->host, id, 1, 0);
    }
}

static void car_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                     enum evict_reason why)
{
    (void)id;
    p->weight[queue] -= weight;
    if (why == EVICT_EVICTED)
        ghost_push(p->ghost[queue], hash, weight);
}

static void car_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now, unsigned queue)
{
    (void)id;
    p->weight[queue] = p->weight[queue] - before + now;
}

static size_t car_more_bytes(const struct evict_policy *p)
{
    return ghost_bytes(p->ghost[0]) + ghost_bytes(p->ghost[1]);
}

static void car_check(const struct evict_policy *p)
{
    CHECK(p->target <= p->capacity);
    for (unsigned q = 0; q < 2; q++)
        CHECK((evict_host_oldest(p->host, q) == EVICT_NOBODY) == (p->weight[q] == 0));
}

const struct evict_type evict_car = {
    .name = "car",
    .queues = 2,
    .wants_hits = true,
    .size = sizeof(struct evict_policy),
    .begin = car_begin,
    .end = car_end,
    .arriving = car_arriving,
    .admitted = car_admitted,
    .adopted = car_adopted,
    .victim = car_victim,
    .gone = car_gone,
    .resized = car_resized,
    .set_capacity = car_set_capacity,
    .more_bytes = car_more_bytes,
    .check = car_check,
    .parameters = parameters,
};
