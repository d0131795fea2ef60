/* test_gate.c - workers claim keys or close the gate, and change the keys. Nobody sees half of a change, and
 * workers with other keys continue. */
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <unistd.h>
#include <cmocka.h>

#include "server/base/gate.h"

enum { WORKERS = 3, KEYS = 4, ROUNDS = 20000, IDLE = 600 /* declarations after which no more are needed */ };

/* Two halves, which must be equal whenever another worker may look. They are not atomic, so that the thread
 * sanitizer checks the gate, too. */
static volatile struct {
    unsigned first, second;
} values[KEYS];
static struct gate *gate;
static _Atomic unsigned broken, working;

static uint64_t hash_of(unsigned key)
{
    return key * UINT64_C(0x111);
}

static struct gate_keys *list_of(struct gate_keys *keys, unsigned first, unsigned second)
{
    gate_keys_begin(keys);
    assert_true(gate_keys_add(keys, hash_of(first)) && gate_keys_add(keys, hash_of(second)));
    return keys;
}

static void look(unsigned key)
{
    if (values[key].first != values[key].second)
        atomic_fetch_add(&broken, 1);
}

static void change(unsigned key)
{
    look(key);
    values[key].first++;
    if (values[key].first % 256 == 0)
        sched_yield();
    values[key].second++;
}

static void each_key(void (*what)(unsigned key))
{
    for (unsigned key = 0; key < KEYS; key++)
        what(key);
}

static bool is_concerned(void *arg, const struct gate_keys *keys)
{
    return gate_keys_have(keys, hash_of(*(unsigned *)arg));
}

static unsigned roll(unsigned *rng, unsigned sides)
{
    return ((*rng = *rng * 1103515245 + 12345) >> 16) % sides;
}

static void declare(unsigned me, bool declares, const struct gate_keys *keys)
{
    if (!declares)
        return;
    if (keys != NULL && keys->len == 0)
        gate_declare_none(gate, me);
    else if (keys != NULL && keys->len == 1 ? !gate_declare_one_now(gate, me, keys->hashes[0])
                                            : !gate_declare_now(gate, me, keys))
        gate_declare(gate, me, keys);
}

static void request(unsigned me, bool declares, unsigned *rng)
{
    unsigned a = roll(rng, KEYS), b = roll(rng, KEYS), c = roll(rng, KEYS), kind = roll(rng, 32);
    struct gate_keys keys;

    list_of(&keys, a, b);
    declare(me, declares, kind == 0 ? NULL : &keys);
    look(a);
    if (!declares || gate_declare_too(gate, me, hash_of(c)))
        look(c);
    look(b);
    if (kind == 0) {
        each_key(look);
    } else if (kind == 1) {
        if (!gate_close_now(gate, me, NULL))
            gate_close(gate, me);
        each_key(change);
        gate_open(gate, me);
    } else if (kind < 16) {
        if (!(kind < 6 ? gate_close_now : gate_claim_now)(gate, me, &keys))
            gate_close_for(gate, me, &keys);
        change(a);
        change(b);
        if (kind == 2) {
            gate_close_rest(gate, me);
            each_key(change);
        }
        gate_open(gate, me);
        look(declares ? a : c);
    }
}

static void *work(void *arg)
{
    unsigned me = *(unsigned *)arg, rng = me * 7919 + 1;

    for (unsigned i = 0; i < ROUNDS; i++) {
        unsigned key = roll(&rng, KEYS);
        enum gate_way way;

        if (i % 8 == 0) {
            (void)gate_enter_if(gate, me, is_concerned, &key);
            look(key);
            gate_leave(gate, me);
        }
        if ((way = gate_pass(gate, me)) == GATE_CLOSED)
            way = gate_wait(gate, me);
        for (unsigned n = roll(&rng, 4); n > 0; n--)
            request(me, way == GATE_DECLARE, &rng);
        for (unsigned n = 0; i % 100 == 0 && n < IDLE; n++)
            declare(me, way == GATE_DECLARE, &(struct gate_keys){0});
        gate_leave(gate, me);
    }
    atomic_fetch_sub(&working, 1);
    return NULL;
}

static void test_nobody_sees_a_partial_change(void **unused)
{
    pthread_t threads[WORKERS];
    unsigned numbers[WORKERS];

    (void)unused;
    gate = gate_new(WORKERS);
    atomic_store(&working, WORKERS);
    for (unsigned i = 0; i < WORKERS; i++) {
        numbers[i] = i;
        assert_int_equal(pthread_create(&threads[i], NULL, work, &numbers[i]), 0);
    }
    for (unsigned i = 0; i < ROUNDS && atomic_load(&working) > 0; i++) {
        gate_visit(gate);
        each_key(look);
        gate_depart(gate);
        usleep(100);
    }
    for (unsigned i = 0; i < WORKERS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(atomic_load(&broken), 0);
    gate_free(&gate);
}

/* Makes a gate for two workers, which are both inside and have to declare their keys. */
static void begin_declaring(void)
{
    struct gate_keys keys;

    gate = gate_new(2);
    assert_int_equal(gate_pass(gate, 0), GATE_FREE);
    assert_false(gate_claim_now(gate, 0, list_of(&keys, 0, 1)));
    gate_close_for(gate, 0, &keys);
    gate_open(gate, 0);
    gate_leave(gate, 0);
    assert_int_equal(gate_pass(gate, 0), GATE_DECLARE);
    assert_int_equal(gate_pass(gate, 1), GATE_DECLARE);
}

static void end(void)
{
    gate_leave(gate, 0);
    gate_leave(gate, 1);
    gate_free(&gate);
}

static void test_workers_claim_different_keys_at_the_same_time(void **unused)
{
    struct gate_keys keys;

    (void)unused;
    begin_declaring();
    assert_true(gate_claim_now(gate, 0, list_of(&keys, 0, 1)));
    assert_true(gate_claim_now(gate, 1, list_of(&keys, 2, 3)));
    assert_true(gate_allows(gate, 1, hash_of(2)));
    assert_false(gate_allows(gate, 1, hash_of(1)));
    gate_open(gate, 1);
    assert_false(gate_claim_now(gate, 1, list_of(&keys, 2, 1)));
    assert_false(gate_is_claimed(gate, hash_of(2))); /* a failed try keeps nothing */
    assert_false(gate_declare_now(gate, 1, &keys));
    assert_false(gate_declare_now(gate, 1, NULL));
    assert_true(gate_declare_now(gate, 1, list_of(&keys, 2, 3)));
    gate_open(gate, 0);
    assert_false(gate_claim_now(gate, 0, list_of(&keys, 0, 3)));
    end();
}

static void test_other_keys_can_be_claimed_while_a_worker_has_the_turn(void **unused)
{
    struct gate_keys keys;

    (void)unused;
    begin_declaring();
    assert_true(gate_close_now(gate, 0, list_of(&keys, 0, 1)));
    assert_false(gate_close_now(gate, 1, list_of(&keys, 2, 3)));
    assert_true(gate_claim_now(gate, 1, &keys));
    gate_open(gate, 1);
    gate_open(gate, 0);
    end();
}

static void test_declarations_end_when_nothing_is_claimed(void **unused)
{
    struct gate_keys keys;

    (void)unused;
    begin_declaring();
    assert_true(gate_claim_now(gate, 0, list_of(&keys, 0, 1)));
    for (int is_claimed = 1; is_claimed >= 0; is_claimed--) {
        for (unsigned i = 0; i < IDLE; i++)
            assert_true(gate_declare_now(gate, 1, list_of(&keys, 2, 3)));
        gate_leave(gate, 1);
        assert_int_equal(gate_pass(gate, 1), is_claimed ? GATE_DECLARE : GATE_FREE);
        assert_true(gate_declare_now(gate, 0, &keys));
    }
    assert_false(gate_claim_now(gate, 0, list_of(&keys, 0, 1))); /* the other worker may use any key now */
    end();
}

static void test_it_closes_at_once_only_if_nobody_else_is_inside(void **unused)
{
    (void)unused;
    gate = gate_new(2);
    assert_false(gate_enter(gate, 0));
    assert_false(gate_enter(gate, 1));
    assert_false(gate_close_now(gate, 0, NULL));
    assert_int_equal(gate_pass(gate, 1), GATE_FREE); /* it is open again */
    gate_leave(gate, 1);
    assert_true(gate_close_now(gate, 0, NULL));
    assert_int_equal(gate_pass(gate, 1), GATE_CLOSED);
    gate_open(gate, 0);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_workers_claim_different_keys_at_the_same_time),
        cmocka_unit_test(test_other_keys_can_be_claimed_while_a_worker_has_the_turn),
        cmocka_unit_test(test_declarations_end_when_nothing_is_claimed),
        cmocka_unit_test(test_it_closes_at_once_only_if_nobody_else_is_inside),
        cmocka_unit_test(test_nobody_sees_a_partial_change),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
