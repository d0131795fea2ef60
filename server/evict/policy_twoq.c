/* policy_twoq.c - the policy 2Q: a FIFO for new items, and an LRU list for keys that return after their
 * eviction.
 *
 * After Johnson and Shasha, "2Q: a low overhead high performance buffer management replacement
 * algorithm", VLDB'94, full version.
 *
 *            arrive
 *   Aout ----------> [A1in]        a hit in A1in changes nothing
 *     ^  '------------|---------> [Am]   LRU
 *     '---- evicted --'
 *
 * Rules:
 * (1) A new item enters A1in. If Aout remembers its key, it enters Am instead.
 * (2) While A1in has more than a quarter of the capacity, or if Am is empty, the oldest item of A1in is
 *     evicted, and Aout remembers it. Otherwise, the least recently used item of Am is evicted and
 *     forgotten.
 * (3) Aout remembers items with a total weight of half the capacity. */
#include "server/evict/evict_list.h"
#include "server/evict/policies.h"
#include "server/evict/fingerprints.h"

enum { IN_NEW = 1, IN_MAIN = 2 }; /* the mark of a node */

struct evict_policy {
    const struct evict_host *host;
    struct fingerprints *out;
    uint64_t capacity;
    struct evict_list fresh, main; /* A1in, Am */
    bool known;                    /* Aout remembers the new key */
    double small, ghosts;
};

static const struct evict_parameter parameters[] = {
    EVICT_PARAMETER(small, .25, 0, 1, "the share of A1in"),
    EVICT_PARAMETER(ghosts, .5, 0, 8, "the size of Aout, relative to the cache"),
    {0},
};

static bool twoq_begin(struct evict_policy *p, const struct evict_config *config)
{
    p->capacity = config->capacity;
    p->out = fingerprints_new(evict_share(p->capacity, p->ghosts));
    return p->out != NULL;
}

static void twoq_end(struct evict_policy *p)
{
    fingerprints_free(&p->out);
}

static void twoq_expects(const struct evict_policy *p, uint64_t hash)
{
    fingerprints_prefetch(p->out, hash);
}

static unsigned twoq_arriving(struct evict_policy *p, uint64_t hash, uint32_t weight)
{
    p->known = fingerprints_take(p->out, hash, weight);
    return 0;
}

static struct evict_list *list_of(struct evict_policy *p, evict_id id)
{
    return node_mark(p->host->nodes, id) == IN_NEW ? &p->fresh : &p->main;
}

static void twoq_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue)
{
    (void)hash, (void)queue;
    node_set_mark(p->host->nodes, id, p->known ? IN_MAIN : IN_NEW);
    list_push_head(p->known ? &p->main : &p->fresh, p->host->nodes, id, weight);
    p->known = false;
}

static void twoq_touched(struct evict_policy *p, evict_id id)
{
    if (node_mark(p->host->nodes, id) == IN_NEW || p->main.head == id)
        return;
    list_remove(&p->main, p->host->nodes, id, 0);
    list_push_head(&p->main, p->host->nodes, id, 0);
}

static evict_id twoq_victim(struct evict_policy *p)
{
    bool fresh_pays =
        p->main.count == 0 || (p->fresh.count > 0 && p->fresh.weight > evict_share(p->capacity, p->small));

    return fresh_pays ? p->fresh.tail : p->main.tail;
}

static void twoq_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                      enum evict_reason why)
{
    struct evict_list *list = list_of(p, id);

    (void)queue;
    list_remove(list, p->host->nodes, id, weight);
    p->host->nodes[id] = 0;
    if (why == EVICT_EVICTED && list == &p->fresh)
        fingerprints_add(p->out, hash, weight);
}

static void twoq_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now, unsigned queue)
{
    (void)queue;
    list_reweigh(list_of(p, id), before, now);
}

static void twoq_moved(struct evict_policy *p, evict_id from, evict_id to)
{
    list_rename(list_of(p, from), p->host->nodes, from, to);
}

static void twoq_set_capacity(struct evict_policy *p, uint64_t capacity)
{
    p->capacity = capacity;
    fingerprints_set_capacity(p->out, evict_share(capacity, p->ghosts));
}

static void twoq_each_cold_first(struct evict_policy *p, void (*visit)(void *arg, evict_id id), void *arg)
{
    list_each_tail_first(&p->fresh, p->host->nodes, visit, arg);
    list_each_tail_first(&p->main, p->host->nodes, visit, arg);
}

static const struct fingerprints *twoq_fingerprints(const struct evict_policy *p)
{
    return p->out;
}

static void twoq_check(const struct evict_policy *p)
{
    list_check_marks(&p->fresh, p->host, IN_NEW);
    list_check_marks(&p->main, p->host, IN_MAIN);
    fingerprints_check(p->out);
}

const struct evict_type evict_twoq = {
    .name = "twoq",
    .linked = true,
    .size = sizeof(struct evict_policy),
    .begin = twoq_begin,
    .end = twoq_end,
    .expects = twoq_expects,
    .arriving = twoq_arriving,
    .admitted = twoq_admitted,
    .touched = twoq_touched,
    .victim = twoq_victim,
    .gone = twoq_gone,
    .resized = twoq_resized,
    .moved = twoq_moved,
    .set_capacity = twoq_set_capacity,
    .each_cold_first = twoq_each_cold_first,
    .fingerprints = twoq_fingerprints,
    .check = twoq_check,
    .parameters = parameters,
};
