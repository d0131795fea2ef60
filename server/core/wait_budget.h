/* wait_budget.h - limits how long one client waits for keys that are unavailable.
 *
 * Each request has its own timeout. Without a budget, a pipeline of 100 requests for a failed node would wait
 * 100 times as long. The budget makes it wait once.
 *
 * Rules:
 * 1. A request that fails because its keys are unavailable charges the budget. The client's later requests
 *    then count their waits for unavailable keys from the moment at which that request began to wait.
 *    A cache request that has waited for lost packets charges it, too.
 * 2. The budget is refilled when all that the client has sent is answered. A client that sends without a
 *    break gets it back when no request has failed for `cluster-forward-timeout`.
 * 3. Only waits for unavailable keys are limited. A wait for a busy node, a lease or an element is not.
 * 4. A request that another node has forwarded uses the budget of its client: see PEER_NO_BUDGET.
 * 5. The budget never extends the time until which another node may execute a request. That deadline guards
 *    against late execution. */
#ifndef CORRAL_WAIT_BUDGET_H
#define CORRAL_WAIT_BUDGET_H

#include "server/base/clock.h"

struct exec;

struct wait_budget {
    instant since;          /* when the first request that failed began to wait; ms 0: the budget is full */
    instant charged;        /* when the last one failed */
    bool has_failed_detour; /* the client's last attempt through a third node was in vain */
};

/* Returns when a request that began to wait at `began`, and may wait for `limit`, has to give up. */
instant wait_budget_end(const struct exec *x, instant began, span limit);
/* Returns true if that time has not come yet. */
bool wait_budget_allows(const struct exec *x, instant began, span limit);
/* Returns true if an earlier request has charged the budget. */
bool wait_budget_is_charged(const struct exec *x);
/* Returns true if the client has already waited for `cluster-forward-timeout`. */
bool wait_budget_is_spent(const struct exec *x);
/* A request that began to wait at `began` has failed now. `timeout` is `cluster-forward-timeout`. */
void wait_budget_charge_at(struct wait_budget *budget, instant began, instant now, span timeout);
/* The same for the current request. */
void wait_budget_charge(const struct exec *x, instant began);
/* Returns when the current request began to wait at this node, or the present time if it has not waited. */
instant wait_budget_began(const struct exec *x);

static inline bool wait_budget_is_full(const struct wait_budget *budget)
{
    return budget->since.ms == 0;
}

static inline void wait_budget_refill(struct wait_budget *budget)
{
    *budget = (struct wait_budget){0};
}

#endif
