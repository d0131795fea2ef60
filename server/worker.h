/* worker.h - one worker thread: its loop, its connections, and its share of the store's maintenance. */
#ifndef CORRAL_WORKER_H
#define CORRAL_WORKER_H

#include "server/core/state.h"

/* Returns NULL if memory or file descriptors are short. */
struct worker *worker_new(struct server *server, unsigned index);
void worker_free(struct worker **worker);

/* Runs the loop until the server stops, then closes the connections. */
void worker_run(struct worker *worker);
/* Runs one iteration of the loop: handles the `events` that loop_wait() has returned, and all work that is
 * due. Tests call it to run a node step by step. */
void worker_turn(struct worker *worker, int events);

#endif
