/* prefix.h - the part of a key that it shares with similar keys.
 *
 * It ends with the first ':', '/', '.' or '|' behind a letter, because some frameworks begin all keys with a
 * version, such as ":1:". Up to two more parts belong to it if they have no digit, because all keys of a
 * program may begin with its name: "app:code:5" and "app:product:5". Programs use all keys with the same
 * prefix in the same way, so herd/ learns for each prefix, and not for each key.
 *
 * To find the prefix of a long name takes a while. So a request does it once, and passes the result on. */
#ifndef CORRAL_HERD_PREFIX_H
#define CORRAL_HERD_PREFIX_H

#include <stdint.h>

#include "protocol/bytes.h"

struct prefix {
    uint64_t hash; /* of the prefix, or of the whole name if it has none */
    bool none;     /* the name has no prefix */
};

/* `seed` must be random, so that clients cannot choose prefixes that share a place in a table. */
struct prefix prefix_of(struct slice name, uint64_t seed);
/* Returns the length of the prefix, or 0 if there is none. */
size_t prefix_length(struct slice name);

/* All names without a prefix together. */
static inline struct prefix prefix_none(void)
{
    return (struct prefix){.hash = 0, .none = true};
}
static inline struct prefix prefix_together(struct prefix prefix)
{
    return prefix.none ? prefix_none() : prefix;
}

#endif
