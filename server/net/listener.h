/* listener.h - worker 0 accepts connections and distributes them to all workers in turn. */
#ifndef CORRAL_LISTENER_H
#define CORRAL_LISTENER_H

#include "server/core/state.h"
#include "server/options/bind.h"

/* Opens all sockets that the options name. Returns false on failure; `err` then contains one line with the
 * reason and the remedy. */
bool listeners_open(struct server *server, char *err, size_t err_len);
/* Returns true if this has failed because another program listens on one of the ports. */
bool listeners_found_port_taken(void);
/* Returns true if another process has just had clients on one of the ports. */
bool listeners_found_predecessor(void);
/* Returns a socket that listens at this address and port. Returns -1 on failure, with the reason in errno. */
int listener_socket(const struct bind_address *address, int port, int backlog);
/* The node will stop soon: accepts all clients that have connected by now. */
void listeners_take_rest(struct server *server);
/* Closes and frees all listeners. A second call does nothing. */
void listeners_close(struct server *server);
/* Worker 0 begins to accept connections. */
bool listeners_start(struct server *server);
/* Worker 0 calls it regularly. It accepts connections again after a pause that was caused by a lack of memory
 * or file descriptors. */
void listeners_resume(struct server *server);
/* All other workers call it regularly. If worker 0 is busy for long, for example because it runs a script,
 * the calling worker accepts the new connections and serves them itself. */
void listeners_stand_in(struct worker *worker);
/* Logs a warning for each port that anyone on the network can use without a password. Call it with
 * options_lock, when the workers are running. */
void listeners_look(struct server *server);
/* Applies a new value of tcp-keepalive. It affects only future connections. */
void listeners_apply_keepalive(struct server *server);

#endif
