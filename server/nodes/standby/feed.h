/* feed.h - the replication stream to one standby, as the holder sees it.
 *
 * A feed is a reader of the journal, a queue of messages, and a connection. The queue does the job of Redis's
 * replication backlog, but a message stays in it until the standby has confirmed it. So a connection that
 * breaks loses nothing.
 *
 * All functions need the lock of struct standby. Any thread may call feed_collect() and feed_tell(), and only
 * worker 0 the others. */
#ifndef CORRAL_FEED_H
#define CORRAL_FEED_H

#include "server/journal/core/journal.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/standby/feed_wire.h"

enum feed_state {
    FEED_UNUSED,
    FEED_SYNCING,
    FEED_IN_SYNC,
    FEED_HAS_MANIFEST, /* it is in sync, and also gets each manifest */
    FEED_DISMISSED,    /* it gets nothing new, and is asked to delete the replica */
    FEED_FENCED        /* nothing is committed until a quorum has the new data epochs */
};

struct feed {
    struct feed_wire wire; /* must be the first member */
    struct server *server;
    enum feed_state state;
    struct node_process standby_node;
    char address[ADDRESS_TEXT_MAX]; /* for redis clients */
    uint64_t session;
    struct journal_reader *reader;
    /* Why the feed has ended, for the log, or NULL while it runs. `status` is FEED_OVER unless the standby
     * has reported something else. */
    const char *failure;
    enum feed_status status;

    struct link link; /* makes the connection */
    struct handshake handshake;
    bool connects, is_known, is_greeted; /* is_known: the standby has learnt of the session at some time */
    bool is_asked_to_go;                 /* on this connection */

    struct feed_entry *first, *last, *unsent;
    size_t unsent_part, unsent_at; /* the position in `unsent`; part 0 is its head */
    uint64_t numbered, confirmed;  /* numbers of messages */
    uint64_t barrier;              /* later messages are held back; UINT64_MAX: none */
    uint64_t taken;                /* the last group of the journal that is in the queue or confirmed */
    uint64_t first_manifest, manifest_confirmed; /* versions of the manifest */
    uint64_t bytes_under_way;
    bool has_walked, was_told;

    /* On the steady clock. waits_ms 0: no answer is due. */
    int64_t waits_ms, sent_ms, round_trip_ms, aged_ms;
    int64_t ahead_ms; /* the standby's clock of items is at least this far ahead of this node's */
    uint64_t lacks;   /* copies for which the standby had no room */
    uint64_t copies;  /* that it has, or FEED_UNCOUNTED */
    bool is_full;
    unsigned clock_samples_left; /* before the full sync is sent */
    unsigned features;           /* of the standby: enum feed_feature */
};

/* Returns false if memory is short. */
bool feed_begin(struct feed *feed, struct worker *w, const struct view_member *standby_node);
/* Frees everything. Groups that were waiting only for this standby then count as committed. */
void feed_end(struct feed *feed);
/* Closes the connection, and notes why the feed has ended. */
void feed_fail(struct feed *feed, const char *why);

/* Moves all frames of the journal into the queue. */
void feed_collect(struct feed *feed);
/* Queues a manifest behind these frames. */
void feed_tell(struct feed *feed, const struct manifest *manifest, uint64_t version, bool is_second);
void feed_send(struct feed *feed, struct worker *w);
/* Reads the standby's answers. Returns true if it has confirmed something. */
bool feed_receive(struct feed *feed, struct worker *w);
/* Sends heartbeats, and fails the feed if the standby has been silent for too long. `has_paused`: this worker
 * has not run for a while, so the standby may have been paused, too. */
void feed_tick(struct feed *feed, struct worker *w, bool has_paused);

#endif
