/* fuzz_feed.c - any bytes are cut into messages of a feed, and a manifest among them is refused or
 * understood. Writing and reading them again gives the same. */
#include <stdckdint.h>

#include "server/nodes/standby/feed_wire.h"
#include "tests/fuzz/target.h"

static bool is_same_process(const struct node_process *a, const struct node_process *b)
{
    return node_id_equals(&a->id, &b->id) && a->boots == b->boots;
}

static bool is_same_manifest_entry(const struct manifest_entry *a, const struct manifest_entry *b)
{
    return a->data_epoch.number == b->data_epoch.number && a->data_epoch.founder == b->data_epoch.founder &&
           a->data_epoch.transfers == b->data_epoch.transfers && is_same_process(&a->source, &b->source) &&
           is_same_process(&a->recipient, &b->recipient) && a->has_items == b->has_items &&
           a->is_second == b->is_second && a->fence_count == b->fence_count;
}

static void check_manifest(struct slice body)
{
    static struct manifest first, second;
    uint8_t *bytes = exact_copy(body.data, body.len);
    bool is_valid = manifest_take((struct slice){bytes, body.len}, &first), is_second = false;
    struct out out = {0};

    free(bytes);
    if (!is_valid)
        return;
    for (unsigned g = 0; g < GRANULES_MAX; g++)
        is_second |= first.granules[g].is_second;
    manifest_put(&out, &first, is_second, FEED_KNOWS_FLUSHES);
    HOLDS(out.len <= body.len && manifest_take((struct slice){out.data, out.len}, &second));
    HOLDS(first.fence_count == second.fence_count && first.host == second.host);
    HOLDS(memcmp(&first.flushes, &second.flushes, sizeof first.flushes) == 0);
    for (unsigned g = 0; g < GRANULES_MAX; g++) {
        if (first.granules[g].data_epoch.number != 0)
            HOLDS(is_same_manifest_entry(&first.granules[g], &second.granules[g]));
        else
            HOLDS(second.granules[g].data_epoch.number == 0);
    }
    out_free(&out);
}

static void check_message(const struct feed_message *m)
{
    struct feed_message again;
    struct out out = {0};
    struct slice bytes;
    int64_t sum;

    feed_put_head(&out, m);
    out_append(&out, m->body.data, m->body.len);
    bytes = (struct slice){out.data, out.len};
    HOLDS(feed_cut(&bytes, &again) && bytes.len == 0);
    HOLDS(again.kind == m->kind && again.number == m->number && again.body.len == m->body.len);
    HOLDS(again.time_ms == m->time_ms && again.other_ms == m->other_ms);
    HOLDS(!ckd_add(&sum, m->time_ms, m->other_ms));
    out_free(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct slice rest = {in, len};
    const uint8_t *from = in;
    struct feed_message m;

    check_manifest(rest); /* a fuzzer would seldom find a longer body together with its length */
    for (; feed_cut(&rest, &m); from = rest.data) {
        HOLDS(m.body.data == from + FEED_HEAD && m.body.data + m.body.len == rest.data && rest.len < len);
        check_message(&m);
        if (m.kind == FEED_MANIFEST)
            check_manifest(m.body);
    }
    HOLDS(rest.data == from && rest.data + rest.len == in + len);
    return 0;
}
