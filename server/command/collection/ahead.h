/* ahead.h - loads members of large collections from memory before a request looks for them.
 *
 * In a collection that is larger than the caches of the processor, nearly every member has to come from
 * memory, which takes as long as the rest of the request. So the members of a request are loaded together,
 * and also those of the following requests in its batch. */
#ifndef CORRAL_COMMAND_AHEAD_H
#define CORRAL_COMMAND_AHEAD_H

#include "server/core/batch.h"
#include "server/core/state.h"
#include "server/command/collection/access.h"

void load_members(struct exec *x, const struct request *rq, uint32_t first, uint32_t step);

/* Call this before a collection is opened. The members are the arguments first, first + step,
 * first + 2 * step ... Does nothing if the last collections were small. */
static inline void load_ahead(struct exec *x, const struct request *rq, uint32_t first, uint32_t step)
{
    if (__builtin_expect(x->worker->batch->large, 0))
        load_members(x, rq, first, step);
}

/* For looking up each member of a set or sorted set in another collection. A second walk runs ahead, and
 * loads first the bucket of each member, and then the first two entries of this bucket. */
enum { SCOUT_LOADS = 3, SCOUT_GAP = 4 };
struct scout {
    struct members walk;
    const uint8_t *other; /* NULL: nothing is left to load */
    uint32_t turn, links[SCOUT_LOADS * SCOUT_GAP];
};
void scout_begin(struct scout *s, const uint8_t *image, const struct reading *other);
/* Call this before each lookup. */
void scout_step(struct scout *s);

/* Replies for the members from argument 2 on. If `several` is true, the reply is an array. This function is
 * inlined, because many requests only do this. */
static inline __attribute__((always_inline)) void
reply_for_members(struct exec *x, const struct request *rq, enum collection_kind kind, bool several,
                  void (*reply)(struct exec *x, const struct reading *r, struct slice member))
{
    struct key key = exec_key(x, rq, 1);
    struct reading r;

    load_ahead(x, rq, 2, 1);
    if (reading_open(x, &key, kind, &r) == ACCESS_REFUSED)
        return;
    if (several)
        reply_array(x, rq->argc - 2);
    for (uint32_t i = 2; i < rq->argc; i++)
        reply(x, &r, rq->argv[i]);
    reading_close(&r);
}

#endif
