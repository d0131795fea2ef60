/* fuzz_feed.c - any bytes are cut into messages of a feed, and a will among them is refused or understood.
 * Writing and reading them again gives the same. */
#include "server/nodes/standby/feed_wire.h"
#include "tests/fuzz/target.h"

static bool is_same_holder(const struct holder *a, const struct holder *b)
{
    return node_id_equals(&a->id, &b->id) && a->boots == b->boots;
}

static bool is_same_bequest(const struct bequest *a, const struct bequest *b)
{
    return a->lineage.number == b->lineage.number && a->lineage.founder == b->lineage.founder &&
           a->lineage.gifts == b->lineage.gifts && is_same_holder(&a->source, &b->source) &&
           is_same_holder(&a->taker, &b->taker) && a->has_items == b->has_items &&
           a->is_second == b->is_second && a->strikes == b->strikes;
}

static void check_will(struct slice body)
{
    static struct will first, second;
    uint8_t *bytes = exact_copy(body.data, body.len);
    bool is_sound = will_take((struct slice){bytes, body.len}, &first), is_second = false;
    struct out out = {0};

    free(bytes);
    if (!is_sound)
        return;
    for (unsigned g = 0; g < GRANULES_MAX; g++)
        is_second |= first.granules[g].is_second;
    will_put(&out, &first, is_second, FEED_KNOWS_FLUSHES);
    HOLDS(out.len <= body.len && will_take((struct slice){out.data, out.len}, &second));
    HOLDS(first.strikes == second.strikes && first.host == second.host);
    HOLDS(memcmp(&first.flushes, &second.flushes, sizeof first.flushes) == 0);
    for (unsigned g = 0; g < GRANULES_MAX; g++) {
        if (first.granules[g].lineage.number != 0)
            HOLDS(is_same_bequest(&first.granules[g], &second.granules[g]));
        else
            HOLDS(second.granules[g].lineage.number == 0);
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
    HOLDS(!__builtin_add_overflow(m->time_ms, m->other_ms, &sum));
    out_free(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct slice rest = {in, len};
    const uint8_t *from = in;
    struct feed_message m;

    check_will(rest); /* a fuzzer would seldom find a longer body together with its length */
    for (; feed_cut(&rest, &m); from = rest.data) {
        HOLDS(m.body.data == from + FEED_HEAD && m.body.data + m.body.len == rest.data && rest.len < len);
        check_message(&m);
        if (m.kind == FEED_WILL)
            check_will(m.body);
    }
    HOLDS(rest.data == from && rest.data + rest.len == in + len);
    return 0;
}
