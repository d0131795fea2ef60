/* tags.h - reads tags and names of groups from the arguments of a request. */
#ifndef CORRAL_COMMAND_TAGS_H
#define CORRAL_COMMAND_TAGS_H

#include "server/core/command.h"
#include "server/core/exec.h"
#include "server/groups/groups.h"

/* Returns true for TAG and TAGS, which mean the same in SET and in INVALIDATE. */
bool is_tag_word(struct slice word);
/* Reads all arguments from `from` on as tags. Returns false, and replies with an error, if there are too
 * many. */
bool read_tags(struct exec *x, const struct request *rq, uint32_t from, struct store_tags *tags);
/* Drops groups of keys on this node, and tells everybody who has copies. Returns false if too many groups
 * were dropped lately. */
bool group_drop(struct exec *x, const struct group_drop *drop);
/* Replies to a request that has dropped groups of keys. */
void group_reply_done(struct exec *x);
/* Returns the flags of INVALIDATE for this request. MONITOR does not show the requests with which nodes
 * inform each other about a dropped group. */
uint32_t invalidategroup_flags(uint32_t flags, const struct request *rq);

#endif
