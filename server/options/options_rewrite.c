#include "server/options/options_rewrite.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/base/encoding.h"
#include "server/base/lock.h"
#include "server/base/process/file_beside.h"
#include "server/options/options_table.h"

static const char mark[] = "# Added by CONFIG REWRITE";

struct line {
    size_t at, len;
    int sets; /* position of the option that it sets, or one of OPTION_LINE_... */
};

struct rewrite {
    const struct options *now;
    struct options as_read;    /* the options that the old file sets */
    struct options as_written; /* the options that the new text sets so far */
    struct option_error *err;
    char *text;
    struct line *lines;
    size_t lines_len;
    bool *written; /* for each option: the new text contains its value */
    FILE *out;
    bool has_mark, users_written;
};

static bool same(const struct options *a, const struct options *b, const char *name)
{
    const struct option_row *row = option_row_find(name);
    char first[OPTION_VALUE_MAX], second[OPTION_VALUE_MAX];

    option_row_get(a, row, first, sizeof first);
    option_row_get(b, row, second, sizeof second);
    return strcmp(first, second) == 0;
}

/* Sets the option of this line in *o. Works on a copy, because reading overwrites the line. */
static int apply(struct options *o, const char *line, size_t len, struct option_error *err)
{
    char *copy = malloc(len + 1);
    int sets;

    if (copy == NULL)
        return OPTION_LINE_WRONG;
    memcpy(copy, line, len);
    copy[len] = '\0';
    sets = options_read_line(o, copy, len, err);
    free(copy);
    return sets;
}

static bool read_lines(struct rewrite *r, size_t len)
{
    for (size_t at = 0; at < len;) {
        struct line line = {.at = at, .len = encoding_line(r->text + at, len - at)};
        struct line *more = realloc(r->lines, (r->lines_len + 1) * sizeof *more);

        if (more == NULL)
            return false;
        r->lines = more;
        line.sets = apply(&r->as_read, r->text + at, line.len, r->err);
        if (line.sets == OPTION_LINE_WRONG)
            return false;
        r->lines[r->lines_len++] = line;
        at += line.len;
    }
    return true;
}

static bool write_line(struct rewrite *r, const char *name, const char *value)
{
    char line[OPTION_FILE_MAX + 64];
    int len = snprintf(line, sizeof line, "%s %s\n", name, value);

    fputs(line, r->out);
    return apply(&r->as_written, line, (size_t)len, r->err) != OPTION_LINE_WRONG;
}

/* For some options, the lines of all files together form the value. So first write a line that empties the
 * value. */
static bool write_option(struct rewrite *r, size_t i)
{
    char value[OPTION_FILE_MAX];
    bool good = true;

    if (option_adds_up(&option_rows[i]) && options_given(&r->as_written, options_name(i)) != OPTION_DEFAULT)
        good = write_line(r, options_name(i), "\"\"");
    options_file_value(r->now, i, value);
    return good && write_line(r, options_name(i), value);
}

/* Writes all users of redis's ACL together, at the place of the first one. */
static bool write_users(struct rewrite *r)
{
    if (!r->users_written && r->now->users != NULL)
        fputs(r->now->users, r->out);
    r->users_written = true;
    return true;
}

static bool keep_line(struct rewrite *r, const struct line *line)
{
    const char *text = r->text + line->at;

    r->has_mark |= strncmp(text, mark, sizeof mark - 1) == 0;
    fwrite(text, 1, line->len, r->out);
    if (strchr("\r\n", text[line->len - 1]) == NULL)
        fputc('\n', r->out);
    return apply(&r->as_written, text, line->len, r->err) != OPTION_LINE_WRONG;
}

/* Keeps the first line of each option, unchanged if its value is still correct, and removes the others. For
 * some options, several lines form the value together. These all stay if the result is still correct. */
static bool rewrite_line(struct rewrite *r, const struct line *line)
{
    const struct option_row *row = line->sets >= 0 ? &option_rows[line->sets] : NULL;
    bool several = row != NULL && (option_adds_up(row) || row->kind == KIND_CLASSES);

    if (line->sets == OPTION_LINE_USER)
        return write_users(r);
    if (row == NULL || (several && same(r->now, &r->as_read, row->name)))
        return keep_line(r, line);
    if (r->written[line->sets])
        return true;
    r->written[line->sets] = true;
    if (!several && apply(&r->as_written, r->text + line->at, line->len, r->err) >= 0 &&
        same(r->now, &r->as_written, row->name))
        return keep_line(r, line);
    return write_option(r, (size_t)line->sets);
}

/* Values that were not set by a user are not written, for example if the node has lowered maxmemory for this
 * machine. But the default policy depends on other options, and the next start must not change the policy. */
static bool is_missing(const struct rewrite *r, const char *name)
{
    if (strcmp(name, "maxmemory-policy") == 0 && options_given(&r->as_written, name) == OPTION_DEFAULT &&
        strcmp(r->now->maxmemory_policy, options_default_policy(r->now)) != 0)
        return true;
    return options_given(r->now, name) != OPTION_DEFAULT && !same(r->now, &r->as_written, name);
}

/* Adds options that the file does not contain yet. */
static bool add_rest(struct rewrite *r)
{
    for (size_t i = 0; i < options_count_all(); i++) {
        const char *name = options_name(i);

        if (strcmp(name, options_find(name)) != 0 || !is_missing(r, name))
            continue;
        if (!r->has_mark)
            fprintf(r->out, "\n%s\n", mark);
        r->has_mark = true;
        if (!write_option(r, i))
            return false;
    }
    return write_users(r);
}

static bool write_lines(struct rewrite *r)
{
    for (size_t i = 0; i < r->lines_len; i++) {
        if (!rewrite_line(r, &r->lines[i]))
            return false;
    }
    return add_rest(r);
}

static bool write_all(const struct options *o, FILE *in, FILE *out, struct option_error *err)
{
    struct rewrite r = {
        .now = o, .err = err, .out = out, .written = calloc(options_count_all(), sizeof *r.written)};
    size_t len = 0;
    bool good = r.written != NULL && (r.text = option_source_read(in, &len)) != NULL;

    options_defaults(&r.as_read);
    options_defaults(&r.as_written);
    r.as_read.policy_ok = r.as_written.policy_ok = o->policy_ok;
    good = good && read_lines(&r, len) && write_lines(&r);
    options_free(&r.as_read);
    options_free(&r.as_written);
    free(r.lines);
    free(r.text);
    free(r.written);
    return good && fflush(out) == 0 && fsync(fileno(out)) == 0;
}

/* Two threads at the same time would overwrite each other's new file. */
static pthread_mutex_t one_at_a_time = PTHREAD_MUTEX_INITIALIZER;

static bool refuse(struct option_error *err)
{
    if (err->text[0] == '\0')
        snprintf(err->text, sizeof err->text, "%s", strerror(errno));
    return false;
}

bool options_rewrite(const struct options *o, struct option_error *err)
{
    LOCKED(&one_at_a_time);
    char beside[PATH_MAX];
    FILE *in = fopen(o->file, "re"), *out;
    bool good;

    err->text[0] = '\0';
    if (in == NULL)
        return refuse(err);
    if ((out = file_beside_open(o->file, fileno(in), beside)) == NULL) {
        refuse(err);
        fclose(in);
        return false;
    }
    errno = ENOMEM;
    good = write_all(o, in, out, err) || refuse(err);
    fclose(in);
    if (fclose(out) != 0)
        good = good && refuse(err);
    if (good && !file_beside_take(o->file, beside))
        good = refuse(err);
    if (!good)
        unlink(beside);
    return good;
}
