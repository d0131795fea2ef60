/* test_http_answer.c - answers of HTTP servers, complete, in pieces, and wrong. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/origin/http/http_answer.h"

/* 06 Nov 1994 09:00:00 */
static const instant now = {784112400000};
#define DATE  "Date: Sun, 06 Nov 1994 08:49:37 GMT\n"
#define AHEAD "Date: Sun, 06 Nov 1994 09:10:00 GMT\n" /* the clock of the origin is 10 minutes ahead */

static bool has_password;

static char why[HTTP_WHY_MAX];

/* Returns the answer with these header fields, one on each line. */
static struct answer to(enum call_kind kind, long status, const char *fields)
{
    struct http_head head = {.has_password = has_password};
    struct answer answer;

    http_head_line(&head, slice_of("HTTP/1.1 200 OK\r\n"));
    for (const char *at = fields; *at != '\0';) {
        size_t len = strcspn(at, "\n") + 1;

        http_head_line(&head, (struct slice){(const uint8_t *)at, len});
        at += len;
    }
    http_head_line(&head, slice_of("\r\n"));
    http_answer_read(&head, status, kind, slice_of("body"), now, &answer, why);
    return answer;
}

static struct answer get(long status, const char *fields)
{
    return to(CALL_GET, status, fields);
}

/* Checks for how many seconds the value may be used. */
static void is_good_for(int64_t seconds, const char *fields)
{
    struct answer a = get(200, fields);

    assert_int_equal(a.kind, ANSWER_VALUE);
    if (!a.has_max_age || a.no_store || a.max_age_s != seconds)
        fail_msg("%s: %d %d %lld", fields, a.has_max_age, a.no_store, (long long)a.max_age_s);
}

static void the_rule_decides(const char *fields)
{
    struct answer a = get(200, fields);

    if (a.has_max_age || a.no_store || a.has_grace)
        fail_msg("%s: %d %d %d", fields, a.has_max_age, a.no_store, a.has_grace);
}

static void is_not_kept(const char *fields)
{
    struct answer a = get(200, fields);

    assert_int_equal(a.kind, ANSWER_VALUE);
    if (!a.no_store && !(a.has_max_age && a.max_age_s <= 0))
        fail_msg("%s: is kept", fields);
}

/* ---- time to live ---- */

static void without_header_fields_the_rule_decides(void **state)
{
    (void)state;
    the_rule_decides("");
    the_rule_decides(DATE "Content-Type: text/html\nVary: Accept-Encoding, Cookie\nETag: \"x: y\"\n");
    the_rule_decides("X-Cache-Control: no-store\nCache-Control: public\nPragma: no-cache\n");
    the_rule_decides("nonsense\n: x\nExpiresX: 0\n");
}

static void expires_is_relative_to_the_date_of_the_origin(void **state)
{
    (void)state;
    is_good_for(23, AHEAD "Expires: Sun, 06 Nov 1994 09:10:23 GMT\n");
    is_good_for(23, "EXPIRES:   Sunday, 06-Nov-94 09:10:23 GMT  \r\n" AHEAD);
    is_good_for(60, DATE "Expires: Sun, 06 Nov 1994 09:01:00 GMT\n");
    is_good_for(60,
                "Expires: Sun, 06 Nov 1994 09:01:00 GMT\n"); /* without a Date, the node's own clock counts */
    is_good_for(60, "Date: today\nExpires: Sun, 06 Nov 1994 09:01:00 GMT\n");
    is_good_for(60, "Expires: Sunday, 06-Nov-94 09:01:00 GMT\n");
    is_good_for(60, "Expires: Sun Nov  6 09:01:00 1994\n");
    is_good_for(60, "Expires: sun, 6-nov-1994 09:01:00 UTC\n");
    is_good_for(60, "Expires: Sun, 06 Nov 1994 10:01:00 +0100\n");
    is_good_for(INT32_MAX, "Expires: Fri, 31 Dec 9999 23:59:59 GMT\n");
}

static void an_invalid_expires_means_expired(void **state)
{
    (void)state;
    is_not_kept("Expires: 0\n");
    is_not_kept("Expires: -1\n");
    is_not_kept("Expires:\n");
    is_not_kept("Expires: now\n");
    is_not_kept("Expires: Wed, 31-Dec-69 23:59:59 GMT\n");
    is_not_kept("Expires: 2145916555\n");
    is_not_kept("Expires: 2037-11-06T08:49:37Z\n");
    is_not_kept("Expires: Fri, 06 Nov 2037 25:49:37 GMT\n");
    is_not_kept("Expires: Thu, 01-Jan-70 00:00:01 GMT\n");
    is_not_kept("Expires: Thu, 19 Nov 1981 08:52:00 GMT\n");
    is_not_kept(DATE "Expires: Sun, 06 Nov 1994 08:49:37 GMT\n");
    is_not_kept("Expires: 0\nExpires: Fri, 31 Dec 9999 23:59:59 GMT\n");
}

static void cache_control_replaces_expires(void **state)
{
    (void)state;
    is_good_for(5, "Expires: 0\nCache-Control: max-age=5\n");
    is_good_for(7, "cache-control: max-age=5\nCACHE-CONTROL :s-maxage=7\n");
    is_good_for(60, "Cache-Control: public\nExpires: Sun, 06 Nov 1994 09:01:00 GMT\n");
    is_not_kept("Cache-Control: max-age=60,\n no-store\n"); /* a field that continues on the next line */
}

static void the_age_is_subtracted(void **state)
{
    (void)state;
    is_good_for(40, "Cache-Control: max-age=60\nAge: 20\n");
    is_good_for(40, "Cache-Control: max-age=60\nAge: 20, 50\nAge: 55\n");
    is_good_for(60, "Cache-Control: max-age=60\nAge: -20\n");
    is_good_for(13, DATE "Age: 10\nExpires: Sun, 06 Nov 1994 08:50:00 GMT\n");
    is_not_kept("Cache-Control: max-age=60\nAge: 99999999999999999999999\n");
}

static void an_old_date_counts_as_the_age(void **state)
{
    (void)state;
    is_good_for(3600 - 623, "Cache-Control: max-age=3600\n" DATE);
    is_not_kept("Cache-Control: max-age=60\n" DATE);
    is_good_for(60, "Cache-Control: max-age=60\n" AHEAD);
    is_good_for(40, "Cache-Control: max-age=60\nAge: 20\n" DATE); /* Age is more exact than Date */
    is_good_for(60, "Cache-Control: max-age=60\nDate: Sun, 06 Nov 1994 08:59:58 GMT\n");
    the_rule_decides(DATE);
}

static void answers_for_a_password_are_stored_only_if_they_are_public(void **state)
{
    (void)state;
    has_password = true;
    is_not_kept("Cache-Control: max-age=60\n");
    is_not_kept("Expires: Sun, 06 Nov 1994 09:01:00 GMT\n");
    is_not_kept("Cache-Control: max-age=60, proxy-revalidate\n");
    is_not_kept("Cache-Control: public, private\n");
    is_good_for(60, "Cache-Control: max-age=60, public\n");
    is_good_for(60, "Cache-Control: s-maxage=60\n");
    is_good_for(60, "Cache-Control: max-age=60, must-revalidate\n");
    the_rule_decides(DATE);
    has_password = false;
}

static void answers_that_vary_are_not_stored(void **state)
{
    (void)state;
    is_not_kept("Vary: *\nCache-Control: max-age=60\n");
    is_not_kept("Vary: Accept\nVary: Cookie , *\n");
    is_not_kept("Pragma: No-Cache\n");
    is_not_kept("Pragma: x, no-cache\nExpires: Fri, 31 Dec 9999 23:59:59 GMT\n");
}

static void only_the_fields_of_the_last_answer_count(void **state)
{
    struct http_head head = {0};
    struct answer a;

    (void)state;
    http_head_line(&head, slice_of("HTTP/1.1 103 Early Hints\r\n"));
    http_head_line(&head, slice_of("Cache-Control: no-store\r\n"));
    http_head_line(&head, slice_of("\r\n"));
    http_head_line(&head, slice_of("HTTP/2 200\r\n"));
    http_head_line(&head, slice_of("Cache-Control: max-age=9\r\n"));
    http_head_line(&head, slice_of("\r\n"));
    http_head_line(&head, slice_of("Cache-Control: no-store\r\n")); /* a field behind the body */
    http_answer_read(&head, 200, CALL_GET, slice_of("body"), now, &a, why);
    assert_true(a.has_max_age && !a.no_store && a.max_age_s == 9);
}

/* ---- old values ---- */

static void may_be_late(const char *control, int64_t at_once, int64_t on_error)
{
    struct answer a = get(200, control);

    assert_true(a.has_grace);
    assert_int_equal(a.stale_s, at_once);
    assert_int_equal(a.stale_error_s, on_error);
}

static void the_grace_comes_from_the_header(void **state)
{
    (void)state;
    assert_false(get(200, "Cache-Control: max-age=1\n").has_grace);
    may_be_late("Cache-Control: max-age=1, stale-while-revalidate=30\n", 30, 30);
    may_be_late("Cache-Control: max-age=1, stale-if-error=600\n", 0, 600);
    may_be_late("Cache-Control: max-age=1, stale-if-error=600, stale-while-revalidate=30\n", 30, 600);
    may_be_late("Cache-Control: max-age=1, stale-if-error=0\n", 0, 0);
    may_be_late("Cache-Control: s-maxage=1\n", 0, 0);
    may_be_late("Cache-Control: s-maxage=1, stale-while-revalidate=59\n", 59, 59);
    may_be_late("Cache-Control: max-age=1, must-revalidate, stale-if-error=9, stale-while-revalidate=9\n", 0,
                0);
    may_be_late("Cache-Control: max-age=1\nCache-Control: proxy-revalidate\n", 0, 0);
}

/* ---- status codes ---- */

static void is(enum call_kind call, long status, enum answer_kind kind, const char *reason)
{
    struct answer a = to(call, status, "");

    if (a.kind != kind)
        fail_msg("%ld: %d, not %d", status, a.kind, kind);
    if (reason == NULL)
        assert_null(a.why);
    else
        assert_string_equal(a.why, reason);
}

static void statuses_of_reads(void **state)
{
    static const long refused[] = {300, 301, 303, 304, 307, 400, 401, 403, 405, 406, 414, 416, 451, 501, 505},
                      failed[] = {408, 425, 429, 500, 502, 503, 504, 507, 520, 599};
    char text[64];

    (void)state;
    is(CALL_GET, 200, ANSWER_VALUE, NULL);
    is(CALL_GET, 203, ANSWER_VALUE, NULL);
    is(CALL_GET, 204, ANSWER_VALUE, NULL);
    is(CALL_GET, 404, ANSWER_ABSENT, NULL);
    is(CALL_GET, 410, ANSWER_ABSENT, NULL);
    is(CALL_GET, 202, ANSWER_REFUSED, "it answered with status 202: the value is not there yet");
    is(CALL_GET, 206, ANSWER_REFUSED,
       "it answered with status 206: a part of the value, which nobody asked for");
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        snprintf(text, sizeof text, "it answered with status %ld", refused[i]);
        is(CALL_GET, refused[i], ANSWER_REFUSED, text);
    }
    for (size_t i = 0; i < sizeof failed / sizeof *failed; i++) {
        snprintf(text, sizeof text, "it answered with status %ld", failed[i]);
        is(CALL_GET, failed[i], ANSWER_FAILED, text);
    }
}

static void statuses_of_writes(void **state)
{
    static const long good[] = {200, 201, 202, 204, 205, 303};

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        is(CALL_SET, good[i], ANSWER_DONE, NULL);
        is(CALL_DELETE, good[i], ANSWER_DONE, NULL);
        assert_true(to(CALL_DELETE, good[i], "").existed);
    }
    is(CALL_DELETE, 404, ANSWER_DONE, NULL);
    assert_false(to(CALL_DELETE, 404, "").existed);
    is(CALL_SET, 503, ANSWER_FAILED, "it answered with status 503");
}

/* Clients already have the reply to such a write. So the node repeats it until the error is over, unless
 * the origin may have executed it. */
static void only_wrong_writes_are_given_up(void **state)
{
    static const long wrong[] = {300, 301, 302, 304, 305, 308, 400, 405, 406, 410, 411,
                                 413, 414, 415, 416, 417, 422, 426, 428, 431, 501, 505},
                      states[] = {307, 401, 402, 403, 404, 407, 409, 412, 421, 423, 424, 451};
    char text[64];

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        snprintf(text, sizeof text, "it answered with status %ld", wrong[i]);
        is(CALL_SET, wrong[i], ANSWER_REFUSED, text);
    }
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        snprintf(text, sizeof text, "it answered with status %ld", states[i]);
        is(CALL_SET, states[i], ANSWER_NOT_NOW, text);
        assert_true(to(CALL_SET, states[i], "").only_this);
    }
    is(CALL_DELETE, 403, ANSWER_NOT_NOW, "it answered with status 403");
    is(CALL_SET, 507, ANSWER_NOT_NOW, "it answered with status 507");
    assert_false(
        to(CALL_SET, 507, "").only_this); /* the disk of the origin is full, which affects all writes */
}

static void unusual_answers_are_stored_only_if_the_origin_allows_it(void **state)
{
    (void)state;
    assert_true(get(201, "").no_store);
    assert_false(get(201, "Cache-Control: max-age=5\n").no_store);
    assert_false(get(204, "").no_store);
    assert_true(get(404, "Cache-Control: no-store\n").no_store);
    assert_int_equal(get(404, "Cache-Control: max-age=1\n").max_age_s, 1);
}

static void retry_after_is_read(void **state)
{
    (void)state;
    assert_int_equal(get(503, "").retry_after_s, 0);
    assert_int_equal(get(503, "Retry-After: 30\n").retry_after_s, 30);
    assert_int_equal(get(429, DATE "Retry-After: Sun, 06 Nov 1994 08:50:00 GMT\n").retry_after_s, 23);
    assert_int_equal(get(429, "Retry-After: Sun, 06 Nov 1994 09:01:00 GMT\n").retry_after_s, 60);
    assert_int_equal(get(503, "Retry-After: Sun, 06 Nov 1994 08:50:00 GMT\n").retry_after_s, 0);
    assert_int_equal(get(503, "Retry-After: soon\n").retry_after_s, 0);
    assert_int_equal(to(CALL_SET, 503, "retry-after:7\r\n").retry_after_s, 7);
    assert_int_equal(get(403, "Retry-After: 60\n").kind,
                     ANSWER_FAILED); /* the origin limits the rate of requests */
    assert_int_equal(to(CALL_SET, 413, "Retry-After: 60\n").kind, ANSWER_FAILED);
    assert_int_equal(get(403, "Retry-After: 0\n").kind, ANSWER_REFUSED);
    assert_int_equal(get(302, "Retry-After: 60\n").kind, ANSWER_REFUSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_header_fields_the_rule_decides),
        cmocka_unit_test(expires_is_relative_to_the_date_of_the_origin),
        cmocka_unit_test(an_invalid_expires_means_expired),
        cmocka_unit_test(cache_control_replaces_expires),
        cmocka_unit_test(the_age_is_subtracted),
        cmocka_unit_test(an_old_date_counts_as_the_age),
        cmocka_unit_test(answers_for_a_password_are_stored_only_if_they_are_public),
        cmocka_unit_test(answers_that_vary_are_not_stored),
        cmocka_unit_test(only_the_fields_of_the_last_answer_count),
        cmocka_unit_test(the_grace_comes_from_the_header),
        cmocka_unit_test(statuses_of_reads),
        cmocka_unit_test(statuses_of_writes),
        cmocka_unit_test(only_wrong_writes_are_given_up),
        cmocka_unit_test(unusual_answers_are_stored_only_if_the_origin_allows_it),
        cmocka_unit_test(retry_after_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
