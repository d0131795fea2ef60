/* copy_check.h - the journal's part of the option self-check.
 *
 * Worker 0 applies the journal to a second store, and regularly compares this copy with the kept keys. If
 * they differ, it logs the key and stops the node. So a test of any command also tests its records. The check
 * rests while the kept keys are so large that the copy would disturb the node. */
#ifndef CORRAL_JOURNAL_COPY_CHECK_H
#define CORRAL_JOURNAL_COPY_CHECK_H

#include "server/core/state.h"

/* Worker 0 calls this in each turn, outside of the gate. */
void copy_check_turn(struct worker *worker);
void copy_check_free(struct server *server);

#endif
