/* test_feed_wire.c - the bytes of manifests and of the messages of a feed, which nodes of other versions
 * read. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "server/nodes/standby/feed_wire.h"

enum { MANIFEST_HEAD = 13, MANIFEST_ENTRY = 79, LAST = GRANULES_MAX - 1 };

static struct manifest sent, got;
static struct out out;

static int clear(void **state)
{
    (void)state;
    out_free(&out);
    memset(&sent, 0, sizeof sent);
    memset(&got, 0xff, sizeof got);
    return 0;
}

static bool takes(size_t len)
{
    return manifest_take((struct slice){out.data, len}, &got);
}

static void a_manifest_arrives_with_all_its_fields(void **state)
{
    const struct manifest_entry *b = &got.granules[LAST];

    (void)state;
    sent.fence_count = 3;
    sent.host = UINT64_MAX - 1;
    sent.granules[0].data_epoch.number = 1;
    sent.granules[1].has_items = true; /* without a data epoch, it is left out */
    sent.granules[LAST] = (struct manifest_entry){.data_epoch = {UINT64_C(1) << 40, UINT64_MAX, 70000},
                                                  .source = {{{5, 6}}, 7},
                                                  .recipient = {{{8, 9}}, 10},
                                                  .items_id = 11,
                                                  .has_items = true};
    manifest_put(&out, &sent, true, FEED_KNOWS_FLUSHES);
    assert_int_equal(out.len, MANIFEST_HEAD + 2 * MANIFEST_ENTRY);
    assert_memory_equal(out.data, "\3\0\0\0\376\377\377\377\377\377\377\377\1\0\0\1", MANIFEST_HEAD + 3);
    assert_true(takes(out.len));
    assert_true(got.fence_count == 3 && got.host == sent.host);
    assert_true(b->data_epoch.number == UINT64_C(1) << 40 && b->data_epoch.founder == UINT64_MAX &&
                b->data_epoch.transfers == 70000);
    assert_true(process_equals(&b->source, &sent.granules[LAST].source));
    assert_true(process_equals(&b->recipient, &sent.granules[LAST].recipient));
    assert_true(b->has_items && b->is_second && b->fence_count == 3 && b->items_id == 0);
    assert_true(got.granules[0].data_epoch.number == 1 && !got.granules[0].has_items);
    assert_true(got.granules[1].data_epoch.number == 0 && !got.granules[1].has_items);
}

static void only_a_standby_that_knows_them_gets_a_host_for_scripts(void **state)
{
    (void)state;
    sent.script_host = UINT64_MAX - 3;
    sent.granules[5].data_epoch.number = 1;
    manifest_put(&out, &sent, false, FEED_KNOWS_SCRIPT_HOSTS);
    assert_false(takes(MANIFEST_HEAD + 2));
    assert_true(takes(out.len));
    assert_true(got.script_host == sent.script_host && got.granules[5].data_epoch.number == 1);

    out_free(&out);
    manifest_put(&out, &sent, false, FEED_KNOWS_FLUSHES);
    assert_int_equal(out.len, MANIFEST_HEAD + MANIFEST_ENTRY); /* the format of 0.4.0 */
    assert_true(takes(out.len));
    assert_int_equal(got.script_host, 0);
}

static void a_manifest_that_is_cut_is_refused(void **state)
{
    (void)state;
    sent.granules[5].data_epoch.number = 1;
    manifest_put(&out, &sent, false, FEED_KNOWS_FLUSHES);
    for (size_t len = 0; len <= out.len; len++)
        assert_int_equal(takes(len), len == MANIFEST_HEAD || len == out.len);
    assert_false(got.granules[5].is_second);
}

static void a_manifest_with_numbers_that_are_too_large_is_refused(void **state)
{
    static const size_t highest_bytes[] = {1, 9, 21}; /* of the granule, the number and the transfers */

    (void)state;
    sent.granules[5].data_epoch.number = 1;
    manifest_put(&out, &sent, false, FEED_KNOWS_FLUSHES);
    for (size_t i = 0; i < sizeof highest_bytes / sizeof *highest_bytes; i++) {
        out.data[MANIFEST_HEAD + highest_bytes[i]] = 0x7f;
        assert_false(takes(out.len));
        out.data[MANIFEST_HEAD + highest_bytes[i]] = 0;
        assert_true(takes(out.len));
    }
}

static void a_standby_gets_the_flushes(void **state)
{
    (void)state;
    sent.granules[5] = sent.granules[LAST] =
        (struct manifest_entry){.data_epoch.number = 1, .source = {{{5, 6}}, 7}};
    flushes_add(&sent.flushes, 0, LAST);
    flushes_add(&sent.flushes, 200, LAST);
    manifest_put(&out, &sent, false, FEED_KNOWS_FLUSHES);
    assert_false(takes(out.len - 1));
    assert_true(takes(out.len));
    assert_memory_equal(&got.flushes, &sent.flushes, sizeof got.flushes);
    assert_int_equal(got.granules[LAST].source.boots, 7);
}

static void put_message(struct out *to, uint64_t number, struct slice body)
{
    feed_put_head(to, &(struct feed_message){FEED_RECORDS, number, 1700000000000, -5, body});
    out_append(to, body.data, body.len);
}

static void only_whole_messages_are_cut(void **state)
{
    struct feed_message m;
    struct slice bytes;

    (void)state;
    put_message(&out, 7, slice_of("body"));
    for (size_t len = 0; len < out.len; len++) {
        bytes = (struct slice){out.data, len};
        assert_false(feed_cut(&bytes, &m));
        assert_true(bytes.data == out.data && bytes.len == len);
    }
    put_message(&out, 8, slice_of(""));
    bytes = (struct slice){out.data, out.len};
    assert_true(feed_cut(&bytes, &m));
    assert_true(m.kind == FEED_RECORDS && m.number == 7 && m.time_ms == 1700000000000 && m.other_ms == -5);
    assert_true(slice_is(m.body, "body"));
    assert_true(feed_cut(&bytes, &m) && m.number == 8 && m.body.len == 0 && bytes.len == 0);

    memset(out.data, 0xff, 8); /* this length would overflow together with the head */
    bytes = (struct slice){out.data, out.len};
    assert_false(feed_cut(&bytes, &m));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_manifest_arrives_with_all_its_fields, clear),
        cmocka_unit_test_teardown(only_a_standby_that_knows_them_gets_a_host_for_scripts, clear),
        cmocka_unit_test_teardown(a_manifest_that_is_cut_is_refused, clear),
        cmocka_unit_test_teardown(a_manifest_with_numbers_that_are_too_large_is_refused, clear),
        cmocka_unit_test_teardown(a_standby_gets_the_flushes, clear),
        cmocka_unit_test_teardown(only_whole_messages_are_cut, clear),
    };

    return cmocka_run_group_tests(tests, clear, NULL);
}
