/* quiet_reads.h - reads keys of several nodes in one round trip and without locks, if they have not just
 * changed.
 *
 * This concerns MGET and its relatives, and pipelines that only read. The client's node sends the reads as
 * usual, and behind them a question to each of their nodes:
 *
 *   AGE   for each key: 1 database   2 length   name
 *         answer: 8 the nanoseconds for which none of them has changed (filter/change_times.h)
 *
 * If that is longer than the attempt has taken, the node is *quiet*, as in snapshot.h. If all nodes are, all
 * values were current when the attempt began. Otherwise the replies are dropped, and the requests are
 * executed again with locks (locks/locking.h).
 *
 * Rules:
 * 1. An AGE says nothing about a read that is answered after it, or whose key is not at its home.
 * 2. The reads wait for locked keys like any others. So a request with locks has either written all its keys
 *    before they are read, or none of them before the attempt began.
 * 3. This node checks its own keys after it has read them. It holds no lock, so no other request waits for
 * it.
 * 4. Keys with a rule are never read in this way, because their misses grant leases.
 * 5. A guess chooses between this way and locks. Only a steady flow of reads tries it, because nodes note the
 *    times of changes only while such reads go on. After conflicts, more and more reads take locks at once.
 */
#ifndef CORRAL_QUIET_READS_H
#define CORRAL_QUIET_READS_H

#include "server/core/exec.h"
#include "server/store/store.h"

struct quiet_read;

/* The state of rule 5 in each worker. */
struct quiet_reads_guess {
    instant last_read;
    uint8_t skips;   /* so many further reads take locks */
    uint8_t penalty; /* the skips after the last conflict. Each success lowers it */
};

/* Call it once for a request or pipeline that only reads, and would need locks. Returns NULL if it should
 * take them. */
struct quiet_read *quiet_read_begin(struct exec *x);
/* Adds a key in x->db that `node` serves: a member, or ROUTE_HERE. */
void quiet_read_add(struct exec *x, struct quiet_read *q, struct slice name, uint16_t node);
/* Call it when the reads have been sent, and the session's queue or gather has them. */
void quiet_read_ask(struct exec *x, struct quiet_read *q);
/* Rule 3. Returns false, and spoils the attempt, if a key of this node has changed since the attempt began.
 */
bool quiet_read_check_own(struct quiet_read *q);
/* The replies cannot be used, for example because a read has to be sent again. */
void quiet_read_spoil(struct quiet_read *q);
/* The attempt has helped only a part of its pipeline, so it counts as a conflict for rule 5. */
void quiet_read_falls_short(struct quiet_read *q);

enum quiet_verdict {
    QUIET_UNASKED,
    QUIET_PENDING, /* the session is woken when this changes */
    QUIET_HOLDS,
    QUIET_SPOILED,
    QUIET_SILENT /* like QUIET_SPOILED, because a node is unavailable */
};
enum quiet_verdict quiet_read_verdict(const struct quiet_read *q);
/* Counts the attempt by its verdict, and frees it. *q may be NULL. */
void quiet_read_end(struct quiet_read **q);
/* Charges the client's budget with the time that was lost for a silent node. */
void quiet_read_charge(const struct exec *x, const struct quiet_read *q);

/* For a handler with several threads: the same as quiet_read_check_own(), if the request is such a read. */
bool quiet_read_still_holds(struct exec *x);

#endif
