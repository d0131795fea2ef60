#include "server/core/wait_budget.h"

#include "server/base/check.h"
#include "server/core/batch.h"
#include "server/core/state.h"

static span timeout_of(const struct exec *x)
{
    return (span){option_live(x->options, cluster_forward_timeout)};
}

static bool is_charged(const struct wait_budget *b, instant now, span timeout)
{
    return !wait_budget_is_full(b) && is_before(now, after(b->charged, timeout));
}

/* The sessions of forwarded requests are shared by many clients, so their own budget means nothing. */
bool wait_budget_is_charged(const struct exec *x)
{
    if (x->asked != NULL)
        return x->asked->header.marks & PEER_NO_BUDGET;
    return is_charged(&x->session->budget, x->steady, timeout_of(x));
}

instant wait_budget_end(const struct exec *x, instant began, span limit)
{
    const struct wait_budget *b = &x->session->budget;

    if (!wait_budget_is_charged(x))
        return after(began, limit);
    if (x->asked != NULL)
        return began;
    return after(is_before(b->since, began) ? b->since : began, limit);
}

bool wait_budget_allows(const struct exec *x, instant began, span limit)
{
    return is_before(x->steady, wait_budget_end(x, began, limit));
}

bool wait_budget_is_spent(const struct exec *x)
{
    return wait_budget_is_charged(x) && !wait_budget_allows(x, x->steady, timeout_of(x));
}

void wait_budget_charge_at(struct wait_budget *b, instant began, instant now, span timeout)
{
    if (is_before(now, began) || began.ms == 0)
        began = now;
    /* A request that has waited for long finds the budget as it was when its wait began. */
    if (!is_charged(b, began, timeout) || is_before(began, b->since))
        b->since = began;
    b->charged = now;
    CHECK(!is_before(b->charged, b->since));
}

/* Does not use x->steady, because the last attempt of a script may have taken long. */
void wait_budget_charge(const struct exec *x, instant began)
{
    if (x->asked == NULL)
        wait_budget_charge_at(&x->session->budget, began, clock_steady(), timeout_of(x));
}

instant wait_budget_began(const struct exec *x)
{
    return x->session->outcome == PARK_FRESH ? x->steady : x->session->parked_first;
}
