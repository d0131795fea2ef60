#include "bench/sim/trial.h"
#include "bench/sim/replay_host.h"

#include <stdio.h>
#include <string.h>

enum { KEYS = 200, CAPACITY = 400, WEIGHT_MAX = 16, STEPS = 4000, PHASE = 500 };

struct trial {
    struct replay *replay;
    uint64_t hashes[KEYS + 1];
};

static bool begin(struct trial *t, const struct evict_type *type)
{
    for (uint32_t key = 0; key <= KEYS; key++)
        t->hashes[key] = replay_mix(key);
    if ((t->replay = replay_new(type, CAPACITY, KEYS, 1, REPLAY_WEIGHTS | REPLAY_EXPIRY)) != NULL)
        replay_set_hashes(t->replay, t->hashes);
    return t->replay != NULL;
}

/* Gives an item another id, as a growing index does. */
static void move(struct trial *t, evict_id from, evict_id to)
{
    struct replay *r = t->replay;
    uint64_t other = t->hashes[to];

    if (r->type->moved == NULL || !replay_holds(r, from) || replay_holds(r, to))
        return;
    t->hashes[to] = t->hashes[from];
    r->state[to] = r->state[from];
    r->weights[to] = r->weights[from];
    r->expires[to] = r->expires[from];
    r->type->moved(r->policy, from, to);
    r->state[from] = 0;
    t->hashes[from] = other;
}

/* Hands all items to a new instance of the policy, as CONFIG SET maxmemory-policy does. */
static bool hand_over(struct replay *r)
{
    uint64_t items = 0;

    if (r->type->adopted == NULL)
        return true;
    evict_free(r->type, &r->policy);
    while (r->queues[1].oldest != EVICT_NOBODY)
        host_requeue(r, r->queues[1].oldest, 0, 0);
    for (uint32_t key = 1; key <= KEYS; key++)
        items += replay_holds(r, key);
    if ((r->policy = evict_new(r->type, &r->host, &(struct evict_config){.capacity = r->capacity})) != NULL)
        r->type->adopted(r->policy, items, r->held);
    return r->policy != NULL;
}

static void request(struct trial *t, uint64_t rng)
{
    struct replay *r = t->replay;
    uint32_t a = (uint16_t)(rng >> 16) % KEYS, b = (uint16_t)(rng >> 32) % KEYS, key = 1 + a * b / KEYS;

    switch (rng % 16) {
    case 0: replay_drop(r, key); break;
    case 1: replay_put(r, key, 1 + a % WEIGHT_MAX); break;
    case 2: move(t, key, 1 + b); break;
    case 3: replay_set_expiry(r, key, b); break;
    case 4:
        if (replay_holds(r, key))
            replay_leave(r, key, EVICT_REMOVED);
        else if (r->type->missed != NULL)
            r->type->missed(r->policy, t->hashes[key]);
        break;
    default: replay_get(r, key, 1 + key % WEIGHT_MAX);
    }
}

/* The smallest capacity empties the cache, so the policy must still know all items. */
static bool step(struct trial *t, unsigned i)
{
    static const uint64_t capacities[] = {CAPACITY, CAPACITY / 4, 2 * CAPACITY, 1};

    if (i % PHASE == 0)
        replay_set_capacity(t->replay, capacities[i / PHASE % 4]);
    if (i == STEPS / 2 + PHASE / 2 && !hand_over(t->replay))
        return false;
    request(t, replay_mix(i));
    t->replay->type->check(t->replay->policy);
    return true;
}

/* Two caches take turns with the same requests. They differ if the policy has state outside of its struct. */
bool trial_passes(const struct checked_type *c)
{
    struct trial one = {0}, two = {0};
    bool runs = begin(&one, &c->type) && begin(&two, &c->type), agree = true;

    for (unsigned i = 1; runs && agree && i <= STEPS; i++) {
        runs = step(&one, i) && step(&two, i);
        agree = memcmp(one.replay->state, two.replay->state, KEYS + 1) == 0;
    }
    if (!runs)
        fprintf(stderr, "corral-sim: %s: begin() returned false, which means that memory is short\n",
                c->type.name);
    else if (!agree)
        fprintf(stderr,
                "corral-sim: %s: two caches with the same requests have evicted different items. Many caches "
                "run at once, so keep all state in struct evict_policy, and derive random numbers from "
                "config->seed\n",
                c->type.name);
    replay_free(&one.replay);
    replay_free(&two.replay);
    return runs && agree;
}
