/* manifest.h - what a holder tells its standby about its granules, so that the standby can take them over
 * after a crash
 *
 * The manifest is the metadata of a replica. Its data epochs play the role of Kafka's leader epochs. A
 * standby can be promoted only for the granules that its manifest lists, and only if the voters confirm that
 * these epochs are still current (REPLICATION.md). */
#ifndef CORRAL_MANIFEST_H
#define CORRAL_MANIFEST_H

#include "cluster/holders/holders.h"
#include "cluster/voters/voter.h"

enum transfer_role { TRANSFER_NONE, TRANSFER_RECIPIENT, TRANSFER_DONOR };

/* One granule of a manifest. A `struct node_process` whose `boots` is 0 means "none". */
struct manifest_entry {
    struct data_epoch data_epoch;  /* number 0: the holder has nothing of this granule */
    struct node_process source;    /* incoming transfer: the donor, which still has some of the items */
    struct node_process recipient; /* outgoing transfer: the new holder, which still pulls the items */
    uint32_t items_id;             /* only at the holder: see struct cluster_state */
    bool has_items;                /* the replica's items belong to this data epoch */
    uint8_t transfer; /* only at the holder: enum transfer_role, also before it knows the data epoch */
    /* The last two are only set at the standby, and are the same for all granules. */
    bool is_second;       /* the previous standby may still have the manifest, and fails over first */
    uint32_t fence_count; /* how many standbys the holder had fenced */
};

/* How a standby uses its replica of one granule after the holder has died. */
enum promotion {
    PROMOTION_NONE,
    PROMOTION_SERVED, /* it serves the granule in place of the dead node */
    PROMOTION_PULLED, /* it was the recipient of a transfer, and takes the rest from the replica */
    PROMOTION_OFFERED /* a third node was the recipient, and pulls the rest from the replica */
};

#endif
