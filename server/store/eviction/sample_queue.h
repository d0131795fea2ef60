/* sample_queue.h - queues the events of sampled keys for `corral advise`, and keeps the curve that it
 * returns.
 *
 * The node's own shadows take memory from the cache, so their sample is small. The tool can afford one that
 * is many times as large. Rules: (1) There is at most one reader. Without one, nothing is queued. (2) If the
 * reader does not read for SAMPLE_READER_TIMEOUT_MS, or lets the queue overflow, it has to start again. So it
 * never gets a sample with a gap, and a killed tool leaves nothing behind. (3) Kept items have no events,
 * because they do not depend on the size of the cache. Any thread may call these functions. */
#ifndef CORRAL_SAMPLE_QUEUE_H
#define CORRAL_SAMPLE_QUEUE_H

#include "server/evict/sample_event.h"
#include "server/store/store.h"

enum { SAMPLE_READER_TIMEOUT_MS = 10000, SAMPLE_QUEUE_EVENTS_MAX = 1 << 16 };

/* Samples one in 2^halvings keys. `reader` is the id of a client. Returns false if there is another reader.
 */
bool sample_queue_start(struct store *, uint64_t reader, unsigned halvings);
void sample_queue_stop(struct store *, uint64_t reader);
bool sample_queue_is_on(const struct store *);

enum sample_read { SAMPLE_READ_OK, SAMPLE_READ_OVERFLOW, SAMPLE_READ_NOT_STARTED };
/* Takes all events. The caller frees *events, which may be NULL. */
enum sample_read sample_queue_read(struct store *, uint64_t reader, uint8_t **events, size_t *len);

/* Reports a field of the hash that this worker has just read. */
void sample_queue_field(struct store_local *, struct slice field, bool is_found, uint32_t fields,
                        instant now);

/* The hit ratios for a quarter to four times the memory. They are valid for a day, while maxmemory stays. */
void sample_queue_set_curve(struct store *, const double hit_ratios[STORE_CURVE_POINTS]);
bool sample_queue_curve(struct store *, double hit_ratios[STORE_CURVE_POINTS]);

/* ---- for sampling.c ---- */

struct sample_queue *sample_queue_new(void);
void sample_queue_free(struct sample_queue **);
/* `has_lock` is true if the caller holds the lock of the key's shard. */
void sample_queue_add(struct store_local *, enum sample_op, const struct key *, instant expires, instant now,
                      bool has_lock);
void sample_queue_flushed(struct store *, unsigned db);
void sample_queue_tick(struct store *);

#endif
