/* backup_cut.h - the state of a node at the end of its part of a backup, as in a distributed snapshot.
 *
 * Each part of a backup has the kept keys of one node at one moment, the node's *cut*. The cuts say whether
 * several parts together have each key exactly once. A backup stores them as FILE_FRAME_COVERAGE.
 *
 * `corral backup` takes cuts of all nodes in rounds. If each node has the same cut in two rounds, nothing has
 * changed between them, so the parts show one moment of the whole cluster (a "double collect"). At that
 * moment, no key may be on its way to the joint node or back, and no split transaction may be half done. The
 * pause of the clients only helps the rounds to agree, so it may end at any time.
 *
 * The bytes are numbers and texts as in core/record.h, in the order of the struct. Later versions may append
 * more. */
#ifndef CORRAL_JOURNAL_BACKUP_CUT_H
#define CORRAL_JOURNAL_BACKUP_CUT_H

#include "cluster/slot.h"
#include "server/core/out.h"

struct server;
struct journal_reader;

enum backup_cut_flags {
    CUT_IN_CLUSTER = 1,
    CUT_BY_TOOL = 2,       /* `corral backup` has written the part, and not the node itself */
    CUT_PULLS = 4,         /* some keys of its slots are still at another node, or in a replica */
    CUT_LEFTOVERS = 8,     /* it may have old items of keys that other nodes serve */
    CUT_RULES_CHANGE = 16, /* the option keep has just changed */
    CUT_SPLITS = 32,       /* a transaction that is split over several nodes is under way */
    /* 64 is set in some files of 0.4.0, and means nothing */
};

enum { BACKUP_NODE_MAX = 96 };

struct backup_cut {
    char node[BACKUP_NODE_MAX]; /* letters, digits, '-' and '.'. It stays the same when the node restarts */
    uint64_t flags;
    uint64_t unix_ms;
    uint64_t keys;         /* also those that have just expired */
    uint64_t process;      /* differs after a restart */
    uint64_t losses;       /* rises when slots of the cluster lose their keys */
    uint64_t changes;      /* rises with each change of a kept key, and with each split transaction */
    uint64_t away, guests; /* see joint_keys_sums() */
    uint8_t slots[SLOTS / 8];
    uint64_t last_loss_us; /* core/stats/last_loss.h; 0 in the cuts of version 0.3.0 */
};

/* Returns the node's cut. It fits the reader's frames if no atomic request runs, and if the caller seals them
 * afterwards (journal_seal). */
struct backup_cut backup_cut_take(struct server *server, struct journal_reader *reader);
void backup_cut_put(const struct backup_cut *cut, struct out *out);
/* Returns false if the bytes are malformed. */
bool backup_cut_read(struct slice bytes, struct backup_cut *cut);
/* Returns true if no kept key of the node has changed or moved between its two cuts. */
bool backup_cuts_agree(const struct backup_cut *a, const struct backup_cut *b);

/* What several cuts cover together. It begins as zeros. */
struct backup_coverage {
    size_t parts;
    uint64_t flags; /* of any part */
    uint64_t keys;
    uint64_t history;      /* differs if a node has restarted, or if keys were lost */
    uint64_t losses;       /* the highest of any part */
    uint64_t last_loss_us; /* the latest of any part; 0: some part does not know it */
    uint64_t unix_ms;      /* the earliest of any part */
    uint64_t imbalance;    /* 0: each key that was away from its home is in one other part */
    unsigned slots;        /* of at least one part */
    bool has_overlap;      /* several parts have the same slot */
    uint8_t has_slot[SLOTS / 8];
};
void backup_coverage_add(struct backup_coverage *coverage, const struct backup_cut *cut);

#endif
