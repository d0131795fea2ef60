/* used_keys.h - finds out which keys a request uses, so that it can declare or claim them (base/gate.h).
 *
 * If there is any doubt, these functions return false. The request then counts as one that uses all keys. */
#ifndef CORRAL_USED_KEYS_H
#define CORRAL_USED_KEYS_H

#include "server/base/gate.h"
#include "server/client/command.h"

/* Returns false if the modes of the server or of the session let requests use more than their own keys, or
 * let other clients see in which order they are executed. */
bool used_keys_are_known(const struct exec *x);
/* Returns true if a command uses no keys except for those that command_keys() names. */
bool used_keys_are_named(const struct command *command, const struct request *rq);

/* Adds the keys of a command that a transaction or a script executes. Returns false if it needs more. */
bool used_keys_add(const struct exec *x, const struct command *command, const struct request *rq,
                   struct gate_keys *keys);
/* Lists the keys that a request of x->session has to declare. `command` may be NULL. */
bool used_keys_to_declare(const struct exec *x, const struct command *command, const struct request *rq,
                          struct gate_keys *keys);
/* Lists the keys that a script or a command with CMD_EXCLUSIVE has to claim. */
bool used_keys_to_claim(const struct exec *x, const struct command *command, const struct request *rq,
                        struct gate_keys *keys);

/* For the option self-check: stops the node if the request has neither declared nor claimed this key. `exec`
 * is its struct exec. */
void used_keys_check(void *exec, const struct key *key);

#endif
