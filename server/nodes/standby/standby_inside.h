/* standby_inside.h - what the files of this folder share.
 *
 * Locks are taken in this order: gate, `lock` of struct standby or of struct estates, the others. */
#ifndef CORRAL_STANDBY_INSIDE_H
#define CORRAL_STANDBY_INSIDE_H

#include "server/client/protection.h"
#include "server/nodes/standby/feed.h"
#include "server/nodes/standby/standby.h"

enum { FEEDS = 2, SHUNNED = 8 };

/* A node that has failed as an heir, and is not asked again at once. */
struct shunned {
    struct holder node;
    int64_t until_ms;
    unsigned refusals; /* in a row, for lack of room */
};

/* Only a deferred fence has the two states that wait for the next standby. */
enum fence_state {
    STRIKE_NONE,
    FENCE_AWAITS_SYNC,
    STRIKE_WANTED,
    STRIKE_RUNS,
    FENCE_AWAITS_MANIFEST,
    STRIKE_DONE
};

struct standby {
    pthread_mutex_t lock;
    _Atomic bool has_news; /* worker 0 has to look at the feeds */
    bool is_busy;          /* only for worker 0: it has work even without news */

    /* ---- succession.c ---- */
    struct feed feeds[FEEDS];
    enum fence_state strike;
    int64_t deferred_ms; /* since when a fence is deferred although there is a quorum; 0: none is deferred */
    int64_t doubted_ms;  /* when the death of the failed standby was last in doubt */
    struct feed *successor; /* the second feed with a will, while the heir changes */
    bool has_passed_will;   /* its barrier is behind that will */
    struct shunned shunned[SHUNNED];
    struct node_id wanted; /* the best heir, and since when */
    int64_t wanted_ms, ticked_ms;
    _Atomic bool is_mixed; /* some node cannot be an heir */

    /* ---- bequeath.c ---- */
    struct will will;
    uint64_t version;                /* of the will */
    uint64_t renamed;                /* the last version with a lineage that no earlier will covers */
    uint64_t yielded;                /* the last version in which a granule was given away */
    bool will_counts, is_recovering; /* see struct will_news */
    bool has_quorum;                 /* the same */
    uint64_t recovered_version;      /* of the will, when the last recovery ended */
    uint64_t recovered_group;        /* of the journal, at the same moment */
    uint32_t opened[GRANULES_MAX];   /* the `items` with which this node has last served each granule */
    bool has_source[GRANULES_MAX];
    bool is_spoilt[GRANULES_MAX]; /* the heir must not pull from the source */
    unsigned spoilt;              /* how many are */
    struct store_local *local;    /* for the control thread */

    /* ---- guarantee.c ---- */
    _Atomic enum protection_gap gap; /* as far as it follows from the fields under the lock */
    enum protection_gap logged;
    int64_t since_ms;
    _Atomic bool may_lack_notes;   /* some kept keys may be away or guests without a note */
    _Atomic uint64_t keep_version; /* for which that was last checked */
    bool lacks_frozen;             /* some frozen item comes from an estate */

    struct copier *copier; /* NULL: only kept keys have a replica */
    struct estates *estates;
};

/* Worker 0 calls this when more groups of the journal are settled. */
void standby_settled(struct server *server);
/* This node has flushed a database, which may be STORE_ALL_DATABASES. */
void manifest_note_flush(struct server *server, unsigned db);
/* This node has taken over a granule. `databases` says for each one whether the dead holder had flushed it.
 */
void manifest_inherit_flushes(struct server *server, unsigned granule, const bool *databases);
/* Removes the notes of pulls that have ended. */
void bequeath_tick(struct worker *w);

/* ---- succession.c; the last two need the lock ---- */

/* Returns true if it has more to do. */
bool succession_turn(struct worker *w);
void succession_tick(struct worker *w);
/* The connection of this feed is ready. */
void succession_hear(struct server *server, struct feed *feed);
/* Returns the heir that would inherit now, or NULL. */
struct feed *succession_heir(struct standby *s);
bool succession_lacks_room(const struct standby *s);

/* ---- guarantee.c ---- */

/* Call it with the lock, after anything has changed, and before that settles replies. */
void guarantee_update(struct server *server);
void guarantee_tick(struct worker *w);

/* ---- copier.c ---- */

/* Returns false if memory is short. */
bool copier_init(struct server *server);
void copier_free(struct copier **copier);
/* Returns true if it has more to do. */
bool copier_turn(struct worker *w);
void copier_tick(struct worker *w);
uint64_t copier_copies(const struct server *server);

#endif
