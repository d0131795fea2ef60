/* test_state_file.c - what a node remembers after a restart, and damaged state files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/nodes/control/state_file.h"

static char folder[] = "/tmp/test_state_file.XXXXXX";
static char path[64], beside[64], spare[64];

static int set_up(void **state)
{
    (void)state;
    if (mkdtemp(folder) == NULL)
        return -1;
    snprintf(path, sizeof path, "%s/state", folder);
    snprintf(beside, sizeof beside, "%s/state.new", folder);
    snprintf(spare, sizeof spare, "%s/state.spare", folder);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    unlink(path);
    unlink(spare);
    return rmdir(folder);
}

static struct state some(void)
{
    struct state s = {
        .boots = 1795291383, .peer_count = 2, .seeds = {"cache-0:7946", "10.0.0.1:7946"}, .seed_count = 2};

    for (unsigned i = 0; i < NODE_ID_BYTES; i++)
        s.id.bytes[i] = (uint8_t)(i * 13);
    assert_true(address_parse("10.0.0.1:7946", &s.peers[0]));
    assert_true(address_parse("[fd00::1]:7947", &s.peers[1]));
    return s;
}

static void expect_same(const struct state *a, const struct state *b)
{
    assert_true(node_id_equals(&a->id, &b->id));
    assert_int_equal(a->boots, b->boots);
    assert_int_equal(a->peer_count, b->peer_count);
    for (size_t i = 0; i < a->peer_count; i++)
        assert_true(address_equals(&a->peers[i], &b->peers[i]));
    assert_int_equal(a->seed_count, b->seed_count);
    for (size_t i = 0; i < a->seed_count; i++)
        assert_string_equal(a->seeds[i], b->seeds[i]);
}

static void the_state_is_read_as_written(void **state)
{
    struct state before = some(), after;
    char err[160];

    (void)state;
    unlink(path);
    assert_int_equal(state_read(path, &after, err, sizeof err), STATE_NONE);
    assert_true(state_write(path, &before, err, sizeof err));
    assert_int_equal(access(beside, F_OK), -1);
    assert_int_equal(state_read(path, &after, err, sizeof err), STATE_READ);
    expect_same(&before, &after);
    before.peer_count = STATE_PEERS_MAX;
    for (size_t i = 0; i < STATE_PEERS_MAX; i++)
        before.peers[i] = before.peers[i % 2];
    assert_true(state_write(path, &before, err, sizeof err)); /* replaces the first file */
    assert_int_equal(state_read(path, &after, err, sizeof err), STATE_READ);
    expect_same(&before, &after);
}

static struct voters_record joint(void)
{
    struct voters_record r = {.number = 7, .count = 3};

    for (unsigned i = 0; i < r.count; i++) {
        r.voter[i].id.bytes[3] = (uint8_t)(i + 1);
        r.voter[i].sets = (uint8_t)(1 + i);
    }
    assert_true(address_parse("[fd00::1]:7947", &r.voter[0].at));
    return r;
}

static void a_voter_remembers_what_it_has_promised(void **state)
{
    struct state before = some(), after;
    char err[160];

    (void)state;
    before.voters = (struct voters_memory){.list = 5, .choice = {.promised = {3, UINT64_MAX}}};
    assert_true(state_write(path, &before, err, sizeof err));
    assert_int_equal(state_read(path, &after, err, sizeof err), STATE_READ);
    assert_memory_equal(&after.voters, &before.voters, sizeof after.voters);
    before.voters.record = joint();
    before.voters.seeds.list = before.voters.history = UINT64_MAX;
    before.voters.seeds.voter[VOTER_SET_MAX - 1] = before.voters.record.voter[1].id;
    before.voters.choice.accepted = before.voters.choice.promised;
    before.voters.choice.next = voters_final(&before.voters.record);
    assert_true(state_write(path, &before, err, sizeof err));
    assert_int_equal(state_read(path, &after, err, sizeof err), STATE_READ);
    assert_memory_equal(&after.voters, &before.voters, sizeof after.voters);
    before.seed_count = 0; /* only the first voters are named by seeds */
    expect_same(&before, &after);
}

static void expect_wrong(const char *text, const char *why)
{
    FILE *file = fopen(path, "w");
    struct state s;
    char err[160] = "";

    assert_non_null(file);
    fputs(text, file);
    fclose(file);
    assert_int_equal(state_read(path, &s, err, sizeof err), STATE_WRONG);
    if (strstr(err, why) == NULL)
        fail_msg("'%s' is not in '%s'", why, err);
}

#define ID "id 00112233445566778899aabbccddeeff00112233\n"

static void a_damaged_file_is_an_error(void **state)
{
    (void)state;
    expect_wrong("", "no id");
    expect_wrong(ID, "no boots");
    expect_wrong(ID "boots 1\nseed-voter 7 5 00112233445566778899aabbccddeeff00112233\n", "line 3");
    expect_wrong("boots 1\n", "no id");
    expect_wrong(ID "boots 1", "line 2 has no end");
    expect_wrong(ID "boots -1\n", "line 2");
    expect_wrong(ID "boots 99999999999999999999999\n", "line 2");
    expect_wrong("id 00\n", "line 1");
    expect_wrong("id 0102030405060708090a0b0c0d0e0f1011121314\nboots 1\nrecord 3 4\nvoter now 00 -\n",
                 "line 4");
    expect_wrong("id 0102030405060708090a0b0c0d0e0f1011121314\nboots 1\nrecord 3 4\n", "voters");
    expect_wrong(ID "boots 1\npeer somewhere\n", "line 3");
    expect_wrong("\x7f"
                 "ELF",
                 "line 1");
    expect_wrong("boots\n", "line 1");
}

static void a_full_disk_does_not_damage_the_file(void **state)
{
    struct state before = some(), after;
    char err[160] = "";

    (void)state;
    assert_true(state_write(path, &before, err, sizeof err));
    assert_int_equal(mkdir(beside, 0755), 0); /* a folder with the name of the new file prevents writing it */
    before.boots++;
    assert_false(state_write(path, &before, err, sizeof err));
    assert_string_not_equal(err, "");
    assert_int_equal(rmdir(beside), 0);
    assert_int_equal(state_read(path, &after, err, sizeof err), STATE_READ);
    assert_int_equal(after.boots, before.boots - 1);
    assert_false(state_write("/dev/full/x", &before, err, sizeof err));
}

static void the_latest_state_is_written(void **state)
{
    struct state_writer *w = state_writer_new(path, -1);
    struct state s = some(), after;
    char err[160];

    (void)state;
    assert_non_null(w);
    for (s.boots = 1; s.boots < 50; s.boots++)
        state_writer_give(w, &s);
    state_writer_free(&w, INT64_MAX);
    assert_null(w);
    assert_int_equal(state_read(path, &after, err, sizeof err), STATE_READ);
    assert_int_equal(after.boots, 49);
}

/* Writes the next state, and checks which one the file has afterwards. */
static void expect_written(struct state_writer *w, int done, struct state *s, enum cluster_disk disk,
                           uint64_t save)
{
    struct state after;
    eventfd_t attempts;
    char err[160];

    s->boots = ++s->save;
    state_writer_give(w, s);
    assert_int_equal(eventfd_read(done, &attempts), 0);
    assert_int_equal(state_writer_report(w).disk, disk);
    assert_int_equal(state_writer_report(w).save, save);
    assert_int_equal(state_read(path, &after, err, sizeof err), STATE_READ);
    assert_int_equal(after.boots, save);
}

static void the_spare_file_is_used_while_the_disk_is_full(void **state)
{
    int done = eventfd(0, 0);
    struct state_writer *w = state_writer_new(path, done);
    struct state s = some();

    (void)state;
    expect_written(w, done, &s, CLUSTER_DISK_WORKS, 1);
    assert_int_equal(mkdir(beside, 0755), 0);
    expect_written(w, done, &s, CLUSTER_DISK_IS_FULL, 2);
    s.peer_count = 0; /* nothing of the longer text may remain */
    expect_written(w, done, &s, CLUSTER_DISK_IS_FULL, 3);
    assert_int_equal(unlink(spare), 0);
    expect_written(w, done, &s, CLUSTER_DISK_FAILS, 3);
    assert_int_equal(rmdir(beside), 0);
    expect_written(w, done, &s, CLUSTER_DISK_WORKS, 5);
    state_writer_free(&w, INT64_MAX);
    close(done);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_state_is_read_as_written),
        cmocka_unit_test(a_voter_remembers_what_it_has_promised),
        cmocka_unit_test(a_damaged_file_is_an_error),
        cmocka_unit_test(a_full_disk_does_not_damage_the_file),
        cmocka_unit_test(the_latest_state_is_written),
        cmocka_unit_test(the_spare_file_is_used_while_the_disk_is_full),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}
