/* test_backup_cut.c - two cuts of a node agree only if no kept key has changed or moved between them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "server/command/run.h"
#include "server/core/command.h"
#include "server/journal/backup_cut.h"
#include "server/journal/core/journal.h"
#include "server/server.h"
#include "server/worker.h"

static const struct backup_cut sample = {.node = "host-6379-00ff",
                                         .flags = CUT_IN_CLUSTER,
                                         .unix_ms = 1000,
                                         .keys = 20,
                                         .process = 300,
                                         .losses = 4,
                                         .changes = 50,
                                         .away = 7,
                                         .guests = 6,
                                         .slots = {0x0f}};

static void expect_agreement(const struct backup_cut *cut, bool agrees)
{
    assert_int_equal(backup_cuts_agree(&sample, cut), agrees);
    assert_int_equal(backup_cuts_agree(cut, &sample), agrees);
}

static void test_cuts_differ_after_any_change_or_move(void **state)
{
    struct backup_cut cut = sample;
    uint64_t *const numbers[] = {&cut.changes, &cut.flags, &cut.away, &cut.guests};

    (void)state;
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        for (unsigned bit = 0; bit < 64; bit++, cut = sample) {
            *numbers[i] ^= UINT64_C(1) << bit;
            expect_agreement(&cut, false);
        }
    }
    for (unsigned slot = 0; slot < SLOTS; slot++, cut = sample) {
        cut.slots[slot / 8] ^= (uint8_t)(1 << slot % 8);
        expect_agreement(&cut, false);
    }
    cut.away++; /* one key has left, and another one has arrived */
    cut.guests++;
    expect_agreement(&cut, false);
}

static void test_cuts_agree_although_time_passes_and_keys_expire(void **state)
{
    struct backup_cut cut = sample;

    (void)state;
    cut.unix_ms++;
    cut.keys--;
    expect_agreement(&cut, true);
}

static void test_the_coverage_adds_up_the_cuts(void **state)
{
    const struct backup_cut other = {.flags = CUT_PULLS,
                                     .keys = 1,
                                     .process = 9000,
                                     .losses = 3,
                                     .guests = 1,
                                     .slots = {[0] = 0x10, [SLOTS / 8 - 1] = 0x80}};
    struct backup_coverage c = {0};

    (void)state;
    backup_coverage_add(&c, &sample);
    assert_int_not_equal(c.imbalance, 0);
    backup_coverage_add(&c, &other);
    assert_int_equal(c.imbalance, 0);
    assert_int_equal(c.parts, 2);
    assert_int_equal(c.flags, CUT_IN_CLUSTER | CUT_PULLS);
    assert_int_equal(c.keys, 21);
    assert_int_equal(c.history, 9307);
    assert_int_equal(c.losses, 4);
    assert_int_equal(c.slots, 6);
    assert_false(c.has_overlap);
    backup_coverage_add(&c, &(struct backup_cut){.slots = {0x21}});
    assert_int_equal(c.slots, 7);
    assert_true(c.has_overlap);
}

/* ---- the cuts of a server ---- */

static char dir[] = "/tmp/test_cut.XXXXXX";
static struct server *server;
static struct journal_reader *reader;

static void wake_nobody(void *arg)
{
    (void)arg;
}

static int open_server(void **state)
{
    struct options options;

    (void)state;
    assert_non_null(mkdtemp(dir));
    options_defaults(&options);
    options.port = options.memcache_port = 0;
    options.threads = 1;
    options.maxmemory = 64 << 20;
    free(options.unixsocket);
    assert_true(asprintf(&options.unixsocket, "%s/socket", dir) > 0);
    free(options.keep);
    options.keep = strdup("kept:*");
    assert_non_null(server = server_new(&options));
    worker_look_at_clock(server->workers[0]);
    assert_non_null(reader = journal_subscribe(server->journal, &(struct journal_wish){.wake = wake_nobody}));
    return 0;
}

static int close_server(void **state)
{
    (void)state;
    journal_unsubscribe(&reader);
    server_free(&server);
    return rmdir(dir);
}

static void run(const char *command, const char *key)
{
    struct session session = {.dialect = DIALECT_RESP, .resp = 2, .replies = REPLY_ON, .address = dir};
    struct slice argv[] = {slice_of(command), slice_of(key)};
    struct request rq = {.argv = argv, .argc = 2, .argv_max = 2};
    struct exec *x = &server->workers[0]->exec;
    struct out reply = {0};

    x->session = &session;
    x->out = &reply;
    x->first_key = (struct key){0};
    command_run(x, command_row(command_find(argv[0]), &rq), &rq);
    assert_int_not_equal(reply.data[0], '-');
    out_free(&reply);
    x->session = NULL;
    x->out = NULL;
}

/* Replaces the cut with a new one, and returns true if the two agree. */
static bool next_agrees(struct backup_cut *cut)
{
    struct backup_cut before = *cut;

    *cut = backup_cut_take(server, reader);
    return backup_cuts_agree(&before, cut);
}

static void test_a_cut_shows_writes_of_kept_keys_and_split_transactions(void **state)
{
    struct backup_cut cut;

    (void)state;
    run("INCR", "kept:1");
    cut = backup_cut_take(server, reader);
    run("GET", "kept:1");
    run("INCR", "page:1");
    assert_true(next_agrees(&cut));
    run("INCR", "kept:1");
    assert_false(next_agrees(&cut));
    assert_int_equal(cut.keys, 1);
    server->backups.splits_begun++;
    server->backups.splits_ended++;
    assert_false(next_agrees(&cut));
    assert_false(cut.flags & CUT_SPLITS);
    server->backups.splits_begun++;
    assert_false(next_agrees(&cut));
    assert_true(cut.flags & CUT_SPLITS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_cuts_differ_after_any_change_or_move),
        cmocka_unit_test(test_cuts_agree_although_time_passes_and_keys_expire),
        cmocka_unit_test(test_the_coverage_adds_up_the_cuts),
        cmocka_unit_test_setup_teardown(test_a_cut_shows_writes_of_kept_keys_and_split_transactions,
                                        open_server, close_server),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
