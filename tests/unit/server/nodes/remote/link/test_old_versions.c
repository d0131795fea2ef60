/* test_old_versions.c - a real node connects to one that announces no features in its handshake. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/fuzz/whole_node.h"

enum { ANSWER_OF_0_2_0 = 4 | 32 | 64 | 128 };

/* Answers the node's probe with these features. Returns true if the link is then up. */
static bool accepts(struct node *n, uint8_t knows)
{
    struct channel c = node_link_out(n, 0);
    struct link *l = links_find(n->worker->links, n->other);
    struct peer_header h;
    struct slice body;
    bool is_up;

    channel_await_frame(&c, n, &h, &body);
    assert_int_equal(h.kind, PEER_BATCH);
    channel_send_frame(&c, n, &(struct peer_header){.kind = PEER_ANSWER, .id = h.id, .knows = knows},
                       (struct slice){&(uint8_t){PEER_NOT_MINE}, 1});
    while (l->state == LINK_PROBING)
        node_run(n);
    is_up = link_is_up(l);
    l->retry_at = (instant){0};
    channel_close(&c);
    return is_up;
}

static void a_node_before_0_2_0_is_refused_until_it_is_upgraded(void **state)
{
    char path[] = "/tmp/corral_test_old_versions.XXXXXX", log[4096] = "";
    struct node n = node_start(0);
    int fd = mkstemp(path);
    const char *line;

    (void)state;
    assert_true(log_open(path));
    unlink(path);
    log_set_level(LOG_LEVEL_WARNING);
    assert_false(accepts(&n, 0));
    assert_false(accepts(&n, ANSWER_OF_0_2_0 & ~128));
    assert_true(accepts(&n, ANSWER_OF_0_2_0));
    node_stop(&n);

    assert_true(read(fd, log, sizeof log - 1) > 0);
    close(fd);
    line = strstr(log, "event=link_refused");
    assert_non_null(line);
    assert_non_null(strstr(line, "it runs a version before 0.2.0: upgrade all nodes to 0.2.0 first"));
    assert_null(strstr(line + 1, "event=link_refused"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_before_0_2_0_is_refused_until_it_is_upgraded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
