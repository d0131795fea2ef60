#include "bench/trace/describe.h"
#include "bench/trace/heading.h"
#include "bench/trace/published.h"
#include "server/base/escape.h"

#include <math.h>
#include <string.h>

/* Counts the columns that are a part of the key. */
static unsigned key_columns(const struct reader *r)
{
    unsigned count = 0;

    for (unsigned i = 0; i < r->column_count; i++)
        count += is_part_of_key(r->columns[i]);
    return count;
}

static bool has_column(const struct reader *r, enum column column)
{
    for (unsigned i = 0; i < r->column_count; i++)
        if (r->columns[i] == column)
            return true;
    return false;
}

static void describe_hosts(const struct reader *r, FILE *f)
{
    double bits = 0;

    for (unsigned i = 0; i < HOSTS_SEEN / 64; i++)
        bits += __builtin_popcountll(r->hosts[i]);
    if (bits > HOSTS_MANY)
        fprintf(f,
                "%sThe trace has %s %.0f different hosts. If these are visitors, the result is wrong: say "
                "--columns host=-.",
                ftell(f) > 0 ? " " : "", bits < HOSTS_SEEN ? "about" : "over",
                -HOSTS_SEEN * log(1 - fmin(bits, HOSTS_SEEN - 1) / HOSTS_SEEN));
}

static bool is_unclear(struct points seen)
{
    return seen.either && !seen.decimal;
}

static void describe_guesses(const struct reader *r, FILE *f)
{
    if (r->published != NULL)
        fprintf(f, "%sTaken for %s, with the columns %s.", ftell(f) > 0 ? " " : "", r->published->title,
                r->published->columns);
    else if (r->guess != NULL)
        fprintf(f, "%s%s", ftell(f) > 0 ? " " : "", r->guess);
    if (is_unclear(r->time_points) || is_unclear(r->ttl_points) || is_unclear(r->cost_points))
        fprintf(f, "%sGuessed that numbers like 1.500 have decimals, not thousands.",
                ftell(f) > 0 ? " " : "");
}

static void describe_key(const struct reader *r, FILE *f)
{
    unsigned count = key_columns(r), told = 0;

    if (has_column(r, COLUMN_URL) && (has_column(r, COLUMN_METHOD) || has_column(r, COLUMN_STATUS))) {
        fprintf(f,
                "A key is a URL with its query string, %s its host. Only GET and HEAD with status 200 or 304 "
                "count.",
                r->has_hosts ? "and" : "but without");
    } else if (count > 1 && r->heading->count == 0) {
        for (unsigned i = 0; i < r->column_count; i++)
            if (is_part_of_key(r->columns[i])) {
                fprintf(f, "%s%u", told == 0 ? "Columns " : told + 1 == count ? " and " : ", ", i + 1);
                told++;
            }
        fprintf(f, " together are the key.");
    }
}

/* Adds the text to that of earlier files, unless it is there already. `path` may be NULL. */
static void add_text(char to[READING_TEXT_MAX], const char *path, const char *text)
{
    size_t len = strlen(to), room = READING_TEXT_MAX - len;

    for (const char *at = to; text[0] != '\0' && (at = strstr(at, text)) != NULL; at++)
        if (at[strlen(text)] == '\0' || at[strlen(text)] == '\n')
            return;
    if (text[0] != '\0' && len > 0 && path != NULL)
        snprintf(to + len, room, "\nIn %s: %s", LOG_STRING(path), text);
    else if (text[0] != '\0')
        snprintf(to + len, room, "%s%s", len > 0 ? "\n" : "", text);
}

void describe_file(const struct reader *r, char to[READING_TEXT_MAX])
{
    char text[READING_TEXT_MAX] = "";
    FILE *f = fmemopen(text, sizeof(text) - 1, "w");

    if (f == NULL)
        return;
    describe_key(r, f);
    describe_guesses(r, f);
    describe_hosts(r, f);
    if (r->heading->count > 0) {
        fputs(ftell(f) > 0 ? "\n" : "", f);
        heading_describe(r, f);
    }
    fclose(f);
    add_text(to, r->path, text);
}

void reader_describe(const struct reader *r, char to[READING_TEXT_MAX])
{
    char text[64];

    if (r->earlier_members != NULL)
        add_text(to, r->file, r->earlier_members);
    describe_file(r, to);
    snprintf(text, sizeof(text), "The %u files of the archive are read as one trace.", r->members_read);
    if (r->members_read > 1)
        add_text(to, NULL, text);
}
