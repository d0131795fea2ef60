/* real_transport.h - implements transport.h with real sockets: UDP and TCP on the same port
 *
 * The transport has its own epoll descriptor. A thread that also has other tasks waits until
 * real_transport_fd() is readable, and then calls real_transport_turn(). A thread without other tasks calls
 * real_transport_turn() with a time limit.
 *
 * Rules:
 * (1) A turn first reads all datagrams, then the streams, and only then checks whether the alarm is due.
 * (2) The arrival time of a datagram comes from the kernel, so it is correct even if this process was late.
 * (3) Packets that cannot be opened (frame.h) are counted, and change nothing.
 * (4) There are limits for the number of streams, for their buffers, and for the time until their first
 * message.
 * (5) All calls come from one thread. Names are looked up in another thread. */
#ifndef CORRAL_REAL_TRANSPORT_H
#define CORRAL_REAL_TRANSPORT_H

#include "cluster/frame.h"

struct real_transport;

struct real_options {
    struct address listen; /* may be the wildcard address; port 0: the kernel chooses one */
    const struct keyring *ring;
    struct cluster_identity identity;
    struct node_id self;
    unsigned streams_max;
    size_t stream_bytes_max; /* limit for unsent bytes of one stream */
    uint32_t senders_max;    /* see frames_new() */
    uint64_t counter;        /* first counter, see frames_new(); 0: the wall clock */
};
struct real_options real_options_usual(void); /* sets the limits */

#define REAL_COUNTERS(X)                                                                                     \
    X(datagrams_in, "received datagrams with a valid key")                                                   \
    X(datagrams_out, "datagrams that were sent")                                                             \
    X(datagrams_unsent, "datagrams that could not be sent")                                                  \
    X(datagrams_lost, "datagrams that the kernel dropped because the socket was full")                       \
    X(bytes_in, "received bytes of datagrams and streams")                                                   \
    X(bytes_out, "sent bytes of datagrams and streams")                                                      \
    X(unreachable, "replies of other machines that the port is closed")                                      \
    X(streams_opened, "streams that this node opened")                                                       \
    X(streams_accepted, "streams that other nodes opened")                                                   \
    X(streams_refused, "streams refused because there were too many")                                        \
    X(streams_expired, "streams closed because nothing arrived")                                             \
    X(streams_overflown, "streams closed because the other node did not read")

struct real_counters {
#define X(name, help) uint64_t name;
    REAL_COUNTERS(X)
#undef X
    uint64_t refused[FRAME_VERDICTS]; /* number of packets that could not be opened, by reason */
};

/* Returns NULL and sets errno if it fails. The ring in the options must live as long as the transport. */
struct real_transport *real_transport_new(const struct real_options *);
void real_transport_free(struct real_transport **);
struct transport real_transport_seam(struct real_transport *);
/* Sets the functions that the transport calls. Call this before the first turn. */
void real_transport_attach(struct real_transport *, struct transport_user);
/* Returns the address with the actual port. */
struct address real_transport_address(const struct real_transport *);

int real_transport_fd(const struct real_transport *);
/* Waits for up to limit_ms until there is something to do (-1: no limit), and then does all of it. */
void real_transport_turn(struct real_transport *, int limit_ms);
const struct real_counters *real_transport_counters(const struct real_transport *);

/* Looks up names in a thread, again every period_ms, and sooner while a name has no address yet. Each name
 * is "host:port", where the host may be an address. When the addresses have changed, `found` is called within
 * a turn with all addresses, without duplicates. If a name cannot be resolved at the moment, its old
 * addresses stay. A new call replaces the previous names. Returns false if there is no memory or no thread.
 */
bool real_transport_seeds(struct real_transport *, const char *const *names, size_t count, int period_ms,
                          void (*found)(void *owner, const struct address *, size_t), void *owner);

/* While this is set, the names are looked up twice a second. */
void real_transport_hurry_seeds(struct real_transport *, bool hurries);

/* Returns how many addresses of the given kind one of the first names has now, and writes the first address
 * to `out`. */
unsigned real_transport_seed(struct real_transport *, size_t name, bool v4, struct address *out);

/* See frames_take_other_key(). */
uint32_t real_transport_take_other_key(struct real_transport *);

#endif
