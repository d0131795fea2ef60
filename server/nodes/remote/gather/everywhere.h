/* everywhere.h - commands that concern all nodes of the cluster, for example FLUSHALL, DBSIZE and SCAN.
 * The others are FLUSHDB, KEYS, RANDOMKEY, PUBSUB, PUBLISH, SPUBLISH and memcached's flush_all. A client may
 * send them to any node.
 *
 * This node asks each member that has not failed to execute its own part (PEER_LOCAL). When all have replied,
 * it runs its own handler and merges the replies. If a member does not reply within cluster-forward-timeout,
 * the client gets an error, because it could not tell half a DBSIZE from a whole one. A member that leaves
 * the cluster in the meantime is left out, and one that joins is only asked for a flush (flush_all.c).
 *
 * cluster_scan/cluster_scan.h answers SCAN, KEYS, DBSIZE and RANDOMKEY, unless a node of 0.4.0 takes part.
 * Then SCAN visits one node after the other, in the order of their ids. The cursor contains the current node:
 *
 *   0: the beginning    bits 30 and up: the node's number    below: the node's own cursor
 *
 * SCAN 0 asks all nodes at once. If the first nodes have listed all their keys, the reply contains the keys
 * of several nodes. So a small database needs only one call, as in redis.
 *
 * The number of a node is the first 16 bits of its id. If the node before it has the same number, it gets the
 * next free one. (If one of two such nodes leaves during a SCAN, this SCAN may skip the rest of the other
 * one.) When a node leaves, its part of the SCAN is over. Keys that stay on their node during the whole SCAN
 * are listed at least once, and so are those that visit the joint node (joint/joint_scan.h). A key whose
 * slot moves may be listed twice, or not at all.
 *
 * PUBLISH and SPUBLISH send the message to the other nodes without waiting for replies. The number of
 * receivers at those nodes is known beforehand (peer_counts.h). All messages of one client arrive
 * everywhere in the order in which the client sent them. If the link to a node has no room for a message,
 * the message is lost, and counted. */
#ifndef CORRAL_EVERYWHERE_H
#define CORRAL_EVERYWHERE_H

#include "server/core/command.h"
#include "server/core/exec.h"

struct ask;
struct view;
struct gather;

/* Like several_nodes_ready() and several_nodes_end(). */
bool everywhere_ready(struct exec *x, const struct command *command, struct request **rq);
void everywhere_end(struct exec *x, const struct command *command);

/* Like everywhere_ready(), for commands with ASK_ALL_AGREED; invalidate_all.c has the rules. Returns false if
 * the request has to wait, or was answered with an error. */
bool everywhere_invalidate(struct exec *x, const struct command *command, const struct request *rq);
/* Adds a part for each living member that has none yet. Returns false if this is impossible; the client's
 * connection is then closed. */
bool everywhere_add(struct exec *x, struct gather *g);
/* Asks all members that have not replied yet, except those that have left. Returns true if some could not be
 * asked. */
bool everywhere_ask(struct exec *x, struct gather *g, const struct request *rq);
/* The same for a command that deletes keys. Also returns true while some keys have no holder. */
bool everywhere_ask_to_delete(struct exec *x, struct gather *g, const struct request *rq);
/* Drops the reply of a member, which is asked again after a pause. */
void everywhere_repeat(struct exec *x, struct gather *g, struct ask *part);
/* Does this for the members that have to repeat a flush; flush_all.c has the rules. */
void everywhere_check_flush(struct exec *x, struct gather *g);
/* Returns true if the living nodes serve all keys. */
bool everywhere_serves(const struct exec *x);
/* Called after the handler has run on this node too. Tells the other nodes that all nodes have executed
 * the request. Returns false if there is no other node. */
bool everywhere_settles(struct exec *x, struct gather *g);

/* For KEYS, after the handler has listed the keys of this node. everywhere_keys() returns how many keys
 * the other nodes have listed. everywhere_put_keys() appends these keys and ends the gather. */
size_t everywhere_keys(const struct exec *x);
void everywhere_put_keys(struct exec *x);

/* For PUBSUB, whose handler merges the replies itself. Gets the reply of the i-th other node, which is
 * empty if that node did not reply. Returns false if there are no more nodes. The replies stay valid until
 * everywhere_forget(). */
bool everywhere_answer(const struct exec *x, uint32_t i, struct slice *answer);
void everywhere_forget(struct exec *x);

/* For SCAN 0: replaces the reply of this node by that of the whole cluster. Returns false, and writes no
 * reply, if the first node has not replied. */
bool everywhere_merge_scans(struct exec *x, const struct gather *g);

/* These two are here for tests. scan_number() returns the number of a member in cursors. scan_member()
 * returns the member that continues the SCAN at `cursor`, or NOBODY, and sets `at` to that node's own
 * cursor. */
uint32_t scan_number(const struct view *view, uint16_t member);
uint16_t scan_member(const struct view *view, uint64_t cursor, uint64_t *at);
/* Returns the cursor for the client after `member` has returned its own cursor `at`. */
uint64_t scan_next(const struct view *view, uint16_t member, uint64_t at);

#endif
