/* parse.h - parses received bytes into a batch of requests, and prefetches the memory that these need. */
#ifndef CORRAL_PARSE_H
#define CORRAL_PARSE_H

#include "server/core/batch.h"
#include "server/core/state.h"

/* Returns a batch with room for `cap` requests, at least BATCH. Returns NULL if memory is short. */
struct batch *batch_new(unsigned cap);
void batch_free(struct batch **batch);
/* Frees memory that was only needed for an unusually long request. */
void batch_trim(struct batch *batch);
/* Makes room for a request with this number of words. Only an empty batch can grow. If the batch is not
 * empty, returns true without a change. Returns false if memory is short. */
bool batch_make_room(struct batch *b, uint32_t words);

/* Aborts if the requests of the batch are not in order, or are not inside the input of this length. */
void batch_check(const struct batch *b, size_t input);

/* Finds the command of a request, and hashes its first key. `before` may be another request of the same
 * client, which often has the same command. If `ahead` is true, also prefetches the bucket of this key. */
void entry_find(struct worker *w, const struct session *session, struct entry *e, const struct entry *before,
                bool ahead);
/* Parses requests from b->end on, finds their commands, and prefetches the memory of their first keys.
 * Returns false if memory is short. */
bool batch_fill(struct worker *w, struct dispatch_input *in);
/* Appends further requests of the client to the batch that is being executed. Returns false if there are
 * none, or if they need another batch. */
bool batch_extend(struct worker *w);

/* Guesses the first key in these bytes, prefetches its bucket, and returns its hash. Returns 0 if it finds no
 * key. */
uint64_t dispatch_look_ahead(struct worker *worker, const struct session *session, const uint8_t *data,
                             size_t len);

#endif
