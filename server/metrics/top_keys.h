/* top_keys.h - finds the keys with the most requests, CPU time or bytes, in a limited amount of memory.
 * Each use of a key is added with a weight. A sketch estimates the sum for every key. The estimate is never
 * too low. It is too high only if other keys use all of the key's cells. The module also has a list of the
 * heaviest keys: if the estimate of another key is above the lowest one in the list, the key replaces that
 * one. Only one thread may add to a table. top_keys_merge() combines the tables of several threads. */
#ifndef CORRAL_TOP_KEYS_H
#define CORRAL_TOP_KEYS_H

#include <stdint.h>

#include "protocol/bytes.h"

struct top_keys;

struct top_key {
    uint64_t hash;
    uint64_t weight;
    unsigned db;
    struct slice name;
};

/* `keys` is the length of the list. Returns NULL if memory is short. */
struct top_keys *top_keys_new(unsigned keys);
void top_keys_free(struct top_keys **table);
/* If there is no memory for the name of a key, the key is not added to the list. */
void top_keys_add(struct top_keys *table, const struct top_key *key);
void top_keys_clear(struct top_keys *table);

/* Writes the heaviest keys of all tables to `out`, beginning with the heaviest one, and returns their number,
 * at most `max`. `tables` may contain NULL. The names point into the tables. */
unsigned top_keys_merge(struct top_keys *const tables[], unsigned tables_len, struct top_key *out,
                        unsigned max);

#endif
