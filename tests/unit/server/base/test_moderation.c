/* test_moderation.c - simulates a thread with several kinds of clients, and checks which of them get pauses
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/base/moderation.h"

enum {
    CONNECTIONS = 64,
    RUN_US = 20 * 1000 * 1000,
    WAKE_US = 8,   /* the thread needs this for each wait */
    ANSWER_US = 6, /* and this for each request */
};

struct load {
    unsigned rate;       /* requests in a second that do not wait for any reply, on random connections */
    unsigned waiting;    /* clients that send their next request when they have the reply */
    unsigned network_us; /* from the reply to that request */
    bool in_turn;        /* these clients use all connections in turn */
    int64_t begin_us;    /* of these clients */
};

struct outcome {
    uint64_t requests, waited_for, waits, pauses;
};

struct world {
    struct load load;
    struct moderation moderation;
    struct moderation_source sources[CONNECTIONS];
    int64_t now_us, due_us, sends_us[CONNECTIONS];
    uint64_t rng;
    struct outcome outcome;
};

static unsigned random_below(struct world *w, unsigned bound)
{
    w->rng = w->rng * UINT64_C(6364136223846793005) + 1;
    return (unsigned)(w->rng >> 33) % bound;
}

static void answer(struct world *w, uint64_t connection)
{
    moderation_count(&w->moderation, &w->sources[connection % CONNECTIONS]);
    w->now_us += ANSWER_US;
    w->outcome.requests++;
}

/* Waits for a request, and answers all that have arrived. Returns their number. */
static int wait_and_answer(struct world *w)
{
    int64_t first_us = w->due_us, woken_us;
    uint64_t before = w->outcome.requests;

    for (unsigned i = 0; i < w->load.waiting; i++)
        first_us = w->sends_us[i] < first_us ? w->sends_us[i] : first_us;
    w->now_us = woken_us = (first_us > w->now_us ? first_us : w->now_us) + WAKE_US;
    for (; w->due_us <= woken_us; w->due_us += random_below(w, 2 * 1000 * 1000 / w->load.rate + 1))
        answer(w, random_below(w, CONNECTIONS));
    for (unsigned i = 0; i < w->load.waiting; i++) {
        if (w->sends_us[i] > woken_us)
            continue;
        answer(w, w->load.in_turn ? w->outcome.waited_for : i);
        w->outcome.waited_for++;
        w->sends_us[i] = w->now_us + w->load.network_us;
    }
    w->outcome.waits++;
    return (int)(w->outcome.requests - before);
}

static struct outcome run(struct load load, bool moderated)
{
    struct world w = {.load = load, .due_us = load.rate > 0 ? 0 : INT64_MAX, .rng = 1};

    for (unsigned i = 0; i < load.waiting; i++)
        w.sends_us[i] = load.begin_us + random_below(&w, load.network_us);
    while (w.now_us < RUN_US) {
        int found = wait_and_answer(&w);

        if (moderated && moderation_pauses(&w.moderation, found, w.now_us / 1000)) {
            w.now_us += MODERATION_PAUSE_US;
            w.outcome.pauses++;
        }
    }
    return w.outcome;
}

/* Returns how many requests the waiting clients can send, in percent of those without pauses. */
static uint64_t percent_left(struct load load)
{
    return run(load, true).waited_for * 100 / run(load, false).waited_for;
}

static void many_clients_need_half_as_many_waits(void **state)
{
    struct load load = {.rate = 40000};

    (void)state;
    assert_true(run(load, true).waits < run(load, false).waits / 2);
}

static void a_thread_with_few_requests_never_pauses(void **state)
{
    (void)state;
    assert_int_equal(run((struct load){.rate = 15000}, true).pauses, 0);
}

static void busy_connections_get_no_pause(void **state)
{
    (void)state;
    for (unsigned clients = 1; clients <= 32; clients *= 2) {
        assert_int_equal(run((struct load){.waiting = clients, .network_us = 20}, true).pauses, 0);
        assert_int_equal(run((struct load){.waiting = clients, .network_us = 300}, true).pauses, 0);
    }
}

static void one_busy_connection_ends_the_pauses_at_once(void **state)
{
    struct load load = {.rate = 40000, .waiting = 1, .network_us = 20, .begin_us = RUN_US - 100 * 1000};

    (void)state;
    assert_true(percent_left(load) >= 95);
}

static void busy_clients_that_change_their_connection_keep_their_speed(void **state)
{
    (void)state;
    for (unsigned clients = 1; clients <= 8; clients++)
        assert_true(percent_left((struct load){.waiting = clients, .network_us = 20, .in_turn = true}) >= 97);
}

static void slow_networks_lose_less_than_a_tenth(void **state)
{
    (void)state;
    for (unsigned us = 400; us <= 1600; us += 200)
        assert_true(percent_left((struct load){.waiting = 50, .network_us = us}) >= 90);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(many_clients_need_half_as_many_waits),
        cmocka_unit_test(a_thread_with_few_requests_never_pauses),
        cmocka_unit_test(busy_connections_get_no_pause),
        cmocka_unit_test(one_busy_connection_ends_the_pauses_at_once),
        cmocka_unit_test(busy_clients_that_change_their_connection_keep_their_speed),
        cmocka_unit_test(slow_networks_lose_less_than_a_tenth),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
