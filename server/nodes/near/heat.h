/* heat.h - counts how often all workers together read each key of other nodes.
 *
 * The table takes no lock. If two workers count at the same moment, one read may be lost. Several keys may
 * share a cell, and the most used one gets it. */
#ifndef CORRAL_HEAT_H
#define CORRAL_HEAT_H

#include <stdatomic.h>
#include <stdint.h>

enum heat {
    HEAT_COLD,
    HEAT_WARM, /* from about 16 reads a second, unless they come all at once */
    HEAT_HOT,  /* from about 200 */
};

enum { HEAT_CELLS = 16 * 1024 };

/* Zero bytes are an empty table. */
struct heat_table {
    _Atomic uint64_t cells[HEAT_CELLS];
};

/* Counts a read of the key with this hash. */
enum heat heat_count(struct heat_table *table, uint64_t key, int64_t now_ms);

#endif
