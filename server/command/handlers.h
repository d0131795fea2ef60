/* handlers.h - declares the handler functions of all RESP commands.
 *
 * The declarations are generated from commands.def. Only files in command/ include this header. Other code
 * that needs to know something about a command reads its row in the table. */
#ifndef CORRAL_COMMAND_HANDLERS_H
#define CORRAL_COMMAND_HANDLERS_H

#include "server/core/command.h"

#define COMMAND(name, handler, ...) command_handler handler;
#include "server/command/commands.def"
#undef COMMAND

extern const struct command_family acl_family, client_family, cluster_family, command_family, config_family,
    corral_family, debug_family, function_family, hotkeys_family, latency_family, memory_family,
    module_family, object_family, pubsub_family, script_family, slowlog_family, xgroup_family, xinfo_family;

command_handler corral_backup; /* journal/backup_stream.c */

/* Replies with the names of all commands in a category, for ACL CAT. */
void reply_category(struct exec *x, struct slice category);

/* Ends the lease of a SETLEASE whose value was too long to be read. `word` is the token as the client sent
 * it. */
void lease_give_up(struct exec *x, const struct key *key, struct slice word);

#endif
