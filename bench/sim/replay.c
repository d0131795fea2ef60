/* replay.c - sends requests to any policy.
 *
 * The simulation of a large cache would mostly wait for memory. But a trace contains the next keys, so their
 * data can be prefetched. */
#include "bench/sim/replay_host.h"
#include "server/evict/evict_cost.h"
#include "server/evict/evict_list.h"

void replay_leave(struct replay *r, uint32_t key, enum evict_reason why)
{
    uint32_t weight = host_weight(r, key);

    CHECK(r->state[key] & REPLAY_RESIDENT);
    r->type->gone(r->policy, key, host_hash(r, key), weight, host_queue_of(r, key), why);
    if (r->links != NULL)
        host_dequeue(r, key);
    if (r->residents != NULL) {
        uint32_t last = r->residents[--r->resident_count];

        r->residents[r->place[key]] = last;
        r->place[last] = r->place[key];
    }
    r->held -= weight;
    r->state[key] = 0;
}

static inline void make_room(struct replay *r, uint32_t weight)
{
    while (r->held + weight > r->capacity) {
        evict_id id = r->type->victim(r->policy);

        CHECK(id != EVICT_NOBODY);
        replay_leave(r, id, EVICT_EVICTED);
        r->evicted++;
        if (r->watcher != NULL)
            r->watcher(r->watcher_arg, id);
    }
}

static __attribute__((flatten)) void enter(struct replay *r, uint32_t key, uint32_t weight)
{
    uint64_t hash = host_hash(r, key);
    unsigned queue = r->type->arriving(r->policy, hash, weight);

    make_room(r, weight);
    r->state[key] = REPLAY_RESIDENT;
    if (r->weights != NULL)
        r->weights[key] = weight;
    if (r->links != NULL)
        host_enqueue(r, key, queue);
    if (r->residents != NULL) {
        r->place[key] = r->resident_count;
        r->residents[r->resident_count++] = key;
    }
    r->held += weight;
    r->type->admitted(r->policy, key, hash, weight, queue);
}

static void resize(struct replay *r, uint32_t key, uint32_t weight)
{
    uint32_t before = r->weights[key];

    r->weights[key] = weight;
    r->held = r->held - before + weight;
    if (r->type->resized != NULL)
        r->type->resized(r->policy, key, before, weight, host_queue_of(r, key));
    make_room(r, 0);
}

/* Returns true on a hit. With replay_auto, the next policy may need the hits. Therefore they are counted for
 * each of its policies. */
static inline bool ask(struct replay *r, uint32_t key, uint32_t weight)
{
    uint8_t state = r->state[key];

    if ((state & REPLAY_RESIDENT) == 0) {
        if (weight <= r->capacity)
            enter(r, key, weight);
        return false;
    }
    if (r->type->wants_hits || r->autos != NULL)
        r->state[key] = (uint8_t)(state + ((state & REPLAY_HITS) < EVICT_HITS_MAX));
    if (r->type->touched != NULL)
        r->type->touched(r->policy, key);
    if (r->weights != NULL && r->weights[key] != weight)
        resize(r, key, weight);
    return true;
}

/* Prefetches in two steps: first the data of a key that comes later, and when it has arrived, the neighbours
 * in its list and its ghost. If a node contains no links, the addresses are wrong, but this is harmless. */
void replay_expect(const struct replay *r, const uint32_t *keys)
{
    enum { FEW_KEYS = 1 << 18 }; /* their ghosts stay in the CPU's cache */
    uint32_t far = keys[REPLAY_AHEAD], near = keys[REPLAY_AHEAD / 2];
    const uint64_t *nodes = r->host.nodes;

    __builtin_prefetch(&r->state[far]);
    if (r->weights != NULL)
        __builtin_prefetch(&r->weights[far]);
    if (r->links != NULL)
        __builtin_prefetch(&r->links[far]);
    if (nodes != NULL) {
        __builtin_prefetch(&nodes[far]);
        __builtin_prefetch(&nodes[node_prev(nodes, near)]);
        __builtin_prefetch(&nodes[node_next(nodes, near)]);
    }
    if (r->type->expects != NULL && r->unique > FEW_KEYS && r->state[near] == 0)
        r->type->expects(r->policy, host_hash(r, near));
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
    uint64_t misses = 0;

    for (size_t i = 0; i < n; i++) {
        uint32_t size = sizes != NULL ? sizes[i] : 0;
        bool hit;

        if (i + REPLAY_AHEAD < n)
            replay_expect(r, keys + i);
        hit =
            r->autos != NULL ? replay_get(r, keys[i], size) : ask(r, keys[i], r->weights != NULL ? size : 1);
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
    replay_leave(r, key, EVICT_INVALIDATED);
    return true;
}

void replay_set_capacity(struct replay *r, uint64_t capacity)
{
    r->capacity = capacity;
    evict_set_capacity(r->type, r->policy, capacity);
    make_room(r, 0);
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

void replay_set_hashes(struct replay *r, const uint64_t *hashes)
{
    r->hashes = hashes;
}

void replay_watch(struct replay *r, void (*watcher)(void *arg, uint32_t victim), void *arg)
{
    r->watcher = watcher;
    r->watcher_arg = arg;
}
