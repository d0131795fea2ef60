/* turn.h - handles each event of a connection: read, answer, send, wake a waiting request, or close. */
#ifndef CORRAL_TURN_H
#define CORRAL_TURN_H

#include <stdint.h>
#include <sys/types.h>

#include "server/base/loop.h"
#include "server/base/timers.h"

struct conn;

/* The loop and the timers call these functions: loop.h. */
void turn_ready(struct loop_source *source, unsigned events);
void turn_prepare(struct loop_source *source, enum loop_round round, unsigned nth);
void turn_timer(struct timer *timer);

/* The TLS handshake is finished, or the client does not use TLS: reads the first requests. May close the
 * connection. */
void turn_begin(struct conn *conn);
/* The connection has left the queue of backpressure.h: executes its requests. May close it. */
void turn_continue(struct conn *conn);
/* Ends every kind of event: the connection now waits for the next one. Closes it if `alive` is false,
 * or if the node is stopping and the client's last reply is in the socket. */
void turn_go_on(struct conn *conn, bool alive);
/* Gets the bytes that were read before the connection's turn. If n <= 0, nothing could be read. */
void turn_read_ahead(struct conn *conn, uint8_t *stage, ssize_t n);
/* Sets the events for which the loop calls this connection: enum loop_event. */
void turn_listen(struct conn *conn, unsigned events);

#endif
