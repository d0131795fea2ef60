/* test_journal.c - what readers of the journal get, and which replies have to wait. The tests use whole
 * servers without their threads. tests/system/journal.bats tests the records of the commands. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "server/command/databases.h"
#include "server/journal/core/journal.h"
#include "server/journal/core/record.h"
#include "server/journal/core/recording.h"
#include "server/journal/replay.h"
#include "server/server.h"
#include "server/store/eviction/keep_watch.h"
#include "server/worker.h"

enum { HOUR_MS = 3600 * 1000 };

static char dir[32];
static struct server *server, *other; /* `other` gets the frames */
static struct exec *x, *second;       /* of the two workers of `server` */
static struct journal_reader *reader;
static struct replay *replay;
static unsigned wakes;

static void set_option(char **option, const char *value)
{
    free(*option);
    *option = strdup(value);
}

static struct server *open_server(const char *name)
{
    struct options options;
    struct server *made;
    char path[64];

    options_defaults(&options);
    options.port = options.memcache_port = 0;
    options.threads = 2;
    options.maxmemory = 128 << 20;
    snprintf(path, sizeof path, "%s/%s", dir, name);
    set_option(&options.unixsocket, path); /* the server needs an address */
    set_option(&options.keep, "k:*");
    assert_non_null(made = server_new(&options));
    for (unsigned i = 0; i < made->workers_len; i++)
        made->workers[i]->exec.now = clock_items();
    return made;
}

static int open_all(void **state)
{
    (void)state;
    snprintf(dir, sizeof dir, "/tmp/test_journal.XXXXXX");
    assert_non_null(mkdtemp(dir));
    server = open_server("first");
    other = open_server("other");
    x = &server->workers[0]->exec;
    second = &server->workers[1]->exec;
    replay = replay_begin(&other->workers[0]->exec);
    wakes = 0;
    return 0;
}

static int close_all(void **state)
{
    (void)state;
    journal_unsubscribe(&reader);
    replay_end(&replay);
    store_check(server->store);
    store_check(other->store);
    server_free(&server);
    server_free(&other);
    return rmdir(dir);
}

/* ---- keys ---- */

static void begin(struct exec *by, const char *name, struct store_edit *edit)
{
    struct key key = store_key(by->store, slice_of(name));

    store_edit_begin(by->store, by->local, &key, by->now, edit);
}

static void put(const char *name, struct slice value, int64_t ttl_ms)
{
    struct store_value v = {.head = value, .expires.ms = ttl_ms != 0 ? x->now.ms + ttl_ms : 0};
    struct store_edit edit;

    begin(x, name, &edit);
    assert_int_equal(store_edit_put(&edit, &v), STORE_OK);
    store_edit_end(&edit);
}

static void set(const char *name, const char *value)
{
    put(name, slice_of(value), 0);
}

static void write_at(const char *name, size_t offset, const char *bytes)
{
    struct store_edit edit;

    begin(x, name, &edit);
    assert_int_equal(store_edit_write(&edit, offset, slice_of(bytes)), STORE_OK);
    store_edit_end(&edit);
}

static void erase(const char *name)
{
    struct store_edit edit;

    begin(x, name, &edit);
    store_edit_drop(&edit);
    store_edit_end(&edit);
}

/* Returns the beginning of the value at the other server, or "missing". */
static const char *copied(const char *name)
{
    static char text[16];
    struct store_edit edit;

    other->workers[0]->exec.now = clock_items();
    begin(&other->workers[0]->exec, name, &edit);
    struct slice value = edit.found ? store_edit_value(&edit) : slice_of("missing");
    snprintf(text, sizeof text, "%.*s", (int)(value.len < 15 ? value.len : 15), value.data);
    store_edit_end(&edit);
    return text;
}

static void peek(const char *name)
{
    struct key key = store_key(second->store, slice_of(name));
    struct store_peek found;

    (void)store_look(second->store, second->local, &key, second->now, true, &found);
}

/* Returns the group for which the reply to a read of this key has to wait. */
static uint64_t awaited_by_read(const char *name)
{
    peek(name);
    return store_local_met_kept(second->local) ? journal_take_seen(second) : 0;
}

static void keep(const char *words)
{
    set_option(&server->options.keep, words);
    assert_null(databases_keep(server));
}

/* ---- frames ---- */

static void count_wake(void *arg)
{
    ++*(unsigned *)arg;
}

static void turn_until_idle(void)
{
    server->workers[0]->steady.ms += HOUR_MS; /* ends the pause between two looks at the moves */
    while (journal_turn(server->workers[0]))
        ;
}

static void subscribe(bool walks, size_t backlog_max)
{
    const struct journal_wish wish = {
        .walks = walks, .backlog_max = backlog_max, .wake = count_wake, .arg = &wakes};

    assert_non_null(reader = journal_subscribe(server->journal, &wish));
    if (!walks)
        turn_until_idle();
}

/* Applies one frame at the other server. Returns false if there is none. */
static bool pass_one(void)
{
    struct journal_frame *frame = journal_take(reader);
    struct out bytes = {0};

    if (frame == NULL)
        return false;
    for (size_t i = 0; i < frame->parts_len; i++)
        out_append(&bytes, frame->parts[i].iov_base, frame->parts[i].iov_len);
    assert_int_equal(bytes.len, frame->bytes);
    assert_int_equal(replay_frame(replay, (struct slice){bytes.data, bytes.len}), REPLAY_OK);
    out_free(&bytes);
    journal_confirm(reader, &frame);
    return true;
}

static void pass_all(void)
{
    while (pass_one())
        turn_until_idle();
}

/* ---- tests ---- */

static void test_only_changes_of_kept_keys_are_recorded_and_only_for_readers(void **state)
{
    (void)state;
    set("k:early", "1");
    assert_int_equal(journal_last(server->journal), 0);
    subscribe(false, 0);
    set("cache", "1");
    set("kin", "1");
    erase("k:none");
    assert_int_equal(journal_last(server->journal), 0);
    set("k:a", "1");
    set("k:b", "2");
    assert_int_equal(wakes, 0);
    turn_until_idle();
    assert_int_equal(wakes, 1);
    pass_all();
    assert_string_equal(copied("k:b"), "2");
    journal_unsubscribe(&reader);
    turn_until_idle();
    set("k:a", "2");
    assert_int_equal(journal_last(server->journal), 2);
}

static void test_an_atomic_request_is_one_group_in_one_frame(void **state)
{
    static uint8_t large[JOURNAL_FRAME_BYTES * 3 / 4];

    (void)state;
    subscribe(false, 0);
    journal_begin_group(x);
    put("k:a", (struct slice){large, sizeof large}, 0);
    put("k:b", (struct slice){large, sizeof large}, 0);
    set("k:c", "last");
    assert_false(pass_one());
    journal_end_group(x);
    set("k:d", "next");
    assert_int_equal(journal_last(server->journal), 2);
    assert_true(pass_one());
    assert_string_equal(copied("k:c"), "last");
    assert_string_equal(copied("k:d"), "missing");
}

static void test_replies_wait_for_the_changes_that_they_show(void **state)
{
    (void)state;
    subscribe(false, 0);
    set("k:settled", "1");
    set("k:deleted", "1");
    assert_false(store_local_met_kept(x->local)); /* no reader is in sync */
    pass_all();
    journal_bind(reader, true);
    set("k:written", "1");
    erase("k:deleted");
    assert_int_equal(journal_take_seen(x), 4);
    assert_true(awaited_by_read("k:written") >= 3);
    assert_int_equal(awaited_by_read("k:deleted"), 4);
    assert_int_equal(awaited_by_read("cache") + awaited_by_read("kin"), 0);
    assert_int_equal(journal_committed(server->journal), 2);
    assert_true(journal_backlog(server->journal) > 0);
    pass_all();
    assert_int_equal(awaited_by_read("k:written") + awaited_by_read("k:deleted"), 0);
    assert_int_equal(journal_backlog(server->journal), 0);
    store_flush(server->store);
    journal_flushed(x, STORE_ALL_DATABASES);
    assert_int_equal(awaited_by_read("k:settled"), 5);
}

static void test_a_read_waits_for_a_change_whose_edit_has_not_ended(void **state)
{
    struct store_edit edit;

    (void)state;
    subscribe(false, 0);
    journal_bind(reader, true);
    begin(x, "k:a", &edit);
    assert_int_equal(store_edit_put(&edit, &(struct store_value){.head = slice_of("1")}), STORE_OK);
    peek("k:a");
    store_edit_end(&edit);
    assert_true(store_local_met_kept(second->local));
    assert_int_equal(journal_take_seen(second), 1);
}

static void test_new_rules_bring_and_remove_keys(void **state)
{
    (void)state;
    subscribe(false, 0);
    set("k:a", "old");
    set("s:moved", "1");
    set("s:written", "1");
    pass_all();
    journal_bind(reader, true);
    keep("s:*");
    write_at("s:written", 1, "2");
    assert_int_equal(journal_take_seen(x), 2); /* it does not wait until the key has been moved */
    turn_until_idle();
    (void)journal_take_seen(x);
    set("k:a", "new");
    assert_true(journal_take_seen(x) > 2); /* otherwise a crash could bring the old value back */
    pass_all();
    assert_string_equal(copied("k:a"), "missing");
    assert_string_equal(copied("s:moved"), "1");
    assert_string_equal(copied("s:written"), "12");
    assert_true(replay_report(replay).has_unkept);
    assert_false(store_has_moves(server->store));
}

static void test_a_walk_keeps_pace_with_its_reader_and_misses_no_change(void **state)
{
    enum { KEYS = 2000 };
    static uint8_t value[8000];
    char name[16];

    (void)state;
    memset(value, '-', sizeof value);
    for (int i = 0; i < KEYS; i++) {
        snprintf(name, sizeof name, "k:%d", i);
        put(name, (struct slice){value, sizeof value}, 0);
    }
    subscribe(true, 1 << 20);
    turn_until_idle();
    for (int i = 0; i < KEYS; i++) { /* the full sync has passed some of them */
        snprintf(name, sizeof name, "k:%d", i);
        i % 2 == 0 ? write_at(name, 0, "new") : erase(name);
    }
    while (pass_one())
        ;
    assert_true(replay_report(replay).walks);
    turn_until_idle();
    pass_all();
    assert_false(replay_report(replay).walks);
    assert_int_equal(replay_report(replay).mismatches, 0);
    for (int i = 0; i < KEYS; i++) {
        snprintf(name, sizeof name, "k:%d", i);
        assert_string_equal(copied(name), i % 2 == 0 ? "new------------" : "missing");
    }
}

static void test_a_pinned_value_is_written_as_it_was(void **state)
{
    static uint8_t large[2 * JOURNAL_FRAME_BYTES] = "old";

    (void)state;
    subscribe(false, 1000);
    journal_bind(reader, true);
    put("k:a", (struct slice){large, sizeof large}, 0);
    write_at("k:a", 0, "new");
    assert_true(pass_one());
    assert_string_equal(copied("k:a"), "old");
    assert_true(pass_one());
    assert_string_equal(copied("k:a"), "new");
}

static void test_a_slow_reader_fails_and_settles_nothing_more(void **state)
{
    (void)state;
    subscribe(false, 1000);
    journal_bind(reader, true);
    for (int i = 0; i < 200; i++)
        set("k:a", "0123456789");
    turn_until_idle();
    assert_int_equal(wakes, 1);
    assert_null(journal_take(reader));
    assert_non_null(journal_failure(reader));
    assert_int_equal(journal_committed(server->journal), 0);
    journal_bind(reader, false);
    assert_int_equal(journal_committed(server->journal), 200);
}

static void test_a_reader_for_which_no_write_waits_cannot_pin_values_without_limit(void **state)
{
    static uint8_t large[JOURNAL_FRAME_BYTES];

    (void)state;
    subscribe(true, 4 * sizeof large);
    turn_until_idle();
    for (int i = 0; i < 3; i++)
        put("k:a", (struct slice){large, sizeof large}, 0);
    assert_null(journal_failure(reader));
    for (int i = 0; i < 20; i++)
        put("k:a", (struct slice){large, sizeof large}, 0);
    assert_non_null(journal_failure(reader));
    assert_true(blob_bytes_total() < 2 * sizeof large);
}

static void test_one_value_at_a_time_may_be_longer_than_the_backlog(void **state)
{
    static uint8_t large[3 * JOURNAL_FRAME_BYTES] = "large";

    (void)state;
    subscribe(true, 2 * JOURNAL_FRAME_BYTES);
    turn_until_idle();
    for (int i = 0; i < 2; i++) {
        put("k:a", (struct slice){large, sizeof large}, 0);
        set("k:b", "small");
        pass_all();
    }
    assert_null(journal_failure(reader));
    assert_string_equal(copied("k:a"), "large");
    for (int i = 0; i < 2; i++)
        put("k:a", (struct slice){large, sizeof large}, 0);
    assert_non_null(journal_failure(reader));
}

static void test_keys_expire_as_they_did_at_the_writer(void **state)
{
    struct store_edit edit;

    (void)state;
    subscribe(false, 0);
    x->now.ms -= HOUR_MS;
    second->now = x->now;
    put("k:ends", slice_of("1"), 100);
    put("k:lock", slice_of("1"), 100);
    x->now.ms += 200;
    set("k:later", "1");
    pass_all();
    begin(second, "k:lock", &edit); /* this worker's clock is behind */
    assert_int_equal(store_edit_expire(&edit, (instant){x->now.ms + 2 * HOUR_MS}), STORE_OK);
    store_edit_end(&edit);
    pass_all();
    assert_string_equal(copied("k:ends"), "missing");
    assert_string_equal(copied("k:lock"), "1");
}

static void test_a_planned_flush_is_not_forgotten(void **state)
{
    (void)state;
    server_flush_at(x, after(clock_items(), (span){HOUR_MS}));
    subscribe(true, 0);
    turn_until_idle();
    pass_all();
    replay_end(&replay);
    assert_in_range(other->flush_at_ms, server->flush_at_ms - 1000, server->flush_at_ms + 1000);
}

static void test_wrong_frames_are_refused(void **state)
{
    static const uint8_t unknown[] = {RECORD_END + 1}, cut[] = {RECORD_DROP, 0, 5, 'k'},
                         far[] = {RECORD_DROP, 99, 1, 'k'}, lacking[] = {RECORD_HEAD, 0, 2, 'k', ':', 0};

    (void)state;
    assert_int_equal(replay_frame(replay, (struct slice){unknown, sizeof unknown}), REPLAY_UNKNOWN);
    assert_int_equal(replay_frame(replay, (struct slice){cut, sizeof cut}), REPLAY_DAMAGED);
    assert_int_equal(replay_frame(replay, (struct slice){far, sizeof far}), REPLAY_NO_DATABASE);
    assert_int_equal(replay_frame(replay, (struct slice){lacking, sizeof lacking}), REPLAY_OK);
    assert_int_equal(replay_report(replay).mismatches, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_all, close_all)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_only_changes_of_kept_keys_are_recorded_and_only_for_readers),
        TEST(test_an_atomic_request_is_one_group_in_one_frame),
        TEST(test_replies_wait_for_the_changes_that_they_show),
        TEST(test_a_read_waits_for_a_change_whose_edit_has_not_ended),
        TEST(test_new_rules_bring_and_remove_keys),
        TEST(test_a_walk_keeps_pace_with_its_reader_and_misses_no_change),
        TEST(test_a_pinned_value_is_written_as_it_was),
        TEST(test_a_slow_reader_fails_and_settles_nothing_more),
        TEST(test_a_reader_for_which_no_write_waits_cannot_pin_values_without_limit),
        TEST(test_one_value_at_a_time_may_be_longer_than_the_backlog),
        TEST(test_keys_expire_as_they_did_at_the_writer),
        TEST(test_a_planned_flush_is_not_forgotten),
        TEST(test_wrong_frames_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
