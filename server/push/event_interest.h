/* event_interest.h - keyspace events for clients of other nodes.
 *
 * A client at `port` gets the events of all nodes. For this, each node tells the others to which channels of
 * keyspace events its clients have subscribed: its wishes. The other nodes then send it only these events. It
 * also tells them the value of notify-keyspace-events that a client has set last, because this option counts
 * for the whole cluster.
 *
 * Nodes send this again when something has changed, when another node joins, and from time to time. The
 * events travel in the streams of peer_streams.h. So does each new wish, because SUBSCRIBE has to wait for
 * it. remote/news/event_news.h sends the messages:
 *
 *   EVENTS   1 'w'   8 version of the wishes   8 version of the option, or 0   4 its value
 *            the wishes as an array in RESP: names of channels with "c" in front, and patterns with "p"
 *   EVENTS   1 'e'   only for nodes of 0.4.0: an array in RESP of channel, message, channel, message ... */
#ifndef CORRAL_EVENT_INTEREST_H
#define CORRAL_EVENT_INTEREST_H

#include "cluster/node_id.h"
#include "server/core/exec.h"

enum event_news { NEWS_WISHES = 'w', NEWS_EVENTS = 'e' };
enum { EVENT_INTEREST_HEAD = 1 + 8 + 8 + 4 };

/* Returns NULL if memory is short. */
struct event_interest *event_interest_new(void);
void event_interest_free(struct event_interest **wishes);

/* A client has set notify-keyspace-events for all nodes at this time. Nodes of 0.4.0 learn it only in
 * this way. */
void event_interest_set_option(struct server *server, uint64_t set_us);

/* Returns true if another node wishes any events. */
bool event_interest_some(const struct server *server);
/* Call these two for each event, also under the lock of a shard. The second one sends it to the nodes that
 * wish it, and returns false if there are none. */
void event_interest_note_event(struct server *server);
bool event_interest_look(struct server *server, struct slice channel, struct slice message);
/* Returns when the last event has happened, whether or not it was sent; ms 0: never. */
instant event_interest_last_event(const struct server *server);

/* Tells the other nodes that a client has subscribed to these events. Its reply waits for them. */
void event_interest_wish(struct exec *x, bool is_pattern, struct slice name);
/* Takes such a wish of another node. Returns false if it is malformed, or if memory is short. */
bool event_interest_add(struct server *server, uint64_t mark, uint64_t boots, struct slice name,
                        struct slice wish);

/* Returns a number that changes when the other nodes should get this node's message again. */
uint64_t event_interest_version(const struct server *server);
/* Appends the message. `boots` is this node's number of starts. Returns false if there has never been
 * anything that other nodes have to know. */
bool event_interest_put(const struct server *server, uint64_t boots, struct out *to);
bool event_interest_is_told(const struct server *server);
/* The node has left the cluster. */
void event_interest_forget(struct server *server, uint64_t mark);

#endif
