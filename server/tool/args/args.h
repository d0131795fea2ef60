/* args.h - reads the command line of `corral`, as tool_commands.def describes it.
 *
 * Rules: (1) An option may stand anywhere, and its value follows after a space or "=".
 * (2) An unknown option is refused, except where a key or a value is expected (enum tool_dashes).
 * (3) "--" after the command ends all options. Before the command, it ends only the common ones.
 * (4) Only the common options before the command may be shortened or joined to their value, as in --pass or
 *     -asecret. Otherwise, `restart -all` would be read as the password "ll". -p6379 works everywhere. */
#ifndef CORRAL_TOOL_ARGS_H
#define CORRAL_TOOL_ARGS_H

#include "server/tool/args/tool_commands.h"

enum { ARGS_ERROR_MAX = 1024 };

struct given_option {
    enum tool_option_id id;
    char *text;     /* NULL for a flag */
    bool is_joined; /* the name and the value are one word */
};

/* All texts point into argv, so a command can hide a password in the list of processes. */
struct args {
    const struct tool_command *command; /* NULL if none was found */
    char **words;                       /* those that are not options, and then NULL */
    int count;
    union {
        struct arg values[TOOL_OPTIONS];
        struct {
#define COMMAND(...)
#define OPTION(command, id, ...) struct arg command##_##id;
#include "server/tool/args/tool_commands.def"
        };
    };
    struct given_option *given; /* in their order, for options that repeat or override each other */
    int given_len;
    char **node_argv; /* DASHES_FOR_NODES: a command line for corrald */
    int node_argc;
    const struct tool_option *lacks_value; /* the last word, if it is such an option */
    char error[ARGS_ERROR_MAX];
};

enum args_verdict {
    ARGS_RUN,
    ARGS_HELP, /* for `command`. If that is NULL, `words` are those after "corral help" */
    ARGS_VERSION,
    ARGS_NO_COMMAND,
    ARGS_WRONG, /* see `error` */
};

/* Prints nothing. Call args_free() after any verdict. */
enum args_verdict args_read(struct args *args, int argc, char **argv);
void args_free(struct args *args);
/* Sets `error` for a command that has too few words, or cannot use them. */
void args_refuse_words(struct args *args);

#endif
