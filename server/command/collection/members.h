/* members.h - replies with the members of a set, and compares several sets. */
#ifndef CORRAL_COMMAND_COLLECTION_MEMBERS_H
#define CORRAL_COMMAND_COLLECTION_MEMBERS_H

#include "server/core/command.h"
#include "server/core/exec.h"
#include "server/collection/collection.h"

/* Replies with all members, or with an empty set if the image is NULL. Integers are sorted in the same cases
 * as in redis. `blob` contains the set, or is NULL if it is small; see long_reply.h. */
void reply_members(struct exec *x, struct blob *blob, const uint8_t *image);

/* Returns the argument that names the smallest of several collections, or 0 if one of them does not exist.
 * Looks at all of them, and counts a hit or a miss for each. If a key holds another type, replies with an
 * error and sets *refused. */
uint32_t smallest_of(struct exec *x, const struct request *rq, struct key_words keys,
                     enum collection_kind kind, bool *refused);
/* Replies with the number of members that all sets have in common. If `limit` is not 0, the reply is at most
 * `limit`. `smallest` is the result of smallest_of(). */
void reply_common_count(struct exec *x, const struct request *rq, struct key_words keys,
                        enum collection_kind kind, uint32_t smallest, int64_t limit);

#endif
