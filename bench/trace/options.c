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

bool read_columns(const char *text, struct read_options *o)
{
    bool has_key = false;
    struct field word;

    o->column_count = 0;
    while (next_word(&text, &word)) {
        struct column_name name;

        if (o->column_count == COLUMNS_MAX || !name_column(word, &name)) {
            fprintf(stderr,
                    "%s: --columns: '%s' is no column; they are time key size key_size op ttl count cost, "
                    "for web servers url host query method status, and - for others\n",
                    program_invocation_short_name, TEXT_OF(word));
            return false;
        }
        o->columns[o->column_count++] = name.column;
        has_key |= name.column == COLUMN_KEY;
        if (name.column == COLUMN_TIME && name.unit > 0)
            o->time_unit = name.unit;
        if (name.column == COLUMN_TTL && name.unit > 0)
            o->ttl_unit = name.unit;
        if (name.column == COLUMN_SIZE && name.unit > 0)
            o->size_unit = name.unit;
    }
    if (!has_key)
        fprintf(stderr, "%s: --columns must name the key\n", program_invocation_short_name);
    return has_key;
}

bool read_format(const char *name, enum format *format)
{
    for (unsigned i = FORMAT_KEYS; i < FORMATS; i++)
        if (strcmp(format_names[i], name) == 0) {
            *format = (enum format)i;
            return true;
        }
    fprintf(stderr,
            "%s: there is no format '%s'; they are keys csv tr lis twitter oracle ibm msr weblog json "
            "recording monitor watch keys32 keys64 vscsi\n",
            program_invocation_short_name, LOG_STRING(name));
    return false;
}

bool read_time_unit(const char *name, struct read_options *o)
{
    o->time_unit = name_time_unit((struct field){name, strlen(name)});
    if (o->time_unit == 0)
        fprintf(stderr, "%s: --time-unit '%s' is none of s ms us ns 100ns\n", program_invocation_short_name,
                LOG_STRING(name));
    return o->time_unit > 0;
}

bool read_ops(const char *text, struct read_options *o)
{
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

bool read_size_0(const char *text, struct read_options *o)
{
    o->with_size_0 = strcmp(text, "count") == 0;
    if (o->with_size_0 || strcmp(text, "skip") == 0)
        return true;
    fprintf(stderr, "%s: --size-0 is skip or count, not '%s'\n", program_invocation_short_name,
            LOG_STRING(text));
    return false;
}
