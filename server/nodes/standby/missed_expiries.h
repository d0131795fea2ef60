/* missed_expiries.h - publishes `expired` for keys that have expired between a crash and the failover.
 *
 * The holder publishes this event, and does not tell its standby. So the standby assumes that the holder has
 * published it for all keys that had expired a second before its last message. For later keys, the standby
 * does it when it takes them over. Around the moment of a crash, an event may therefore come twice.
 *
 * If the failover takes longer than REPLICA_LATE_MS, the items also expire in the replica. Their names are
 * then kept in a list. */
#ifndef CORRAL_MISSED_EXPIRIES_H
#define CORRAL_MISSED_EXPIRIES_H

#include "cluster/placement.h"
#include "server/core/state.h"

/* Each replica has one. */
struct missed_expiries {
    _Atomic int64_t heard_ms; /* when the holder sent its last message, on the clock of items; 0: never */
    _Atomic bool has_names, is_due;
    pthread_mutex_t lock;        /* for all below. No other lock is taken while it is held */
    struct out names;            /* see protocol/key_names.h */
    uint64_t dropped;            /* names that did not fit */
    bool is_promoted;            /* some granule is taken over */
    bool is_taken[GRANULES_MAX]; /* this node has brought the granule's items out of the replica */
};

void missed_expiries_init(struct missed_expiries *m);
void missed_expiries_free(struct missed_expiries *m);
/* Call it when the replica ends. */
void missed_expiries_clear(struct missed_expiries *m);
/* The holder was alive at this time. */
void missed_expiries_heard(struct missed_expiries *m, int64_t sent_ms);
/* An item has expired in the replica. `db` is the client's. The shard may be locked. */
void missed_expiries_note(struct missed_expiries *m, uint8_t db, struct slice name);
/* This node has brought all items of the granule. */
void missed_expiries_take_over(struct missed_expiries *m, unsigned granule);

/* Publishes the event for an item that was taken out of the replica, and had expired at this time. */
void missed_expiries_publish(struct worker *w, const struct missed_expiries *m, const struct key *key,
                             instant expired);
/* Publishes the events of the list. Worker 0 calls it regularly, while it has routes. */
void missed_expiries_tick(struct worker *w, struct missed_expiries *m);

#endif
