/* latency.h - remembers when something made clients wait, for the command LATENCY.
 * For each kind of event, it stores the last LATENCY_SAMPLES seconds in which a limit was exceeded, with the
 * longest delay of each second. It has its own lock, which is only taken if the limit was exceeded or the
 * statistics are read. No other lock may be taken after this one. */
#ifndef CORRAL_LATENCY_H
#define CORRAL_LATENCY_H

#include <stdint.h>

#include "protocol/bytes.h"

enum latency_kind {
    LATENCY_COMMAND,      /* a request whose command may take long */
    LATENCY_FAST_COMMAND, /* a request whose command should be fast (CMD_FAST), or a pipeline of these */
    LATENCY_EXPIRE_CYCLE, /* a step of the store's maintenance: expiry and compaction */
    LATENCY_KINDS
};

enum { LATENCY_SAMPLES = 160 };

struct latency_sample {
    int64_t seconds; /* Unix time; 0: none */
    uint32_t ms;
};

/* The samples begin with the oldest one. */
struct latency_event {
    const char *name; /* the name that redis uses */
    unsigned samples;
    uint32_t ms_max; /* the longest delay since the last reset */
    struct latency_sample sample[LATENCY_SAMPLES];
};

struct latency;

/* Returns NULL if memory is short. */
struct latency *latency_new(void);
void latency_free(struct latency **latency);

void latency_add(struct latency *latency, enum latency_kind kind, int64_t seconds, uint32_t ms);
/* Returns false if there are no samples. */
bool latency_look(struct latency *latency, enum latency_kind kind, struct latency_event *out);
/* Returns the kind with this name, or LATENCY_KINDS if there is none. Ignores the case of letters. */
enum latency_kind latency_named(struct slice name);
/* Removes all samples of this kind. Returns true if there were any. */
bool latency_reset(struct latency *latency, enum latency_kind kind);

#endif
