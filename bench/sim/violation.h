/* violation.h - explains why a user's policy has failed: it has broken a rule, has crashed, or does not
 * return. */
#ifndef CORRAL_BENCH_SIM_VIOLATION_H
#define CORRAL_BENCH_SIM_VIOLATION_H

#include "server/evict/evict.h"

enum { CALLS_KEPT = 8 };

struct policy_call {
    const char *function;
    evict_id id;
    uint32_t weight;
};

/* The latest calls to one instance of a policy. */
struct call_log {
    const char *policy;
    uint64_t capacity, items, count;
    struct policy_call calls[CALLS_KEPT]; /* a ring */
};

/* Set while this thread runs the code of a policy. */
extern thread_local const struct call_log *volatile violation_suspect;

/* Between these calls, crashes and endless loops of the suspect are reported. They may be nested. */
void violation_watch(void);
void violation_unwatch(void);
/* Prints what the latest call has done wrong, and the calls before it. Exits with 1. */
[[noreturn]] void violation(const struct call_log *, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
