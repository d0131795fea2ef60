#include "server/pack/pack_budget.h"

enum {
    MS = 1000000,
    EARNS_PERCENT = 200,
    EARNS_RISE = 40, /* at most, with each review. One pause does not show that the machine has a free CPU */
    CREDIT_MAX = 2 * MS, /* of credit and of debt, so the worker notices at once when its load changes */
    REVIEW = 20 * MS,
    COUNTED_MAX =
        200 * MS, /* of the time between two reviews. One slow request or a freeze is no saturation */
    SATURATED_PERCENT = 85,
    UNPACKING_PERCENT = 2,
    THAWS_AFTER_MS = 3000,
    SATURATED_MAX_MS = 4000, /* so thawing continues at once after a break of less than a second */
};

static int64_t within(int64_t n, int64_t least, int64_t most)
{
    return n < least ? least : n > most ? most : n;
}

bool pack_budget_waited(struct pack_budget *budget, int64_t from, int64_t to)
{
    int64_t waited = within(to - from, 0, INT64_MAX / EARNS_PERCENT);

    budget->credit = within(budget->credit - (from - budget->woke), -CREDIT_MAX, CREDIT_MAX);
    budget->credit = within(budget->credit + waited * budget->earns / 100, -CREDIT_MAX, CREDIT_MAX);
    budget->waited += waited;
    budget->woke = to;
    return to - budget->reviewed >= REVIEW;
}

void pack_budget_review(struct pack_budget *budget, int64_t now, int64_t delay, int64_t unpacking)
{
    int64_t length = now - budget->reviewed, counts = within(length, 0, COUNTED_MAX);
    int64_t idle = budget->waited - (delay != 0 ? within(delay - budget->delay, 0, budget->waited) : 0);
    bool is_saturated = idle < length / 100 * (100 - SATURATED_PERCENT);

    /* Even an idle CPU needs some microseconds to start a thread. So up to half of the waiting time may be
     * delay, without any effect. */
    int64_t earns = (int64_t)(2.0 * EARNS_PERCENT * (double)idle / (double)(budget->waited + 1));

    budget->earns = within(earns, 0, within(budget->earns + EARNS_RISE, 0, EARNS_PERCENT));
    budget->saturated =
        within(budget->saturated + (is_saturated ? counts : -counts), 0, (int64_t)SATURATED_MAX_MS * MS);
    budget->thaws = is_saturated && budget->saturated >= (int64_t)THAWS_AFTER_MS * MS &&
                    unpacking - budget->unpacking > length / 100 * UNPACKING_PERCENT;
    budget->reviewed = now;
    budget->waited = 0;
    budget->unpacking = unpacking;
    if (delay != 0)
        budget->delay = delay;
}
