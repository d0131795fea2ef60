/* replica.h - the standby's side of replication; shared by replica.c, promotion.c and drops.c.
 *
 * A replica is this node's copy of one holder's keys. Unlike a Redis replica, it serves no reads, and a node
 * can have several of them beside its own keys.
 *
 * Rules:
 * 1. Only the standby's thread creates, changes and frees a replica, until another thread closes it.
 * 2. A replica is closed only between two messages, so it never has a part of an atomic request.
 * 3. Its items expire REPLICA_LATE_MS after the originals. So a change that comes late still finds its
 *    key. */
#ifndef CORRAL_REPLICA_H
#define CORRAL_REPLICA_H

#include "server/journal/replay.h"
#include "server/nodes/handover/hidden.h"
#include "server/nodes/locations/move_notes.h"
#include "server/nodes/standby/feed_wire.h"
#include "server/nodes/standby/missed_expiries.h"
#include "server/nodes/standby/standby.h"

enum { REPLICA_LATE_MS = 3000, RECENT_DROPS = 32 };

enum replica_state { REPLICA_FREE, REPLICA_OPEN, REPLICA_CLOSED, REPLICA_VOID };

struct replica {
    enum replica_state state;
    enum feed_status end; /* the status that the holder gets for a void replica */
    struct server *server;
    unsigned owner; /* see handover/hidden.h */
    struct node_process holder;
    uint64_t session, applied;
    bool is_applying;
    int64_t unwanted_ms; /* see shed_one(); on the clock of items, or 0. Only for the standby's thread */
    struct manifest *manifest; /* NULL: none has come yet */
    struct notes *notes;
    struct replay *replay;
    struct feed_conn *_Atomic feed_conn; /* its connection, or NULL */
    _Atomic int64_t heard_ms, needed_ms; /* on the steady clock */
    unsigned uses;                       /* granules for which it is promoted */
    unsigned hosts_to_adopt;             /* a bit for each enum stay_kind */
    bool is_abandoned;  /* its holder has fenced it, and has begun a new full sync with this node */
    bool is_superseded; /* a later full sync is complete */
    int64_t spare_ms;   /* since when it stays only if there is room; see may_stay(). 0: it is needed */

    struct missed_expiries expiries;

    /* About the cache keys; see count_copies(). Only for the standby's thread. */
    struct replica_copies {
        uint64_t count;   /* or FEED_UNCOUNTED */
        uint64_t refills; /* each is reported like a refused copy, so that the holder sends all again */
        int64_t refill_ends_ms;
        bool needs_refill;
    } copies;

    /* ---- replica_aside.c ---- */
    struct {
        bool is_followed;                  /* `losses` is valid */
        uint16_t losses[GRANULES_DEFAULT]; /* the loss count of each granule when the holder last had it */
        struct aside_job *job;
    } aside;

    /* ---- drops.c ---- */
    struct unconfirmed_drop *drops;
    size_t drops_bytes;
    struct drop_scan *scan; /* applies drops that have left the list. Only the standby's thread changes it */
    struct recent_drop {
        uint64_t hash;
        int64_t ms;
    } recent[RECENT_DROPS];
    unsigned recent_next;
    bool has_given_granules; /* according to its manifest */
    bool has_last_drop;      /* it was closed before this node began its last drop */

    /* ---- only for worker 0: the search for items that have not been brought yet ---- */
    bool brings;
    unsigned bring_db;
    uint64_t bring_cursor;
};

/* A granule's PROMOTION state is in cluster/granule. These arrays track the work that follows from it. They
 * are not one state, because the control thread and worker 0 advance independently. */
struct replicas {
    pthread_mutex_t lock;
    struct replica all[HIDDEN_REPLICAS];
    /* For each granule that this node serves from a replica: that replica's `owner`, and the flags of
     * promotion.c. */
    _Atomic uint8_t taken_over[GRANULES_MAX];
    uint8_t searched[GRANULES_MAX];       /* only for worker 0: the owner whose search includes the granule */
    bool has_notes_to_take[GRANULES_MAX]; /* only for the control thread */
    _Atomic bool is_brought[GRANULES_MAX]; /* the control thread is about to end its promotion */
    _Atomic bool has_promotions;
    _Atomic bool must_shed, is_full;
    uint64_t evicted;                   /* the store's counter at the last look */
    _Atomic uint64_t copies, prolonged; /* not counted by a worker yet */

    struct loop_source source; /* of the eventfd */
    struct server *server;
    struct loop *loop;
    int eventfd;
    pthread_t thread;
    bool runs;
    _Atomic bool stops;
    struct store_local *local;
    struct feed_conn *arrived, *feed_conns;
    uint64_t demands;
    int64_t ticked_ms, measured_ms;
    int64_t freed_ms; /* when the last replica was freed. The store counts its bytes a little longer */
};

/* ---- replica.c ---- */

/* Returns NULL if memory is short. */
struct replicas *replicas_new(struct server *server);
bool replicas_start(struct replicas *replicas);
void replicas_stop(struct replicas *replicas);
void replicas_free(struct replicas **replicas);

/* ---- drops.c; the caller holds the lock ---- */

/* The holder has done this, by its journal. `drop` is NULL for a flush, whose `db` may be
 * STORE_ALL_DATABASES. */
void drops_came(struct replica *replica, unsigned db, const struct group_drop *drop);
/* Call this when the replica has a new manifest. */
void drops_note_manifest(struct replica *replica);
/* The holder has sent a message at this time of this node's clock of items. */
void drops_heard(struct replica *replica, int64_t sent_ms);
/* Applies the drops that the holder may have missed. Returns false if some have to wait for a scan. */
bool drops_apply(struct replica *replica);
/* For the standby's thread: closes a replica with too many such drops, and begins the scan if one is
 * needed. */
void drops_maintain(struct replica *replica);
void drops_forget(struct replica *replica);
/* For the standby's thread, without the lock: continues all scans. Returns true if some are not finished. */
bool drops_scan(struct replicas *replicas);

/* ---- replica_aside.c; for the thread that frees replicas ---- */

/* Call it regularly, with the lock. */
void replica_follow_losses(struct replica *replica, const struct routes *routes);
/* For a replica that has ended. Returns true when it may be freed; call it again until then. */
bool replica_set_aside(struct replica *replica);

/* ---- promotion.c ---- */

/* For the control thread: adopts the notes of the granules that this node has just taken over. */
void promotion_take_notes(struct server *server, const struct routes *next);
/* For worker 0. Returns true if it has more to do. */
bool promotion_turn(struct worker *w);

#endif
