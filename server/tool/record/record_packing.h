/* record_packing.h - estimates how small the option pack would make each value that is written. It learns a
 * dictionary from the first values, like a node. These values stay in memory. Only one thread may use it. */
#ifndef CORRAL_TOOL_RECORD_PACKING_H
#define CORRAL_TOOL_RECORD_PACKING_H

#include "server/traffic/traffic.h"

enum {
    RECORD_TRIED_BYTES = 8 * 1024, /* the beginning of a longer value stands for all of it, to save time */
    RECORD_PACKED_COLLECTION_MAX = 2048, /* larger ones are never packed */
};

struct record_packing;

/* Returns NULL if memory is short. */
struct record_packing *record_packing_new(void);
void record_packing_free(struct record_packing **);
/* Makes the dictionary from the values so far, and waits for it. */
void record_packing_finish(struct record_packing *);
/* Returns the size of the packed item, or 0 if there is no dictionary yet, or too little of the value is
 * known. */
uint64_t record_packing_size(struct record_packing *, const struct traffic_event *);

#endif
