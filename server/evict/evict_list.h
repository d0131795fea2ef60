/* evict_list.h - doubly linked lists that are stored in the host's nodes.
 *
 * A node is one word: next:28 | prev:28 | mark:8. The policy can use the mark freely, for example for the
 * number of the list or a frequency. So the exact order costs 8 bytes for each item. 28 bits are enough,
 * because a shard never has memory for 2^28 items. */
#ifndef CORRAL_EVICT_LIST_H
#define CORRAL_EVICT_LIST_H

#include "server/base/check.h"
#include "server/evict/evict.h"

#define EVICT_LINK_BITS 28
#define EVICT_LINK_MASK ((UINT64_C(1) << EVICT_LINK_BITS) - 1)

/* `head` is the newest (or hottest) end, and `tail` the oldest one. */
struct evict_list {
    evict_id head, tail;
    uint64_t count;
    uint64_t weight;
};

static inline evict_id node_next(const uint64_t *nodes, evict_id id)
{
    return (evict_id)(nodes[id] & EVICT_LINK_MASK);
}
static inline evict_id node_prev(const uint64_t *nodes, evict_id id)
{
    return (evict_id)((nodes[id] >> EVICT_LINK_BITS) & EVICT_LINK_MASK);
}
static inline uint8_t node_mark(const uint64_t *nodes, evict_id id)
{
    return (uint8_t)(nodes[id] >> (2 * EVICT_LINK_BITS));
}
static inline void node_set_next(uint64_t *nodes, evict_id id, evict_id next)
{
    nodes[id] = (nodes[id] & ~EVICT_LINK_MASK) | next;
}
static inline void node_set_prev(uint64_t *nodes, evict_id id, evict_id prev)
{
    nodes[id] = (nodes[id] & ~(EVICT_LINK_MASK << EVICT_LINK_BITS)) | ((uint64_t)prev << EVICT_LINK_BITS);
}
static inline void node_set_mark(uint64_t *nodes, evict_id id, uint8_t mark)
{
    nodes[id] = (nodes[id] & ((UINT64_C(1) << (2 * EVICT_LINK_BITS)) - 1)) |
                ((uint64_t)mark << (2 * EVICT_LINK_BITS));
}

/* next points towards the tail, prev towards the head. */
static inline void list_push_head(struct evict_list *l, uint64_t *nodes, evict_id id, uint32_t weight)
{
    node_set_prev(nodes, id, EVICT_NOBODY);
    node_set_next(nodes, id, l->head);
    if (l->head != EVICT_NOBODY)
        node_set_prev(nodes, l->head, id);
    else
        l->tail = id;
    l->head = id;
    l->count++;
    l->weight += weight;
}

static inline void list_remove(struct evict_list *l, uint64_t *nodes, evict_id id, uint32_t weight)
{
    evict_id next = node_next(nodes, id), prev = node_prev(nodes, id);

    if (prev != EVICT_NOBODY)
        node_set_next(nodes, prev, next);
    else
        l->head = next;
    if (next != EVICT_NOBODY) {
        node_set_prev(nodes, next, prev);
    } else {
        l->tail = prev;
        /* This item will probably be removed next. Removing it changes its neighbour, so prefetch that
         * node. */
        __builtin_prefetch(&nodes[node_prev(nodes, prev)], 1);
    }
    l->count--;
    l->weight -= weight;
}

/* The id of an item has changed from `from` to `to`. nodes[to] gets the whole old node. */
static inline void list_rename(struct evict_list *l, uint64_t *nodes, evict_id from, evict_id to)
{
    evict_id next = node_next(nodes, from), prev = node_prev(nodes, from);

    nodes[to] = nodes[from];
    nodes[from] = 0;
    if (prev != EVICT_NOBODY)
        node_set_next(nodes, prev, to);
    else
        l->head = to;
    if (next != EVICT_NOBODY)
        node_set_prev(nodes, next, to);
    else
        l->tail = to;
}

/* Visits all items, beginning with the oldest. `visit` may overwrite the nodes that were already visited.
 * This happens when items are handed to another policy. */
static inline void list_each_tail_first(const struct evict_list *l, const uint64_t *nodes,
                                        void (*visit)(void *arg, evict_id id), void *arg)
{
    for (evict_id id = l->tail, prev; id != EVICT_NOBODY; id = prev) {
        prev = node_prev(nodes, id);
        visit(arg, id);
    }
}

/* Aborts if the links in the two directions, the count or the weight do not match. */
static inline void list_check(const struct evict_list *l, const struct evict_host *host)
{
    uint64_t count = 0, weight = 0;
    evict_id prev = EVICT_NOBODY;

    for (evict_id id = l->head; id != EVICT_NOBODY; id = node_next(host->nodes, id)) {
        CHECK(node_prev(host->nodes, id) == prev);
        CHECK(count < l->count);
        count++;
        weight += evict_host_weight(host, id);
        prev = id;
    }
    CHECK(l->tail == prev);
    CHECK(l->count == count);
    CHECK(l->weight == weight);
}

/* Also checks that all items of the list have this mark. */
static inline void list_check_marks(const struct evict_list *l, const struct evict_host *host, uint8_t mark)
{
    list_check(l, host);
    for (evict_id id = l->head; id != EVICT_NOBODY; id = node_next(host->nodes, id))
        CHECK(node_mark(host->nodes, id) == mark);
}

/* Used when the weight of an item changes. */
static inline void list_reweigh(struct evict_list *l, uint32_t before, uint32_t now)
{
    l->weight = l->weight - before + now;
}

#endif
