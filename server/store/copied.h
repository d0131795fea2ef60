/* copied.h - marks the items of which another node has a copy; see "copies at other nodes" in store.h.
 *
 * Before such an item changes or leaves the index, copied_ends() reports this, whatever the reason is: a
 * write, a shorter life, an eviction, the expiry. All places that replace or remove an item call it, so no
 * command can forget it.
 *
 * A longer life is different, because many clients prolong a session with each request. No client has to wait
 * for the copy then: until the other node knows the new time, the copy only ends too early. This is reported
 * when the copy would lose more than an eighth of its life. So if a client sets the same time to live again
 * and again, one of many calls has a cost.
 *
 * Private to server/store. */
#ifndef CORRAL_COPIED_H
#define CORRAL_COPIED_H

#include "server/store/shard.h"

struct copied {
    struct copy_watcher watcher;
};

/* Notes that this thread has met the key, if the removal of its copy may not be committed. */
void copied_look(const struct store *store, struct store_local *local, const struct key *key);

void copied_tell(struct shard *s, const struct found *f);
/* Call this directly before an item is changed, replaced or removed. The item
 * has no mark afterwards, but `f->shape` still shows it. */
static inline void copied_ends(struct shard *s, const struct found *f)
{
    if (__builtin_expect((word0_flags(f->shape.word0) & ITEM_COPIED) != 0, 0))
        copied_tell(s, f);
}

void copied_tell_expiry(struct shard *s, const struct found *f, instant before, instant expires);
/* Call this directly before only the expiry of an item changes. */
static inline void copied_expires(struct shard *s, const struct found *f, instant before, instant expires)
{
    if ((word0_flags(f->shape.word0) & ITEM_COPIED) != 0)
        copied_tell_expiry(s, f, before, expires);
}

#endif
