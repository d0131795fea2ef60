/* overload.h - limits the memory of all clients together: maxmemory-clients.
 * A limit for each client does not limit a thousand clients. So this module adds up the buffers of all
 * connections of all workers: unfinished requests and pending replies. It also counts large values that are
 * no longer in the store, but are still being sent to a client. Above the limit, the largest connections are
 * closed, whichever worker they belong to. redis 7 does the same. Long before that, requests are slowed down
 * (backpressure.h). */
#ifndef CORRAL_OVERLOAD_H
#define CORRAL_OVERLOAD_H

#include "server/core/state.h"

struct conn;

/* Reports that a connection uses `bytes` more memory than before, or less if negative. `blobs`
 * is the part of it that consists of blobs. This function closes no connection, because the caller may be one
 * that would be closed. */
void overload_add(const struct conn *conn, int64_t bytes, int64_t blobs);
/* Sets for how many bytes of this connection no client is closed. */
void overload_exempt(struct conn *conn, size_t bytes);
/* Finds out how much memory is used by values that only pending replies still refer to. Any thread may call
 * it. */
void overload_measure(struct server *server, const struct store_stats *stats);
/* Reports bytes that the clients of this worker have sent, or have made the node allocate. After a certain
 * amount, this function measures at once, because the next tick may come too late. New data may also have
 * evicted values that other clients are still reading. */
void overload_moved(struct worker *worker, uint64_t bytes);
/* Closes the largest connections of this worker while the clients together use too much memory and no other
 * worker has a larger connection. Call it between two turns of the worker. */
void overload_shed(struct worker *worker);
/* Call it when a turn has left long replies. Returns true if the connection has to be closed now, because the
 * next turns would add more before overload_shed() is called. */
bool overload_is_due_to(const struct conn *conn);
/* Closes a connection because of its memory, and logs this. */
void overload_close(struct conn *conn);

/* Returns true if the clients together use more memory than they may. Any thread may call it. */
bool overload_is_on(struct server *server);
/* Returns true if the clients would use more than three quarters of the limit after one of them took `more`
 * bytes. Any thread may call it. */
bool overload_would_be_near(struct server *server, size_t more);
/* Returns true if memory may be spent on speed: they would still use at most half of the limit, and at most a
 * sixteenth of maxmemory, because items are evicted for it. */
bool overload_is_far(struct server *server, size_t more);
/* The memory that all clients use, and its limit; 0 means no limit. Any thread may call them. */
uint64_t server_client_bytes(struct server *server);
uint64_t server_client_bytes_max(struct server *server);

/* Sets the maximum sizes of a request and of the replies, based on the options and on the memory that is left
 * for clients. Called with every tick, and immediately after a change of the options. */
void worker_set_limits(struct worker *worker);

#endif
