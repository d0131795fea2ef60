/* serving.h - until when this node may serve its keys. Workers check this before they send replies.
 *
 * With `consistency strict`, a node only serves keys while it has a serving lease from a majority of the
 * voters (granule/serving_lease.h). The control thread stores here how much time is left. But the process can
 * freeze at any moment, and for any time. So a worker executes a batch, then checks the clock, and only then
 * sends the replies. If the lease was still valid at this moment, the replies are correct, however late they
 * arrive.
 *
 * Rules:
 * (1) A term is the time during which the node may serve without a break. When it has ended, it never
 * continues. The control thread calls serving_lapsed() before a new term begins, and routes_publish() waits
 * for the batches of the old one.
 * (2) No single clock is reliable. One is adjusted by NTP, one stops while the machine sleeps, and another
 * one while a virtual machine is paused. So the clock on which the most time has passed decides. */
#ifndef CORRAL_SERVING_H
#define CORRAL_SERVING_H

#include <stdatomic.h>
#include <stdint.h>

enum serving_clock { SERVING_BOOT, SERVING_RAW, SERVING_TICKS, SERVING_CLOCKS };

struct serving {
    _Atomic bool strict; /* false: the node may serve without a time limit, and workers read no clock */
    _Atomic int64_t until_us[SERVING_CLOCKS]; /* the end of the lease, on each clock */
    _Atomic uint64_t terms;                   /* how many terms have ended */
    _Atomic int64_t lapsed_ms;                /* when the last one ended, on the steady clock; 0: none has */
    _Atomic bool cut_off;                     /* this node had keys, but now gets no majority of the voters */
};

/* Returns the time of a clock. */
int64_t serving_clock_us(enum serving_clock clock);

/* One moment, as shown by all clocks. */
struct clock_sample {
    int64_t us[SERVING_CLOCKS];
};
void clock_sample_now(struct clock_sample *now);

/* ---- for the control thread ---- */

/* Sets how much time is left, counted from `from`. Take that sample before you compute the time, because the
 * process may freeze in between. If the time had run out, a new term begins. */
void serving_extend(struct serving *serving, const struct clock_sample *from, int64_t left_us);
/* Ends the term. Batches that are being executed belong neither to this term nor to the next one. Call this
 * before serving_extend(). */
void serving_lapsed(struct serving *serving);

/* ---- for the workers ---- */

/* Returns true if the node may only serve its keys with a serving lease. */
static inline bool serving_is_strict(const struct serving *serving)
{
    return atomic_load_explicit(&serving->strict, memory_order_acquire);
}
/* Returns true if this node has lost contact with the majority. Then requests do not wait until some node
 * serves their key, because this may take long. */
static inline bool serving_is_cut_off(const struct serving *serving)
{
    return atomic_load_explicit(&serving->cut_off, memory_order_relaxed);
}
/* Returns the current term. Call this at the beginning of a batch. */
static inline uint64_t serving_term(const struct serving *serving)
{
    return atomic_load_explicit(&serving->terms, memory_order_acquire);
}
/* Returns how much time is left. If the result is 0 or less, the lease has expired. */
int64_t serving_left_ms(const struct serving *serving);
/* Returns true if `term` has ended. Call this at the end of a batch: if it returns true, do not send the
 * replies. */
bool serving_is_over(const struct serving *serving, uint64_t term);

#endif
