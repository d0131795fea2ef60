/* test_random_hyperloglog.c - counts random elements with Corral and with redis-server. The estimates must be
 * the same, and so must the bytes of the values. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/support/twins.h"

enum { ROUNDS = 6, BATCHES = 12, BATCH = 40 };

static uint32_t many; /* the greatest number of elements in a request */

static void key(void)
{
    if (one_in(80))
        ONE_OF("string", "list");
    else
        ONE_OF("a", "b", "c", "d");
}

static void element(void)
{
    char name[40];

    if (one_in(50)) {
        ONE_OF("", "a", "an element of some length", "12345678", "123456789");
        return;
    }
    snprintf(name, sizeof name, "e%u", roll(1000000));
    text(name);
}

/* Stores short values in the sparse format, right and wrong ones. */
static void set_by_hand(void)
{
    static const struct {
        const char *bytes;
        size_t len;
    } values[] = {
        {"HYLL\1\0\0\0\0\0\0\0\0\0\0\200\177\377", 18}, {"HYLL\1\0\0\0\0\0\0\0\0\0\0\200\177\376\200", 19},
        {"HYLL\1\0\0\0\0\0\0\0\0\0\0\200", 16},         {"HYLL\0\0\0\0\0\0\0\0\0\0\0\200\177\377", 18},
        {"HYLL\2\0\0\0\0\0\0\0\0\0\0\200\177\377", 18}, {"HYLL\1\0\0\0\7\0\0\0\0\0\0\0\177\377", 18}};
    unsigned which = roll(sizeof values / sizeof *values);

    text("SET");
    key();
    word(values[which].bytes, values[which].len);
}

static void make_request(void)
{
    switch (roll(12)) {
    case 0:
    case 1:
    case 2:
        text("PFCOUNT");
        for (unsigned n = 1 + (one_in(3) ? roll(4) : 0); n > 0; n--)
            key();
        break;
    case 3:
        text("GET");
        key();
        break;
    case 4:
        if (one_in(6)) {
            set_by_hand();
            break;
        }
        ONE_OF("DEL", "STRLEN", "TYPE");
        key();
        break;
    case 5:
        text("PFMERGE");
        for (unsigned n = 1 + roll(4); n > 0; n--)
            key();
        break;
    default:
        text("PFADD");
        key();
        for (unsigned n = one_in(30) ? 0 : 1 + roll(many); n > 0; n--)
            element();
    }
    send_request();
}

static void estimates_and_bytes_are_the_same(void **state)
{
    (void)state;
    skip_alone();
    for (unsigned round = 0; round < rounds(ROUNDS); round++) {
        rng = UINT64_C(1442695040888963407) + round * UINT64_C(1000003);
        many = (uint32_t[]){2, 30, 300}[round % 3];
        reset_servers(round % 2 == 1);
        text("SET");
        text("string");
        text("some text that is no such value");
        send_request();
        text("RPUSH");
        text("list");
        text("x");
        send_request();
        compare_batches(round, BATCHES, BATCH, make_request);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(estimates_and_bytes_are_the_same)};

    return cmocka_run_group_tests(tests, start_both, stop_both);
}
