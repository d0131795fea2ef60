/* test_crc64.c - the checksum of DUMP is the same for every length and alignment as one computed bit by bit.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/command/dump/crc64.h"

static uint64_t bit_by_bit(struct slice bytes)
{
    uint64_t crc = 0;

    for (size_t bit = 0; bit < 8 * bytes.len; bit++)
        crc =
            crc >> 1 ^ ((crc ^ (uint64_t)bytes.data[bit / 8] >> bit % 8) & 1) * UINT64_C(0x95ac9329ac4bc9b5);
    return crc;
}

static void it_is_the_checksum_of_redis(void **state)
{
    uint8_t bytes[300];

    (void)state;
    assert_int_equal(crc64(slice_of("123456789")), UINT64_C(0xe9c6d914c4b8d9ca));
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(i * 2654435761U >> 13);
    for (size_t from = 0; from <= sizeof bytes; from++) {
        struct slice some = {bytes + from, sizeof bytes - from};

        assert_int_equal(crc64(some), bit_by_bit(some));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_is_the_checksum_of_redis)};

    return cmocka_run_group_tests_name("crc64", tests, NULL, NULL);
}
