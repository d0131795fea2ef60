/* auto.h - chooses the best eviction policy for the current requests (allkeys-auto).
 *
 * There are ten candidates. For each of them, a shadow (shadow.h) sees the same sample of the requests.
 * The time is divided into epochs. An epoch ends after four times as many reads as there are items. Then
 * the candidate with the fewest misses is determined. Older misses count less and less. The cache changes
 * to this candidate if all of these are true:
 *
 * (1) It saves more than 8 % of the misses of the current policy. Each change costs additional misses,
 *     and so does changing back.
 * (2) The difference is not just chance. Some reads are hits for only one of the two policies. The
 *     difference must be more than four times the square root of the number of these reads.
 * (3) The same candidate has won for the second epoch in a row, and the last change was at least two
 *     epochs ago.
 *
 * This module knows neither the store nor a clock. So a simulator can use the same code as the server.
 * The program that owns the items must change their policy when auto_follow() returns another one. */
#ifndef CORRAL_EVICT_AUTO_H
#define CORRAL_EVICT_AUTO_H

#include "server/evict/shadow.h"

struct evict_auto;

enum { AUTO_CANDIDATES = 10 };

/* Returns candidate i, i < AUTO_CANDIDATES. auto begins with the first one. */
const struct evict_type *auto_candidate(unsigned i);
/* Fills in the shadows that auto needs. They must be the shadows with the numbers 0..AUTO_CANDIDATES-1. */
void auto_kinds(struct shadow_kind kinds[AUTO_CANDIDATES]);

/* Starts with the policy `first`, or with candidate 0 if `first` is no candidate. The caller still has to
 * free the shadows. Returns NULL if there is not enough memory. */
struct evict_auto *auto_new(struct shadows *shadows, const struct evict_type *first);
void auto_free(struct evict_auto **);
/* Call this after every read. It returns the policy to use. At the end of each epoch, it compares the
 * candidates. */
const struct evict_type *auto_follow(struct evict_auto *);

struct auto_stats {
    const struct evict_type *now, *before; /* `before` is NULL until the first change */
    const struct evict_type *best;         /* the policy with the fewest misses in the window */
    uint64_t epochs, switches;
    double margin; /* the part of the misses that the last change was expected to save */
    double reads;  /* number of reads on which the last change was based */
};
void auto_stats(const struct evict_auto *, struct auto_stats *out);

#endif
