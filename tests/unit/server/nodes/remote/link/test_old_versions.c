/* test_old_versions.c - a real node connects to one that announces the features of an earlier release. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/fuzz/whole_node.h"

enum { FEATURES_OF_0_3_0 = 0x7e4, FEATURES_OF_0_4_0 = 0xffe4 };

static bool accepts(struct node *n, uint64_t features)
{
    struct channel c = node_link_out(n, features);
    struct link *l = links_find(n->worker->links, n->other);
    bool is_up = link_is_up(l);

    l->retry_at = (instant){0};
    channel_close(&c);
    return is_up;
}

static void a_node_before_0_4_0_is_refused_until_it_is_upgraded(void **state)
{
    char path[] = "/tmp/corral_test_old_versions.XXXXXX", log[4096] = "";
    struct node n = node_start(0);
    int fd = mkstemp(path);
    const char *line;

    (void)state;
    assert_true(log_open(path));
    unlink(path);
    log_set_level(LOG_LEVEL_WARNING);
    assert_false(accepts(&n, FEATURES_OF_0_3_0));
    assert_false(accepts(&n, FEATURES_OF_0_4_0 & ~0x8000));
    assert_true(accepts(&n, FEATURES_OF_0_4_0));
    node_stop(&n);

    assert_true(read(fd, log, sizeof log - 1) > 0);
    close(fd);
    line = strstr(log, "event=link_refused");
    assert_non_null(line);
    assert_non_null(strstr(line, "it runs a version before 0.4.0: upgrade all nodes to 0.4.0 first"));
    assert_null(strstr(line + 1, "event=link_refused"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_before_0_4_0_is_refused_until_it_is_upgraded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
