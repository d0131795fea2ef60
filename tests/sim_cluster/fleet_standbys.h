/* fleet_standbys.h - plays the part of server/nodes/standby for the nodes of a fleet (cluster/REPLICATION.md)
 *
 * Each granule has one key, which its holder changes in each step of the fleet. In the same step, the standby
 * gets all values and the manifest. If the standby is unreachable, the holder writes nothing, and fences it
 * after a second. The key moves at the end of a pull, and the donor keeps it, like a retained item. */
#ifndef CORRAL_TESTS_FLEET_STANDBYS_H
#define CORRAL_TESTS_FLEET_STANDBYS_H

#include "tests/sim_cluster/fleet.h"

/* ---- for tests ---- */

/* Returns the number of the node's in-sync standby, or the number of nodes if it has none. */
unsigned fleet_standby_of(const struct fleet *, unsigned node);
/* Returns true if a crash of this node must lose nothing. */
bool fleet_is_protected(const struct fleet *, unsigned node);
/* Gives another node the same replica as the standby, as happens while a standby is being replaced. */
void fleet_add_second_standby(struct fleet *, unsigned node, unsigned second);
/* Gives another node a replica with the manifest of a deferred fence, of which no voter knows yet. The node
 * must crash now. */
void fleet_add_standby_after_fence(struct fleet *, unsigned node, unsigned next);
/* The standby deletes its replica, as if it had no room. The node looks for another standby in its next
 * step. */
void fleet_drop_replica(struct fleet *, unsigned node);

/* ---- for fleet.c ---- */

void fleet_standbys_start(struct fleet_node *, struct cluster_hooks *);
void fleet_standbys_end(struct fleet_node *);
/* The node begins to serve a granule, with the items that have this number. */
void fleet_standbys_open(struct fleet_node *, unsigned granule, uint32_t items_id);
/* Pulls items, checks and changes the values, and feeds the standby. */
void fleet_standbys_step(struct fleet_node *);

#endif
