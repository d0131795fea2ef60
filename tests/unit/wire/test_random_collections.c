/* test_random_collections.c - sends thousands of random requests about hashes and sets to Corral and to
 * redis-server.
 *
 * Collections stay so small that redis keeps their members in the order in which they were added. So commands
 * that list all members can be compared, too. The members of larger collections are read one by one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/support/twins.h"

enum { ROUNDS = 8, BATCHES = 20, BATCH = 50 };

static uint32_t names;  /* the number of different fields */
static uint32_t length; /* the greatest length of a value */

static void key(void)
{
    char name[8];

    if (one_in(60)) {
        text("string");
        return;
    }
    snprintf(name, sizeof name, "k%u", roll(4));
    text(name);
}

static void field(void)
{
    char name[16];

    if (one_in(50)) {
        ONE_OF("", "a field with a longer name than most", "0", "-1", "01");
        return;
    }
    snprintf(name, sizeof name, roll(3) > 0 ? "f%u" : "%u", roll(names));
    text(name);
}

static void value(void)
{
    static uint8_t data[4000];
    size_t len = one_in(4) ? roll(length) : roll(8);

    if (one_in(3)) {
        number((int64_t)roll(100000) - 1000);
        return;
    }
    memset(data, (int)('a' + roll(26)), len);
    word(data, len);
}

static void amount(void)
{
    if (one_in(12))
        ONE_OF("", "x", "01", "1.5", "9223372036854775807", "-9223372036854775808", "9223372036854775808",
               "1e3", "inf", "nan", " 1", "0.1");
    else
        number((int64_t)roll(2000) - 1000);
}

static void ask_setting(void)
{
    ONE_OF("HSET", "HSET", "HMSET", "HSETNX");
    key();
    for (unsigned n = one_in(3) ? 1 + roll(6) : 1; n > 0; n--) {
        field();
        if (!one_in(80))
            value();
    }
}

static void ask_fields(void)
{
    ONE_OF("HMGET", "HDEL", "HMGET");
    key();
    for (unsigned n = one_in(60) ? 0 : 1 + roll(4); n > 0; n--)
        field();
}

static void ask_field(void)
{
    ONE_OF("HGET", "HGET", "HEXISTS", "HSTRLEN", "HDEL");
    key();
    field();
}

static void ask_sum(void)
{
    ONE_OF("HINCRBY", "HINCRBY", "HINCRBYFLOAT");
    key();
    field();
    amount();
}

static void ask_all(void)
{
    if (names < 100)
        ONE_OF("HGETALL", "HKEYS", "HVALS", "HLEN");
    else
        text("HLEN");
    key();
}

static void ask_key(void)
{
    switch (roll(8)) {
    case 0:
        text("DEL");
        key();
        break;
    case 1:
        ONE_OF("COPY", "RENAME");
        key();
        key();
        break;
    case 2:
        text("HSCAN");
        key();
        if (names < 100)
            ONE_OF("0", "0", "1", "x");
        else
            text("x");
        if (one_in(2)) {
            ONE_OF("MATCH", "COUNT", "TYPE");
            ONE_OF("f1*", "3", "0", "[0-9]");
        }
        break;
    case 3:
        text("EXPIREAT");
        key();
        text("4102444800");
        break;
    default: ONE_OF("TYPE", "EXISTS", "EXPIRETIME", "GET", "STRLEN", "OBJECT", "PERSIST"); key();
    }
}

/* Changes the time to live of a field in Corral only, because redis 7.0 does not have this. All later replies
 * must still be the same. */
static void ask_time(void)
{
    text("EVAL");
    ONE_OF("redis.pcall('HEXPIRE', KEYS[1], 100000, 'FIELDS', 1, ARGV[1]) return 1",
           "redis.pcall('HPEXPIRE', KEYS[1], 100000000, 'LT', 'FIELDS', 2, ARGV[1], 'f1') return 1",
           "redis.pcall('HPERSIST', KEYS[1], 'FIELDS', 1, ARGV[1]) return 1");
    text("1");
    key();
    field();
}

static bool times; /* some fields have a time to live */

static void make_request(void)
{
    static void (*const kinds[])(void) = {ask_setting, ask_setting, ask_setting, ask_fields, ask_field,
                                          ask_field,   ask_sum,     ask_all,     ask_key};

    if (times && one_in(5))
        ask_time();
    else
        kinds[roll(sizeof kinds / sizeof *kinds)]();
    send_request();
}

static void hashes_are_the_same(void **state)
{
    static const struct {
        uint32_t names, length;
    } sizes[] = {{5, 60}, {20, 30}, {40, 12}, {2000, 100}, {2000, 4000}};

    (void)state;
    skip_alone();
    if (!redis_is_before("7.4")) /* it would sort the fields by their TTL */
        tell_redis("ACL SETUSER default -hexpire -hpexpire\r\n");
    for (unsigned round = 0; round < rounds(ROUNDS); round++) {
        rng = UINT64_C(1442695040888963407) + round * UINT64_C(1000003);
        times = round % 4 >= 2;
        names = sizes[round % 5].names;
        length = sizes[round % 5].length;
        reset_servers(round % 2 == 1);
        compare_batches(round, BATCHES * (names > 100 ? 4 : 1), BATCH, make_request);
    }
}

/* ---- sets ---- */

/* redis sorts sets of integers. Sets with text have no order, so only requests with a single right reply are
 * sent. */
static void some_set(bool ordered)
{
    char name[8];

    snprintf(name, sizeof name, "%c%u", ordered ? 'i' : 't', roll(4));
    text(name);
}

static void set_key(bool ordered)
{
    if (one_in(80))
        text("string");
    else
        some_set(ordered);
}

static void member(bool ordered)
{
    char name[24];

    if (ordered) {
        number(one_in(10) ? (int64_t)rng : (int64_t)roll(names) - (int64_t)names / 2);
        return;
    }
    if (one_in(40)) {
        ONE_OF("", "01", "-0", "9223372036854775808",
               "a member with a longer name than most of the others have");
        return;
    }
    snprintf(name, sizeof name, one_in(2) ? "m%u" : "%u", roll(names));
    text(name);
}

static void ask_members(bool ordered)
{
    ONE_OF("SADD", "SADD", "SADD", "SREM", "SMISMEMBER");
    set_key(ordered);
    for (unsigned n = one_in(60) ? 0 : 1 + roll(5); n > 0; n--)
        member(ordered);
}

static void ask_several_sets(bool ordered)
{
    unsigned n = 1 + roll(3);

    switch (roll(ordered ? 3 : 2)) {
    case 0:
        ONE_OF("SUNIONSTORE", "SINTERSTORE", "SDIFFSTORE");
        some_set(ordered); /* otherwise it would no longer be a string */
        break;
    case 1:
        text("SINTERCARD");
        if (one_in(30))
            ONE_OF("0", "-1", "x", "9");
        else
            number(n);
        break;
    default: ONE_OF("SUNION", "SINTER", "SDIFF");
    }
    for (; n > 0; n--)
        set_key(ordered);
}

static void ask_sort(bool ordered)
{
    text(one_in(4) ? "SORT_RO" : "SORT");
    set_key(ordered);
    if (one_in(3)) {
        text("LIMIT");
        number((int64_t)roll(20) - 3);
        number((int64_t)roll(20) - 3);
    }
    if (one_in(2)) { /* sorts by keys that do not exist, which count as 0. As texts, all would be equal */
        text("BY");
        text("w:*");
    } else {
        text("ALPHA");
    }
    if (one_in(4)) {
        text("GET");
        ONE_OF("#", "w:*", "none");
    }
    if (one_in(3))
        text("DESC");
}

static void ask_set(void)
{
    bool ordered = one_in(2);

    switch (roll(10)) {
    case 9: ask_sort(ordered); break;
    case 8:
        text("DEL");
        some_set(ordered); /* otherwise it would no longer be a string */
        break;
    case 0:
        text("SMOVE");
        set_key(ordered);
        set_key(ordered);
        member(ordered);
        break;
    case 1:
        ONE_OF("SCARD", "TYPE", "EXISTS", "PERSIST", "GET");
        set_key(ordered);
        break;
    case 2:
        if (ordered)
            ONE_OF("SMEMBERS", "SMEMBERS", "OBJECT");
        else
            text("SCARD");
        set_key(ordered);
        break;
    case 3:
        text("SISMEMBER");
        set_key(ordered);
        member(ordered);
        break;
    case 4: ask_several_sets(ordered); break;
    default: ask_members(ordered);
    }
    send_request();
}

static void sets_are_the_same(void **state)
{
    static const uint32_t sizes[] = {10, 60, 300, 4000};

    (void)state;
    skip_alone();
    for (unsigned round = 0; round < rounds(ROUNDS); round++) {
        rng = UINT64_C(2862933555777941757) + round * UINT64_C(1000003);
        names = sizes[round % 4];
        reset_servers(round % 2 == 1);
        compare_batches(round, BATCHES * (names > 100 ? 3 : 1), BATCH, ask_set);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(hashes_are_the_same),
                                       cmocka_unit_test(sets_are_the_same)};

    return cmocka_run_group_tests(tests, start_both, stop_both);
}
