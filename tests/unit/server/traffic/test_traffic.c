/* test_traffic.c - the events that lines of MONITOR and of memcached's watch stand for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "server/traffic/monitor_events.h"
#include "server/traffic/recorded_trace.h"
#include "server/traffic/watch_events.h"

static char seen[1024];

static void note(void *arg, const struct traffic_event *e)
{
    (void)arg;
    snprintf(seen + strlen(seen), sizeof seen - strlen(seen), "%s%s %.*s %llu %llu",
             seen[0] != '\0' ? "; " : "", traffic_op_names[e->op], (int)e->key.len, (const char *)e->key.data,
             (unsigned long long)e->size, (unsigned long long)e->ttl_ms);
}

static struct traffic_sink decode(const char *text)
{
    struct traffic_sink sink = {.take = note};
    struct monitor_line line = {0};
    char copy[512];

    seen[0] = '\0';
    snprintf(copy, sizeof copy, "1700000000.000000 [0 [::1]:5000] %s", text);
    assert_true(monitor_line_read(&line, (uint8_t *)copy, strlen(copy)));
    monitor_events(&line, &sink);
    monitor_line_clear(&line);
    return sink;
}

/* Puts each word into quotes. */
static struct traffic_sink decode_words(const char *words)
{
    char text[256] = "\"";

    for (; *words != '\0'; words++)
        strcat(text, *words == ' ' ? "\" \"" : (char[]){*words, '\0'});
    return decode(strcat(text, "\""));
}

static void each_command_has_its_events(void **state)
{
    static const char *const cases[][2] = {
        {"ZRANGE z 0 -1", "get z 0 0"},
        {"sunion a b", "get a 0 0; get b 0 0"},
        {"ZINTER 2 a b WITHSCORES", "get a 0 0; get b 0 0"},
        {"XREAD COUNT 1 STREAMS a b 0 0", "get a 0 0; get b 0 0"},
        {"GETLEASE a WAIT 100", "get a 0 0"},
        {"GETEX a EX 5", "get a 0 0; expire a 0 5000"},
        {"GETDEL a", "get a 0 0; delete a 0 0"},
        {"SET a ex", "set a 3 0"},
        {"SET a 1 PXAT 1700000002000 NX", "add a 2 2000"},
        {"SET a v EXAT 5", "delete a 0 0"},
        {"SET a v KEEPTTL", "change a 2 0"},
        {"PSETEX a 250 vv", "set a 3 250"},
        {"SETLEASE a 77 vv EX 3", "set a 3 3000"},
        {"MSET a 1 b 22", "set a 2 0; set b 3 0"},
        {"MSETEX 1 a v NX EX 2", "add a 2 2000"},
        {"RPUSH l a bb", "change l 8 0"},
        {"EXPIREAT a 1700000007", "expire a 0 7000"},
        {"EXPIRE a 0", "delete a 0 0"},
        {"EXPIRE a 9223372036854775807", "expire a 0 315360000000"},
        {"EXPIRE a 5 NX", "expire_nx a 0 5000"},
        {"PEXPIRE a 5 XX GT", "expire_gt a 0 5"},
        {"SET a v XX", "replace a 2 0"},
        {"add a 0 -1 1 v", ""},
        {"PERSIST a", "expire a 0 0"},
        {"RENAME a b", "change b 1 0; delete a 0 0"},
        {"INVALIDATE a b", "delete a 0 0; delete b 0 0"},
        {"PUBLISH channel text", ""},
        {"MEMORY USAGE a", ""},
        {"GET", ""},
        {"set a 0 1700000009 2 noreply vv", "set a 3 9000"},
        {"set a 0 0 0", "set a 1 0"},
        {"cas a 0 5 2 99 vv", "set a 3 5000"},
        {"add a vv EX 4", "add a 3 4000"},
        {"lease-set a 77 0 6 2 vv", "set a 3 6000"},
        {"gat 8 a", "get a 0 0; expire a 0 8000"},
        {"touch a 8", "expire a 0 8000"},
        {"ms a 2 ME T3 Tb", "add a 3 3000"},
        {"md YQ== b", "delete a 0 0"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        decode_words(cases[i][0]);
        assert_string_equal(seen, cases[i][1]);
    }
    assert_int_equal(decode_words("INVALIDATE PREFIX a").wholesale, 1);
}

static void escapes_and_truncated_words_have_their_real_length(void **state)
{
    (void)state;
    decode("\"SET\" \"a\\x41\\\"\" \"\\x00\\n\\\\\"");
    assert_string_equal(seen, "set aA\" 6 0");
    decode("\"SET\" \"a\" \"vv... (1000 more bytes)\"");
    assert_string_equal(seen, "set a 1003 0");
    assert_int_equal(decode("\"MGET\" \"a\" ... (7 more words)").lost, 7);
    assert_string_equal(seen, "get a 0 0");
}

static void the_lookup_of_a_write_is_no_read(void **state)
{
    static const char *const lines[] = {
        "type=item_get key=a%3A status=not_found clsid=0 cfd=25 size=0",
        "type=item_get key=a%3A status=not_found clsid=0 cfd=25 size=0",
        "type=item_store key=a%3A status=stored cmd=set ttl=100 clsid=1 cfd=25 size=3",
        "type=item_get key=a%3A status=found clsid=1 cfd=26 size=3",
        "type=item_store key=a%3A status=stored cmd=set ttl=0 clsid=1 cfd=25 size=4",
        "type=item_get key=a%3A status=found clsid=1 cfd=26 size=4",
        "type=deleted key=a%3A cmd=delete clsid=1 size=4",
        "type=item_store key=c status=stored cmd=set ttl=4294967235 clsid=1 cfd=25 size=1",
        "type=item_get key=b status=expired clsid=0 cfd=25 size=0",
    };
    struct traffic_sink sink = {.take = note};
    struct watch_decoder decoder = {0};
    char line[256];

    (void)state;
    seen[0] = '\0';
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        snprintf(line, sizeof line, "ts=1700000000.5 gid=%zu %s", i, lines[i]);
        assert_true(watch_events(&decoder, slice_of(line), &sink));
    }
    watch_events(&decoder, slice_of("skipped=12"), &sink);
    watch_events_end(&decoder, &sink);
    assert_string_equal(
        seen,
        "miss a: 0 0; set a: 5 100000; get a: 5 0; set a: 6 0; delete a: 0 0; delete c 0 0; miss b 0 0");
    assert_int_equal(sink.lost, 12);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_command_has_its_events),
        cmocka_unit_test(escapes_and_truncated_words_have_their_real_length),
        cmocka_unit_test(the_lookup_of_a_write_is_no_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
