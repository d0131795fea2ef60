/* store_rig.h - a store for a test, with one worker and a clock that the test sets. */
#ifndef CORRAL_TESTS_STORE_RIG_H
#define CORRAL_TESTS_STORE_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/store/blob.h"
#include "server/store/store.h"

struct rig {
    struct store *store;
    struct store_local *local;
    instant now;
    uint64_t rng;
};

/* Returns a random number below n. With the same seed, a test plays the same game. */
static inline uint32_t roll(struct rig *r, uint32_t n)
{
    r->rng ^= r->rng << 13;
    r->rng ^= r->rng >> 7;
    r->rng ^= r->rng << 17;
    return (uint32_t)((r->rng >> 20) % n);
}

static inline struct rig rig_open(const struct store_config *config)
{
    struct rig r = {.now = {1700000000000}, .rng = config->seed * 7919 + 88172645463325252};
    char err[200] = "";

    r.store = store_new(config, err, sizeof err);
    if (r.store == NULL)
        fail_msg("%s", err);
    r.local = store_local_new(r.store);
    return r;
}

static inline void rig_free(struct rig *r)
{
    store_check(r->store);
    store_local_free(&r->local);
    store_free(&r->store);
    assert_int_equal(blob_bytes_total(), 0);
}

#endif
