/* test_fence.c - the fence against random histories whose truth is known. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/herd/loads/fence.h"

enum { THREADS = 5, LONGEST_MS = 40, HISTORIES = 20000, STEPS = 60 };

struct history {
    struct fence fence;
    instant now;
    unsigned row; /* each commit is followed by its delete at once */
    struct load {
        bool runs;
        unsigned row;
        instant missed;
    } loads[THREADS];
    bool may_fail;
    unsigned equal_proofs, refusals;
};

static unsigned up_to(unsigned most)
{
    return (unsigned)rand() % most;
}

static void check_counts(const struct history *h)
{
    unsigned running = 0, old = 0;

    for (const struct load *l = h->loads; l < h->loads + THREADS; l++) {
        running += l->runs;
        old += l->runs && l->row < h->row;
    }
    assert_true(h->fence.open >= running && h->fence.old >= old);
    assert_true(h->may_fail || h->fence.open == running);
}

static void store(struct history *h, struct load *l)
{
    bool is_proven = fence_proves(&h->fence, up_to(4) > 0 ? l->row + 1 : 0);

    assert_true(!is_proven || l->row == h->row);
    assert_true(is_proven || h->fence.old > 0);
    h->equal_proofs += is_proven && h->fence.old > 0;
    h->refusals += !is_proven;
    fence_answered(&h->fence, 1);
    l->runs = false;
}

static void pass_time(struct history *h, span time)
{
    instant then = after(h->now, time);

    for (struct load *l = h->loads; l < h->loads + THREADS; l++) {
        if (l->runs && since(then, l->missed).ms >= LONGEST_MS && !h->may_fail)
            store(h, l);
        l->runs &= since(then, l->missed).ms < LONGEST_MS;
    }
    h->now = then;
    fence_expire(&h->fence, h->now, (span){LONGEST_MS});
}

static void step(struct history *h)
{
    struct load *l = &h->loads[up_to(THREADS)];
    unsigned what = up_to(10);

    if (what == 0) {
        h->row++;
        fence_deleted(&h->fence, h->now);
    } else if (what < 3) {
        pass_time(h, (span){up_to(LONGEST_MS / 2)});
    } else if (!l->runs) {
        *l = (struct load){true, h->row, h->now};
        fence_missed(&h->fence, h->now);
    } else if (what == 3 && h->may_fail) {
        l->runs = false;
    } else {
        store(h, l);
    }
}

static void no_stale_value_is_proven_and_refusals_end(void **state)
{
    unsigned equal_proofs = 0, refusals = 0;

    (void)state;
    srand(1);
    for (unsigned n = 0; n < HISTORIES; n++) {
        struct history h = {.now = {1000}, .may_fail = n % 2};

        for (unsigned i = 0; i < STEPS; i++) {
            step(&h);
            check_counts(&h);
        }
        pass_time(&h, (span){LONGEST_MS});
        fence_missed(&h.fence, h.now);
        assert_true(fence_proves(&h.fence, 0));
        equal_proofs += h.equal_proofs;
        refusals += h.refusals;
    }
    assert_true(equal_proofs > HISTORIES / 10 && refusals > HISTORIES);
}

static void new_misses_do_not_prolong_a_delete(void **state)
{
    struct fence f = {0};

    (void)state;
    fence_missed(&f, (instant){1000});
    fence_missed(&f, (instant){1030});
    fence_deleted(&f, (instant){1010}); /* it has become known late */
    fence_expire(&f, (instant){1009 + LONGEST_MS}, (span){LONGEST_MS});
    assert_false(fence_proves(&f, 0));
    fence_expire(&f, (instant){1010 + LONGEST_MS}, (span){LONGEST_MS});
    assert_true(fence_proves(&f, 0));
}

static void a_count_that_overflows_proves_nothing(void **state)
{
    struct fence f = {0};

    (void)state;
    for (unsigned i = 0; i < 2u * FENCE_TOO_MANY; i++)
        fence_missed(&f, (instant){1000});
    fence_deleted(&f, (instant){1000});
    for (unsigned i = 0; i < 2u * FENCE_TOO_MANY; i++) {
        assert_false(fence_proves(&f, 7));
        fence_answered(&f, 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_stale_value_is_proven_and_refusals_end),
        cmocka_unit_test(new_misses_do_not_prolong_a_delete),
        cmocka_unit_test(a_count_that_overflows_proves_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
