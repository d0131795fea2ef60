/* header.c - finds the line that names the columns. It can also be below a title or behind a #. */
#include "bench/trace/glance.h"

#include <string.h>

/* Finds the most common name of a column. Returns `count` if there is none. */
static unsigned best_name(const struct column_name *names, unsigned count, enum column column,
                          bool in_web_logs)
{
    unsigned best = count;

    for (unsigned i = 0; i < count; i++)
        if (names[i].column == column && (in_web_logs || !names[i].in_web_logs) &&
            (best == count || names[i].rank < names[best].rank))
            best = i;
    return best;
}

/* Decides between a URL and another key. Beside a URL, `id` is the number of the row. `request` is only taken
 * for a URL if there is a method or a status, because it may also be the operation. */
static bool is_web_log(const struct column_name *names, unsigned count)
{
    unsigned key = best_name(names, count, COLUMN_KEY, true), url = best_name(names, count, COLUMN_URL, true);

    if (key == count || url == count)
        return url < count;
    return names[url].rank < names[key].rank &&
           (!names[url].is_vague || best_name(names, count, COLUMN_METHOD, true) < count ||
            best_name(names, count, COLUMN_STATUS, true) < count);
}

/* Tables and JSON that are made from the Common Log Format keep its names: host, ident, user. There, `host`
 * is the visitor, unless another column is. */
static void judge_host(struct reader *r, struct column_name *names, unsigned count)
{
    bool has_visitor = best_name(names, count, COLUMN_VISITOR, true) < count;
    bool has_login = best_name(names, count, COLUMN_LOGIN, true) < count;
    unsigned host = best_name(names, count, COLUMN_HOST, true);

    r->is_host_uncertain = host < count && names[host].may_be_visitor && !has_visitor;
    if (!r->is_host_uncertain)
        return;
    names[host].column = COLUMN_NONE;
    if (has_login || best_name(names, count, COLUMN_HOST, true) < count)
        r->is_host_uncertain = false;
    else
        names[host].column = COLUMN_HOST;
}

static bool is_used(enum column column, bool in_web_logs)
{
    return column != (in_web_logs ? COLUMN_KEY : COLUMN_URL) && column != COLUMN_VISITOR &&
           column != COLUMN_LOGIN;
}

bool header_choose(struct reader *r, struct column_name *names, unsigned count)
{
    bool in_web_logs = is_web_log(names, count), has_key = false;

    judge_host(r, names, count);
    memset(r->columns, 0, sizeof(r->columns)); /* COLUMN_NONE */
    r->column_count = count;
    r->is_key_uncertain = false;
    r->guess = NULL;
    r->time_unit = r->ttl_unit = r->size_unit = 0;
    for (enum column column = COLUMN_NONE + 1; column < COLUMN_KINDS; column++) {
        unsigned i = best_name(names, count, column, in_web_logs);

        if (i == count || !is_used(column, in_web_logs))
            continue;
        r->columns[i] = column;
        has_key |= column == COLUMN_KEY || column == COLUMN_URL;
        if (column == COLUMN_KEY && names[i].is_vague) {
            r->is_key_uncertain = true;
            r->guess = "Guessed that `id` is the key, and not the id of a request.";
        }
        if (column == COLUMN_TIME)
            r->time_unit = names[i].unit;
        if (column == COLUMN_TTL)
            r->ttl_unit = names[i].unit;
        if (column == COLUMN_SIZE)
            r->size_unit = names[i].unit;
    }
    return has_key;
}

/* Returns the number of known names, or 0 if none of them is a key. */
static unsigned read_names(struct reader *r, const struct row *row)
{
    struct column_name names[COLUMNS_MAX];
    unsigned found = 0;

    for (unsigned i = 0; i < row->count; i++)
        found += name_column(row->fields[i], &names[i]) && names[i].column != COLUMN_NONE;
    return header_choose(r, names, row->count) ? found : 0;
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

        glance_split(g, i, *s, row);
        found = read_names(r, row);
        if (found == 0 || (*s == ' ' && found < row->count))
            continue;
        if (found >= 2 || (may_be_one && (row->count > 1 || is_word_for_key(row->fields[0])))) {
            r->separator = row->count > 1 ? *s : '\n';
            return true;
        }
    }
    r->column_count = 0;
    r->time_unit = r->ttl_unit = r->size_unit = 0;
    return false;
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
    r->column_count = 0;
    r->time_unit = r->ttl_unit = r->size_unit = 0;
    return false;
}
