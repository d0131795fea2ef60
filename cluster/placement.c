/* placement.c - capacity-capped rendezvous hashing
 *
 * Each granule has a cost for each node, and prefers the node with the lowest cost. A node takes every
 * granule until it has reached its quota. After that, it takes a granule only if it is cheaper than its most
 * expensive one, which it gives back. The returned granule then asks its next node.
 *
 * Both sides use the same costs, so the result does not depend on the order of the granules. It is the same
 * as this: sort all pairs by (cost, granule, node id), and keep each pair whose granule is still free and
 * whose node has room.
 *
 * The computation needs a hash for each pair of granule and node, which takes 2.5 ns. For 16384 granules and
 * 1000 nodes, this is 40 ms for each change of the membership. */
#include "cluster/placement.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/hash/splitmix.h"

/* ---- costs ---- */

uint64_t placement_node_key(const struct node_id *id)
{
    uint64_t key = 0xcbf29ce484222325; /* FNV-1a */

    for (unsigned i = 0; i < NODE_ID_BYTES; i++)
        key = (key ^ id->bytes[i]) * 0x100000001b3;
    return key;
}

/* Returns element number `granule` of the SplitMix64 sequence that starts with the key of the node. */
static inline uint64_t draw(uint64_t node_key, unsigned granule)
{
    return splitmix(node_key + (granule + 1) * 0x9e3779b97f4a7c15);
}

/* Returns -log2(h / 2^64) in units of 2^-32, with an error of up to 5e-5. It uses only integers, so that all
 * machines get the same result. A test with every x has shown that the result never rises with h. */
static inline uint64_t minus_log2(uint64_t h)
{
    unsigned zeros = (unsigned)__builtin_clzll(h | 1);
    uint64_t x = (h | (h == 0)) << zeros << 1 >> 32; /* h = 2^(63 - zeros) x (1 + x / 2^32) */
    uint64_t q = 646535156 - (x * 192732170 >> 32);

    q = 1157828758 - (x * q >> 32);
    q = 1900173326 - (x * q >> 32);
    return ((uint64_t)(zeros + 1) << 32) - x - ((x * ((UINT64_C(1) << 32) - x) >> 32) * q >> 32);
}

/* h is a uniform random number, so -log(h) / weight has an exponential distribution with the rate `weight`.
 * Therefore, the probability that node i has the lowest cost is weight(i) / sum of all weights. */
uint64_t placement_cost(uint64_t node_key, unsigned granule, unsigned weight)
{
    return (minus_log2(draw(node_key, granule)) << 24) / weight;
}

/* ---- the matching ---- */

/* A node during the matching. The places are sorted by id, so their indices have the same order as the
 * ids. */
struct place {
    struct node_id id;
    uint64_t key;
    uint16_t node; /* index in the array of the caller */
    uint16_t weight;
    uint32_t quota, taken;
    uint64_t dearest;     /* cost of its most expensive granule if the node is full; otherwise UINT64_MAX */
    struct holding *held; /* a heap with the most expensive granule on top */
};

struct holding {
    uint64_t cost;
    uint16_t granule;
};

struct matching {
    uint64_t weight; /* of all nodes */
    size_t places_count;
    struct place *places;
    struct holding *holdings;
};

static bool dearer(const struct holding *a, const struct holding *b)
{
    return a->cost != b->cost ? a->cost > b->cost : a->granule > b->granule;
}

/* Returns true if the node would take the granule, either because it has room or instead of another one. */
static bool wants(const struct place *place, uint64_t cost, unsigned granule)
{
    struct holding one = {cost, (uint16_t)granule};

    return place->taken < place->quota || dearer(&place->held[0], &one);
}

static void heap_down(struct holding *heap, size_t count)
{
    struct holding top = heap[0];
    size_t at = 0;

    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count && dearer(&heap[child + 1], &heap[child]))
            child++;
        if (!dearer(&heap[child], &top))
            break;
        heap[at] = heap[child];
    }
    heap[at] = top;
}

static void heap_up(struct holding *heap, size_t at)
{
    struct holding one = heap[at];

    for (size_t parent; at > 0; at = parent) {
        parent = (at - 1) / 2;
        if (!dearer(&one, &heap[parent]))
            break;
        heap[at] = heap[parent];
    }
    heap[at] = one;
}

/* Returns the granule that lost its place, or NOBODY if there was room. */
static uint16_t place_take(struct place *place, uint64_t cost, uint16_t granule)
{
    uint16_t lost = NOBODY;

    if (place->taken < place->quota) {
        place->held[place->taken++] = (struct holding){cost, granule};
        heap_up(place->held, place->taken - 1);
    } else {
        lost = place->held[0].granule;
        place->held[0] = (struct holding){cost, granule};
        heap_down(place->held, place->taken);
    }
    if (place->taken == place->quota)
        place->dearest = place->held[0].cost;
    return lost;
}

/* Returns the cheapest node that takes this granule now. If a node refuses a granule, it will always refuse
 * it, because the most expensive granule of a full node only gets cheaper. So nothing has to be remembered
 * between two calls. A list of the next eight nodes was slower, because keeping it costs more than it saves.
 *
 * -log2(u) >= 1.44 (1 - u). This test excludes most nodes without computing the logarithm. */
static struct place *place_for(const struct matching *m, unsigned granule, uint64_t *cost)
{
    struct place *found = NULL;
    uint64_t least = UINT64_MAX;

    for (size_t i = 0; i < m->places_count; i++) {
        struct place *place = &m->places[i];
        uint64_t bound = place->dearest < least ? place->dearest : least;
        uint64_t h = draw(place->key, granule), c;

        if ((~h >> 32) * 1475 >> 10 > (uint64_t)((unsigned __int128)bound * place->weight >> 24) + 1)
            continue;
        c = (minus_log2(h) << 24) / place->weight;
        if (c < least && wants(place, c, granule)) {
            least = c;
            found = place;
        }
    }
    *cost = least;
    return found;
}

/* Finds a node for one granule. Returns the granule that has lost its node because of this, or NOBODY. */
static uint16_t settle(struct matching *m, uint16_t granule, uint16_t *result)
{
    uint64_t cost;
    /* If there is any node, the quotas have room for all granules. */
    struct place *place = place_for(m, granule, &cost);

    result[granule] = place != NULL ? place->node : NOBODY;
    return place != NULL ? place_take(place, cost, granule) : NOBODY;
}

/* ---- from the nodes of the caller to places, and back ---- */

static int by_id(const void *a, const void *b)
{
    const struct place *x = a, *y = b;

    return node_id_compare(&x->id, &y->id);
}

static bool matching_init(struct matching *m, const struct placement_node *nodes, size_t count,
                          struct placement_rules rules)
{
    CHECK(placement_rules_valid(rules) && count <= PLACEMENT_NODES_MAX);
    m->places = calloc(count > 0 ? count : 1, sizeof *m->places);
    if (m->places == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (nodes[i].weight == 0)
            continue;
        m->weight += nodes[i].weight;
        m->places[m->places_count++] = (struct place){.id = nodes[i].id,
                                                      .key = placement_node_key(&nodes[i].id),
                                                      .node = (uint16_t)i,
                                                      .weight = nodes[i].weight,
                                                      .dearest = UINT64_MAX};
    }
    qsort(m->places, m->places_count, sizeof *m->places, by_id);
    for (size_t i = 1; i < m->places_count; i++)
        CHECK(by_id(&m->places[i - 1], &m->places[i]) < 0);
    return true;
}

/* Computes the quotas, and allocates memory for that many granules. They are rounded up, so none is 0. */
static bool matching_place(struct matching *m, struct placement_rules rules)
{
    size_t all = 0;

    for (size_t i = 0; i < m->places_count; i++) {
        uint64_t share = (uint64_t)(1000 + rules.headroom) * rules.granules * m->places[i].weight;
        uint64_t quota = (share - 1) / (1000 * m->weight) + 1;

        m->places[i].quota = quota < rules.granules ? (uint32_t)quota : rules.granules;
        all += m->places[i].quota;
    }
    m->holdings = calloc(all > 0 ? all : 1, sizeof *m->holdings);
    if (m->holdings == NULL)
        return false;
    all = 0;
    for (size_t i = 0; i < m->places_count; i++) {
        m->places[i].held = m->holdings + all;
        all += m->places[i].quota;
    }
    return true;
}

bool placement_owners(const struct placement_node *nodes, size_t count, struct placement_rules rules,
                      uint16_t *owners)
{
    struct matching m = {0};
    bool ok = matching_init(&m, nodes, count, rules) && matching_place(&m, rules);

    for (unsigned g = 0; ok && g < rules.granules; g++) {
        for (uint16_t waiting = (uint16_t)g; waiting != NOBODY;)
            waiting = settle(&m, waiting, owners);
    }
    free(m.places);
    free(m.holdings);
    return ok;
}
