#include "bench/trace/heading.h"
#include "bench/trace/take.h"
#include "server/base/escape.h"

#include <string.h>

bool is_decided(const struct read_options *o, enum column column)
{
    for (unsigned i = 0; i < o->named_count; i++) {
        enum column named = o->named[i].meaning.column;

        if (named == column || (named == COLUMN_KEY && is_part_of_key(column)) ||
            (named == COLUMN_URL && column == COLUMN_KEY) ||
            (named == COLUMN_STATUS && column == COLUMN_CODE))
            return true;
    }
    return false;
}

struct label label_of(const struct read_options *o, struct field text)
{
    struct label label = {.text = ""};

    text = field_trim(text);
    memcpy(label.text, text.at, text.len < LABEL_BYTES ? text.len : LABEL_BYTES);
    name_column(text, &label.name);
    label.name.was_url = label.name.column == COLUMN_URL && is_decided(o, COLUMN_URL);
    for (unsigned i = 0; i < o->named_count; i++) {
        struct column_name named = o->named[i].meaning;

        if (!field_is(o->named[i].name, label.text) || field_is(text, "-"))
            continue;
        if (named.unit == 0 && named.column == label.name.column) {
            named.unit = label.name.unit;
            named.seconds = label.name.seconds;
            named.has_unknown_unit = label.name.has_unknown_unit;
        }
        named.was_url = label.name.was_url;
        label.name = named;
        return label;
    }
    if (is_decided(o, label.name.column))
        label.name.column = COLUMN_NONE;
    return label;
}

bool heading_has_named(const struct reader *r)
{
    for (unsigned i = 0; i < r->options.named_count; i++) {
        struct field name = r->options.named[i].name;
        bool is_there = field_is(name, "-");

        for (unsigned c = 0; c < r->heading->count; c++)
            is_there |= field_is(name, r->heading->labels[c].text);
        if (!is_there)
            return reader_refuse(r, "has no column or member \"%s\", which --columns names",
                                 LOG_TEXT(((struct slice){(const uint8_t *)name.at, name.len})));
    }
    return true;
}

/* Returns what the column has contributed to the requests. */
static enum column use_of(const struct reader *r, unsigned i)
{
    enum column column = r->columns[i];

    if ((column == COLUMN_HOST && !r->took_host) || (column == COLUMN_TIME && reader_has_durations(r)))
        return COLUMN_NONE;
    if (column == COLUMN_CODE)
        return r->took_code ? COLUMN_STATUS : COLUMN_NONE;
    return is_part_of_key(column) ? COLUMN_KEY : column;
}

/* Returns the number of columns with this use. */
static unsigned list(const struct reader *r, FILE *f, enum column use, const char *title)
{
    enum { LISTED_MAX = 40 };
    unsigned count = 0;

    for (unsigned i = 0; i < r->heading->count; i++) {
        const char *text = r->heading->labels[i].text;

        if (use_of(r, i) != use || ++count > LISTED_MAX)
            continue;
        fputs(count == 1 ? title : ", ", f);
        if (text[0] != '\0')
            fprintf(f, "\"%s\"", LOG_STRING(text));
        else
            fprintf(f, "column %u", i + 1);
    }
    if (count > LISTED_MAX || (count > 0 && use == COLUMN_NONE && r->heading->has_more))
        fputs(" and more", f);
    if (count > 0)
        fputc('.', f);
    return count;
}

void heading_describe(const struct reader *r, FILE *f)
{
    static const struct {
        enum column use;
        const char *title;
    } uses[] = {{COLUMN_KEY, "Key: "},
                {COLUMN_SIZE, " Size: "},
                {COLUMN_TIME, " Time: "},
                {COLUMN_KEY_SIZE, " Key size: "},
                {COLUMN_OP, " Operation: "},
                {COLUMN_METHOD, " Method: "},
                {COLUMN_STATUS, " Status: "},
                {COLUMN_TTL, " TTL: "},
                {COLUMN_COUNT, " Count: "},
                {COLUMN_COST, " Cost: "},
                {COLUMN_NONE, " Left out (see --columns): "}};

    for (size_t i = 0; i < sizeof(uses) / sizeof(uses[0]); i++)
        if (list(r, f, uses[i].use, uses[i].title) == 0 &&
            (uses[i].use == COLUMN_SIZE || uses[i].use == COLUMN_TIME))
            fprintf(f, "%snone.", uses[i].title);
}
