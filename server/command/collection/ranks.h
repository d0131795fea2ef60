/* ranks.h - replies with a part of a sorted set, and stores a new sorted set. */
#ifndef CORRAL_COMMAND_COLLECTION_RANKS_H
#define CORRAL_COMMAND_COLLECTION_RANKS_H

#include "server/command/collection/access.h"

/* Replies with `count` members from `rank` on, which must exist. With scores, clients with RESP3 get an array
 * of pairs. `blob` contains the set, or is NULL if it is small; see long_reply.h. */
void reply_ranks(struct exec *x, struct blob *blob, const uint8_t *image, uint32_t rank, uint32_t count,
                 bool back, bool scores);
/* Stores a newly built sorted set under a key, and replies with its number of members. */
void store_and_count(struct writing *w, const struct key *to);

#endif
