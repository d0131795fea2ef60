/* rule_news.h - exchanges the rules about keys with the other nodes; command/operator/key_rules_sync.h
 * explains them.
 *
 * Worker 0 sends the rules to each process that it sees for the first time, and to all whenever they have
 * changed. It repeats this until the other node has answered with its own. So nothing is sent while nothing
 * changes. */
#ifndef CORRAL_RULE_NEWS_H
#define CORRAL_RULE_NEWS_H

#include "server/core/state.h"

struct view_member;

/* Returns NULL if memory is short. */
struct rule_news *rule_news_new(void);
void rule_news_free(struct rule_news **news);

/* Worker 0 calls this regularly. */
void rule_news_tick(struct worker *worker);
/* Returns true if this node has compared its rules with that one. Before that, this node must not pull its
 * keys, because it could evict some that should be kept. */
bool rule_news_has_compared(struct server *server, const struct view_member *member);
enum peer_standby { PEER_STANDBY_UNKNOWN, PEER_HAS_STANDBY, PEER_LACKS_STANDBY };
/* Returns whether that node has the option standby. */
enum peer_standby rule_news_standby_of(struct server *server, const struct view_member *member);
/* Implements hooks.tell_rules. */
void rule_news_tell(struct exec *x);

#endif
