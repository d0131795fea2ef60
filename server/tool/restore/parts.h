/* parts.h - sends a large key in parts, so that neither this program nor the node needs memory for a copy.
 *
 * Ordinary commands build the value under a temporary name, and RENAME then makes it visible at once.
 *
 * 1. The temporary name begins with the real one and has the same slot. So it is at the same node, and the
 *    same rules of `keep` and of ACLs apply.
 * 2. The temporary key has a short TTL, so that it does not stay if this program is killed.
 * 3. Each part prolongs this TTL, but only if there is one. If the key was evicted or deleted meanwhile, the
 *    part has created a new key without a TTL. So a value with missing parts never gets the real name. */
#ifndef CORRAL_TOOL_PARTS_H
#define CORRAL_TOOL_PARTS_H

#include "server/core/exec.h"
#include "server/tool/import/item_transfer.h"

enum { PARTS_KEY_BYTES = 512 * 1024 }; /* longer values are sent in parts */

enum parts_result {
    PARTS_STORED,
    PARTS_EXISTS,      /* the node has this key, and keeps its value */
    PARTS_REFUSED,     /* item->why has the reason */
    PARTS_UNSUPPORTED, /* no commands can build this value in parts */
};

/* Sends the key `source` of x's store as `name`. `item` has everything but the payload. No replies may be
 * outstanding. */
enum parts_result parts_send(struct side *side, struct exec *x, struct slice source, struct slice name,
                             struct item *item, bool replaces);

#endif
