/* feed.h - one heir, as its holder sees it: a reader of the journal, a queue of messages, and a connection.
 *
 * A message stays in the queue until the heir has confirmed it. So a connection that breaks loses nothing.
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
    FEED_HAS_MANIFEST, /* it gets each will */
    FEED_DISMISSED,    /* it gets nothing new, and is asked to delete the estate */
    FEED_FENCED        /* nothing is settled until the voters know the new lineages */
};

struct feed {
    struct feed_wire wire; /* must be the first member */
    struct server *server;
    enum feed_state state;
    struct holder standby_node;
    char address[ADDRESS_TEXT_MAX]; /* for redis clients */
    uint64_t session;
    struct journal_reader *reader;
    /* Why the feed has ended, for the log; NULL: it goes on. `status` is FEED_OVER unless the heir has said
     * something else. */
    const char *failure;
    enum feed_status status;

    struct link link; /* makes the connection */
    struct handshake handshake;
    bool connects, is_known, is_greeted; /* is_known: the heir has heard of the session on some connection */
    bool is_asked_to_go;                 /* on this connection */

    struct feed_entry *first, *last, *unsent;
    size_t unsent_part, unsent_at; /* the position in `unsent`; part 0 is its head */
    uint64_t numbered, confirmed;  /* numbers of messages */
    uint64_t barrier;              /* later messages are held back; UINT64_MAX: none */
    uint64_t taken;                /* the last group of the journal that is in the queue or confirmed */
    uint64_t first_manifest, manifest_confirmed; /* versions of the will */
    uint64_t bytes_under_way;
    bool has_walked, was_told;

    /* On the steady clock. waits_ms 0: no answer is due. */
    int64_t waits_ms, sent_ms, round_trip_ms, aged_ms;
    int64_t ahead_ms; /* the heir's clock of items is ahead of this node's by at least so much */
    uint64_t lacks;   /* copies for which the heir had no room */
    bool is_full;
    unsigned features; /* of the standby: enum feed_feature */
};

/* Returns false if memory is short. */
bool feed_begin(struct feed *feed, struct worker *w, const struct view_member *standby_node);
/* Frees everything. Groups that have waited only for this heir are settled then. */
void feed_end(struct feed *feed);
/* Closes the connection, and notes why the feed has ended. */
void feed_fail(struct feed *feed, const char *why);

/* Moves all frames of the journal into the queue. */
void feed_collect(struct feed *feed);
/* Adds a will behind them. */
void feed_tell(struct feed *feed, const struct manifest *manifest, uint64_t version, bool is_second);
void feed_send(struct feed *feed, struct worker *w);
/* Reads the heir's answers. Returns true if it has confirmed something. */
bool feed_receive(struct feed *feed, struct worker *w);
/* Keeps the heir's attention, and fails if it has been silent for too long. `has_paused`: this worker has not
 * run for a while, so the heir may not have either. */
void feed_tick(struct feed *feed, struct worker *w, bool has_paused);

#endif
