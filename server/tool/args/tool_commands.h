/* tool_commands.h - the rows of tool_commands.def, and the values that its options take. */
#ifndef CORRAL_TOOL_COMMANDS_H
#define CORRAL_TOOL_COMMANDS_H

#include <stddef.h>
#include <stdint.h>

enum tool_command_id {
#define COMMAND(id, ...) TOOL_##id,
#define OPTION(...)
#include "server/tool/args/tool_commands.def"
    TOOL_COMMANDS,
    TOOL_any = TOOL_COMMANDS, /* owns the options of all commands */
};

enum tool_option_id {
#define COMMAND(...)
#define OPTION(command, id, ...) OPT_##command##_##id,
#include "server/tool/args/tool_commands.def"
    TOOL_OPTIONS
};

/* What a command does with a word that begins with a dash, but is none of its options. */
enum tool_dashes {
    DASHES_REFUSED,
    DASHES_IN_LAST_WORD, /* its last word is a key or a value, which can be any text */
    DASHES_IN_PATTERN,   /* the same, unless the word looks like a misspelt option */
    DASHES_FOR_NODES,    /* it is an option of corrald */
};

struct tool_command {
    enum tool_command_id id;
    const char *name;
    int min_words, max_words; /* how many words it takes, without its name and the options */
    const char *actions;      /* the choices for the first word, with spaces between them; may be NULL */
    enum tool_dashes dashes;
    bool abbreviates;    /* its options may be shortened. Do not set this for new commands */
    bool connects;       /* the node is connected before the command runs */
    const char *heading; /* begins a new group in the help; may be NULL */
    const char *forms;   /* what follows the name, with a line for each form; may be NULL */
    const char *summary, *text;
    const char *needs;   /* what the user has forgotten if there are too few words */
    const char *example; /* the words after "corral" */
};

enum arg_kind { ARG_FLAG, ARG_TEXT, ARG_CHOICE, ARG_PORT, ARG_INTEGER, ARG_NUMBER, ARG_TIME, ARG_SIZE };

/* All texts except the name and the help may be NULL. */
struct tool_option {
    enum tool_option_id id;
    enum tool_command_id command;
    const char *name, *help;
    char letter;
    enum arg_kind kind;
    const char *value;              /* what the help calls the value, instead of its kind */
    const char *choices;            /* with spaces between them. A number can have some, too */
    const char *preset, *min, *max; /* written as a user would write them */
    bool needs_unit;                /* for a time. Otherwise, a bare number means seconds */
};

extern const struct tool_command tool_commands[TOOL_COMMANDS];
extern const struct tool_option tool_options[TOOL_OPTIONS];

/* Returns NULL if there is no such command. */
const struct tool_command *tool_command_find(const char *name);

/* The value of an option. If it is not set, this is its preset, or else NULL and 0. */
struct arg {
    bool is_set;
    bool is_choice; /* the text is one of the option's choices, and no number */
    const char *text;
    union {
        int64_t integer; /* also a port */
        double number;
        int64_t ms;
        uint64_t bytes;
    };
};

/* Sets the text and the number of `value`. Returns false if the option does not take this text. */
bool tool_option_read(const struct tool_option *option, const char *text, struct arg *value);
/* Writes what the option takes, for example "a number from 0 to 255". */
void tool_option_describe(const struct tool_option *option, char *text, size_t room);

#endif
