/* syntax.h - the arguments of a command, in the form in which redis-cli needs them for its suggestions. */
#ifndef CORRAL_SYNTAX_H
#define CORRAL_SYNTAX_H

#include "server/core/command.h"
#include "server/core/exec.h"

/* Returns the arguments in the notation of command_syntax.def, or "" if there are none. `family` is NULL,
 * unless `name` is a subcommand, for example "client|kill". */
const char *syntax_of(const char *name, const struct command_family *family);
/* Writes the field `arguments` of COMMAND DOCS. */
void reply_arguments(struct exec *x, const char *syntax);

#endif
