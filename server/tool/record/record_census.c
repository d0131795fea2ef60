#include "server/tool/record/record_census.h"

#include <math.h>
#include <poll.h>

#include "server/base/clock.h"
#include "server/pack/sample.h"
#include "server/tool/record/record_packing.h"
#include "server/tool/sample/memcached_reader.h"

enum { CENSUS_KEYS = 6000, CENSUS_MS_MAX = 30000, BYTES_PER_S = 8 << 20, ITEM_HEADER_BYTES = 10 };

struct census {
    struct record_file *file;
    struct record_packing *packing; /* may be NULL */
    int64_t start_ms;
    size_t draws;
    unsigned keys, keys_to_learn; /* the first keys make the dictionary, so they would compress too well */
    double bytes, bytes_read, tried_bytes, packed_bytes;
    double used_bytes, unused_bytes, unused_ttl_ms;
};

bool census_pace(struct census *c, size_t keys)
{
    double due_ms =
        1000 * fmax((double)(c->draws + keys) / RECORD_LOOKUPS_PER_S, c->bytes_read / BYTES_PER_S);
    double spent_ms = (double)(clock_ticks_ms() - c->start_ms);

    c->draws += keys;
    if (due_ms > spent_ms)
        poll(NULL, 0, (int)ceil(due_ms - spent_ms));
    return spent_ms < CENSUS_MS_MAX;
}

void census_add(struct census *c, const struct traffic_event *item)
{
    struct traffic_event row = *item;
    double size = (double)item->size;

    if (c->packing != NULL && c->keys == c->keys_to_learn)
        record_packing_finish(c->packing);
    row.packed = c->packing != NULL ? record_packing_size(c->packing, item) : 0;
    if (c->keys++ >= c->keys_to_learn && row.packed > 0) {
        c->tried_bytes += size;
        c->packed_bytes += (double)row.packed;
    }
    c->bytes += size;
    c->bytes_read += (double)item->value.len;
    row.op = TRAFFIC_CENSUS;
    switch (record_file_add_census(c->file, &row)) {
    case KEY_USED: c->used_bytes += size; break;
    case KEY_UNUSED:
        c->unused_bytes += size;
        c->unused_ttl_ms = fmax(c->unused_ttl_ms, item->ttl_ms > 0 ? (double)item->ttl_ms : INFINITY);
        break;
    case KEY_NOT_SAMPLED: break;
    }
}

static bool add_memcached_item(void *census, const struct memcached_item *item)
{
    census_add(census, &(struct traffic_event){.op = TRAFFIC_SET,
                                               .key = item->key,
                                               .value = item->value,
                                               .size = item->key.len + item->value_len,
                                               .ttl_ms = UINT64_C(1000) * item->ttl_s});
    return census_pace(census, 1);
}

/* Hash tags can put most keys on one node, so each node gives keys in proportion to its size. */
static unsigned keys_to_draw(const struct record_probe *probe, const struct recording_facts *facts)
{
    const struct record_history *history = &record_probe_result(probe)->history;
    double share = facts->keys > 0 ? history->at[history->len - 1].keys / facts->keys : 1 / facts->nodes;

    return (unsigned)ceil(CENSUS_KEYS * fmin(share, 1));
}

static void sum_up(const struct census *c, struct recording_facts *facts)
{
    double packed = c->tried_bytes > 0 && c->bytes_read > 0 ? c->packed_bytes / c->tried_bytes : 0;

    facts->census_keys = c->keys;
    facts->census_packed = packed;
    facts->unused = c->unused_bytes / fmax(c->used_bytes + c->unused_bytes, 1);
    facts->unused_ttl = isfinite(c->unused_ttl_ms) ? ceil(c->unused_ttl_ms / 1000) : 0;
    if (facts->packed == 0) /* otherwise, a Corral has told it exactly */
        facts->held =
            facts->keys * (ITEM_HEADER_BYTES +
                           c->bytes / c->keys * (packed > 0 && 100 * packed <= SAMPLE_WORTH_IT ? packed : 1));
}

void record_census(const struct recorder *r, struct recording_facts *facts)
{
    struct census c = {.file = r->setup.file,
                       .packing = r->packs ? record_packing_new() : NULL,
                       .start_ms = clock_ticks_ms(),
                       .keys_to_learn = (unsigned)fmin(facts->keys / 3, SAMPLE_VALUES)};

    for (size_t i = 0; i < r->count; i++) {
        struct node *node = record_probe_node(r->streams[i].probe);
        unsigned keys = keys_to_draw(r->streams[i].probe, facts);
        char ignored[VALUE_MAX];

        if (r->setup.server == RECORD_MEMCACHED)
            (void)memcached_sample(*node, keys, add_memcached_item, &c, ignored);
        else if (!r->streams[i].is_replica) /* with origins, a read might load a key that has just expired */
            census_of_redis(&c, node, r->setup.server, facts->origins == 0, keys);
    }
    if (c.keys > 0)
        sum_up(&c, facts);
    record_packing_free(&c.packing);
}
