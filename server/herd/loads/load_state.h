/* load_state.h - the state of a load when its value arrives, and what the node then does with this value.
 *
 * stale_sets.c finds the state. Everything here is pure. */
#ifndef CORRAL_LOAD_STATE_H
#define CORRAL_LOAD_STATE_H

#include <stdbool.h>

#include "server/base/check.h"

enum load_state {
    LOAD_NONE,        /* the value is a writer's, or the node has stopped counting its load */
    LOAD_UNCOUNTED,   /* the same, but a change may have overtaken such a load */
    LOAD_SURPLUS,     /* there are more values than misses, so one of them was a writer's */
    LOAD_HIDES_WRITE, /* the same, and a loaded value may have replaced the writer's already */
    LOAD_FRESH,       /* it began after the last delete */
    LOAD_AMBIGUOUS,   /* so it seems, but the value may belong to an older load that is no longer counted */
    LOAD_TOLERATED,  /* it may have begun before a delete, but the value is no known copy, or lives briefly */
    LOAD_STALE,      /* it may have begun before a delete */
    LOAD_SUPERSEDED, /* the same, and a cached value would be a fresh one of the same stampede */
    LOAD_STATES
};

enum load_action {
    VALUE_STORE,
    VALUE_IGNORE, /* keep the cached value, and send the usual reply */
    VALUE_DELETE, /* delete the key, because either value may be the newer one; send the usual reply */
    VALUE_REJECT, /* delete the key unless it has a lease, and tell the client */
};

/* What the key has now, compared with the value that arrives. */
enum load_cached { CACHED_NOTHING, CACHED_OTHER, CACHED_SAME, CACHED_KINDS };

static const struct {
    bool ends_fetch, is_old;
    enum load_state if_forgotten; /* if a change has overtaken a forgotten load that may bring this value */
    enum load_action actions[CACHED_KINDS];
    enum load_state if_no_lock; /* if it ends a fetch, and shows that the clients use no lock after all */
} load_cases[LOAD_STATES] = {
    [LOAD_NONE] = {false, false, LOAD_UNCOUNTED, {VALUE_STORE, VALUE_STORE, VALUE_STORE}, 0},
    [LOAD_UNCOUNTED] = {false, false, LOAD_UNCOUNTED, {VALUE_DELETE, VALUE_DELETE, VALUE_STORE}, 0},
    [LOAD_SURPLUS] = {false, false, LOAD_SURPLUS, {VALUE_DELETE, VALUE_DELETE, VALUE_STORE}, 0},
    [LOAD_HIDES_WRITE] = {false, false, LOAD_HIDES_WRITE, {VALUE_DELETE, VALUE_DELETE, VALUE_DELETE}, 0},
    [LOAD_FRESH] = {true, false, LOAD_AMBIGUOUS, {VALUE_STORE, VALUE_STORE, VALUE_STORE}, LOAD_AMBIGUOUS},
    [LOAD_AMBIGUOUS] = {true, false, LOAD_AMBIGUOUS, {VALUE_DELETE, VALUE_DELETE, VALUE_STORE}, LOAD_STALE},
    [LOAD_TOLERATED] = {true, true, LOAD_STALE, {VALUE_STORE, VALUE_STORE, VALUE_STORE}, LOAD_STALE},
    [LOAD_STALE] = {true, true, LOAD_STALE, {VALUE_DELETE, VALUE_DELETE, VALUE_STORE}, LOAD_STALE},
    [LOAD_SUPERSEDED] = {true, true, LOAD_SUPERSEDED, {VALUE_DELETE, VALUE_IGNORE, VALUE_STORE}, LOAD_STALE},
};

static inline bool load_is_refused(enum load_state state)
{
    return load_cases[state].actions[CACHED_OTHER] != VALUE_STORE;
}

/* `is_late`: see fetching_value. */
static inline enum load_action load_decide(enum load_state state, enum load_cached cached, bool is_late)
{
    CHECK(state < LOAD_STATES && cached < CACHED_KINDS);
    enum load_action action = load_cases[state].actions[cached];

    return is_late && (cached != CACHED_SAME || action != VALUE_STORE) ? VALUE_REJECT : action;
}

#endif
