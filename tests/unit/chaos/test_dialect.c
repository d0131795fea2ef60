/* test_dialect.c - the clients of tests/chaos read replies correctly, however they are cut, and notice values
 * that are damaged or belong to another key. */
#include "tests/chaos/dialect.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { BUSY_10 = 20, BUSY_11, TAGGED_3 = 77, SHORT = 5, LONG = 1009 };

/* Returns a value as memcached clients send it, between the first line and the last line end. */
static struct text value_of(unsigned key, uint64_t number)
{
    struct request set = {.kind = SET, .count = 1, .keys = {(uint16_t)key}, .value = number};
    struct text sent = {0};
    size_t begin;

    request_write(&set, MEMCACHED, &sent);
    begin = (size_t)((char *)memchr(sent.bytes, '\n', sent.length) + 1 - sent.bytes);
    sent.length -= begin + 2;
    memmove(sent.bytes, sent.bytes + begin, sent.length);
    return sent;
}

static void add(struct text *out, const char *text)
{
    text_reserve(out, strlen(text));
    memcpy(out->bytes + out->length, text, strlen(text));
    out->length += strlen(text);
}

static void add_value(struct text *out, const char *before, unsigned key, uint64_t number)
{
    struct text value = value_of(key, number);
    char line[64];

    snprintf(line, sizeof line, "%s%zu\r\n", before, value.length);
    add(out, line);
    text_reserve(out, value.length + 2);
    memcpy(out->bytes + out->length, value.bytes, value.length);
    out->length += value.length;
    add(out, "\r\n");
    free(value.bytes);
}

/* Reads a reply. No part of it may count as a reply, and the bytes behind it must not be used. */
static struct answer read_answer(const struct request *request, enum dialect dialect, struct text *text)
{
    struct answer answer;
    size_t length = text->length;

    for (size_t part = 0; part < length; part += part < 200 ? 1 : 997)
        assert_int_equal(0, answer_read(request, dialect, text->bytes, part, &answer));
    add(text, "+OK\r\n");
    assert_int_equal(length, answer_read(request, dialect, text->bytes, text->length, &answer));
    free(text->bytes);
    return answer;
}

static struct answer read_line(const struct request *request, enum dialect dialect, const char *line)
{
    struct text text = {0};

    add(&text, line);
    return read_answer(request, dialect, &text);
}

static void test_values_and_misses(void **state)
{
    const struct request get = {.kind = GET, .count = 3, .keys = {BUSY_10, BUSY_11, TAGGED_3}};
    struct text resp = {0}, memcached = {0};

    (void)state;
    add(&resp, "*3\r\n");
    add_value(&resp, "$", BUSY_10, LONG);
    add(&resp, "$-1\r\n");
    add_value(&resp, "$", TAGGED_3, SHORT);
    add_value(&memcached, "VALUE busy:10 0 ", BUSY_10, LONG);
    add_value(&memcached, "VALUE tagged:03 0 ", TAGGED_3, SHORT);
    add(&memcached, "END\r\n");
    for (int i = 0; i < 2; i++) {
        struct answer answer = read_answer(&get, i == 0 ? RESP : MEMCACHED, i == 0 ? &resp : &memcached);

        assert_int_equal(OK, answer.outcome);
        assert_int_equal(LONG, answer.values[0]);
        assert_int_equal(0, answer.values[1]);
        assert_int_equal(SHORT, answer.values[2]);
    }
}

static void test_mixed_values_are_recognised(void **state)
{
    const struct request get = {.kind = GET, .count = 1, .keys = {BUSY_10}};
    struct text torn = {0}, crossed = {0};

    (void)state;
    add_value(&torn, "$", BUSY_10, LONG);
    torn.bytes[torn.length - 100] ^= 1;
    assert_int_equal(UINT64_MAX, read_answer(&get, RESP, &torn).values[0]);
    add_value(&crossed, "$", BUSY_11, SHORT);
    assert_int_equal(UINT64_MAX, read_answer(&get, RESP, &crossed).values[0]);
}

static void test_writes(void **state)
{
    const struct request set = {.kind = SET, .count = 1, .keys = {BUSY_10}, .value = SHORT};
    const struct request removal = {.kind = DEL, .count = 1, .keys = {BUSY_10}};

    (void)state;
    assert_int_equal(OK, read_line(&set, RESP, "+OK\r\n").outcome);
    assert_int_equal(OK, read_line(&set, MEMCACHED, "STORED\r\n").outcome);
    assert_int_equal(OK, read_line(&removal, RESP, ":0\r\n").outcome);
    assert_int_equal(OK, read_line(&removal, MEMCACHED, "NOT_FOUND\r\n").outcome);
    assert_int_equal(REFUSED, read_line(&set, RESP, "-CLUSTERDOWN try again\r\n").outcome);
    assert_int_equal(UNKNOWN, read_line(&set, MEMCACHED, "SERVER_ERROR the outcome is unknown\r\n").outcome);
}

static void test_a_reply_to_another_request(void **state)
{
    const struct request get = {.kind = GET, .count = 1, .keys = {BUSY_10}};
    struct answer answer;

    (void)state;
    assert_int_equal(-1, answer_read(&get, RESP, "+OK\r\n", 5, &answer));
    assert_int_equal(-1, answer_read(&get, MEMCACHED, "VALUE busy:11 0 1\r\nx\r\nEND\r\n", 27, &answer));
}

static void test_resp3_begins_with_hello(void **state)
{
    const struct request get = {.kind = GET, .count = 1, .keys = {BUSY_10}, .is_first = true};
    struct text hit = {0};

    (void)state;
    add(&hit, "%2\r\n$5\r\nproto\r\n:3\r\n$7\r\nmodules\r\n*0\r\n");
    add_value(&hit, "$", BUSY_10, SHORT);
    assert_int_equal(SHORT, read_answer(&get, RESP3, &hit).values[0]);
    assert_int_equal(0, read_line(&get, RESP3, "%0\r\n_\r\n").values[0]);
}

static void test_an_empty_string_is_a_miss_only_for_getrange(void **state)
{
    struct request get = {.kind = GET, .count = 1, .keys = {BUSY_10}};

    (void)state;
    assert_int_equal(UINT64_MAX, read_line(&get, RESP, "$0\r\n\r\n").values[0]);
    get.is_unusual = true;
    assert_int_equal(0, read_line(&get, RESP, "$0\r\n\r\n").values[0]);
}

static void test_meta(void **state)
{
    const struct request get = {.kind = GET, .count = 1, .keys = {BUSY_10}};
    const struct request set = {.kind = SET, .count = 1, .keys = {BUSY_10}, .value = SHORT};
    struct text hit = {0};

    (void)state;
    add_value(&hit, "VA ", BUSY_10, LONG);
    assert_int_equal(LONG, read_answer(&get, META, &hit).values[0]);
    assert_int_equal(OK, read_line(&get, META, "EN\r\n").outcome);
    assert_int_equal(OK, read_line(&set, META, "HD\r\n").outcome);
    assert_int_equal(REFUSED, read_line(&set, META, "NS\r\n").outcome);
}

/* Reads a binary reply. The dialect puts the number of the key into the opaque field of a request. */
static struct answer read_binary(const struct request *request, char status, const char *body, size_t length)
{
    char header[24] = {(char)0x81, request->kind == SET, [7] = status, [11] = (char)length};
    uint32_t opaque = request->keys[0];
    struct text text = {0};

    memcpy(header + 12, &opaque, sizeof opaque);
    text_reserve(&text, sizeof header + length);
    memcpy(text.bytes, header, sizeof header);
    memcpy(text.bytes + sizeof header, body, length);
    text.length = sizeof header + length;
    return read_answer(request, BINARY, &text);
}

static void test_binary(void **state)
{
    const struct request get = {.kind = GET, .count = 1, .keys = {BUSY_10}};
    const struct request set = {.kind = SET, .count = 1, .keys = {BUSY_10}, .value = SHORT};
    struct text value = value_of(BUSY_10, SHORT);

    (void)state;
    assert_int_equal(SHORT, read_binary(&get, 0, value.bytes, value.length).values[0]);
    assert_int_equal(OK, read_binary(&get, 1, "Not found", 9).outcome);
    assert_int_equal(OK, read_binary(&set, 0, "", 0).outcome);
    assert_int_equal(REFUSED, read_binary(&set, 5, "Not stored", 10).outcome);
    assert_int_equal(UNKNOWN, read_binary(&set, 5, "it is unknown", 13).outcome);
    free(value.bytes);
}

static void test_groups(void **state)
{
    struct request removal = {.kind = DEL, .count = 1, .keys = {BUSY_11}};
    struct text sent = {0};

    (void)state;
    request_widen(&removal, BY_PREFIX);
    assert_int_equal(10, removal.count);
    assert_int_equal(BUSY_10, removal.keys[0]);
    request_write(&removal, RESP, &sent);
    assert_memory_equal("*3\r\n$10\r\nINVALIDATE\r\n$6\r\nPREFIX\r\n$6\r\nbusy:1\r\n", sent.bytes,
                        sent.length);
    removal.keys[0] = TAGGED_3;
    request_widen(&removal, BY_TAG);
    assert_int_equal(4, removal.count);
    for (unsigned i = 0; i < removal.count; i++)
        assert_int_equal(TAGGED_3 % 4, removal.keys[i] % 4);
    free(sent.bytes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_and_misses),
        cmocka_unit_test(test_mixed_values_are_recognised),
        cmocka_unit_test(test_writes),
        cmocka_unit_test(test_a_reply_to_another_request),
        cmocka_unit_test(test_resp3_begins_with_hello),
        cmocka_unit_test(test_an_empty_string_is_a_miss_only_for_getrange),
        cmocka_unit_test(test_meta),
        cmocka_unit_test(test_binary),
        cmocka_unit_test(test_groups),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
