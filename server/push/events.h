/* events.h - the option notify-keyspace-events: publishes a message when a key changes, like redis.
 *
 * The store's observer reports that a key has changed. The table row of the current command says how the
 * event is called. So the writes of all protocols are published. While the option is empty, this costs
 * nothing. Some changes are no events: loading keys from an origin, receiving keys from other nodes, and
 * FLUSHALL. As in a redis cluster, subscribers at cluster-client-port only get the events of keys that this
 * node holds. Those at `port` get the events of all nodes (event_interest.h). */
#ifndef CORRAL_EVENTS_H
#define CORRAL_EVENTS_H

#include "server/core/command.h"

/* Applies the option. Call this under options_lock, or before the workers start. */
void events_apply(struct server *server);
/* Changes the option, because a client has changed it at another node. Call this under options_lock. */
void events_set_classes(struct server *server, int classes);

/* Publishes one event, under the name of the key and under that of the event. */
void events_tell(struct server *server, uint8_t db, struct slice key, int class, const char *event);
/* Publishes the events for a change. Called under the lock of the key's shard. For `by`, see changes.h. */
void events_changed(struct server *server, struct exec *by, uint8_t db, struct slice name,
                    struct store_change change);
/* Publishes that a client has dropped a group of keys, with the events of generic commands. The channel is
 * __corral@<db>__:invalidate-tag or -prefix, and the message is the name of the client, a space, and the name
 * of the group. */
void events_dropped(struct exec *x, bool is_tag, struct slice group);
/* Call this after a command was executed. Publishes an event for each key that the command has read and that
 * does not exist. */
void events_missed(struct exec *x, const struct command *command, const struct request *rq);

#endif
