/* test_moving.c - the address that clients get when their node stops. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/push/maint_notifications.c"

static const struct view_member v4 = {.ip = {10, 0, 0, 1}, .ip_bytes = 4, .port = 6379, .hostname = ""},
                                v4_named = {.ip = {10, 0, 0, 1},
                                            .ip_bytes = 4,
                                            .port = 6379,
                                            .hostname = "one"},
                                v6 = {.ip = {[15] = 1}, .ip_bytes = 16, .port = 6379, .hostname = ""},
                                v6_named = {
                                    .ip = {[15] = 1}, .ip_bytes = 16, .port = 6379, .hostname = "six"};

static void is_told(const struct view_member *m, enum moving moving, const char *place)
{
    char text[PLACE_MAX];

    assert_true(print_place(m, (uint8_t)moving, text));
    assert_string_equal(text, place);
}

static void a_client_gets_the_kind_of_address_that_it_asked_for(void **state)
{
    (void)state;
    is_told(&v4, MOVING_ADDRESS, "10.0.0.1:6379");
    is_told(&v4_named, MOVING_ADDRESS, "10.0.0.1:6379");
    is_told(&v4_named, MOVING_NAME, "one:6379");
    is_told(&v4, MOVING_NAME, "10.0.0.1:6379");
}

static void nobody_gets_an_ipv6_address(void **state)
{
    char text[PLACE_MAX];

    (void)state;
    is_told(&v6_named, MOVING_ADDRESS, "six:6379");
    is_told(&v6_named, MOVING_NAME, "six:6379");
    assert_false(print_place(&v6, MOVING_ADDRESS, text));
    assert_false(print_place(&v6, MOVING_NAME, text));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_gets_the_kind_of_address_that_it_asked_for),
        cmocka_unit_test(nobody_gets_an_ipv6_address),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
