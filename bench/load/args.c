/* args.c - calls getopt_long() with the options of a table. */
#include "bench/load/args.h"

#include "server/base/escape.h"
#include "server/base/nearest.h"
#include "server/base/process/secret_file.h"
#include "server/base/process/version.h"
#include "server/options/options_table.h"

#include <getopt.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *program = "corral-load";

[[noreturn]] void arg_error(const char *format, ...)
{
    va_list args;
    char text[LOG_TEXT_MAX];

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    fprintf(stderr, "%s: ", program);
    escape_print(stderr, slice_of(text), false);
    fprintf(stderr, "; see %s --help\n", program);
    exit(2);
}

static void print_option(const char *name, const char *argument, const char *help)
{
    enum { INDENT = 26, WIDTH = 100 };
    int column =
        printf("  --%s %-*s ", name, INDENT - 6 - (int)strlen(name), argument != NULL ? argument : "");

    for (int len; (len = (int)strcspn(help, " ")) > 0; help += len + (help[len] == ' ')) {
        if (column + len >= WIDTH)
            column = printf("\n%*s", INDENT, "") - 1;
        column += printf(" %.*s", len, help);
    }
    putchar('\n');
}

[[noreturn]] static void print_help(const struct arg_table *table)
{
    printf("%s\n\n", table->intro);
    for (const struct arg_row *row = table->rows; row->name != NULL; row++)
        if (row->help != NULL)
            print_option(row->name, row->argument, row->help);
    print_option("help", NULL, "print this text");
    if (table->more_help != NULL)
        table->more_help();
    exit(0);
}

static uint64_t whole_number(const struct arg_row *row, const char *text)
{
    uint64_t number, min = (uint64_t)row->min, max = row->max > 0 ? (uint64_t)row->max : INT64_MAX;

    if (!option_parse_size(text, &number) || number < min || number > max)
        arg_error("--%s wants a number from %llu to %llu, not '%s'", row->name, (unsigned long long)min,
                  (unsigned long long)max, text);
    return number;
}

double arg_real(const char *name, const char *text, double min, double max)
{
    char *end;
    double number = strtod(text, &end);
    uint64_t whole;

    if (option_parse_size(text, &whole))
        number = (double)whole;
    else if (end == text || *end != '\0')
        number = NAN;
    if (!(number >= min && number <= max))
        arg_error("--%s wants a number from %g to %.0f, not '%s'", name, min, max, text);
    return number;
}

static uint32_t choice(const struct arg_row *row, const char *text)
{
    const char *rest = row->choices;

    for (uint32_t i = 0; *rest != '\0'; i++)
        if (slice_is(list_word(&rest), text))
            return i;
    arg_error("--%s wants one of %s, not '%s'", row->name, row->choices, text);
}

static void take_value(const struct arg_row *row, char *text)
{
    if (row->flag != NULL) {
        *row->flag = true;
    } else if (row->text != NULL) {
        *row->text = text;
    } else if (row->secret != NULL) {
        if ((*row->secret = strdup(text)) == NULL)
            arg_error("not enough memory");
        secret_word_hide(text);
    } else if (row->u32 != NULL) {
        *row->u32 = row->choices != NULL ? choice(row, text) : (uint32_t)whole_number(row, text);
    } else if (row->u64 != NULL) {
        *row->u64 = whole_number(row, text);
    } else if (row->integer != NULL) {
        *row->integer = (int)whole_number(row, text);
    } else if (row->real != NULL) {
        *row->real = arg_real(row->name, text, row->min, row->max);
    } else if (row->take != NULL && !row->take(text, row->into)) {
        exit(2);
    }
}

[[noreturn]] static void refuse_unknown(const struct option *names, const char *word)
{
    char name[64];
    struct nearest near;

    snprintf(name, sizeof name, "%.*s", (int)strcspn(word, "="), word);
    near = nearest_to(name + strspn(name, "-"));
    near.distance += near.distance > 0; /* there are few options, so --policy may mean --policies */
    for (; names->name != NULL; names++)
        nearest_consider(&near, names->name);
    if (near.name != NULL)
        arg_error("no such option: %s (did you mean --%s?)", name, near.name);
    arg_error("no such option: %s", name);
}

int args_read(const struct arg_table *table, int argc, char **argv)
{
    enum { WORD = 1, FIRST_ROW = 256 };
    struct option names[2 + sizeof table->rows / sizeof table->rows[0]] = {
        {"help", no_argument, NULL, 'h'}, {"version", no_argument, NULL, 'V'}};
    int count = 0;

    program = table->program;
    for (int i = 0; table->rows[i].name != NULL; i++)
        names[2 + i] = (struct option){table->rows[i].name,
                                       table->rows[i].argument != NULL ? required_argument : no_argument,
                                       NULL, FIRST_ROW + i};
    for (int id; (id = getopt_long(argc, argv, "-:h", names, NULL)) != -1;) {
        switch (id) {
        case WORD: argv[count++] = optarg; break;
        case ':': arg_error("%s wants a value", argv[optind - 1]);
        case '?': refuse_unknown(names, argv[optind - 1]);
        case 'h': print_help(table);
        case 'V': printf("%s %s\n", program, version_text); exit(0);
        default: take_value(&table->rows[id - FIRST_ROW], optarg);
        }
    }
    while (optind < argc) /* behind "--" */
        argv[count++] = argv[optind++];
    return count;
}
