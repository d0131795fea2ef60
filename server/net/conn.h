/* conn.h - a connection: its socket, and the data that it keeps between two events.
 * A connection knows no commands. It passes the received bytes to dispatch, and the replies come back in the
 * worker's `out`.
 * Rules:
 * (1) An idle connection has no buffers.
 * (2) The replies of a turn are sent with one system call. Only bytes that the kernel refused are kept.
 * (3) If a client reads its replies slowly, the worker reads its requests slowly, too (backlog.h).
 * (4) After each turn, the worker's statistics (client_memory.h) contain the memory that the connection uses.
 *     So if all connections together use too much, the largest ones can be closed. */
#ifndef CORRAL_CONN_H
#define CORRAL_CONN_H

#include "server/base/client_memory.h"
#include "server/base/loop.h"
#include "server/base/timers.h"
#include "server/core/batch.h"
#include "server/core/out.h"
#include "server/core/session.h"
#include "server/net/flow/backlog.h"
#include "server/net/flow/backpressure.h"
#include "server/net/socket_memory.h"

struct worker;
struct address_count;
struct tls_channel;
struct inbound;

struct conn {
    struct loop_source source; /* must be the first member, because the loop passes a pointer to it */
    struct worker *worker;     /* NULL until a worker takes the connection */
    struct conn *next, *prev;  /* in the worker's list of connections */
    union dispatch_parser parser;
    uint8_t *rest; /* bytes of an unfinished request: exactly rest_len, or NULL */
    size_t rest_len;
    struct blob *big; /* bytes of a large unfinished request, with space for all of it */
    size_t big_len;
    uint32_t big_at;         /* the bytes of `big` before this place have been answered */
    uint32_t forwarded_size; /* see struct dispatch_input; 0 once window_widen() has used it */
    uint8_t *staged; /* bytes read ahead of the connection's turn, in the worker's `stage`; NULL: none */
    size_t staged_len;
    uint64_t staged_hash;      /* hash of the first key, for prefetching; 0: no key was found */
    bool sends_much;           /* its last turn has brought more bytes than can be read ahead */
    bool sends_large;          /* its last read was for a request that is longer than the worker's buffer */
    bool answered;             /* its replies are sent together with those of its group (group_io.h) */
    bool must_withhold;        /* the replies of this turn were uncommitted when its term was checked */
    uint64_t receipt;          /* they wait until this number is confirmed (receipts.h); or 0 */
    uint32_t unsent_move;      /* see conn_set_unsent_move() */
    struct out pending;        /* replies that the kernel did not accept yet */
    struct withheld *withheld; /* replies that must not be sent yet, see withheld.h */
    struct conn *holding_next, *holding_prev; /* in the worker's list `holding` */
    unsigned listens_to; /* events for which the loop calls this connection: enum loop_event */
    /* The worker does not read from it, because too many replies are pending: its own, or those of all
     * clients. */
    bool paused;
    bool draining; /* will be closed when the pending replies are sent */
    bool touched;  /* is in the worker's list `touched`, linked by the next two pointers */
    bool woken;    /* its waiting request has to be tried again */
    enum park_outcome outcome;
    struct conn *touched_next, *touched_prev;
    struct timer timer; /* for the waiting request, or for the next check while `paused` */
    struct client_memory client_memory;
    struct backlog backlog;
    struct backpressure_client backpressure;
    struct socket_memory socket;
    size_t owned, owned_blob; /* bytes of buffers at the last conn_account(); the part of them in `big` */
    size_t exempt;            /* its part of overload.exempt */
    size_t values;            /* its share of the values that its replies still needed then */
    /* When the unfinished request began, or was last seen to make progress, in ticks; 0: there is none. And
     * what session.bytes_in was then. */
    int64_t begun_ms;
    uint64_t begun_bytes;
    /* when the client last accepted pending replies, in ticks; 0: none are pending */
    int64_t taken_ms;
    struct address_count *peer; /* the counter of the client's address, or NULL */
    struct tls_channel *tls;    /* encrypts between the socket and the buffers; NULL: no TLS */
    /* in the queue for the next step of the TLS handshake: handshakes.h */
    struct conn *shaking_next, *shaking_prev;
    bool shaking;
    bool is_request;   /* a forwarded request of another node, which has no socket */
    bool has_replied;  /* only during the last call: it has a reply with which it can be closed */
    bool finishing;    /* the node is stopping, but still answers requests that it has read */
    bool asked_all;    /* `finishing`, and all bytes that the client had sent by then are read */
    bool has_sent_all; /* `asked_all`, and the client has closed its sending side */
    /* All replies are sent. Whatever the client still sends is discarded until it closes the connection. */
    bool lingering;
    /* The link from another node to which this connection belongs (inbound/). NULL: this is a client. */
    struct inbound *inbound;
    struct session session;
};

/* Creates a connection for `fd`. Returns NULL if memory is short. Closes `fd` in that case, so the caller
 * must not use it again. */
struct conn *conn_new(enum dialect dialect, int fd, const char *address, const char *local_address,
                      instant steady);
/* Adds the connection to the worker's list and to its loop. Returns false if this failed; the connection is
 * then closed and freed. */
bool conn_open(struct conn *conn, struct worker *worker);
/* Closes and frees a connection, even if it was never opened. */
void conn_close(struct conn *conn);
/* The node will stop soon: the connection will be closed together with the reply to the client's current or
 * next request. */
void conn_call_last(struct conn *conn);
/* The node is stopping: answers all requests that the client has sent so far, and closes the connection as
 * soon as the client has taken the replies. The connection may already be closed when this function
 * returns. */
void conn_finish(struct conn *conn);

/* ---- for forwarded requests of other nodes, which have no socket: inbound/ ---- */

/* Returns true if another node opened this connection. Each forwarded request that has to wait gets its own
 * struct conn without a socket; for these, the function returns false. */
static inline bool conn_is_link(const struct conn *conn)
{
    return conn->session.dialect == DIALECT_PEER;
}

/* Initialises `request`, which must be zeroed, as a forwarded request that arrived through `link`. Returns
 * false if memory is short. */
bool conn_init_request(struct conn *request, struct inbound *inbound, const struct conn *link);
/* The forwarded request has to wait, so its bytes in `frame` are copied. If it waits again, the copy exists
 * already and `frame` is empty. Returns false if memory is short. */
bool conn_park_request(struct conn *request, struct slice frame);

/* ---- for modules that send messages without a request: push.c ---- */

static inline struct conn *conn_of(struct session *session)
{
    return (struct conn *)((uintptr_t)session - offsetof(struct conn, session));
}
/* Returns the buffer for a message that the client gets without a request. Only append whole messages. While
 * the client's own request is being executed, the buffer is that of its replies. Otherwise the connection is
 * now in its worker's list `touched`, and conn_flush() will send the message. Returns NULL if the client has
 * so many unread bytes that it will be closed. */
struct out *conn_push_buffer(struct conn *conn);
/* The client has missed a message. It gets no more of them, and is closed after this turn. */
void conn_close_later(struct conn *conn);
/* Lets conn_flush() try the waiting request again. */
void conn_wake_later(struct conn *conn, enum park_outcome outcome);
/* Removes the connection from the list `touched`. Then sends its messages, tries its waiting request again,
 * or closes it. Call it only between two turns. Returns true if a waiting request was tried again. */
bool conn_flush(struct conn *conn);
/* Removes the connection from the list `touched`, because it has no messages to send for now. */
void conn_untouch(struct conn *conn);
/* Returns true if the client is waiting for the node, so that the option `timeout` must not close it. */
bool conn_may_idle(const struct conn *conn);

/* Tries one last time to send the pending replies. Never waits. */
void conn_flush_at_exit(struct conn *conn);

/* Updates the memory statistics of the connection. Call it after appending to `pending`; turn.c does this by
 * itself. */
void conn_account(struct conn *conn);
/* Returns true if the client used CLIENT NO-EVICT or reads a backup, so it must not be closed when clients
 * use too much memory. Its memory counts as the smallest possible amount, so that all other clients are
 * closed first. */
bool conn_is_spared(const struct conn *conn);
/* For a connection that was paused because it, or all clients together, used too much memory. Reads from it
 * again if possible. May close it. */
void conn_retry(struct conn *conn);
/* Returns the memory that the connection uses: its buffers, and its part of the large values that are to be
 * sent. */
size_t conn_holds(const struct conn *conn);
struct conn *conn_of_memory(struct client_memory *client_memory);
/* Returns what has taken longer than `limit_ms` (client-request-timeout), or NULL: "request" if the client is
 * too slow to send one, "replies" if it is too slow to read them. The time for a request begins again
 * whenever so many bytes have arrived. Call this regularly. */
enum { CONN_PROGRESS_BYTES = 64 * 1024 };
const char *conn_overdue(struct conn *conn, int64_t ticks_ms, int64_t limit_ms);
/* Logs that a link is closed because it has exceeded one of the limits for links. */
void conn_log_stalled_link(const struct conn *conn);
/* Aborts if the fields contradict each other. Called between two turns if the option self-check is on. */
void conn_check(const struct conn *conn);

#endif
