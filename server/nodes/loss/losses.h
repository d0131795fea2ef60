/* losses.h - counts and reports the kept keys that a cluster has lost.
 *
 * Here, and in the reports, all unevictable items (store/eviction/moved.h) count as kept.
 *
 * A node that drops the last copy of some keys knows their number, and writes them to a file (aside.h). A
 * node that has to serve slots without their keys knows only the slots. The counters never fall, but the
 * report ends when an operator clears it.
 *
 * Any thread may call these functions, and only losses_finish() waits for the disk after the start. */
#ifndef CORRAL_LOSSES_H
#define CORRAL_LOSSES_H

#include "cluster/address.h"
#include "server/core/state.h"

struct losses;

/* `own_file` is a path that no other node uses, or "". `node` is the address for clients. Reports the files
 * that earlier processes have left. Returns NULL if memory is short. */
struct losses *losses_new(struct server *server, const char *own_file, const struct address *node);
/* Before the exit: waits until all files are written. Returns false after a timeout. `losses` may be NULL. */
bool losses_finish(struct losses *losses);
/* Returns true if a thread still uses the store and `losses`, so that neither may be freed. Accepts NULL. */
bool losses_are_writing(const struct losses *losses);
void losses_free(struct losses **losses);

/* This node serves a granule without the keys that it had before. */
void losses_add_granule(struct losses *losses, unsigned granule);
/* It serves a granule with the keys of a replica, which lacks some unevictable ones. */
void losses_add_failover(struct losses *losses, unsigned granule);
/* Another node serves a granule without its keys, and reports it. This one only needs it for CORRAL WHY. */
void losses_note_granule(struct losses *losses, unsigned granule);
/* A single item was lost on its way. Does nothing if it is evictable, or if `losses` is NULL. */
void losses_add_item(struct losses *losses, unsigned db, struct slice name, bool expires);
/* The same if it is unknown whether the item has an expiry. */
void losses_add_key(struct losses *losses, unsigned db, struct slice name);
/* Call it regularly. It logs one warning for all granules and single keys of a moment. */
void losses_log(struct losses *losses);

/* Returns true if the slot of this key has lost kept keys since the report was cleared. */
bool losses_concern(struct losses *losses, struct slice name);

struct loss_stats {
    uint64_t keys, slots, keys_set_aside; /* since the start */
    unsigned files;                       /* those that are not cleared */
    bool is_reported;
};
struct loss_stats losses_stats(struct losses *losses);

enum { LOSS_ADVICE_MAX = 400 };
/* Writes a line of the report, counted from 0. Returns false if there is no such line. */
bool losses_advice(struct losses *losses, unsigned line, char text[LOSS_ADVICE_MAX]);
/* Ends the report. Its files stay, but get other names. Returns false if the disk is too busy for that. */
bool losses_clear(struct losses *losses);

#endif
