/* group_io.h - reads from a group of connections with one system call, and sends all replies with another.
 * loop.h defines the groups. If clients send one request at a time, most of the server's CPU time is needed
 * for the two system calls of each request. Without io_uring, each connection reads and sends by itself, and
 * nothing else is different.
 * Rules:
 * (1) Only short, plain replies that answer everything received so far wait for the group.
 * (2) Later messages to the same client are sent after them, and the connection is closed after them.
 * (3) No reply waits for a command that may take long. */
#ifndef CORRAL_GROUP_IO_H
#define CORRAL_GROUP_IO_H

#include <stddef.h>
#include <stdint.h>

struct conn;
enum { GROUP_IO_COPIES_BYTES = 96 * 1024 }; /* room for the copied replies of a group */

struct group_io;
struct worker;

/* Returns NULL if this machine has no io_uring, or if memory is short. */
struct group_io *group_io_new(struct worker *worker);
void group_io_free(struct group_io **io);

/* Reads from this connection with the others, before its turn. turn_read_ahead() then gets the received
 * bytes. */
void group_io_read(struct group_io *io, struct conn *conn, uint8_t *to);
/* Keeps the replies in the worker's `out` until those of the group are sent. Returns false if the caller has
 * to send them at once. */
bool group_io_answer(struct conn *conn);
/* If a worker wakes several waiting requests, for example because another node has answered, their replies
 * are also sent together. Call group_io_wake() before each of these clients and group_io_end() after the last
 * one. Both may close clients whose replies could not be sent. */
void group_io_wake(struct group_io *io);
void group_io_end(struct group_io *io);
/* Sends all replies that wait for the group. `io` may be NULL. Bytes that the sockets do not accept are
 * handled at the end of the group. */
void group_io_send(struct group_io *io);
/* Sends the waiting replies, and moves what the socket of `conn` did not accept to its `pending`. Call it if
 * conn->answered is set and the client gets more data, or is closed. Returns false if the client has
 * disconnected. */
bool group_io_settle(struct conn *conn);

#endif
