/* test_address_limit.c - counts connections by address, and forgets addresses without connections. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/un.h>
#include <setjmp.h>
#include <cmocka.h>

#include "server/core/login/address_limit.h"

static struct sockaddr_storage address(const char *text)
{
    struct sockaddr_storage ss = {0};
    struct sockaddr_in *in = (struct sockaddr_in *)&ss;
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)&ss;

    if (inet_pton(AF_INET, text, &in->sin_addr) == 1)
        ss.ss_family = AF_INET;
    else if (inet_pton(AF_INET6, text, &in6->sin6_addr) == 1)
        ss.ss_family = AF_INET6;
    else
        ss.ss_family = AF_UNIX;
    return ss;
}

static uint32_t enter(struct address_limit *address_limit, const char *text, struct address_count **peer)
{
    struct sockaddr_storage from = address(text);
    uint32_t count;

    *peer = address_limit_enter(address_limit, &from, &count);
    return count;
}

static void each_address_is_counted_separately(void **state)
{
    struct address_limit *address_limit = address_limit_new();
    struct address_count *a, *b, *c, *d, *e, *f;

    (void)state;
    assert_int_equal(enter(address_limit, "10.0.0.1", &a), 1);
    assert_int_equal(enter(address_limit, "10.0.0.1", &b), 2);
    assert_int_equal(enter(address_limit, "10.0.0.2", &c), 1);
    assert_int_equal(enter(address_limit, "2001:db8::1", &d), 1);
    assert_int_equal(enter(address_limit, "2001:db8::2:1", &e), 2); /* in the same /64 network */
    assert_int_equal(enter(address_limit, "2001:db8:0:1::1", &f), 1);
    address_limit_leave(&a);
    address_limit_leave(&a); /* does nothing, because the pointer is NULL now */
    assert_int_equal(enter(address_limit, "10.0.0.1", &a), 2);
    assert_int_equal(enter(address_limit, "/run/socket", &(struct address_count *){NULL}), 0);
    struct address_count **all[] = {&a, &b, &c, &d, &e, &f};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        address_limit_leave(all[i]);
    address_limit_free(&address_limit); /* aborts if an address is left */
}

static void counts_are_right_for_many_addresses(void **state)
{
    enum { MANY = 5000 };
    static struct address_count *there[MANY];
    struct address_limit *address_limit = address_limit_new();
    char text[32];

    (void)state;
    for (int round = 1; round <= 2; round++) {
        for (int i = 0; i < MANY; i++) {
            snprintf(text, sizeof text, "10.1.%d.%d", i / 250, i % 250);
            assert_int_equal(enter(address_limit, text, &there[i]), 1);
        }
        for (int i = 0; i < MANY; i++)
            address_limit_leave(&there[(i * 7) % MANY]);
    }
    address_limit_free(&address_limit);
}

static void loopback_is_local(void **state)
{
    static const struct {
        const char *text;
        bool local;
    } cases[] = {{"127.0.0.1", true}, {"127.9.9.9", true},  {"::1", true},  {"/run/s", true},
                 {"10.0.0.1", false}, {"128.0.0.1", false}, {"::2", false}, {"fe80::1", false}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct sockaddr_storage from = address(cases[i].text);
        assert_int_equal(address_is_local(&from), cases[i].local);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_address_is_counted_separately),
        cmocka_unit_test(counts_are_right_for_many_addresses),
        cmocka_unit_test(loopback_is_local),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
