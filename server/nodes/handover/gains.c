#include "server/nodes/handover/gains.h"

#include "server/base/lock.h"

void gains_follow(struct gains *gains, const struct routes *before, const struct routes *next,
                  uint64_t version)
{
    for (unsigned g = 0; g < next->view->rules.granules; g++) {
        if (next->holders[g] == ROUTE_HERE && (before == NULL || before->holders[g] != ROUTE_HERE ||
                                               (before->source[g] == NOBODY && next->source[g] != NOBODY)))
            gains->since[g] = version;
    }
}

/* Most scans use the latest mark, so the search begins there. The caller holds the lock. */
static struct gains_mark find(const struct gains *gains, uint32_t token)
{
    for (unsigned age = 0; age < GAINS_MARKS; age++) {
        const struct gains_mark *mark = &gains->marks[(gains->last - age) % GAINS_MARKS];

        if (mark->token == token)
            return *mark;
    }
    return (struct gains_mark){0};
}

void gains_set_mark(struct gains *gains, uint32_t token, uint32_t previous_token, uint64_t version)
{
    LOCKED(&gains->lock);
    struct gains_mark mark = {token, version, find(gains, previous_token).version};

    if (token != 0 && find(gains, token).token == 0)
        gains->marks[++gains->last % GAINS_MARKS] = mark;
}

struct gains_mark gains_find_mark(struct gains *gains, uint32_t token)
{
    LOCKED(&gains->lock);

    return find(gains, token);
}

uint32_t gains_last_token(struct gains *gains)
{
    LOCKED(&gains->lock);

    return gains->marks[gains->last % GAINS_MARKS].token;
}
