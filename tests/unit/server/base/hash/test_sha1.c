/* test_sha1.c - the examples of FIPS 180, and all lengths that a text can have in its last block. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "server/base/hash/sha1.h"

static void examples(void **state)
{
    char hex[SHA1_HEX + 1];

    (void)state;
    sha1_hex(slice_of(""), hex);
    assert_string_equal(hex, "da39a3ee5e6b4b0d3255bfef95601890afd80709");
    sha1_hex(slice_of("abc"), hex);
    assert_string_equal(hex, "a9993e364706816aba3e25717850c26c9cd0d89d");
    sha1_hex(slice_of("abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq"), hex);
    assert_string_equal(hex, "84983e441c3bd26ebaae4aa1f95129e5e54670f1");
}

/* Computes the hash of 201 hashes: those of 0, 1, ... 200 letters "a". sha1sum has produced the expected
 * value. */
static void every_length(void **state)
{
    char text[200], hexes[201 * SHA1_HEX + 1], hex[SHA1_HEX + 1];

    (void)state;
    memset(text, 'a', sizeof text);
    for (size_t i = 0; i <= sizeof text; i++)
        sha1_hex((struct slice){(uint8_t *)text, i}, hexes + i * SHA1_HEX);
    sha1_hex((struct slice){(uint8_t *)hexes, 201 * SHA1_HEX}, hex);
    assert_string_equal(hex, "7088615e42aaa1f4ebf506af750412752e1ef172");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(examples), cmocka_unit_test(every_length)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
