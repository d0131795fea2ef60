/* options_text.c - prints --help, the manual page, the sample file, and lines for the configuration file. */
#include <string.h>

#include "config.h"
#include "server/base/check.h"
#include "server/base/process/version.h"
#include "server/options/options_table.h"

enum { TEXT_COLUMNS = 78 };

static void print_wrapped(FILE *out, const char *indent, const char *text)
{
    size_t column = strlen(indent);

    fputs(indent, out);
    for (const char *at = text; *at != '\0';) {
        size_t word = strcspn(at, " ");

        if (at != text && column + 1 + word > TEXT_COLUMNS) {
            fprintf(out, "\n%s", indent);
            column = strlen(indent);
        } else if (at != text) {
            fputc(' ', out);
            column++;
        }
        fwrite(at, 1, word, out);
        column += word;
        at += word;
        at += strspn(at, " ");
    }
    fputc('\n', out);
}

/* Writes the text in a form that take_word() reads back unchanged. */
static void quote(const char *text, char *out)
{
    bool plain = text[0] != '\0' && text[0] != '#';

    for (const char *c = text; *c != '\0'; c++)
        plain = plain && *c > ' ' && *c < 0x7f && *c != '"' && *c != '\'' && *c != '\\';
    if (plain) {
        strcpy(out, text);
        return;
    }
    *out++ = '"';
    for (const char *c = text; *c != '\0'; c++) {
        if (*c == '"' || *c == '\\') {
            *out++ = '\\';
            *out++ = *c;
        } else if (*c >= ' ' && *c < 0x7f) {
            *out++ = *c;
        } else {
            out += sprintf(out, "\\x%02x", (unsigned char)*c);
        }
    }
    *out++ = '"';
    *out = '\0';
}

void options_file_value(const struct options *o, size_t i, char value[OPTION_FILE_MAX])
{
    char text[OPTION_VALUE_MAX];

    CHECK(i < OPTION_ROWS);
    if (option_rows[i].kind == KIND_SIZE || option_rows[i].kind == KIND_CLASSES) {
        option_size_print(__atomic_load_n((size_t *)option_field(o, &option_rows[i]), __ATOMIC_RELAXED),
                          value, OPTION_FILE_MAX);
        return;
    }
    option_row_get(o, &option_rows[i], text, sizeof text);
    quote(text, value);
}

/* Describes the allowed values, for example "0 to 65535". The result is empty if the help text says
 * enough. */
static void range_print(const struct option_row *row, char *out, size_t room)
{
    char min[32];
    char max[32];

    switch (row->kind) {
    case KIND_FLAG:
    case KIND_SWITCH: snprintf(out, room, "yes or no"); return;
    case KIND_CHOICE:
    case KIND_POLICY: snprintf(out, room, "one of %s", row->choices); return;
    case KIND_MODE: snprintf(out, room, "%jo to %jo", (uintmax_t)row->min, (uintmax_t)row->max); return;
    case KIND_NUMBER:
        if (row->min == row->max)
            break;
        snprintf(out, room, "%jd to %jd", (intmax_t)row->min, (intmax_t)row->max);
        return;
    case KIND_SIZE:
    case KIND_CLASSES:
        option_size_print(row->min, min, sizeof min);
        option_size_print(row->max, max, sizeof max);
        snprintf(out, room, "%s to %s%s", min, max,
                 row->kind == KIND_CLASSES ? ", or redis's list: normal 0 0 0" : "");
        return;
    case KIND_SHARE: snprintf(out, room, "bytes, or 0%% to 100%% of maxmemory"); return;
    case KIND_EVENTS: snprintf(out, room, "K or E, with A or some letters of g$lshzxetdmn"); return;
    case KIND_TEXT:
    case KIND_WORDS:
    case KIND_RULES:
    case KIND_IDLE:
    case KIND_PROMISE:
    case KIND_GUARD:
    case KIND_SAME:
    case KIND_LINES:
    case KIND_PASSWORD: break;
    }
    snprintf(out, room, "%s", "");
}

static const char *live_text(const struct option_row *row)
{
    if (!options_is_live((size_t)(row - option_rows)))
        return "";
    if (options_is_saved(row->name))
        return " CONFIG SET can change it, and the change is saved.";
    return options_is_shared(row->name) ? " CONFIG SET can change it."
                                        : " CONFIG SET can change it at one node.";
}

/* Writes a text like "The help text. Takes 0 to 10. CONFIG SET may change it." */
static void row_describe(const struct option_row *row, char *out, size_t room)
{
    char range[OPTION_ERROR_MAX];

    range_print(row, range, sizeof range);
    snprintf(out, room, "%s%s%s%s%s", row->help, range[0] != '\0' ? " Values: " : "", range,
             range[0] != '\0' ? "." : "", live_text(row));
}

static const char *or_empty(const char *value)
{
    return value[0] != '\0' ? value : "\"\"";
}

/* The outline of options.def: a title for each group, and NULL for each option. */
static const char *const outline[] = {
#define GROUP(title) title,
#define FLAG(...)    NULL,
#define SWITCH(...)  NULL,
#define NUMBER(...)  NULL,
#define MODE(...)    NULL,
#define EVENTS(...)  NULL,
#define SIZE(...)    NULL,
#define CLASSES(...) NULL,
#define SHARE(...)   NULL,
#define CHOICE(...)  NULL,
#define TEXT(...)    NULL,
#define WORDS(...)   NULL,
#define RULES(...)   NULL,
#define POLICY(...)  NULL,
#include "server/options/options.def"
};

static void print_help_row(FILE *out, const struct option_row *row)
{
    fprintf(out, "  --%s (%s)\n", row->name, or_empty(row->value));
    print_wrapped(out, "        ", row->help);
}

static void print_help_groups(FILE *out)
{
    const struct option_row *row = option_rows;

    for (size_t i = 0; i < sizeof outline / sizeof *outline; i++) {
        if (outline[i] != NULL) {
            fprintf(out, "\n%s:\n", outline[i]);
            continue;
        }
        if (!option_is_common(row))
            print_help_row(out, row);
        row++;
    }
    CHECK(row == option_rows + OPTIONS_OWN);
}

void options_print_help(FILE *out)
{
    fputs("usage: corrald [file] [--name value]...\n"
          "       corrald [file] [--name value]... --check-config\n"
          "       corrald --help | --version | --man | --sample-config\n"
          "\n"
          "Runs a Corral cache node for Redis and memcached clients. Each line of the file has\n"
          "the form 'name value'. If the file is '-', corrald reads standard input. Options on\n"
          "the command line replace those of the file. Sizes can end in k, m, g or t (powers of\n"
          "1000), or in kb, mb, gb or tb (powers of 1024). The defaults are in brackets.\n"
          "\n"
          "With --check-config, corrald says whether a node could start with these options, and exits\n"
          "with 0 or 1. This does not disturb a running node.\n"
          "\n"
          "Common options:\n",
          out);
    for (size_t i = 0; i < OPTIONS_OWN; i++) {
        if (option_is_common(&option_rows[i]))
            print_help_row(out, &option_rows[i]);
    }
    print_help_groups(out);
}

void options_print_version(FILE *out)
{
    fprintf(out, "corrald %s\n", version_text);
}

/* Escapes text for roff: a hyphen is printed as a minus, and the first character never begins a command. */
static void print_roff(FILE *out, const char *text)
{
    fputs("\\&", out);
    for (; *text != '\0'; text++) {
        if (*text == '\\')
            fputs("\\e", out);
        else if (*text == '-')
            fputs("\\-", out);
        else
            fputc(*text, out);
    }
}

void options_print_man(FILE *out)
{
    fprintf(out, ".TH CORRALD 8 \"\" \"Corral %s\" \"System administration\"\n", CORRAL_VERSION);
    fputs(".SH NAME\n"
          "corrald \\- a cache node for Redis and memcached clients\n"
          ".SH SYNOPSIS\n"
          ".B corrald\n"
          "[\\fIfile\\fR] [\\fB\\-\\-\\fIname value\\fR]...\n"
          ".br\n"
          ".B corrald\n"
          "[\\fIfile\\fR] [\\fB\\-\\-\\fIname value\\fR]... \\fB\\-\\-check\\-config\\fR\n"
          ".br\n"
          ".B corrald\n"
          "\\fB\\-\\-help\\fR | \\fB\\-\\-version\\fR | \\fB\\-\\-man\\fR | \\fB\\-\\-sample\\-config\\fR\n"
          ".SH DESCRIPTION\n"
          ".B corrald\n"
          "keeps keys and values in memory. Redis clients (RESP2 and RESP3) and memcached clients\n"
          "(text, meta and binary protocol) see the same keys. If the option save\\-file is set, the\n"
          "node writes its keys to this file when it stops, and reads them at the next start.\n"
          ".PP\n"
          "Options come from\n"
          ".IR file ,\n"
          "or from standard input if the file is\n"
          ".BR \\- .\n"
          "Options on the command line replace those of the file. Each line of the file has one\n"
          ".I name value\n"
          "pair. Empty lines and lines that begin with # are ignored. Write a value with spaces in\n"
          "quotes. Sizes can end in k, m, g or t (powers of 1000), or in kb, mb, gb or tb (powers of\n"
          "1024).\n"
          ".PP\n"
          "After SIGTERM, SIGINT, SIGQUIT, SIGUSR1 or SIGUSR2, the node stops. In a cluster, it first\n"
          "hands its keys to the other nodes; a second signal ends this at once. After SIGHUP, the\n"
          "node opens its log again, and reads these files again: aclfile, memcache\\-auth\\-file,\n"
          "cluster\\-secret\\-file and the\n"
          "certificates of tls\\-cert\\-file, tls\\-key\\-file, tls\\-ca\\-cert\\-file and\n"
          "tls\\-ca\\-cert\\-dir.\n"
          ".PP\n"
          "With\n"
          ".BR \\-\\-check\\-config ,\n"
          "corrald reads all options and the files that they name, and tries the ports. It says\n"
          "whether a node could start, and exits with 0 or 1. A node that runs already is not\n"
          "disturbed.\n"
          ".SH OPTIONS\n",
          out);
    for (size_t i = 0; i < OPTIONS_OWN; i++) {
        char text[OPTION_VALUE_MAX];

        fputs(".TP\n\\fB\\-\\-", out);
        print_roff(out, option_rows[i].name);
        fputs("\\fR (", out);
        print_roff(out, or_empty(option_rows[i].value));
        fputs(")\n", out);
        row_describe(&option_rows[i], text, sizeof text);
        print_roff(out, text);
        fputc('\n', out);
    }
    fputs(".SH EXAMPLES\n"
          ".EX\n"
          "corrald \\-\\-maxmemory 4gb \\-\\-threads 4\n"
          "corrald /etc/corral/corral.conf \\-\\-port 6380\n"
          ".EE\n"
          ".SH FILES\n"
          ".I /etc/corral/corral.conf\n"
          "is the configuration that the systemd unit uses.\n"
          ".SH SEE ALSO\n"
          ".BR corral (1),\n"
          ".BR redis\\-cli (1),\n"
          ".BR memcached (1)\n",
          out);
}

void options_print_sample(FILE *out)
{
    fputs("# Configuration of corrald, with one 'name value' on each line. The file shows the\n"
          "# default of every option. To change an option, remove the # in front of its line.\n"
          "# Sizes can end in k, m, g or t (powers of 1000), or in kb, mb, gb or tb (powers of\n"
          "# 1024).\n",
          out);
    for (size_t i = 0; i < OPTIONS_OWN; i++) {
        char text[OPTION_VALUE_MAX];

        row_describe(&option_rows[i], text, sizeof text);
        fputc('\n', out);
        print_wrapped(out, "# ", text);
        fprintf(out, "#%s %s\n", option_rows[i].name, or_empty(option_rows[i].value));
    }
}
