#include "server/herd/loads/own_lock.h"

#include "server/base/check.h"
#include "server/herd/loads/fetching.h"

enum {
    SPARE_SURE = 2, /* a single miss may be that of a request that has failed */
    SERIAL_SURE = 3,
    IGNORED_AFTER_ONE_MISS = 2,
    IGNORED_AFTER_SECOND_VALUE = 32,
    OVERDUE_MIN_MS = 200,
};

struct lock_evidence own_lock_certain(void)
{
    return (struct lock_evidence){
        .certain = OWN_LOCK_EXCLUDES, .suspected = OWN_LOCK_EXCLUDES, .spare = SPARE_SURE};
}

static struct lock_evidence refute(struct lock_evidence e, uint8_t ignores)
{
    return (struct lock_evidence){.ignores = e.ignores > ignores ? e.ignores : ignores};
}

static struct lock_evidence support(struct lock_evidence e, const struct fetching_value *v, instant now)
{
    int64_t overdue_ms = v->slowest.ms * 3 / 2;
    enum own_lock lock = OWN_LOCK_REREADS;

    if (v->spare == 0)
        return e;
    if (e.ignores > 0) {
        e.ignores = (uint8_t)(e.ignores - !(v->is_old || v->late));
        return e;
    }
    if (v->sign != SIGN_REREAD) {
        e.spare = (e.spare + v->spare < SPARE_SURE ? e.spare + v->spare : SPARE_SURE) & 15;
        lock = e.spare == SPARE_SURE ? OWN_LOCK_EXCLUDES : OWN_LOCK_NONE;
    }
    if (lock > e.suspected) {
        e.suspected = (uint8_t)lock;
        e.due_ds = (uint32_t)((now.ms + (overdue_ms > OVERDUE_MIN_MS ? overdue_ms : OVERDUE_MIN_MS)) / 100);
    }
    return e;
}

struct lock_evidence own_lock_learn(struct lock_evidence e, const struct fetching_value *v, instant now)
{
    CHECK(e.certain <= e.suspected);
    e.certain = (uint8_t)own_lock_of(e, now);
    e.serial = (v->sign == SIGN_SERIAL_VALUE && e.ignores == 0 ? e.serial + 1u : 0) & 15;
    if (e.serial == SERIAL_SURE) /* each refusal causes the next load, so the key would never become quiet */
        return own_lock_certain();
    switch (v->sign) {
    case SIGN_NONE: return e;
    case SIGN_ONE_MISS: /* after a refused value, the next holder's second read looks like this */
        if (e.certain != OWN_LOCK_EXCLUDES || e.spare == 0)
            return refute(e, IGNORED_AFTER_ONE_MISS);
        e.spare = (e.spare - 1u) & 15;
        return e;
    case SIGN_SECOND_VALUE: return refute(e, IGNORED_AFTER_SECOND_VALUE);
    case SIGN_REREAD:
    case SIGN_SPARE_MISSES: return support(e, v, now);
    case SIGN_SERIAL_VALUE:
    case SIGN_OLD_VALUE: /* only the last of a series of such values counts */
        e.suspected = e.certain;
        if (e.certain != OWN_LOCK_EXCLUDES)
            e.spare = 0;
        return support(e, v, now);
    }
    CHECK_UNREACHABLE();
}
