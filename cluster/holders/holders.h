/* holders.h - the table of holders, which all nodes have: which process serves each granule
 *
 * This is the slot map of Redis Cluster, and it also spreads by gossip. But each granule has its own version,
 * where Redis has one `configEpoch` for all slots of a node.
 *
 * Rules:
 * (1) If two nodes have different entries for a granule, the higher version wins. For equal versions the
 * lower node id wins, and for equal ids the later process. Nothing else is merged. So all nodes that got the
 * same entries have the same table, regardless of the order.
 * (2) A holder is a process, not a node. So a restarted node holds nothing.
 * (3) A new entry has a higher version than the old one. It is made by the holder if it gives the granule
 * away, and by the owner if the holder is dead.
 * (4) Versions are counted in terms. Normally, each new entry begins a new term. If a node can no longer
 * reach most of the nodes that it knows, it only adds 1. So when the two sides of a partition meet again,
 * the entries of the larger side win.
 * (5) The highest bits of a version are the *loss count*. It rises when a holder with a lease has to go on
 * without the granule's kept keys. */
#ifndef CORRAL_HOLDERS_H
#define CORRAL_HOLDERS_H

#include <stdint.h>

#include "cluster/node_id.h"

/* A digest has one number for each bucket. Granule g is in bucket g % HOLDERS_BUCKETS. */
enum { HOLDERS_BUCKETS = 16 };
#define HOLDERS_VERSION_MAX (UINT64_C(1) << 48)
enum { HOLDERS_TERM_BITS = 16 };

/* Returns the version of the entry that replaces one with this version. `cut_off` is true if the node can no
 * longer reach most of the others. */
static inline uint64_t holders_next(uint64_t version, bool cut_off)
{
    uint64_t term = ((version >> HOLDERS_TERM_BITS) + 1) << HOLDERS_TERM_BITS;

    return cut_off || term > HOLDERS_VERSION_MAX ? version + 1 : term;
}

/* This leaves 262,144 terms before they spill into the count, which only causes a needless report. The count
 * stops early enough to leave versions for later holders. */
enum { HOLDERS_LOSS_SHIFT = 34, HOLDERS_LOSSES_MAX = 16000 };

static inline uint16_t holders_losses(uint64_t version)
{
    return (uint16_t)(version >> HOLDERS_LOSS_SHIFT);
}

static inline uint64_t holders_after_loss(uint64_t version)
{
    return version + ((uint64_t)(holders_losses(version) < HOLDERS_LOSSES_MAX) << HOLDERS_LOSS_SHIFT);
}

/* Identifies one process of a node. A restart gives the node a new one. */
struct node_process {
    struct node_id id;
    uint64_t boots; /* how often the node had been started; 0: no process */
};

struct held {
    uint64_t version; /* 0: the granule never had a holder */
    struct node_process holder;
    /* The process that gave the granule away, if there is one; only a hint, which is not merged. */
    struct node_process source;
};

struct holders;

/* Returns a table without any holders, or NULL if memory is short. */
struct holders *holders_new(unsigned granules);
void holders_free(struct holders **);
void holders_clear(struct holders *);
const struct held *holders_at(const struct holders *, unsigned granule);
/* Stores the entry `told` if it is newer than the present one. Returns true if it was stored. */
bool holders_merge(struct holders *, unsigned granule, const struct held *told);
/* Writes HOLDERS_BUCKETS numbers to `out`. They are equal for all nodes with the same table. */
void holders_digest(const struct holders *, uint64_t *out);
/* Returns one number for the whole digest, or 0 if no granule ever had a holder. */
uint64_t holders_hash(const struct holders *);
/* Ends the process if the table is inconsistent. For tests. */
void holders_check(const struct holders *);

static inline bool process_equals(const struct node_process *a, const struct node_process *b)
{
    return a->boots == b->boots && node_id_equals(&a->id, &b->id);
}

#endif
