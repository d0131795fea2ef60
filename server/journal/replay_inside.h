/* replay_inside.h - what replay.c and replay_steps.c share. */
#ifndef CORRAL_JOURNAL_REPLAY_INSIDE_H
#define CORRAL_JOURNAL_REPLAY_INSIDE_H

#include "server/journal/core/record.h"
#include "server/journal/replay.h"

/* No record has a later time, so sums of times cannot overflow. */
#define REPLAY_TIME_MAX (INT64_C(1) << 50)

enum applied { APPLIED, APPLIED_MISMATCH, APPLIED_DAMAGED, APPLIED_UNKNOWN, APPLIED_NO_SPACE };

/* Applies the rest of a RECORD_STEPS. `time` is that of the record. If the result is not APPLIED, some steps
 * may have been applied. */
enum applied replay_steps(struct exec *x, const struct key *key, instant time, struct record_in *in);

#endif
