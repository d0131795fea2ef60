/* stream_idle.h - finds the pending entries that XREADGROUP CLAIM takes from other consumers.
 *
 * Pending entries are ordered by their IDs only, so both functions read all of them. An index by time would
 * cost memory and time in each stream, although most groups have few pending entries. Entries that were
 * removed from the stream are left out. */
#ifndef CORRAL_STREAM_IDLE_H
#define CORRAL_STREAM_IDLE_H

#include "server/command/stream/stream_consumer.h"

/* Gives up to `most` entries to the consumer that have been idle for at least `idle_ms`, the oldest delivery
 * first. Writes each to the reply, and returns their number. */
uint64_t stream_idle_claim(struct exec *x, struct group_member *m, uint64_t idle_ms, uint64_t most);
/* Returns after how many ms the first entry can be claimed: 0 if there is one now, and UINT64_MAX
 * if nothing is pending. */
uint64_t stream_idle_wait_ms(const struct exec *x, const uint8_t *image, const struct stream_group *group,
                             uint64_t idle_ms);
/* Like reply_stream_entry(), with the two numbers that CLAIM adds. */
void reply_claimed_entry(struct exec *x, struct stream_walk *walk, uint64_t idle_ms, int64_t times);

#endif
