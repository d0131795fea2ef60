/* protected_config.h - decides which clients may set options that make the node open files or connections.
 *
 * The node does this with its own rights, and most clients have fewer rights. The option
 * enable-protected-configs says who may set these options. With `no`, no client may, and with `yes`, all may.
 * With `local`, clients on the same machine may set them, but only to resources that every user of this
 * machine can reach: origins over TCP, and files that all users may read. Root and the user of the node may
 * set any value if they use the node's Unix socket, because the socket shows which user they are. */
#ifndef CORRAL_PROTECTED_CONFIG_H
#define CORRAL_PROTECTED_CONFIG_H

#include "server/core/exec.h"

/* Returns NULL if the client may set the option to this value, or else an error text. It reads files and
 * takes options_lock. */
const char *protected_config_refusal(struct exec *x, const char *name, const char *value);

#endif
