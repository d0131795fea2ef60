/* post.h - messages between workers, for example to send data to clients of another worker.
 *
 * A connection belongs to one worker, and only this worker writes to it. So a published message, an
 * invalidated key or a line of MONITOR is sent as a worker message to the inbox of the client's worker. That
 * worker delivers it after it has finished its current work. A worker message contains the ids of its
 * clients. Its text is a blob, which all messages about the same event share.
 *
 * Rules:
 * (1) Messages from one sender to one worker arrive in the order in which they were sent.
 * (2) An inbox has at most push-queue-limit bytes, plus one message. Long before that, publishers are slowed
 *     down. If a worker message does not fit anyway, this is counted. The subscribers of a published message
 *     are then disconnected, and an invalidation is replaced by "everything is invalid". Only lines of
 *     MONITOR are dropped.
 * (3) A thread may send messages while it holds any other lock, because no other lock is taken under the
 *     inbox lock.
 * (4) An invalidation pins the current receipt of its sender (receipts.h). */
#ifndef CORRAL_POST_H
#define CORRAL_POST_H

#include <stddef.h>
#include <stdint.h>

#include "server/core/session.h"
#include "server/store/blob.h"

struct receipt;
struct server;
struct worker;

/* A client's id and the index of its worker in one word, so that lists of clients are short. 0: no client. */
typedef uint64_t post_address;
enum { ADDRESS_WORKER_SHIFT = 48 };
static inline post_address address_of(const struct session *s)
{
    return s->id | (uint64_t)s->worker << ADDRESS_WORKER_SHIFT;
}
static inline uint64_t address_id(post_address a)
{
    return a & (((uint64_t)1 << ADDRESS_WORKER_SHIFT) - 1);
}
static inline unsigned address_worker(post_address a)
{
    return (unsigned)(a >> ADDRESS_WORKER_SHIFT);
}

enum worker_msg_kind {
    /* A published message; the text is in RESP2, and in RESP3 only its first byte is different. */
    WORKER_MSG_MESSAGE,
    /* The same, for a keyspace event of another node. Clients of cluster-client-port do not get it. */
    WORKER_MSG_EVENT,
    WORKER_MSG_LOST, /* these subscribers have missed a message */
    /* Clients that had subscribed by `posted` may have missed a message of another node, or only a keyspace
     * event. */
    WORKER_MSG_GAP,
    WORKER_MSG_EVENT_GAP,
    WORKER_MSG_LINE, /* for clients that use MONITOR; the text is sent unchanged */
    /* An array of changed keys, for clients that track them. `about`: the client that changed them, or 0. */
    WORKER_MSG_INVALID,
    WORKER_MSG_CHANGED,     /* an array of changed keys, for clients that track all keys with a prefix */
    WORKER_MSG_ALL_INVALID, /* all keys are invalid; for all clients of the worker that use tracking */
    /* All keys of other nodes are invalid; for clients that may have read such keys through this node. */
    WORKER_MSG_ALL_ELSEWHERE,
    /* Like WORKER_MSG_INVALID, for a client that gets the invalidations of `about`; no body: all keys. */
    WORKER_MSG_REDIRECTED,
    /* The client `about`, to which the invalidations are redirected, does not exist. */
    WORKER_MSG_REDIRECT_LOST,
    /* Its receipt also waits for the invalidations that earlier messages have redirected to other nodes. */
    WORKER_MSG_BARRIER,
    WORKER_MSG_LISTEN,   /* a client of another node redirects its invalidations to this one */
    WORKER_MSG_WAKE,     /* try a waiting request again */
    WORKER_MSG_TIME_OUT, /* end a waiting request as if it had timed out */
    WORKER_MSG_UNBLOCK,  /* end a waiting request with an error: CLIENT UNBLOCK ERROR */
    WORKER_MSG_UNPAUSE   /* CLIENT PAUSE has ended; for all clients of the worker */
};

/* Where a published message comes from; push/peer_streams.h. */
struct post_origin {
    uint64_t node; /* its mark; 0: this node */
    instant late;  /* from then on, the publisher may have had its reply; ms 0: not before it is posted */
};

struct worker_msg {
    struct worker_msg *next;
    struct blob *body; /* NULL: none */
    post_address about;
    struct receipt *receipt;   /* pinned, or NULL */
    struct post_origin origin; /* these two only for subscribers; the node also for a redirect */
    instant posted;
    enum worker_msg_kind kind;
    unsigned worker; /* the index of the worker whose inbox gets the message */
    uint32_t to_len;
    uint64_t to[]; /* ids of clients */
};

/* Frees a message and unpins its body. */
void worker_msg_free(struct worker_msg *worker_msg);

/* An inbox, embedded in its worker. All fields are changed under the worker's inbox lock. */
struct post_box {
    struct worker_msg *first, *last;
    _Atomic size_t bytes;
    bool is_closed; /* its worker has ended */
    unsigned lost;  /* how many messages of WORKER_MSG_LOST it has beyond its limit */
    bool all_lost;  /* not even a WORKER_MSG_LOST has fitted: disconnect all subscribers */
    /* A message did not fit: tell all clients that use tracking that everything is invalid. */
    bool all_invalid;
    struct held_receipt *lost_receipts; /* of such messages */
    _Atomic bool some;                  /* true if the inbox is not empty; can be read without the lock */
};
void post_box_clear(struct post_box *box);
/* Drops the messages of a worker that ends, also those that arrive later, so that no reply waits for them. */
void post_close(struct worker *worker);

/* Sends a message at once to these addresses, in any order. The message gets its own pin of the body, so the
 * caller keeps its pin. */
void post_to(struct server *server, enum worker_msg_kind kind, struct blob *body, post_address about,
             const post_address *to, size_t n);
/* Wakes the waiting request of one client. */
void post_wake(void *server, post_address to);
/* Like post_to(), but the message first goes to the outbox of the calling worker. The worker sends it after
 * the current batch and before the replies of that batch. This is so cheap that it may be done under the lock
 * of a shard. */
void post_later(struct server *server, enum worker_msg_kind kind, struct blob *body, post_address about,
                const post_address *to, size_t n);
/* Like post_to(), for a published message. */
void post_published(struct server *server, enum worker_msg_kind kind, struct blob *body,
                    struct post_origin origin, const post_address *to, size_t n);
/* Like post_to(), for a message about a client of the node with this mark. `to` comes from that node, too, so
 * it may be the address in an earlier process. */
void post_from_node(struct server *server, enum worker_msg_kind kind, struct blob *body, uint64_t node,
                    post_address about, post_address to);
/* Sends a WORKER_MSG_GAP or WORKER_MSG_EVENT_GAP to every worker. */
void post_gap(struct server *server, enum worker_msg_kind kind, instant until);
/* Sends a message without a list of clients, for example WORKER_MSG_ALL_INVALID, to every worker at once. */
void post_everybody(struct server *server, enum worker_msg_kind kind);
/* Sends the messages that post_later() has collected. */
void post_flush(struct worker *worker);

/* Returns the worker that runs in the calling thread, or NULL if this thread is no worker. */
struct worker *post_me(void);
void post_set_me(struct worker *worker);

#endif
