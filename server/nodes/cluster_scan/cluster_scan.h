/* cluster_scan.h - SCAN, KEYS, DBSIZE and RANDOMKEY for the whole cluster, also while keys move.
 *
 * The client's node asks all nodes the same question, merges the answers, and chooses the next question.
 * Each answer says which granules its node serves. A *round* counts only if these are all granules. Otherwise
 * it is repeated, and the request fails after cluster-forward-timeout.
 *
 * Listing. Each node orders its keys by its own hash. A *page* is the same fraction of this order at all
 * nodes, so a cursor names no node. A *pass* goes through all pages:
 * 1. It begins with a mark at all nodes (handover/gains.h).
 * 2. If some nodes still pull items, their donors list these first. Then the pass waits for a moment at which
 *    no item is on its way. So an item that its donor has not listed is at its holder.
 * 3. The holders list their granules. A key at the joint node is listed by its home, which knows its name.
 * 4. Donors and homes cannot know whether such a key exists. So the node that serves it is asked.
 * 5. If a node has gained granules since the mark, another pass lists these. Its pages are larger, and the
 *    last pass has a single reply, so a scan ends even if granules keep moving.
 * KEYS does all this in one request, and removes duplicates.
 *
 * Counting. One round is enough if nothing moves. Otherwise, it takes two rounds in which no item is on its
 * way, with no move between them. If that fails twice, the nodes pause their moves for a few round trips.
 * If the joint node then lacks keys that their homes have sent, the homes ask for all their keys back.
 *
 * Nodes of 0.4.0 do not know the questions. Then remote/gather/everywhere.h says what happens. */
#ifndef CORRAL_CLUSTER_SCAN_H
#define CORRAL_CLUSTER_SCAN_H

#include "server/core/hooks.h"

/* Call it each time the request is executed, before its handler. In a script or transaction, it waits on the
 * spot. The cluster scan belongs to the session's gather. */
enum cluster_scan_result cluster_scan_run(struct exec *x, const struct command *command,
                                          const struct request *rq);
/* For the handlers: if a cluster scan has run, writes its result and returns true. */
bool cluster_scan_reply(struct exec *x);
/* Answers the question of another node. */
void cluster_scan_answer(struct exec *x, const struct request *rq);

#endif
