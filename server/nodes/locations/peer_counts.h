/* peer_counts.h - how many subscribers the other nodes have, and which of their databases have keys.
 *
 * Each node replicates its counts to all others, so PUBLISH knows them without asking. It
 * sends each peer a *stream* of records: first one for each of its counts, and then one for each change. If
 * the peer has lost its place, or is far behind, a new stream replaces the old one. This module has no
 * network: remote/news/count_news.h carries its messages.
 *
 *   message   8 boots of the sender   8 number of the stream   8 offset in it   1 wants the sizes   records
 *   record    1 enum count_kind   4 count   4 length   name
 *   answer    1 has the stream up to here   if wanted, for each database: 1 number   8 keys   8 with a TTL
 *
 * Rules:
 * 1. At most one message to each peer is open. Messages may be lost, or arrive twice or late.
 * 2. Each change raises the version. It is *confirmed* when all peers have it, except those that are silent.
 * 3. The counts of a peer end with its process, or when it is declared dead.
 *
 * Any thread may call these functions. They take no other lock while they hold their own. */
#ifndef CORRAL_PEER_COUNTS_H
#define CORRAL_PEER_COUNTS_H

#include "cluster/view.h"
#include "server/core/out.h"
#include "server/store/store.h"

/* The name of a database is one byte, and its count is 1 if it has keys. */
enum count_kind { COUNT_CHANNEL, COUNT_PATTERN, COUNT_SHARD, COUNT_DATABASE, COUNT_KINDS };

enum { PEER_COUNTS_WAIT_MS = 250 /* a peer is silent if its answer takes longer */ };

struct peer_counts;

/* Returns NULL if memory is short. */
struct peer_counts *peer_counts_new(void);
void peer_counts_free(struct peer_counts **counts);
/* The peers are the living members of the view with the highest `version`. */
void peer_counts_follow(struct peer_counts *counts, const struct view *view, uint16_t self, uint64_t version);
/* Notices silent peers, and lets failed messages be sent again. Call it regularly. */
void peer_counts_tick(struct peer_counts *counts, instant now);

/* ---- the counts of this node ---- */

void peer_counts_set(struct peer_counts *counts, enum count_kind kind, struct slice name, uint32_t count);
uint64_t peer_counts_version(const struct peer_counts *counts);
uint64_t peer_counts_confirmed(const struct peer_counts *counts);
/* Returns true if changes may have been confirmed without this peer, at this time or later. */
bool peer_counts_was_silent(struct peer_counts *counts, const struct node_id *peer, instant from);

/* ---- the counts of its peers ---- */

uint64_t peer_counts_sum(struct peer_counts *counts, enum count_kind kind, struct slice name);
/* The same, but for COUNT_CHANNEL it includes the patterns that match. */
uint64_t peer_counts_receivers(struct peer_counts *counts, enum count_kind kind, struct slice name);
/* Returns true if this peer has one of these receivers. */
bool peer_counts_has_receiver(struct peer_counts *counts, const struct node_id *peer, enum count_kind kind,
                              struct slice name);
/* Appends the names that match as an array in RESP. A name appears once for each peer that has it. */
void peer_counts_list(struct peer_counts *counts, enum count_kind kind, struct slice pattern, struct out *to);
/* The sizes of databases change too often to be replicated. So the first function asks for them, and returns
 * a version. When that is confirmed, the second one returns a fresh sum. */
uint64_t peer_counts_ask_sizes(struct peer_counts *counts);
struct store_db_count peer_counts_size(struct peer_counts *counts, uint8_t db);

/* ---- sending ---- */

/* An open message. */
struct counts_call {
    struct node_id to;
    uint64_t number, version;
    size_t len; /* of its records */
    bool wants_sizes;
};

enum counts_end { COUNTS_ANSWERED, COUNTS_FAILED, COUNTS_POSTPONED };

/* Returns true if peer_counts_next() may find a peer. Takes no lock. */
bool peer_counts_are_due(const struct peer_counts *counts);
/* Returns false if no peer needs a message now. Otherwise, peer_counts_end() must follow. */
bool peer_counts_next(struct peer_counts *counts, instant now, struct counts_call *call);
/* Appends the message. Returns false if the peer has gone, or memory is short. */
bool peer_counts_put(struct peer_counts *counts, struct counts_call *call, struct out *to);
void peer_counts_end(struct peer_counts *counts, const struct counts_call *call, enum counts_end end,
                     struct slice answer);

/* ---- receiving ---- */

struct counts_taken {
    bool is_valid;    /* false: the message is malformed, or its sender is no peer. There is no answer */
    bool wants_sizes; /* complete the answer with peer_counts_put_size() */
    unsigned dropped; /* names that did not fit into `bytes_max`, the limit for all peers together */
};
struct counts_taken peer_counts_take(struct peer_counts *counts, const struct node_id *from,
                                     struct slice message, size_t bytes_max, struct out *answer);
void peer_counts_put_size(struct out *answer, uint8_t db, struct store_db_count size);

#endif
