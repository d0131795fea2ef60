#include "server/store/usage/prefix_sizes.h"

#include "server/store/visits.h"

#include <stdlib.h>
#include <string.h>

enum {
    SAMPLE = 4000,
    GROUPS = 512, /* if there are more prefixes, the rare ones are left out */
    SHARED = 80,  /* percent of the keys. If they have the same prefix, it says nothing about them */
    MANY = 100,   /* if a longer prefix leads to so many groups, its last part is probably a number */
};

struct seen {
    char name[PREFIX_SIZES_NAME]; /* the first bytes of the key */
    uint8_t len;
    uint32_t bytes;
};

struct work {
    uint64_t (*bytes_of)(const struct scan_item *item);
    unsigned items; /* in the sample, with those that do not count */
    unsigned len, groups_len;
    struct seen seen[SAMPLE];
    struct prefix_size groups[GROUPS];
};

static void note(void *arg, const struct scan_item *item)
{
    struct work *w = arg;
    struct seen *s = &w->seen[w->len];
    uint64_t bytes = w->bytes_of(item);

    if (w->len == SAMPLE)
        return;
    w->items++;
    if (bytes == 0)
        return;
    s->len = (uint8_t)(item->key.len < sizeof s->name ? item->key.len : sizeof s->name);
    memcpy(s->name, item->key.data, s->len);
    s->bytes = bytes < UINT32_MAX ? (uint32_t)bytes : UINT32_MAX;
    w->len++;
}

static void take_sample(struct store *store, uint64_t random, instant now, bool all, struct work *w)
{
    enum { STEP = 8, TRIES = 4 * SAMPLE / STEP };
    uint64_t cursor = 0;
    VISITS_ARE_FREE(); /* the sample has a fixed size */

    for (unsigned tries = 0; w->len < SAMPLE && tries < TRIES; tries++) {
        if (!all)
            cursor = store_scan_anywhere(store, random += UINT64_C(0x9e3779b97f4a7c15));
        cursor = store_scan(store, STORE_ALL_DATABASES, cursor, all ? SAMPLE : STEP, now, note, w);
        if (all && cursor == 0)
            return;
    }
}

/* Returns the length of the key's prefix, without its ':'. The first `skip` bytes are not searched if they
 * are equal to `shared`. */
static size_t prefix_of(const struct seen *s, const char *shared, size_t skip)
{
    size_t from = s->len > skip && memcmp(s->name, shared, skip) == 0 ? skip : 0;
    const char *end = memchr(s->name + from, ':', s->len - from);

    if (end != NULL)
        return (size_t)(end - s->name);
    return from > 0 ? from - 1 : 0;
}

static void add(struct work *w, const struct seen *s, size_t len)
{
    struct prefix_size *g = w->groups;

    while (g < w->groups + w->groups_len && (g->name_len != len || memcmp(g->name, s->name, len) != 0))
        g++;
    if (g == w->groups + GROUPS)
        return;
    if (g == w->groups + w->groups_len) {
        *g = (struct prefix_size){.name_len = len};
        memcpy(g->name, s->name, len);
        w->groups_len++;
    }
    g->items++;
    g->bytes += s->bytes;
}

static int by_bytes(const void *a, const void *b)
{
    double x = ((const struct prefix_size *)a)->bytes, y = ((const struct prefix_size *)b)->bytes;

    return (x < y) - (x > y);
}

static void group(struct work *w, const char *shared, size_t skip)
{
    w->groups_len = 0;
    for (unsigned i = 0; i < w->len; i++)
        add(w, &w->seen[i], prefix_of(&w->seen[i], shared, skip));
}

/* If nearly all keys have the same prefix, writes it to `shared` and returns its length with the ':'.
 * Otherwise, returns `skip`. */
static size_t find_shared(const struct work *w, char shared[PREFIX_SIZES_NAME], size_t skip)
{
    for (const struct prefix_size *g = w->groups; g < w->groups + w->groups_len; g++) {
        if (g->items * 100 < (double)w->len * SHARED || g->name_len < skip || g->name_len == 0 ||
            g->name_len + 1 >= PREFIX_SIZES_NAME)
            continue;
        memcpy(shared, g->name, g->name_len);
        shared[g->name_len] = ':';
        return g->name_len + 1;
    }
    return skip;
}

/* Groups the sample by prefixes that say something about the keys. */
static void group_well(struct work *w)
{
    char shared[PREFIX_SIZES_NAME];
    size_t skip = 0, next = 0;

    do {
        group(w, shared, next);
        if (w->groups_len > MANY && next > 0) {
            group(w, shared, skip);
            return;
        }
        skip = next;
        next = find_shared(w, shared, skip);
    } while (next != skip);
}

unsigned prefix_sizes(struct store *store, uint64_t (*bytes_of)(const struct scan_item *item),
                      uint64_t random, instant now, struct prefix_size out[PREFIX_SIZES_MAX], double *all)
{
    struct work *w = malloc(sizeof *w);
    struct store_stats stats;
    double scale;
    unsigned n;

    if (w == NULL)
        return 0;
    w->bytes_of = bytes_of;
    w->items = w->len = 0;
    store_stats(store, &stats);
    take_sample(store, random, now, stats.items <= SAMPLE, w);
    group_well(w);
    qsort(w->groups, w->groups_len, sizeof w->groups[0], by_bytes);
    n = w->groups_len < PREFIX_SIZES_MAX ? w->groups_len : PREFIX_SIZES_MAX;
    scale = w->items > 0 ? (double)stats.items / w->items : 0;
    *all = 0;
    for (unsigned i = 0; i < w->len; i++)
        *all += w->seen[i].bytes * scale;
    for (unsigned i = 0; i < n; i++) {
        out[i] = w->groups[i];
        out[i].items *= scale;
        out[i].bytes *= scale;
    }
    free(w);
    return n;
}
