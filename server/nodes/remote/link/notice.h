/* notice.h - published messages and keyspace events for a node of 0.4.0, which knows no streams
 * (push/peer_streams.h). No client waits for their answers.
 *
 * A notice is sent once. If that fails, it is lost, and counts in gather_publish_lost. The exception is a
 * link that is being replaced (rule 5 of link.h): the notices that it has not delivered go over the next
 * link, in their order and before all later ones. */
#ifndef CORRAL_NOTICE_H
#define CORRAL_NOTICE_H

#include "server/nodes/remote/link/link.h"

/* Lets the member `to` execute the request for its own clients only. */
void notice_request(struct worker *w, uint16_t to, const struct request *rq);
/* The same for a message between nodes. */
void notice_message(struct worker *w, uint16_t to, enum peer_kind kind, struct slice body);

/* Sends the notices in links->notices whose link has ended. Call it directly after links were closed. */
void notices_turn(struct links *links);
void notices_free(struct links *links);

#endif
