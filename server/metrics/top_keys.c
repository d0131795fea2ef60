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
    struct top_keys *top = calloc(1, sizeof *top);

    if (top == NULL || (top->keys = calloc(keys, sizeof *top->keys)) == NULL) {
        free(top);
        return NULL;
    }
    top->cap = keys;
    return top;
}

void top_keys_clear(struct top_keys *top)
{
    for (unsigned i = 0; i < top->len; i++)
        free((void *)(uintptr_t)top->keys[i].name.data);
    memset(top->cells, 0, sizeof top->cells);
    top->len = 0;
    top->min_weight = 0;
}

void top_keys_free(struct top_keys **table)
{
    struct top_keys *top = *table;

    *table = NULL;
    if (top == NULL)
        return;
    top_keys_clear(top);
    free(top->keys);
    free(top);
}

/* Each row needs different bits of the hash. The multiplication mixes them. */
static unsigned cell_of(uint64_t hash, unsigned row)
{
    static const uint64_t odd[ROWS] = {UINT64_C(0x9e3779b97f4a7c15), UINT64_C(0xc2b2ae3d27d4eb4f),
                                       UINT64_C(0x165667b19e3779f9), UINT64_C(0xd6e8feb86659fd93)};

    return (unsigned)(hash * odd[row] >> 52);
}

/* Increases only cells that would be too low. So light keys hardly increase the estimates of heavy ones. */
static uint64_t estimate_with(struct top_keys *top, uint64_t hash, uint64_t weight)
{
    uint64_t *cell[ROWS], low = UINT64_MAX;

    for (unsigned r = 0; r < ROWS; r++) {
        cell[r] = &top->cells[r][cell_of(hash, r)];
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

static struct top_key *lightest(const struct top_keys *top)
{
    struct top_key *found = &top->keys[0];

    for (unsigned i = 1; i < top->len; i++) {
        if (top->keys[i].weight < found->weight)
            found = &top->keys[i];
    }
    return found;
}

static void list(struct top_keys *top, const struct top_key *key, uint64_t estimate)
{
    struct top_key *place = NULL;
    uint8_t *name;

    for (unsigned i = 0; i < top->len && place == NULL; i++) {
        if (top->keys[i].hash == key->hash)
            place = &top->keys[i];
    }
    if (place == NULL) {
        if ((name = malloc(key->name.len > 0 ? key->name.len : 1)) == NULL)
            return;
        if (key->name.len > 0)
            memcpy(name, key->name.data, key->name.len);
        if (top->len < top->cap) {
            place = &top->keys[top->len++];
        } else {
            place = lightest(top);
            free((void *)(uintptr_t)place->name.data);
        }
        *place = *key;
        place->name.data = name;
    }
    place->weight = estimate;
    if (top->len == top->cap)
        top->min_weight = lightest(top)->weight;
}

void top_keys_add(struct top_keys *top, const struct top_key *key)
{
    uint64_t estimate = estimate_with(top, key->hash, key->weight);

    if (estimate > top->min_weight)
        list(top, key, estimate);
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
