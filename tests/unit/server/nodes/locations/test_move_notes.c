/* test_move_notes.c - the notes of a node, and how they get through its journal to a replica. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "protocol/key_names.h"
#include "server/journal/core/standby_records.h"
#include "server/journal/replay.h"
#include "server/nodes/locations/move_notes.h"
#include "server/server.h"
#include "server/worker.h"

static char dir[32];
static struct server *server; /* without its threads */
static struct store_local *local;
static struct journal_reader *standby_node, *file;
static struct replay *replay;
static struct notes *taken_over;

static void ignore_wake(void *arg)
{
    (void)arg;
}

static uint8_t no_database(void *arg, unsigned number, bool is_kept, bool creates)
{
    (void)arg;
    (void)number;
    (void)is_kept;
    (void)creates;
    return 0;
}

static bool on_note(void *arg, struct slice note)
{
    return notes_apply(arg, note);
}

static int open_all(void **state)
{
    struct options options;

    (void)state;
    snprintf(dir, sizeof dir, "/tmp/test_move_notes.XXXXXX");
    assert_non_null(mkdtemp(dir));
    options_defaults(&options);
    options.port = options.memcache_port = 0;
    options.threads = 1;
    options.maxmemory = 64 << 20;
    free(options.unixsocket);
    assert_true(asprintf(&options.unixsocket, "%s/socket", dir) > 0); /* the server needs an address */
    assert_non_null(server = server_new(&options));
    server->notes = notes_new();
    local = server->workers[0]->exec.local;
    standby_node =
        journal_subscribe(server->journal, &(struct journal_wish){.is_standby = true, .wake = ignore_wake});
    file = journal_subscribe(server->journal, &(struct journal_wish){.wake = ignore_wake});
    taken_over = notes_new();
    replay = replay_begin_replica(
        server, local, &(struct replay_replica){.database = no_database, .note = on_note, .arg = taken_over});
    return 0;
}

static int close_all(void **state)
{
    (void)state;
    replay_end(&replay);
    journal_unsubscribe(&standby_node);
    journal_unsubscribe(&file);
    notes_free(&taken_over);
    notes_free(&server->notes);
    server_free(&server);
    return rmdir(dir);
}

static const struct key *key_in(uint8_t db, const char *name)
{
    static struct key key;

    key = store_key_in(server->store, db, slice_of(name));
    return &key;
}

/* Returns the number in the note, or 0 if there is none. */
static uint64_t number_in(struct notes *notes, enum note_kind kind, uint8_t db, const char *name)
{
    struct note note;

    return notes_get(notes, kind, key_in(db, name), &note) ? note.number : 0;
}

static void set(enum note_kind kind, uint8_t db, const char *name, uint64_t number)
{
    assert_true(notes_set(server->notes, kind, key_in(db, name),
                          number != 0 ? &(struct note){.number = number} : NULL));
}

static void record(enum note_kind kind, uint8_t db, const char *name, const struct note *note)
{
    assert_true(notes_record(server, local, kind, key_in(db, name), note, false));
    journal_end_notes(server->journal, local);
}

static void pass_all(struct journal_reader *reader)
{
    struct journal_frame *frame;

    while ((frame = journal_take(reader)) != NULL) {
        struct out bytes = {0};

        for (size_t i = 0; i < frame->parts_len; i++)
            out_append(&bytes, frame->parts[i].iov_base, frame->parts[i].iov_len);
        assert_int_equal(replay_frame(replay, (struct slice){bytes.data, bytes.len}), REPLAY_OK);
        out_free(&bytes);
        journal_confirm(reader, &frame);
    }
}

static bool is_odd(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    (void)arg;
    (void)db;
    (void)name;
    return note->number % 2 == 1;
}

static void each_kind_and_database_has_its_own_notes(void **state)
{
    (void)state;
    set(NOTE_AWAY, 0, "key", 1);
    set(NOTE_AWAY, 1, "key", 2);
    set(NOTE_SHIPPED, 0, "key", 3);
    set(NOTE_AWAY, 0, "", 4);
    set(NOTE_AWAY, 0, "key", 5);
    assert_int_equal(notes_count(server->notes, NOTE_AWAY), 3);
    assert_int_equal(number_in(server->notes, NOTE_AWAY, 0, "key"), 5);
    assert_int_equal(number_in(server->notes, NOTE_AWAY, 0, ""), 4);
    set(NOTE_AWAY, 0, "key", 0);
    set(NOTE_AWAY, 0, "never", 0);
    assert_int_equal(notes_count(server->notes, NOTE_AWAY), 2);
    assert_int_equal(number_in(server->notes, NOTE_AWAY, 0, "key"), 0);
    assert_int_equal(number_in(server->notes, NOTE_AWAY, 1, "key"), 2);
    assert_int_equal(number_in(server->notes, NOTE_SHIPPED, 0, "key"), 3);
    notes_clear(server->notes);
    assert_int_equal(notes_count(server->notes, NOTE_AWAY) + notes_count(server->notes, NOTE_SHIPPED), 0);
    assert_int_equal(number_in(NULL, NOTE_AWAY, 1, "key"), 0);
}

static void a_selection_has_a_limit(void **state)
{
    struct out names = {0};

    (void)state;
    set(NOTE_GUEST, 2, "a", 1);
    set(NOTE_GUEST, 0, "b", 2);
    set(NOTE_GUEST, 0, "cc", 3);
    set(NOTE_GUEST, 0, "d", 5);
    assert_int_equal(notes_select(server->notes, NOTE_GUEST, is_odd, NULL, 2, &names), 2);
    assert_int_equal(names.len, 2 * KEY_NAME_HEAD + 3);
    assert_memory_equal(names.data, "\2\1\0a\0\2\0cc", names.len);
    out_free(&names);
}

static void only_a_standby_gets_the_notes(void **state)
{
    static char longest[STORE_KEY_MAX + 1];
    struct note got;

    (void)state;
    memset(longest, 'k', STORE_KEY_MAX);
    record(NOTE_AWAY, 3, longest, &(struct note){.party = UINT64_MAX, .number = 2, .local = 3});
    pass_all(file);
    assert_int_equal(notes_count(taken_over, NOTE_AWAY), 0);
    pass_all(standby_node);
    assert_true(notes_get(taken_over, NOTE_AWAY, key_in(3, longest), &got));
    assert_true(got.party == UINT64_MAX && got.number == 2 && got.local == 0);
    record(NOTE_AWAY, 3, longest, NULL);
    pass_all(standby_node);
    assert_int_equal(notes_count(taken_over, NOTE_AWAY) + notes_count(server->notes, NOTE_AWAY), 0);
}

static void a_new_standby_gets_all_notes_and_their_removal(void **state)
{
    (void)state;
    for (enum note_kind kind = 0; kind < NOTE_KINDS; kind++) {
        set(kind, 0, "odd", 1);
        set(kind, 0, "even", 2);
    }
    notes_record_all(server, local);
    pass_all(standby_node);
    for (enum note_kind kind = 0; kind < NOTE_KINDS; kind++)
        assert_int_equal(notes_count(taken_over, kind), kind <= NOTE_ARRIVED ? 2 : 0);
    notes_remove_some(server, local, NOTE_ARRIVED, is_odd, NULL);
    pass_all(standby_node);
    assert_int_equal(number_in(server->notes, NOTE_ARRIVED, 0, "odd"), 0);
    assert_int_equal(number_in(taken_over, NOTE_ARRIVED, 0, "odd"), 0);
    assert_int_equal(number_in(taken_over, NOTE_ARRIVED, 0, "even"), 2);
    assert_int_equal(number_in(taken_over, NOTE_GUEST, 0, "odd"), 1);
}

static void malformed_records_are_refused(void **state)
{
    enum { SHORTEST = 19 };
    static uint8_t bytes[SHORTEST + STORE_KEY_MAX + 1];

    (void)state;
    assert_true(notes_apply(taken_over, (struct slice){bytes, SHORTEST}));
    assert_false(notes_apply(taken_over, (struct slice){bytes, SHORTEST - 1}));
    assert_false(notes_apply(taken_over, (struct slice){bytes, sizeof bytes}));
    bytes[1] = 2;
    assert_false(notes_apply(taken_over, (struct slice){bytes, SHORTEST}));
    bytes[1] = 1;
    bytes[0] = NOTE_RETAINED;
    assert_false(notes_apply(taken_over, (struct slice){bytes, SHORTEST}));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_all, close_all)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_kind_and_database_has_its_own_notes),
        TEST(a_selection_has_a_limit),
        TEST(only_a_standby_gets_the_notes),
        TEST(a_new_standby_gets_all_notes_and_their_removal),
        TEST(malformed_records_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
