/* fleet_heirs.h - plays the part of server/nodes/standby for the nodes of a fleet (cluster/HEIRS.md)
 *
 * Each granule has one key, which its holder changes in each step of the fleet. In the same step, the heir
 * gets all values and the will. If it cannot be reached, nothing is written, and it is struck out after a
 * second. The key moves at the end of a pull, and the giver keeps it, like a frozen item. */
#ifndef CORRAL_TESTS_FLEET_HEIRS_H
#define CORRAL_TESTS_FLEET_HEIRS_H

#include "tests/sim/fleet.h"

/* ---- for tests ---- */

/* Returns the number of the node's bound heir, or the number of nodes if it has none. */
unsigned fleet_heir_of(const struct fleet *, unsigned node);
/* Returns true if a crash of this node must lose nothing. */
bool fleet_is_protected(const struct fleet *, unsigned node);
/* Gives another node the same estate as the heir, like in the middle of a change of heirs. */
void fleet_add_second_heir(struct fleet *, unsigned node, unsigned second);
/* The heir deletes its estate, as if it had no room. The node looks for another one in its next step. */
void fleet_drop_estate(struct fleet *, unsigned node);

/* ---- for fleet.c ---- */

void fleet_heirs_start(struct fleet_node *, struct cluster_hooks *);
void fleet_heirs_end(struct fleet_node *);
/* The node begins to serve a granule, with the items that have this number. */
void fleet_heirs_open(struct fleet_node *, unsigned granule, uint32_t items);
/* Pulls items, checks and changes the values, and feeds the heir. */
void fleet_heirs_step(struct fleet_node *);

#endif
