/* key_rules_sync.h - keeps the rules about keys the same on all nodes of a cluster, or says that they differ.
 *
 * These are the options keep, herd-protect, max-age and standby. The node that has a key applies its own
 * rules, so a node that lacks one evicts sessions or serves old values. Each node therefore tells the others
 * its values, where they come from, and when they were set. remote/news/rule_news.h sends these messages.
 *
 * Rules:
 * 1. CONFIG SET at `port` changes keep and herd-protect for all nodes. The value replaces all earlier ones,
 *    also on a node that was cut off. An empty value counts, too, so cleared rules do not come back.
 * 2. A node that starts with a value keeps it, because its file may just have been changed.
 * 3. A node that starts without a value takes that of the others: the one of rule 1, or else the latest.
 *    A value that a client sets at a single node only goes to nodes that start later.
 * 4. A new value gets a later time than all that the node has seen, even if its clock is behind.
 * 5. standby cannot change while a node runs, so it is only compared.
 *
 *   RULES   8 generation, then for each option: 1 number   1 origin   8 microseconds   2 length   value
 *           answer: the same, with the values that the answering node has afterwards
 *
 * Nodes skip entries that they do not know. Those from 128 on are no options:
 *
 *   128   the time of core/stats/last_loss.h
 *   131   the state of CLIENT PAUSE: core/pause.h
 *
 * All functions take server->options_lock, unless they say otherwise. */
#ifndef CORRAL_KEY_RULES_SYNC_H
#define CORRAL_KEY_RULES_SYNC_H

#include "server/core/state.h"

enum { KEY_RULE_STANDBY = 3, KEY_RULES }; /* the digest of `standby no` is 0 */

/* The rules of one node, in the form in which they are compared. */
struct rules_summary {
    uint64_t generation;         /* rises with each change, and when the node restarts */
    uint64_t digests[KEY_RULES]; /* equal for values that mean the same */
};

/* Returns NULL if memory is short. */
struct key_rules *key_rules_new(const struct options *options);
void key_rules_free(struct key_rules **rules);

/* A client has set an option, which may be any. Call it with the lock, also if the value is the same as
 * before. */
void key_rules_were_set(struct server *server, const char *name, bool at_all_nodes);
struct rules_summary key_rules_summary(struct server *server);
/* Returns when the option keep got its present value. */
uint64_t key_rules_keep_set_us(struct server *server);

/* Appends the message, and returns its generation. */
uint64_t key_rules_put(struct server *server, struct out *to);
/* Reads the message of another node, and takes its values by the rules above. Returns false if it is
 * malformed. */
bool key_rules_take(struct server *server, struct slice message, struct rules_summary *theirs);

/* Notes how many other nodes have another value, and the address of one of them. Logs if this begins or ends.
 */
void key_rules_differ(struct server *server, unsigned rule, unsigned nodes, const char *address);
/* Writes what the operator should do about such a difference. Returns false if there is none. */
enum { KEY_RULES_ADVICE_MAX = 360 };
bool key_rules_advice(struct server *server, unsigned rule, char text[KEY_RULES_ADVICE_MAX]);

#endif
