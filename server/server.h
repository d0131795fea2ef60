/* server.h - the process: starts all modules in their order, runs the workers, and stops everything. */
#ifndef CORRAL_SERVER_H
#define CORRAL_SERVER_H

#include "server/core/state.h"

/* Creates everything except the threads. Copies *options and takes over its strings. Returns NULL on failure,
 * after writing the reason to standard error. */
struct server *server_new(struct options *options);
/* Runs until server_stop(). The calling thread becomes worker 0. Returns the exit code. */
int server_run(struct server *server);
void server_free(struct server **server);

/* Worker 0 calls it about ten times a second. It updates rates and memory statistics, and executes a delayed
 * flush. */
void server_tick(struct server *server, instant steady);

#endif
