/* greedy_dual.h - the heap behind the policies gdsf and cost. They evict the item that is worth least for
 * its size.
 *
 * After Cherkasova, "Improving WWW proxies performance with greedy-dual-size-frequency caching policy",
 * 1998. The two policies calculate the worth of an item differently. For gdsf, it is uses / weight. For
 * cost, it is uses * cost of loading the item / weight.
 *
 * Rules:
 * (1) The priority of an item is L + its worth, where L is the priority of the last evicted item. So
 *     items that are not used any more lose their advantage over time. The priority is computed when the
 *     item arrives, at each use, and when its weight changes.
 * (2) The item with the lowest priority is evicted. If several have the same priority, it is the one
 *     whose priority was computed longest ago.
 * (3) Uses are counted up to uses_max.
 * (4) If the host reports the cost of an item, it is valid until the host reports another one. If the
 *     cost is unknown, the average of the last known costs is used.
 *
 * Priorities are integers in units of 2^-24, so the results are the same on every machine. They may
 * overflow. This does no harm, because the priorities in the heap never differ by more than half of the
 * range.
 *
 *   node: | place in the heap: 28 | its cost: 28 | uses: 8 |, or as in evict_list.h, uses 0
 *
 * The heap is like that of policy_ttl.c, but each element has four children. So it is half as deep, and the
 * children of an element share one or two cache lines. In a replay with 100,000 items, this takes 43 ns
 * for each request instead of 50. An item needs 16 bytes in addition to its node. If there is no memory
 * for a larger heap, new items wait in a list outside of it. They are evicted first, and they enter the
 * heap when there is room. */
#ifndef CORRAL_EVICT_GREEDY_DUAL_H
#define CORRAL_EVICT_GREEDY_DUAL_H

#include "server/base/check.h"
#include "server/evict/evict_cost.h"
#include "server/evict/evict_list.h"
#include "server/evict/policies.h"

#include <stdlib.h>

enum { HEAP_MIN = 64, UNIT_BITS = 24, WAYS = 4, USUAL_BITS = 8, USUAL_OF = 64 };

struct greedy_entry {
    uint64_t priority;
    /* decides between equal priorities. It may overflow, and then a few items are in the wrong order */
    uint32_t when;
    evict_id id;
};

struct evict_policy {
    const struct evict_host *host;
    uint64_t age; /* L */
    uint32_t now;
    unsigned uses_max;
    bool by_cost;
    uint32_t usual_cost;  /* average cost class (evict_cost.h) in units of 1/256. 0: no cost is known */
    uint32_t count, size; /* number of items in the heap, and its size */
    struct greedy_entry *heap;
    struct evict_list waiting;
};

static inline void greedy_end(struct evict_policy *p)
{
    free(p->heap);
}

static inline bool is_less(const struct greedy_entry *a, const struct greedy_entry *b)
{
    int64_t apart = (int64_t)(a->priority - b->priority);

    return apart < 0 || (apart == 0 && (int32_t)(a->when - b->when) < 0);
}

static inline void heap_set(struct evict_policy *p, uint32_t place, struct greedy_entry e)
{
    p->heap[place] = e;
    node_set_next(p->host->nodes, e.id, place);
}

/* Moves the element up while it is less than its parent. Otherwise, moves it down while one of its
 * children is less. */
static inline void settle(struct evict_policy *p, uint32_t place, struct greedy_entry e)
{
    while (place > 0 && is_less(&e, &p->heap[(place - 1) / WAYS])) {
        heap_set(p, place, p->heap[(place - 1) / WAYS]);
        place = (place - 1) / WAYS;
    }
    for (uint32_t child; (child = WAYS * place + 1) < p->count; place = child) {
        uint32_t end = child + WAYS < p->count ? child + WAYS : p->count;

        for (uint32_t other = child + 1; other < end; other++)
            child = is_less(&p->heap[other], &p->heap[child]) ? other : child;
        if (!is_less(&p->heap[child], &e))
            break;
        heap_set(p, place, p->heap[child]);
    }
    heap_set(p, place, e);
}

/* Updates the average cost. It is an average of logarithms. So one expensive report among a thousand
 * cheap lookups does not make all lookups look expensive. */
static inline void learn_cost(struct evict_policy *p, unsigned cost)
{
    int32_t now = (int32_t)(cost << USUAL_BITS), usual = (int32_t)p->usual_cost;

    p->usual_cost = usual == 0 ? (uint32_t)now : (uint32_t)(usual + (now - usual) / USUAL_OF);
}

static inline unsigned cost_of(struct evict_policy *p, evict_id id)
{
    unsigned cost = evict_host_cost(p->host, id);

    if (cost > 0) {
        node_set_prev(p->host->nodes, id, cost);
        learn_cost(p, cost);
    } else if ((cost = node_prev(p->host->nodes, id)) == 0) {
        cost = p->usual_cost > 0 ? p->usual_cost >> USUAL_BITS : 1;
    }
    return cost;
}

/* In units of 2^-24. */
static inline uint64_t worth_of(struct evict_policy *p, evict_id id, uint64_t uses, uint32_t weight)
{
    if (p->by_cost)
        uses *= evict_cost_quarters(cost_of(p, id));
    return (uses << UNIT_BITS) / (weight > 0 ? weight : 1);
}

/* Moves an item to the place that belongs to its number of uses and its weight. */
static inline void file_under(struct evict_policy *p, uint32_t place, evict_id id, uint8_t uses,
                              uint32_t weight)
{
    uint64_t worth = worth_of(p, id, uses, weight);

    node_set_mark(p->host->nodes, id, uses);
    settle(p, place, (struct greedy_entry){p->age + worth, p->now++, id});
}

static inline void heap_add(struct evict_policy *p, evict_id id, uint32_t weight)
{
    p->host->nodes[id] = 0;
    p->count++;
    file_under(p, p->count - 1, id, 1, weight);
}

static inline void heap_remove(struct evict_policy *p, uint32_t place)
{
    struct greedy_entry last = p->heap[--p->count];

    if (place < p->count)
        settle(p, place, last);
}

/* Makes sure that the heap has a free place. Returns false if there is not enough memory. */
static inline bool make_room(struct evict_policy *p)
{
    uint32_t size = p->size < HEAP_MIN ? HEAP_MIN : p->size + p->size / 2;
    struct greedy_entry *heap;

    if (p->count < p->size)
        return true;
    heap = realloc(p->heap, size * sizeof(heap[0]));
    if (heap == NULL)
        return false;
    p->heap = heap;
    p->size = size;
    return true;
}

static inline bool in_heap(const struct evict_policy *p, evict_id id)
{
    return node_mark(p->host->nodes, id) > 0;
}

static inline void greedy_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                                   unsigned queue)
{
    (void)hash, (void)queue;
    if (make_room(p))
        heap_add(p, id, weight);
    else
        list_push_head(&p->waiting, p->host->nodes, id, weight);
}

static inline void greedy_touched(struct evict_policy *p, evict_id id)
{
    uint8_t uses = node_mark(p->host->nodes, id);

    if (uses > 0)
        file_under(p, node_next(p->host->nodes, id), id, uses < p->uses_max ? (uint8_t)(uses + 1) : uses,
                   evict_host_weight(p->host, id));
}

static inline evict_id greedy_victim(struct evict_policy *p)
{
    if (p->waiting.count > 0)
        return p->waiting.tail;
    if (p->count == 0)
        return EVICT_NOBODY;
    p->age = p->heap[0].priority;
    return p->heap[0].id;
}

static inline void greedy_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                               unsigned queue, enum evict_reason why)
{
    uint64_t *nodes = p->host->nodes;

    (void)hash, (void)queue, (void)why;
    if (in_heap(p, id))
        heap_remove(p, node_next(nodes, id));
    else
        list_remove(&p->waiting, nodes, id, weight);
    nodes[id] = 0;
    if (p->waiting.count > 0 && p->count < p->size) {
        id = p->waiting.tail;
        weight = evict_host_weight(p->host, id);
        list_remove(&p->waiting, nodes, id, weight);
        heap_add(p, id, weight);
    }
}

static inline void greedy_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now,
                                  unsigned queue)
{
    (void)queue;
    if (in_heap(p, id))
        file_under(p, node_next(p->host->nodes, id), id, node_mark(p->host->nodes, id), now);
    else
        list_reweigh(&p->waiting, before, now);
}

static inline void greedy_moved(struct evict_policy *p, evict_id from, evict_id to)
{
    uint64_t *nodes = p->host->nodes;

    if (!in_heap(p, from)) {
        list_rename(&p->waiting, nodes, from, to);
        return;
    }
    nodes[to] = nodes[from];
    nodes[from] = 0;
    p->heap[node_next(nodes, to)].id = to;
}

/* Sorts the heap in place, like policy_ttl.c. The result is still a heap, because every ascending array is
 * one. */
static inline void heap_sort(struct evict_policy *p)
{
    uint32_t count = p->count;

    while (p->count > 1) {
        struct greedy_entry least = p->heap[0];

        heap_remove(p, 0);
        heap_set(p, p->count, least);
    }
    p->count = count;
    for (uint32_t i = 0, j = count; i + 1 < j; i++) {
        struct greedy_entry swapped = p->heap[i];

        j--;
        heap_set(p, i, p->heap[j]);
        heap_set(p, j, swapped);
    }
}

static inline void greedy_each_cold_first(struct evict_policy *p, void (*visit)(void *arg, evict_id id),
                                          void *arg)
{
    heap_sort(p);
    list_each_tail_first(&p->waiting, p->host->nodes, visit, arg);
    for (uint32_t i = 0; i < p->count; i++)
        visit(arg, p->heap[i].id);
}

static inline size_t greedy_more_bytes(const struct evict_policy *p)
{
    return p->size * sizeof(p->heap[0]);
}

static inline void greedy_check(const struct evict_policy *p)
{
    CHECK(p->count <= p->size);
    for (uint32_t i = 0; i < p->count; i++) {
        CHECK(in_heap(p, p->heap[i].id));
        CHECK(node_next(p->host->nodes, p->heap[i].id) == i);
        CHECK(i == 0 || !is_less(&p->heap[i], &p->heap[(i - 1) / WAYS]));
    }
    list_check(&p->waiting, p->host);
}

/* The members of struct evict_type that both policies share. */
#define GREEDY_DUAL                                                                                          \
    .linked = true, .size = sizeof(struct evict_policy), .end = greedy_end, .arriving = evict_no_ghosts,     \
    .admitted = greedy_admitted, .touched = greedy_touched, .victim = greedy_victim, .gone = greedy_gone,    \
    .resized = greedy_resized, .moved = greedy_moved, .each_cold_first = greedy_each_cold_first,             \
    .more_bytes = greedy_more_bytes, .check = greedy_check

#endif
