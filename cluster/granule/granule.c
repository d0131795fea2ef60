#include "cluster/cluster_inside.h"

#include "server/base/check.h"

void pull_end(struct granule *granule)
{
    granule->failover.awaits_us = 0;
    granule->failover.pulls_replica = false;
    granule->source = no_holder;
}

void pull_begin(struct granule *granule, const struct holder *donor)
{
    granule->source = *donor;
}

void give_end(struct cluster *c, unsigned g)
{
    c->gives -= c->granules[g].recipient.boots > 0;
    c->granules[g].failover.lost_recipient_us = 0;
    c->granules[g].recipient = no_holder;
}

void give_begin(struct cluster *c, unsigned g, const struct holder *recipient)
{
    give_end(c, g);
    c->granules[g].recipient = *recipient;
    c->gives++;
}
