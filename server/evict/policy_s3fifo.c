/* policy_s3fifo.c - the policy S3-FIFO: a small queue finds out which new keys are used again, because most
 * are not.
 *
 *            arrive              >= 2 hits
 *   ghost ----------> [S small] ----------> [M main] --.
 *     ^  '---------------|-------------------> ^       | hits > 0: once more,
 *     '---- < 2 hits ----'                     '-------'   with one hit less
 *
 * Rules:
 * (1) A new item enters S. If the ghost remembers its key, it enters M instead.
 * (2) The next item to evict comes from M if M has more than its share, or if S is empty. Otherwise, it
 *     comes from S.
 * (3) If the oldest item of S was hit at least twice, it moves to M, and its hits are cleared. Otherwise,
 *     it is evicted, and the ghost remembers it.
 * (4) The oldest item of M gets another round with one hit less. If it has no hits left, it is evicted
 *     without a ghost.
 * (5) If a search takes too long (search_limit.h), the oldest item of S is evicted whatever its hits.
 *
 * small_queue.h computes the sizes of S and of the ghost. */
#include "server/base/check.h"
#include "server/evict/policies.h"
#include "server/evict/fingerprints.h"
#include "server/evict/search_limit.h"
#include "server/evict/small_queue.h"

enum { QUEUE_SMALL, QUEUE_MAIN };

struct evict_policy {
    const struct evict_host *host;
    struct fingerprints *ghost;
    uint64_t capacity;
    uint64_t weight[2]; /* of each queue */
    uint64_t count[2];
    struct warming warming;
    struct search_limit search;
    double small, ghosts, promote;
};

static const struct evict_parameter parameters[] = {
    EVICT_PARAMETER(small, SMALL_PERCENT / 100.0, 0, 1, "the share of the small queue"),
    EVICT_PARAMETER(ghosts, GHOST_PERCENT / 100.0, 0, 8, "the size of the ghost, relative to the cache"),
    EVICT_PARAMETER(promote, 2, 1, EVICT_HITS_MAX, "the hits that an item needs for the main queue"),
    {0},
};

static bool s3fifo_begin(struct evict_policy *p, const struct evict_config *config)
{
    p->capacity = config->capacity;
    p->ghost = fingerprints_new(evict_share(p->capacity, p->ghosts));
    return p->ghost != NULL;
}

static void s3fifo_end(struct evict_policy *p)
{
    fingerprints_free(&p->ghost);
}

static void s3fifo_expects(const struct evict_policy *p, uint64_t hash)
{
    fingerprints_prefetch(p->ghost, hash);
}

static unsigned s3fifo_arriving(struct evict_policy *p, uint64_t hash, uint32_t weight)
{
    return fingerprints_take(p->ghost, hash, weight) ? QUEUE_MAIN : QUEUE_SMALL;
}

static void s3fifo_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                            unsigned queue)
{
    (void)id, (void)hash;
    CHECK(queue <= QUEUE_MAIN);
    p->weight[queue] += weight;
    p->count[queue]++;
    warming_admitted(&p->warming, weight);
    search_reset(&p->search);
}

static void s3fifo_unasked(struct evict_policy *p, uint32_t weight)
{
    warming_unasked(&p->warming, weight, p->capacity);
}

static void s3fifo_adopted(struct evict_policy *p, uint64_t count, uint64_t weight)
{
    p->weight[QUEUE_SMALL] += weight;
    p->count[QUEUE_SMALL] += count;
}

static uint64_t main_share(const struct evict_policy *p)
{
    return p->capacity - small_queue_share(&p->warming, p->capacity, evict_share(p->capacity, p->small),
                                           p->count[QUEUE_SMALL] + p->count[QUEUE_MAIN],
                                           p->weight[QUEUE_SMALL] + p->weight[QUEUE_MAIN]);
}

/* Returns the oldest item of S to evict it, or moves it to M and returns EVICT_NOBODY. */
static evict_id small_gives(struct evict_policy *p, evict_id id)
{
    const struct evict_host *host = p->host;
    uint32_t weight;

    if (evict_host_hits(host, id) < p->promote)
        return id;
    weight = evict_host_weight(host, id);
    evict_host_requeue(host, id, QUEUE_MAIN, 0);
    p->weight[QUEUE_SMALL] -= weight;
    p->count[QUEUE_SMALL]--;
    p->weight[QUEUE_MAIN] += weight;
    p->count[QUEUE_MAIN]++;
    warming_left(&p->warming, weight, false, p->capacity);
    return EVICT_NOBODY;
}

/* Returns the oldest item of M to evict it, or gives it another round and returns EVICT_NOBODY. */
static evict_id main_gives(struct evict_policy *p, evict_id id)
{
    const struct evict_host *host = p->host;
    unsigned hits = evict_host_hits(host, id);

    if (hits == 0)
        return id;
    evict_host_requeue(host, id, QUEUE_MAIN, hits - 1);
    return EVICT_NOBODY;
}

static evict_id s3fifo_victim(struct evict_policy *p)
{
    const struct evict_host *host = p->host;
    uint64_t share = main_share(p);

    for (unsigned left = search_steps(&p->search); left > 0; left--) {
        bool main_pays = p->weight[QUEUE_MAIN] > share || p->count[QUEUE_SMALL] == 0;
        evict_id id = evict_host_oldest(host, main_pays ? QUEUE_MAIN : QUEUE_SMALL);

        if (id == EVICT_NOBODY)
            return id;
        id = main_pays ? main_gives(p, id) : small_gives(p, id);
        if (id != EVICT_NOBODY) {
            search_reset(&p->search);
            return id;
        }
    }
    search_gave_up(&p->search);
    return evict_host_oldest(host, p->count[QUEUE_SMALL] > 0 ? QUEUE_SMALL : QUEUE_MAIN);
}

static void s3fifo_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                        enum evict_reason why)
{
    (void)id;
    CHECK(queue <= QUEUE_MAIN && p->count[queue] > 0 && p->weight[queue] >= weight);
    p->weight[queue] -= weight;
    p->count[queue]--;
    if (why == EVICT_EVICTED && queue == QUEUE_SMALL) {
        fingerprints_add(p->ghost, hash, weight);
        warming_left(&p->warming, weight, true, p->capacity);
    }
}

static void s3fifo_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now, unsigned queue)
{
    (void)id;
    CHECK(queue <= QUEUE_MAIN && p->weight[queue] >= before);
    p->weight[queue] = p->weight[queue] - before + now;
}

static void s3fifo_set_capacity(struct evict_policy *p, uint64_t capacity)
{
    p->capacity = capacity;
    fingerprints_set_capacity(p->ghost, evict_share(capacity, p->ghosts));
}

static const struct fingerprints *s3fifo_fingerprints(const struct evict_policy *p)
{
    return p->ghost;
}

static void s3fifo_check(const struct evict_policy *p)
{
    for (unsigned queue = QUEUE_SMALL; queue <= QUEUE_MAIN; queue++)
        CHECK((evict_host_oldest(p->host, queue) == EVICT_NOBODY) == (p->count[queue] == 0));
    fingerprints_check(p->ghost);
}

const struct evict_type evict_s3fifo = {
    .name = "s3fifo",
    .queues = 2,
    .wants_hits = true,
    .size = sizeof(struct evict_policy),
    .begin = s3fifo_begin,
    .end = s3fifo_end,
    .expects = s3fifo_expects,
    .arriving = s3fifo_arriving,
    .admitted = s3fifo_admitted,
    .unasked = s3fifo_unasked,
    .adopted = s3fifo_adopted,
    .victim = s3fifo_victim,
    .gone = s3fifo_gone,
    .resized = s3fifo_resized,
    .set_capacity = s3fifo_set_capacity,
    .fingerprints = s3fifo_fingerprints,
    .check = s3fifo_check,
    .parameters = parameters,
};
