/* pubsub.h - the subscriptions of all clients, and PUBLISH.
 *
 * All workers share one registry with one lock. Publishing takes the lock for reading, and sends the messages
 * while it has the lock. So a client gets everything that is published after the reply to its SUBSCRIBE, and
 * nothing that is published after the reply to its UNSUBSCRIBE. PUBLISH returns the exact number of copies
 * that were sent. There are limits for the number of subscriptions of a client, and for the memory of all
 * subscriptions. */
#ifndef CORRAL_PUBSUB_H
#define CORRAL_PUBSUB_H

#include "server/core/exec.h"
#include "server/core/post.h"
#include "server/nodes/locations/peer_counts.h"

enum pubsub_kind {
    PUBSUB_CHANNEL = COUNT_CHANNEL,
    PUBSUB_PATTERN = COUNT_PATTERN,
    PUBSUB_SHARD = COUNT_SHARD,
    PUBSUB_KINDS
};

struct pubsub;
struct push;
struct subscription;

/* Returns NULL if memory is short. */
struct pubsub *pubsub_new(void);
void pubsub_free(struct pubsub **pubsub);
/* From now on, `counts` gets the number of subscribers of each name. It may be NULL. */
void pubsub_report_to(struct pubsub *pubsub, struct peer_counts *counts);
/* Returns how much memory the subscriptions may use. The names of other nodes may use as much again. */
size_t pubsub_bytes_max(struct server *server);

/* Subscribes the client of `x`. If it has already subscribed to this name, nothing changes. Returns false if
 * there are too many subscriptions. */
bool pubsub_subscribe(struct exec *x, struct push *push, enum pubsub_kind kind, struct slice name);
void pubsub_unsubscribe(struct server *server, struct push *push, enum pubsub_kind kind, struct slice name);
/* Cancels any one subscription of this kind, and appends its name to `name`. Returns false if there is
 * none. */
bool pubsub_unsubscribe_any(struct server *server, struct push *push, enum pubsub_kind kind,
                            struct out *name);
/* Returns true if `may_hear` returns true for all subscriptions of the client. Only the client's worker may
 * call this. */
bool pubsub_all_are(const struct push *push,
                    bool (*may_hear)(void *arg, enum pubsub_kind kind, struct slice name), void *arg);
void pubsub_unsubscribe_all(struct server *server, struct push *push);
/* Call this when the client has disconnected. Its subscriptions no longer belong to the session, and are
 * cancelled later in small steps. */
void pubsub_leave(struct server *server, struct push *push);
/* Cancels at most `most` subscriptions. Returns false if none is left. */
bool pubsub_unsubscribe_some(struct server *server, struct push *push, unsigned most);

/* Sends a message to the subscribers of a channel, and of patterns that match it, or of a shard channel.
 * Returns the number of copies. */
size_t pubsub_publish(struct server *server, enum pubsub_kind kind, struct slice name, struct slice payload);
/* Returns this number without sending anything. */
size_t pubsub_receivers(struct pubsub *pubsub, enum pubsub_kind kind, struct slice name);

/* Like pubsub_publish(), for a message of another node. */
void pubsub_publish_from(struct server *server, struct post_origin origin, enum pubsub_kind kind,
                         struct slice name, struct slice payload);

/* ---- keyspace events of all nodes: event_interest.h ---- */

/* Returns true if keyspace events can be published to this channel, or to one that matches the pattern. */
bool pubsub_is_for_events(enum pubsub_kind kind, struct slice name);
/* Publishes an event of another node. Clients of cluster-client-port do not get it, because they ask each
 * node. */
void pubsub_publish_event(struct server *server, struct post_origin origin, struct slice name,
                          struct slice payload);
/* Appends the names of the channels and patterns for which clients of `port` may get keyspace events, as an
 * array of words. Returns their number. *version increases with each change of these names. */
size_t pubsub_event_names(struct pubsub *pubsub, uint64_t *version, struct out *to);
uint64_t pubsub_event_names_version(const struct pubsub *pubsub);

/* ---- reading the list of names ---- */

/* pubsub_names() returns the number of names that have subscribers, and pubsub_subscribers() the number of
 * subscribers of a name. */
size_t pubsub_names(struct pubsub *pubsub, enum pubsub_kind kind);
size_t pubsub_subscribers(struct pubsub *pubsub, enum pubsub_kind kind, struct slice name);
/* Returns the number of clients that have at least one subscription. */
size_t pubsub_clients(const struct pubsub *pubsub);
/* The position of a loop over all names. Each name that exists during the whole loop is visited exactly
 * once. */
struct pubsub_place {
    struct topic *next;
    struct pubsub_place *other; /* the position of another loop, in the list of all positions */
    enum pubsub_kind kind;
};
void pubsub_look_begin(struct pubsub *pubsub, enum pubsub_kind kind, struct pubsub_place *place);
/* Checks the next `most` names, and calls `visit` for those that match the pattern. The lock is held
 * meanwhile. Returns false if there are no more names. */
bool pubsub_look_on(struct pubsub *pubsub, struct pubsub_place *place, unsigned most, struct slice pattern,
                    void (*visit)(void *arg, struct slice name), void *arg);
void pubsub_look_end(struct pubsub *pubsub, struct pubsub_place *place);

#endif
