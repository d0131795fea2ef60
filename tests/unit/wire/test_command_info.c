/* test_command_info.c - COMMAND returns the same as Redis 7.0 for each command.
 *
 * Each version of Redis changes some flags, and adds fields to INFO. So Corral is compared with the replies
 * in tests/wire/redis-7.0. If redis-server has that version, it is compared with them, too.
 * `differs` below has the reason for each intended difference. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>

#include <hiredis/hiredis.h>

#include <cmocka.h>

#include "tests/unit/support/buffer.h"
#include "tests/unit/support/reference.h"
#include "tests/unit/support/spawn.h"

enum { FIELDS = 8, NAME = 0, ARITY, FLAGS, FIRST_KEY, LAST_KEY, KEY_STEP, CATEGORIES, TIPS, SUBCOMMANDS = 9 };

static const char *const field_names[FIELDS] = {"name",     "arity",    "flags",      "first key",
                                                "last key", "key step", "categories", "tips"};

static const struct {
    const char *command;
    int field;
    const char *why;
} differs[] = {
    {"zrank", ARITY, "WITHSCORE came with redis 7.2"},
    {"zrevrank", ARITY, "WITHSCORE came with redis 7.2"},
    {"blmove", FLAGS, "scripts may call it since redis 7.2"},
    {"blpop", FLAGS, "scripts may call it since redis 7.2"},
    {"brpop", FLAGS, "scripts may call it since redis 7.2"},
    {"brpoplpush", FLAGS, "scripts may call it since redis 7.2"},
    {"bzpopmax", FLAGS, "scripts may call it since redis 7.2"},
    {"bzpopmin", FLAGS, "scripts may call it since redis 7.2"},
};

static struct spawned corral, redis;
static redisContext *ours, *theirs;
static bool is_redis_7_0;

/* ---- starting both ---- */

static redisContext *open_link(int port)
{
    struct timeval max_wait = {.tv_sec = 60};
    redisContext *link = redisConnectWithTimeout("127.0.0.1", port, max_wait);

    assert_non_null(link);
    assert_int_equal(link->err, 0);
    redisSetTimeout(link, max_wait);
    return link;
}

static int start_both(void **state)
{
    static char corrald[SPAWN_PATH_MAX], server[SPAWN_PATH_MAX];
    struct reference reference;
    char ports[2][16];
    int port = spawn_free_port(), other;

    (void)state;
    if (!spawn_find_corrald(corrald) || !spawn_find("redis-server", server))
        return 0; /* the tests are skipped */
    snprintf(ports[0], sizeof ports[0], "%d", port);
    if (!spawn_start(&corral, (char *[]){corrald, "--port", ports[0], "--memcache-port", "0", NULL}, port,
                     "/dev/null"))
        return -1;
    other = spawn_free_port();
    snprintf(ports[1], sizeof ports[1], "%d", other);
    if (!spawn_start(&redis,
                     (char *[]){server, "--port", ports[1], "--save", "", "--appendonly", "no", "--bind",
                                "127.0.0.1", NULL},
                     other, "/dev/null"))
        return -1;
    reference = reference_identify(server);
    is_redis_7_0 = strncmp(reference.version, "7.0.", 4) == 0;
    ours = open_link(port);
    theirs = open_link(other);
    return 0;
}

static int stop_both(void **state)
{
    (void)state;
    redisFree(ours);
    redisFree(theirs);
    spawn_stop(&corral);
    spawn_stop(&redis);
    return 0;
}

static redisReply *ask(redisContext *link, const char *line)
{
    redisReply *reply = redisCommand(link, line);

    assert_non_null(reply);
    return reply;
}

/* ---- comparing ---- */

static bool has_word(const redisReply *list, const char *word)
{
    for (size_t i = 0; i < list->elements; i++) {
        if (strcmp(list->element[i]->str, word) == 0)
            return true;
    }
    return false;
}

static bool same(const redisReply *a, const redisReply *b)
{
    if (a->type != b->type)
        return false;
    if (a->type == REDIS_REPLY_INTEGER)
        return a->integer == b->integer;
    if (a->type == REDIS_REPLY_STRING)
        return strcmp(a->str, b->str) == 0;
    if (a->elements != b->elements)
        return false;
    for (size_t i = 0; i < a->elements; i++) { /* the order of these words does not matter */
        if (!has_word(b, a->element[i]->str))
            return false;
    }
    return true;
}

static bool may_differ(const char *command, int field)
{
    for (size_t i = 0; i < sizeof differs / sizeof differs[0]; i++) {
        if (strcmp(differs[i].command, command) == 0 && differs[i].field == field)
            return true;
    }
    return false;
}

static int by_text(const void *a, const void *b)
{
    return strcmp((*(redisReply *const *)a)->str, (*(redisReply *const *)b)->str);
}

/* Writes a field as commands.txt has it. */
static void write_field(redisReply *field, struct buffer *out)
{
    char digits[32];

    buffer_clear(out);
    if (field->type == REDIS_REPLY_INTEGER)
        buffer_add(out, digits, (size_t)sprintf(digits, "%lld", field->integer));
    else if (field->elements == 0)
        buffer_add_string(out, field->type == REDIS_REPLY_ARRAY ? "-" : field->str);
    else
        qsort(field->element, field->elements, sizeof *field->element, by_text);
    for (size_t i = 0; i < field->elements; i++) {
        buffer_add(out, ",", i > 0);
        buffer_add_string(out, field->element[i]->str);
    }
}

/* `recorded` is the command's line in commands.txt, without the name. Returns the number of wrong fields. */
static unsigned compare(const redisReply *command, char *recorded)
{
    const char *name = command->element[NAME]->str;
    struct buffer got = {0};
    unsigned wrong = 0;

    for (int field = ARITY; field < FIELDS; field++) {
        const char *wanted = strsep(&recorded, " \n");

        write_field(command->element[field], &got);
        if (strcmp(got.data, wanted) == 0 || may_differ(name, field))
            continue;
        print_error("%s: %s: %s instead of %s\n", name, field_names[field], got.data, wanted);
        wrong++;
    }
    buffer_free(&got);
    return wrong;
}

static const redisReply *find(const redisReply *commands, const char *name)
{
    const redisReply *found = NULL;

    for (size_t i = 0; i < commands->elements && found == NULL; i++) {
        const redisReply *one = commands->element[i];

        found = strcmp(one->element[NAME]->str, name) == 0 ? one : find(one->element[SUBCOMMANDS], name);
    }
    return found;
}

static void check_commands(redisContext *server)
{
    FILE *recorded = fopen("tests/wire/redis-7.0/commands.txt", "r");
    redisReply *all = ask(server, "COMMAND");
    unsigned wrong = 0, shared = 0;
    char line[512];

    assert_non_null(recorded);
    while (fgets(line, sizeof line, recorded) != NULL) {
        char *rest = line;
        const redisReply *command = find(all, strsep(&rest, " "));

        if (command == NULL)
            continue; /* REDIS.md lists these */
        shared++;
        wrong += compare(command, rest);
    }
    fclose(recorded);
    freeReplyObject(all);
    assert_int_equal(wrong, 0);
    assert_true(shared > 250);
}

static void command_info_agrees_with_redis(void **state)
{
    (void)state;
    if (ours == NULL)
        skip();
    check_commands(ours);
    if (is_redis_7_0)
        check_commands(theirs);
}

/* COMMAND must list exactly the subcommands that the handlers know. With a wrong number of words, a known
 * subcommand returns an error that names it. */
static void all_subcommands_are_listed(void **state)
{
    redisReply *mine;
    unsigned known = 0;

    (void)state;
    if (ours == NULL)
        skip();
    mine = ask(ours, "COMMAND LIST");
    for (size_t i = 0; i < mine->elements; i++) {
        const char *name = mine->element[i]->str, *bar = strchr(name, '|');
        redisReply *reply;
        char want[128];

        if (bar == NULL)
            continue;
        known++;
        reply = redisCommand(ours, "COMMAND INFO %s", name);
        assert_int_equal(reply->elements, 1);
        assert_int_equal(reply->element[0]->type, REDIS_REPLY_ARRAY);
        assert_string_equal(reply->element[0]->element[NAME]->str, name);
        if (reply->element[0]->element[ARITY]->integer == 2) {
            freeReplyObject(reply);
            reply = redisCommand(ours, "%b %s unexpected", name, (size_t)(bar - name), bar + 1);
            snprintf(want, sizeof want, "ERR wrong number of arguments for '%s' command", name);
            if (strncmp(name, "cluster|", 8) != 0) /* clusters are off by default */
                assert_string_equal(reply->str, want);
        }
        freeReplyObject(reply);
    }
    assert_true(known > 30);
    freeReplyObject(mine);
}

static void keys_are_found_as_redis_finds_them(void **state)
{
    static const char *const lines[] = {
        "GET a",      "SET a b",        "SET a b EX 10 GET", "MSET a 1 b 2", "MGET a b c",  "DEL a b",
        "EXISTS a a", "MEMORY USAGE a", "GETEX a PERSIST",   "APPEND a b",   "EXPIRE a 10", "PING",
        "PING a",     "GET a b",        "NOSUCH a",          "CONFIG GET a",
    };

    (void)state;
    if (ours == NULL)
        skip();
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        static const char *const verbs[] = {"GETKEYS", "GETKEYSANDFLAGS"};

        if (!is_redis_7_0 && strcmp(lines[i], "PING") == 0)
            continue; /* the error has changed, so server.resp.txt checks it */
        for (size_t v = 0; v < 2; v++) {
            char line[128];
            redisReply *mine, *other;

            snprintf(line, sizeof line, "COMMAND %s %s", verbs[v], lines[i]);
            mine = ask(ours, line);
            other = ask(theirs, line);
            assert_int_equal(mine->type, other->type);
            if (mine->type == REDIS_REPLY_ERROR)
                assert_string_equal(mine->str, other->str);
            assert_int_equal(mine->elements, other->elements);
            for (size_t k = 0; k < mine->elements; k++) {
                if (v == 0) {
                    assert_string_equal(mine->element[k]->str, other->element[k]->str);
                    continue;
                }
                assert_string_equal(mine->element[k]->element[0]->str, other->element[k]->element[0]->str);
                assert_true(same(mine->element[k]->element[1], other->element[k]->element[1]));
            }
            freeReplyObject(mine);
            freeReplyObject(other);
        }
    }
}

/* INFO must have every field of redis exactly once, because dashboards may look for it. */
static void check_info(redisContext *server)
{
    static const char *const left_out[] = {
        "expire_cycle_cpu_milliseconds", /* Corral does not remove expired items in cycles */
        "total_reads_processed",         /* not counted, because it would make every read slower */
        "total_writes_processed",        "used_cpu_sys_main_thread", /* all worker threads are equal */
        "used_cpu_user_main_thread",
    };
    FILE *recorded = fopen("tests/wire/redis-7.0/info_fields.txt", "r");
    redisReply *info = ask(server, "INFO all");
    char name[100];

    assert_non_null(recorded);
    while (fscanf(recorded, "%99s", name) == 1) {
        char sought[128];
        bool skipped = false;
        const char *there;

        for (size_t i = 0; i < sizeof left_out / sizeof left_out[0]; i++)
            skipped |= strncmp(name, left_out[i], strlen(left_out[i])) == 0;
        if (skipped)
            continue;
        snprintf(sought, sizeof sought, "\n%s:", name);
        there = strstr(info->str, sought);
        if (there == NULL)
            print_error("INFO lacks %s\n", sought + 1);
        assert_non_null(there);
        if (strstr(there + 1, sought) != NULL)
            print_error("INFO has %s twice\n", sought + 1);
        assert_null(strstr(there + 1, sought));
    }
    fclose(recorded);
    freeReplyObject(info);
}

static void info_has_every_field_of_redis(void **state)
{
    (void)state;
    if (ours == NULL)
        skip();
    check_info(ours);
    if (is_redis_7_0)
        check_info(theirs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(command_info_agrees_with_redis),
        cmocka_unit_test(all_subcommands_are_listed),
        cmocka_unit_test(keys_are_found_as_redis_finds_them),
        cmocka_unit_test(info_has_every_field_of_redis),
    };

    return cmocka_run_group_tests_name("command_info", tests, start_both, stop_both);
}
