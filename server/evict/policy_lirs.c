/* policy_lirs.c - the policy LIRS: keeps the items with the shortest time between their last two uses.
 *
 * After Jiang and Zhang, "LIRS: an efficient low inter-reference recency set replacement policy",
 * SIGMETRICS'02.
 *
 * Almost the whole capacity belongs to LIR items, which have a short time between their uses. A hundredth
 * belongs to HIR items, which have a long one. HIR items wait in the queue Q and are evicted in its
 * order. In the paper, there is also a stack S. It contains all items that were used since the last use
 * of the oldest LIR item. Here, S is not a list. Instead, each item has a stamp of its last use. The item
 * is in S if its stamp is higher than that of the oldest LIR item. So the pruning of the paper is a
 * single comparison, and an item only needs links for one list.
 *
 * Rules:
 * (1) A new item becomes LIR if there is room for more LIR items, or if its ghost is in S. Otherwise, it
 *     becomes HIR.
 * (2) If a HIR item is hit, it becomes LIR if it is in S. Otherwise, it goes to the end of Q.
 * (3) While the LIR items weigh more than their share, the one that was used longest ago becomes HIR. It
 *     goes to the end of Q and is not in S.
 * (4) The item at the front of Q is evicted. If Q is empty, it is the LIR item that was used longest ago.
 *     An evicted HIR item that is in S leaves a ghost.
 * (5) Ghosts that are not in S are dropped. If there are more ghosts than items in the cache, the oldest
 *     ghosts are dropped, too. The paper has no such limit, but without it, keys that never return would
 *     fill the memory.
 *
 * Why one ghost for each item? With two, three or no limit, eight of the ten measured miss ratios change
 * by less than .004, and the other two get worse by .01 to .03.
 *
 * An item needs 16 bytes, or more if the ids have large gaps. A ghost needs 21 to 25 bytes. */
#include "server/base/check.h"
#include "server/evict/ghost.h"
#include "server/evict/evict_list.h"
#include "server/evict/policies.h"
#include "server/evict/search_limit.h"
#include "server/evict/stamps.h"

enum { IS_LIR = 1, IS_HIR = 2, HAS_STAMP = 4 }; /* the mark of a node */
enum { GHOSTS_PER_ITEM = 1 };

struct evict_policy {
    const struct evict_host *host;
    uint64_t capacity, now;
    struct evict_list lir, hir; /* `lir` is in the order of the last use, and `hir` is Q */
    struct ghost *ghosts;
    struct stamps *stamps; /* 0: the item is not in S */
    bool known;            /* the ghost of the new item was in S */
    double small;
};

static const struct evict_parameter parameters[] = {
    EVICT_PARAMETER(small, .01, 0, .9, "the share of the HIR items"),
    {0},
};

static bool lirs_begin(struct evict_policy *p, const struct evict_config *config)
{
    p->capacity = config->capacity;
    p->ghosts = ghost_new_stamped();
    p->stamps = stamps_new();
    return p->ghosts != NULL && p->stamps != NULL;
}

static void lirs_end(struct evict_policy *p)
{
    ghost_free(&p->ghosts);
    stamps_free(&p->stamps);
}

/* An item has no stamp if there was not enough memory for it. Then the policy always assumes that the
 * item is not in S. */
static bool has_stamp(const struct evict_policy *p, evict_id id)
{
    return (node_mark(p->host->nodes, id) & HAS_STAMP) != 0;
}

static uint64_t stamp_of(const struct evict_policy *p, evict_id id)
{
    return has_stamp(p, id) ? *stamps_at(p->stamps, id) : 0;
}

static void set_stamp(struct evict_policy *p, evict_id id, uint64_t stamp)
{
    if (has_stamp(p, id))
        *stamps_at(p->stamps, id) = stamp;
}

static bool is_lir(const struct evict_policy *p, evict_id id)
{
    return (node_mark(p->host->nodes, id) & IS_LIR) != 0;
}

/* Returns the lowest stamp of S. Items with a lower stamp are not in S. */
static uint64_t bottom(const struct evict_policy *p)
{
    return p->lir.count > 0 ? stamp_of(p, p->lir.tail) : UINT64_MAX;
}

static bool in_stack(const struct evict_policy *p, evict_id id)
{
    return stamp_of(p, id) > bottom(p);
}

static uint64_t lir_share(const struct evict_policy *p)
{
    uint64_t hir = evict_share(p->capacity, p->small);

    if (hir == 0)
        hir = 1;
    return p->capacity > hir ? p->capacity - hir : 0;
}

static void trim_ghosts(struct evict_policy *p)
{
    uint64_t most = GHOSTS_PER_ITEM * (p->lir.count + p->hir.count), from = bottom(p);

    /* One hit of the oldest LIR item can make all ghosts obsolete. Then later calls drop the rest. */
    for (unsigned left = SEARCH_STEPS; left > 0 && ghost_count(p->ghosts) > 0; left--) {
        if (ghost_oldest_stamp(p->ghosts) >= from && ghost_count(p->ghosts) <= most)
            return;
        ghost_drop_oldest(p->ghosts);
    }
}

static void push(struct evict_policy *p, uint8_t mark, evict_id id, uint32_t weight)
{
    node_set_mark(p->host->nodes, id, (uint8_t)(mark | (node_mark(p->host->nodes, id) & HAS_STAMP)));
    list_push_head(mark == IS_LIR ? &p->lir : &p->hir, p->host->nodes, id, weight);
}

/* Changes LIR items to HIR while they weigh more than their share. One LIR item always stays. */
static void demote(struct evict_policy *p)
{
    while (p->lir.weight > lir_share(p) && p->lir.count > 1) {
        evict_id id = p->lir.tail;
        uint32_t weight = evict_host_weight(p->host, id);

        list_remove(&p->lir, p->host->nodes, id, weight);
        set_stamp(p, id, 0);
        push(p, IS_HIR, id, weight);
    }
    trim_ghosts(p);
}

static void lirs_expects(const struct evict_policy *p, uint64_t hash)
{
    ghost_prefetch(p->ghosts, hash);
}

static unsigned lirs_arriving(struct evict_policy *p, uint64_t hash, uint32_t weight)
{
    (void)weight;
    p->known = ghost_take(p->ghosts, hash);
    return 0;
}

static void lirs_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue)
{
    bool lir = p->known || p->lir.weight + weight <= lir_share(p);

    (void)hash, (void)queue;
    p->known = false;
    node_set_mark(p->host->nodes, id, stamps_claim(p->stamps, id) ? HAS_STAMP : 0);
    set_stamp(p, id, ++p->now);
    push(p, lir ? IS_LIR : IS_HIR, id, weight);
    if (lir)
        demote(p);
}

/* An item that is read twice within a short time becomes LIR, which is evicted last. */
static void lirs_touched(struct evict_policy *p, evict_id id)
{
    uint64_t *nodes = p->host->nodes;
    uint32_t weight;

    if (is_lir(p, id)) {
        bool was_bottom = p->lir.tail == id;

        set_stamp(p, id, ++p->now);
        if (p->lir.head != id) {
            list_remove(&p->lir, nodes, id, 0);
            list_push_head(&p->lir, nodes, id, 0);
        }
        if (was_bottom)
            trim_ghosts(p);
        return;
    }
    weight = evict_host_weight(p->host, id);
    list_remove(&p->hir, nodes, id, weight);
    if (in_stack(p, id)) {
        set_stamp(p, id, ++p->now);
        push(p, IS_LIR, id, weight);
        demote(p);
    } else {
        set_stamp(p, id, ++p->now);
        push(p, IS_HIR, id, weight);
    }
}

static evict_id lirs_victim(struct evict_policy *p)
{
    return p->hir.count > 0 ? p->hir.tail : p->lir.tail;
}

static void lirs_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                      enum evict_reason why)
{
    bool lir = is_lir(p, id);

    (void)queue;
    if (!lir && why == EVICT_EVICTED && in_stack(p, id))
        ghost_push_stamped(p->ghosts, hash, weight, stamp_of(p, id));
    list_remove(lir ? &p->lir : &p->hir, p->host->nodes, id, weight);
    if (has_stamp(p, id))
        stamps_release(p->stamps, id);
    p->host->nodes[id] = 0;
    trim_ghosts(p);
}

static void lirs_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now, unsigned queue)
{
    (void)queue;
    list_reweigh(is_lir(p, id) ? &p->lir : &p->hir, before, now);
    demote(p);
}

static void lirs_moved(struct evict_policy *p, evict_id from, evict_id to)
{
    uint64_t *nodes = p->host->nodes, stamp = stamp_of(p, from);
    uint8_t mark = is_lir(p, from) ? IS_LIR : IS_HIR;

    if (has_stamp(p, from))
        stamps_release(p->stamps, from);
    list_rename(mark == IS_LIR ? &p->lir : &p->hir, nodes, from, to);
    node_set_mark(nodes, to, stamps_claim(p->stamps, to) ? (uint8_t)(mark | HAS_STAMP) : mark);
    set_stamp(p, to, stamp);
}

static void lirs_set_capacity(struct evict_policy *p, uint64_t capacity)
{
    p->capacity = capacity;
    demote(p);
}

static void lirs_each_cold_first(struct evict_policy *p, void (*visit)(void *arg, evict_id id), void *arg)
{
    list_each_tail_first(&p->hir, p->host->nodes, visit, arg);
    list_each_tail_first(&p->lir, p->host->nodes, visit, arg);
}

static size_t lirs_more_bytes(const struct evict_policy *p)
{
    return ghost_bytes(p->ghosts) + p->stamps->bytes;
}

static void lirs_check(const struct evict_policy *p)
{
    uint64_t before = UINT64_MAX;

    list_check(&p->lir, p->host);
    list_check(&p->hir, p->host);
    for (evict_id id = p->lir.head; id != EVICT_NOBODY; id = node_next(p->host->nodes, id)) {
        CHECK(is_lir(p, id));
        CHECK(stamp_of(p, id) < before || stamp_of(p, id) == 0);
        before = stamp_of(p, id);
    }
    for (evict_id id = p->hir.head; id != EVICT_NOBODY; id = node_next(p->host->nodes, id))
        CHECK(!is_lir(p, id));
    ghost_check(p->ghosts);
    CHECK(ghost_count(p->ghosts) <= GHOSTS_PER_ITEM * (p->lir.count + p->hir.count));
}

const struct evict_type evict_lirs = {
    .name = "lirs",
    .linked = true,
    .size = sizeof(struct evict_policy),
    .begin = lirs_begin,
    .end = lirs_end,
    .expects = lirs_expects,
    .arriving = lirs_arriving,
    .admitted = lirs_admitted,
    .touched = lirs_touched,
    .victim = lirs_victim,
    .gone = lirs_gone,
    .resized = lirs_resized,
    .moved = lirs_moved,
    .set_capacity = lirs_set_capacity,
    .each_cold_first = lirs_each_cold_first,
    .more_bytes = lirs_more_bytes,
    .check = lirs_check,
    .parameters = parameters,
};
