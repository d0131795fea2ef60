/* help.h - presents tool_commands.def as help, as a reference page and as completions for the shell. */
#ifndef CORRAL_TOOL_HELP_H
#define CORRAL_TOOL_HELP_H

#include <stdio.h>

#include "server/tool/args/args.h"

void help_overview(FILE *out);
/* Answers ARGS_HELP. Two forms are for scripts:
 *   corral help --markdown          prints docs/TOOL.md
 *   corral help --complete WORD...  prints what may stand in place of the last word */
void help_show(const struct args *args);

#endif
