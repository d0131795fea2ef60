/* hash_fills.h - the one way in which clients store fields of a hash, and what their reads of it count as.
 *
 * A hash may be one copy, or each field may be a cache entry of its own, for example a page in one language.
 * So with a rule, a missing field is a miss for the fence, and a removed field is a delete. But no reader
 * waits for a single field. */
#ifndef CORRAL_HASH_FILLS_H
#define CORRAL_HASH_FILLS_H

#include "server/command/collection/access.h"
#include "server/command/fills/fills.h"

/* ---- writing ---- */

bool fill_hash_slow(struct writing *w, struct field_list pairs, bool is_conditional);
/* Call this before these pairs are stored. Returns false if they are stale. Then the edit has ended: store
 * nothing, and reply as after a store, or as if the condition did not hold. */
static inline __attribute__((always_inline)) bool fill_hash(struct writing *w, struct field_list pairs,
                                                            bool is_conditional)
{
    const struct exec *x = w->x;

    return !(protect_may_be_late(x, &w->edit.key) || fill_may_continue(x, &w->edit.key)) ||
           fill_hash_slow(w, pairs, is_conditional);
}
/* Call this instead if the pairs are not stored, because the hash has such a field already. */
void fill_hash_declined(struct writing *w, struct field_list pairs);

/* ---- reading ---- */

/* Like reading_open(), but for HGET, HMGET, HGETALL and HVALS. If the key is missing, the client either waits
 * until another client has loaded it, or gets a miss and has to load it itself. ACCESS_REFUSED can also mean
 * that the request is waiting. Its fields begin with argument 2. If there are none, it reads all. If
 * `refreshes` is true, it may get an early miss. */
static inline __attribute__((always_inline)) enum access_found
reading_fetch(struct exec *x, const struct key *key, const struct request *rq, bool refreshes,
              struct reading *r)
{
    enum access_found found;

    if (((refreshes && protect_on(x)) || x->woken) &&
        (found = reading_may_show(x, key, rq, r)) != ACCESS_FOUND)
        return found;
    uint64_t misses = exec_reads(x)->misses, expired = x->counters->expired_on_read;

    found = reading_open(x, key, COLLECTION_HASH, r);
    return found != ACCESS_ABSENT ? found : reading_missed(x, key, rq, r, misses, expired);
}

/* Call this if a read has not found all of these fields, or no hash. `is_counted` is true if reading_fetch()
 * has reported the miss. */
void fill_missed_fields(struct exec *x, const struct key *key, struct field_list fields, bool is_counted);

/* Call this if a request has been woken, and its hash exists. If the loader may not have stored all of
 * `fields` yet, the request waits again (ACCESS_REFUSED), or must get a miss. No fields means all. */
enum access_found fill_await_rest(struct exec *x, const struct key *key, struct field_list fields);

#endif
