/* push.h - clients that can get messages without sending a request.
 *
 * A session gets a struct push when it first subscribes, uses tracking or MONITOR, has to wait, or gets the
 * invalidations of another client. When a message arrives (post.h), the worker finds the struct by the
 * client's id. Only this worker uses it. */
#ifndef CORRAL_PUSH_H
#define CORRAL_PUSH_H

#include "server/base/table.h"
#include "server/core/exec.h"
#include "server/core/post.h"
#include "server/core/state.h"
#include "server/push/pubsub.h"

/* What tracking keeps about the current request of a session in a cluster; see remote/copies/tracked.h. */
struct tracked_request {
    bool reads;           /* it reads keys that must be tracked */
    bool has_script;      /* some of them are read by a script */
    bool noted;           /* it has waited for another node, and its keys were added to the table */
    uint64_t told;        /* tracking_state.told at that time */
    uint64_t heard;       /* links->tracked.heard at that time */
    struct out overtaken; /* the keys whose invalidation must be sent again behind the reply */
    bool paused; /* it is a script that has run for long, so invalidations were delivered meanwhile */
    struct out by_scripts; /* the keys that its scripts have read, here or at other nodes */
    size_t last;           /* where the last name that was read here begins in that list */
};

/* The state of CLIENT TRACKING for one client; owned by tracking.c. */
struct tracking_state {
    bool on, bcast, optin, optout, noloop;
    bool caching;           /* CLIENT CACHING was sent, and applies to the next command */
    bool broken;            /* the client that gets the invalidations has disconnected */
    bool has_read;          /* the client has read keys that it tracks */
    post_address redirect;  /* the client that gets the invalidations; 0: this one */
    uint64_t redirect_node; /* the mark of its node; 0: this one */
    /* The session is a link, and its node has read keys of other nodes through this one. */
    bool passed_on;
    /* Number of invalidations of all keys that it got. In BCAST mode, all invalidations count. */
    uint64_t told;
    struct tracked_request request;
    struct tracking_prefix **prefixes;
    uint32_t prefixes_len, prefixes_cap;
};

/* What a subscriber has got so far, to tell whether a late message of another node is still in order. */
struct subscriber {
    instant since;      /* its first subscription */
    bool wants_events;  /* it has subscribed to keyspace events of all nodes */
    uint64_t last_node; /* the origin of its last message */
    /* When this message was posted, and when the last one of any other node was. */
    instant last_posted, other_posted;
};

struct push {
    uint64_t id;
    struct session *session;
    struct subscription *subscriptions[PUBSUB_KINDS]; /* owned by pubsub.c */
    struct subscriber subscriber;
    struct tracking_state tracking;
    bool gets_redirected;      /* it gets the invalidations of other connections */
    bool is_listener;          /* some of these are at other nodes; see tracking_add_listener() */
    bool has_message_in_batch; /* see push_after_request() */
    /* For a link: its node sends CONFIRM, and how many INVALID frames it was sent. */
    bool confirms;
    uint64_t invalid_frames;
    enum { RELAY_NONE, RELAY_UNTOLD, RELAY_TOLD } relay; /* see RELAYED in tracking_peers.h */
    UT_hash_handle hh;                                   /* in its worker's `pushes` */
    struct push *after;                                  /* the next one in its worker's `left` */
};

/* Returns the struct push of the session, and creates it if necessary. Returns NULL if memory is short; then
 * the connection closes. */
struct push *push_of(struct exec *x);

/* Like push_of(), for any session of this worker. Returns NULL if memory is short. */
struct push *push_enroll(struct worker *worker, struct session *session);

/* Returns an array of bulk strings in RESP2, or NULL if memory is short. */
struct blob *push_words(const struct slice *words, size_t n);

/* Delivers the messages of the inbox to the clients of this worker. If this needs too much memory, the rest
 * waits until the first clients have been sent to (worker.c). Messages for the client whose request is being
 * executed come before its next reply. The messages for all other clients are sent after the turn. */
void push_deliver(struct worker *worker);
/* Returns true if there are messages to deliver. */
static inline bool push_waits(const struct worker *w)
{
    return w->opening.first != NULL || w->opening.all_invalid ||
           atomic_load_explicit(&w->inbox.post.some, memory_order_relaxed);
}

/* Call this before the requests of a client are executed. It first gets the messages that have arrived. If
 * another node may have acknowledged writes without it, it drops its cache. Returns false if the connection
 * has to be closed instead. */
bool push_before_replies(struct worker *worker, struct push *push);
/* Call this after each request of a client that uses tracking. Its next reply must follow the invalidations
 * for this request. */
void push_after_request(struct exec *x);
/* The replies of this batch are replaced, so the messages between them are lost. */
void push_replies_are_void(struct exec *x);

/* Call this after each batch and after background work. Sends the messages that it has caused. */
void push_flush_slow(struct worker *worker);
static inline void push_flush(struct worker *w)
{
    if (__builtin_expect(
            w->outbox.first != NULL || w->bcast.len > 0 || w->bcast_lost || w->receipts.of_batch != NULL, 0))
        push_flush_slow(w);
}

/* Returns the receipt for which the replies so far have to wait, or 0. Call it between two requests. */
static inline uint64_t push_awaited(struct worker *w)
{
    if (w->bcast.len > 0 || w->bcast_lost)
        push_flush_slow(w); /* only then is it known whether a prefix covers the keys */
    return w->receipts.awaited;
}

/* For RESET: the client gets no more messages without a request. */
void push_reset(struct exec *x);
/* Call this when the connection closes. */
void push_leave(struct worker *worker, struct session *session);
/* Call this once per turn while worker->left is set. It cancels subscriptions of closed connections in small
 * steps, because a million of them need half a second. */
void push_forget_some(struct worker *worker);

#endif
