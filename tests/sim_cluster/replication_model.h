/* replication_model.h - models of the protocols in cluster/REPLICATION.md, for search.h
 *
 * Most models have one granule or key. Each file begins with what it assumes. All of them assume that the
 * feed works: a standby has a prefix of the journal, and a reply waits until all in-sync standbys have the
 * change. So a single step lets a standby catch up with its holder. */
#ifndef CORRAL_TESTS_STANDBYS_MODEL_H
#define CORRAL_TESTS_STANDBYS_MODEL_H

#include "tests/sim_cluster/search.h"

extern const struct model claim_model;  /* which node may serve a granule during a transfer */
extern const struct model item_model;   /* an item that moves with its granule */
extern const struct model guest_model;  /* a key that goes to the joint node and back */
extern const struct model fence_model;  /* a holder that loses contact with its standby */
extern const struct model rivals_model; /* two standbys that claim two granules at once */

/* For a list of mistakes with names and descriptions. */
#define MISTAKE_NAME(name, text) name,
#define MISTAKE_TEXT(name, text) text,

#endif
