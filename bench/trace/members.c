#include "bench/trace/members.h"
#include "bench/trace/choose.h"
#include "bench/trace/heading.h"
#include "bench/trace/json.h"
#include "bench/trace/wrapped.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { NO_LABEL = COLUMNS_MAX };

struct split {
    struct reader *r;
    struct field *fields;
};

/* Remembers a name. Returns false if it was seen before. If the table is too full, further names are new each
 * time. */
static bool is_new(struct heading *h, uint64_t hash)
{
    size_t slot = hash % MEMBERS_SEEN;

    for (; h->seen[slot] != 0; slot = (slot + 1) % MEMBERS_SEEN)
        if (h->seen[slot] == hash)
            return false;
    if (h->seen_count < MEMBERS_SEEN / 2) {
        h->seen[slot] = hash;
        h->seen_count++;
    }
    return true;
}

static unsigned find_label(const struct heading *h, unsigned count, uint64_t hash)
{
    for (unsigned i = 0; i < count; i++)
        if (h->labels[i].member == hash)
            return i;
    return NO_LABEL;
}

/* Returns NO_LABEL if the member is not new, or does not fit. Some room is kept for known names, because
 * objects with HTTP headers can have any number of others. */
static unsigned add_label(struct reader *r, struct field path, uint64_t hash)
{
    struct heading *h = r->heading;
    struct label label;

    if (!is_new(h, hash) || find_label(h, h->count, hash) != NO_LABEL)
        return NO_LABEL;
    label = label_of(&r->options, path);
    label.member = hash;
    if (h->count >= (label.name.column != COLUMN_NONE ? COLUMNS_MAX : COLUMNS_MAX * 3 / 4)) {
        h->has_more = true;
        return NO_LABEL;
    }
    h->labels[h->count] = label;
    return h->count++;
}

static void take_any_member(void *arg, struct field path, struct field value)
{
    struct split *s = arg;
    uint64_t hash = XXH3_64bits(path.at, path.len);
    unsigned i = find_label(s->r->heading, s->r->heading->count, hash);

    if (i != NO_LABEL || (i = add_label(s->r, path, hash)) != NO_LABEL)
        s->fields[i] = value;
}

bool members_split_all(struct reader *r, char *line, size_t len, struct field fields[COLUMNS_MAX])
{
    struct split s = {r, fields};

    memset(fields, 0, COLUMNS_MAX * sizeof(fields[0]));
    return json_read(line, len, take_any_member, &s);
}

bool members_find(struct reader *r)
{
    const char *at, *end;
    size_t left = input_peek(r->in, INPUT_PEEK_MAX, &at);
    char *line = malloc(INPUT_PEEK_MAX);

    for (; line != NULL && left > 0; at = end + 1) {
        struct field ignored[COLUMNS_MAX];
        size_t len;
        char *inner;

        end = memchr(at, '\n', left);
        end = end != NULL ? end : at + left;
        len = (size_t)(end - at);
        memcpy(line, at, len); /* because reading a line changes it */
        inner = unwrap_container(line, &len);
        members_split_all(r, inner, len, ignored);
        left -= (size_t)(end - at) + (left > (size_t)(end - at));
    }
    free(line);
    if (choose_by_names(r))
        return true;
    r->column_count = 0;
    memset(r->heading, 0, sizeof(*r->heading));
    return false;
}

/* Moves a label and its column towards the front. The others keep their order. */
static void move_up(struct reader *r, unsigned from, unsigned to)
{
    struct label label = r->heading->labels[from];
    enum column column = r->columns[from];

    memmove(&r->heading->labels[to + 1], &r->heading->labels[to], (from - to) * sizeof(label));
    memmove(&r->columns[to + 1], &r->columns[to], (from - to) * sizeof(column));
    r->heading->labels[to] = label;
    r->columns[to] = column;
}

void members_arrange(struct reader *r)
{
    const struct label *labels = r->heading->labels;

    r->column_count = 0;
    for (unsigned i = 0; i < r->heading->count; i++) {
        unsigned to = r->column_count;

        if (r->columns[i] == COLUMN_NONE)
            continue;
        while (to > 0 && labels[to - 1].name.rank > labels[i].name.rank)
            to--;
        move_up(r, i, to);
        r->column_count++;
    }
}

/* A member such as `ttl` may be in few lines, and in none of the first. Adds its column if there is none for
 * the same purpose. */
static bool add_column(struct reader *r, unsigned label)
{
    const struct column_name *name = &r->heading->labels[label].name;
    enum column column = name->column;

    if (column == COLUMN_NONE || column == COLUMN_VISITOR || column == COLUMN_LOGIN)
        return false;
    if (!name->is_named && (column == COLUMN_KEY || column == COLUMN_URL || name->may_be_visitor ||
                            (name->in_web_logs && !r->in_web_logs)))
        return false;
    for (unsigned i = 0; i < r->column_count; i++)
        if (r->columns[i] == column && !name->is_named)
            return false;
    r->has_sizes |= column == COLUMN_SIZE;
    if (name->unit > 0)
        choose_unit(r, name);
    r->columns[label] = column;
    move_up(r, label, r->column_count++);
    return true;
}

static void take_member(void *arg, struct field path, struct field value)
{
    struct split *s = arg;
    uint64_t hash = XXH3_64bits(path.at, path.len);
    unsigned i = find_label(s->r->heading, s->r->column_count, hash);

    if (i != NO_LABEL)
        s->fields[i] = value;
    else if ((i = add_label(s->r, path, hash)) != NO_LABEL && add_column(s->r, i))
        s->fields[s->r->column_count - 1] = value;
}

bool members_split(struct reader *r, char *line, size_t len, struct field *fields)
{
    struct split s = {r, fields};

    for (unsigned i = 0; i < r->column_count; i++)
        fields[i] = (struct field){line, 0};
    if (!json_read(line, len, take_member, &s))
        return false;
    for (unsigned i = 0; i < r->column_count; i++)
        if (fields[i].len > 0 && (fields[i].at[0] == ' ' || fields[i].at[fields[i].len - 1] == ' ') &&
            !is_part_of_key(r->columns[i]))
            fields[i] = field_trim(fields[i]);
    return fields[reader_key_column(r) - 1].len > 0;
}
