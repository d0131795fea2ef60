/* cursor.h - the cursor of SCAN in a cluster. Pure.
 *
 * Many clients keep it in a double, so it has 53 bits. From the highest one:
 *
 *   20 token   3 pass   1 donors list   7 size   22 position
 *
 * The tokens begin at CURSOR_TOKEN_MIN, which leaves the lower cursors to remote/gather/everywhere.h. */
#ifndef CORRAL_CLUSTER_SCAN_CURSOR_H
#define CORRAL_CLUSTER_SCAN_CURSOR_H

#include <stdint.h>

enum { CURSOR_TOKEN_MIN = 1 << 14, CURSOR_TOKEN_END = 1 << 20, CURSOR_PASSES = 8 };

struct cursor {
    uint32_t token; /* of the mark with which the pass began */
    unsigned pass;
    bool is_at_donors;
    /* The highest number of keys so far, which determines the length of a page. The present number would not
     * do, because many clients delete the keys behind the cursor. Packing adds at most 25%. */
    uint64_t size;
    uint32_t position;
};

uint64_t cursor_pack(const struct cursor *cursor);
/* Returns false if the number is no such cursor. */
bool cursor_unpack(uint64_t number, struct cursor *cursor);

#endif
