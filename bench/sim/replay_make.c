/* replay_make.c - creates a replay: allocates the arrays that the policy needs, and sets the functions that
 * it can call. */
#include "bench/sim/replay_host.h"
#include "server/base/pages.h"

const struct evict_type replay_auto = {.name = "auto"};

static evict_id call_oldest(void *ctx, unsigned queue)
{
    return host_oldest(ctx, queue);
}

static void call_requeue(void *ctx, evict_id id, unsigned queue, unsigned hits)
{
    host_requeue(ctx, id, queue, hits);
}

static unsigned call_hits(void *ctx, evict_id id)
{
    return host_hits(ctx, id);
}

static void call_set_hits(void *ctx, evict_id id, unsigned hits)
{
    host_set_hits(ctx, id, hits);
}

static uint32_t call_weight(void *ctx, evict_id id)
{
    return host_weight(ctx, id);
}

static int64_t call_expires(void *ctx, evict_id id)
{
    return host_expires(ctx, id);
}

static unsigned call_cost(void *ctx, evict_id id)
{
    return host_cost(ctx, id);
}

static uint64_t call_hash(void *ctx, evict_id id)
{
    return host_hash(ctx, id);
}

static evict_id call_any(void *ctx, uint64_t rng)
{
    return host_any(ctx, rng);
}

static bool make_arrays(struct replay *r, const struct evict_type *type, unsigned with)
{
    bool is_auto = type == &replay_auto, picks_any = type->queues == 0 && !type->linked && !is_auto;
    const struct {
        bool wanted;
        void **at;
        size_t size;
    } arrays[] = {
        {true, (void **)&r->state, sizeof(r->state[0])},
        {(with & REPLAY_WEIGHTS) != 0, (void **)&r->weights, sizeof(r->weights[0])},
        {(with & REPLAY_FUTURE) != 0, (void **)&r->next_use, sizeof(r->next_use[0])},
        {(with & REPLAY_COSTS) != 0, (void **)&r->costs, sizeof(r->costs[0])},
        {(with & REPLAY_EXPIRY) != 0, (void **)&r->expires, sizeof(r->expires[0])},
        {type->queues > 0 || is_auto, (void **)&r->links, sizeof(r->links[0])},
        {type->linked || is_auto, (void **)&r->host.nodes, sizeof(r->host.nodes[0])},
        {picks_any, (void **)&r->residents, sizeof(r->residents[0])},
        {picks_any, (void **)&r->place, sizeof(r->place[0])},
    };

    for (size_t i = 0; i < sizeof(arrays) / sizeof(arrays[0]); i++)
        if (arrays[i].wanted &&
            (*arrays[i].at = pages_calloc_huge(((size_t)r->unique + 1) * arrays[i].size)) == NULL)
            return false;
    return true;
}

struct replay *replay_new(const struct evict_type *type, uint64_t capacity, uint32_t unique, uint64_t seed,
                          unsigned with)
{
    struct replay *r = calloc(1, sizeof(*r));
    struct evict_config config = {.capacity = capacity, .seed = seed};

    if (r == NULL)
        return NULL;
    r->type = type;
    r->capacity = capacity;
    r->unique = unique;
    r->host = (struct evict_host){.ctx = r,
                                  .oldest = call_oldest,
                                  .requeue = call_requeue,
                                  .hits = call_hits,
                                  .set_hits = call_set_hits,
                                  .weight = call_weight,
                                  .expires = call_expires,
                                  .cost = call_cost,
                                  .hash = call_hash,
                                  .any = call_any};
    if (!make_arrays(r, type, with) || (type == &replay_auto && !replay_make_auto(r, seed)) ||
        (r->policy = evict_new(r->type, &r->host, &config)) == NULL)
        replay_free(&r);
    return r;
}

void replay_free(struct replay **rp)
{
    struct replay *r = *rp;

    if (r == NULL)
        return;
    if (r->policy != NULL)
        evict_free(r->type, &r->policy);
    auto_free(&r->autos);
    shadows_free(&r->shadows);
    free(r->host.nodes);
    free(r->state);
    free(r->weights);
    free(r->next_use);
    free(r->expires);
    free(r->costs);
    free(r->links);
    free(r->residents);
    free(r->place);
    free(r);
    *rp = NULL;
}
