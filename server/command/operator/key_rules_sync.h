/* key_rules_sync.h - keeps the rules about keys the same on all nodes of a cluster, or says that they differ.
 *
 * These are the options keep, herd-protect, max-age and standby. The node that has a key applies its own
 * rules, so a node that lacks one evicts sessions or serves old values. Each node therefore tells the others
 * its values, where they come from, and when they were set. remote/news/rule_news.h sends these messages.
 *
 * Rules:
 * 1. Changes by commands follow the rules of command/settings/settings.h, and travel in this message.
 * 2. A node that starts without a value takes the latest one of the others. A value that a client sets at a
 *    single node only goes to nodes that start later.
 * 3. standby cannot change while a node runs, so it is only compared. So is a digest of all users.
 * 4. Nodes of 0.4.0 know only the entries for the options. A CONFIG SET at such a node replaces all earlier
 *    values, except those with which a node has started since.
 *
 *   RULES   8 generation, then for each entry: 1 number   1 origin   8 microseconds   2 length   value
 *           answer: the same, with the values that the answering node has afterwards
 *
 * Nodes skip entries that they do not know. Those from 128 on are no options:
 *
 *   128   the time of core/stats/last_loss.h
 *   129   a piece of the message of settings_put()
 *   130   the node's standing: its flags in place of the origin, and its members in place of the time
 *   131   the state of CLIENT PAUSE: core/pause.h
 *
 * All functions take server->options_lock, unless they say otherwise. */
#ifndef CORRAL_KEY_RULES_SYNC_H
#define CORRAL_KEY_RULES_SYNC_H

#include "server/core/state.h"

/* The digest of `standby no` is 0. That of the users is 0 only if the node does not send it. */
enum { KEY_RULE_STANDBY = 3, KEY_RULE_USERS, KEY_RULES };

/* What a node says about itself; remote/news/rule_news.h explains it. */
struct rules_standing {
    uint8_t flags; /* 0: a node of 0.4.0 */
    uint64_t members;
};

/* The rules of one node, in the form in which they are compared. */
struct rules_summary {
    uint64_t generation;         /* rises with each change, and when the node restarts */
    uint64_t digests[KEY_RULES]; /* equal for values that mean the same */
    struct rules_standing standing;
};

/* Returns NULL if memory is short. */
struct key_rules *key_rules_new(const struct options *options);
void key_rules_free(struct key_rules **rules);

struct rules_summary key_rules_summary(struct server *server);
/* Returns when the option keep got its present value. */
uint64_t key_rules_keep_set_us(struct server *server);

/* Appends the message, and returns its generation. */
uint64_t key_rules_put(struct server *server, struct out *to);
void key_rules_put_standing(struct out *to, struct rules_standing standing);
/* Reads the message of another node, and takes its values by the rules above. Returns false if it is
 * malformed. Call it outside the gate. */
bool key_rules_take(struct worker *worker, struct slice message, struct rules_summary *theirs);

/* Notes how many other nodes have another value, and the address of one of them. Logs if this begins or ends.
 */
void key_rules_differ(struct server *server, unsigned rule, unsigned nodes, const char *address);
/* Writes what the operator should do about such a difference. Returns false if there is none. */
enum { KEY_RULES_ADVICE_MAX = 360 };
bool key_rules_advice(struct server *server, unsigned rule, char text[KEY_RULES_ADVICE_MAX]);

#endif
