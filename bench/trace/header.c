/* header.c - finds the line that names the columns. It can also be below a title or behind a #. */
#include "bench/trace/choose.h"
#include "bench/trace/glance.h"
#include "bench/trace/heading.h"

/* Returns the number of known names, or 0 if none of them is a key. `is_named`: --columns has one of them. */
static unsigned read_names(struct reader *r, const struct row *row, bool *is_named)
{
    struct heading *h = r->heading;
    unsigned found = 0;

    *is_named = false;
    h->count = row->count;
    h->has_more = row->count == COLUMNS_MAX;
    for (unsigned i = 0; i < row->count; i++) {
        struct column_name common;

        h->labels[i] = label_of(&r->options, row->fields[i]);
        *is_named |= h->labels[i].name.is_named;
        found += h->labels[i].name.is_named ||
                 (name_column(row->fields[i], &common) && common.column != COLUMN_NONE);
    }
    return choose_by_names(r) ? found : 0;
}

static bool forget_names(struct reader *r)
{
    r->column_count = r->heading->count = 0;
    r->in_web_logs = r->is_host_uncertain = false;
    return false;
}

/* If the first line is a single word, it could also be a key. Only these words are taken for a column
 * name. */
static bool is_word_for_key(struct field f)
{
    return field_is(f, "key") || field_is(f, "obj_id") || field_is(f, "object_id") || field_is(f, "url");
}

/* Titles contain blanks, too. So if blanks separate the columns, every word must be a column name. */
static bool names_columns(struct reader *r, const struct glance *g, unsigned i, struct row *row)
{
    static const char separators[] = ",\t;| ";
    bool may_be_one = r->options.column_count == 0 && i == glance_next_row(g, 0);

    for (const char *s = separators; *s != '\0'; s++) {
        unsigned found;
        bool is_named;

        glance_split(g, i, *s, row);
        found = read_names(r, row, &is_named);
        if (found == 0 || (*s == ' ' && found < row->count && !(is_named && may_be_one)))
            continue;
        if (found >= 2 || is_named || (may_be_one && (row->count > 1 || is_word_for_key(row->fields[0])))) {
            r->separator = row->count > 1 ? *s : '\n';
            return true;
        }
    }
    return forget_names(r);
}

/* Recognises a comment like "# time,key,size" above rows with three fields. */
static bool names_in_remark(struct reader *r, const struct glance *g, unsigned i, struct row *row)
{
    if (i + 1 >= g->count || glance_is_remark(g, i + 1) || !names_columns(r, g, i, row) ||
        r->separator == ' ' || row->count < 2)
        return false;
    glance_split(g, i + 1, r->separator, row);
    return row->count == r->column_count;
}

bool header_find(struct reader *r, const struct glance *g)
{
    struct row row;

    for (unsigned i = 0; i < g->count; i++)
        if (!glance_is_remark(g, i) && names_columns(r, g, i, &row)) {
            glance_pass(r, g, i);
            return true;
        }
    for (unsigned i = 0; i < g->count; i++)
        if (glance_is_remark(g, i) && names_in_remark(r, g, i, &row)) {
            glance_pass(r, g, i);
            return true;
        }
    return forget_names(r);
}
