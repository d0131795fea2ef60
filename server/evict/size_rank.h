/* size_rank.h - compares the size of an item with the usual size, for policy_adaptive.c.
 *
 * An item of rank r is about 2^r times smaller than usual, so each of its hits is worth 2^r times as much for
 * each byte. The usual size is a moving geometric mean over the bytes that have reached the end of a queue.
 * It is weighted by bytes, so that it describes the items that occupy the memory. If all items have about the
 * same size, they all have rank 0. */
#ifndef CORRAL_EVICT_SIZE_RANK_H
#define CORRAL_EVICT_SIZE_RANK_H

#include <stdint.h>

enum { SIZE_LOG_BITS = 16, SIZE_RANK_MAX = 6, SIZE_BATCHES = 256 };

struct usual_size {
    int64_t log;      /* the binary logarithm, with SIZE_LOG_BITS fractional bits */
    int64_t based_on; /* the weight of the items in the mean. 0: there is no mean yet */
    /* Items that are not in the mean yet. They are added in batches, which saves a division for each. */
    int64_t batch_weight, batch_deviation;
};

/* Interpolates linearly between the powers of two, and is 1 too high. Only differences matter. */
static inline int64_t size_log(uint32_t weight)
{
    unsigned whole = 31 - (unsigned)__builtin_clz(weight | 1);

    return (int64_t)(((uint64_t)whole << SIZE_LOG_BITS) + ((uint64_t)weight << SIZE_LOG_BITS >> whole));
}

/* Returns the rank of an item, at most SIZE_RANK_MAX, and adds the item to the mean. */
static inline int size_rank(struct usual_size *usual, uint32_t weight, uint64_t capacity)
{
    int64_t smaller = usual->log - size_log(weight);
    int64_t rank = usual->based_on > 0 ? (smaller + (1 << (SIZE_LOG_BITS - 1))) >> SIZE_LOG_BITS : 0;

    usual->batch_deviation += smaller * weight;
    usual->batch_weight += weight;
    if (usual->batch_weight > (int64_t)(capacity / SIZE_BATCHES)) {
        if (usual->based_on > (int64_t)capacity)
            usual->based_on = (int64_t)capacity;
        usual->based_on += usual->batch_weight;
        usual->log -= usual->batch_deviation / usual->based_on;
        usual->batch_deviation = usual->batch_weight = 0;
    }
    return rank < SIZE_RANK_MAX ? (int)rank : SIZE_RANK_MAX;
}

#endif
