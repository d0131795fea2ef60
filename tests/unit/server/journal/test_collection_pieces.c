/* test_collection_pieces.c - a reader that gets collections in pieces, while commands change them, has the
 * same collections at the end of its walk. The server has no threads, so the seed decides what happens
 * between two pieces. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "server/collection/collection.h"
#include "server/command/run.h"
#include "server/core/command.h"
#include "server/journal/core/journal.h"
#include "server/journal/core/recording.h"
#include "server/journal/digest.h"
#include "server/journal/replay.h"
#include "server/server.h"
#include "server/worker.h"
#include "tests/unit/support/long.h"

enum { WORDS_MAX = 20, JOB_BYTES = 820 /* four of these leave a fifth of a chunk empty */ };

static char dir[32];
static struct server *server;
static struct exec *x;
static struct session session;
static struct out replies;
static struct journal_reader *reader;
static struct replay *copy;
static uint64_t rng;

static int open_all(void **state)
{
    struct options options;
    char path[64];

    (void)state;
    snprintf(dir, sizeof dir, "/tmp/test_pieces.XXXXXX");
    assert_non_null(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/socket", dir);
    options_defaults(&options);
    options.port = options.memcache_port = 0;
    options.threads = 1;
    options.maxmemory = 128 << 20;
    options.self_check = true; /* short collections get pieces, too, if the length of their key is even */
    free(options.unixsocket);
    options.unixsocket = strdup(path);
    free(options.keep);
    options.keep = strdup("k:*");
    assert_non_null(server = server_new(&options));
    session = (struct session){.dialect = DIALECT_RESP, .resp = 2, .replies = REPLY_ON, .address = dir};
    x = &server->workers[0]->exec;
    x->session = &session;
    x->out = &replies;
    worker_look_at_clock(server->workers[0]);
    return 0;
}

static void end_reading(void)
{
    journal_unsubscribe(&reader);
    replay_end(&copy);
}

static int close_all(void **state)
{
    (void)state;
    end_reading();
    out_free(&replies);
    store_check(server->store);
    server_free(&server);
    return rmdir(dir);
}

/* ---- commands ---- */

static unsigned roll(unsigned n)
{
    rng = rng * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (unsigned)(rng >> 33) % n;
}

/* Runs a request. `#` becomes a number below `range`, `@` a text of any length, and `_` an empty word. */
static void run_one(char *line, unsigned range)
{
    static char words[WORDS_MAX][JOB_BYTES + 1];
    struct slice argv[WORDS_MAX];
    struct request rq = {.argv = argv, .argv_max = WORDS_MAX};

    for (char *word; (word = strsep(&line, " ")) != NULL; rq.argc++) {
        char *to = words[rq.argc];

        for (; *word != '\0' && *word != '_'; word++) {
            if (*word == '#')
                to += sprintf(to, "%u", roll(range));
            else if (*word == '@')
                to += sprintf(to, "%0*u", (int)roll(60), roll(1000));
            else
                *to++ = *word;
        }
        argv[rq.argc] = (struct slice){(const uint8_t *)words[rq.argc], (size_t)(to - words[rq.argc])};
    }
    out_clear(&replies, 4096);
    x->first_key = (struct key){0};
    x->db = server_db(server, 0);
    assert_non_null(command_find(argv[0]));
    session.last_command = command_find(argv[0])->name;
    command_run(x, command_row(command_find(argv[0]), &rq), &rq);
    assert_null(memmem(replies.data, replies.len, "syntax", 6));
    assert_null(memmem(replies.data, replies.len, "wrong number", 12));
}

/* Requests are separated by semicolons. */
static void __attribute__((format(printf, 2, 3))) run(unsigned range, const char *format, ...)
{
    char text[2 * JOB_BYTES], *rest = text;
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    while (rest != NULL)
        run_one(strsep(&rest, ";"), range);
}

/* ---- the copy ---- */

static void wake_nobody(void *arg)
{
    (void)arg;
}

static void begin_reading(bool slows_writes)
{
    const struct journal_wish wish = {.walks = true, .slows_writes = slows_writes, .wake = wake_nobody};

    assert_non_null(copy = replay_begin_apart(64 << 20, true));
    assert_non_null(reader = journal_subscribe(server->journal, &wish));
}

/* Lets the walk go on until it has to wait for the reader, and applies up to so many frames. Returns true if
 * one of them has ended the walk. */
static bool pass_frames(unsigned most)
{
    struct journal_frame *frame;
    bool has_ended = false;

    while (journal_turn(server->workers[0]))
        ;
    for (; most > 0 && (frame = journal_take(reader)) != NULL; most--) {
        struct out bytes = {0};

        for (size_t i = 0; i < frame->parts_len; i++)
            out_append(&bytes, frame->parts[i].iov_base, frame->parts[i].iov_len);
        assert_int_equal(replay_frame(copy, (struct slice){bytes.data, bytes.len}), REPLAY_OK);
        out_free(&bytes);
        has_ended |= frame->ends_walk;
        journal_confirm(reader, &frame);
    }
    assert_null(journal_failure(reader));
    return has_ended;
}

struct look {
    uint64_t digest;
    const struct blob *blob;
    size_t bytes;
    uint32_t count; /* of a collection */
};

static struct look look_at(struct exec *at, const char *name)
{
    struct key key = store_key_in(at->store, at->db, slice_of(name));
    struct look look = {0};
    struct store_edit e;

    store_edit_begin(at->store, at->local, &key, x->now, &e);
    if (e.found)
        look = (struct look){digest_of_item(&e, x->now), e.blob, e.stored.len,
                             state_is_collection(e.state) ? collection_count(e.stored.data) : 0};
    store_edit_end(&e);
    return look;
}

static bool is_copied(const char *name)
{
    struct look there = look_at(replay_exec(copy, 0), name);

    x->db = server_db(server, 0);
    return there.digest == look_at(x, name).digest && replay_report(copy).mismatches == 0;
}

/* ---- random changes ---- */

struct kind {
    const char *fill;        /* gets a rising number */
    const char *then;        /* once, afterwards */
    const char *changes[24]; /* they get the same */
};

static const char *const rare_changes[] = {
    "DEL k:aa",         "RENAME k:aa k:bb", "RENAME k:bb k:aa",     "COPY k:aa k:bb REPLACE", "SET k:aa text",
    "EXPIRE k:aa 9999", "PERSIST k:aa",     "TAG k:aa red",         "INVALIDATE TAG red",     "FLUSHDB",
    "SWAPDB 0 1",       "SET k:other @",    "DEL k:aa;RPUSH k:aa x"};

static void change(const struct kind *kind, unsigned range, unsigned *number)
{
    bool is_atomic = roll(4) == 0;
    unsigned count = 0;

    while (kind->changes[count] != NULL)
        count++;
    if (is_atomic) /* like a script */
        journal_begin_group(x);
    for (unsigned n = roll(12); n > 0; n--) {
        const char *format = kind->changes[roll(count)];

        if (roll(150) == 0 && !is_atomic)
            format = rare_changes[roll(sizeof rare_changes / sizeof *rare_changes)];
        ++*number;
        run(range, format, *number, *number);
        if (is_atomic && roll(20) == 0) /* the group gets a pinned value */
            run(range, "DEL k:long;SETRANGE k:long 200000 @");
    }
    if (is_atomic)
        journal_end_group(x);
}

static void play(const struct kind *kind)
{
    unsigned pauses = 0, seeds = rounds(100);

    for (uint64_t seed = 1; seed <= seeds; seed++) {
        unsigned number = 0, range;

        rng = seed;
        range = 80 + roll(200);
        run(1, "FLUSHALL");
        while (++number < range)
            run(range, kind->fill, number, number);
        run(range, "%s", kind->then);
        begin_reading(true);
        for (; !pass_frames(UINT32_MAX); pauses++)
            change(kind, range, &number);
        change(kind, range, &number);
        (void)pass_frames(UINT32_MAX);
        if (!is_copied("k:aa") || !is_copied("k:bb") || !is_copied("k:long") ||
            journal_backlog(server->journal) != 0)
            fail_msg("the copy differs with the seed %llu", (unsigned long long)seed);
        end_reading();
    }
    assert_true(pauses > 2 * seeds);
}

static void test_lists(void **state)
{
    (void)state;
    play(&(struct kind){"RPUSH k:aa %u@",
                        "LPUSH k:aa 0",
                        {"RPUSH k:aa %u@ 7", "LPUSH k:aa %u@ 7", "LPOP k:aa", "RPOP k:aa", "LPOP k:aa 9",
                         "RPOP k:aa 9", "LSET k:aa # @", "LSET k:aa # 7", "LINSERT k:aa BEFORE 7 %u",
                         "LINSERT k:aa AFTER 7 @", "LREM k:aa 2 7", "LREM k:aa -2 7", "LTRIM k:aa 3 -4",
                         "LMOVE k:aa k:aa LEFT RIGHT", "LMOVE k:aa k:aa RIGHT LEFT",
                         "LMOVE k:aa k:bb LEFT LEFT"}});
    play(&(struct kind){"RPUSH k:aa %u@",
                        "LPUSH k:aa 0",
                        {"RPUSH k:aa %u@ @ @ @ @ @ @ @ @ @ @", "RPUSH k:aa @", "LPOP k:aa", "LPOP k:aa 40"}});
}

/* Most hashes and sets get enough members for an index, because dense ones are recorded as a whole. */
static void test_hashes(void **state)
{
    (void)state;
    play(&(struct kind){"HSET k:aa %u @ # @ a@ 1 b@ 2 c@ 3 d@ 4 e@ 5 f@ 6",
                        "HSET k:aa 0 real",
                        {"HSET k:aa # @", "HSET k:aa new%u @", "HDEL k:aa # # # # #", "HINCRBY k:aa n# 1",
                         "HDEL k:aa 0", "HSET k:aa 0 @"}});
    play(&(struct kind){"HSET k:aa %u @ # @ a@ 1 b@ 2 c@ 3 d@ 4 e@ 5 f@ 6",
                        "HEXPIRE k:aa 5000 FIELDS 8 0 # # # # # # #",
                        {"HSET k:aa # @", "HDEL k:aa # # #", "HEXPIRE k:aa 9# FIELDS 3 # # 0",
                         "HPERSIST k:aa FIELDS 3 # # #", "HEXPIRE k:aa 0 FIELDS 1 #"}});
}

static void test_sets(void **state)
{
    (void)state;
    play(&(struct kind){"SADD k:aa %u 1%u000 @ a@ b@ c@ d@ e@",
                        "SADD k:aa #",
                        {"SADD k:aa # @", "SREM k:aa # # #", "SPOP k:aa", "SPOP k:aa #", "SADD k:aa 0",
                         "SREM k:aa 0", "SMOVE k:aa k:bb #", "SADD k:aa @ @ @ @ @ @ @ @ @ @ @ @"}});
}

static void test_sorted_sets(void **state)
{
    (void)state;
    play(&(struct kind){"ZADD k:aa # %u # @",
                        "ZADD k:aa 5 #",
                        {"ZADD k:aa # # # @", "ZREM k:aa # # #", "ZPOPMIN k:aa 9", "ZPOPMAX k:aa",
                         "ZINCRBY k:aa 1.5 0", "ZREMRANGEBYRANK k:aa 3 20", "ZREMRANGEBYSCORE k:aa # #"}});
}

static void test_streams(void **state)
{
    static const char groups[] =
        "XGROUP CREATE k:aa a 0;XGROUP CREATE k:aa b 0;XGROUP CREATE k:aa _ 0;XGROUP CREATE k:aa new $;"
        "XREADGROUP GROUP a anna COUNT 70 STREAMS k:aa >;XREADGROUP GROUP a bob COUNT # STREAMS k:aa >;"
        "XREADGROUP GROUP b anna STREAMS k:aa >;XREADGROUP GROUP _ _ COUNT # STREAMS k:aa >";

    (void)state;
    play(&(struct kind){"XADD k:aa %u-1 f @",
                        groups,
                        {"XADD k:aa %u-1 f @ g 1", "XADD k:aa MAXLEN 2# %u-1 f @", "XDEL k:aa #-1 #-1 #-1",
                         "XTRIM k:aa MINID #", "XTRIM k:aa MAXLEN ~ 1#", "XACK k:aa a #-1 #-1 #-1",
                         "XACK k:aa b #-1 #-1 #-1", "XREADGROUP GROUP a carl COUNT 5 STREAMS k:aa >",
                         "XREADGROUP GROUP b anna COUNT 9 STREAMS k:aa #", "XCLAIM k:aa b dora# 0 #-1 #-1",
                         "XAUTOCLAIM k:aa a bob 0 # COUNT 9", "XNACK k:aa b FAIL IDS 2 #-1 #-1",
                         "XGROUP DELCONSUMER k:aa a bob", "XGROUP SETID k:aa a #",
                         "XDELEX k:aa DELREF IDS 1 #-1"}});
    play(&(struct kind){"XADD k:aa %u-1 f #",
                        groups,
                        {"XGROUP DESTROY k:aa a", "XGROUP CREATE k:aa a 0",
                         "XREADGROUP GROUP a eve COUNT # STREAMS k:aa >", "XNACK k:aa b FAIL IDS 2 #-1 #-1",
                         "XACK k:aa b #-1 #-1 #-1 #-1", "XACK k:aa _ #-1 #-1", "XGROUP DELCONSUMER k:aa b _",
                         "XTRIM k:aa ACKED MAXLEN #", "XADD k:aa %u-1 f @"}});
}

static void test_a_stream_whose_ids_begin_again(void **state)
{
    (void)state;
    play(&(struct kind){
        "XADD k:aa %u-1 f @",
        "XGROUP CREATE k:aa a 0;XREADGROUP GROUP a anna STREAMS k:aa >",
        {"XTRIM k:aa MAXLEN 0;XSETID k:aa 0-1;XADD k:aa 1-# f @", "XADD k:aa %u-1 f @", "XACK k:aa a #-1"}});
}

/* ---- changes at the end of a piece ---- */

/* Random changes seldom hit the last element that the reader has, or the first one that it lacks. So this
 * applies a change to each position near there. Both formats get a position. */
static void change_around_the_end(const char *fill, const char *format)
{
    enum { ELEMENTS = 80, AROUND = 4 };

    for (int offset = -AROUND; offset <= AROUND; offset++) {
        uint32_t copied;

        run(1, "FLUSHALL");
        for (int i = 0; i < ELEMENTS; i++)
            run(1, fill, i, i);
        begin_reading(true);
        while ((copied = look_at(replay_exec(copy, 0), "k:aa").count) < ELEMENTS / 2)
            assert_false(pass_frames(UINT32_MAX));
        assert_true(copied + AROUND < ELEMENTS);
        run(1, format, (int)copied + offset);
        while (!pass_frames(UINT32_MAX))
            ;
        if (!is_copied("k:aa"))
            fail_msg("the copy differs after %s with the offset %d", format, offset);
        end_reading();
    }
}

static void test_a_list_changes_at_the_end_of_a_piece(void **state)
{
    static const char *const changes[] = {"LSET k:aa %d new", "LINSERT k:aa BEFORE %0100d new",
                                          "LREM k:aa 1 %0100d", "LTRIM k:aa %d -1", "LTRIM k:aa 0 %d"};

    (void)state;
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++)
        change_around_the_end("RPUSH k:aa %0100d", changes[i]);
}

static void test_a_stream_changes_at_the_end_of_a_piece(void **state)
{
    static const char *const changes[] = {"XDEL k:aa %d-1", "XTRIM k:aa MINID %d"};

    (void)state;
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++)
        change_around_the_end("XADD k:aa %d-1 f %0100d", changes[i]);
}

/* ---- a long queue ---- */

static void push_jobs(unsigned count)
{
    while (count-- > 0)
        run(1, "RPUSH k:queue %0*u", JOB_BYTES, count);
}

static void test_a_busy_queue_is_not_copied_and_its_copy_has_no_free_bytes(void **state)
{
    enum { JOBS = 12000 };
    const struct blob *blob;
    unsigned pauses = 0;

    (void)state;
    push_jobs(JOBS);
    blob = look_at(x, "k:queue").blob;
    begin_reading(true);
    for (; !pass_frames(1); pauses++) {
        run(1, "LPOP k:queue");
        push_jobs(1);
        assert_ptr_equal(look_at(x, "k:queue").blob, blob);
    }
    (void)pass_frames(UINT32_MAX);
    assert_true(pauses >= 8 && is_copied("k:queue"));
    assert_in_range(look_at(replay_exec(copy, 0), "k:queue").bytes, JOBS * JOB_BYTES,
                    JOBS * JOB_BYTES * 1.03);
}

static void test_jobs_that_wait_for_a_later_piece_count_for_the_backlog(void **state)
{
    enum { MORE = 1000 };

    (void)state;
    push_jobs(8000);
    begin_reading(true);
    (void)pass_frames(0);
    push_jobs(MORE);
    assert_in_range(journal_backlog(server->journal), 2 * MORE * JOB_BYTES, 3 * MORE * JOB_BYTES);
    while (!pass_frames(1))
        ;
    assert_true(is_copied("k:queue"));
    assert_int_equal(journal_backlog(server->journal), 0);
}

/* A node may have got it while maxmemory was higher, and a standby may have less memory than the holder. */
static void test_pieces_may_exceed_the_size_up_to_which_clients_lengthen_a_collection(void **state)
{
    enum { JOBS = (STORE_COLLECTION_BEYOND + (2 << 20)) / JOB_BYTES };
    const struct options small = {.cluster_enabled = true, .maxmemory = 1 << 20};

    (void)state;
    push_jobs(JOBS);
    begin_reading(true);
    replay_exec(copy, 0)->options = &small;
    while (!pass_frames(UINT32_MAX))
        ;
    assert_true(is_copied("k:queue"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_all, close_all)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_lists),
        TEST(test_hashes),
        TEST(test_sets),
        TEST(test_sorted_sets),
        TEST(test_streams),
        TEST(test_a_stream_whose_ids_begin_again),
        TEST(test_a_list_changes_at_the_end_of_a_piece),
        TEST(test_a_stream_changes_at_the_end_of_a_piece),
        TEST(test_a_busy_queue_is_not_copied_and_its_copy_has_no_free_bytes),
        TEST(test_jobs_that_wait_for_a_later_piece_count_for_the_backlog),
        TEST(test_pieces_may_exceed_the_size_up_to_which_clients_lengthen_a_collection),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
