/* large_items.h - lists the large items of each shard, so that they can be found without a scan.
 *
 * A random sample of the keys would miss the one queue that takes half of the memory. */
#ifndef CORRAL_STORE_LARGE_ITEMS_H
#define CORRAL_STORE_LARGE_ITEMS_H

#include "server/store/store.h"

enum { LARGE_ITEM_BYTES = 32 * 1024 }; /* an item is large if its blob has at least so many bytes */

struct large_item {
    uint64_t hash;
    uint32_t bytes; /* of its blob */
    uint8_t db;
};

/* Calls `visit` for each large item, while its shard is locked. */
void store_each_large(struct store *store, void (*visit)(void *arg, const struct large_item *item),
                      void *arg);
/* Calls `visit` as store_scan() does, if the item still exists. */
void store_find_large(struct store *store, const struct large_item *item, instant now,
                      void (*visit)(void *arg, const struct scan_item *item), void *arg);

/* ---- for the store itself ---- */

/* A hash table with linear probing. If there is no memory for it, items are left out. */
struct large_items {
    struct large_item *slots; /* `bytes` is 0 in free ones */
    uint32_t len, cap;
};

/* Call this when the blob of an item changes its size. A size of 0 means that there is no blob. */
void large_items_note(struct large_items *all, uint64_t hash, uint8_t db, uint64_t now, uint64_t before);
void large_items_clear(struct large_items *all);

#endif
