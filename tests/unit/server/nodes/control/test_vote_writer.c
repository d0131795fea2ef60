/* test_vote_writer.c - a task of the vote writer succeeds only after the syncs that make it durable. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>

/* The calls of the last task. F: a sync of the file, D: a sync of a directory, R: a rename. */
static char calls[16];
static int file_error, directory_error; /* of the syncs in the next task */

static int note_call(char letter, int error)
{
    assert_true(strlen(calls) + 1 < sizeof calls);
    calls[strlen(calls)] = letter;
    if (error != 0)
        errno = error;
    return error != 0 ? -1 : 0;
}

static int fake_sync(int fd)
{
    struct stat file;

    assert_int_equal(fstat(fd, &file), 0);
    if (S_ISDIR(file.st_mode))
        return note_call('D', directory_error);
    assert_true(file.st_size > 0);
    return note_call('F', file_error);
}

/* Refuses a read-only file, even if root runs the test. */
static int open_as_user(int directory, const char *name, int flags, ...)
{
    struct stat file;

    if (fstatat(directory, name, &file, 0) != 0 || (file.st_mode & S_IWUSR))
        return openat(directory, name, flags, 0644);
    errno = EACCES;
    return -1;
}

#define fsync         fake_sync
#define fdatasync     fake_sync
#define openat        open_as_user
#define renameat(...) (note_call('R', 0), renameat(__VA_ARGS__))
#include "server/nodes/control/vote_writer.c"

static const char votes[] = "states/node.votes";
static char dir[32];
static struct vote_writer *writer;

static void restart(uint64_t valid_from)
{
    vote_writer_free(&writer, 0);
    writer = vote_writer_new("states/node", GRANULES_MIN, -1, &(struct vote_file){.valid_from = valid_from});
    assert_non_null(writer);
}

static int open_all(void **state)
{
    (void)state;
    snprintf(dir, sizeof dir, "/tmp/test_votes.XXXXXX");
    assert_true(mkdtemp(dir) != NULL && chdir(dir) == 0 && mkdir("states", 0700) == 0);
    restart(0);
    return 0;
}

/* Fails if the writer has left another file behind. */
static int close_all(void **state)
{
    (void)state;
    vote_writer_free(&writer, 0);
    (void)unlink(votes);
    return rmdir("states") != 0 || chdir("/") != 0 || rmdir(dir) != 0;
}

static void expect_task(enum vote_task task, const char *expected_calls, int expected_error)
{
    int error;

    memset(calls, 0, sizeof calls);
    error = do_task(writer, task);
    file_error = directory_error = 0;
    assert_string_equal(calls, expected_calls);
    assert_int_equal(error, expected_error);
    if (error == 0)
        assert_int_equal(access(votes, F_OK) == 0, task == VOTES_WRITE);
}

static void test_each_new_name_is_synced_once(void **state)
{
    (void)state;
    expect_task(VOTES_WRITE, "FD", 0);
    expect_task(VOTES_WRITE, "F", 0);
    assert_int_equal(unlink(votes), 0);
    expect_task(VOTES_WRITE, "FD", 0);
    restart(0); /* the last process may have been killed before its sync */
    expect_task(VOTES_WRITE, "FD", 0);
}

static void test_a_failed_sync_is_repeated(void **state)
{
    (void)state;
    file_error = EIO;
    expect_task(VOTES_WRITE, "F", EIO);
    directory_error = EIO;
    expect_task(VOTES_WRITE, "FD", EIO);
    expect_task(VOTES_WRITE, "FD", 0);
    directory_error = EIO;
    expect_task(VOTES_REMOVE, "D", EIO);
    expect_task(VOTES_REMOVE, "D", 0);
}

static void test_a_file_system_may_be_unable_to_sync_directories(void **state)
{
    (void)state;
    directory_error = EINVAL;
    expect_task(VOTES_WRITE, "FD", 0);
}

static void test_a_read_only_file_is_replaced_by_a_synced_one(void **state)
{
    (void)state;
    expect_task(VOTES_WRITE, "FD", 0);
    assert_int_equal(chmod(votes, 0444), 0);
    expect_task(VOTES_WRITE, "FRFD", 0);
    assert_int_equal(chmod(votes, 0444), 0);
    file_error = EIO;
    expect_task(VOTES_WRITE, "F", EIO);
}

static void test_a_removal_is_synced_if_the_file_may_have_been_valid(void **state)
{
    (void)state;
    expect_task(VOTES_REMOVE, "", 0);
    for (unsigned i = 0; i < 2; i++) {
        expect_task(VOTES_WRITE, "FD", 0);
        expect_task(VOTES_REMOVE, "D", 0);
        expect_task(VOTES_REMOVE, "", 0);
    }
    expect_task(VOTES_WRITE, "FD", 0);
    restart(0);
    expect_task(VOTES_REMOVE, "D", 0);
    restart(1); /* only the state file still names the vote file */
    expect_task(VOTES_REMOVE, "D", 0);
}

static void test_both_directories_are_synced_if_a_copy_takes_the_path(void **state)
{
    (void)state;
    expect_task(VOTES_WRITE, "FD", 0);
    for (unsigned removes = 0; removes < 2; removes++) {
        assert_true(rename("states", "old") == 0 && mkdir("states", 0700) == 0);
        assert_int_equal(close(creat(votes, 0644)), 0);
        directory_error = EIO;
        expect_task(removes ? VOTES_REMOVE : VOTES_WRITE, "D", EIO);
        expect_task(removes ? VOTES_REMOVE : VOTES_WRITE, removes ? "DD" : "DFD", 0);
        assert_int_equal(rmdir("old"), 0);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_all, close_all)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_each_new_name_is_synced_once),
        TEST(test_a_failed_sync_is_repeated),
        TEST(test_a_file_system_may_be_unable_to_sync_directories),
        TEST(test_a_read_only_file_is_replaced_by_a_synced_one),
        TEST(test_a_removal_is_synced_if_the_file_may_have_been_valid),
        TEST(test_both_directories_are_synced_if_a_copy_takes_the_path),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
