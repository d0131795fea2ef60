/* type.h - finds the name of a value's type, as TYPE returns it. */
#ifndef CORRAL_COMMAND_TYPE_H
#define CORRAL_COMMAND_TYPE_H

#include "server/core/exec.h"

/* Returns the type of a value whose first bytes can be read. The caller must hold the lock of the shard or a
 * pin. */
const char *type_of_value(uint8_t state, const uint8_t *value);
/* Returns the type of the key's value, or "none" if the key does not exist. The eviction policy does not
 * count this as a use of the key. */
const char *type_of_key(struct exec *x, const struct key *key);

#endif
