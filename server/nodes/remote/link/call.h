/* call.h - sends a request or a message to another node, and reports its reply or its failure.
 * A call uses the data link (link.h) between this worker and the other node.
 *
 * Rules:
 * 1. Only the worker that made a call uses it, so calls need no lock.
 * 2. Calls to one node are sent in the order in which they were made. The other node begins to execute them
 *    in this order.
 * 3. Every call ends exactly once, and before its deadline. The deadline is extended while the other node
 *    reports that the request has to wait there, or while that node is busy.
 * 4. `done` is called from the worker's event loop, never from within call_begin().
 * 5. The memory of unfinished calls is limited for each link (cluster-link-buffer, in bytes), and their
 *    number for the whole worker (cluster-calls-max). A call beyond these limits ends with CALL_REFUSED.
 *    For messages that move keys, the second limit is twice as high. */
#ifndef CORRAL_CALL_H
#define CORRAL_CALL_H

#include "cluster/node_id.h"
#include "protocol/peer.h"
#include "protocol/request.h"
#include "server/core/exec.h"
#include "server/core/post.h"

struct call;
struct worker;

/* Returns the number by which other nodes know a client. */
static inline uint64_t call_asker(const struct session *s)
{
    return address_of(s) | PEER_ASKER_YIELDS | (s->asked_version ? PEER_ASKER_VERSION : 0) |
           (s->polls ? PEER_ASKER_POLLS : 0) | (uint64_t)s->library << PEER_ASKER_LIBRARY_SHIFT |
           (uint64_t)s->address_hash << PEER_ASKER_ADDRESS_SHIFT;
}

/* Returns the protocol of a client. */
static inline enum peer_dialect call_dialect(const struct session *s)
{
    if (s->dialect == DIALECT_MEMCACHE)
        return s->binary ? PEER_BINARY : PEER_TEXT;
    return s->resp >= 3 ? PEER_RESP3 : PEER_RESP2;
}

enum call_end {
    CALL_ANSWERED, /* `bytes` is the reply */
    CALL_NOT_MINE, /* the other node does not serve the key (any more): look at the routes again */
    CALL_UNSENT,   /* no byte of the call was sent, and it will never be executed */
    /* the link broke or the time ran out, but the request may have been executed, or may still be */
    CALL_LOST,
    CALL_REFUSED,  /* not executed: it came too late, or one of the nodes has too many unfinished calls */
    CALL_TOO_LONG, /* executed, but the reply is longer than client-output-buffer-limit */
    /* like CALL_LOST, but the other node lives: it was busy for longer than cluster-busy-timeout */
    CALL_BUSY,
    CALL_ALONE /* not executed: this request of a pipeline must be sent by itself */
};

struct call_answer {
    enum call_end end;
    struct slice bytes; /* valid until `done` returns */
    /* Contains `bytes` and little else, so the caller may keep a reference to it instead of copying; or
     * NULL. */
    struct blob *blob;
    /* The other node has written the answer at this time or a little later, by this node's clock of items.
     * For messages, this is precise even if one of the nodes was busy. */
    instant written;
    struct slice reads; /* the list of PEER_OK_READS; without data for other answers */
};

struct call_options {
    /* PEER_REQUEST for requests of clients; the other kinds have their own bodies */
    enum peer_kind kind;
    enum peer_dialect dialect; /* the protocol in which the other node writes the reply */
    uint8_t db;                /* the number of the session's database, as clients know it */
    uint8_t flags;             /* PEER_NO_TOUCH, PEER_LOCAL */
    uint8_t marks;             /* enum peer_marks */
    bool has_locks;            /* see struct peer_header */
    uint64_t lock;             /* with `has_locks`: enum peer_lock */
    uint8_t hops;              /* how many nodes have already forwarded the request */
    uint32_t max_wait_ms;      /* how long to wait for the reply, from now on */
    /* If the link is silent for this long, the call ends as lost, and the other node does not execute it
     * any more. 0: wait until `max_wait_ms` is over. */
    uint32_t silence_timeout_ms;
    /* From this time on, the call ends as lost if the node answers neither on the link nor to pings, or if
     * the path is poor (link_path.h). A busy node answers all pings. A call with `through` ends then in any
     * case, unless it waits there. 0: the call does not end before the node is suspect. */
    uint32_t silence_ms;
    bool writes; /* so `silence_ms` does not end the call while the other node may still execute it */
    /* The other node has to forward the request to a third one. So its silence does not mean that the link
     * is broken. */
    bool through;
    /* The request must not be sent again. So if the other node is declared dead, the call still waits for its
     * answer for the rest of the time: the node may only be cut off for a moment. */
    bool stays;
    /* The call cannot wait for room, and a few large values can fill a link. So if the buffer is full, such
     * calls have as much room again for themselves. */
    bool overfills;
    /* The link is probed while the request waits at the other node, so that a cut ends it. Blocking commands
     * do not set this, because a popped element could be lost with the link. For them, it is probed only when
     * the answer to their timeout is overdue. */
    bool probes;
    /* A number for the client, so that the other node can tell clients apart; 0: no particular client. */
    uint64_t asker;
    const struct delete_guard *guard; /* for a late delete; otherwise NULL */
    /* Called exactly once, unless the caller uses call_forget(). It may take notes and wake connections,
     * but must not begin or forget calls. */
    void (*done)(void *arg, struct call *call, const struct call_answer *answer);
    /* May be NULL. Called when the request has to wait at the other node: for `ms` at most, or for an
     * unknown time if `ms` is PEER_FOR_EVER. If `told` is set, the call also waits up to
     * cluster-busy-timeout longer for a busy node, and reports this extra time through `told` as well. */
    void (*told)(void *arg, uint32_t ms);
    void *arg;
};

/* Sends a request to the member with the index `to` in the worker's current routes. The words and data are
 * copied. Returns NULL if memory is short. */
struct call *call_begin(struct worker *w, uint16_t to, const struct request *rq,
                        const struct call_options *options);
/* Like call_begin(), if the caller writes the `size` bytes of the body. *body is set to the room for them, or
 * to NULL if there is nothing to write. */
struct call *call_room(struct worker *w, uint16_t to, size_t size, const struct call_options *options,
                       uint8_t **body);
/* For a link that is not up: sends nothing, and ends with CALL_ANSWERED as soon as the link is up, so that
 * its features are known. If the handshake fails, it ends with CALL_UNSENT. It uses only `done` and `arg`. */
struct call *call_connect(struct worker *w, uint16_t to, const struct call_options *options);
/* A `told` for a call that only has to wait for a busy node. */
void call_waits_if_busy(void *arg, uint32_t ms);
/* Returns how a request ends with this status in its answer. */
enum call_end call_end_of(uint8_t status);
/* Like call_begin(), for a message that is not a client's request. */
struct call *call_message(struct worker *w, uint16_t to, struct slice body,
                          const struct call_options *options);
/* Tells the other node that a waiting request must not wait any longer. The call ends with CALL_ANSWERED
 * if the request was executed at the last moment, and with CALL_REFUSED otherwise. Nodes that do not
 * answer this message make it end with CALL_LOST. */
void call_hurry(struct call *call);
/* For a read that a script has just begun. The worker's clock is not updated during a script, so the time
 * that the script has run would count as silence of the other node. */
void call_count_silence_from_now(struct call *call);
/* Drops a call whose reply is not needed any more: `done` will not be called. */
void call_forget(struct call **call);

/* Returns the bit in session->asked_nodes for the node that gets this call. `call` may be NULL. */
uint32_t call_node_bit(const struct call *call);
/* Sends an UNLOCK. If the link is not up, the lock has ended with it. */
void calls_unlock(struct worker *w, const struct node_id *node, uint64_t token);
/* Sends all nodes an UNLOCK with PEER_LOCK_COMMITS. */
void calls_commit(struct worker *w, uint64_t token);
/* Tells these nodes that the client has disconnected, so that other clients can take over its leases. */
void calls_client_gone(struct worker *w, const struct session *s);

#endif
