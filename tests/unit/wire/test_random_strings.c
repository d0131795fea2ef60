/* test_random_strings.c - sends thousands of random requests to Corral and to redis-server. Some are about
 * parts of strings, bits, numbers and subsequences. Others are about keys, expiry, databases and
 * transactions, from two clients in turn. Every byte of the replies must be the same.
 *
 * Most words make sense, and some do not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/support/twins.h"

enum { ROUNDS = 8, BATCHES = 20, BATCH = 50, WORD_MAX = 400000 };

static void odd_number(void)
{
    ONE_OF("", "x", "01", "-0", "+1", " 1", "1 ", "1.0", "9223372036854775807", "-9223372036854775808",
           "9223372036854775808", "-9223372036854775809", "4294967296", "-1", "0", "0x1");
}

static void key(void)
{
    char name[8];

    snprintf(name, sizeof name, "k%u", roll(8));
    text(name);
}

/* Adds a position in a value, mostly near the value. `scale` is 8 for bits. */
static void position(uint32_t scale)
{
    if (one_in(40))
        odd_number();
    else if (one_in(12))
        number((int64_t)roll(150000 * scale) - 1000);
    else
        number((int64_t)roll(60 * scale) - 20 * (int64_t)scale);
}

static void offset(uint32_t scale)
{
    if (one_in(40))
        odd_number();
    else
        number(roll(one_in(40) ? 300000 * scale : 50 * scale));
}

static void value(void)
{
    static uint8_t data[WORD_MAX];
    size_t len = one_in(60) ? roll(WORD_MAX) : one_in(8) ? roll(3000) : roll(30);

    switch (roll(4)) {
    case 0: memset(data, 0, len); break;
    case 1: memset(data, 0xff, len); break;
    case 2:
        for (size_t i = 0; i < len; i++)
            data[i] = (uint8_t)roll(256);
        break;
    default:
        for (size_t i = 0; i < len; i++)
            data[i] = (uint8_t)('a' + roll(4));
    }
    if (len > 0 && one_in(3))
        data[roll((uint32_t)len)] = (uint8_t)roll(256);
    word(data, len);
}

static void ask_set(void)
{
    text("SET");
    key();
    value();
    if (one_in(4)) {
        text("EXAT"); /* an absolute time means the same to both servers, even if one is late */
        number(4102444800);
    }
}

static void ask_range(void)
{
    ONE_OF("GETRANGE", "SUBSTR");
    key();
    position(1);
    position(1);
}

static void ask_setrange(void)
{
    text("SETRANGE");
    key();
    offset(1);
    if (one_in(5))
        text("");
    else if (one_in(50))
        value();
    else
        ONE_OF("x", "hello", "a longer piece of text that reaches further");
}

static void ask_append(void)
{
    text("APPEND");
    key();
    if (one_in(30))
        value();
    else
        ONE_OF("", "x", "abc", "some more");
}

static void ask_bit(void)
{
    if (one_in(3)) {
        text("GETBIT");
        key();
        offset(8);
        return;
    }
    text("SETBIT");
    key();
    offset(8);
    if (one_in(30))
        odd_number();
    else
        number(roll(2));
}

/* Adds a range of bits, which is always valid. For a missing key, redis 7.0 does not check the range, but 7.4
 * does. */
static void bit_range(uint32_t words)
{
    for (uint32_t i = 0; i < words && i < 2; i++)
        number((int64_t)roll(one_in(12) ? 600000 : 240) - 80);
    if (words > 2)
        ONE_OF("BIT", "byte", "Bit", "BYTE");
}

static void ask_bitcount(void)
{
    text("BITCOUNT");
    key();
    bit_range(one_in(4) ? 0 : 2 + roll(2));
}

static void ask_bitpos(void)
{
    text("BITPOS");
    key();
    if (one_in(30))
        odd_number();
    else
        number(roll(2));
    bit_range(roll(4));
}

static void ask_bitop(void)
{
    text("BITOP");
    if (one_in(30))
        text("NAND");
    else
        ONE_OF("AND", "or", "XOR", "Not", "NOT");
    key();
    for (uint32_t n = one_in(2) ? 1 : 1 + roll(6); n > 0; n--)
        key();
}

static void field_type(void)
{
    char type[8];

    if (one_in(60)) {
        ONE_OF("u64", "i65", "u0", "i0", "U8", "x8", "8", "", "u", "i-1", "u08");
        return;
    }
    if (one_in(2))
        snprintf(type, sizeof type, "i%u", 1 + roll(64));
    else
        snprintf(type, sizeof type, "u%u", 1 + roll(63));
    text(type);
}

static void field_offset(void)
{
    char at[16];

    if (one_in(3)) {
        snprintf(at, sizeof at, "#%u", roll(12));
        text(at);
    } else if (one_in(60)) {
        ONE_OF("#", "##1", "#-1", "-1", "x", "4294967296");
    } else {
        offset(8);
    }
}

/* With OVERFLOW SAT, redis itself overflows for numbers below -2^62, and stores the largest number instead of
 * the smallest. Corral does not, so such numbers are left out. */
static void field_operand(bool of_set)
{
    int64_t any = (int64_t)(rng * UINT64_C(0x9e3779b97f4a7c15));

    switch (roll(12)) {
    case 0:
        if (of_set)
            ONE_OF("", "x", "01", "9223372036854775807", "9223372036854775808", "-4611686018427387904");
        else
            odd_number();
        break;
    case 1: number(of_set ? any / 2 : any); break;
    default: number((int64_t)roll(600) - 300);
    }
}

static void ask_bitfield(void)
{
    bool reads_only = one_in(4);

    ONE_OF("BITFIELD", "BITFIELD", "BITFIELD", "BITFIELD_RO");
    key();
    for (uint32_t n = roll(7); n > 0; n--) {
        if (one_in(3)) {
            text("OVERFLOW");
            if (one_in(40))
                text("NONE");
            else
                ONE_OF("WRAP", "sat", "Fail");
        }
        if (reads_only || one_in(4)) {
            text("GET");
            field_type();
            field_offset();
            continue;
        }
        bool sets = one_in(3);
        text(sets ? "SET" : "incrby");
        field_type();
        field_offset();
        if (!one_in(100))
            field_operand(sets);
    }
}

static void ask_lcs(void)
{
    text("LCS");
    key();
    key();
    for (uint32_t n = roll(4); n > 0; n--) {
        switch (roll(5)) {
        case 0: text("LEN"); break;
        case 1: text("idx"); break;
        case 2: text("WITHMATCHLEN"); break;
        case 3:
            text("MINMATCHLEN");
            if (one_in(20))
                odd_number();
            else
                number(roll(6));
            break;
        default: text(one_in(10) ? "IDXX" : "IDX");
        }
    }
}

static void decimal(void)
{
    char digits[64];

    if (one_in(4)) {
        ONE_OF("0", "-0", "0.1", "-0.1", "1e10", "1e-17", "1e-18", "1e300", "-1e300", "1e4932", "inf", "-inf",
               "nan", "1e5000", "1e-5000", "", " 1", "1 ", "0x10", "0x1p-3", "+5", ".5", "5.", ".", "1e",
               "1,5", "Infinity", "3.0e3", "123456789012345678901234567890", "00012",
               "1.7976931348623157e308");
        return;
    }
    snprintf(digits, sizeof digits, "%s%u.%u", one_in(2) ? "-" : "", roll(100000), roll(1000000000));
    text(digits);
}

static void ask_float(void)
{
    char name[8];

    if (one_in(15)) {
        text("SET");
        snprintf(name, sizeof name, "f%u", roll(4));
        text(name);
    } else {
        text("INCRBYFLOAT");
        snprintf(name, sizeof name, one_in(30) ? "k%u" : "f%u", roll(4));
        text(name);
    }
    decimal();
}

static void ask_about_key(void)
{
    ONE_OF("STRLEN", "GET", "EXISTS", "DEL", "GETDEL", "PERSIST", "GETEX");
    key();
}

static void make_request(void)
{
    static void (*const kinds[])(void) = {ask_set,      ask_set,    ask_range, ask_range,    ask_setrange,
                                          ask_setrange, ask_append, ask_bit,   ask_bit,      ask_bitcount,
                                          ask_bitpos,   ask_bitpos, ask_bitop, ask_bitfield, ask_bitfield,
                                          ask_bitfield, ask_lcs,    ask_float, ask_float,    ask_about_key};

    kinds[roll(sizeof kinds / sizeof *kinds)]();
    send_request();
}

/* ---- requests about keys ---- */

static void few_keys(unsigned n)
{
    char name[8];

    for (; n > 0; n--) {
        snprintf(name, sizeof name, "k%u", roll(6));
        text(name);
    }
}

/* Adds an absolute time that means the same to both servers, even if one is late: far in the future, or
 * none. */
static void moment(bool in_ms)
{
    int64_t far = INT64_C(4102444800) + roll(1000);

    if (one_in(12))
        ONE_OF("0", "-1", "x", "", "1.0", "+1", "9223372036854775807", "9223372036854775808");
    else
        number(in_ms ? far * 1000 : far);
}

/* Adds a duration that is refused or has passed already. */
static void bad_span(void)
{
    ONE_OF("0", "-1", "x", "", "01", "9223372036854775807", "9223372036854775808", "-9223372036854775808");
}

static void database(void)
{
    if (one_in(20))
        ONE_OF("16", "-1", "x", "", "4294967296", "01");
    else
        number(roll(4));
}

static void ask_set_with(void)
{
    text(one_in(4) ? "set" : "SET");
    few_keys(1);
    ONE_OF("v", "10", "", "hello world", "3.5");
    for (unsigned n = one_in(2) ? 0 : 1 + roll(3); n > 0; n--) {
        switch (roll(9)) {
        case 0: text("NX"); break;
        case 1: text("xx"); break;
        case 2: text("GET"); break;
        case 3: text("KEEPTTL"); break;
        case 4:
            text("EXAT");
            moment(false);
            break;
        case 5:
            text("PXAT");
            moment(true);
            break;
        case 6:
            text("EX");
            bad_span();
            break;
        case 7:
            text("PX");
            bad_span();
            break;
        default: ONE_OF("EXAT", "BAD"); break;
        }
    }
}

static void ask_time(void)
{
    bool in_ms = one_in(2);

    switch (roll(7)) {
    case 0:
        text(in_ms ? "PEXPIRE" : "EXPIRE");
        few_keys(1);
        bad_span();
        break;
    case 1:
        text(in_ms ? "PSETEX" : "SETEX");
        few_keys(1);
        bad_span();
        text("v");
        break;
    case 2:
        ONE_OF("EXPIRETIME", "PEXPIRETIME", "PERSIST");
        few_keys(1);
        break;
    case 3:
        text("GETEX");
        few_keys(1);
        switch (roll(5)) {
        case 0: text("PERSIST"); break;
        case 1:
            text("EXAT");
            moment(false);
            break;
        case 2:
            text("PXAT");
            moment(true);
            break;
        case 3:
            text("EX");
            bad_span();
            break;
        default: break;
        }
        break;
    default:
        text(in_ms ? "PEXPIREAT" : "EXPIREAT");
        few_keys(1);
        moment(in_ms);
        for (unsigned n = one_in(2) ? 0 : 1 + one_in(6); n > 0; n--)
            ONE_OF("NX", "XX", "GT", "LT", "gt", "ZZ");
    }
}

static void ask_moving(void)
{
    switch (roll(8)) {
    case 0:
    case 1:
        ONE_OF("RENAME", "RENAMENX");
        few_keys(2);
        break;
    case 2:
    case 3:
        text("COPY");
        few_keys(2);
        if (one_in(3)) {
            text("DB");
            database();
        }
        if (one_in(3))
            text("REPLACE");
        break;
    case 4:
        text("MOVE");
        few_keys(1);
        database();
        break;
    case 5:
        text("SWAPDB");
        database();
        database();
        break;
    case 6: text(one_in(4) ? "FLUSHDB" : "DBSIZE"); break;
    default:
        text("SELECT");
        database();
        break;
    }
}

static void ask_several(void)
{
    switch (roll(4)) {
    case 0:
        ONE_OF("DEL", "UNLINK", "EXISTS", "TOUCH", "MGET");
        few_keys(1 + roll(4));
        break;
    case 1:
        ONE_OF("MSET", "MSETNX");
        for (unsigned n = 1 + roll(3); n > 0; n--)
            few_keys(2); /* the second is the value */
        break;
    case 2:
        ONE_OF("GET", "GETDEL", "TYPE", "STRLEN", "INCR", "DECR");
        few_keys(1);
        break;
    default:
        ONE_OF("GETSET", "SETNX", "APPEND", "INCRBY", "DECRBY");
        few_keys(1);
        number(roll(100));
        break;
    }
}

static void ask_transaction(void)
{
    switch (roll(6)) {
    case 0:
    case 1: text("MULTI"); break;
    case 2:
    case 3: text("EXEC"); break;
    case 4:
        text("WATCH");
        few_keys(1 + roll(2));
        break;
    default: ONE_OF("DISCARD", "UNWATCH", "NOSUCH", "GET", "KEYS"); break;
    }
}

static void make_key_request(void)
{
    static void (*const kinds[])(void) = {ask_set_with,    ask_set_with,   ask_time,    ask_time,
                                          ask_moving,      ask_moving,     ask_several, ask_several,
                                          ask_transaction, ask_transaction};

    kinds[roll(sizeof kinds / sizeof *kinds)]();
    send_request();
}

/* ---- comparing ---- */

/* Compares all remaining keys and their times to live. */
static void compare_all(unsigned round)
{
    char name[8];

    for (unsigned i = 0; i < 12; i++) {
        snprintf(name, sizeof name, "%c%u", i < 8 ? 'k' : 'f', i % 8);
        text("GET");
        text(name);
        send_request();
        text("EXPIRETIME");
        text(name);
        send_request();
    }
    compare(round);
}

static void replies_are_the_same(void **state)
{
    (void)state;
    skip_alone();
    for (unsigned round = 0; round < rounds(ROUNDS); round++) {
        rng = UINT64_C(88172645463325252) + round * UINT64_C(1000003);
        reset_servers(round % 2 == 1);
        compare_batches(round, BATCHES, BATCH, make_request);
        compare_all(round);
    }
}

static const char *with_empty_arguments(const char *reply)
{
    if (strcmp(reply, "ERR unknown command 'NOSUCH'") != 0)
        return NULL;
    return "ERR unknown command 'NOSUCH', with args beginning with: ";
}

/* Each client ends its MULTI at the end of its turn. Otherwise the word that marks the end of the replies
 * would be queued, too. Its watched keys stay watched while the other client has its turn. */
static void keys_are_the_same(void **state)
{
    (void)state;
    skip_alone();
    as_in_redis_7_0 = with_empty_arguments;
    for (unsigned round = 0; round < rounds(ROUNDS); round++) {
        rng = UINT64_C(1181783497276652981) + round * UINT64_C(1000003);
        for (speaker = 0; speaker < 2; speaker++) {
            reset_servers(round % 2 == 1);
        }
        for (unsigned i = 0; i < 4 * BATCHES; i++) {
            speaker = i % 2;
            for (unsigned n = 1 + roll(12); n > 0; n--)
                make_key_request();
            text("DISCARD");
            send_request();
            compare(round);
        }
    }
    speaker = 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(replies_are_the_same),
                                       cmocka_unit_test(keys_are_the_same)};

    return cmocka_run_group_tests(tests, start_both, stop_both);
}
