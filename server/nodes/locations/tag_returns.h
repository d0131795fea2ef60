/* tag_returns.h - decides when the joint node returns all keys of a busy hash tag.
 *
 * Requests on a split tag (joint_keys.h) run at the joint node, and borrow more of its keys. So the tag would
 * stay split for as long as it is busy. Once only such requests have used it for a second, a *return* begins:
 * they are held back for a moment, and the home gets all keys of the tag. If the tag is soon borrowed again,
 * the time before its next return doubles.
 *
 * Any thread may call these functions, and they take no lock. Tags may share a record, and updates may race.
 * This affects only when keys move. */
#ifndef CORRAL_TAG_RETURNS_H
#define CORRAL_TAG_RETURNS_H

#include "server/nodes/locations/joint_keys.h"

/* Returns a hash of the name's hash tag, or 0 if it has none. The other functions ignore the tag 0. */
uint64_t tag_hash_of(struct slice name);

/* A request needs this tag at the joint node, even if it is not split. This cancels a return. */
void tag_returns_on_needed(struct joint_keys *joint_keys, uint64_t tag, instant now);
/* A request uses only this tag. Returns true if it must be held back. */
bool tag_returns_on_request(struct joint_keys *joint_keys, uint64_t tag, instant now);

/* Returns true if some return may be due or under way. */
bool tag_returns_are_pending(const struct joint_keys *joint_keys, instant now);
/* Begins the return of this tag if it is due. It lasts for no longer than `most`. */
void tag_returns_begin(struct joint_keys *joint_keys, uint64_t tag, instant now, span most);
bool tag_returns_now(const struct joint_keys *joint_keys, uint64_t tag, instant now);

#endif
