/* intents.h - the writes of a span, as each node gets them with its locks.
 *
 * An *intent* is one write of one key. MSET and DEL have one for each key. A node only executes its intents
 * if the requests themselves have not come (recovery.h). It recognizes those that have come by a hash:
 *
 *   8 digest   the body of a REQUEST
 *
 * A large value of a cache key is not sent twice. Its intent has no request, and deletes the old value. */
#ifndef CORRAL_INTENTS_H
#define CORRAL_INTENTS_H

#include "server/core/command.h"
#include "server/nodes/near/key_locks.h"
#include "server/nodes/remote/locks/share_key.h"

struct routes;

enum {
    INTENT_DIGEST_BYTES = 8,
    INTENTS_MAX_BYTES = 4 << 20, /* for a whole span */
    INTENT_ASKER = 1             /* a node keeps the order of the requests that have the same asker and key */
};

/* ---- at the coordinator ---- */

/* Returns false if intents cannot stand in for this write. */
bool intents_can_replace(struct exec *x, const struct command *command, const struct request *rq);
enum intent_result { INTENT_ADDED, INTENT_NEEDLESS, INTENT_TOO_LONG };
/* Appends the length and the intent for a key of a write. */
enum intent_result intents_put(struct exec *x, const struct command *command, const struct request *rq,
                               uint32_t nth_key, struct slice name, struct out *out);

/* ---- at each node of the span ---- */

/* Copies the keys of a LOCK, of which `count` have an intent. Returns NULL if memory is short. */
struct intents *intents_new(struct worker *w, struct slice keys, size_t count);
/* Returns the flags of one of their keys. */
static inline uint8_t *intents_flags(struct intents *intents, const struct share_key *key)
{
    return intents->bytes + (key->bytes.data - intents->bytes);
}
/* Appends the digests of a request's intents. */
void intents_digest(const struct command *command, const struct request *rq, struct out *digests);
enum intents_state {
    INTENTS_VALID,
    INTENTS_UNSERVED, /* this node does not serve their keys at the moment */
    INTENTS_VOID      /* it has lost the items, so the keys may have been changed at another node */
};
enum intents_state intents_look(const struct routes *routes, const struct intents *intents);
/* Clears LOCK_KEY_IS_LEFT for the intents that must not be executed. Returns false if memory is short. */
bool intents_strike_off(struct worker *w, struct intents *intents);

#endif
