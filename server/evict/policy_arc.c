/* policy_arc.c - the policy ARC: a list for recent keys and one for frequent keys, which adapt their sizes to
 * the requests.
 *
 * After Megiddo and Modha, FAST'03. T1 contains recently used items, and T2 frequently used ones. B1 and
 * B2 are their ghosts. They determine how large T1 and T2 should be.
 *
 * Rules, where c is the capacity and p the target size of T1:
 * (1) A hit moves the item to the new end of T2. A new item also goes there if B1 or B2 remembers it.
 *     Otherwise, it goes to T1.
 * (2) If it was found in B1, p grows by max(|B2|/|B1|, 1). If it was found in B2, p shrinks by
 *     max(|B1|/|B2|, 1). The ratio is computed before the ghost is removed. p is a real number within
 *     0..c.
 * (3) The oldest item of T1 is evicted if |T1| > p, or if |T1| = p and the new item was found in B2.
 *     Otherwise, the oldest item of T2 is evicted. Its ghost goes to B1 or B2.
 * (4) If the new item is unknown, the oldest ghosts of B1 are dropped until |T1|+|B1| is below c. If T1
 *     alone is that large, its oldest item is evicted without a ghost. The oldest ghosts of B2 are
 *     dropped until all four lists together are below 2c.
 *
 * All |sizes| are weights. So the steps of p are multiplied by the weight of the new item, and rule (4)
 * may drop several ghosts. If every item weighs 1, this is exactly the algorithm of the paper. */
#include "server/base/check.h"
#include "server/evict/ghost.h"
#include "server/evict/evict_list.h"
#include "server/evict/policies.h"

enum { IN_T1 = 1, IN_T2 = 2 }; /* the mark of a node */

enum newcomer { NEWCOMER_NONE, NEWCOMER_UNKNOWN, NEWCOMER_IN_B1, NEWCOMER_IN_B2 };

struct evict_policy {
    const struct evict_host *host;
    uint64_t capacity;
    double target; /* p, the target weight of T1 */
    struct evict_list t1, t2;
    struct ghost *b1, *b2;
    enum newcomer newcomer; /* valid between arriving() and admitted() */
    uint32_t newcomer_weight;
    evict_id no_ghost; /* the evicted item that gets no ghost */
};

static bool arc_begin(struct evict_policy *p, const struct evict_config *config)
{
    p->capacity = config->capacity;
    p->b1 = ghost_new();
    p->b2 = ghost_new();
    return p->b1 != NULL && p->b2 != NULL;
}

static void arc_end(struct evict_policy *p)
{
    ghost_free(&p->b1);
    ghost_free(&p->b2);
}

/* Drops ghosts until another `weight` fits: T1 and B1 within c, and all four lists within 2c. */
static void trim_ghosts(struct evict_policy *p, uint64_t weight)
{
    while (p->t1.weight + ghost_weight(p->b1) + weight > p->capacity)
        if (!ghost_drop_oldest(p->b1))
            break;
    while (p->t1.weight + p->t2.weight + ghost_weight(p->b1) + ghost_weight(p->b2) + weight > 2 * p->capacity)
        if (!ghost_drop_oldest(p->b2) && !ghost_drop_oldest(p->b1))
            break;
}

/* Returns how far a hit in a ghost list of weight `mine` moves the target. */
static double step(uint64_t mine, uint64_t other, uint32_t weight)
{
    double ratio = (double)other / (double)mine;

    return (ratio > 1 ? ratio : 1) * weight;
}

static void arc_expects(const struct evict_policy *p, uint64_t hash)
{
    ghost_prefetch(p->b1, hash);
    ghost_prefetch(p->b2, hash);
}

static unsigned arc_arriving(struct evict_policy *p, uint64_t hash, uint32_t weight)
{
    uint64_t b1 = ghost_weight(p->b1), b2 = ghost_weight(p->b2);

    p->newcomer_weight = weight;
    if (ghost_take(p->b1, hash)) {
        p->newcomer = NEWCOMER_IN_B1;
        p->target += step(b1, b2, weight);
        if (p->target > (double)p->capacity)
            p->target = (double)p->capacity;
    } else if (ghost_take(p->b2, hash)) {
        p->newcomer = NEWCOMER_IN_B2;
        p->target -= step(b2, b1, weight);
        if (p->target < 0)
            p->target = 0;
    } else {
        p->newcomer = NEWCOMER_UNKNOWN;
        trim_ghosts(p, weight);
    }
    return 0;
}

static void arc_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue)
{
    bool known = p->newcomer == NEWCOMER_IN_B1 || p->newcomer == NEWCOMER_IN_B2;

    (void)hash, (void)queue;
    node_set_mark(p->host->nodes, id, known ? IN_T2 : IN_T1);
    list_push_head(known ? &p->t2 : &p->t1, p->host->nodes, id, weight);
    p->newcomer = NEWCOMER_NONE;
    trim_ghosts(p, 0);
}

static struct evict_list *list_of(struct evict_policy *p, evict_id id)
{
    return node_mark(p->host->nodes, id) == IN_T1 ? &p->t1 : &p->t2;
}

static void arc_touched(struct evict_policy *p, evict_id id)
{
    uint64_t *nodes = p->host->nodes;

    if (p->t2.head == id)
        return;
    if (node_mark(nodes, id) == IN_T1) {
        uint32_t weight = evict_host_weight(p->host, id);

        list_remove(&p->t1, nodes, id, weight);
        node_set_mark(nodes, id, IN_T2);
        list_push_head(&p->t2, nodes, id, weight);
    } else {
        list_remove(&p->t2, nodes, id, 0);
        list_push_head(&p->t2, nodes, id, 0);
    }
}

static evict_id arc_victim(struct evict_policy *p)
{
    double t1 = (double)p->t1.weight;

    if (p->newcomer == NEWCOMER_UNKNOWN && p->t1.count > 0 && ghost_count(p->b1) == 0 &&
        p->t1.weight + p->newcomer_weight > p->capacity) {
        p->no_ghost = p->t1.tail;
        return p->t1.tail;
    }
    p->no_ghost = EVICT_NOBODY;
    if (p->t2.count == 0 ||
        (p->t1.count > 0 && (t1 > p->target || (p->newcomer == NEWCOMER_IN_B2 && t1 >= p->target))))
        return p->t1.tail;
    return p->t2.tail;
}

static void arc_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                     enum evict_reason why)
{
    struct evict_list *list = list_of(p, id);

    (void)queue;
    list_remove(list, p->host->nodes, id, weight);
    p->host->nodes[id] = 0;
    if (why == EVICT_EVICTED && id != p->no_ghost) {
        ghost_push(list == &p->t1 ? p->b1 : p->b2, hash, weight);
        trim_ghosts(p, 0);
    }
    p->no_ghost = EVICT_NOBODY;
}

static void arc_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now, unsigned queue)
{
    (void)queue;
    list_reweigh(list_of(p, id), before, now);
    trim_ghosts(p, 0);
}

static void arc_moved(struct evict_policy *p, evict_id from, evict_id to)
{
    if (p->no_ghost == from)
        p->no_ghost = to;
    list_rename(list_of(p, from), p->host->nodes, from, to);
}

static void arc_set_capacity(struct evict_policy *p, uint64_t capacity)
{
    /* Keep the proportion between T1 and T2, because the policy has learnt this proportion. */
    p->target = p->capacity > 0 ? p->target / (double)p->capacity * (double)capacity : 0;
    p->capacity = capacity;
    trim_ghosts(p, 0);
}

static void arc_each_cold_first(struct evict_policy *p, void (*visit)(void *arg, evict_id id), void *arg)
{
    list_each_tail_first(&p->t1, p->host->nodes, visit, arg);
    list_each_tail_first(&p->t2, p->host->nodes, visit, arg);
}

static size_t arc_more_bytes(const struct evict_policy *p)
{
    return ghost_bytes(p->b1) + ghost_bytes(p->b2);
}

static void arc_check(const struct evict_policy *p)
{
    list_check_marks(&p->t1, p->host, IN_T1);
    list_check_marks(&p->t2, p->host, IN_T2);
    ghost_check(p->b1);
    ghost_check(p->b2);
    CHECK(p->target >= 0 && p->target <= (double)p->capacity);
    CHECK(ghost_count(p->b1) == 0 || p->t1.weight + ghost_weight(p->b1) <= p->capacity);
}

const struct evict_type evict_arc = {
    .name = "arc",
    .linked = true,
    .size = sizeof(struct evict_policy),
    .begin = arc_begin,
    .end = arc_end,
    .expects = arc_expects,
    .arriving = arc_arriving,
    .admitted = arc_admitted,
    .touched = arc_touched,
    .victim = arc_victim,
    .gone = arc_gone,
    .resized = arc_resized,
    .moved = arc_moved,
    .set_capacity = arc_set_capacity,
    .each_cold_first = arc_each_cold_first,
    .more_bytes = arc_more_bytes,
    .check = arc_check,
};
