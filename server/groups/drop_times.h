/* drop_times.h - remembers when the latest drops of groups were noted.
 *
 * Each node has its own numbers for the drops. So if a miss at one node is compared with a drop at another,
 * only the time can tell which came first. Numbers are the lower halves of those in groups.h. */
#ifndef CORRAL_DROP_TIMES_H
#define CORRAL_DROP_TIMES_H

#include <stdint.h>

#include "server/base/clock.h"

enum {
    DROP_TIMES = 1 << 13,         /* milliseconds with a drop */
    DROP_TIMES_LONG_AGO = 1 << 29 /* no group is still noted after so many further drops */
};

/* Zero bytes are an empty one. The caller needs a lock. */
struct drop_times {
    uint64_t len; /* including those that were overwritten */
    instant at[DROP_TIMES];
    uint32_t before[DROP_TIMES];
};

/* Call it before each drop. `last` is the number of the latest drop so far. */
void drop_times_add(struct drop_times *times, uint32_t last, instant now);
/* Returns the number of the last drop before this millisecond, or a lower one if it is forgotten. */
uint32_t drop_times_before(const struct drop_times *times, uint32_t last, instant then);
/* Returns when this drop was noted, or a later time if it is forgotten. */
instant drop_times_of(const struct drop_times *times, uint32_t number);

#endif
