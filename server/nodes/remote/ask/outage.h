/* outage.h - finds out whether the node of a key is unavailable, and how long a request waits for it then.
 *
 * A cache client would rather get a miss than wait. Many give up a server that has not answered for half a
 * second, so a healthy node must not keep them waiting for a failed one.
 *
 *                     MAX_WAIT_FULL             MAX_WAIT_HOLD      MAX_WAIT_NONE
 *   OUTAGE_GAP        cluster-forward-timeout   the same           the same
 *   OUTAGE_SUSPECTED  cluster-forward-timeout   cluster-hold-ms    cluster-hold-ms
 *   OUTAGE_CERTAIN    cluster-forward-timeout   cluster-hold-ms    no wait
 *   OUTAGE_HERE       no wait                   no wait            no wait
 *
 * The client's budget (core/wait_budget.h) shortens all these times. A busy node is no outage. */
#ifndef CORRAL_OUTAGE_H
#define CORRAL_OUTAGE_H

#include "server/core/batch.h"
#include "server/nodes/remote/ask/ask.h"

/* From the mildest to the worst. */
enum outage {
    OUTAGE_NONE,
    OUTAGE_GAP,       /* no node serves the key at this moment, usually because it is moving */
    OUTAGE_SUSPECTED, /* the link to its node is broken, silent or lossy, or that node has no lease */
    OUTAGE_CERTAIN,   /* its node has ended or answers nobody, and no successor serves the key yet */
    OUTAGE_HERE       /* this node has lost the majority, or all nodes stop */
};

enum max_wait {
    MAX_WAIT_FULL, /* for unevictable keys, blocking commands, and writes of Redis clients */
    /* For memcached's writes of cache keys, and for reads of cache keys that have a replica or a rule of
     * herd-protect. The successor has the value of such a key, or lets only one client load it. */
    MAX_WAIT_HOLD,
    MAX_WAIT_NONE /* for other reads of cache keys */
};

/* Returns the max wait of a request with these flags for this key in x->db. */
enum max_wait outage_max_wait(const struct exec *x, uint32_t flags, struct slice name);
/* The same for a request with one key. A delete with noreply waits longer if it can get no hint. */
enum max_wait outage_max_wait_of(const struct exec *x, const struct entry *e, const struct key *key);

/* Returns true if a member has just failed, and no quorum has answered since. Without one, the recipient of a
 * slot gets no lease. */
bool outage_may_lack_quorum(const struct exec *x);
/* `node` serves the key by the routes: a member or ROUTE_NOBODY. `last` is the last attempt, or NULL. `name`
 * has no data if the request has no single key. */
enum outage outage_of(const struct exec *x, uint16_t node, const struct ask *last, struct slice name);
/* Returns when a request with this deadline gives up. `outage` must not be OUTAGE_NONE. */
instant outage_end(const struct exec *x, enum outage outage, enum max_wait max_wait, instant deadline);
/* Returns true if a request that has no time left, and was not sent yet, should still be sent once. */
bool outage_allows_attempt(const struct exec *x, enum outage outage, uint16_t node);
/* Returns false if the link is bad and the client's budget is spent: an attempt would take its whole time. */
bool outage_is_worth_asking(const struct exec *x, uint16_t node);

/* For a request without MAX_WAIT_FULL: changes the options so that a call to `node` ends within
 * cluster-hold-ms if the node is frozen or its machine has vanished. */
void outage_limit_call(const struct exec *x, const struct ask *ask, uint16_t node, bool writes,
                       instant deadline, struct call_options *options);
/* Returns the `silence_ms` for a question of a script, during which this node serves no other request. */
uint32_t outage_silence_in_script(const struct exec *x, uint16_t node);
/* Returns that `silence_ms` for a link that has worked so far. */
uint32_t outage_max_silence_in_script(const struct exec *x);
/* A script has waited in vain for another node since `began`. The cache requests that have queued up behind
 * it count this time as a part of their own wait. */
void outage_note_stall(struct server *server, instant began);
/* Returns true if such a wait has ended, or a node has fallen mute, less than `within` ago, and a link of
 * this worker has been silent since then. Membership notices this much later, and not at all if only the path
 * between two nodes is cut. */
bool outage_stall_is_likely(const struct exec *x, span within);

#endif
