/* several_nodes.h - splits requests whose keys are on several nodes, and merges the replies.
 *
 * It handles MGET, MSET, DEL, UNLINK, EXISTS, TOUCH and INVALIDATE, and memcached's get, gets, gat, gats and
 * lease-get.
 *
 * First, this node asks the others for their keys. When all replies have arrived, the ordinary handler runs
 * with a request that contains only the keys of this node. So the handler can wait, load keys from origins
 * and send large values without copying them, as always. The replies of the other nodes are kept in the
 * meantime. A handler that returns values inserts these replies between its own. If a handler returns a
 * number or OK, the other replies are merged with it afterwards.
 *
 * If the holder of some keys does not reply in time, a read reports these keys as missing, or fails if one of
 * them is kept. A write returns an error although a part of it may have been executed. The same goes for all
 * keys of a holder that cannot get one of these keys back from the joint node.
 *
 * The keys are locked meanwhile (locks/locking.h), or validated afterwards (snapshot/quiet_reads.h), except
 * for memcached, which promises no atomic multi-get. */
#ifndef CORRAL_SEVERAL_NODES_H
#define CORRAL_SEVERAL_NODES_H

#include "server/core/command.h"
#include "server/core/exec.h"

/* Returns true if the command is one of these. */
bool several_nodes_knows(const struct command *command);

/* For requests with keys on several nodes, and for such requests that are under way. Returns true if the
 * handler should run with *rq, which may now be another request; call several_nodes_end() afterwards. Returns
 * false if the request was answered, or has to wait. */
struct entry;
bool several_nodes_ready(struct exec *x, const struct entry *e, struct request **rq);
void several_nodes_end(struct exec *x, const struct command *command);

/* Returns true if the request would wait while another client loads a key with a rule. */
bool several_nodes_insists(const struct exec *x, const struct entry *e);
/* Begins the gather of such a request, for a caller that has sent its parts before. Returns NULL if memory
 * is short. */
struct gather *several_nodes_new(struct exec *x, const struct command *command, const struct request *rq);

/* ---- for handlers, while x->gathered is set ---- */

/* Returns for how many keys other nodes have replied. Call it before any reply is appended. */
size_t several_nodes_replied(const struct exec *x);
/* several_nodes_put_before() appends the replies of other nodes that belong before the next key of this node.
 * several_nodes_put_rest() appends those after the last one. */
void several_nodes_put_before(struct exec *x);
void several_nodes_put_rest(struct exec *x);
/* Goes back to the first reply, because an MGET outside of a transaction begins again. */
void several_nodes_rewind(struct exec *x);

/* ---- for split_transaction.c, which does the same with each request of a transaction ---- */

struct gather;
struct ask;

/* Returns true if several nodes can each execute a part of the request. */
bool several_nodes_divide(const struct command *command, const struct request *rq);
/* Writes the words of the request whose reply comes from `from`: no words if nothing comes from there. In
 * g->from, the places of the request begin at `first`. There is one for each key, or one for the whole
 * request if it cannot be divided. */
void several_nodes_write(const struct gather *g, const struct command *command, const struct request *rq,
                         uint32_t first, uint16_t from, struct request *part);
/* Call it before several_nodes_begin() for a request that may write. If no other node has confirmed its
 * share, this node's share gets no reply either (rule 6 of locks/recovery.h). */
void several_nodes_decide_own_share(struct exec *x, struct gather *g);
/* All replies have arrived that can arrive. Goes back to the first one, and marks the places without a reply.
 * Returns true if there are any. `lists` is true if the replies are lists. */
bool several_nodes_begin(struct gather *g, uint32_t places, bool lists);
/* Returns the next reply of a part. If a node has refused everything, its error is the reply to each request.
 * Returns false if there is no further reply. */
bool several_nodes_next(struct ask *p, struct slice *reply);
/* Returns true if some of the reply to the current request comes from `from`. */
bool several_nodes_has(const struct gather *g, uint16_t from);
/* Returns true if no node has replied for a key of the current request that may be unevictable. */
bool several_nodes_lack_unevictable(const struct exec *x, const struct gather *g, struct key_words keys,
                                    const struct request *rq);
/* The same for a key with an origin. A miss would say that the origin lacks it. */
bool several_nodes_lack_origin_key(struct exec *x, const struct gather *g, struct key_words keys,
                                   const struct request *rq);
/* Replies with an error: a node has not answered, so the outcome is unknown. */
void several_nodes_lost(struct exec *x);
/* If the request is a delete, makes hints for its keys without a reply. They begin at g->from[first]. */
void several_nodes_hint(struct exec *x, struct gather *g, const struct command *command,
                        const struct request *rq, uint32_t first);
/* Replaces the reply of the handler, ":n" or "+OK", by that of all nodes. If there was an error, the client
 * gets that. If the handler did not run, there is nothing behind g->mark. */
void several_nodes_merge(struct exec *x, struct gather *g, enum command_asks asks);

#endif
