/* test_random_sorted.c - sends thousands of random requests about sorted sets to Corral and to redis-server.
 *
 * Scores are multiples of 1/4, because redis 7.0 and 7.2 write them in the same way. Both servers sort
 * members by their scores. So all commands that list members can be compared, except for ZSCAN of large sets.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/support/twins.h"

enum { ROUNDS = 8, BATCHES = 20, BATCH = 50 };

static uint32_t names;  /* the number of different members */
static uint32_t scores; /* the number of different scores */

static void key(void)
{
    char name[8];

    if (one_in(60)) {
        text("string");
        return;
    }
    snprintf(name, sizeof name, "k%u", roll(3));
    text(name);
}

static void member(void)
{
    char name[100];

    if (one_in(50)) {
        ONE_OF("", "a member with a longer name than most", "0", "-1", "nx", "m");
        return;
    }
    snprintf(name, sizeof name,
             names > 60 && one_in(2000) ? "m%u and then some more, so that it is longer than what redis packs"
                                        : "m%u",
             roll(names));
    text(name);
}

static void score(void)
{
    char number[40];

    if (scores == 1 && one_in(60)) { /* the order of names has a meaning only if all scores are the same */
        ONE_OF("", "x", "nan", " 0", "0x0", "1e-400");
        return;
    }
    if (scores > 1 && one_in(60)) {
        ONE_OF("", "x", "inf", "-inf", "+inf", "nan", "1e3", " 1", "1 ", "0x10", "1e400", "1e-400", "01",
               "+5", "1.");
        return;
    }
    snprintf(number, sizeof number, "%.2f", ((double)roll(scores) - scores / 4) / 4);
    text(number);
}

static void bound(void)
{
    char number[40];

    if (one_in(5)) {
        ONE_OF("-inf", "+inf", "inf", "(inf", "(-inf", "", "(", " 1", "x", "(x", "1 ", "nan", "-", "+");
        return;
    }
    snprintf(number, sizeof number, "%s%.2f", one_in(3) ? "(" : "", ((double)roll(scores) - scores / 4) / 4);
    text(number);
}

static void name_bound(void)
{
    char name[40];

    if (one_in(4)) {
        ONE_OF("-", "+", "-", "+", "[", "(", "", "x", "-x", "+x");
        return;
    }
    snprintf(name, sizeof name, "%sm%u", one_in(3) ? "(" : "[", roll(names));
    text(name);
}

static void rank(void)
{
    if (one_in(60))
        ONE_OF("", "x", "1.5", "9223372036854775807", "-9223372036854775808", "9223372036854775808");
    else if (one_in(2))
        ONE_OF("0", "-1", "1", "-2", "5");
    else
        number((int64_t)roll(2 * names) - names);
}

static void limit(void)
{
    if (one_in(3)) {
        text("LIMIT");
        rank();
        if (!one_in(50))
            rank();
    }
}

static void ask_adding(void)
{
    text("ZADD");
    key();
    if (one_in(3))
        ONE_OF("NX", "XX", "GT", "LT", "CH", "ch", "INCR");
    if (one_in(6))
        ONE_OF("NX", "XX", "GT", "LT", "CH", "INCR");
    for (unsigned n = one_in(3) ? 1 + roll(6) : 1; n > 0; n--) {
        score();
        if (!one_in(200))
            member();
    }
}

static void ask_sum(void)
{
    text("ZINCRBY");
    key();
    score();
    member();
}

static void ask_members(void)
{
    ONE_OF("ZREM", "ZMSCORE", "ZMSCORE");
    key();
    for (unsigned n = one_in(60) ? 0 : 1 + roll(4); n > 0; n--)
        member();
}

static void ask_member(void)
{
    ONE_OF("ZSCORE", "ZRANK", "ZREVRANK", "ZREM");
    key();
    member();
}

static void ask_ranks(void)
{
    ONE_OF("ZRANGE", "ZREVRANGE", "ZRANGE");
    key();
    rank();
    rank();
    if (one_in(3))
        ONE_OF("WITHSCORES", "withscores", "REV", "BYSCORE", "LIMIT", "x");
    if (one_in(6))
        ONE_OF("WITHSCORES", "REV", "BYLEX", "LIMIT", "x");
}

static void ask_scores(void)
{
    unsigned which = roll(4);

    if (which == 0)
        text("ZRANGE");
    else
        ONE_OF("ZRANGEBYSCORE", "ZREVRANGEBYSCORE");
    key();
    bound();
    bound();
    if (which == 0)
        text("BYSCORE");
    if (which == 0 && one_in(2))
        text("REV");
    limit();
    if (one_in(3))
        ONE_OF("WITHSCORES", "WITHSCORES", "WITHSCORES", "BYLEX", "REV");
}

static void ask_names(void)
{
    unsigned which = roll(4);

    if (which == 0)
        text("ZRANGE");
    else
        ONE_OF("ZRANGEBYLEX", "ZREVRANGEBYLEX");
    key();
    name_bound();
    name_bound();
    if (which == 0)
        text("BYLEX");
    if (which == 0 && one_in(2))
        text("REV");
    limit();
    if (one_in(20))
        ONE_OF("WITHSCORES", "REV");
}

static void ask_count(void)
{
    if (scores == 1 && one_in(2)) {
        text("ZLEXCOUNT");
        key();
        name_bound();
        name_bound();
        return;
    }
    text("ZCOUNT");
    key();
    bound();
    bound();
}

static void ask_removing(void)
{
    switch (roll(scores == 1 ? 4 : 3)) {
    case 0:
        ONE_OF("ZPOPMIN", "ZPOPMAX");
        key();
        if (one_in(2))
            ONE_OF("0", "1", "3", "10", "-1", "x", "");
        break;
    case 1:
        text("ZREMRANGEBYRANK");
        key();
        rank();
        rank();
        break;
    case 2:
        text("ZREMRANGEBYSCORE");
        key();
        bound();
        bound();
        break;
    default:
        text("ZREMRANGEBYLEX");
        key();
        name_bound();
        name_bound();
    }
}

static void set_member(void)
{
    text("SADD");
    text("s");
    member();
}

static void keys(void)
{
    unsigned n = 1 + roll(3);

    if (one_in(40)) {
        ONE_OF("0", "x", "9", "-1");
        return;
    }
    number(n);
    for (; n > 0; n--)
        one_in(4) ? text("s") : key();
}

/* The sum of such scores does not depend on the order of adding. */
static void ask_several(void)
{
    unsigned which = roll(5);

    if (which == 0) {
        text("ZINTERCARD");
        keys();
        if (one_in(2))
            text("LIMIT");
        if (one_in(2))
            rank();
        return;
    }
    if (which == 1) {
        text("ZMPOP");
        keys();
        ONE_OF("MIN", "MAX", "min", "x");
        if (one_in(2))
            text("COUNT");
        if (one_in(2))
            ONE_OF("1", "3", "0", "x");
        return;
    }
    if (which == 2) {
        ONE_OF("ZUNIONSTORE", "ZINTERSTORE", "ZDIFFSTORE");
        key();
    } else {
        ONE_OF("ZUNION", "ZINTER", "ZDIFF");
    }
    keys();
    if (one_in(3)) {
        text("WEIGHTS");
        for (unsigned n = 1 + roll(3); n > 0; n--)
            ONE_OF("1", "2", "-1", "0.5", "3", "x");
    }
    if (one_in(3)) {
        text("AGGREGATE");
        ONE_OF("SUM", "MIN", "MAX", "min", "x");
    }
    if (one_in(3))
        text("WITHSCORES");
}

static void ask_storing(void)
{
    text("ZRANGESTORE");
    key();
    key();
    if (one_in(2)) {
        rank();
        rank();
    } else {
        bound();
        bound();
        text("BYSCORE");
        limit();
    }
    if (one_in(5))
        ONE_OF("REV", "WITHSCORES");
}

static void ask_key(void)
{
    switch (roll(7)) {
    case 0:
        ONE_OF("COPY", "RENAME");
        key();
        key();
        break;
    case 1:
        text("ZSCAN");
        key();
        text(names < 60 ? "0" : "x");
        break;
    case 2:
        text("OBJECT");
        text("ENCODING");
        key();
        break;
    default: ONE_OF("TYPE", "EXISTS", "ZCARD", "GET", "HGET", "HLEN", "ZCARD"); key();
    }
}

static void make_request(void)
{
    static void (*const kinds[])(void) = {ask_adding, ask_adding,  ask_adding, ask_adding,
                                          ask_sum,    ask_members, ask_member, ask_member,
                                          ask_ranks,  ask_scores,  ask_scores, ask_count};
    unsigned which = roll(40);

    if (which == 0)
        ask_removing();
    else if (which == 6 && scores > 1)
        one_in(4) ? ask_storing() : one_in(3) ? set_member() : ask_several();
    else if (which < 3)
        ask_key();
    else if (which < 6 && scores == 1)
        ask_names();
    else
        kinds[roll(sizeof kinds / sizeof *kinds)]();
    send_request();
}

static void sorted_sets_are_the_same(void **state)
{
    static const struct {
        uint32_t names, scores;
    } sizes[] = {{5, 8}, {40, 40}, {90, 1}, {1000, 10}, {3000, 4000}, {1000, 1}};

    (void)state;
    skip_alone();
    for (unsigned round = 0; round < rounds(ROUNDS); round++) {
        rng = UINT64_C(1442695040888963407) + round * UINT64_C(1000003);
        names = sizes[round % 6].names;
        scores = sizes[round % 6].scores;
        reset_servers(round % 2 == 1);
        compare_batches(round, BATCHES * (names > 100 ? 4 : 1), BATCH, make_request);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(sorted_sets_are_the_same)};

    return cmocka_run_group_tests(tests, start_both, stop_both);
}
