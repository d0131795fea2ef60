/* test_random_lists.c - sends thousands of random requests about lists to Corral and to redis-server. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/support/twins.h"

enum { ROUNDS = 6, BATCHES = 20, BATCH = 50 };

static uint32_t length; /* the approximate length of lists */
static uint32_t values; /* the number of different elements */

static void key(void)
{
    if (one_in(60))
        text("string");
    else
        ONE_OF("a", "a", "b", "c");
}

static void element(void)
{
    static char long_one[5000];
    uint32_t len = one_in(3) ? 100 + roll(4900) : 230 + roll(20);
    char name[100];

    if (one_in(40)) {
        ONE_OF("", "0", "-1", "01", "-0", "+5", "127", "-128", "32768", "2147483648", "9223372036854775807",
               "-9223372036854775808", "9223372036854775808", "an element with a longer text than most have");
        return;
    }
    if (length > 300 && one_in(300)) {
        memset(long_one, 'a' + (int)roll(3), len);
        word(long_one, len);
        return;
    }
    snprintf(name, sizeof name, one_in(2) ? "e%u" : "%u", roll(values));
    text(name);
}

static void position_of(unsigned bits)
{
    bool is_odd = one_in(60);

    if (is_odd && bits == 64)
        ONE_OF("", "x", "1.5", "9223372036854775807", "-9223372036854775808", "9223372036854775808");
    else if (is_odd)
        ONE_OF("", "x", "1.5", "2147483647", "-2147483648", "9223372036854775808");
    else if (one_in(2))
        ONE_OF("0", "-1", "1", "-2", "5");
    else
        number((int64_t)roll(2 * length) - length);
}

static void position(void)
{
    position_of(64);
}

static void ask_pushing(void)
{
    ONE_OF("LPUSH", "RPUSH", "LPUSH", "RPUSH", "LPUSHX", "RPUSHX");
    key();
    for (unsigned n = one_in(100) ? 0 : one_in(3) ? 1 + roll(length / 8 + 2) : 1; n > 0; n--)
        element();
}

static void ask_popping(void)
{
    ONE_OF("LPOP", "RPOP");
    key();
    if (one_in(3))
        ONE_OF("0", "1", "3", "10", "-1", "x", "");
    if (one_in(100))
        text("1");
}

static void ask_position(void)
{
    switch (roll(4)) {
    case 0:
        text("LSET");
        key();
        position_of(redis_is_before("7.2") ? 64 : 32); /* later versions drop the upper bits */
        element();
        break;
    case 1:
        text("LINSERT");
        key();
        ONE_OF("BEFORE", "AFTER", "before", "after", "x");
        element();
        element();
        break;
    default:
        text("LINDEX");
        key();
        position();
    }
}

static void ask_range(void)
{
    ONE_OF("LRANGE", "LRANGE", "LRANGE", "LRANGE", "LRANGE", "LTRIM");
    key();
    position();
    position();
}

static void ask_removing(void)
{
    /* Later versions refuse the lowest integer. lists.resp.txt checks it with any version. */
    const char *lowest = redis_is_before("7.2") ? "-9223372036854775808" : "-9223372036854775807";
    const char *counts[] = {"0", "1", "-1", "2", "-3", "x", lowest};

    text("LREM");
    key();
    text(counts[roll(sizeof counts / sizeof *counts)]);
    element();
}

static void ask_places(void)
{
    text("LPOS");
    key();
    element();
    for (unsigned n = roll(4); n > 0; n--) {
        ONE_OF("RANK", "COUNT", "MAXLEN", "rank", "count", "x");
        if (!one_in(20))
            ONE_OF("0", "1", "2", "-1", "-2", "10", "x", "100");
    }
}

static void ask_moving(void)
{
    if (one_in(3)) {
        text("RPOPLPUSH");
        key();
        key();
        return;
    }
    text("LMOVE");
    key();
    key();
    ONE_OF("LEFT", "RIGHT", "left", "right", "x");
    ONE_OF("LEFT", "RIGHT", "LEFT", "RIGHT", "x");
}

static void ask_first(void)
{
    unsigned n = 1 + roll(3);

    text("LMPOP");
    if (one_in(20))
        ONE_OF("0", "x", "9", "-1");
    else
        number(n);
    for (; n > 0; n--)
        key();
    ONE_OF("LEFT", "RIGHT", "left", "x");
    if (one_in(2))
        text("COUNT");
    if (one_in(2))
        ONE_OF("1", "3", "0", "x");
}

static void ask_key(void)
{
    if (one_in(8)) {
        ONE_OF("COPY", "RENAME");
        key();
        key();
        return;
    }
    ONE_OF("TYPE", "EXISTS", "LLEN", "LLEN", "GET", "HGET", "ZCARD", "DEL");
    key();
}

static void make_request(void)
{
    static void (*const kinds[])(void) = {ask_pushing,  ask_pushing, ask_pushing,  ask_pushing,  ask_pushing,
                                          ask_popping,  ask_popping, ask_popping,  ask_position, ask_position,
                                          ask_position, ask_range,   ask_removing, ask_places,   ask_places,
                                          ask_moving,   ask_moving};

    if (one_in(30))
        one_in(4) ? ask_first() : ask_key();
    else
        kinds[roll(sizeof kinds / sizeof *kinds)]();
    send_request();
}

static void lists_are_the_same(void **state)
{
    static const struct {
        uint32_t length, values;
    } sizes[] = {{5, 5}, {60, 20}, {400, 40}, {1000, 2000}, {3000, 300}};

    (void)state;
    skip_alone();
    for (unsigned round = 0; round < rounds(ROUNDS); round++) {
        rng = UINT64_C(1442695040888963407) + round * UINT64_C(1000003);
        length = sizes[round % 5].length;
        values = sizes[round % 5].values;
        reset_servers(round % 2 == 1);
        compare_batches(round, BATCHES * (length > 100 ? 3 : 1), BATCH, make_request);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(lists_are_the_same)};

    return cmocka_run_group_tests(tests, start_both, stop_both);
}
