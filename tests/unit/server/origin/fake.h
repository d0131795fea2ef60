/* fake.h - a clock that the test sets, and an origin that answers when the test wants. Include it in only one
 * file of a program, and do not link clock.c, because it defines the same functions. */
#ifndef CORRAL_TESTS_ORIGIN_FAKE_H
#define CORRAL_TESTS_ORIGIN_FAKE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <time.h>
#include <cmocka.h>

#include "server/origin/origin.h"

/* ---- the clock ---- */

static int64_t now_ms;

instant clock_now(void)
{
    return (instant){now_ms};
}

int64_t clock_now_us(void)
{
    return now_ms * 1000;
}

int64_t clock_ticks_ms(void)
{
    return now_ms;
}

/* Returns the real time until the test sets the clock, because a new server needs it to measure its ticks. */
int64_t clock_ticks_ns(void)
{
    struct timespec ts;

    if (now_ms != 0)
        return now_ms * 1000000;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * 1000000000 + ts.tv_nsec;
}

/* The wall clock is never set here, so both clocks are the same. */
instant clock_items(void)
{
    return clock_now();
}

instant clock_from_unix(instant moment)
{
    return moment;
}

instant clock_to_unix(instant moment)
{
    return moment;
}

int64_t clock_compare(void)
{
    return 0;
}

/* ---- the origin ---- */

enum { CALLS_MAX = 64 };

struct fake {
    struct backend backend; /* must be the first member */
    struct origin_call *calls[CALLS_MAX];
    unsigned len; /* number of running requests */
    unsigned started, cancelled;
};

static inline void take_off(struct fake *f, const struct origin_call *call)
{
    unsigned i = 0;

    while (f->calls[i] != call)
        assert_true(++i < f->len);
    f->calls[i] = f->calls[--f->len];
}

static void fake_start(struct backend *backend, struct origin_call *call)
{
    struct fake *f = (struct fake *)backend;

    assert_true(f->len < CALLS_MAX);
    call->handle = f;
    f->calls[f->len++] = call;
    f->started++;
}

static void fake_cancel(struct backend *backend, struct origin_call *call)
{
    struct fake *f = (struct fake *)backend;

    take_off(f, call);
    f->cancelled++;
}

static void fake_free(struct backend *backend)
{
    free(backend);
}

static const struct backend_type fake_type = {fake_start, fake_cancel, fake_free};

/* Returns a new fake, which the origin owns from now on. */
static inline struct fake *fake_new(struct origin *origin)
{
    struct fake *f = calloc(1, sizeof *f);

    assert_non_null(f);
    f->backend.type = &fake_type;
    origin->backend = &f->backend;
    return f;
}

/* Returns the oldest running request, or NULL. */
static inline struct origin_call *fake_asked(const struct fake *f)
{
    return f->len > 0 ? f->calls[0] : NULL;
}

static inline void fake_answer(struct fake *f, struct origin_call *call, struct answer answer)
{
    take_off(f, call);
    call_end(call, &answer);
}

#endif
