#include "server/tool/sample/pack_try.h"

#include <stdio.h>

#include "server/tool/sample/server_sample.h"

enum {
    OVERHEAD = 22, /* bytes that Corral needs for an item besides its key and value, when memory is full */
};

/* Prints what the node would do with these values. */
static void report(const struct server_sample *found, struct sample_result result)
{
    double values = (found->packable_bytes + found->other_bytes) / found->strings;
    double packed = (found->packable_bytes * result.share + found->other_bytes) / found->strings;
    double key = found->key_bytes / found->strings;

    printf("%u of %u random keys are strings, with values of %.0f bytes on average.\n", found->strings,
           found->keys, values);
    printf("With 'pack yes', Corral stores such a value in %.0f bytes (%.0f %%).\n", packed,
           100 * packed / values);
    printf("With its key, an item then takes %.0f bytes of maxmemory, and %.0f bytes without packing.\n",
           key + packed + OVERHEAD, key + values + OVERHEAD);
    if (found->bytes_each > 0 && found->strings == found->keys)
        printf("That server uses %.0f bytes for each item. So Corral keeps %.1f times as many in the same "
               "memory.\n",
               found->bytes_each, found->bytes_each / (key + packed + OVERHEAD));
    if (!sample_is_worth_it(result))
        printf("These values have too little in common, so Corral would not pack them.\n");
}

/* Returns false if there is not enough memory. */
static bool try_packing(const struct sample *sample, struct sample_result *result)
{
    struct dictionary *dictionary = sample_train(sample, 1);
    struct packer *packer = packer_new();

    if (packer == NULL)
        return false;
    *result = (struct sample_result){1, 1}; /* without a dictionary, the values have nothing in common */
    if (dictionary != NULL)
        *result = sample_try(sample, packer, dictionary);
    packer_free(&packer);
    dictionary_free(&dictionary);
    return true;
}

int do_pack_try(struct node *node, const struct args *args)
{
    bool is_memcached;
    /* `found` and `side` are used until the program ends, like those of `corral import`. */
    static struct server_sample found;
    static struct side side = {.only_db = -1};
    struct sample_result result;

    (void)node;
    found.sample = sample_new();
    if (found.sample == NULL) {
        fprintf(stderr, "corral: out of memory\n");
        return 1;
    }
    if (!server_read_address(args->words[0], &side, &is_memcached))
        return 1;
    if (is_memcached) {
        server_sample_memcached(&side, &found);
    } else {
        side_connect(&side);
        server_sample_redis(&side, &found);
        side_close(&side);
    }
    if (sample_count(found.sample) < SAMPLE_ENOUGH) {
        printf("Only %u of %u random keys have strings of %d bytes to %d KB. This is too little to try.\n",
               sample_count(found.sample), found.keys, PACK_VALUE_MIN, PACK_VALUE_MAX / 1024);
        return 1;
    }
    if (!try_packing(found.sample, &result))
        return 1;
    report(&found, result);
    sample_free(&found.sample);
    return 0;
}
