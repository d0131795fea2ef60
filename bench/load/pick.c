/* pick.c - chooses keys with a uniform or a Zipf distribution.
 *
 * The alias table has one cell for each key. All cells have the same probability. Each cell divides it
 * between its own rank and one other rank: below `split`, the cell's own rank is chosen, otherwise
 * `other`. */
#include "bench/load/pick.h"

#include <math.h>
#include <stdlib.h>

struct cell {
    uint32_t split;
    uint32_t other;
};

struct pick_table {
    uint32_t keys;
    uint32_t stride;    /* converts a rank to a key number. Has no common factor with the number of keys */
    struct cell *cells; /* NULL for a uniform distribution */
};

static uint32_t common_factor(uint32_t a, uint32_t b)
{
    while (b != 0) {
        uint32_t rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

static bool fill_cells(struct pick_table *t, double exponent)
{
    double *share = malloc(t->keys * sizeof *share); /* in units of one cell */
    /* ranks that need less than one cell from the left, the others from the right */
    uint32_t *rank = malloc(t->keys * sizeof *rank);
    uint32_t poor = 0, rich = t->keys;
    double sum = 0;

    t->cells = malloc(t->keys * sizeof *t->cells);
    if (share == NULL || rank == NULL || t->cells == NULL) {
        free(share);
        free(rank);
        return false;
    }
    for (uint32_t i = 0; i < t->keys; i++)
        sum += share[i] = pow((double)i + 1, -exponent);
    for (uint32_t i = 0; i < t->keys; i++) {
        share[i] *= (double)t->keys / sum;
        if (share[i] < 1)
            rank[poor++] = i;
        else
            rank[--rich] = i;
    }
    /* Fill the cell of each small rank with a part of a large one. The large one may then need less than a
     * cell, too. */
    while (poor > 0 && rich < t->keys) {
        uint32_t p = rank[--poor], r = rank[rich];

        t->cells[p] = (struct cell){(uint32_t)(share[p] * 4294967295.0), r};
        share[r] -= 1 - share[p];
        if (share[r] < 1) {
            rich++;
            rank[poor++] = r;
        }
    }
    /* Because of rounding, some ranks remain on one side. Each of them fills its own cell. */
    while (poor > 0) {
        uint32_t p = rank[--poor];
        t->cells[p] = (struct cell){UINT32_MAX, p};
    }
    while (rich < t->keys) {
        uint32_t r = rank[rich++];
        t->cells[r] = (struct cell){UINT32_MAX, r};
    }
    free(share);
    free(rank);
    return true;
}

struct pick_table *pick_table_new(enum pick_kind kind, uint32_t keys, double exponent)
{
    struct pick_table *t = calloc(1, sizeof *t);

    if (t == NULL)
        return NULL;
    t->keys = keys;
    t->stride = (uint32_t)((double)keys * 0.6180339887) | 1;
    while (common_factor(t->stride, keys) != 1)
        t->stride++;
    if (kind == PICK_ZIPF && !fill_cells(t, exponent))
        pick_table_free(&t);
    return t;
}

void pick_table_free(struct pick_table **t)
{
    if (*t != NULL)
        free((*t)->cells);
    free(*t);
    *t = NULL;
}

uint32_t pick_next(const struct pick_table *t, uint64_t *rng)
{
    uint64_t roll = rng_roll(rng);
    uint32_t at = (uint32_t)(((roll >> 32) * t->keys) >> 32);
    struct cell cell;

    if (t->cells == NULL)
        return at;
    cell = t->cells[at];
    if ((uint32_t)roll > cell.split)
        at = cell.other;
    return (uint32_t)((uint64_t)at * t->stride % t->keys);
}
