/* packed.h - the form in which a small hash, set or sorted set is sent and saved (portable.h).
 *
 *   head | entries | only with COLLECTION_TIMED: the time of expiry (8) of each field, in the same order
 *
 * The entries are those of entry.h, in the order of sorted.h if they have scores. But the value of a field is
 * a number if this is shorter than its text:
 *
 *   length below 253 | bytes        253 | number (4)        254 | number (8)        255 | length (4) | bytes
 */
#ifndef CORRAL_PACKED_H
#define CORRAL_PACKED_H

#include "server/collection/collection.h"

enum { PACKED_COUNT_MAX = 128 };

struct packed_writer {
    uint8_t *run;
    size_t len;
    struct collection_head head;
    double moments[PACKED_COUNT_MAX];
};

/* `run` has PACKED_MAX bytes. The collection takes over the flags that describe the encoding. */
void packed_begin(struct packed_writer *w, uint8_t *run, enum collection_kind kind, uint8_t flags);
/* Adds a new member at the end. Returns false if there is no room. */
bool packed_add(struct packed_writer *w, struct slice member, struct slice value, double moment);
/* Returns the length. */
size_t packed_end(struct packed_writer *w);

/* Calls `visit` for each member in untrusted bytes. Returns false if they are invalid, or if `visit` returns
 * false. It does not look for duplicate members. */
bool packed_read(struct slice bytes, collection_visitor *visit, void *arg);

#endif
