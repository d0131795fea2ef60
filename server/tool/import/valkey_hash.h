/* valkey_hash.h - translates a hash with fields that expire for Valkey 9, which refuses the format of redis.
 */
#ifndef CORRAL_TOOL_VALKEY_HASH_H
#define CORRAL_TOOL_VALKEY_HASH_H

#include "server/core/out.h"

/* Writes the payload for Valkey's RESTORE. Returns false if the payload needs no translation, or is broken.
 * The caller must call out_free() in any case. */
bool valkey_hash_of(struct slice payload, struct out *to);

#endif
