/* key_copy.h - copies a key that was computed a moment ago. */
#ifndef CORRAL_KEY_COPY_H
#define CORRAL_KEY_COPY_H

#include "server/store/store.h"

/* An assignment of the whole struct would read several fields with one instruction. The CPU cannot take these
 * from the separate writes that are still under way, so it would wait for them. */
static inline void key_copy(struct key *to, struct key from)
{
    to->data = from.data;
    to->len = from.len;
    to->db = from.db;
    to->hash = from.hash;
}

#endif
