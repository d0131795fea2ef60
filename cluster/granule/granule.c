#include "cluster/cluster_inside.h"

#include "server/base/check.h"

static const unsigned pull_next[] = {
#define PULL SUCCESSORS
#include "cluster/granule/states.def"
};
static const unsigned give_next[] = {
#define GIVE SUCCESSORS
#include "cluster/granule/states.def"
};

bool granule_waits(struct granule *granule, enum wait_reason reason, int64_t until_us, int64_t now)
{
    granule->wait = reason;
    granule->wait_us = until_us;
    return now < until_us;
}

void granule_release(struct cluster *c, unsigned g)
{
    granule_activate(c, g);
    c->granules[g].released = c->granules[g].lease.data_epoch;
    serving_lease_drop(&c->granules[g].lease);
}

void pull_enter(struct granule *granule, enum pull_state next)
{
    CHECK(pull_next[granule->pull] & TO(next));
    granule->pull = next;
}

void give_enter(struct granule *granule, enum give_state next)
{
    CHECK(give_next[granule->give] & TO(next));
    granule->give = next;
}

void pull_end(struct granule *granule)
{
    pull_enter(granule, PULL_NONE);
    granule->source = no_process;
}

void pull_begin(struct cluster *c, unsigned g, const struct node_process *donor)
{
    granule_activate(c, g);
    pull_enter(&c->granules[g], PULL_FROM_DONOR);
    c->granules[g].source = *donor;
}

void give_end(struct cluster *c, unsigned g)
{
    c->gives -= c->granules[g].give != GIVE_NONE;
    give_enter(&c->granules[g], GIVE_NONE);
    c->granules[g].recipient = no_process;
}

void give_begin(struct cluster *c, unsigned g, enum give_state state, const struct node_process *recipient)
{
    granule_activate(c, g);
    give_end(c, g);
    give_enter(&c->granules[g], state);
    c->granules[g].recipient = *recipient;
    c->gives++;
}
