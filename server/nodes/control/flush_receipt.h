/* flush_receipt.h - a node's reply to a flush that another node has sent (remote/gather/flush_all.c).
 *
 * The receipt is a simple string: the node's known_members() as in known_members_text(), and then a letter
 * for every four granules, whose lowest bits say which of them the node served when it executed the flush. */
#ifndef CORRAL_FLUSH_RECEIPT_H
#define CORRAL_FLUSH_RECEIPT_H

#include "server/nodes/control/known_members.h"

enum { FLUSH_RECEIPT_TEXT = KNOWN_MEMBERS_TEXT + GRANULES_MAX / 4 };

void flush_receipt_write(const struct routes *routes, char text[FLUSH_RECEIPT_TEXT]);
/* Nodes of 0.4.0 reply with OK instead. */
bool flush_receipt_is_valid(const struct routes *routes, struct slice reply);
/* These two need a valid receipt. The first one returns true if it names the same members as the routes. */
bool flush_receipt_agrees(const struct routes *routes, struct slice receipt);
bool flush_receipt_has(struct slice receipt, unsigned granule);

#endif
