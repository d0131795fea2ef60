/* sample.h - a sample of values, from which a dictionary is made and on which it is tried. */
#ifndef CORRAL_PACK_SAMPLE_H
#define CORRAL_PACK_SAMPLE_H

#include "server/pack/pack.h"

enum {
    SAMPLE_VALUES = 1200,
    SAMPLE_ENOUGH = 300,  /* a smaller sample says too little */
    SAMPLE_WORTH_IT = 67, /* percent of the plain size, see sample_is_worth_it() */
};

struct sample;
struct sample *sample_new(void); /* returns NULL if there is not enough memory */
void sample_free(struct sample **sample);
/* Returns the memory that all samples of the process use. It is free again soon, so it costs no items. */
uint64_t samples_bytes(void);
void sample_clear(struct sample *sample);
/* Adds a value, if it has the right length and there is room. `now` is the dictionary that packs such a value
 * now, or NULL. */
void sample_add(struct sample *sample, struct slice value, const struct dictionary *now);
bool sample_is_full(const struct sample *sample);
unsigned sample_count(const struct sample *sample);

/* Makes a dictionary from five sixths of the sample, see dictionary_train(). */
struct dictionary *sample_train(const struct sample *sample, uint8_t number);

/* Both are parts of the plain size of all values. */
struct sample_result {
    double share; /* their size after packing */
    double plain; /* the values that packing leaves as they are */
};
/* Packs the rest of the sample with a dictionary. If this is NULL, packs each value with the one that
 * sample_add() has got. */
struct sample_result sample_try(const struct sample *sample, struct packer *packer,
                                const struct dictionary *dictionary);

/* Values that stay plain, for example because the client has compressed them, cost readers nothing. So only
 * the others have to shrink by a third. */
static inline bool sample_is_worth_it(struct sample_result r)
{
    enum { SAVED_MIN = 3 }; /* percent of all bytes */

    return (r.share - r.plain) * 100 < (1 - r.plain) * SAMPLE_WORTH_IT && (1 - r.share) * 100 >= SAVED_MIN;
}

#endif
