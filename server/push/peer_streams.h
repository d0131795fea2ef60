/* peer_streams.h - published messages, keyspace events and redirected invalidations on their way to other
 * nodes.
 *
 * All workers append to one *stream* for each peer, so it has the order in which things happened at this
 * node. Worker 0 sends it piece by piece, and repeats a piece until the peer has it. This module has no
 * network: remote/news/stream_news.h carries its messages.
 *
 *   message   8 boots of the sender   8 boots of the receiver   8 position of the first record
 *             8 the time now   8 the deadline of the frame   8 when the sender gives up   records
 *   record    1 enum stream_kind, plus 128 if uncounted   8 time
 *             4 length of the name   4 length of the text   name   text
 *
 * Times are on the sender's steady clock. The deadline is also in the frame, by the receiver's clock.
 *
 * Rules:
 * 1. If the peer has subscribers for a message, the publisher's reply waits until the peer has passed the
 *    message to their workers. So a message that is published after this reply arrives later.
 * 2. After RECEIPTS_WAIT_MS without an answer, the sender *gives up*: no reply waits for this peer until it
 *    answers again. Such records are *late*, and their time says since when. A subscriber gets a late message
 *    only if no message of another node has reached it since then. Otherwise it is disconnected.
 * 3. If a message does not fit into the stream, or was published before the peer was known, the peer gets a
 *    *gap*. It disconnects the clients that had subscribed by then.
 * 4. A node that stops as planned sends an *end*. If a peer restarts or stays away without one, it may
 *    have taken late messages with it, so all subscribers are disconnected.
 * 5. A writer's reply waits for a redirected invalidation as in rule 1. A peer that was given up gets no
 *    redirect lease (tracking_peers.h) until it has caught up, and a gap makes its listeners drop all copies.
 *
 * Any thread may add records, also under the lock of a shard. */
#ifndef CORRAL_PEER_STREAMS_H
#define CORRAL_PEER_STREAMS_H

#include "cluster/view.h"
#include "server/core/post.h"
#include "server/push/pubsub.h"

enum stream_kind {
    STREAM_MESSAGE,
    STREAM_SHARD_MESSAGE,
    STREAM_EVENT,
    STREAM_WISH, /* event_interest.h */
    STREAM_GAP,  /* its time is that of the last missing message */
    STREAM_EVENT_GAP,
    STREAM_END,
    /* Like the worker messages with these names. The name has 8 bytes each for `about` and the recipient. */
    STREAM_REDIRECTED,
    STREAM_REDIRECT_LOST,
    STREAM_KINDS
};

struct stream_record {
    enum stream_kind kind;
    instant time; /* ms 0: the sender still waits for it */
    struct slice name, text;
    bool is_uncounted; /* the sender knew of no subscriber, so it has not waited */
};

enum {
    STREAM_MESSAGE_HEAD = 6 * 8,
    STREAM_ABSENCE_MS = 3000 /* a peer that has left the view may return within this time without harm */
};

struct peer_streams;

/* Returns NULL if memory is short. */
struct peer_streams *peer_streams_new(void);
void peer_streams_free(struct peer_streams **streams);

/* ---- adding ---- */

/* These two are for all peers, and let the reply to the current request wait. */
void peer_streams_add_message(struct server *server, enum pubsub_kind kind, struct slice channel,
                              struct slice text);
void peer_streams_add_wish(struct server *server, struct slice name, struct slice wish);
/* For the peer with this mark. The event pins the worker's receipt, but the caller decides who waits. */
void peer_streams_add_event(struct server *server, uint64_t mark, struct slice channel, struct slice text);
/* The same for CLIENT TRACKING with REDIRECT. `body` may be NULL. Returns false if the peer is no member. */
bool peer_streams_add_redirect(struct server *server, uint64_t mark, enum stream_kind kind,
                               const struct blob *body, post_address about, post_address to);
/* Pins the receipt until the peers have all such records so far, or are given up. It may be NULL. */
void peer_streams_await_redirects(struct server *server, struct receipt *receipt);
/* Returns for how long from now on writers wait for any such record that this peer lacks. It may be negative.
 */
span peer_streams_max_wait(struct server *server, const struct node_id *peer, instant now);
/* Returns how many peers have stayed absent without the end of their stream. A gap is posted after each. */
uint64_t peer_streams_vanished(const struct server *server);
/* A client of this node subscribes. Until its reply, other nodes may publish without counting it. */
void peer_streams_note_subscribe(struct server *server);
/* Call it when no client can publish any more. */
void peer_streams_add_end(struct server *server);

/* ---- sending; only for worker 0 ---- */

/* An open message. */
struct stream_call {
    struct node_id to;
    uint64_t number;
    uint64_t end; /* the position behind its records */
    span max_wait;
};

enum stream_call_end { STREAM_ANSWERED, STREAM_FAILED, STREAM_POSTPONED };

/* The peers are the members of this view. */
void peer_streams_follow(struct server *server, const struct view *view, uint16_t self, instant now);
/* This peer stops as planned, but is too old to send an end. */
void peer_streams_assume_end(struct server *server, const struct node_id *id);
/* Returns true if there is something to do before `look_at` of peer_streams_next(). Takes no lock. */
bool peer_streams_are_due(const struct server *server);
/* Returns true if all peers have their streams, except those that were given up. */
bool peer_streams_are_sent(struct server *server);
/* Gives up peers whose time has passed, and finds one that needs a message. peer_streams_end() must follow.
 * Returns false if there is none, and then sets when to call it again, or ms 0. */
bool peer_streams_next(struct server *server, instant now, struct stream_call *call, instant *look_at);
/* Appends the message, with at most so many records. Fails if the peer has gone, or memory is short. */
bool peer_streams_put(struct server *server, struct stream_call *call, instant now, unsigned records,
                      struct out *to);
void peer_streams_end(struct server *server, const struct stream_call *call, enum stream_call_end end,
                      instant now);

/* Cuts the next record off these bytes. Returns false if there is no complete one. */
bool stream_cut_record(struct slice *left, struct stream_record *record);

#endif
