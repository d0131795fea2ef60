#include "bench/trace/choose.h"
#include "bench/trace/heading.h"

#include <ctype.h>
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
static bool is_key_url(const struct column_name *names, unsigned count)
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

static bool is_used(enum column column, bool has_urls)
{
    return column != (has_urls ? COLUMN_KEY : COLUMN_URL) && column != COLUMN_VISITOR &&
           column != COLUMN_LOGIN;
}

void choose_unit(struct reader *r, const struct column_name *name)
{
    if (name->column == COLUMN_TIME && r->options.time_unit == 0) {
        r->time_unit = name->unit;
        r->time_seconds = name->seconds;
    }
    if (name->column == COLUMN_TTL && r->options.ttl_unit == 0) {
        r->ttl_unit = name->unit;
        r->ttl_seconds = name->seconds;
    }
    if (name->column == COLUMN_SIZE && r->options.size_unit == 0)
        r->size_unit = name->unit;
}

bool choose_by_names(struct reader *r)
{
    struct column_name names[COLUMNS_MAX];
    unsigned count = r->heading->count;
    bool has_key = false, has_urls;

    for (unsigned i = 0; i < count; i++)
        names[i] = r->heading->labels[i].name;
    r->in_web_logs = has_urls = is_key_url(names, count);
    for (unsigned i = 0; i < count; i++)
        r->in_web_logs |= names[i].was_url || (names[i].is_named && names[i].in_web_logs);
    judge_host(r, names, count);
    r->column_count = count;
    r->is_key_uncertain = false;
    r->guess = NULL;
    memset(r->columns, 0, sizeof(r->columns)); /* COLUMN_NONE */
    for (unsigned i = 0; i < count; i++) {
        enum column column = names[i].column;

        if (column == COLUMN_NONE ||
            (!names[i].is_named &&
             (!is_used(column, has_urls) || i != best_name(names, count, column, r->in_web_logs))))
            continue;
        r->columns[i] = column;
        has_key |= column == COLUMN_KEY || column == COLUMN_URL;
        if (column == COLUMN_KEY && names[i].is_vague) {
            r->is_key_uncertain = true;
            r->guess = "Guessed that `id` is the key, and not the id of a request.";
        }
    }
    return has_key;
}

/* ---- values ---- */

/* Returns true for dates, for times since 1970, and for smaller numbers that are in order. */
static bool has_times(const struct excerpt *e, unsigned column)
{
    unsigned dates = 0, rises = 0, falls = 0;
    uint64_t last = 0, number;

    for (unsigned row = 0; row < e->rows; row++) {
        struct field f = excerpt_field(e, column, row);
        int64_t ignored;

        if (field_number(f, &number) == NUMBER_NONE) {
            dates += field_date(f, ORDER_UNKNOWN, &ignored) != DATE_NONE;
            continue;
        }
        dates += number > TIME_2001;
        rises += number > last;
        falls += number < last;
        last = number;
    }
    return dates > e->rows / 2 || falls * 4 < rises;
}

static bool fits(enum column column, struct field f)
{
    if (f.len == 0)
        return false;
    if (column == COLUMN_URL)
        return memchr(f.at, '/', f.len) != NULL;
    return (column != COLUMN_SIZE && column != COLUMN_STATUS && column != COLUMN_CODE) ||
           isdigit((unsigned char)f.at[0]);
}

/* Returns the number of rows in which the column has a value of the kind that its name promises. */
static unsigned count_fitting(const struct excerpt *e, unsigned column, enum column meaning)
{
    unsigned count = 0;

    if (meaning == COLUMN_NONE || (meaning == COLUMN_TIME && !has_times(e, column)))
        return 0;
    for (unsigned row = 0; row < e->rows; row++)
        count += fits(meaning, excerpt_field(e, column, row));
    return count;
}

/* Returns how many times as often `other` must fit to replace `name`, or 0 if it cannot. The messages in a
 * web server's log may have a member `key`. --time-unit is meant for the column with the most common name. */
static unsigned lead_needed(const struct reader *r, const struct column_name *name,
                            const struct column_name *other)
{
    if (name->is_named || (other->in_web_logs && !r->in_web_logs) ||
        (other->column == COLUMN_KEY && other->is_vague) ||
        (name->column == COLUMN_TIME && r->options.time_unit > 0))
        return 0;
    if (name->column == COLUMN_KEY && other->column == COLUMN_URL)
        return 20;
    return name->column == other->column || (name->column == COLUMN_STATUS && other->column == COLUMN_CODE)
               ? 2
               : 0;
}

static void drop_misfits(struct reader *r, const unsigned *fitting)
{
    struct label *labels = r->heading->labels;
    unsigned count = r->heading->count;

    for (unsigned c = 0; c < count; c++)
        for (unsigned other = 0; other < count; other++) {
            unsigned lead = lead_needed(r, &labels[c].name, &labels[other].name);

            if (lead > 0 && labels[other].name.column != COLUMN_NONE && fitting[other] > lead * fitting[c])
                labels[c].name.column = COLUMN_NONE;
        }
    choose_by_names(r);
}

void choose_by_values(struct reader *r, const struct excerpt *e)
{
    unsigned fitting[COLUMNS_MAX];

    choose_by_names(r); /* the excerpt may have shown more members */
    for (unsigned c = 0; c < r->heading->count; c++)
        fitting[c] = count_fitting(e, c, r->heading->labels[c].name.column);
    drop_misfits(r, fitting);
    drop_misfits(r, fitting); /* it may only now have become the log of a web server */
}
