/* summary.h - describes the value of a key in a few bytes, so that the import can tell whether it has
 * changed.
 *
 * The bytes of DUMP do not tell this, because they also change without a client: a server rehashes its
 * tables, and fields of a hash expire. A summary does not depend on the order of members or on their
 * encoding, and it lists the fields that expire one by one. */
#ifndef CORRAL_TOOL_SUMMARY_H
#define CORRAL_TOOL_SUMMARY_H

#include <stdint.h>

#include "protocol/bytes.h"

struct timed_fields;

/* All zero if the key does not exist. */
struct summary {
    uint64_t digest; /* of the flags, the tags and the value, without the fields that expire */
    /* Servers report the remaining time to live, and the reply takes a while. So the key expires between
     * expires_ms and spread_ms later, by clock_steady(). 0: it never expires */
    uint64_t expires_ms : 42, spread_ms : 19;
    uint64_t only_timed : 1; /* all fields expire, and the key with them */
    uint64_t is_queue : 1;   /* a list or a stream */
    uint64_t has_groups : 1; /* a stream with consumer groups, which change without an event */
    struct timed_fields *timed;
};

/* A time that is not before the one at which the values were read. */
struct summary_now {
    int64_t steady_ms;
    int64_t unix_ms; /* by the clock of the server that is ahead */
};

/* Describes a payload of DUMP. The caller must call summary_free(). */
struct summary summary_of(struct slice payload, uint32_t flags, struct slice tags);
void summary_expires(struct summary *summary, int64_t earliest_ms, int64_t latest_ms);
void summary_free(struct summary *summary);

/* Returns true if the key does not exist, or may have expired by now. */
bool summary_is_over(const struct summary *summary, struct summary_now now);
/* Returns true if the values differ at most in what has expired by now. Ignores the keys' times to live. */
bool summary_same_value(const struct summary *a, const struct summary *b, struct summary_now now);
/* The same, but the keys must also expire at the same time. */
bool summary_same(const struct summary *a, const struct summary *b, struct summary_now now);

#endif
