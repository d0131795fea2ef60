/* socket_memory.h - limits and counts the memory that the kernel needs for clients that do not read.
 * The limit of a container includes these bytes, but the resident memory of the process does not.
 * Rules:
 * (1) A socket takes at most SOCKET_UNSENT_MAX bytes that it cannot send yet. The other replies wait in the
 *     node. Bytes that are on their way are not limited, so a distant client can still fill its window.
 * (2) If a client is a second behind with its replies, both buffers of its socket count as memory of the
 *     connection: for maxmemory-clients, and for maxmemory. The buffers of other clients empty at once.
 * (3) A socket is checked once a second at most, and only if it has got many replies or still has some.
 * (4) No items are evicted for a crowd that does not read. If the sockets exceed the budget for replies
 *     (flow/backpressure.h), a further one counts only if its client is still reading after two more checks.
 *     Otherwise it is closed. */
#ifndef CORRAL_SOCKET_MEMORY_H
#define CORRAL_SOCKET_MEMORY_H

#include <stddef.h>
#include <stdint.h>

struct conn;
struct worker;

enum {
    SOCKET_UNSENT_MAX = 256 * 1024, /* as much as a turn sends (TURN_BYTES), so that one call is enough */
    SOCKET_CHECK_BYTES = 16 * 1024, /* fewer replies than this are not worth a check */
};

struct socket_memory {
    struct conn *next, *prev; /* in the worker's list `unchecked` */
    int64_t check_ms;         /* when the check is due, in ticks; 0: the connection is not in the list */
    uint64_t sent;            /* session.bytes_out at the last check, or when it was planned */
    size_t bytes;             /* what counts as memory of the connection */
    uint64_t taken;           /* the bytes that the client had received at the first check of rule 4 */
    unsigned warnings;        /* how many checks in a row have found it beyond the budget */
};

/* Plans a check. Call it if none is planned, and the client has got SOCKET_CHECK_BYTES since `sent`. */
void socket_memory_watch(struct conn *conn);
/* Does the checks that are due. Call it with each tick. */
void socket_memory_tick(struct worker *worker);
/* Call it when the connection closes. */
void socket_memory_forget(struct conn *conn);
/* Lets close() discard the replies in the socket if they count as memory. Otherwise the kernel would go on
 * trying to deliver them. */
void socket_memory_discard(const struct conn *conn);

#endif
