/* placement.h - computes which node should own which granule, only from the list of nodes
 *
 * A granule is a range of neighbouring slots. All nodes compute exactly the same owners from the same list
 * of nodes. The order of the list and previous owners make no difference. Clients can do the same in any
 * language. cluster/PLACEMENT.md has the algorithm (version 1), test vectors and measurements. If the results
 * of this code change, the version number must change, too. Otherwise, nodes with different results would
 * send the keys back and forth. */
#ifndef CORRAL_PLACEMENT_H
#define CORRAL_PLACEMENT_H

#include <stddef.h>
#include <stdint.h>

#include "cluster/node_id.h"
#include "cluster/slot.h"

enum {
    GRANULES_MIN = 64,
    GRANULES_DEFAULT = 1024,
    GRANULES_MAX = SLOTS,
    /* By how many thousandths the share of a node may exceed its part of the weight. A smaller value gives a
     * better balance, but moves more keys. With a value of 50 in a cluster of 100 nodes, a fifth more keys
     * move than necessary. */
    HEADROOM_DEFAULT = 50,
    HEADROOM_MAX = 1000,
    PLACEMENT_NODES_MAX = SLOTS,
    /* With up to this number of equal nodes, each of them gets keys, and none more than 1.2 times its share.
     * Beyond it, there are too few granules. More of them would move the keys of clusters that exist. */
    PLACEMENT_NODES_EVEN = 200,
    NOBODY = 0xffff, /* used instead of the index of a node */
};

struct placement_node {
    struct node_id id; /* must be unique */
    uint16_t weight;   /* only the proportions matter; 0: owns nothing */
};

struct placement_rules {
    unsigned granules; /* a power of two from GRANULES_MIN to GRANULES_MAX */
    unsigned headroom; /* thousandths, 0 to HEADROOM_MAX */
};

static inline bool placement_rules_valid(struct placement_rules rules)
{
    return rules.granules >= GRANULES_MIN && rules.granules <= GRANULES_MAX &&
           (rules.granules & (rules.granules - 1)) == 0 && rules.headroom <= HEADROOM_MAX;
}

static inline unsigned granule_of_slot(unsigned slot, unsigned granules)
{
    return slot / (SLOTS / granules);
}

/* Writes the index of the owner of each granule. If no node has a weight, writes NOBODY for all granules.
 * Returns false if memory is short; `owners` is then undefined. */
bool placement_owners(const struct placement_node *nodes, size_t count, struct placement_rules rules,
                      uint16_t *owners);

/* For tests and for other implementations. The node with the lowest cost for a granule gets it. */
uint64_t placement_node_key(const struct node_id *id);
uint64_t placement_cost(uint64_t node_key, unsigned granule, unsigned weight);

#endif
