/* plain_copies.h - keeps plain copies of the large packed values that are read most often.
 *
 * Unpacking 50 KB takes about as long as all the rest of the request, and a few hundred keys often get half
 * of all reads. The copies are large, so all workers share them: each shard has one set. pack/popular.h does
 * the same for small values, for which a lock would cost as much as it saves.
 * Rules:
 * (1) A copy is only returned for the same packed bytes. So writers need not know about copies.
 * (2) If the copies have reached their limit, a value only replaces one that is read less often (TinyLFU).
 * (3) A copy that is not read for PLAIN_COPIES_IDLE_ROUNDS rounds is dropped.
 * (4) Once a copy is *hot*, because it was read often in this round, its readers need no lock.
 * Any thread may call the functions. */
#ifndef CORRAL_PLAIN_COPIES_H
#define CORRAL_PLAIN_COPIES_H

#include "protocol/bytes.h"
#include "server/store/blob.h"

enum { PLAIN_COPIES_IDLE_ROUNDS = 40 };

/* A value as the store has it. */
struct packed_value {
    uint64_t key_hash;
    /* Differs for all dictionaries that the process has ever had, unlike their numbers. */
    uint64_t dictionary;
    struct slice bytes;
};

/* A plain value in a pinned blob; blob NULL: there is none. */
struct plain_copy {
    struct blob *blob;
    struct slice value;
};

struct plain_copies;

/* The limit is 0 at first. The bytes of the blobs are added to *total while they are in the set. Returns NULL
 * if there is not enough memory. */
struct plain_copies *plain_copies_new(_Atomic uint64_t *total);
void plain_copies_free(struct plain_copies **copies);

/* Counts a read, and returns the copy of the value, which the caller must unpin. If there is none, *is_wanted
 * says whether the caller should add it. */
struct plain_copy plain_copies_find(struct plain_copies *copies, const struct packed_value *value,
                                    bool *is_wanted);
void plain_copies_add(struct plain_copies *copies, const struct packed_value *value, struct slice plain);
/* The same for a blob that consists of the plain value and the packed bytes. It gets one more pin. */
void plain_copies_share(struct plain_copies *copies, const struct packed_value *value,
                        struct plain_copy copy);
/* Returns true if the key has a copy, which may be of an older value. This does not count as a read. */
bool plain_copies_have(struct plain_copies *copies, uint64_t key_hash);
/* Sets the limit in bytes, and drops the copies that exceed it or are idle. Call it regularly. */
void plain_copies_round(struct plain_copies *copies, size_t limit);

#endif
