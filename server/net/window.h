/* window.h - keeps the bytes of an unfinished request between two events of its connection.
 * Most requests arrive whole. Then nothing has to be kept, and an idle connection has no buffer. A short
 * unfinished request is copied out of the worker's buffer and back. A long one is received directly into a
 * blob, which SET then uses as its value without copying it. */
#ifndef CORRAL_WINDOW_H
#define CORRAL_WINDOW_H

#include "server/net/conn.h"

enum { REST_MAX = 4 * 1024 }; /* up to this length, an unfinished request is short */

struct window {
    uint8_t *data;
    size_t len, room; /* number of received bytes, and of bytes that can be added */
    struct blob *blob;
};

/* Returns the buffer for the next bytes, which continue the unfinished request. */
struct window window_open(struct conn *conn);
/* Keeps the bytes behind `consumed`. `wanted` is the total length of the request, as far as it is known.
 * Returns false if memory is short. */
bool window_close(struct conn *conn, const struct window *in, size_t consumed, size_t wanted);
/* Like window_close(), if the next request waits. Nothing more is read until it has been executed. */
bool window_park(struct conn *conn, const struct window *in, size_t consumed);

/* Call it when a read has filled the window of a client whose last requests went to other nodes. Reads as
 * much more of its pipeline as one round can take (request/round.h), but no more than WINDOW_WIDE_BYTES.
 * Returns the number of further bytes. */
enum { WINDOW_WIDE_BYTES = 1 << 20 };
size_t window_widen(struct conn *conn, struct window *in);

#endif
