/* stopping.h - tells a node that stops whether items are still moving, and how many kept keys it will lose.
 *
 * This is part of what is usually called draining a node. Only the control thread calls these functions. */
#ifndef CORRAL_STOPPING_H
#define CORRAL_STOPPING_H

#include "server/core/hooks.h"

/* Implements hooks.departure. */
enum departure stopping_look(struct server *server);
/* Implements hooks.count_lost. */
uint64_t stopping_count_lost(struct server *server, bool saves, bool is_pulled_from);
/* Implements hooks.set_all_aside. */
void stopping_set_aside(struct server *server, bool is_unconfirmed);
/* For a node that has written its save-file, which lacks the guests that could not go home. */
void stopping_set_guests_aside(struct server *server);

#endif
