/* column.h - arrays that grow. If they need more than `spill` bytes, they move to a temporary file without a
 * name. */
#ifndef CORRAL_BENCH_SIM_COLUMN_H
#define CORRAL_BENCH_SIM_COLUMN_H

#include <stddef.h>

/* An array is empty if all fields are zero. */
struct column_store {
    char *at;
    size_t used, size;
    int fd; /* -1 if the array is in memory */
};

/* Allocates the whole array at once, without initialising it. Like all functions here, returns false if there
 * is no room. */
bool column_make(struct column_store *, size_t bytes, size_t spill);
/* Writes the value with this index. All values before it that were not written are 0. */
bool column_put(struct column_store *, size_t index, const void *value, size_t bytes, size_t spill);
void column_free(struct column_store *);

#endif
