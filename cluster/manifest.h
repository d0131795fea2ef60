/* manifest.h - what a node tells its heir about its granules, so that the heir can claim them
 * (REPLICATION.md) */
#ifndef CORRAL_MANIFEST_H
#define CORRAL_MANIFEST_H

#include "cluster/holders/holders.h"
#include "cluster/voters/voter.h"

enum transfer_role { TRANSFER_NONE, TRANSFER_RECIPIENT, TRANSFER_DONOR };

/* The part of a will that concerns one granule. In a holder, boots 0 means that there is none. */
struct manifest_entry {
    struct data_epoch data_epoch; /* number 0: the node has nothing of this granule */
    struct holder source;         /* still has some of the items */
    struct holder recipient;      /* has got the granule, and still pulls its items */
    uint32_t items;               /* only at the holder: identifies the items, like in struct cluster_state */
    bool has_items;               /* the items of the estate belong to this lineage */
    uint8_t transfer; /* only at the holder: enum transfer_role, also before it knows the data epoch */
    /* Only at the standby: the holder has flushed a database during its pull, and the standby has not flushed
     * it as a donor of this granule. */
    bool lacks_flush;
    /* The last two are only set at the heir, and are the same for all granules. */
    bool is_second;       /* a former heir may still have the will, and goes first */
    uint32_t fence_count; /* how many heirs the node had struck out */
};

/* What an heir does with the part of an estate that belongs to one granule. */
enum promotion {
    PROMOTION_NONE,
    PROMOTION_SERVED, /* it serves the granule in place of the dead node */
    PROMOTION_PULLED, /* the dead node had given it the granule, so the estate has the rest of the items */
    PROMOTION_OFFERED /* the dead node had given the granule to a third one, which pulls from the estate */
};

#endif
