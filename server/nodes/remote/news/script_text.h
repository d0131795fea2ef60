/* script_text.h - makes scripts and functions that were loaded at one node known to all nodes.
 *
 * SCRIPT LOAD goes to all nodes. When a node joins or restarts, the nodes with a link to it send it what
 * was loaded before. If EVALSHA still reaches a node that does not know its script, the forwarding node
 * sends the request again with the text of the script, if it has the text.
 *
 * A client library sends the text only once on each connection, with EVAL. So the node of this connection
 * keeps the text, even if another node executes that EVAL. A transaction cannot be sent twice, so its scripts
 * take their texts along. */
#ifndef CORRAL_SCRIPT_TEXT_H
#define CORRAL_SCRIPT_TEXT_H

#include "cluster/node_id.h"
#include "server/core/command.h"
#include "server/core/scripts.h"
#include "server/core/transaction.h"

/* Returns true if the answer says that the script is unknown. The request was then not executed. */
bool script_text_is_missing(const struct command *command, struct slice answer);

/* The request with the script's text instead of its SHA-1. It is valid until script_text_end(). */
struct script_text {
    struct script *script;
    struct request rq;
};
/* Returns the request to send. This is `rq` itself if this node does not know the script either. */
const struct request *script_text_begin(struct script_text *t, struct server *server,
                                        const struct command *command, const struct request *rq);
void script_text_end(struct script_text *t);

/* Call it before another node executes the client's request. Keeps the text if the request is an EVAL. */
void script_text_keep(struct worker *worker, const struct command *command, const struct request *rq);
/* Call it before other nodes execute the queued requests. Those that name a known script then contain its
 * text. If `together`, one node executes all of them, so the first one for each script is enough. */
void script_text_in_queue(struct worker *worker, struct transaction *t, bool together);

/* Sends all loaded scripts and functions to a node. Call it when the link to this node is up. */
void script_text_tell(struct worker *worker, const struct node_id *node);

/* The state of this module in each worker. */
enum { LINKS_KEPT_SCRIPTS = 64 };
struct script_text_state {
    uint64_t kept_scripts[LINKS_KEPT_SCRIPTS]; /* hashes of texts that this node has */
};

#endif
