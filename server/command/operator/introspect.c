/* introspect.c - COMMAND: describes all commands, in the same format as redis. */
#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/glob.h"
#include "server/command/handlers.h"
#include "server/command/operator/describe_commands.h"
#include "server/command/operator/key_specs.h"
#include "server/command/operator/syntax.h"

static void reply_tips(struct exec *x, const char *list)
{
    struct slice word;

    reply_set(x, count_words(list));
    while ((word = list_word(&list)).len > 0)
        reply_bulk(x, word);
}

/* Writes everything but the subcommands, which the caller writes next. */
static void reply_description(struct exec *x, const struct command_description *d)
{
    reply_array(x, 10);
    reply_text(x, d->name);
    reply_integer(x, d->arity);
    reply_words(x, d->flags, "");
    reply_integer(x, d->first_key);
    reply_integer(x, d->last_key);
    reply_integer(x, d->key_step);
    reply_words(x, d->categories, "@");
    reply_tips(x, d->tips);
    reply_key_specs(x, d->keys);
}

static void write_details(struct exec *x, const struct command *c)
{
    const struct command_family *family = c->family;
    struct command_description d;

    describe(&d, c);
    reply_description(x, &d);
    reply_array(x, count_subcommands(family));
    for (size_t i = 0; i < count_subcommands(family); i++) {
        struct subcommand sub = subcommand_at(family, i);

        describe_subcommand(&d, c, family, &sub);
        reply_description(x, &d);
        reply_array(x, 0);
    }
}

/* Writes the fields that all commands have. `more` is the number of fields that the caller adds. */
static void reply_doc(struct exec *x, const struct command_description *d, size_t more)
{
    bool has_complexity = d->complexity[0] != '\0';
    const char *syntax = syntax_of(d->name, d->family);
    size_t has_syntax = syntax[0] != '\0';

    reply_text(x, d->name);
    reply_map(x, 3 + has_complexity + has_syntax + more);
    reply_text(x, "summary");
    reply_text(x, d->summary);
    reply_text(x, "since");
    reply_text(x, d->since);
    reply_text(x, "group");
    reply_text(x, d->group);
    if (has_complexity) {
        reply_text(x, "complexity");
        reply_text(x, d->complexity);
    }
    if (has_syntax)
        reply_arguments(x, syntax);
}

static void write_docs(struct exec *x, const struct command *c)
{
    const struct command_family *family = c->family;
    struct command_description d;

    describe(&d, c);
    reply_doc(x, &d, count_subcommands(family) > 0);
    if (count_subcommands(family) == 0)
        return;
    reply_text(x, "subcommands");
    reply_map(x, count_subcommands(family));
    for (size_t i = 0; i < count_subcommands(family); i++) {
        struct subcommand sub = subcommand_at(family, i);

        describe_subcommand(&d, c, family, &sub);
        reply_doc(x, &d, 0);
    }
}

/* ---- the replies never change, and some clients ask for all of them on each new connection ---- */

enum reply_kind { DETAILS, DOCS, REPLY_KINDS };
enum { COMMANDS_MAX = 512 };

/* For RESP2 and RESP3. Each one is set once, and never freed. */
static const struct written {
    size_t len;
    uint8_t bytes[];
} * _Atomic written[REPLY_KINDS][2][COMMANDS_MAX];

static void remember(const struct written *_Atomic *place, struct slice reply)
{
    struct written *copy = malloc(sizeof *copy + reply.len);

    if (copy == NULL)
        return;
    copy->len = reply.len;
    memcpy(copy->bytes, reply.data, reply.len);
    if (!atomic_compare_exchange_strong(place, &(const struct written *){NULL}, copy))
        free(copy);
}

static void reply_about(struct exec *x, const struct command *c, enum reply_kind kind)
{
    CHECK(command_count() <= COMMANDS_MAX);
    const struct written *_Atomic *place = &written[kind][x->session->resp == 3][command_number(c)];
    const struct written *known = *place;
    size_t mark = out_mark(x->out);

    if (known != NULL) {
        reply_raw(x, known->bytes, known->len);
        return;
    }
    (kind == DETAILS ? write_details : write_docs)(x, c);
    if (!x->out->failed)
        remember(place, (struct slice){x->out->data + mark, x->out->len - mark});
}

/* ---- all commands ---- */

static void reply_all(struct exec *x)
{
    reply_array(x, command_count());
    for (size_t i = 0; i < command_count(); i++)
        reply_about(x, command_at(i), DETAILS);
}

static void command_count_all(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_integer(x, (int64_t)command_count());
}

static void command_info(struct exec *x, struct request *rq)
{
    struct command_description d;

    if (rq->argc == 2) {
        reply_all(x);
        return;
    }
    reply_array(x, rq->argc - 2);
    for (uint32_t i = 2; i < rq->argc; i++) {
        const struct command *c = command_find(rq->argv[i]);

        if (c != NULL) {
            reply_about(x, c, DETAILS);
        } else if (describe_named(rq->argv[i], &d)) { /* a subcommand */
            reply_description(x, &d);
            reply_array(x, 0);
        } else {
            reply_null(x);
        }
    }
}

static void command_docs(struct exec *x, struct request *rq)
{
    struct command_description d;
    size_t found = 0;

    if (rq->argc == 2) {
        reply_map(x, command_count());
        for (size_t i = 0; i < command_count(); i++)
            reply_about(x, command_at(i), DOCS);
        return;
    }
    for (uint32_t i = 2; i < rq->argc; i++)
        found += describe_named(rq->argv[i], &d);
    reply_map(x, found);
    for (uint32_t i = 2; i < rq->argc; i++) {
        const struct command *c = command_find(rq->argv[i]);

        if (c != NULL)
            reply_about(x, c, DOCS);
        else if (describe_named(rq->argv[i], &d))
            reply_doc(x, &d, 0);
    }
}

/* ---- COMMAND LIST ---- */

enum list_filter { LIST_ALL, LIST_MODULE, LIST_CATEGORY, LIST_PATTERN };

static bool is_listed(const struct command_description *d, enum list_filter filter, struct slice word)
{
    const char *at = d->categories;
    struct slice category;

    switch (filter) {
    case LIST_ALL: return true;
    case LIST_MODULE: return false;
    case LIST_PATTERN: return glob_matches_nocase(word, slice_of(d->name));
    case LIST_CATEGORY:
        while ((category = list_word(&at)).len > 0) {
            if (same_word(category, word))
                return true;
        }
        return false;
    }
    CHECK_UNREACHABLE();
}

static bool read_filter(const struct request *rq, enum list_filter *filter)
{
    *filter = LIST_ALL;
    if (rq->argc == 2)
        return true;
    if (rq->argc != 5 || !slice_is(rq->argv[2], "filterby"))
        return false;
    if (slice_is(rq->argv[3], "module"))
        *filter = LIST_MODULE;
    else if (slice_is(rq->argv[3], "aclcat"))
        *filter = LIST_CATEGORY;
    else if (slice_is(rq->argv[3], "pattern"))
        *filter = LIST_PATTERN;
    return *filter != LIST_ALL;
}

static void reply_list(struct exec *x, enum list_filter filter, struct slice word)
{
    size_t mark = reply_array_open(x), n = 0;
    struct command_description d;

    for (size_t i = 0; i < command_count(); i++) {
        const struct command *c = command_at(i);
        const struct command_family *family = c->family;

        describe(&d, c);
        for (size_t sub = 0;; sub++) {
            if (is_listed(&d, filter, word)) {
                reply_text(x, d.name);
                n++;
            }
            if (sub == count_subcommands(family))
                break;
            struct subcommand s = subcommand_at(family, sub);
            describe_subcommand(&d, c, family, &s);
        }
    }
    reply_array_close(x, mark, n);
}

static void command_list(struct exec *x, struct request *rq)
{
    enum list_filter filter;

    if (read_filter(rq, &filter))
        reply_list(x, filter, rq->argc == 5 ? rq->argv[4] : (struct slice){0});
    else
        reply_syntax_error(x);
}

void reply_category(struct exec *x, struct slice category)
{
    reply_list(x, LIST_CATEGORY, category);
}

/* ---- COMMAND GETKEYS ---- */

/* Describes the command that a request with these arguments would execute. */
static bool describe_line(const struct request *asked, struct command_description *d)
{
    const struct slice *argv = asked->argv;
    const struct command *c = command_row(command_find(argv[0]), asked);
    const struct command_family *family = c != NULL ? c->family : NULL;

    if (c == NULL)
        return false;
    describe(d, c);
    for (size_t i = 0; asked->argc > 1 && i < count_subcommands(family); i++) {
        struct subcommand sub = subcommand_at(family, i);

        if (slice_is(argv[1], sub.name))
            describe_subcommand(d, c, family, &sub);
    }
    return true;
}

static void answer_keys(struct exec *x, struct request *rq, bool with_flags)
{
    struct request asked = {.argv = rq->argv + 2, .argc = rq->argc - 2, .argv_max = rq->argc - 2};
    struct command_description d;
    size_t mark;

    if (!describe_line(&asked, &d)) {
        reply_error(x, "ERR Invalid command specified");
    } else if (d.keys[0] == '\0') {
        reply_error(x, "ERR The command has no key arguments");
    } else if (!command_arity_ok(d.arity, asked.argc)) {
        reply_error(x, "ERR Invalid number of arguments specified for command");
    } else {
        mark = reply_array_open(x);
        reply_array_close(x, mark, reply_keys(x, d.name, d.keys, asked.argv, asked.argc, with_flags));
    }
}

static void command_getkeys(struct exec *x, struct request *rq)
{
    answer_keys(x, rq, false);
}

static void command_getkeysandflags(struct exec *x, struct request *rq)
{
    answer_keys(x, rq, true);
}

static const struct subcommand command_subcommands[] = {
    {"count", "command|count", 2, command_count_all},
    {"docs", "command|docs", -2, command_docs},
    {"getkeys", "command|getkeys", -4, command_getkeys},
    {"getkeysandflags", "command|getkeysandflags", -4, command_getkeysandflags},
    {"info", "command|info", -2, command_info},
    {"list", "command|list", -2, command_list},
    {0},
};

static const char *const command_help[] = {
    "(no subcommand)",
    "    Returns the details of INFO for all commands.",
    "COUNT",
    "    Returns the number of commands.",
    "DOCS [<command> ...]",
    "    Describes these commands, or all of them.",
    "GETKEYS <command line>",
    "    Returns the keys of this command line.",
    "GETKEYSANDFLAGS <command line>",
    "    Returns the keys of this command line, and how it uses them.",
    "INFO [<command> ...]",
    "    Returns the arity, the flags and the keys of these commands, or of all.",
    "LIST [FILTERBY (MODULE|ACLCAT|PATTERN) <value>]",
    "    Lists the names of commands.",
    NULL,
};

const struct command_family command_family = {"COMMAND", "command|help", command_subcommands, command_help};

void cmd_command(struct exec *x, struct request *rq)
{
    if (rq->argc == 1)
        reply_all(x);
    else
        command_family_run(x, rq, &command_family);
}
