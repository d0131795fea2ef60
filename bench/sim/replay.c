/* replay.c - sends requests to any policy. replay_host.h does most of the work. */
#include "bench/sim/replay_host.h"
#include "server/evict/evict_cost.h"

/* With replay_auto, the next policy may need the hits. Therefore they are counted for every policy. */
static bool ask(struct replay *r, uint32_t key, uint32_t weight)
{
    uint8_t state = r->state[key];

    if (r->autos != NULL && !r->type->wants_hits && (state & REPLAY_RESIDENT) != 0 &&
        (state & REPLAY_HITS) < EVICT_HITS_MAX)
        r->state[key] = (uint8_t)(state + 1);
    return replay_ask(r, r->type, key, weight, r->weights != NULL);
}

bool replay_get(struct replay *r, uint32_t key, uint32_t weight)
{
    bool hit;

    CHECK(key > 0 && key <= r->unique);
    weight = r->weights != NULL ? weight : 1;
    hit = ask(r, key, weight);
    if (r->autos == NULL)
        return hit;
    replay_tell(r, key, weight, hit ? REPLAY_TOLD_HIT : REPLAY_TOLD_MISSED);
    if (!hit && replay_holds(r, key))
        replay_tell(r, key, weight, REPLAY_TOLD_STORED);
    return hit;
}

bool replay_put(struct replay *r, uint32_t key, uint32_t weight)
{
    bool was_there;

    CHECK(key > 0 && key <= r->unique);
    weight = r->weights != NULL ? weight : 1;
    was_there = ask(r, key, weight);
    if (!was_there && r->type->unasked != NULL && replay_holds(r, key))
        r->type->unasked(r->policy, weight);
    if (r->autos != NULL && replay_holds(r, key))
        replay_tell(r, key, weight, REPLAY_TOLD_STORED);
    return was_there;
}

void replay_set_time(struct replay *r, int64_t now)
{
    r->now = now;
}

void replay_know(struct replay *r, uint32_t key, uint32_t next_use)
{
    r->next_use[key] = next_use;
}

void replay_set_cost(struct replay *r, uint32_t key, uint64_t cost)
{
    r->costs[key] = (uint8_t)evict_cost_class(cost);
}

uint64_t replay_many(struct replay *r, const uint32_t *keys, const uint32_t *sizes, size_t n,
                     uint64_t *missed_bytes)
{
    bool weighted = r->weights != NULL;
    uint64_t misses = 0;

    if (r->compiled != NULL)
        return r->compiled->many(r, keys, sizes, n, weighted, missed_bytes);
    for (size_t i = 0; i < n; i++) {
        uint32_t size = sizes != NULL ? sizes[i] : 0;
        bool hit = replay_get(r, keys[i], weighted ? size : 1);

        misses += !hit;
        *missed_bytes += hit ? 0 : size;
    }
    return misses;
}

bool replay_holds(const struct replay *r, uint32_t key)
{
    return (r->state[key] & REPLAY_RESIDENT) != 0;
}

void replay_set_expiry(struct replay *r, uint32_t key, int64_t expires)
{
    r->expires[key] = expires;
    if (r->type->expiry_changed != NULL && replay_holds(r, key))
        r->type->expiry_changed(r->policy, key);
    if (r->shadows != NULL && replay_holds(r, key)) {
        struct shadow_item item = {
            .hash = host_hash(r, key), .weight = host_weight(r, key), .expires = expires};
        shadows_expiry_changed(r->shadows, &item);
    }
}

int64_t replay_expiry(const struct replay *r, uint32_t key)
{
    return r->expires[key];
}

bool replay_drop(struct replay *r, uint32_t key)
{
    if (r->shadows != NULL)
        shadows_dropped(r->shadows, host_hash(r, key));
    if (!replay_holds(r, key))
        return false;
    replay_leave(r, r->type, key, EVICT_INVALIDATED);
    return true;
}

void replay_set_capacity(struct replay *r, uint64_t capacity)
{
    r->capacity = capacity;
    evict_set_capacity(r->type, r->policy, capacity);
    replay_make_room(r, r->type, 0);
    replay_set_shadow_capacities(r);
}

uint64_t replay_held(const struct replay *r)
{
    return r->held;
}

uint64_t replay_evicted(const struct replay *r)
{
    return r->evicted;
}

size_t replay_policy_bytes(const struct replay *r)
{
    return evict_bytes(r->type, r->policy);
}

uint64_t replay_metadata_bytes(const struct replay *r, uint64_t items)
{
    return replay_policy_bytes(r) + (r->type->linked ? items * sizeof(r->host.nodes[0]) : 0) +
           (r->shadows != NULL ? shadows_bytes(r->shadows) : 0);
}

void replay_check(const struct replay *r)
{
    uint64_t held = 0;

    for (uint32_t key = 1; key <= r->unique; key++)
        held += replay_holds(r, key) ? host_weight(r, key) : 0;
    CHECK(held == r->held && r->held <= r->capacity);
    r->type->check(r->policy);
    if (r->shadows != NULL)
        shadows_check(r->shadows);
}

const struct shadows *replay_shadows(const struct replay *r)
{
    return r->shadows;
}

const struct evict_auto *replay_autos(const struct replay *r)
{
    return r->autos;
}

uint32_t replay_next_use(const void *ctx, evict_id id)
{
    const struct replay *r = ctx;

    return r->next_use[id];
}

bool replay_is_compiled(const struct replay *r)
{
    return r->compiled != NULL;
}

void replay_set_hashes(struct replay *r, const uint64_t *hashes)
{
    CHECK(r->compiled == NULL);
    r->hashes = hashes;
}

void replay_watch(struct replay *r, void (*watcher)(void *arg, uint32_t victim), void *arg)
{
    r->watcher = watcher;
    r->watcher_arg = arg;
}
