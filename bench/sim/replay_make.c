/* replay_make.c - creates a replay: allocates the arrays that the policy needs, and sets the functions that
 * it can call. */
#include "bench/sim/replay_host.h"
#include "server/evict/policies.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

const struct evict_type replay_auto = {.name = "auto"};

/* The compiled policies. The simulator contains all of them, but a test may contain none, so the symbols are
 * weak. */
#define EVICT_POLICY(name, help)                                                                             \
    extern const struct replay_compiled replay_compiled_##name __attribute__((weak));
#include "server/evict/policies.def"
#undef EVICT_POLICY

static const struct {
    const struct evict_type *type;
    const struct replay_compiled *compiled;
} compiled[] = {
#define EVICT_POLICY(name, help) {&evict_##name, &replay_compiled_##name},
#include "server/evict/policies.def"
#undef EVICT_POLICY
};

/* Compares the functions, because a policy with other parameters is a copy of its type. */
static const struct replay_compiled *find_compiled(const struct evict_type *type)
{
    for (size_t i = 0; i < sizeof(compiled) / sizeof(compiled[0]); i++)
        if (compiled[i].type->victim == type->victim && compiled[i].type->begin == type->begin)
            return compiled[i].compiled;
    return NULL;
}

_Thread_local struct replay *replay_being_made;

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

/* Allocates memory that is set to zero. Large arrays use huge pages if the kernel has some, because these
 * make address translation faster. */
static void *make_array(size_t count, size_t size)
{
    enum { HUGE = 1 << 21 };
    size_t bytes = (count * size + HUGE - 1) & ~(size_t)(HUGE - 1);
    void *at;

    if (count * size < HUGE)
        return calloc(count, size);
    at = aligned_alloc(HUGE, bytes);
    if (at == NULL)
        return NULL;
    madvise(at, bytes, MADV_HUGEPAGE);
    memset(at, 0, bytes);
    return at;
}

uint32_t *replay_new_ghost_array(void)
{
    struct replay *r = replay_being_made;

    CHECK(r != NULL && r->ghost_lists < REPLAY_GHOST_LISTS_MAX);
    return r->ghosts[r->ghost_lists++] = make_array((size_t)r->unique + 1, sizeof(uint32_t));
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
        {picks_any, (void **)&r->residents, sizeof(r->residents[0])},
        {picks_any, (void **)&r->place, sizeof(r->place[0])},
    };

    for (size_t i = 0; i < sizeof(arrays) / sizeof(arrays[0]); i++)
        if (arrays[i].wanted && (*arrays[i].at = make_array((size_t)r->unique + 1, arrays[i].size)) == NULL)
            return false;
    if (type->linked || is_auto) {
        size_t marks = r->compiled != NULL ? ((size_t)r->unique / 64 + 1) * 64 : 0;
        size_t nodes = ((size_t)r->unique + 1) * sizeof(r->host.nodes[0]);

        if ((r->nodes_block = make_array(marks + nodes, 1)) == NULL)
            return false;
        r->host.nodes = (uint64_t *)(void *)(r->nodes_block + marks);
    }
    return true;
}

struct replay *replay_new(const struct evict_type *type, uint64_t capacity, uint32_t unique, uint64_t seed,
                          unsigned with)
{
    struct replay *r = calloc(1, sizeof(*r));
    struct evict_config config = {.capacity = capacity, .seed = seed};
    struct evict_type made;

    if (r == NULL)
        return NULL;
    r->compiled = (with & REPLAY_COMPILED) != 0 ? find_compiled(type) : NULL;
    r->type = r->compiled != NULL ? r->compiled->type : type;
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
    if (!make_arrays(r, type, with) || (type == &replay_auto && !replay_make_auto(r, seed)))
        goto fail;
    made = *r->type;
    if (r->compiled != NULL)
        made.parameters = type->parameters;
    replay_being_made = r;
    r->policy = evict_new(&made, &r->host, &config);
    replay_being_made = NULL;
    if (r->policy == NULL)
        goto fail;
    return r;
fail:
    replay_free(&r);
    return NULL;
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
    free(r->nodes_block);
    free(r->state);
    free(r->weights);
    free(r->next_use);
    free(r->expires);
    free(r->costs);
    free(r->links);
    free(r->residents);
    for (unsigned i = 0; i < r->ghost_lists; i++)
        free(r->ghosts[i]);
    free(r->place);
    free(r);
    *rp = NULL;
}
