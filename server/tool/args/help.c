#include "server/tool/args/help.h"

#include <string.h>

#include "protocol/bytes.h"
#include "server/options/options.h"

enum { WIDTH = 100, HELP_COLUMN = 26, TEXT_MAX = 512 };

static const char syntax[] =
    "Options may stand before or after the command, as `--name value` or `--name=value`. Times take the\n"
    "units ms, s, m, h and d, and sizes kb, mb and gb. Write `--` before a file or a pattern that begins\n"
    "with a dash. A `<node>` is an address:port, or the first digits of an id from `corral nodes`.\n";

static bool has_options(enum tool_command_id owner)
{
    for (size_t i = 0; i < TOOL_OPTIONS; i++) {
        if (tool_options[i].command == owner)
            return true;
    }
    return false;
}

/* Calls `print` with texts such as "-p, --port <port>" and "its redis port (6379)". */
static void each_option(FILE *out, enum tool_command_id owner,
                        void (*print)(FILE *out, const char *spelling, const char *help))
{
    static const char *const values[] = {
        [ARG_TEXT] = "text", [ARG_CHOICE] = "word", [ARG_PORT] = "port", [ARG_INTEGER] = "n",
        [ARG_NUMBER] = "n",  [ARG_TIME] = "time",   [ARG_SIZE] = "size"};

    for (const struct tool_option *o = tool_options; o < tool_options + TOOL_OPTIONS; o++) {
        char spelling[TEXT_MAX], help[TEXT_MAX], *end = spelling;

        if (o->command != owner)
            continue;
        if (o->letter != '\0')
            end += sprintf(end, "-%c, ", o->letter);
        end += sprintf(end, "--%s", o->name);
        if (o->kind != ARG_FLAG)
            sprintf(end, " <%s>", o->value != NULL ? o->value : values[o->kind]);
        if (o->preset != NULL)
            snprintf(help, sizeof help, "%s (%s)", o->help, o->preset);
        print(out, spelling, o->preset != NULL ? help : o->help);
    }
}

static void print_forms(const struct tool_command *c, const char *first_prefix)
{
    const char *form = c->forms != NULL ? c->forms : "", *prefix = first_prefix;

    do {
        int len = (int)strcspn(form, "\n");

        printf("%*scorral %s%s%.*s%s\n", (int)strlen(first_prefix), prefix, c->name, len > 0 ? " " : "", len,
               form, has_options(c->id) ? " [option]..." : "");
        prefix = "";
        form += len;
    } while (*form++ != '\0');
}

/* ---- for a terminal ---- */

static void print_wrapped(FILE *out, const char *spelling, const char *help)
{
    int column = fprintf(out, "  %-*s ", HELP_COLUMN - 3, spelling);

    for (struct slice word; (word = list_word(&help)).len > 0;) {
        if (column + (int)word.len >= WIDTH)
            column = fprintf(out, "\n%*s", HELP_COLUMN, "") - 1;
        column += fprintf(out, " %.*s", (int)word.len, (const char *)word.data);
    }
    fputc('\n', out);
}

void help_overview(FILE *out)
{
    fputs("usage: corral [option]... <command> [argument]...\n", out);
    for (const struct tool_command *c = tool_commands; c < tool_commands + TOOL_COMMANDS; c++) {
        if (c->heading != NULL)
            fprintf(out, "\n%s:\n", c->heading);
        fprintf(out, "  %-9s %s\n", c->name, c->summary);
    }
    fprintf(out, "\n'corral help <command>' explains a command.\n\n%s\nOptions of all commands:\n", syntax);
    each_option(out, TOOL_any, print_wrapped);
}

static void explain(const struct tool_command *c)
{
    print_forms(c, "usage: ");
    printf("\n%s%s", c->text, has_options(c->id) ? "\n" : "");
    each_option(stdout, c->id, print_wrapped);
    printf("\nExample: corral %s\n", c->example);
}

/* ---- the reference page ---- */

/* Indented lines are examples, and become code. */
static void print_markdown(FILE *out, const char *text)
{
    bool is_example = false, is_quoted = false;

    for (const char *at = text; *at != '\0'; at++) {
        if (at > text && at[-1] == '\n' && (is_example = *at == ' ')) {
            fputs("    ", out);
            at += strspn(at, " ");
        }
        is_quoted ^= *at == '`';
        if (!is_example && !is_quoted && strchr("<*|$[", *at) != NULL)
            fputc('\\', out);
        fputc(*at, out);
    }
}

static void print_row(FILE *out, const char *spelling, const char *help)
{
    fprintf(out, "| `%s` | ", spelling);
    print_markdown(out, help);
    fputs(" |\n", out);
}

static void print_table(enum tool_command_id owner)
{
    if (has_options(owner))
        printf("\n| Option | Meaning (default) |\n|---|---|\n");
    each_option(stdout, owner, print_row);
}

static void print_page(void)
{
    printf("# The tool `corral`\n\n<!-- `make docs` writes this page from "
           "server/tool/args/tool_commands.def. -->\n\n%s",
           syntax);
    print_table(TOOL_any);
    for (const struct tool_command *c = tool_commands; c < tool_commands + TOOL_COMMANDS; c++) {
        if (c->heading != NULL)
            printf("\n## %s\n", c->heading);
        printf("\n### %s\n\n", c->name);
        print_forms(c, "    ");
        putchar('\n');
        print_markdown(stdout, c->text);
        print_table(c->id);
        printf("\nExample: `corral %s`\n", c->example);
    }
}

/* ---- completion ---- */

static void offer_options(enum tool_command_id owner)
{
    for (size_t i = 0; i < TOOL_OPTIONS; i++) {
        if (tool_options[i].command == owner)
            printf("--%s\n", tool_options[i].name);
    }
}

static void offer_node_options(const char *prefix)
{
    for (size_t i = 0; i < options_count(); i++)
        printf("%s%s\n", prefix, options_name(i));
}

static void offer_after_command(const struct args *before, const char *word)
{
    const struct tool_command *c = before->command;

    if (word[0] == '-') {
        offer_options(c->id);
        if (c->dashes == DASHES_FOR_NODES)
            offer_node_options("--");
        else
            offer_options(TOOL_any);
    } else if (before->count == 0 && c->actions != NULL) {
        puts(c->actions);
    } else if (before->count == 1 && c->id == TOOL_config) {
        offer_node_options("");
    }
}

static void complete(int argc, char **argv)
{
    const char *word = argv[argc - 1];
    struct args before;

    (void)args_read(&before, argc - 1, argv);
    if (before.lacks_value != NULL) {
        puts(before.lacks_value->choices != NULL ? before.lacks_value->choices : "");
    } else if (before.command != NULL) {
        offer_after_command(&before, word);
    } else if (word[0] == '-') {
        offer_options(TOOL_any);
    } else if (before.error[0] == '\0' && strcmp(argv[argc - 2], "-h") != 0) {
        for (size_t i = 0; i < TOOL_COMMANDS; i++)
            puts(tool_commands[i].name);
    }
    args_free(&before);
}

void help_show(const struct args *args)
{
    const char *topic = args->count > 0 ? args->words[0] : "";
    const struct tool_command *c = args->command != NULL ? args->command : tool_command_find(topic);

    if (c != NULL)
        explain(c);
    else if (strcmp(topic, "--markdown") == 0)
        print_page();
    else if (strcmp(topic, "--complete") == 0 && args->count > 1)
        complete(args->count, args->words);
    else
        help_overview(stdout);
}
