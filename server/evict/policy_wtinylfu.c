/* policy_wtinylfu.c - the policy W-TinyLFU: a new item stays only if it is used more often than the item that
 * it would replace.
 *
 * After Einziger, Friedman and Manes, "TinyLFU", 2017, and Einziger, Eytan, Friedman, Manes, "Adaptive
 * software cache management", 2018.
 *
 *   arrive -> [window] -> contest -> [probation] <-> [protected]
 *                            loser is evicted
 *
 * Rules:
 * (1) Window, probation and protected are LRU lists. A new item enters the window. A hit in probation
 *     moves the item to protected. If protected is too large, its oldest items go back to probation.
 * (2) If the window is full, its oldest item is compared with the oldest item of probation. The sketch
 *     estimates how often each of them was used. The one with fewer uses is evicted. If both are equal,
 *     it is the one from the window. But if the item from the window was used at least 6 times, it wins
 *     in one of 128 cases anyway. Otherwise, an attacker could block the cache with items whose estimate
 *     is too high.
 * (3) Every arrival and every hit is counted in the sketch.
 * (4) At first, the window has 1 % of the capacity, and protected has 80 % of the rest. After each period
 *     of the sketch, the window grows or shrinks by one step, and protected changes by the same amount.
 *     If the hit ratio got worse, the next step goes in the other direction. The first step is 1/16 of
 *     the capacity upwards. Each step is 2 % smaller than the one before. When the hit ratio changes by 5
 *     % or more, the steps start again with 1/16.
 * (5) There are no comparisons until the cache is full.
 *
 * With a doorkeeper (TinyLFU, section 3.4.2), the first use of a key in a period is only noted in a Bloom
 * filter, which raises the estimate by one. The sketch counts all further uses. So keys that are used
 * only once do not make the sketch less accurate. The uses in the filter count for the length of the
 * period, too. When the sketch is halved, the filter is emptied.
 *
 * With a fixed window of 1 %, this policy has up to 76 % more misses than LRU if the popular keys change
 * quickly. The variable window avoids this. In Caffeine, the first step goes downwards. With a window of
 * 1 %, this has almost no effect and wastes a period, and short traces have only few periods. With the
 * first step upwards, the miss ratio of arc_oltp at 10 % is .3357 instead of .3859, and none of the ten
 * measured traces gets worse by more than .0003. */
#include "server/base/check.h"
#include "server/evict/evict_list.h"
#include "server/evict/policies.h"
#include "server/filter/bloom.h"
#include "server/filter/sketch.h"

enum { IN_WINDOW = 1, IN_PROBATION = 2, IN_PROTECTED = 3, LISTS = 4 }; /* the mark of a node. 0 is not used */
enum { SKETCH_MIN = 256, FAMOUS = 6, LUCK = 128, TRANSFERS_MAX = 1000 };

#define STEP_DECAY     .98
#define RESTART_CHANGE .05
#define DOOR_ERROR     .1

struct evict_policy {
    const struct evict_host *host;
    struct sketch *sketch;
    struct bloom *door; /* the doorkeeper. NULL: this variant has none */
    uint64_t capacity, rng;
    uint64_t window_max, protected_max;
    struct evict_list lists[LISTS];
    uint32_t newcomer_weight; /* valid between arriving() and admitted() */
    /* these adapt the size of the window */
    uint64_t hits, requests; /* counted in this period */
    double ratio_before, step;
    double window, protect, climb;
};

static const struct evict_parameter parameters[] = {
    EVICT_PARAMETER(window, .01, 0, 1, "the initial share of the window"),
    EVICT_PARAMETER(protect, .8, 0, 1, "the part of the rest that is protected"),
    EVICT_PARAMETER(climb, .0625, 0, .5, "the first step of the window; 0 keeps its size fixed"),
    {0},
};

static void set_shares(struct evict_policy *p, uint64_t capacity)
{
    uint64_t window = (uint64_t)((double)capacity * p->window);

    p->capacity = capacity;
    p->window_max = window > 0 ? window : 1;
    if (p->window_max > capacity)
        p->window_max = capacity;
    p->protected_max = (uint64_t)((double)(capacity - p->window_max) * p->protect);
    p->step = p->climb * (double)capacity;
    p->ratio_before = 0;
    p->hits = p->requests = 0;
}

static bool wtinylfu_begin(struct evict_policy *p, const struct evict_config *config)
{
    p->rng = (config->seed + 1) * UINT64_C(0xD1342543DE82EF95) | 1;
    set_shares(p, config->capacity);
    p->sketch = sketch_new(SKETCH_MIN);
    return p->sketch != NULL;
}

/* The filter has room for all keys of one period, even if each is used only once. */
static struct bloom *make_door(const struct evict_policy *p)
{
    return bloom_new(sketch_period(p->sketch), DOOR_ERROR, 0);
}

static bool begin_with_doorkeeper(struct evict_policy *p, const struct evict_config *config)
{
    return wtinylfu_begin(p, config) && (p->door = make_door(p)) != NULL;
}

static void wtinylfu_end(struct evict_policy *p)
{
    sketch_free(&p->sketch);
    bloom_free(&p->door);
}

static unsigned where(const struct evict_policy *p, evict_id id)
{
    return node_mark(p->host->nodes, id);
}

static uint64_t residents(const struct evict_policy *p)
{
    return p->lists[IN_WINDOW].count + p->lists[IN_PROBATION].count + p->lists[IN_PROTECTED].count;
}

static void push(struct evict_policy *p, unsigned list, evict_id id, uint32_t weight)
{
    node_set_mark(p->host->nodes, id, (uint8_t)list);
    list_push_head(&p->lists[list], p->host->nodes, id, weight);
}

static void transfer(struct evict_policy *p, evict_id id, unsigned to)
{
    uint32_t weight = evict_host_weight(p->host, id);

    list_remove(&p->lists[where(p, id)], p->host->nodes, id, weight);
    push(p, to, id, weight);
}

/* Moves surplus items from the window and from protected to probation, but only a limited number at a
 * time. */
static void rebalance(struct evict_policy *p)
{
    for (unsigned i = 0; i < TRANSFERS_MAX && p->lists[IN_PROTECTED].weight > p->protected_max; i++)
        transfer(p, p->lists[IN_PROTECTED].tail, IN_PROBATION);
    for (unsigned i = 0; i < TRANSFERS_MAX && p->lists[IN_WINDOW].weight > p->window_max; i++)
        transfer(p, p->lists[IN_WINDOW].tail, IN_PROBATION);
}

/* After the window has grown, fills it with the coldest items of the other lists. */
static void fill_window(struct evict_policy *p)
{
    for (unsigned i = 0; i < TRANSFERS_MAX; i++) {
        unsigned from = p->lists[IN_PROBATION].count > 0 ? IN_PROBATION : IN_PROTECTED;
        evict_id id = p->lists[from].tail;

        if (id == EVICT_NOBODY || p->lists[IN_WINDOW].weight + evict_host_weight(p->host, id) > p->window_max)
            return;
        transfer(p, id, IN_WINDOW);
    }
}

/* Makes the window larger or smaller. It goes on in the same direction while the hit ratio rises, and turns
 * back when it falls. */
static void climb(struct evict_policy *p)
{
    double ratio = (double)p->hits / (double)p->requests, change = ratio - p->ratio_before;
    double amount = change >= 0 ? p->step : -p->step;
    uint64_t quota;

    p->ratio_before = ratio;
    p->hits = p->requests = 0;
    if (change >= RESTART_CHANGE || change <= -RESTART_CHANGE)
        p->step = p->climb * (double)p->capacity * (amount >= 0 ? 1 : -1);
    else
        p->step = amount * STEP_DECAY;
    if (amount >= 0) {
        quota = (uint64_t)amount < p->protected_max ? (uint64_t)amount : p->protected_max;
        p->protected_max -= quota;
        p->window_max += quota;
        rebalance(p);
        fill_window(p);
    } else {
        quota = (uint64_t)-amount < p->window_max ? (uint64_t)-amount : p->window_max - (p->window_max > 0);
        p->protected_max += quota;
        p->window_max -= quota;
        rebalance(p);
    }
}

/* Counts a use. The doorkeeper remembers the first use in a period. If its filter is full, all uses go to
 * the sketch. */
static void count_use(struct evict_policy *p, uint64_t hash)
{
    bool first = p->door != NULL && bloom_add(p->door, hash) == BLOOM_NEW;
    bool halved = first ? sketch_pass(p->sketch) : sketch_add(p->sketch, hash);

    if (halved && p->door != NULL)
        bloom_clear(p->door);
}

static unsigned uses(const struct evict_policy *p, uint64_t hash)
{
    return sketch_count(p->sketch, hash) + (p->door != NULL && bloom_maybe(p->door, hash));
}

static void note_request(struct evict_policy *p, uint64_t hash, bool hit)
{
    count_use(p, hash);
    p->hits += hit;
    if (++p->requests >= sketch_period(p->sketch))
        climb(p);
}

static unsigned wtinylfu_arriving(struct evict_policy *p, uint64_t hash, uint32_t weight)
{
    p->newcomer_weight = weight;
    note_request(p, hash, false);
    return 0;
}

/* Replaces the doorkeeper by a larger one. This forgets its contents, but that is at most one use for
 * each key. */
static void grow_door(struct evict_policy *p)
{
    struct bloom *door = p->door != NULL ? make_door(p) : NULL;

    if (door == NULL)
        return;
    bloom_free(&p->door);
    p->door = door;
}

/* Enlarges the sketch to twice the number of items, but not beyond the number of items of this average
 * weight that fit into the cache. If every item weighs 1, this is the capacity. */
static void grow_sketch(struct evict_policy *p)
{
    uint64_t count = residents(p), fits, wanted = 2 * count;
    uint64_t weight =
        p->lists[IN_WINDOW].weight + p->lists[IN_PROBATION].weight + p->lists[IN_PROTECTED].weight;

    if (count <= sketch_entries(p->sketch) || weight == 0)
        return;
    fits = (uint64_t)((double)p->capacity * (double)count / (double)weight);
    if (wanted > fits)
        wanted = fits;
    if (sketch_fit(p->sketch,
                   wanted > count
                       ? wanted
                       : count)) /* if this fails, the sketch stays smaller and its estimates are worse */
        grow_door(p);
}

static void wtinylfu_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                              unsigned queue)
{
    (void)hash, (void)queue;
    p->newcomer_weight = 0;
    push(p, IN_WINDOW, id, weight);
    rebalance(p);
    grow_sketch(p);
}

static void wtinylfu_touched(struct evict_policy *p, evict_id id)
{
    unsigned from = where(p, id), to = from == IN_PROBATION ? IN_PROTECTED : from;

    note_request(p, evict_host_hash(p->host, id), true);
    if (from != where(p, id)) /* note_request() may have moved the item to another list */
        from = to = where(p, id);
    if (p->lists[to].head == id)
        return;
    if (from == to) {
        list_remove(&p->lists[to], p->host->nodes, id, 0);
        list_push_head(&p->lists[to], p->host->nodes, id, 0);
        return;
    }
    transfer(p, id, to);
    rebalance(p);
}

static uint64_t roll(struct evict_policy *p)
{
    p->rng ^= p->rng >> 12;
    p->rng ^= p->rng << 25;
    p->rng ^= p->rng >> 27;
    return (p->rng * UINT64_C(0x2545F4914F6CDD1D)) >> 32;
}

static bool admits(struct evict_policy *p, evict_id candidate, evict_id victim)
{
    unsigned fame = uses(p, evict_host_hash(p->host, candidate));

    if (fame > uses(p, evict_host_hash(p->host, victim)))
        return true;
    return fame >= FAMOUS && roll(p) % LUCK == 0;
}

/* The oldest item of the window competes with the oldest one of the main part: that with fewer uses is
 * evicted. */
static evict_id wtinylfu_victim(struct evict_policy *p)
{
    const struct evict_list *window = &p->lists[IN_WINDOW];
    evict_id victim =
        p->lists[IN_PROBATION].count > 0 ? p->lists[IN_PROBATION].tail : p->lists[IN_PROTECTED].tail;
    evict_id candidate = window->tail;

    if (candidate == EVICT_NOBODY || victim == EVICT_NOBODY)
        return victim != EVICT_NOBODY ? victim : candidate;
    if (window->weight + p->newcomer_weight <= p->window_max)
        return victim;
    if (!admits(p, candidate, victim))
        return candidate;
    transfer(p, candidate, IN_PROBATION);
    return victim;
}

static void wtinylfu_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                          enum evict_reason why)
{
    (void)hash, (void)queue, (void)why;
    list_remove(&p->lists[where(p, id)], p->host->nodes, id, weight);
    p->host->nodes[id] = 0;
}

static void wtinylfu_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now,
                             unsigned queue)
{
    (void)queue;
    list_reweigh(&p->lists[where(p, id)], before, now);
    rebalance(p);
}

static void wtinylfu_moved(struct evict_policy *p, evict_id from, evict_id to)
{
    list_rename(&p->lists[where(p, from)], p->host->nodes, from, to);
}

/* Starts again with the initial sizes, because the best window depends on the capacity. */
static void wtinylfu_set_capacity(struct evict_policy *p, uint64_t capacity)
{
    set_shares(p, capacity);
    rebalance(p);
}

static void wtinylfu_each_cold_first(struct evict_policy *p, void (*visit)(void *arg, evict_id id), void *arg)
{
    list_each_tail_first(&p->lists[IN_PROBATION], p->host->nodes, visit, arg);
    list_each_tail_first(&p->lists[IN_WINDOW], p->host->nodes, visit, arg);
    list_each_tail_first(&p->lists[IN_PROTECTED], p->host->nodes, visit, arg);
}

static size_t wtinylfu_more_bytes(const struct evict_policy *p)
{
    return sketch_bytes(p->sketch) + (p->door != NULL ? bloom_bytes(p->door) : 0);
}

static void wtinylfu_check(const struct evict_policy *p)
{
    for (uint8_t list = IN_WINDOW; list <= IN_PROTECTED; list++)
        list_check_marks(&p->lists[list], p->host, list);
    CHECK(p->window_max + p->protected_max <= p->capacity);
    sketch_check(p->sketch);
    if (p->door != NULL)
        bloom_check(p->door);
}

/* The two variants only differ in how they begin. */
#define WTINYLFU(called, begins)                                                                             \
    {                                                                                                        \
        .name = called, .linked = true, .size = sizeof(struct evict_policy), .begin = begins,                \
        .end = wtinylfu_end, .arriving = wtinylfu_arriving, .admitted = wtinylfu_admitted,                   \
        .touched = wtinylfu_touched, .victim = wtinylfu_victim, .gone = wtinylfu_gone,                       \
        .resized = wtinylfu_resized, .moved = wtinylfu_moved, .set_capacity = wtinylfu_set_capacity,         \
        .each_cold_first = wtinylfu_each_cold_first, .more_bytes = wtinylfu_more_bytes,                      \
        .check = wtinylfu_check, .parameters = parameters,                                                   \
    }

const struct evict_type evict_wtinylfu = WTINYLFU("wtinylfu", wtinylfu_begin);
const struct evict_type evict_wtinylfu_doorkeeper = WTINYLFU("wtinylfu-doorkeeper", begin_with_doorkeeper);
