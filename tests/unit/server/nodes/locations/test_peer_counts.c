/* test_peer_counts.c - searches random histories of two nodes. Messages are lost, repeated and delayed, nodes
 * restart, and each may declare the other one dead for a moment. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/nodes/locations/peer_counts.h"

enum { SENDER, RECEIVER, NAMES = 4, KEPT_MESSAGES = 8, HISTORIES = 300, STEPS = 200 };

static const uint8_t zeros[40000];

static struct {
    struct view_member members[2];
    struct view view;
    struct peer_counts *nodes[2];
    uint64_t routes;
    instant now;
    uint32_t truth[NAMES];
    struct counts_call call;
    bool is_open;
    struct out messages[KEPT_MESSAGES]; /* the last ones that were sent */
    unsigned sent;
} w;

/* The first name fills a message. */
static struct slice name_of(unsigned n)
{
    return (struct slice){zeros, n == 0 ? sizeof zeros : n - 1};
}

static void follow(uint16_t node)
{
    peer_counts_follow(w.nodes[node], &w.view, node, ++w.routes);
}

static void restart(uint16_t node)
{
    peer_counts_free(&w.nodes[node]);
    w.nodes[node] = peer_counts_new();
    w.members[node].incarnation += 1 << 16;
    follow(node);
    if (node == SENDER) {
        memset(w.truth, 0, sizeof w.truth);
        w.is_open = false;
    }
}

static void begin(void)
{
    w.members[SENDER].id = (struct node_id){{1}};
    w.members[RECEIVER].id = (struct node_id){{2}};
    w.view.members = w.members;
    w.view.member_count = 2;
    restart(SENDER);
    restart(RECEIVER);
    follow(SENDER);
}

static int tear_down(void **state)
{
    (void)state;
    peer_counts_free(&w.nodes[SENDER]);
    peer_counts_free(&w.nodes[RECEIVER]);
    for (unsigned i = 0; i < KEPT_MESSAGES; i++)
        out_free(&w.messages[i]);
    return 0;
}

static void set(unsigned n, uint32_t count)
{
    peer_counts_set(w.nodes[SENDER], COUNT_CHANNEL, name_of(n), w.truth[n] = count);
}

static bool open_call(void)
{
    if (!w.is_open && (w.is_open = peer_counts_next(w.nodes[SENDER], w.now, &w.call))) {
        struct out *message = &w.messages[++w.sent % KEPT_MESSAGES];

        out_clear(message, SIZE_MAX);
        assert_true(peer_counts_put(w.nodes[SENDER], &w.call, message));
    }
    return w.is_open;
}

static void end_call(enum counts_end end, struct slice answer)
{
    if (w.is_open)
        peer_counts_end(w.nodes[SENDER], &w.call, end, answer);
    w.is_open = false;
}

static unsigned deliver(unsigned nth, bool answers, size_t room)
{
    const struct out *m = &w.messages[nth % KEPT_MESSAGES];
    struct out answer = {0};
    struct counts_taken taken = peer_counts_take(w.nodes[RECEIVER], &w.members[SENDER].id,
                                                 (struct slice){m->data, m->len}, room, &answer);

    if (answers)
        end_call(taken.is_valid ? COUNTS_ANSWERED : COUNTS_FAILED, (struct slice){answer.data, answer.len});
    out_free(&answer);
    return taken.dropped;
}

static void pass(int64_t ms)
{
    w.now.ms += ms;
    peer_counts_tick(w.nodes[SENDER], w.now);
}

static void expect_truth(void)
{
    for (unsigned n = 0; n < NAMES; n++)
        assert_int_equal(peer_counts_sum(w.nodes[RECEIVER], COUNT_CHANNEL, name_of(n)), w.truth[n]);
}

static bool is_confirmed(void)
{
    return peer_counts_confirmed(w.nodes[SENDER]) == peer_counts_version(w.nodes[SENDER]);
}

static void settle(void)
{
    follow(SENDER);
    follow(RECEIVER);
    for (unsigned round = 0; round < 3; round++) {
        pass(10000);
        for (unsigned i = 0; i < STEPS && open_call(); i++)
            deliver(w.sent, true, SIZE_MAX);
    }
    assert_false(open_call());
    deliver((unsigned)random(), false, SIZE_MAX);
    expect_truth();
}

static void forget_other(uint16_t node)
{
    w.members[!node].state = VIEW_FAILED;
    follow(node);
    w.members[!node].state = VIEW_ACTIVE;
    follow(node);
}

static void step(bool has_faults)
{
    unsigned n = (unsigned)random();

    switch (random() % (has_faults && random() % 2 ? 11 : 4)) {
    case 0: set(n % NAMES, n / NAMES % 3); break;
    case 1: open_call(); break;
    case 2: deliver(w.sent, true, SIZE_MAX); break;
    case 3: deliver(n, false, SIZE_MAX); break;
    case 4: end_call(COUNTS_FAILED, (struct slice){0}); break;
    case 5: restart(n % 2); break;
    case 6: forget_other(n % 2); break;
    case 7: follow(n % 2); break;
    case 8: settle(); break;
    default: pass(100);
    }
}

static void counts_are_right_when_confirmed_and_after_faults(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= HISTORIES; seed++) {
        bool has_faults = seed % 3 != 0;

        srandom(seed);
        begin();
        for (unsigned i = 0; i < STEPS; i++) {
            step(has_faults);
            if (!has_faults && is_confirmed())
                expect_truth();
        }
        settle();
    }
}

static void a_silent_peer_is_not_awaited_and_its_backlog_is_bounded(void **state)
{
    unsigned before = w.sent;

    (void)state;
    begin();
    set(1, 1);
    assert_true(open_call());
    assert_false(is_confirmed());
    pass(PEER_COUNTS_WAIT_MS);
    for (uint32_t count = 1; count <= 100; count++)
        set(0, count);
    assert_true(is_confirmed());
    settle();
    assert_in_range(w.sent - before, 2, 10);
}

static void a_late_answer_confirms_no_new_stream(void **state)
{
    struct counts_call old;

    (void)state;
    begin();
    set(1, 1);
    assert_true(open_call());
    old = w.call;
    w.is_open = false;
    forget_other(SENDER);
    set(1, 2);
    assert_true(open_call());
    peer_counts_end(w.nodes[SENDER], &old, COUNTS_ANSWERED, slice_of("\1"));
    assert_false(peer_counts_are_due(w.nodes[SENDER]));
    settle();
}

static void names_without_room_are_reported(void **state)
{
    (void)state;
    begin();
    set(1, 5);
    set(0, 1);
    assert_true(open_call());
    assert_int_equal(deliver(w.sent, true, 1000), 1);
    w.truth[0] = 0;
    expect_truth();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(counts_are_right_when_confirmed_and_after_faults),
        cmocka_unit_test(a_silent_peer_is_not_awaited_and_its_backlog_is_bounded),
        cmocka_unit_test(a_late_answer_confirms_no_new_stream),
        cmocka_unit_test(names_without_room_are_reported),
    };
    return cmocka_run_group_tests(tests, NULL, tear_down);
}
