/* standby_inside.h - what the files of this folder share.
 *
 * Locks are taken in this order: gate, `lock` of struct standby or of struct replicas, the others. */
#ifndef CORRAL_STANDBY_INSIDE_H
#define CORRAL_STANDBY_INSIDE_H

#include "server/core/protection.h"
#include "server/nodes/standby/feed.h"
#include "server/nodes/standby/standby.h"

enum { FEEDS = 2, COOLDOWNS = 8 };

/* A node that has failed as a standby, and is not chosen again for a while. */
struct cooldown {
    struct node_process node;
    int64_t until_ms;
    unsigned refusals; /* in a row, for lack of room */
};

/* Only a deferred fence has the two states that wait for the next standby. */
enum fence_state {
    FENCING_NONE,
    FENCING_AWAITS_SYNC,
    FENCING_WANTED,
    FENCING_RUNS,
    FENCING_AWAITS_MANIFEST,
    FENCING_DONE
};

/* Whether this node pulls the items of a granule from another one. */
enum source_state {
    SOURCE_NONE,
    SOURCE_VALID,
    SOURCE_STALE /* it does, but its standby must not */
};

struct standby {
    pthread_mutex_t lock;
    _Atomic bool has_news; /* worker 0 has to look at the feeds */
    bool is_busy;          /* only for worker 0: it has work even without news */

    /* ---- replication.c ---- */
    struct feed feeds[FEEDS];
    enum fence_state fencing;
    int64_t deferred_ms; /* since when a fence is deferred although there is a quorum; 0: none is deferred */
    int64_t death_uncertain_ms; /* when the death of the failed standby was last in doubt */
    struct feed *successor;     /* the second feed with a manifest, while the standby is replaced */
    bool has_passed_manifest;   /* its barrier is behind that manifest */
    struct cooldown cooldown[COOLDOWNS];
    struct node_id wanted; /* the best standby, and since when */
    int64_t wanted_ms, ticked_ms;
    _Atomic bool is_mixed; /* some node cannot be a standby */

    /* ---- manifest_send.c ---- */
    struct manifest manifest;
    uint64_t filled[GRANULES_MAX / 64];  /* its entries without a bit here are empty */
    uint64_t version;                    /* of the manifest */
    uint64_t renamed;                    /* the last version with a data epoch that no earlier one covers */
    uint64_t yielded;                    /* the last version in which a granule was given away */
    bool manifest_counts, is_recovering; /* see struct manifest_news */
    bool has_quorum;                     /* the same */
    uint64_t recovered_version;          /* of the manifest, when the last recovery ended */
    uint64_t recovered_group;            /* of the journal, at the same moment */
    uint32_t opened[GRANULES_MAX];       /* the `items_id` with which this node last served each granule */
    enum source_state sources[GRANULES_MAX];
    unsigned stale_sources;    /* how many are SOURCE_STALE */
    struct store_local *local; /* for the control thread */

    /* ---- protection_state.c ---- */
    _Atomic enum protection_gap gap; /* as far as it follows from the fields under the lock */
    enum protection_gap logged;
    int64_t since_ms;
    _Atomic bool may_lack_notes;   /* some kept keys may be away or guests without a note */
    _Atomic uint64_t keep_version; /* for which that was last checked */
    bool lacks_retained;           /* some retained item comes from a replica */

    struct async_copy *async_copy; /* NULL: only kept keys have a replica */
    struct replicas *replicas;
};

/* Worker 0 calls this when more groups of the journal are committed. */
void standby_on_committed(struct server *server);
/* This node has flushed a database, which may be STORE_ALL_DATABASES. */
void manifest_note_flush(struct server *server, unsigned db);
/* This node has taken over a granule. `databases` says for each one whether the dead holder had flushed it.
 */
void manifest_adopt_flushes(struct server *server, unsigned granule, const bool *databases);
/* Removes the notes of pulls that have ended. */
void manifest_tick(struct worker *w);

/* ---- replication.c; the last two need the lock ---- */

/* Returns true if it has more to do. */
bool replication_turn(struct worker *w);
void replication_tick(struct worker *w);
/* The connection of this feed is ready. */
void replication_hear(struct server *server, struct feed *feed);
/* Returns the standby that would take over if this node crashed now, or NULL. */
struct feed *replication_standby(struct standby *s);
bool replication_lacks_room(const struct standby *s);

/* ---- protection_state.c ---- */

/* Call it with the lock after each change of state, before that change releases any replies. */
void protection_state_update(struct server *server);
void protection_state_tick(struct worker *w);

/* ---- async_copy.c ---- */

/* Returns false if memory is short. */
bool async_copy_init(struct server *server);
void async_copy_free(struct async_copy **async_copy);
/* Returns true if it has more to do. */
bool async_copy_turn(struct worker *w);
void async_copy_tick(struct worker *w);
uint64_t async_copy_copies(const struct server *server);

#endif
