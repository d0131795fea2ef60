/* growth.h - keeps maxmemory while a single request takes more and more memory: for a reply that is not sent
 * in pieces, or for the values of a script. Back pressure cannot help here, because the request has begun.
 *
 * Rules:
 * (1) This memory counts like unread replies (backpressure.h). So the first megabytes come on top of
 *     maxmemory, and the store makes room for the others, one megabyte at a time.
 * (2) If the process would exceed the constant of docs/MEMORY.md nevertheless, the request gets no more
 *     memory. Its client is closed, or its script fails. Its first megabytes are always granted.
 * (3) The same happens if the replies of several workers exceed maxmemory-clients together. One of
 *     the clients would be closed anyway, so nothing is evicted for it.
 * (4) Nothing is stopped with maxmemory-clients 0, or for a client that is never closed for its memory. */
#ifndef CORRAL_GROWTH_H
#define CORRAL_GROWTH_H

#include "server/core/state.h"

void growth_init(struct worker *w);
void growth_forget(struct worker *w);

/* Call these two around the execution of a connection's requests. */
static inline void growth_begin(struct worker *w)
{
    out_meter = &w->growth.meter;
}
static inline void growth_end(struct worker *w)
{
    out_meter = NULL;
    if (__builtin_expect(w->growth.peak_bytes != 0, 0))
        growth_forget(w);
}

/* Call it before the request uses so many more bytes. Returns false if it must not. The caller may have
 * locked a shard, but that one cannot make room then. */
bool growth_take(struct worker *w, size_t bytes, bool may_fail);
void growth_release(struct worker *w, size_t bytes);
/* Returns false if the rest of another node's reply for this client must be discarded; rule 2. */
bool growth_admits_answer(const struct conn *conn, size_t received);
/* Makes room for bytes that the request will take while it has locked a shard. */
void growth_prepare(struct worker *w, size_t bytes);

#endif
