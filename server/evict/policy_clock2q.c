/* policy_clock2q.c - the policy Clock2Q+: like s3fifo, but hits directly after the insert do not count.
 *
 * After "Clock2Q+" (arXiv 2511.21958). Many clients ask for a new key several times at once, and then
 * never again. Such keys should not stay in the cache.
 *
 *            arrive                                hit since
 *   ghost ----------> [window] ------> [S small] -----------> [M main] --.
 *     ^  '----------------|---------------|--------------------> ^       | hits > 0: once more,
 *     '-------------------'---- no hit ---'                      '-------'   with one hit less
 *
 * Rules:
 * (1) A new item enters the window. If the ghost remembers its key, it enters M instead.
 * (2) The window and S together have the size that small_queue.h computes, and the window has a quarter
 *     of it. When the window is too large, its oldest items move to S.
 * (3) Hits in the window do not count.
 * (4) The next item to evict comes from M if M has more than its share, or if the other lists are empty.
 *     Otherwise, it comes from S.
 * (5) The oldest item of S moves to M if it was hit. Otherwise, it is evicted, and the ghost remembers
 *     it.
 * (6) The oldest item of M gets another round with one hit less. If it has no hits left, it is evicted
 *     without a ghost.
 * (7) If a search takes too long (search_limit.h), the oldest item of S is evicted whatever its hits.
 *
 * Unlike s3fifo, this policy uses lists, which need 8 bytes for each item. Otherwise, items would have to
 * be copied in the log each time they move on. */
#include "server/base/check.h"
#include "server/evict/evict_list.h"
#include "server/evict/policies.h"
#include "server/evict/fingerprints.h"
#include "server/evict/search_limit.h"
#include "server/evict/small_queue.h"

enum { IN_WINDOW, IN_SMALL, IN_MAIN, LISTS };

/* The mark of a node contains the list in two bits, and the hits in two more. */
struct evict_policy {
    const struct evict_host *host;
    struct fingerprints *ghost;
    uint64_t capacity;
    bool known; /* true if the ghost remembers the new key */
    struct evict_list lists[LISTS];
    struct warming warming;
    struct search_limit search;
    double small, ghosts, window;
};

static const struct evict_parameter parameters[] = {
    EVICT_PARAMETER(small, SMALL_PERCENT / 100.0, 0, 1, "the share of the small queue"),
    EVICT_PARAMETER(ghosts, GHOST_PERCENT / 100.0, 0, 8, "the size of the ghost, relative to the cache"),
    EVICT_PARAMETER(window, .25, 0, 1, "the part of the small queue in which hits do not count"),
    {0},
};

static bool clock2q_begin(struct evict_policy *p, const struct evict_config *config)
{
    p->capacity = config->capacity;
    p->ghost = fingerprints_new(evict_share(p->capacity, p->ghosts));
    return p->ghost != NULL;
}

static void clock2q_end(struct evict_policy *p)
{
    fingerprints_free(&p->ghost);
}

static unsigned list_of(const struct evict_policy *p, evict_id id)
{
    return node_mark(p->host->nodes, id) & 3;
}

static unsigned hits_of(const struct evict_policy *p, evict_id id)
{
    return node_mark(p->host->nodes, id) >> 2;
}

static void set_mark(struct evict_policy *p, evict_id id, unsigned list, unsigned hits)
{
    node_set_mark(p->host->nodes, id, (uint8_t)(list | hits << 2));
}

/* Moves an item to the new end of a list. */
static void move_to(struct evict_policy *p, evict_id id, unsigned list, unsigned hits)
{
    uint32_t weight = evict_host_weight(p->host, id);

    list_remove(&p->lists[list_of(p, id)], p->host->nodes, id, weight);
    list_push_head(&p->lists[list], p->host->nodes, id, weight);
    set_mark(p, id, list, hits);
}

static uint64_t small_share(const struct evict_policy *p)
{
    uint64_t count = 0, weight = 0;

    for (unsigned i = 0; i < LISTS; i++) {
        count += p->lists[i].count;
        weight += p->lists[i].weight;
    }
    return small_queue_share(&p->warming, p->capacity, evict_share(p->capacity, p->small), count, weight);
}

static void leave_window(struct evict_policy *p)
{
    uint64_t most = evict_share(small_share(p), p->window);

    for (unsigned left = SEARCH_STEPS; left > 0 && p->lists[IN_WINDOW].weight > most; left--)
        move_to(p, p->lists[IN_WINDOW].tail, IN_SMALL, 0);
}

static void clock2q_expects(const struct evict_policy *p, uint64_t hash)
{
    fingerprints_prefetch(p->ghost, hash);
}

static unsigned clock2q_arriving(struct evict_policy *p, uint64_t hash, uint32_t weight)
{
    p->known = fingerprints_take(p->ghost, hash, weight);
    return 0;
}

static void clock2q_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                             unsigned queue)
{
    unsigned list = p->known ? IN_MAIN : IN_WINDOW;

    (void)hash, (void)queue;
    list_push_head(&p->lists[list], p->host->nodes, id, weight);
    set_mark(p, id, list, 0);
    p->known = false;
    warming_admitted(&p->warming, weight);
    search_reset(&p->search);
    leave_window(p);
}

static void clock2q_unasked(struct evict_policy *p, uint32_t weight)
{
    warming_unasked(&p->warming, weight, p->capacity);
}

static void clock2q_touched(struct evict_policy *p, evict_id id)
{
    unsigned hits = hits_of(p, id);

    if (list_of(p, id) != IN_WINDOW && hits < EVICT_HITS_MAX)
        set_mark(p, id, list_of(p, id), hits + 1);
}

/* Returns the list of the oldest item that is not in M, or M if there is none. */
static unsigned first_list(const struct evict_policy *p)
{
    return p->lists[IN_SMALL].count > 0 ? IN_SMALL : p->lists[IN_WINDOW].count > 0 ? IN_WINDOW : IN_MAIN;
}

static evict_id clock2q_victim(struct evict_policy *p)
{
    uint64_t share = p->capacity - small_share(p);

    leave_window(p);
    for (unsigned left = search_steps(&p->search); left > 0; left--) {
        unsigned from = p->lists[IN_MAIN].weight > share ? IN_MAIN : first_list(p);
        bool main_pays = from == IN_MAIN;
        evict_id id = p->lists[from].tail;
        unsigned hits = id != EVICT_NOBODY ? hits_of(p, id) : 0;

        if (hits == 0) {
            search_reset(&p->search);
            return id;
        }
        if (!main_pays && p->warming.evicted != 0)
            warming_left(&p->warming, evict_host_weight(p->host, id), false, p->capacity);
        move_to(p, id, IN_MAIN, main_pays ? hits - 1 : 0);
    }
    search_gave_up(&p->search);
    return p->lists[first_list(p)].tail;
}

static void clock2q_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                         enum evict_reason why)
{
    unsigned list = list_of(p, id);

    (void)queue;
    list_remove(&p->lists[list], p->host->nodes, id, weight);
    p->host->nodes[id] = 0;
    if (why == EVICT_EVICTED && list != IN_MAIN) {
        fingerprints_add(p->ghost, hash, weight);
        warming_left(&p->warming, weight, true, p->capacity);
    }
}

static void clock2q_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now,
                            unsigned queue)
{
    (void)queue;
    list_reweigh(&p->lists[list_of(p, id)], before, now);
}

static void clock2q_moved(struct evict_policy *p, evict_id from, evict_id to)
{
    list_rename(&p->lists[list_of(p, from)], p->host->nodes, from, to);
}

static void clock2q_set_capacity(struct evict_policy *p, uint64_t capacity)
{
    p->capacity = capacity;
    fingerprints_set_capacity(p->ghost, evict_share(capacity, p->ghosts));
}

static void clock2q_each_cold_first(struct evict_policy *p, void (*visit)(void *arg, evict_id id), void *arg)
{
    list_each_tail_first(&p->lists[IN_SMALL], p->host->nodes, visit, arg);
    list_each_tail_first(&p->lists[IN_WINDOW], p->host->nodes, visit, arg);
    list_each_tail_first(&p->lists[IN_MAIN], p->host->nodes, visit, arg);
}

static const struct fingerprints *clock2q_fingerprints(const struct evict_policy *p)
{
    return p->ghost;
}

static void clock2q_check(const struct evict_policy *p)
{
    for (unsigned list = 0; list < LISTS; list++) {
        list_check(&p->lists[list], p->host);
        for (evict_id id = p->lists[list].head; id != EVICT_NOBODY; id = node_next(p->host->nodes, id))
            CHECK(list_of(p, id) == list);
    }
    fingerprints_check(p->ghost);
}

const struct evict_type evict_clock2q = {
    .name = "clock2q",
    .linked = true,
    .size = sizeof(struct evict_policy),
    .begin = clock2q_begin,
    .end = clock2q_end,
    .expects = clock2q_expects,
    .arriving = clock2q_arriving,
    .admitted = clock2q_admitted,
    .unasked = clock2q_unasked,
    .touched = clock2q_touched,
    .victim = clock2q_victim,
    .gone = clock2q_gone,
    .resized = clock2q_resized,
    .moved = clock2q_moved,
    .set_capacity = clock2q_set_capacity,
    .each_cold_first = clock2q_each_cold_first,
    .fingerprints = clock2q_fingerprints,
    .check = clock2q_check,
    .parameters = parameters,
};
