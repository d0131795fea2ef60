/* test_random_geo.c - sends random requests about places to Corral and to redis-server. The members, their
 * order, and all digits of positions and distances must be the same. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/support/twins.h"

enum { ROUNDS = 6, BATCHES = 20, BATCH = 50, TOWNS = 400 };

static double spread; /* most places are within so many degrees around a point */

static void key(void)
{
    if (one_in(80))
        ONE_OF("string", "none");
    else
        ONE_OF("a", "a", "b");
}

static void member(void)
{
    char name[20];

    snprintf(name, sizeof name, "town%u", roll(TOWNS));
    text(name);
}

/* No two members are at the same place, because redis does not define their order. */
static void degrees(double middle)
{
    char word[60];
    double v = middle + spread * ((double)roll(2000001) / 1000000 - 1);

    snprintf(word, sizeof word, "%.*f", (int)(7 + roll(6)), one_in(200) ? v * 5 : v);
    text(word);
}

static void place(void)
{
    if (one_in(200)) {
        ONE_OF("x", "", "181", "nan", "inf");
        text("0");
        return;
    }
    degrees(13);
    degrees(38);
}

static void unit(void)
{
    if (one_in(60))
        ONE_OF("yd", "");
    else
        ONE_OF("m", "km", "ft", "mi", "KM");
}

static void length(void)
{
    char word[40];

    if (one_in(100)) {
        ONE_OF("x", "-1", "0", "1e9");
        return;
    }
    snprintf(word, sizeof word, "%.3f", (double)roll(1000) * spread * (one_in(3) ? 100 : 1));
    text(word);
}

static void options(bool stores)
{
    for (unsigned n = roll(4); n > 0; n--) {
        switch (roll(9)) {
        case 0:
        case 1:
            text("COUNT");
            ONE_OF("1", "3", "10", "100", "0", "x");
            break;
        case 2: text("ASC"); break;
        case 3: text("DESC"); break;
        case 4: one_in(3) ? text("ANY") : text("ASC"); break;
        default:
            if (!stores || one_in(20))
                ONE_OF("WITHDIST", "WITHHASH", "WITHCOORD", "withdist", "withcoord");
        }
    }
}

static void ask_adding(void)
{
    text("GEOADD");
    key();
    if (one_in(4))
        ONE_OF("NX", "XX", "CH", "ch");
    for (unsigned n = 1 + roll(8); n > 0; n--) {
        place();
        member();
    }
    if (one_in(100))
        text("x");
}

static void ask_members(void)
{
    ONE_OF("GEOPOS", "GEOHASH");
    key();
    for (unsigned n = roll(5); n > 0; n--)
        member();
}

static void ask_distance(void)
{
    text("GEODIST");
    key();
    member();
    member();
    if (one_in(2))
        unit();
}

static void ask_search(void)
{
    bool stores = one_in(6);

    text(stores ? "GEOSEARCHSTORE" : "GEOSEARCH");
    if (stores)
        text("c");
    key();
    if (one_in(2)) {
        text("FROMMEMBER");
        member();
    } else if (!one_in(50)) {
        text("FROMLONLAT");
        place();
    }
    if (one_in(2)) {
        text("BYRADIUS");
        length();
        unit();
    } else if (!one_in(50)) {
        text("BYBOX");
        length();
        length();
        unit();
    }
    if (stores && one_in(2))
        text("STOREDIST");
    options(stores);
}

static void ask_radius(void)
{
    bool stores = one_in(6), by_member = one_in(2), only_reads = one_in(3);

    if (by_member)
        text(only_reads ? "GEORADIUSBYMEMBER_RO" : "GEORADIUSBYMEMBER");
    else
        text(only_reads ? "GEORADIUS_RO" : "GEORADIUS");
    key();
    by_member ? member() : place();
    length();
    unit();
    options(stores);
    if (stores) {
        ONE_OF("STORE", "STOREDIST");
        text("c");
    }
}

static void make_request(void)
{
    static void (*const kinds[])(void) = {ask_adding, ask_adding, ask_members, ask_distance,
                                          ask_search, ask_search, ask_search,  ask_radius};

    if (one_in(12)) {
        text("ZRANGE");
        text("c");
        text("0");
        text("-1"); /* the scores are distances now, which redis 7.0 writes with more digits */
    } else {
        kinds[roll(sizeof kinds / sizeof *kinds)]();
    }
    send_request();
}

/* Redis 8 writes a coordinate with as few digits as possible. Distances still have four decimals. */
static const char *with_17_decimals(const char *reply)
{
    static char digits[400];
    const char *point = strchr(reply, '.');
    char *end;
    double coordinate = strtod(reply, &end);
    int len;

    if (*end != '\0' || point == NULL || strlen(point + 1) <= 4)
        return NULL;
    len = snprintf(digits, sizeof digits, "%.17f", coordinate);
    while (digits[len - 1] == '0')
        digits[--len] = '\0';
    return digits;
}

static void places_are_the_same(void **state)
{
    static const double sizes[] = {0.01, 0.5, 8, 40};

    (void)state;
    skip_alone();
    as_in_redis_7_0 = with_17_decimals;
    for (unsigned round = 0; round < rounds(ROUNDS); round++) {
        rng = UINT64_C(1442695040888963407) + round * UINT64_C(1000003);
        spread = sizes[round % 4];
        reset_servers(round / 4 % 2 == 1);
        compare_batches(round, BATCHES, BATCH, make_request);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(places_are_the_same)};

    return cmocka_run_group_tests(tests, start_both, stop_both);
}
