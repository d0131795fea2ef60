#include "bench/sim/workload.h"

#include <math.h>
#include <stdlib.h>
#include <xxhash.h>

#include "bench/load/pick.h"

/* The descriptions in `workloads` repeat these numbers. */
enum {
    REQUESTS = 500 * 1000,
    KEYS = 20 * 1000,
    SCAN_EVERY = 25 * 1000,
    SCAN_KEYS = 5 * 1000,
    HOT_KEYS = 1500,
    HOT_PERCENT = 90,
    SHIFT_EVERY = 50 * 1000,
    SMALLEST_BYTES = 100,
    LARGEST_BYTES = 100 * 1000,
};
static const double ZIPF_EXPONENT = 0.9;

struct generator {
    const struct workload *workload;
    struct pick_table *zipf;
    uint64_t seed, random;
    uint32_t made; /* requests so far */
};

static uint32_t random_below(struct generator *g, uint32_t bound)
{
    return (uint32_t)(rng_roll(&g->random) % bound);
}

static uint32_t next_zipf(struct generator *g)
{
    return pick_next(g->zipf, &g->random);
}

/* Each scan reads the next part of all keys, like a batch job. */
static uint32_t next_with_scans(struct generator *g)
{
    uint32_t scan = g->made / SCAN_EVERY, step = g->made % SCAN_EVERY;

    return step < SCAN_EVERY - SCAN_KEYS ? next_zipf(g) : (scan * SCAN_KEYS + step) % KEYS;
}

static uint32_t next_in_loop(struct generator *g)
{
    return g->made % KEYS;
}

static uint32_t next_with_shifts(struct generator *g)
{
    uint32_t first_hot = g->made / SHIFT_EVERY * HOT_KEYS;

    return random_below(g, 100) < HOT_PERCENT ? (first_hot + random_below(g, HOT_KEYS)) % KEYS
                                              : random_below(g, KEYS);
}

const struct workload workloads[WORKLOADS] = {
    {"zipf", "a few keys get most reads (Zipf, exponent 0.9)", next_zipf, false},
    {"scans", "Zipf, but a fifth of the reads are long scans", next_with_scans, false},
    {"loop", "all keys in the same order, again and again", next_in_loop, false},
    {"shift", "90% of the reads go to a hot set that moves", next_with_shifts, false},
    {"sizes", "Zipf, with values of 100 bytes to 100 KB", next_zipf, true},
};

struct generator *generator_new(const struct workload *workload, uint64_t seed)
{
    struct generator *g = malloc(sizeof *g);

    if (g == NULL)
        return NULL;
    *g = (struct generator){.workload = workload, .seed = seed, .random = XXH3_64bits(&seed, sizeof seed)};
    if ((g->zipf = pick_table_new(PICK_ZIPF, KEYS, ZIPF_EXPONENT)) == NULL)
        generator_free(&g);
    return g;
}

void generator_free(struct generator **g)
{
    if (*g != NULL)
        pick_table_free(&(*g)->zipf);
    free(*g);
    *g = NULL;
}

/* Sizes are log-uniform, and independent of how popular a key is. */
static uint64_t size_of(uint64_t key_hash)
{
    double share = (double)(uint32_t)key_hash / UINT32_MAX;

    return (uint64_t)(SMALLEST_BYTES * pow((double)LARGEST_BYTES / SMALLEST_BYTES, share));
}

bool generator_next(struct generator *g, struct request *out)
{
    uint32_t key;

    if (g->made == REQUESTS)
        return false;
    key = g->workload->next_key(g);
    g->made++;
    *out = (struct request){.key = XXH3_64bits_withSeed(&key, sizeof key, g->seed), .op = REQUEST_READ};
    if (g->workload->has_sizes)
        out->size = size_of(out->key);
    return true;
}
