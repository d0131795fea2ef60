/* unpacker.h - a thread that builds large collections which have arrived from other nodes (collection.h).
 *
 * Like Redis's lazy freeing, this moves slow work on large values out of the event loop. Building a
 * collection with a million members takes a second, and a worker's clients cannot wait that long. In the
 * meantime, the pull of the key stays under way (pulls.h). So only requests for this key have to wait. */
#ifndef CORRAL_UNPACKER_H
#define CORRAL_UNPACKER_H

#include "server/nodes/handover/wire_item.h"

struct unpacker;

struct unpacked {
    struct unpacked *next;
    struct wire_item wire_item; /* `built` contains the finished collection */
    enum store_status status;
    uint64_t id, settled; /* values of the caller */
    instant now;          /* the times of the wire item count from here */
    size_t size;
};

/* NULL when memory is short. */
struct unpacker *unpacker_new(void);
void unpacker_free(struct unpacker **unpacker);
/* Gives the wire item to the thread, which pins `received` or makes a copy. Returns false if the wire item is
 * small, or cannot be accepted now. The caller then stores it directly. */
bool unpacker_take(struct unpacker *unpacker, const struct wire_item *wire_item, instant now, uint64_t id,
                   uint64_t settled);
/* Returns a finished collection, or NULL. The caller stores it, and then calls the next two functions. */
struct unpacked *unpacker_next(struct unpacker *unpacker);
void unpacker_stored(struct unpacker *unpacker, const struct unpacked *unpacked);
void unpacked_free(struct unpacked **unpacked);
/* Returns the size of the items that are not stored yet. */
size_t unpacker_bytes(const struct unpacker *unpacker);
/* Returns true if some item is not stored yet. */
bool unpacker_has_some(const struct unpacker *unpacker);
/* Returns true if the thread has enough work, so that the background work should not ask for more items. */
bool unpacker_is_busy(const struct unpacker *unpacker);

#endif
