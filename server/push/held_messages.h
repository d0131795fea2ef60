/* held_messages.h - holds the keyspace events and published messages of a request back while it may still be
 * undone (script/undo.h). They keep their order. Each function concerns only the calling thread. */
#ifndef CORRAL_HELD_MESSAGES_H
#define CORRAL_HELD_MESSAGES_H

#include "server/push/pubsub.h"

/* From now on, they are collected in this empty buffer. */
void held_messages_begin(struct out *buffer);
/* These two return false if nothing is held back. The arguments are those of events_tell() and
 * pubsub_publish(). */
bool held_messages_add_event(uint8_t db, struct slice key, int class, const char *event);
bool held_messages_add(enum pubsub_kind kind, struct slice channel, struct slice text);
/* Publishes them, and frees the buffer. If the request was undone, only expiry and eviction have happened. */
void held_messages_end(struct worker *worker, bool is_undone);

#endif
