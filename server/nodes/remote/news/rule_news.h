/* rule_news.h - exchanges the rules about keys and the changes of settings with the other nodes;
 * command/operator/key_rules_sync.h has the message.
 *
 * Worker 0 sends it to each process that it sees for the first time, and to all whenever it has changed. It
 * repeats this until the other node has answered with its own. So nothing is sent while nothing changes.
 *
 * Rules:
 * 1. A change is confirmed when all living members have it and know the same members, and no other node has a
 *    serving lease. This is certain if each granule has a holder among the members that says that it serves,
 *    because a node gives granules only to members that it knows. But granules may wait long for a failed
 *    node. So it is also enough if the members include a majority of the voters, and no other node has asked
 *    them for a lease for two leases.
 * 2. A node may have missed a change while it had no serving lease. So it is *behind* (SERVER_BEHIND) when it
 *    starts, loses its leases or its quorum, gets a lease after it had none, or meets a node while it has
 *    none. Its clients' requests for keys are then treated as if no node served these keys.
 * 3. It has caught up when a node that is not behind has answered since then, or else when all living
 *    members have, and include a majority of the voters. If it holds granules, that one node must serve, too.
 *    Only nodes that see it alive count, because they make the next change wait for it. A node with neither
 *    granules nor a quorum has to catch up again and again, and does not count for others.
 * 4. A node that has left gets no changes, but still forwards the last requests of its clients. So no change
 *    is confirmed just after a member has gone. If that node still reads requests then, it is behind. */
#ifndef CORRAL_RULE_NEWS_H
#define CORRAL_RULE_NEWS_H

#include "server/core/state.h"

struct routes;
struct view_member;

/* Returns NULL if memory is short. */
struct rule_news *rule_news_new(void);
void rule_news_free(struct rule_news **news);

/* Worker 0 calls this regularly. */
void rule_news_tick(struct worker *worker);
/* Each worker calls this before it executes requests, and worker 0 calls the second one afterwards. */
void rule_news_check_lease(struct worker *worker);
void rule_news_turn(struct worker *worker);
/* The control thread calls this before it publishes routes. */
void rule_news_follow(struct server *server, const struct routes *before, const struct routes *next);
/* Returns true if this node has compared its rules with that one. Before that, this node must not pull its
 * keys, because it could evict some that should be kept. */
bool rule_news_has_compared(struct server *server, const struct view_member *member);
enum peer_standby { PEER_STANDBY_UNKNOWN, PEER_HAS_STANDBY, PEER_LACKS_STANDBY };
/* Returns whether that node has the option standby. */
enum peer_standby rule_news_standby_of(struct server *server, const struct view_member *member);
/* Implements hooks.tell_rules. */
void rule_news_tell(struct exec *x);

#endif
