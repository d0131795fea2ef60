/* test_announce.c - the address that a node tells other nodes, and options that cannot work together. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "server/options/announce.h"

/* The arguments are pairs of names and values, and NULL at the end. If the result is false, `err` says why.
 */
static bool find(struct announce *w, char *err, size_t err_len, ...)
{
    struct option_error wrong;
    struct options o;
    const char *name;
    va_list args;
    bool ok;

    options_defaults(&o);
    va_start(args, err_len);
    while ((name = va_arg(args, const char *)) != NULL)
        assert_int_equal(options_set(&o, name, va_arg(args, const char *), &wrong), OPTION_OK);
    va_end(args);
    ok = announce_find(&o, w, err, err_len);
    options_free(&o);
    return ok;
}

static void expect_address(const struct address *a, const char *text)
{
    char printed[ADDRESS_TEXT_MAX];

    address_print(a, printed);
    assert_string_equal(printed, text);
}

static void the_default_address_is_loopback(void **state)
{
    struct announce w;
    char err[256];

    (void)state;
    assert_true(find(&w, err, sizeof err, NULL));
    assert_true(w.loopback);
    expect_address(&w.listen, "127.0.0.1:7946");
    expect_address(&w.told, "127.0.0.1:7946");
    assert_int_equal(w.services.port, 6379);
    assert_int_equal(w.services.client_port, 16379);
    assert_int_equal(w.services.link_port, 7947);
    assert_int_equal(w.services.memcache_port, 11211);
    assert_string_equal(w.services.hostname, "");
}

static void addresses_that_others_can_reach_come_first(void **state)
{
    struct announce w;
    char err[256];

    (void)state;
    assert_true(find(&w, err, sizeof err, "bind", "127.0.0.1 192.0.2.1", NULL));
    assert_false(w.loopback);
    expect_address(&w.told, "192.0.2.1:7946");
    assert_true(find(&w, err, sizeof err, "bind", "127.0.0.1 -192.0.2.1",
                     NULL)); /* this address is not on this machine */
    assert_true(w.loopback);
    assert_true(find(&w, err, sizeof err, "bind", "::1", NULL));
    assert_true(w.loopback);
    expect_address(&w.told, "[::1]:7946");
    assert_true(find(&w, err, sizeof err, "cluster-announce-ip", "192.0.2.9", NULL));
    assert_false(w.loopback);
    expect_address(&w.listen, "127.0.0.1:7946");
    expect_address(&w.told, "192.0.2.9:7946");
    assert_true(find(&w, err, sizeof err, "bind", "0.0.0.0", "cluster-announce-ip", "192.0.2.9", NULL));
    assert_false(w.loopback);
    expect_address(&w.listen, "0.0.0.0:7946");
    /* The other nodes use IPv6, so cluster-port has to listen there. */
    assert_true(find(&w, err, sizeof err, "bind", "* -::*", "cluster-announce-ip", "2001:db8::9", NULL));
    expect_address(&w.listen, "[::]:7946");
    assert_true(find(&w, err, sizeof err, "bind", "::* *", "cluster-announce-ip", "192.0.2.9", NULL));
    expect_address(&w.listen, "0.0.0.0:7946");
}

static void announced_addresses_replace_the_real_ones(void **state)
{
    struct announce w;
    char err[256];

    (void)state;
    assert_true(find(&w, err, sizeof err, "cluster-announce-port", "1", "cluster-announce-bus-port", "2",
                     "cluster-announce-link-port", "3", "announce-host", "cache-a.example", NULL));
    expect_address(&w.listen, "127.0.0.1:7946");
    expect_address(&w.told, "127.0.0.1:2");
    assert_int_equal(w.services.client_port, 1);
    assert_int_equal(w.services.link_port, 3);
    assert_string_equal(w.services.hostname, "cache-a.example");
    assert_true(find(&w, err, sizeof err, "announce-host", "192.0.2.7", NULL)); /* an address, not a name */
    assert_string_equal(w.services.hostname, "");
}

#define REFUSED(why, ...)                                                                                    \
    do {                                                                                                     \
        struct announce w_;                                                                                  \
        char err_[256] = "";                                                                                 \
        assert_false(find(&w_, err_, sizeof err_, __VA_ARGS__, NULL));                                       \
        if (strstr(err_, why) == NULL)                                                                       \
            fail_msg("'%s' is not in '%s'", why, err_);                                                      \
    } while (0)

static void long_zones_are_shortened_and_stay_different(void **state)
{
    struct announce a, b;
    char err[256];

    (void)state;
    assert_true(find(&a, err, sizeof err, "zone", "fifteen-letters", NULL));
    assert_string_equal(a.zone, "fifteen-letters");
    assert_true(find(&a, err, sizeof err, "zone", "asia-northeast1-a", NULL));
    assert_true(find(&b, err, sizeof err, "zone", "asia-northeast1-b", NULL));
    assert_string_equal(a.zone, "asia-n:ed58e41b");
    assert_string_not_equal(a.zone, b.zone);
    assert_true(zone_valid(a.zone));
}

static void impossible_addresses_are_refused(void **state)
{
    (void)state;
    REFUSED("cluster-client-port: port + 10000 = 70000 is no port", "port", "60000");
    REFUSED("cluster-link-port: cluster-port + 1 = 65536", "cluster-port", "65535");
    REFUSED("zone", "zone", "zone with blanks");
    REFUSED("zone", "zone", "a-long-name-with-a-blank at-its-end");
    REFUSED("zone", "zone", "sixteen-letters.sixteen-letters.sixteen-letters.sixteen-letters.");
    REFUSED("announce-host", "announce-host", "a_name_with_a:colon");
    REFUSED("cluster-announce-ip", "cluster-announce-ip", "0.0.0.0");
    REFUSED("bind", "bind", "");
    /* Such an address is valid only on one network interface, and its 16 bytes do not name it. */
    REFUSED("bind: [fe80::1] is link-local", "bind", "fe80::1%lo");
    REFUSED("cluster-announce-ip: [fe80::1] is link-local", "cluster-announce-ip", "fe80::1%lo");
}

static void expect_seed(const char *word, const char *wanted)
{
    char out[SEED_TEXT_MAX] = "";
    bool ok = announce_seed(word, 7946, out) == NULL;

    if (wanted == NULL && ok)
        fail_msg("%s is %s", word, out);
    if (wanted != NULL && (!ok || strcmp(out, wanted) != 0))
        fail_msg("%s is '%s'", word, out);
}

static void seeds_have_a_port(void **state)
{
    (void)state;
    expect_seed("10.0.0.1", "10.0.0.1:7946");
    expect_seed("10.0.0.1:1", "10.0.0.1:1");
    expect_seed("cache.example:7947", "cache.example:7947");
    expect_seed("[fd00::1]", "[fd00::1]:7946");
    expect_seed("[fd00::1]:80", "[fd00::1]:80");
    expect_seed("fd00::1", NULL);
    expect_seed("[fe80::1%eth0]:7946", NULL);
    expect_seed("[fe80::1]", NULL);
    expect_seed("[::1]", "[::1]:7946");
    expect_seed("host:", NULL);
    expect_seed("host:0", NULL);
    expect_seed("host:65536", NULL);
    expect_seed("host:7x", NULL);
    expect_seed(":7946", NULL);
    expect_seed("", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_default_address_is_loopback),
        cmocka_unit_test(addresses_that_others_can_reach_come_first),
        cmocka_unit_test(announced_addresses_replace_the_real_ones),
        cmocka_unit_test(long_zones_are_shortened_and_stay_different),
        cmocka_unit_test(impossible_addresses_are_refused),
        cmocka_unit_test(seeds_have_a_port),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
