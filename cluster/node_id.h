/* node_id.h - the id of a node: 20 random bytes, chosen when its data folder was created
 *
 * Clients see the id in the same form as in redis: 40 lower case hex digits. */
#ifndef CORRAL_NODE_ID_H
#define CORRAL_NODE_ID_H

#include <stdint.h>
#include <string.h>

#include "protocol/bytes.h"

enum { NODE_ID_BYTES = 20, NODE_ID_TEXT = 2 * NODE_ID_BYTES };

struct node_id {
    uint8_t bytes[NODE_ID_BYTES];
};

/* Returns the same as memcmp(). The texts of the ids have the same order. */
static inline int node_id_compare(const struct node_id *a, const struct node_id *b)
{
    return memcmp(a->bytes, b->bytes, NODE_ID_BYTES);
}

static inline bool node_id_equals(const struct node_id *a, const struct node_id *b)
{
    return node_id_compare(a, b) == 0;
}

/* Returns the first 8 bytes as a number. These numbers have the same order as the ids. */
static inline uint64_t node_id_mark(const struct node_id *id)
{
    return big_endian_get(id->bytes, 8);
}

/* Writes NODE_ID_TEXT digits without a terminating NUL. */
static inline void node_id_to_text(const struct node_id *id, char *text)
{
    static const char digits[] = "0123456789abcdef";

    for (unsigned i = 0; i < NODE_ID_BYTES; i++) {
        text[2 * i] = digits[id->bytes[i] >> 4];
        text[2 * i + 1] = digits[id->bytes[i] & 15];
    }
}

#endif
