/* changes.h - tells the caller when it has to look at the granules again
 *
 * Most events change no granule: pings, renewals, and the questions that this node answers as a voter. */
#ifndef CORRAL_CHANGES_H
#define CORRAL_CHANGES_H

#include "cluster/cluster.h"

/* Returns false if cluster_manifest() and cluster_is_recovering() have the same results as at the last call,
 * and nothing new waits for cluster_on_manifest_acked(). Call it between events, and not from a hook. */
bool cluster_take_changes(struct cluster *);

#endif
