/* test_encoding.c - converts text to UTF-8, whichever encoding it has. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "server/base/encoding.h"

#define WITH_LENGTH(text) text, sizeof(text) - 1

static void decodes(const char *from, size_t len, const char *wanted, size_t wanted_len)
{
    char *to = malloc(ENCODING_ROOM(len));

    assert_non_null(to);
    assert_int_equal(encoding_decode(from, len, to), wanted_len);
    assert_memory_equal(to, wanted, wanted_len + 1);
    free(to);
}

static void encodings_of_editors_are_converted_to_utf8(void **state)
{
    (void)state;
    decodes(WITH_LENGTH(""), WITH_LENGTH(""));
    decodes(WITH_LENGTH("a"), WITH_LENGTH("a"));
    decodes(WITH_LENGTH("a\xe9\xff"), WITH_LENGTH("a\xe9\xff")); /* an old code page, which stays as it is */
    decodes(WITH_LENGTH("a\0b\0"), WITH_LENGTH("a\0b\0"));       /* no mark */
    decodes(WITH_LENGTH("\xff\xfe"
                        "a\0"),
            WITH_LENGTH("\xef\xbb\xbf"
                        "a"));
    decodes(WITH_LENGTH("\xfe\xff\0a"), WITH_LENGTH("\xef\xbb\xbf"
                                                    "a"));
    /* characters of 1, 2, 3 and 4 bytes */
    decodes(WITH_LENGTH("\xff\xfez\0\xe9\x00\xac\x20\x3d\xd8\x00\xde"),
            WITH_LENGTH("\xef\xbb\xbfz\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"));
    /* half a pair, and half a unit */
    decodes(WITH_LENGTH("\xff\xfe\x3d\xd8z\0"), WITH_LENGTH("\xff\xfe\x3d\xd8z\0"));
    decodes(WITH_LENGTH("\xff\xfez\0z"), WITH_LENGTH("\xff\xfez\0z"));
}

static void lines_end_with_lf_or_cr_or_both(void **state)
{
    static const char *const wanted[] = {"a", "", "b", "c", "", "d\xef\xbb\xbf", ""};
    char text[] = "\xef\xbb\xbf"
                  "a\n\nb\r\nc\r\r\xef\xbb\xbf"
                  "d\xef\xbb\xbf\n",
         *rest = text, *line;
    size_t n = 0;

    (void)state;
    assert_int_equal(encoding_line("ab\r\ncd", 6), 4);
    assert_int_equal(encoding_line("ab\rcd", 5), 3);
    assert_int_equal(encoding_line("ab\r", 3), 3);
    assert_int_equal(encoding_line("ab", 2), 2);
    while ((line = encoding_next_line(&rest)) != NULL) {
        assert_true(n < sizeof wanted / sizeof wanted[0]);
        assert_string_equal(line, wanted[n++]);
    }
    assert_int_equal(n, sizeof wanted / sizeof wanted[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(encodings_of_editors_are_converted_to_utf8),
        cmocka_unit_test(lines_end_with_lf_or_cr_or_both),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
