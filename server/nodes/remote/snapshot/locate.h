/* locate.h - tells the node that takes a snapshot where its keys really are.
 *
 * Only a key's home knows whether the joint node has borrowed it. The home must not forward the share,
 * because the joint node would then fetch its other keys, too. So it answers with a *redirect*:
 *
 *   '@', then for each key that it lacks: 20 id of its node   1 database   2 length   name */
#ifndef CORRAL_SNAPSHOT_LOCATE_H
#define CORRAL_SNAPSHOT_LOCATE_H

#include "server/core/command.h"

/* Answers a forwarded request with a redirect, or hands it back. Returns false if all its keys are here. */
bool locate_redirect(struct exec *x, const struct command *command, const struct request *rq);

/* What the redirects of one transaction have said. NULL is the empty table. */
struct redirected_key;

/* Returns false if the answer is no redirect. */
bool locate_learn(struct redirected_key **table, struct slice answer);
void locate_forget(struct redirected_key **table);
/* Like keys_holder(), for a key in x->db. */
uint16_t locate_holder(struct redirected_key *table, struct exec *x, struct slice name);

#endif
