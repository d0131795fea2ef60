#include "server/metrics/top_keys.h"

#include <stdlib.h>
#include <string.h>

enum { ROWS = 4, CELLS = 4096 };

struct top_keys {
    uint64_t cells[ROWS][CELLS];
    unsigned len, cap;
    uint64_t min_weight; /* the lowest weight in the list; 0 while the list is not full */
    struct top_key *keys;
};

struct top_keys *top_keys_new(unsigned keys)
{
    struct top_keys *h = calloc(1, sizeof *h);

    if (h == NULL || (h->keys = calloc(keys, sizeof *h->keys)) == NULL) {
        free(h);
        return NULL;
    }
    h->cap = keys;
    return h;
}

void top_keys_clear(struct top_keys *h)
{
    for (unsigned i = 0; i < h->len; i++)
        free((void *)(uintptr_t)h->keys[i].name.data);
    memset(h->cells, 0, sizeof h->cells);
    h->len = 0;
    h->min_weight = 0;
}

void top_keys_free(struct top_keys **table)
{
    struct top_keys *h = *table;

    *table = NULL;
    if (h == NULL)
        return;
    top_keys_clear(h);
    free(h->keys);
    free(h);
}

/* Each row needs different bits of the hash. The multiplication mixes them. */
static unsigned cell_of(uint64_t hash, unsigned row)
{
    static const uint64_t odd[ROWS] = {UINT64_C(0x9e3779b97f4a7c15), UINT64_C(0xc2b2ae3d27d4eb4f),
                                       UINT64_C(0x165667b19e3779f9), UINT64_C(0xd6e8feb86659fd93)};

    return (unsigned)(hash * odd[row] >> 52);
}

/* Increases only cells that would be too low. So light keys hardly increase the estimates of heavy ones. */
static uint64_t estimate_with(struct top_keys *h, uint64_t hash, uint64_t weight)
{
    uint64_t *cell[ROWS], low = UINT64_MAX;

    for (unsigned r = 0; r < ROWS; r++) {
        cell[r] = &h->cells[r][cell_of(hash, r)];
        if (*cell[r] < low)
            low = *cell[r];
    }
    low += weight;
    for (unsigned r = 0; r < ROWS; r++) {
        if (*cell[r] < low)
            *cell[r] = low;
    }
    return low;
}

static struct top_key *lightest(const struct top_keys *h)
{
    struct top_key *found = &h->keys[0];

    for (unsigned i = 1; i < h->len; i++) {
        if (h->keys[i].weight < found->weight)
            found = &h->keys[i];
    }
    return found;
}

static void list(struct top_keys *h, const struct top_key *key, uint64_t estimate)
{
    struct top_key *place = NULL;
    uint8_t *name;

    for (unsigned i = 0; i < h->len && place == NULL; i++) {
        if (h->keys[i].hash == key->hash)
            place = &h->keys[i];
    }
    if (place == NULL) {
        if ((name = malloc(key->name.len > 0 ? key->name.len : 1)) == NULL)
            return;
        if (key->name.len > 0)
            memcpy(name, key->name.data, key->name.len);
        if (h->len < h->cap) {
            place = &h->keys[h->len++];
        } else {
            place = lightest(h);
            free((void *)(uintptr_t)place->name.data);
        }
        *place = *key;
        place->name.data = name;
    }
    place->weight = estimate;
    if (h->len == h->cap)
        h->min_weight = lightest(h)->weight;
}

void top_keys_add(struct top_keys *h, const struct top_key *key)
{
    uint64_t estimate = estimate_with(h, key->hash, key->weight);

    if (estimate > h->min_weight)
        list(h, key, estimate);
}

/* ---- combining tables ---- */

static uint64_t estimate_of_all(struct top_keys *const tables[], unsigned tables_len, uint64_t hash)
{
    uint64_t low = UINT64_MAX;

    for (unsigned r = 0; r < ROWS; r++) {
        uint64_t sum = 0;

        for (unsigned t = 0; t < tables_len; t++)
            sum += tables[t] != NULL ? tables[t]->cells[r][cell_of(hash, r)] : 0;
        if (sum < low)
            low = sum;
    }
    return low;
}

static int by_hash(const void *a, const void *b)
{
    const struct top_key *x = a, *y = b;

    return x->hash < y->hash ? -1 : x->hash > y->hash;
}

static int heaviest_first(const void *a, const void *b)
{
    const struct top_key *x = a, *y = b;

    return x->weight > y->weight ? -1 : x->weight < y->weight ? 1 : by_hash(a, b);
}

unsigned top_keys_merge(struct top_keys *const tables[], unsigned tables_len, struct top_key *out,
                        unsigned max)
{
    struct top_key *all;
    unsigned listed = 0, len = 0;

    for (unsigned t = 0; t < tables_len; t++)
        listed += tables[t] != NULL ? tables[t]->len : 0;
    if (listed == 0 || (all = malloc(listed * sizeof *all)) == NULL)
        return 0;
    for (unsigned t = 0; t < tables_len; t++) {
        if (tables[t] != NULL && tables[t]->len > 0)
            memcpy(all + len, tables[t]->keys, tables[t]->len * sizeof *all);
        len += tables[t] != NULL ? tables[t]->len : 0;
    }
    qsort(all, len, sizeof *all, by_hash);
    len = 0;
    for (unsigned i = 0; i < listed; i++) {
        if (len > 0 && all[len - 1].hash == all[i].hash)
            continue;
        all[len] = all[i];
        all[len].weight = estimate_of_all(tables, tables_len, all[i].hash);
        len++;
    }
    qsort(all, len, sizeof *all, heaviest_first);
    if (len > max)
        len = max;
    memcpy(out, all, len * sizeof *all);
    free(all);
    return len;
}
