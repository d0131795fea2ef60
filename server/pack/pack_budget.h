/* pack_budget.h - says whether a worker has time left for packing, and whether it needs the time of
 * unpacking.
 *
 * A worker earns two units of time for each one in which it waits for requests, and pays for all other time.
 * It packs only while something is left. So packing never makes it busy for more than two thirds of its time.
 * If its requests have arrived, and it only waits for a CPU, it earns nothing.
 *
 * A worker is saturated if it is busy for more than 85 % of its time. Plain values need more memory, so the
 * database gets more queries just when the load is highest. That is why values are made plain ("thawed") only
 * after three seconds of saturation, and only while it lasts and unpacking takes over 2 % of the time.
 *
 * All times are nanoseconds. Begin with a struct that is all zeros. */
#ifndef CORRAL_PACK_PACK_BUDGET_H
#define CORRAL_PACK_PACK_BUDGET_H

#include <stdint.h>

struct pack_budget {
    int64_t woke, credit;     /* when the worker last stopped waiting, and how much time it had left then */
    int64_t reviewed, waited; /* when the last review was, and how long the worker has waited since */
    int64_t delay, unpacking; /* the arguments of the last review */
    int64_t earns;            /* percent of the time of waiting that is added to the credit */
    int64_t saturated;        /* grows while the worker is saturated, and shrinks otherwise */
    bool thaws;               /* the result of the last review */
};

/* Call this after each wait for requests. Returns true if pack_budget_review() is due. */
bool pack_budget_waited(struct pack_budget *budget, int64_t from, int64_t to);
/* `delay` is all time in which the thread has waited for a CPU, or 0 if this is unknown. `unpacking` is all
 * time in which it has unpacked values for readers. */
void pack_budget_review(struct pack_budget *budget, int64_t now, int64_t delay, int64_t unpacking);

static inline bool pack_budget_has_time(const struct pack_budget *budget, int64_t now)
{
    return budget->credit > 0 && now - budget->woke < budget->credit;
}

#endif
