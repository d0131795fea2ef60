/* lending.h - divides the memory of the store among the shards.
 *
 * Small items spread evenly, so each shard gets the same *share*. For all that does not spread evenly, a
 * shard *borrows* memory, and the shares of all shards become smaller: (1) A *heavy* value, of more than
 * about 1/32 of a share, is paid by the whole store. So it evicts the coldest items of all shards, and it may
 * be larger than a share. The loan ends with the value. (2) Other large values may be in the same shard by
 * chance. As long as the store has free memory, the shard borrows enough memory to keep them all. (3) A shard
 * that cannot evict anything borrows for small items, too, until the whole store is full. (4) If kept items
 * fill a shard, it borrows for the next ones, although the other shards have to evict items.
 *
 * Each shard computes its share from a few counters of the store, whenever it refreshes its budget: for each
 * new segment, each large value and each tick. Only a large change makes a thread visit all shards.
 *
 * Functions that get a shard need its lock. */
#ifndef CORRAL_STORE_LENDING_H
#define CORRAL_STORE_LENDING_H

#include <stdatomic.h>
#include <stdint.h>

struct shard;
struct store;

/* The counters of the store. */
struct lending {
    alignas(64) _Atomic uint64_t other_bytes; /* see store_set_other_bytes() */
    _Atomic uint64_t lent;                    /* sum of all loans */
    _Atomic uint64_t needed;                  /* sum of loans.published */
    _Atomic uint64_t spread;                  /* other_bytes + lent when a thread last visited all shards */
    _Atomic uint32_t owing;                   /* number of shards for which shard_owes() is true */
    _Atomic uint32_t visits;                  /* chooses the shard at which the next visit begins */
};

enum { BLOB_CLASSES = 33 };

/* What a shard knows about its memory. */
struct loans {
    uint64_t share;
    uint64_t borrowed;     /* for all four reasons */
    uint64_t heavy, extra; /* the parts of it for (1), and for (2) or (3) */
    uint64_t kept;         /* the loan for (4), which includes the other two */
    uint64_t beside;       /* memory that the shard needs besides the weight of its items */
    uint64_t published;    /* about weight + beside */
    uint64_t arriving;     /* bytes by which the large value that is being stored increases the weight */
    bool is_storing;       /* between lending_begin() and lending_end() */
    uint64_t blobs[BLOB_CLASSES]; /* bytes of the blobs, by the highest bit of their size */
};

/* Computes the share and the loans again. */
void lending_refresh(struct shard *s);
/* Returns an upper limit for the capacity. Shards that evict nothing may have more than their shares, so a
 * large value needs room in the whole store, too. */
uint64_t lending_capacity_max(const struct shard *s);
/* The part of shard_count_blob() that concerns the memory. */
void lending_count_blob(struct shard *s, uint64_t now, uint64_t before);

/* Call this before making room for a blob of `bytes`, which replaces one of `before` bytes. It borrows what
 * it can, and other shards may evict items for this. Call lending_end() after shard_count_blob(), or after
 * giving up. */
void lending_begin(struct shard *s, uint64_t bytes, uint64_t before);
void lending_end(struct shard *s);

/* ---- without a lock ---- */

/* Returns the memory that all shards may use together. */
uint64_t lending_total(const struct store *store);
/* Returns true if all items and `weight` more bytes fit into the store with some margin, if they are shared
 * out well. */
bool lending_has_spare(const struct store *store, uint64_t weight);
/* Returns true if a value of this size is certainly a heavy one. */
bool lending_is_heavy(const struct store *store, uint64_t bytes);

#endif
