#include "bench/sim/node_memory.h"
#include "bench/sim/replay.h"
#include "server/pack/sample.h"
#include "server/traffic/sizing.h"

#include <math.h>
#include <string.h>

/* A node takes nearly 4 MB, and 1 MB for each thread. */
enum { MB = 1 << 20, ONE_THREAD_BYTES = 9 * MB / 2, NODE_BYTES = 8 * MB };

unsigned node_item_overhead(const struct sim_trace *t, const struct evict_type *type)
{
    enum { HEADER_BYTES = 6, TTL_BYTES = 4 };

    return sizing_index_bytes(type->linked || type == &replay_auto) + HEADER_BYTES +
           (t->ttls != NULL ? TTL_BYTES : 0);
}

static double usable_share(const struct evict_type *type)
{
    return sizing_usable_share(type->queues > 0, type->linked || type == &replay_auto);
}

const struct evict_type *node_policy(const struct sim_trace *t)
{
    static const char prefix[] = "allkeys-";
    const char *name = t->facts.policy + strlen(prefix);

    if (strcmp(t->facts.server, "corral") != 0 || strncmp(t->facts.policy, prefix, strlen(prefix)) != 0)
        return NULL;
    return strcmp(name, replay_auto.name) == 0 ? &replay_auto : evict_type_find(name);
}

/* For the recording of another server. Compression leaves holes in the log, and large values get plain
 * copies, which take a part of the memory or of the saving (server/pack/README.md). */
static double likely_yield(const struct sim_trace *t)
{
    enum { COPIED_BYTES_MIN = 2048, COPIES_PART = 7 };
    double all = (double)t->footprint, plain = (double)t->footprint_by_packed[SIM_PACKED_PLAIN], packed = 0;

    for (unsigned i = 1; i <= SIM_PACKED_PLAIN; i++)
        packed += (double)t->footprint_by_packed[i] * i / SIM_PACKED_PLAIN;
    if (packed == 0 || !sample_is_worth_it((struct sample_result){packed / all, plain / all}))
        return 1;
    if (t->footprint / t->unique <= COPIED_BYTES_MIN)
        return 1 - SIZING_SLACK;
    return (1 - SIZING_SLACK) * (1 - SIZING_COPY_COST * fmin((all - packed) / packed, 1) / COPIES_PART);
}

/* A recorded Corral has told what it needs for itself and its clients. Older recordings have only `reserved`.
 */
static struct sizing_line line_for(const struct sim_trace *t, const struct evict_type *type, bool is_larger)
{
    const struct recording_facts *facts = &t->facts;
    const struct evict_type *own = node_policy(t);
    struct sizing_line line = {NODE_BYTES, 1};

    if (own != NULL && facts->yield > 0)
        line = (struct sizing_line){facts->fixed, facts->yield / usable_share(own)};
    else if (own != NULL && facts->reserved > 0)
        line.fixed = fmax(facts->maxmemory - (facts->maxmemory - facts->reserved) / usable_share(own), 0);
    else if (facts->census_keys > 0)
        line = (struct sizing_line){ONE_THREAD_BYTES, likely_yield(t)};
    if (is_larger && own != NULL && facts->yield > 0)
        line = sizing_line_above(line, facts->maxmemory);
    line.yield *= usable_share(type);
    return line;
}

double node_room(const struct sim_trace *t, const struct evict_type *type, double maxmemory)
{
    struct sizing_line line = line_for(t, type, maxmemory > t->facts.maxmemory);

    return sizing_room_at_least((maxmemory - line.fixed) * line.yield, maxmemory) * fmax(t->facts.nodes, 1);
}

uint64_t node_maxmemory(const struct sim_trace *t, const struct evict_type *type, double room)
{
    struct sizing_line line = line_for(t, type, room > node_room(t, type, t->facts.maxmemory));

    return (uint64_t)ceil((room / fmax(t->facts.nodes, 1) / line.yield + line.fixed) / MB) * MB;
}

double node_room_for_all(const struct sim_trace *t, const struct evict_type *type, double packed)
{
    double bytes = t->has_sizes ? (double)t->footprint : (double)t->unique * SIZE_UNKNOWN_BYTES;

    return (bytes * packed + (double)t->unique * node_item_overhead(t, type)) / t->sample;
}
