/* policy_sieve.c - the policy SIEVE: a list in which no item moves, and a hand that searches it for unused
 * items.
 *
 * Rules:
 * (1) New items are added at the head.
 * (2) The hand moves from the tail to the head, and then starts at the tail again.
 * (3) If an item was hit since the last visit of the hand, the hand clears its hits and moves on. The
 *     item keeps its place; if it moved, this policy would be CLOCK. The first item that was not hit is
 *     evicted.
 * (4) Then the hand continues with the next item towards the head. It does the same if its current item
 *     is removed for another reason.
 * (5) If a search takes too long (search_limit.h), the item at the hand is evicted whatever its hits.
 *
 * Items are removed from the middle, so the list needs links. A hit only changes the hit bits of the
 * host. */
#include "server/base/check.h"
#include "server/evict/evict_list.h"
#include "server/evict/policies.h"
#include "server/evict/search_limit.h"

struct evict_policy {
    const struct evict_host *host;
    struct evict_list list;
    evict_id hand; /* the next item to visit. EVICT_NOBODY: start at the tail */
    struct search_limit search;
    bool gave_up; /* in the last search */
};

static void sieve_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                           unsigned queue)
{
    (void)hash, (void)queue;
    list_push_head(&p->list, p->host->nodes, id, weight);
    search_reset(&p->search);
}

static evict_id sieve_victim(struct evict_policy *p)
{
    const struct evict_host *host = p->host;
    evict_id id = p->hand != EVICT_NOBODY ? p->hand : p->list.tail;
    /* The hand often meets long runs of popular items, and a step moves nothing. So it may go further,
     * unless this has just failed. */
    unsigned left = search_steps(&p->search) * (p->gave_up ? 1 : 4);

    for (; left > 0 && id != EVICT_NOBODY && evict_host_hits(host, id) != 0; left--) {
        evict_host_set_hits(host, id, 0);
        id = node_prev(host->nodes, id);
        if (id == EVICT_NOBODY)
            id = p->list.tail;
    }
    p->gave_up = left == 0;
    if (p->gave_up)
        search_gave_up(&p->search);
    else
        search_reset(&p->search);
    p->hand = id;
    return id;
}

static void sieve_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                       enum evict_reason why)
{
    (void)hash, (void)queue, (void)why;
    if (p->hand == id)
        p->hand = node_prev(p->host->nodes, id);
    list_remove(&p->list, p->host->nodes, id, weight);
    p->host->nodes[id] = 0;
}

static void sieve_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now, unsigned queue)
{
    (void)id, (void)queue;
    list_reweigh(&p->list, before, now);
}

static void sieve_moved(struct evict_policy *p, evict_id from, evict_id to)
{
    if (p->hand == from)
        p->hand = to;
    list_rename(&p->list, p->host->nodes, from, to);
}

static void sieve_each_cold_first(struct evict_policy *p, void (*visit)(void *arg, evict_id id), void *arg)
{
    list_each_tail_first(&p->list, p->host->nodes, visit, arg);
}

static void sieve_check(const struct evict_policy *p)
{
    bool hand_found = p->hand == EVICT_NOBODY;

    list_check(&p->list, p->host);
    for (evict_id id = p->list.head; id != EVICT_NOBODY && !hand_found; id = node_next(p->host->nodes, id))
        hand_found = id == p->hand;
    CHECK(hand_found);
}

const struct evict_type evict_sieve = {
    .name = "sieve",
    .linked = true,
    .wants_hits = true,
    .size = sizeof(struct evict_policy),
    .arriving = evict_no_ghosts,
    .admitted = sieve_admitted,
    .victim = sieve_victim,
    .gone = sieve_gone,
    .resized = sieve_resized,
    .moved = sieve_moved,
    .each_cold_first = sieve_each_cold_first,
    .check = sieve_check,
};
