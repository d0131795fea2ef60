/* test_key_names.c - lists of names are read as they were written, and refused if they are cut off. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "protocol/key_names.h"

static void test_a_list_is_read_as_it_was_written(void **state)
{
    static uint8_t long_name[KEY_NAME_MAX];
    static uint8_t bytes[KEY_NAME_MAX + 100];
    const struct slice names[] = {slice_of("a"), {0}, {long_name, sizeof long_name}, slice_of("last")};
    uint8_t *end = bytes, db;
    struct slice list, name;

    (void)state;
    for (uint8_t i = 0; i < 4; i++)
        end = key_name_put(end, (uint8_t)(255 - i), names[i]);
    list = (struct slice){bytes, (size_t)(end - bytes)};
    for (uint8_t i = 0; i < 4; i++) {
        assert_true(key_name_cut(&list, &db, &name));
        assert_int_equal(db, 255 - i);
        assert_true(slice_equals(name, names[i]));
    }
    assert_int_equal(list.len, 0);
    assert_false(key_name_cut(&list, &db, &name));
}

static void test_incomplete_and_too_long_names_are_refused(void **state)
{
    uint8_t bytes[KEY_NAME_HEAD + 4], db;
    struct slice name;

    (void)state;
    key_name_put(bytes, 1, slice_of("name"));
    for (size_t len = 0; len < sizeof bytes; len++) {
        struct slice list = {bytes, len};

        assert_false(key_name_cut(&list, &db, &name));
        assert_int_equal(list.len, len);
    }
    number_put(bytes + 1, KEY_NAME_MAX + 1, 2);
    assert_false(key_name_cut(&(struct slice){bytes, SIZE_MAX / 2}, &db, &name));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_list_is_read_as_it_was_written),
        cmocka_unit_test(test_incomplete_and_too_long_names_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
