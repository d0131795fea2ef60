/* test_refresh.c - which reads may get an early miss. The scenarios test what their clients see. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#define known_has_origin fake_has_origin
#include "server/herd/refresh.c"
#include "server/server.h"
#include "server/worker.h"

static struct herd herd;
static struct server node = {.herd = &herd};
static bool has_origin;

bool fake_has_origin(struct exec *x, const struct key *key)
{
    (void)x, (void)key;
    return has_origin;
}

enum when { NEVER, ONLY_IF_ON, UNLESS_OFF };

static void expect_misses(struct exec x, struct session session, enum when misses)
{
    const struct key key = {0};

    x.session = &session;
    x.server = &node;
    assert_false(applies(&x, &key, NULL));
    assert_false(applies(&x, &key, &(struct herd_rule){.early = EARLY_OFF}));
    assert_int_equal(applies(&x, &key, &(struct herd_rule){.early = EARLY_DEFAULT}), misses == UNLESS_OFF);
    assert_int_equal(applies(&x, &key, &(struct herd_rule){.early = EARLY_ON}), misses != NEVER);
}

static void test_a_plain_read_misses(void **state)
{
    (void)state;
    expect_misses((struct exec){0}, (struct session){0}, UNLESS_OFF);
    expect_misses((struct exec){.asked = &(struct asked){.header.marks = PEER_PART}}, (struct session){0},
                  UNLESS_OFF);
}

static void test_an_atomic_read_misses_only_if_the_rule_asks_for_it(void **state)
{
    (void)state;
    expect_misses((struct exec){.scripted = true}, (struct session){0}, ONLY_IF_ON);
    expect_misses((struct exec){.alone = true}, (struct session){0}, ONLY_IF_ON);
    expect_misses((struct exec){0}, (struct session){.modes = SESSION_MULTI}, ONLY_IF_ON);
    expect_misses((struct exec){0}, (struct session){.watched = 1}, ONLY_IF_ON);
    expect_misses((struct exec){0}, (struct session){.watched = 2}, ONLY_IF_ON);
    expect_misses((struct exec){.asked = &(struct asked){.header.marks = PEER_WATCHES}}, (struct session){0},
                  ONLY_IF_ON);
}

static void test_a_client_that_need_not_or_cannot_load_the_value_never_misses(void **state)
{
    (void)state;
    expect_misses((struct exec){.renews = true}, (struct session){0}, NEVER);
    expect_misses((struct exec){0}, (struct session){.hung_up = true}, NEVER);
    has_origin = true;
    expect_misses((struct exec){0}, (struct session){0}, NEVER);
    has_origin = false;
}

/* Returns a server with a rule. Its threads do not run. */
static struct server *idle_server(const char *dir)
{
    struct options options;
    char path[64];

    options_defaults(&options);
    options.port = options.memcache_port = 0;
    options.threads = 1;
    options.maxmemory = 64 << 20;
    snprintf(path, sizeof path, "%s/socket", dir);
    free(options.unixsocket);
    free(options.herd_protect);
    options.unixsocket = strdup(path);
    options.herd_protect = strdup("*");
    return server_new(&options);
}

static void store(struct exec *x, const struct key *key, const struct store_herd *times, span ttl)
{
    struct store_value value = {.head = slice_of("value"), .expires = after(x->now, ttl), .herd = *times};
    struct store_edit edit;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    assert_int_equal(store_edit_put(&edit, &value), STORE_OK);
    store_edit_end(&edit);
}

static void test_a_reader_that_has_seen_the_old_value_does_not_refresh_the_new_one(void **state)
{
    const struct store_herd times = {.fill_ms = 1000};
    char dir[] = "/tmp/test_refresh.XXXXXX";
    struct server *server = idle_server(mkdtemp(dir));
    struct session session = {0};
    struct exec *x;
    struct key key;

    (void)state;
    assert_non_null(server);
    x = &server->workers[0]->exec;
    x->now = clock_now();
    x->steady = clock_steady();
    x->session = &session;
    key = store_key(server->store, slice_of("item:1"));

    store(x, &key, &times, (span){60000});
    assert_false(refresh_send(x, &key, &times));
    store(x, &key, &times, (span){2000});
    assert_true(refresh_send(x, &key, &times));  /* the first reader has left no load behind */
    assert_false(refresh_send(x, &key, &times)); /* and this one has begun one */

    x->session = NULL;
    free(session.misses);
    server_free(&server);
    assert_int_equal(rmdir(dir), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_plain_read_misses),
        cmocka_unit_test(test_an_atomic_read_misses_only_if_the_rule_asks_for_it),
        cmocka_unit_test(test_a_client_that_need_not_or_cannot_load_the_value_never_misses),
        cmocka_unit_test(test_a_reader_that_has_seen_the_old_value_does_not_refresh_the_new_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
