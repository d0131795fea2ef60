/* everywhere_now.h - requests for all nodes, such as KEYS, DBSIZE and SCRIPT, in scripts and transactions.
 *
 * The script or EXEC waits for the other nodes (link_now.h). Two nodes could wait for each other, so only the
 * joint node does this, apart from the first run of a script whose writes are final.
 *
 * Keys are listed and counted by a cluster scan (cluster_scan/cluster_scan.h). The kinds below say how the
 * replies are merged instead while a node of 0.4.0 is in the cluster. */
#ifndef CORRAL_EVERYWHERE_NOW_H
#define CORRAL_EVERYWHERE_NOW_H

#include "server/core/command.h"
#include "server/core/transaction.h"

enum everywhere_kind {
    EVERYWHERE_REFUSED,
    EVERYWHERE_SUM,
    EVERYWHERE_KEYS,
    EVERYWHERE_SCAN,
    EVERYWHERE_ANY,
    /* Requests that use no keys, such as SCRIPT. The handler gets the replies of the other nodes. */
    EVERYWHERE_GATHERED
};

/* Returns whether a script or transaction can use this request, which concerns all nodes. */
enum everywhere_kind everywhere_now_kind(const struct command *command, const struct request *rq);
/* Returns true for PUBSUB, whose handler uses the replicated counts (peer_counts.h) instead. */
bool everywhere_is_known_here(const struct command *command);
/* Returns true if this node serves all keys, and has all their items. */
bool everywhere_is_all_here(const struct exec *x);
/* Adds the replies of all other nodes to the session's gather. Returns false if a node does not answer. */
bool everywhere_ask_now(struct exec *x, const struct request *rq);

/* Returns true if some queued requests concern all nodes. */
bool everywhere_in_queue(const struct transaction *t);
/* Executes such a request of an EXEC or script at all nodes. Implements hooks.run_everywhere. */
void everywhere_run_queued(struct exec *x, const struct command *command, struct request *rq);

#endif
