#include "bench/trace/members.h"
#include "bench/trace/glance.h"
#include "bench/trace/json.h"
#include "bench/trace/wrapped.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

struct names {
    struct column_name names[COLUMNS_MAX];
    uint64_t members[COLUMNS_MAX];
    unsigned count;
};

static void note_name(void *arg, struct field path, struct field value)
{
    struct names *n = arg;
    uint64_t hash = XXH3_64bits(path.at, path.len);

    (void)value;
    for (unsigned i = 0; i < n->count; i++)
        if (n->members[i] == hash)
            return;
    if (n->count < COLUMNS_MAX && name_column(path, &n->names[n->count]) &&
        n->names[n->count].column != COLUMN_NONE)
        n->members[n->count++] = hash;
}

bool members_find(struct reader *r)
{
    struct names n = {.count = 0};
    const char *at, *end;
    size_t left = input_peek(r->in, INPUT_PEEK_MAX, &at);
    char *line = malloc(INPUT_PEEK_MAX);

    for (; line != NULL && left > 0; at = end + 1) {
        size_t len;
        char *inner;

        end = memchr(at, '\n', left);
        end = end != NULL ? end : at + left;
        len = (size_t)(end - at);
        memcpy(line, at, len); /* because reading a line changes it */
        inner = unwrap_container(line, &len);
        json_read(inner, len, note_name, &n);
        left -= (size_t)(end - at) + (left > (size_t)(end - at));
    }
    free(line);
    memcpy(r->members, n.members, sizeof(r->members));
    if (header_choose(r, n.names, n.count))
        return true;
    r->column_count = 0;
    return false;
}

struct split {
    struct reader *r;
    struct field *fields;
};

/* Remembers this name. Returns false if it was seen before. Another name can be taken for it, but this is
 * rare. */
static bool is_new(struct reader *r, uint64_t hash)
{
    uint64_t *word = &r->seen[hash % MEMBERS_SEEN / 64], bit = UINT64_C(1) << hash % 64;
    bool is_new = (*word & bit) == 0;

    *word |= bit;
    return is_new;
}

/* A member such as `ttl` may be in few lines, and in none of the first. Adds its column if there is none for
 * the same purpose. */
static bool add_column(struct reader *r, struct field path, uint64_t hash)
{
    struct column_name name;

    if (!name_column(path, &name) || name.column == COLUMN_NONE || name.column == COLUMN_KEY ||
        name.may_be_visitor || name.column == COLUMN_URL || (name.in_web_logs && !r->in_web_logs) ||
        r->column_count == COLUMNS_MAX)
        return false;
    for (unsigned i = 0; i < r->column_count; i++)
        if (r->columns[i] == name.column)
            return false;
    r->has_sizes |= name.column == COLUMN_SIZE;
    r->ttl_unit = name.column == COLUMN_TTL && name.unit > 0 ? name.unit : r->ttl_unit;
    r->size_unit = name.column == COLUMN_SIZE && name.unit > 0 ? name.unit : r->size_unit;
    r->members[r->column_count] = hash;
    r->columns[r->column_count++] = name.column;
    return true;
}

static void take_member(void *arg, struct field path, struct field value)
{
    struct split *s = arg;
    uint64_t hash = XXH3_64bits(path.at, path.len);

    for (unsigned i = 0; i < s->r->column_count; i++)
        if (s->r->members[i] == hash) {
            s->fields[i] = value;
            return;
        }
    if (is_new(s->r, hash) && add_column(s->r, path, hash))
        s->fields[s->r->column_count - 1] = value;
}

bool members_split(struct reader *r, char *line, size_t len, struct field *fields)
{
    struct split s = {r, fields};

    for (unsigned i = 0; i < r->column_count; i++)
        fields[i] = (struct field){line, 0};
    return json_read(line, len, take_member, &s) && fields[reader_key_column(r) - 1].len > 0;
}
