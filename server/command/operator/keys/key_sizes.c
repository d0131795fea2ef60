#include "server/command/operator/keys/key_sizes.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/store/usage/db_usage.h"
#include "server/store/usage/large_items.h"
#include "server/store/visits.h"

enum { SMALL_SAMPLE = 4000, LARGE_SAMPLE = 1000 };

struct survey {
    struct store *store;
    instant now;
    struct db_usage usage[STORE_DATABASES_MAX];
    /* The large items of each owner (store/usage/db_usage.h). */
    struct large_ones {
        uint64_t items, bytes;
        struct large_item largest[LARGEST_KEYS]; /* in descending order */
    } large[STORE_DATABASES_MAX];
    /* One large item is chosen for each `step` bytes. */
    uint64_t step, until_next;
    size_t chosen_len, sample_len;
    /* The arrays come last, because they are too long to fill them with zeros. */
    struct large_item chosen[LARGE_SAMPLE];
    struct key_group sample[SMALL_SAMPLE + LARGE_SAMPLE];
};

static struct key_group row_of(const struct store *store, const struct scan_item *item)
{
    struct key_group row = {.db = store_owner_of(store, item->db),
                            .len = (uint8_t)MIN(item->key.len, KEY_GROUP_NAME),
                            .is_key = item->key.len <= KEY_GROUP_NAME,
                            .items = 1,
                            .bytes = (double)item->bytes,
                            .read = item->fetched};

    if (row.len > 0)
        memcpy(row.name, item->key.data, row.len);
    return row;
}

static void scale(struct key_group *row, double items, double bytes)
{
    row->items *= items;
    row->read *= items;
    row->bytes *= bytes;
}

/* ---- large items ---- */

static void count_large(void *arg, const struct large_item *item)
{
    struct survey *s = arg;
    struct large_ones *of = &s->large[store_owner_of(s->store, item->db)];
    unsigned at = LARGEST_KEYS;

    if (store_hides_database(s->store, item->db))
        return;
    of->items++;
    of->bytes += item->bytes;
    while (at > 0 && of->largest[at - 1].bytes < item->bytes)
        at--;
    if (at == LARGEST_KEYS)
        return;
    memmove(&of->largest[at + 1], &of->largest[at], (LARGEST_KEYS - at - 1) * sizeof *item);
    of->largest[at] = *item;
}

static void choose_large(void *arg, const struct large_item *item)
{
    struct survey *s = arg;

    if (store_hides_database(s->store, item->db) || s->chosen_len == LARGE_SAMPLE)
        return;
    if (item->bytes < s->until_next && item->bytes < s->step) {
        s->until_next -= item->bytes;
        return;
    }
    if (item->bytes < s->step)
        s->until_next += s->step - item->bytes;
    s->chosen[s->chosen_len++] = *item;
}

static void note_large(void *arg, const struct scan_item *item)
{
    struct survey *s = arg;
    double stands_for = MAX(1, (double)s->step / (double)item->bytes);
    struct key_group row = row_of(s->store, item);

    scale(&row, stands_for, stands_for);
    row.is_large = stands_for == 1;
    if (s->sample_len < SMALL_SAMPLE + LARGE_SAMPLE)
        s->sample[s->sample_len++] = row;
}

static void sample_large(struct survey *s, uint64_t random)
{
    uint64_t bytes = 0;

    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++)
        bytes += s->large[db].bytes;
    s->step = bytes / (LARGE_SAMPLE - 1) + 1;
    s->until_next = 1 + random % s->step;
    store_each_large(s->store, choose_large, s);
    for (size_t i = 0; i < s->chosen_len; i++)
        store_find_large(s->store, &s->chosen[i], s->now, note_large, s);
}

struct listing {
    const struct store *store;
    struct key_group *row;
};

static void note_largest(void *arg, const struct scan_item *item)
{
    struct listing *l = arg;

    *l->row = row_of(l->store, item);
}

/* Returns false if there is not enough memory. */
static bool list_largest(const struct survey *s, struct key_sizes *out)
{
    size_t most = 1;

    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++)
        most += MIN(s->large[db].items, LARGEST_KEYS);
    if ((out->keys = calloc(most, sizeof *out->keys)) == NULL)
        return false;
    for (const struct large_ones *of = s->large; of < s->large + STORE_DATABASES_MAX; of++) {
        for (unsigned i = 0; i < MIN(of->items, LARGEST_KEYS); i++) {
            struct key_group *row = &out->keys[out->keys_len];

            store_find_large(s->store, &of->largest[i], s->now, note_largest,
                             &(struct listing){s->store, row});
            out->keys_len += row->items > 0;
        }
    }
    return true;
}

/* ---- small items ---- */

static void note_small(void *arg, const struct scan_item *item)
{
    struct survey *s = arg;

    if (s->sample_len < SMALL_SAMPLE && !item->is_large && !store_hides_database(s->store, item->db))
        s->sample[s->sample_len++] = row_of(s->store, item);
}

/* The store knows how many items and bytes each database has, so the sample only has to divide them. */
static void scale_small(struct survey *s)
{
    double items[STORE_DATABASES_MAX] = {0}, bytes[STORE_DATABASES_MAX] = {0};

    for (const struct key_group *row = s->sample; row < s->sample + s->sample_len; row++) {
        items[row->db]++;
        bytes[row->db] += row->bytes;
    }
    for (struct key_group *row = s->sample; row < s->sample + s->sample_len; row++) {
        const struct db_usage *all = &s->usage[row->db];
        const struct large_ones *large = &s->large[row->db];
        double small_items = (double)(all->items - all->replica_items) - (double)large->items;
        double small_bytes = (double)(all->bytes - all->replica_bytes) - (double)large->bytes;

        scale(row, MAX(small_items, 1) / items[row->db], MAX(small_bytes, 1) / bytes[row->db]);
    }
}

static void sample_small(struct survey *s, uint64_t random)
{
    enum { STEP = 8, TRIES = 4 * SMALL_SAMPLE / STEP };
    uint64_t items = 0, cursor = 0;
    bool takes_all;

    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++)
        items += s->usage[db].items;
    takes_all = items <= SMALL_SAMPLE;
    for (unsigned tries = 0; s->sample_len < SMALL_SAMPLE && tries < TRIES; tries++) {
        if (!takes_all)
            cursor = store_scan_anywhere(s->store, random += UINT64_C(0x9e3779b97f4a7c15));
        cursor = store_scan(s->store, STORE_ALL_DATABASES, cursor, takes_all ? SMALL_SAMPLE : STEP, s->now,
                            note_small, s);
        if (takes_all && cursor == 0)
            return;
    }
    scale_small(s);
}

/* ---- both ---- */

bool key_sizes_find(struct key_sizes *out, struct store *store, uint64_t random, instant now)
{
    struct survey *s = malloc(sizeof *s);
    bool ok;
    VISITS_ARE_FREE(); /* the samples have a fixed size */

    *out = (struct key_sizes){0};
    if (s == NULL)
        return false;
    memset(s, 0, offsetof(struct survey, chosen));
    s->store = store;
    s->now = now;
    store_db_usage(store, s->usage);
    store_each_large(store, count_large, s);
    sample_small(s, random);
    sample_large(s, random);
    ok =
        list_largest(s, out) && (out->prefixes = malloc((s->sample_len + 1) * sizeof *out->prefixes)) != NULL;
    if (ok)
        out->prefixes_len = key_groups_make(s->sample, s->sample_len, out->prefixes);
    free(s);
    return ok;
}

void key_sizes_free(struct key_sizes *sizes)
{
    free(sizes->prefixes);
    free(sizes->keys);
    *sizes = (struct key_sizes){0};
}
