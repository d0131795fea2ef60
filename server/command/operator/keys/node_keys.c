#include "server/command/operator/keys/node_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "server/base/escape.h"
#include "server/command/operator/keys/key_sizes.h"
#include "server/command/run.h"
#include "server/core/stats/hot_keys.h"

enum { HOT_KEYS = 10, PREFIXES = 20 }; /* of each database */

static void write_line(struct out *text, const char *kind, const struct key_group *g, double amount)
{
    char line[LOG_TEXT_MAX + 128];
    int len = snprintf(line, sizeof line, "\n%s %u %.0f %.0f %.0f %s%s", kind, g->db, amount, g->items,
                       g->read, LOG_TEXT(((struct slice){g->name, g->len})), g->is_key ? "" : "*");

    out_append(text, line, MIN((size_t)len, sizeof line - 1));
}

/* The tables of hot keys belong to the workers. Returns true if the caller has to call command_end_alone().
 */
static bool stop_workers(struct exec *x)
{
    if (x->alone) {
        command_alone_with_all(x);
        return false;
    }
    command_stop_others(x);
    return true;
}

void node_keys_start(struct exec *x)
{
    bool began = stop_workers(x);

    hot_keys_watch(x);
    if (began)
        command_end_alone(x);
}

static void write_hot_keys(struct exec *x, struct out *text)
{
    enum { LISTED = 256 };
    struct top_key keys[LISTED];
    unsigned written[STORE_DATABASES_MAX] = {0};
    bool began = stop_workers(x);
    unsigned len = hot_keys_rates(x, keys, LISTED);

    for (const struct top_key *key = keys; key < keys + len; key++) {
        struct key_group g = {.db = (uint8_t)key->db,
                              .len = (uint8_t)MIN(key->name.len, KEY_GROUP_NAME),
                              .is_key = key->name.len <= KEY_GROUP_NAME,
                              .items = 1};

        if (g.len > 0)
            memcpy(g.name, key->name.data, g.len);
        if (written[g.db]++ < HOT_KEYS)
            write_line(text, "hot", &g, (double)key->weight);
    }
    if (began)
        command_end_alone(x);
}

void node_keys_write(struct exec *x, struct out *text)
{
    unsigned written[STORE_DATABASES_MAX] = {0};
    struct key_sizes sizes;

    write_hot_keys(x, text);
    text->failed |= !key_sizes_find(&sizes, x->store, (uint64_t)clock_now_us(), x->now);
    for (size_t i = 0; i < sizes.keys_len; i++)
        write_line(text, "large", &sizes.keys[i], sizes.keys[i].bytes);
    for (size_t i = 0; i < sizes.prefixes_len; i++)
        if (written[sizes.prefixes[i].db]++ < PREFIXES)
            write_line(text, "prefix", &sizes.prefixes[i], sizes.prefixes[i].bytes);
    key_sizes_free(&sizes);
}
