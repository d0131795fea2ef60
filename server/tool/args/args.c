#include "server/tool/args/args.h"

#include <ctype.h>
#include <getopt.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/nearest.h"
#include "server/origin/resp/redis_url.h"

struct parser {
    struct args *args;
    char **end;
    bool takes_common;   /* the options of all commands are allowed here */
    bool options_ended;  /* by "--" */
    bool has_own_option; /* of the command */
};

static bool is_word(const char *word, const char *text)
{
    return strcmp(word, text) == 0;
}

static bool is_long(const char *word)
{
    return word[0] == '-' && word[1] == '-';
}

/* ---- recognising an option ---- */

struct match {
    const struct tool_option *option; /* NULL: the word is no option */
    char *value;
    int len;       /* in words */
    bool is_loose; /* see rule 4 */
};

static const struct match no_option = {.len = 1};

static bool lacks_value(struct match m)
{
    return m.option != NULL && m.option->kind != ARG_FLAG && m.value == NULL;
}

static bool is_loose(const char *word, const struct tool_option *o)
{
    if (is_long(word))
        return strcspn(word + 2, "=") != strlen(o->name);
    return word[2 + (o->kind == ARG_PORT ? strspn(word + 2, "0123456789") : 0)] != '\0';
}

/* Looks for the word among the options of `owner`. getopt_long() gets one option at a time, because the
 * options that are allowed depend on the place, and because a key may begin with a dash. */
static struct match match(const struct parser *p, char **at, enum tool_command_id owner)
{
    enum { FIRST_LONG = 256 };
    struct option longs[TOOL_OPTIONS + 1] = {{0}}, *next = longs;
    char letters[2 * TOOL_OPTIONS + 3] = "+:", *letter = letters + 2;
    char *window[] = {"corral", at[0], at + 1 < p->end ? at[1] : NULL, NULL};
    int found;

    for (const struct tool_option *o = tool_options; o < tool_options + TOOL_OPTIONS; o++) {
        if (o->command != owner)
            continue;
        /* With optional_argument, the error for --force=no is ours. */
        *next++ = (struct option){o->name, o->kind == ARG_FLAG ? optional_argument : required_argument, NULL,
                                  FIRST_LONG + (int)o->id};
        if (o->letter != '\0')
            letter += sprintf(letter, o->kind == ARG_FLAG ? "%c" : "%c:", o->letter);
    }
    optind = 0;
    optarg = NULL;
    if ((found = getopt_long(window[2] != NULL ? 3 : 2, window, letters, longs, NULL)) == ':')
        found = optopt;
    for (const struct tool_option *o = tool_options; o < tool_options + TOOL_OPTIONS; o++) {
        if (o->command == owner && (found == o->letter || found == FIRST_LONG + (int)o->id))
            return (struct match){o, optarg, optarg != NULL && optind == 3 ? 2 : 1, is_loose(*at, o)};
    }
    return no_option;
}

static struct match match_exactly(const struct parser *p, char **at, enum tool_command_id owner)
{
    struct match m = match(p, at, owner);

    return m.is_loose ? no_option : m;
}

/* While the command is not known, the options of all commands match. */
static struct match match_before_command(const struct parser *p, char **at)
{
    struct match m = match(p, at, TOOL_any);

    for (enum tool_command_id id = 0; m.option == NULL && id < TOOL_COMMANDS; id++) {
        if (p->args->command == NULL || p->args->command->id == id)
            m = match_exactly(p, at, id);
    }
    return m;
}

static struct match match_after_command(const struct parser *p, char **at)
{
    const struct tool_command *c = p->args->command;
    struct match m = c->abbreviates ? match(p, at, c->id) : match_exactly(p, at, c->id);

    if (m.option == NULL && (p->takes_common || is_word(*at, "--help")))
        return match_exactly(p, at, TOOL_any);
    return m;
}

/* ---- errors ---- */

__attribute__((format(printf, 2, 3))) static enum args_verdict refuse(struct args *a, const char *format, ...)
{
    va_list values;

    va_start(values, format);
    vsnprintf(a->error, sizeof a->error, format, values);
    va_end(values);
    return ARGS_WRONG;
}

static enum args_verdict refuse_command(struct args *a, const char *word)
{
    struct nearest near = nearest_to(word);

    for (size_t i = 0; i < TOOL_COMMANDS; i++)
        nearest_consider(&near, tool_commands[i].name);
    if (near.name != NULL)
        return refuse(a, "what is '%s'? Did you mean '%s'?", LOG_STRING(word), near.name);
    return refuse(a, "what is '%s'? 'corral help' lists the commands", LOG_STRING(word));
}

/* Leaves out a value after "=", because it may be a password. */
static enum args_verdict refuse_option(struct args *a, const char *word)
{
    const struct tool_command *c = a->command;
    const char *name = LOG_TEXT(((struct slice){(const uint8_t *)word, strcspn(word, "=")}));
    struct nearest near = nearest_to(name + strspn(name, "-"));
    char hint[64];

    for (const struct tool_option *o = tool_options; o < tool_options + TOOL_OPTIONS; o++) {
        if (o->command == TOOL_any || (c != NULL && o->command == c->id))
            nearest_consider(&near, o->name);
    }
    if (near.name != NULL)
        snprintf(hint, sizeof hint, "did you mean --%s?", near.name);
    else
        snprintf(hint, sizeof hint, "see corral %s%s--help", c != NULL ? c->name : "", c != NULL ? " " : "");
    if (c == NULL)
        return refuse(a, "no such option: %s; %s", name, hint);
    return refuse(a, "%s has no option %s; %s", c->name, name, hint);
}

static enum args_verdict refuse_value(struct args *a, const struct tool_option *o, const char *value)
{
    char name[64], takes[200];

    if (o->command == TOOL_any)
        snprintf(name, sizeof name, "--%s", o->name);
    else
        snprintf(name, sizeof name, "%s: --%s", tool_commands[o->command].name, o->name);
    tool_option_describe(o, takes, sizeof takes);
    if (value == NULL)
        return refuse(a, "%s needs a value", name);
    if (o->kind == ARG_FLAG)
        return refuse(a, "%s takes %s", name, takes);
    if (o->id == OPT_any_port)
        return refuse(a, "a port is %s, not '%s'", takes, LOG_STRING(value));
    return refuse(a, "%s takes %s, not '%s'", name, takes, LOG_STRING(value));
}

void args_refuse_words(struct args *a)
{
    const struct tool_command *c = a->command;

    if (a->count > c->max_words)
        refuse(a, "%s: '%s' was not expected; see corral %s --help", c->name,
               LOG_STRING(a->words[c->max_words]), c->name);
    else
        refuse(a, "%s needs %s, for example: corral %s", c->name,
               c->needs != NULL ? c->needs : "other arguments", c->example);
}

/* ---- reading. Each function returns ARGS_RUN if the parser can continue ---- */

static enum args_verdict take_option(struct parser *p, struct match m)
{
    const struct tool_option *o = m.option;
    struct args *a = p->args;

    if (lacks_value(m))
        a->lacks_value = o;
    if (lacks_value(m) || !tool_option_read(o, m.value, &a->values[o->id]))
        return refuse_value(a, o, m.value);
    a->values[o->id].is_set = true;
    a->given[a->given_len++] = (struct given_option){o->id, m.value, m.len == 1};
    p->has_own_option |= o->command != TOOL_any;
    return o->id == OPT_any_help ? ARGS_HELP : o->id == OPT_any_version ? ARGS_VERSION : ARGS_RUN;
}

/* Returns the place of the first word that is not a known option. */
static char **skip_options(const struct parser *p, char **at)
{
    for (struct match m; at < p->end && (m = match_before_command(p, at)).option != NULL;)
        at += m.len;
    return at;
}

static enum args_verdict read_before_command(struct parser *p, char **at, char *const *end)
{
    enum args_verdict verdict = ARGS_RUN;

    while (verdict == ARGS_RUN && at < end) {
        struct match m = match_before_command(p, at);

        if (m.option == NULL)
            return refuse_option(p->args, *at);
        verdict = lacks_value(m) && is_word(*at, "-h") ? ARGS_HELP : take_option(p, m); /* like redis-cli */
        at += m.len;
    }
    if (verdict == ARGS_HELP)
        p->args->command = NULL;
    return verdict;
}

static bool only_common_options_follow(const struct parser *p, char **at)
{
    for (struct match m; at < p->end; at += m.len) {
        m = match_exactly(p, at, TOOL_any);
        if (m.option == NULL || lacks_value(m) || !p->takes_common)
            return false;
    }
    return true;
}

static bool looks_like_option(const char *word)
{
    while (isalpha((unsigned char)*word) || *word == '-' || *word == '_')
        word++;
    return *word == '\0' || *word == '=';
}

/* Returns true if a word with a dash is the key or the value of the command. Even the name of an option is
 * one if no other word could be, as in `config set requirepass -p1234`. */
static bool is_data(const struct parser *p, char **at, struct match m)
{
    const struct tool_command *c = p->args->command;

    if (p->args->count != c->max_words - 1)
        return false;
    if (c->dashes != DASHES_IN_LAST_WORD)
        return c->dashes == DASHES_IN_PATTERN && m.option == NULL && !looks_like_option(*at);
    if (is_word(*at, "--"))
        return only_common_options_follow(p, at + 1);
    if (m.option == NULL || lacks_value(m) || m.option->id == OPT_any_version)
        return true;
    if (m.option->id == OPT_any_help)
        return c->id == TOOL_config;
    if (!only_common_options_follow(p, at + 1))
        return false;
    return m.option->command != TOOL_any ||
           (at + m.len == p->end && (c->min_words > 0 || c->id == TOOL_config) && !p->has_own_option);
}

/* An option of corrald can have several values. Before the words of the command, it has only one. */
static bool is_for_nodes(const struct args *a, const char *word)
{
    const char *last = a->node_argv[a->node_argc - 1];

    if (a->command->dashes != DASHES_FOR_NODES)
        return false;
    if (is_long(word))
        return word[2] != '\0';
    return a->count < a->command->min_words ? is_long(last) && strchr(last, '=') == NULL : a->node_argc > 1;
}

/* Recognises `corral drain help` and `corral drain -h`. For `ring`, these are keys. */
static bool asks_for_help(const struct parser *p, char **at)
{
    const struct args *a = p->args;

    if (a->count > 0 || p->has_own_option || a->command->id == TOOL_ring)
        return false;
    return (is_word(*at, "-h") || is_word(*at, "help")) && only_common_options_follow(p, at + 1);
}

static enum args_verdict take_word(struct parser *p, char *word)
{
    struct args *a = p->args;

    if (a->command->max_words == 0 && redis_url_is(word))
        return take_option(p, (struct match){.option = &tool_options[OPT_any_url], .value = word});
    a->words[a->count++] = word;
    return ARGS_RUN;
}

static enum args_verdict read_after_command(struct parser *p, char **at)
{
    enum args_verdict verdict = ARGS_RUN;
    struct args *a = p->args;

    for (; verdict == ARGS_RUN && at < p->end; at++) {
        struct match m = match_after_command(p, at);

        if (!p->options_ended && asks_for_help(p, at)) {
            verdict = ARGS_HELP;
        } else if (m.option == NULL && is_for_nodes(a, *at)) {
            a->node_argv[a->node_argc++] = *at;
        } else if (p->options_ended || **at != '-' || is_data(p, at, m)) {
            verdict = take_word(p, *at);
        } else if (is_word(*at, "--")) {
            p->options_ended = true;
        } else {
            verdict = m.option != NULL ? take_option(p, m) : refuse_option(a, *at);
            at += m.len - 1;
        }
    }
    if (verdict != ARGS_RUN || (a->count >= a->command->min_words && a->count <= a->command->max_words))
        return verdict;
    args_refuse_words(a);
    return ARGS_WRONG;
}

static void begin(struct args *a, size_t words)
{
    *a = (struct args){.words = calloc(words + 1, sizeof *a->words),
                       .given = calloc(words + 1, sizeof *a->given),
                       .node_argv = calloc(words + 1, sizeof *a->node_argv)};
    CHECK(a->words != NULL && a->given != NULL && a->node_argv != NULL);
    a->node_argv[a->node_argc++] = "corrald";
    for (const struct tool_option *o = tool_options; o < tool_options + TOOL_OPTIONS; o++) {
        bool is_valid = o->preset == NULL || tool_option_read(o, o->preset, &a->values[o->id]);

        CHECK(is_valid);
    }
}

enum args_verdict args_read(struct args *a, int argc, char **argv)
{
    struct parser p = {.args = a, .end = argv + argc};
    enum args_verdict verdict;
    char **options_end, **name;

    begin(a, (size_t)argc);
    options_end = skip_options(&p, argv + 1);
    name = options_end + (options_end < p.end && is_word(*options_end, "--"));
    a->command = name < p.end ? tool_command_find(*name) : NULL;
    if ((verdict = read_before_command(&p, argv + 1, options_end)) != ARGS_RUN)
        return verdict;
    if (name >= p.end)
        return ARGS_NO_COMMAND;
    if (is_word(*name, "help")) {
        while (++name < p.end)
            a->words[a->count++] = *name;
        return ARGS_HELP;
    }
    if (a->command == NULL)
        return **name == '-' ? refuse_option(a, *name) : refuse_command(a, *name);
    p.takes_common = name == options_end && a->command->dashes != DASHES_FOR_NODES;
    return read_after_command(&p, name + 1);
}

void args_free(struct args *a)
{
    free(a->words);
    free(a->given);
    free(a->node_argv);
}
