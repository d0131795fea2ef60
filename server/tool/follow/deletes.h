/* deletes.h - the keys and tags of changed rows, until a node has confirmed that they are deleted.
 * Rules:
 * (1) A name that waits already is not added again. It is sent again if its row changes after it was sent.
 * (2) If too many keys or tags wait, all keys with their prefixes are dropped instead.
 * (3) A request without a reply is repeated, perhaps at another node. Deleting twice does no harm.
 * (4) The keys and tags of a transaction are deleted at once, and again when it is visible (visibility.h).
 * Dropping a prefix costs many misses, so this is done only once, when the transaction is visible. */
#ifndef CORRAL_FOLLOW_DELETES_H
#define CORRAL_FOLLOW_DELETES_H

#include "server/tool/follow/rules.h"
#include "server/tool/follow/node_wire.h"

/* A set of names is a pointer to its first name, or NULL. Each transaction has one. */
struct name;

void names_add(struct name **set, const struct name_form *form, struct slice text);
/* Adds the prefixes of all keys that could have a name of this form, or a tag. */
void names_add_all(struct name **set, const struct name_form *form);
/* The same for all names of the rule. */
void names_add_table(struct name **set, const struct rule *rule);
void names_free(struct name **set);

/* Deletes the names once, for a change that is visible already. `lsn` is its position in the log. */
void deletes_begin(struct name **set, uint64_t lsn);
/* Ends the transaction `xid`, whose commit is at `lsn`. Its names are kept until it is visible. */
void deletes_commit(struct name **set, uint64_t lsn, uint32_t xid);
/* Deletes the names of all transactions that are visible now, for the last time. */
void deletes_repeat(bool (*is_visible)(const void *arg, uint32_t xid), const void *arg);
/* Return the number of names of invisible transactions, and the age of the oldest one. */
size_t deletes_invisible(void);
int64_t deletes_invisible_ms(void);

/* While another command deletes the keys, the names are kept, and forgotten when that command has reported a
 * later position. */
void deletes_hold(bool hold);
void deletes_forget(uint64_t until);

/* Sends what waits, and reads replies. Never waits itself. `keys` and `groups` are connections to any node.
 */
void deletes_turn(struct wire *keys, struct wire *groups);

/* Remembers this moment. deletes_done() returns true when all names from before it are deleted for the last
 * time. */
void deletes_mark(void);
bool deletes_done(void);

/* Returns why the last request has failed, or NULL if it has succeeded, or if all names are deleted. */
const char *deletes_refused(void);

#endif
