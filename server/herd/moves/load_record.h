/* load_record.h - encodes what a node knows about the loads of one key, for another node (moving_loads.h).
 *
 * Nodes share neither a clock nor the numbers of their drops of groups. So a record says how long ago each
 * event was, and how many drops have come since. A record is a series of *entries*. Each begins with a byte
 * of enum load_entry_kind, and load_record.c lists its fields. These functions use no state of the node. */
#ifndef CORRAL_LOAD_RECORD_H
#define CORRAL_LOAD_RECORD_H

#include "server/herd/loads/fetching_row.h"
#include "server/herd/misses.h"

enum { LOAD_ENTRY_MAX = 256 }; /* bytes */
enum load_entry_kind { LOAD_ROW, LOAD_MISS, LOAD_FORGOTTEN, LOAD_DELETE, LOAD_UNKNOWN, LOAD_STALE_FILL };

struct load_entry {
    enum load_entry_kind kind;
    union {
        struct row row; /* without its key. It has one fetch for each open miss of its fence */
        struct {
            struct miss miss;  /* without its key, `when` and `moved` */
            bool is_overtaken; /* the key has changed since */
            uint8_t marks;     /* of its connection; see pools.h */
        };
        struct forgotten_load forgotten;
        uint32_t ms_ago;       /* the delete for max-age, or the stale fill */
        instant unknown_until; /* other keys of the donor may have loads that it cannot name */
    };
};

/* The moment from which the times and the drops of a record are counted back. */
struct load_moment {
    instant now;
    uint32_t drops;
};

/* Writes at most LOAD_ENTRY_MAX bytes, and returns the position behind them. */
uint8_t *load_entry_put(uint8_t *to, const struct load_entry *entry, struct load_moment moment);
/* Removes the first entry from a record. Returns false if it is malformed, or of an unknown kind. */
bool load_entry_cut(struct slice *record, struct load_entry *entry, struct load_moment moment);

#endif
