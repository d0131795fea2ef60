#include "server/command/operator/keys/key_groups.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum {
    SHARED_PERCENT = 80, /* rule 2 */
    PARTS_MAX = 100,     /* rule 2: if there are more next parts, these are probably ids */
    /* Rule 3. Random ids seldom have so much in common. */
    ALIKE_KEYS = 8,
    ALIKE_BYTES = 4,
};

/* Neighbouring keys of the sorted sample, whose first `common` bytes are the same. */
struct range {
    const struct key_group *first, *end;
    size_t common;
};

struct grouping {
    struct key_group *out;
    size_t len;
    double large_bytes; /* rule 4 */
};

static int by_name(const void *one, const void *other)
{
    const struct key_group *a = one, *b = other;
    int order = a->db != b->db ? a->db - b->db : memcmp(a->name, b->name, MIN(a->len, b->len));

    return order != 0 ? order : a->len != b->len ? a->len - b->len : a->is_key - b->is_key;
}

static int by_bytes(const void *one, const void *other)
{
    const struct key_group *a = one, *b = other;

    return a->db != b->db         ? a->db - b->db
           : a->bytes != b->bytes ? (a->bytes < b->bytes ? 1 : -1)
                                  : by_name(a, b);
}

static void add_to(struct key_group *group, const struct key_group *more)
{
    group->items += more->items;
    group->bytes += more->bytes;
    group->read += more->read;
}

/* Returns a group that has the prefix of the range, and no keys yet. */
static struct key_group empty_group(struct range r)
{
    struct key_group group = {.db = r.first->db, .len = (uint8_t)r.common};

    memcpy(group.name, r.first->name, r.common);
    return group;
}

static struct key_group sum_of(struct range r)
{
    struct key_group group = empty_group(r);

    for (const struct key_group *key = r.first; key < r.end; key++)
        add_to(&group, key);
    return group;
}

/* Returns the length of the key up to the next ':' behind `from`, including it. Returns 0 if there is none.
 */
static size_t part_end(const struct key_group *key, size_t from)
{
    const uint8_t *colon = memchr(key->name + from, ':', key->len - from);

    return colon != NULL ? (size_t)(colon - key->name) + 1 : 0;
}

static bool begin_alike(const struct key_group *a, const struct key_group *b, size_t len)
{
    return a->len >= len && b->len >= len && memcmp(a->name, b->name, len) == 0;
}

/* Returns the keys from `first` on that have the same next part. If `first` has none, `common` is 0. */
static struct range next_part(struct range all, const struct key_group *first)
{
    struct range r = {first, first + 1, part_end(first, all.common)};

    while (r.common > 0 && r.end < all.end && begin_alike(first, r.end, r.common))
        r.end++;
    return r;
}

static bool has_few_parts(struct range all)
{
    unsigned parts = 0;

    for (struct range r = {.end = all.first}; r.end < all.end;) {
        r = next_part(all, r.end);
        parts += r.common > 0;
    }
    return parts <= PARTS_MAX;
}

static bool stands_alone(const struct grouping *g, const struct key_group *key)
{
    return key->is_large && key->bytes >= g->large_bytes;
}

/* Rule 3: returns the keys from `first` on that begin like it. If they are no group, `common` is 0. */
static struct range next_alike(const struct grouping *g, struct range all, const struct key_group *first)
{
    struct range r = {first, first + 1, all.common + ALIKE_BYTES};

    while (r.end < all.end && begin_alike(first, r.end, r.common) && part_end(r.end, all.common) == 0 &&
           !stands_alone(g, r.end))
        r.end++;
    /* A small sample may have the same key more than once. */
    if (r.end - first < ALIKE_KEYS || by_name(first, r.end - 1) == 0)
        return (struct range){first, r.end, 0};
    while (begin_alike(first, r.end - 1, r.common + 1))
        r.common++;
    while (r.common > all.common && isdigit(first->name[r.common - 1]))
        r.common--;
    return (struct range){first, r.end, r.common > all.common ? r.common : 0};
}

static void split(struct grouping *g, struct range all)
{
    struct key_group rest = empty_group(all);
    double shared = sum_of(all).items * SHARED_PERCENT / 100;

    for (struct range r = {.end = all.first}; r.end < all.end;) {
        r = next_part(all, r.end);
        if (r.common > 0) {
            bool says_nothing = sum_of(r).items >= shared || r.common == all.common + 1;

            if (says_nothing && has_few_parts(r))
                split(g, r);
            else
                g->out[g->len++] = sum_of(r);
        } else if (stands_alone(g, r.first)) {
            g->out[g->len++] = *r.first;
        } else {
            r = next_alike(g, all, r.first);
            struct key_group sum = sum_of(r);

            if (r.common > 0)
                g->out[g->len++] = sum;
            else
                add_to(&rest, &sum);
        }
    }
    if (rest.items > 0)
        g->out[g->len++] = rest;
}

/* Adds up the groups with the same name and database, and sorts them by their bytes. */
static size_t tidy(struct key_group *groups, size_t len)
{
    size_t left = 0;

    qsort(groups, len, sizeof *groups, by_name);
    for (size_t i = 0; i < len; i++) {
        if (left > 0 && by_name(&groups[left - 1], &groups[i]) == 0)
            add_to(&groups[left - 1], &groups[i]);
        else
            groups[left++] = groups[i];
    }
    qsort(groups, left, sizeof *groups, by_bytes);
    return left;
}

size_t key_groups_make(struct key_group *sample, size_t len, struct key_group *out)
{
    struct grouping g = {.out = out};

    qsort(sample, len, sizeof *sample, by_name);
    for (struct range r = {.end = sample}; r.end < sample + len;) {
        for (r.first = r.end; r.end < sample + len && r.end->db == r.first->db;)
            r.end++;
        g.large_bytes = sum_of(r).bytes / 100;
        split(&g, r);
    }
    return tidy(out, g.len);
}

size_t key_groups_merge(struct key_group *groups, size_t len)
{
    for (size_t i = 0; i < len; i++)
        groups[i].db = 0;
    return tidy(groups, len);
}
