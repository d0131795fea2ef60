/* used_keys.h - finds out which keys a request uses, so that it can declare or claim them (base/gate.h).
 *
 * If there is any doubt, these functions return false. The request then counts as one that uses all keys. */
#ifndef CORRAL_USED_KEYS_H
#define CORRAL_USED_KEYS_H

#include "server/base/gate.h"
#include "server/core/command.h"
#include "server/core/state.h"

enum {
    /* In these modes, only the handler of a request uses keys. */
    USED_KEYS_PLAIN_MODES = SESSION_MULTI | SESSION_NO_TOUCH | SESSION_LIMITED | SERVER_USERS,
    /* In these, other code uses them, too, but only those of the request. */
    USED_KEYS_KNOWN_MODES =
        USED_KEYS_PLAIN_MODES | SESSION_TRACKING | SERVER_CLUSTER | SERVER_EVENTS | SERVER_HOT_KEYS,
};

static inline unsigned used_keys_modes(const struct exec *x)
{
    return x->session->modes | atomic_load_explicit(&x->server->modes, memory_order_relaxed);
}

/* Returns false if the modes of the server or of the session let requests use more than their own keys, or
 * let other clients see in which order they are executed. */
static inline bool used_keys_are_known(const struct exec *x)
{
    return (used_keys_modes(x) & ~(unsigned)USED_KEYS_KNOWN_MODES) == 0;
}

/* Returns true for most commands: they use only their first key. `first` is this key, or has no data. */
static inline bool used_keys_are_first(const struct exec *x, const struct command *command,
                                       const struct request *rq, const struct key *first)
{
    return first->data != NULL && first->db == x->db && command->row_with == NULL &&
           command_is_of_one_key(command, rq);
}

/* Returns true if the request is only added to a transaction now, so it uses no keys. */
static inline bool used_keys_are_queued(const struct exec *x, const struct command *command)
{
    return (x->session->modes & SESSION_MULTI) && !(command->flags & CMD_NOT_QUEUED);
}

/* Returns true if a command uses no keys except for those that command_keys() names. */
bool used_keys_are_named(const struct command *command, const struct request *rq);

/* Adds the keys of a command that a transaction or a script executes. Returns false if it needs more. */
bool used_keys_add(const struct exec *x, const struct command *command, const struct request *rq,
                   struct gate_keys *keys);
/* Lists the keys that a request of x->session has to declare unless it is queued. */
bool used_keys_to_declare(const struct exec *x, const struct command *command, const struct request *rq,
                          struct gate_keys *keys);
/* Lists the keys that a script or a command with CMD_EXCLUSIVE has to claim. */
bool used_keys_to_claim(const struct exec *x, const struct command *command, const struct request *rq,
                        struct gate_keys *keys);

/* For the option self-check: stops the node if the request has neither declared nor claimed this key. `exec`
 * is its struct exec. */
void used_keys_check(void *exec, const struct key *key);

#endif
