/* visits.h - counts the items that a thread looks at, so that `self-check` finds requests whose work grows
 * with the size of the store.
 *
 * Such a request is quick in a test, because the store is small. But it already visits far more items than it
 * names. So each word of a request and each removed item pays for some visits. All threads share one account,
 * which starts with VISITS_SAVED_MAX and must never be overdrawn. This finds one long walk as well as a
 * short one in each request. Background work is not charged. */
#ifndef CORRAL_VISITS_H
#define CORRAL_VISITS_H

#include <stdint.h>

enum { VISITS_PER_WORD = 16, VISITS_PER_REMOVAL = 64, VISITS_SAVED_MAX = 64 * 1024 };

struct visits {
    uint64_t walked;  /* items that scans and sweeps have looked at */
    uint64_t weighed; /* items whose hits an eviction policy has looked at */
    uint64_t removed;
    uint64_t paid; /* visits that a walk may make because of its results */
};
extern thread_local struct visits visits;

/* The visits until the end of the block are not charged, because the client has asked for a walk, as with
 * KEYS. */
#define VISITS_ARE_FREE()                                                                                    \
    uint64_t walked_before __attribute__((cleanup(visits_restore), unused)) = visits.walked

static inline void visits_restore(const uint64_t *walked)
{
    visits.walked = *walked;
}

/* The visits of this thread since the last call were background work. */
void visits_forgive(void);
/* Charges these visits to requests with this many words. Returns false if they overdraw the account. */
bool visits_charge(uint64_t words);

#endif
