#include "bench/sim/packing.h"
#include "bench/sim/node_memory.h"
#include "server/pack/sample.h"

#include <math.h>

static double share_of_all(const struct sim_trace *t, double power)
{
    double bytes = 0;

    for (unsigned i = 1; i <= SIM_PACKED_PLAIN; i++)
        bytes += (double)t->footprint_by_packed[i] * pow(i / (double)SIM_PACKED_PLAIN, power);
    return bytes / (double)t->footprint;
}

/* Returns the share of their size that the items in the simulated node take at the end. */
static double share_in_node(const struct sim_trace *t, double power)
{
    struct cell node = {.type = node_policy(t), .capacity = (uint64_t)t->facts.maxmemory};
    const struct sim_run_options options = {
        .by_bytes = true, .of_maxmemory = true, .packed = 1, .packed_power = power, .quiet = true};

    if (node.type != NULL && node.capacity > 0)
        sim_run(t, &node, 1, &options);
    return node.done && node.packed > 0 ? node.packed : share_of_all(t, power);
}

static double power_of_node(const struct sim_trace *t)
{
    enum { BISECTIONS = 7 };
    double low = 0, high = 1.5;

    for (unsigned i = 0; i < BISECTIONS; i++)
        *(share_in_node(t, (low + high) / 2) > t->facts.packed ? &low : &high) = (low + high) / 2;
    return (low + high) / 2;
}

void packing_as_recorded(const struct sim_trace *t, struct sim_run_options *run)
{
    run->packed = t->facts.packed > 0 ? t->facts.packed : 1;
    run->packed_power = 0;
    if (t->packed == NULL || t->facts.packed == 1 || share_of_all(t, 1) > .99)
        return;
    if (t->facts.packed > 0)
        run->packed_power = power_of_node(t);
    else if (sample_is_worth_it(
                 (struct sample_result){share_of_all(t, 1), (double)t->footprint_by_packed[SIM_PACKED_PLAIN] /
                                                                (double)t->footprint}))
        run->packed_power = 1;
    run->packed = share_of_all(t, run->packed_power);
}
