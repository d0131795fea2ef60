/* options.c - parses the command line options that describe a trace. */
#include "bench/trace/reader.h"
#include "server/base/escape.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

const char *const format_names[FORMATS] = {"detect",  "keys",  "csv",    "tr",     "lis",  "twitter",
                                           "oracle",  "ibm",   "msr",    "weblog", "json", "recording",
                                           "monitor", "watch", "keys32", "keys64", "vscsi"};

#define TEXT_OF(field) LOG_TEXT(((struct slice){(const uint8_t *)(field).at, (field).len}))

/* Returns the next word of a list. Returns false at its end. Lists that were copied from a table can have
 * tabs or semicolons between their words. */
static bool next_word(const char **at, struct field *word)
{
    size_t len;

    if (*at == NULL)
        return false;
    len = strcspn(*at, ",\t;");
    *word = field_trim((struct field){*at, len});
    *at = (*at)[len] != '\0' ? *at + len + 1 : NULL;
    return true;
}

static bool read_meaning(struct field word, struct column_name *name)
{
    if (name_column(word, name))
        return true;
    fprintf(stderr,
            "%s: --columns: '%s' is no column; they are time key size key_size op ttl count cost, "
            "for web servers url host query method status, and - for others\n",
            program_invocation_short_name, TEXT_OF(word));
    return false;
}

static bool refuse_columns(const char *what)
{
    fprintf(stderr, "%s: --columns %s\n", program_invocation_short_name, what);
    return false;
}

static const char two_forms[] =
    "takes either a list like time,key,-,size, or names like key=user,size=length";

/* Reads "size=length". */
static bool read_named(struct field word, struct read_options *o)
{
    const char *equals = memchr(word.at, '=', word.len);
    struct column_name meaning;
    struct field name;

    if (equals == NULL || o->column_count > 0)
        return refuse_columns(two_forms);
    name = field_trim((struct field){equals + 1, (size_t)(word.at + word.len - equals - 1)});
    if (!read_meaning((struct field){word.at, (size_t)(equals - word.at)}, &meaning))
        return false;
    if (name.len == 0 || meaning.column == COLUMN_NONE)
        return refuse_columns(
            "needs a meaning and a name, as in size=length. With size=-, no column is the size");
    if (o->named_count == NAMED_MAX)
        return refuse_columns("has too many names");
    for (unsigned i = 0; i < o->named_count; i++) {
        enum column earlier = o->named[i].meaning.column;

        if (earlier == meaning.column && earlier != COLUMN_KEY && earlier != COLUMN_QUERY)
            return refuse_columns("can name several columns only for key and query");
    }
    o->named[o->named_count].name = name;
    o->named[o->named_count].meaning = (struct column_name){.column = meaning.column,
                                                            .rank = o->named_count,
                                                            .unit = meaning.unit,
                                                            .seconds = meaning.seconds,
                                                            .is_named = true,
                                                            .in_web_logs = meaning.in_web_logs};
    o->named_count++;
    return true;
}

static bool read_positions(const char *text, struct read_options *o)
{
    bool has_key = false;
    struct field word;

    o->column_count = 0;
    if (o->named_count > 0)
        return refuse_columns(two_forms);
    while (next_word(&text, &word)) {
        struct column_name name;

        if (o->column_count == COLUMNS_MAX)
            return refuse_columns("has too many columns");
        if (!read_meaning(word, &name))
            return false;
        o->columns[o->column_count++] = name.column;
        has_key |= name.column == COLUMN_KEY || name.column == COLUMN_URL;
        if (name.column == COLUMN_TIME && name.unit > 0) {
            o->time_unit = name.unit;
            o->time_seconds = name.seconds;
        }
        if (name.column == COLUMN_TTL && name.unit > 0) {
            o->ttl_unit = name.unit;
            o->ttl_seconds = name.seconds;
        }
        if (name.column == COLUMN_SIZE && name.unit > 0)
            o->size_unit = name.unit;
    }
    return has_key || refuse_columns("must name the key");
}

bool read_columns(const char *text, void *options)
{
    struct read_options *o = options;
    struct field word;

    if (strchr(text, '=') == NULL)
        return read_positions(text, o);
    while (next_word(&text, &word))
        if (!read_named(word, o))
            return false;
    return true;
}

bool read_format(const char *name, void *options)
{
    struct read_options *o = options;

    for (unsigned i = FORMAT_KEYS; i < FORMATS; i++)
        if (strcmp(format_names[i], name) == 0) {
            o->format = (enum format)i;
            return true;
        }
    fprintf(stderr,
            "%s: there is no format '%s'; they are keys csv tr lis twitter oracle ibm msr weblog json "
            "recording monitor watch keys32 keys64 vscsi\n",
            program_invocation_short_name, LOG_STRING(name));
    return false;
}

bool read_time_unit(const char *name, void *options)
{
    struct read_options *o = options;

    o->time_unit = name_time_unit((struct field){name, strlen(name)}, &o->time_seconds);
    if (o->time_unit == 0)
        fprintf(stderr, "%s: --time-unit '%s' is none of s ms us ns 100ns min h days\n",
                program_invocation_short_name, LOG_STRING(name));
    return o->time_unit > 0;
}

bool read_ops(const char *text, void *options)
{
    struct read_options *o = options;
    struct field word;

    o->op_count = 0;
    while (next_word(&text, &word))
        if (o->op_count == OPS_MAX || !name_op(word, &o->ops[o->op_count++])) {
            fprintf(stderr,
                    "%s: --ops: '%s' is no operation; it wants the names for 0, 1, 2 ..., as in "
                    "put,get,delete,head\n",
                    program_invocation_short_name, TEXT_OF(word));
            return false;
        }
    return true;
}

bool read_size_0(const char *text, void *options)
{
    struct read_options *o = options;

    o->with_size_0 = strcmp(text, "count") == 0;
    if (o->with_size_0 || strcmp(text, "skip") == 0)
        return true;
    fprintf(stderr, "%s: --size-0 is skip or count, not '%s'\n", program_invocation_short_name,
            LOG_STRING(text));
    return false;
}
