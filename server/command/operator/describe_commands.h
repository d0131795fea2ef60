/* describe_commands.h - describes commands for COMMAND, and for the rules of users.
 *
 * The data comes from commands.def. If redis reports more, the rest is in command_notes.def. For commands
 * that redis does not have, the rest is derived from their flags. Subcommands come from the list of their
 * family. */
#ifndef CORRAL_DESCRIBE_COMMANDS_H
#define CORRAL_DESCRIBE_COMMANDS_H

#include "server/core/command.h"

enum { DESCRIPTION_WORDS = 192, DESCRIPTION_KEYS = 64, DESCRIPTION_SUMMARY = 320 };

/* The description of a command or a subcommand. */
struct command_description {
    const char *name, *group, *since, *complexity, *tips;
    const char *keys;                    /* in the format of command_notes.def; may point to own_keys */
    const struct command_family *family; /* of a subcommand; NULL for a command */
    int arity, first_key, last_key, key_step;
    char flags[DESCRIPTION_WORDS], categories[DESCRIPTION_WORDS], own_keys[DESCRIPTION_KEYS],
        summary[DESCRIPTION_SUMMARY];
};

void describe(struct command_description *d, const struct command *c);
void describe_subcommand(struct command_description *d, const struct command *c,
                         const struct command_family *family, const struct subcommand *sub);
/* Describes "get" or "config|get", in upper or lower case. Returns false if there is no such command. */
bool describe_named(struct slice name, struct command_description *d);

/* Returns the number of subcommands including HELP, or 0 if `family` is NULL. Like redis, COMMAND does not
 * list those of DEBUG. */
size_t count_subcommands(const struct command_family *family);
/* Returns the i-th subcommand of a family. HELP is the last one. */
struct subcommand subcommand_at(const struct command_family *family, size_t i);

#endif
