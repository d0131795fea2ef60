#include "bench/sim/checked.h"
#include "bench/sim/replay_host.h"
#include "bench/sim/violation.h"

#include <stdio.h>

/* The wrapper is a policy for the replay, and a host for the user's policy. */
struct evict_policy {
    const struct evict_host *outer;
    struct replay *replay;
    const struct evict_type *type;
    struct evict_policy *inner;
    struct evict_host host;
    evict_id current; /* the item of this call, or the latest result of oldest() */
    uint64_t next_check;
    struct call_log log;
};

static inline void enter(struct evict_policy *p, const char *function, evict_id id, uint32_t weight)
{
    p->log.calls[p->log.count++ % CALLS_KEPT] = (struct policy_call){function, id, weight};
    p->current = id;
    violation_suspect = &p->log;
}

static inline void leave(void)
{
    violation_suspect = NULL;
}

/* Calls are logged even if they do not change the policy. */
static struct evict_policy *writable(const struct evict_policy *p)
{
    return p->host.ctx;
}

/* ---- calls of the policy to its host ---- */

/* Checks that the policy may use this id. Returns the replay. */
static inline struct replay *with_item(const struct evict_policy *p, const char *action, evict_id id)
{
    if (id > p->replay->unique || !(p->replay->state[id] & REPLAY_RESIDENT))
        violation(&p->log,
                  "%s item %u, which is not in the cache. An id is valid from admitted() until gone() or "
                  "moved(), and 0 means no item",
                  action, id);
    if (p->type->queues > 0 && id != p->current)
        violation(&p->log,
                  "%s item %u, which is not the latest result of evict_host_oldest(), or was requeued since. "
                  "A node knows no other id in its queues",
                  action, id);
    return p->replay;
}

static inline void check_queue(const struct evict_policy *p, const char *action, unsigned queue)
{
    if (queue >= p->type->queues)
        violation(&p->log, "%s queue %u, but .queues is %u, and the first queue is 0", action, queue,
                  p->type->queues);
}

static inline void check_hits(const struct evict_policy *p, unsigned hits)
{
    if (hits > EVICT_HITS_MAX)
        violation(&p->log, "gave an item %u hits, but the limit is %d", hits, EVICT_HITS_MAX);
}

static evict_id checked_oldest(void *ctx, unsigned queue)
{
    struct evict_policy *p = ctx;

    check_queue(p, "looked at", queue);
    return p->current = host_oldest(p->replay, queue);
}

static void checked_requeue(void *ctx, evict_id id, unsigned queue, unsigned hits)
{
    struct evict_policy *p = ctx;

    check_queue(p, "moved an item to", queue);
    check_hits(p, hits);
    host_requeue(with_item(p, "requeued", id), id, queue, hits);
    p->current = EVICT_NOBODY;
}

static unsigned checked_hits(void *ctx, evict_id id)
{
    const struct evict_policy *p = ctx;

    if (!p->type->wants_hits)
        violation(&p->log, "read the hits of an item, but they are only counted with .wants_hits = true");
    return host_hits(with_item(p, "read the hits of", id), id);
}

static void checked_set_hits(void *ctx, evict_id id, unsigned hits)
{
    check_hits(ctx, hits);
    host_set_hits(with_item(ctx, "set the hits of", id), id, hits);
}

static uint32_t checked_weight(void *ctx, evict_id id)
{
    return host_weight(with_item(ctx, "read the weight of", id), id);
}

static int64_t checked_expires(void *ctx, evict_id id)
{
    return host_expires(with_item(ctx, "read the expiry of", id), id);
}

static uint64_t checked_hash(void *ctx, evict_id id)
{
    return host_hash(with_item(ctx, "read the hash of", id), id);
}

static unsigned checked_cost(void *ctx, evict_id id)
{
    return host_cost(with_item(ctx, "read the cost of", id), id);
}

static evict_id checked_any(void *ctx, uint64_t rng)
{
    const struct evict_policy *p = ctx;

    if (p->type->linked || p->type->queues > 0)
        violation(&p->log, "called evict_host_any(), which is only for policies without .queues and .linked");
    return host_any(p->replay, rng);
}

/* ---- calls of the host to the policy ---- */

static bool checked_begin(struct evict_policy *p, const struct evict_config *config)
{
    p->replay = p->outer->ctx;
    p->type = ((const struct checked_type *)p->replay->type)->inner;
    p->log = (struct call_log){.policy = p->type->name, .capacity = config->capacity};
    p->host = (struct evict_host){.ctx = p,
                                  .oldest = checked_oldest,
                                  .requeue = checked_requeue,
                                  .hits = checked_hits,
                                  .set_hits = checked_set_hits,
                                  .weight = checked_weight,
                                  .expires = checked_expires,
                                  .hash = checked_hash,
                                  .any = checked_any,
                                  .cost = checked_cost,
                                  .nodes = p->outer->nodes};
    violation_watch();
    enter(p, "begin", EVICT_NOBODY, 0);
    p->inner = evict_new(p->type, &p->host, config);
    leave();
    if (p->inner != NULL && *(const struct evict_host **)(void *)p->inner != &p->host)
        violation(
            &p->log,
            "has overwritten the first member of struct evict_policy, which must be the pointer `host`");
    return p->inner != NULL;
}

static void checked_check(const struct evict_policy *p)
{
    if (p->type->check == NULL)
        return;
    enter(writable(p), "check", EVICT_NOBODY, 0);
    p->type->check(p->inner);
    leave();
}

static void checked_end(struct evict_policy *p)
{
    if (p->inner != NULL)
        checked_check(p);
    enter(p, "end", EVICT_NOBODY, 0);
    evict_free(p->type, &p->inner);
    leave();
    violation_unwatch();
}

static void checked_missed(struct evict_policy *p, uint64_t hash)
{
    enter(p, "missed", EVICT_NOBODY, 0);
    p->type->missed(p->inner, hash);
    leave();
}

static unsigned checked_arriving(struct evict_policy *p, uint64_t hash, uint32_t weight)
{
    unsigned queue;

    if (p->log.count >= p->next_check) { /* ever more rarely, because it would distort the measured time */
        checked_check(p);
        p->next_check = 4 * p->log.count;
    }
    enter(p, "arriving", EVICT_NOBODY, weight);
    queue = p->type->arriving(p->inner, hash, weight);
    leave();
    if (queue != 0)
        check_queue(p, "returned", queue);
    return queue;
}

static void checked_admitted(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight,
                             unsigned queue)
{
    p->log.items++;
    enter(p, "admitted", id, weight);
    p->type->admitted(p->inner, id, hash, weight, queue);
    leave();
}

static void checked_unasked(struct evict_policy *p, uint32_t weight)
{
    enter(p, "unasked", EVICT_NOBODY, weight);
    p->type->unasked(p->inner, weight);
    leave();
}

static void checked_adopted(struct evict_policy *p, uint64_t count, uint64_t weight)
{
    p->log.items += count;
    enter(p, "adopted", EVICT_NOBODY, 0);
    p->type->adopted(p->inner, count, weight);
    leave();
}

static void checked_touched(struct evict_policy *p, evict_id id)
{
    enter(p, "touched", id, 0);
    p->type->touched(p->inner, id);
    leave();
}

static evict_id checked_victim(struct evict_policy *p)
{
    evict_id id;

    enter(p, "victim", EVICT_NOBODY, 0);
    id = p->type->victim(p->inner);
    leave();
    if (id == EVICT_NOBODY)
        violation(&p->log, "returned no item, although the cache has some. If the preferred list or queue is "
                           "empty, it must take another one");
    with_item(p, "returned", id);
    return id;
}

static inline void check_node_is_free(const struct evict_policy *p, evict_id id)
{
    if (p->type->linked && p->host.nodes[id] != 0)
        violation(&p->log,
                  "did not set host->nodes[%u] to 0. The next item with this id would inherit its links", id);
}

static void checked_gone(struct evict_policy *p, evict_id id, uint64_t hash, uint32_t weight, unsigned queue,
                         enum evict_reason why)
{
    enter(p, "gone", id, weight);
    p->type->gone(p->inner, id, hash, weight, queue, why);
    leave();
    check_node_is_free(p, id);
    p->log.items--;
}

static void checked_resized(struct evict_policy *p, evict_id id, uint32_t before, uint32_t now,
                            unsigned queue)
{
    enter(p, p->type->resized != NULL ? "resized" : "the missing resized", id, now);
    if (p->type->resized != NULL)
        p->type->resized(p->inner, id, before, now, queue);
    leave();
}

static void checked_moved(struct evict_policy *p, evict_id from, evict_id to)
{
    enter(p, "moved", from, 0);
    p->type->moved(p->inner, from, to);
    leave();
    check_node_is_free(p, from);
}

static void checked_expiry_changed(struct evict_policy *p, evict_id id)
{
    enter(p, "expiry_changed", id, 0);
    p->type->expiry_changed(p->inner, id);
    leave();
}

static void checked_set_capacity(struct evict_policy *p, uint64_t capacity)
{
    p->log.capacity = capacity;
    enter(p, "set_capacity", EVICT_NOBODY, 0);
    evict_set_capacity(p->type, p->inner, capacity);
    leave();
}

/* evict_bytes() adds the size of the wrapper, which must not count. */
static size_t checked_more_bytes(const struct evict_policy *p)
{
    size_t bytes;

    enter(writable(p), "more_bytes", EVICT_NOBODY, 0);
    bytes = evict_bytes(p->type, p->inner);
    leave();
    return bytes - sizeof(*p);
}

/* ---- the description of the policy ---- */

static const char *fault_of(const struct evict_type *t)
{
    if (t->size < sizeof(void *))
        return ".size must be sizeof(struct evict_policy), which begins with the pointer `host`";
    if (t->queues > EVICT_QUEUES_MAX || (t->queues > 0 && t->linked))
        return "a policy has at most 2 .queues, or is .linked and keeps its own lists";
    if (t->arriving == NULL)
        return ".arriving is missing: evict_no_ghosts will do if there is nothing to decide";
    return t->admitted == NULL ? ".admitted is missing"
           : t->victim == NULL ? ".victim is missing"
           : t->gone == NULL   ? ".gone is missing"
                               : NULL;
}

bool checked_wrap(struct checked_type *c, const struct evict_type *t)
{
    const char *fault = fault_of(t);

    if (fault != NULL) {
        fprintf(stderr, "corral-sim: %s: %s\n", t->name, fault);
        return false;
    }
    if (t->check == NULL || (t->linked ? t->moved == NULL : t->adopted == NULL))
        fprintf(stderr, "corral-sim: %s: can be simulated, but a node needs both .check and .%s\n", t->name,
                t->linked ? "moved" : "adopted");
    c->inner = t;
    c->type = (struct evict_type){
        .name = t->name,
        .queues = t->queues,
        .linked = t->linked,
        .wants_hits = t->wants_hits,
        .size = sizeof(struct evict_policy),
        .begin = checked_begin,
        .end = checked_end,
        .missed = t->missed != NULL ? checked_missed : NULL,
        .arriving = checked_arriving,
        .admitted = checked_admitted,
        .unasked = t->unasked != NULL ? checked_unasked : NULL,
        .adopted = t->adopted != NULL && !t->linked ? checked_adopted : NULL,
        .touched = t->touched != NULL ? checked_touched : NULL,
        .victim = checked_victim,
        .gone = checked_gone,
        .resized = checked_resized,
        .moved = t->moved != NULL && t->linked ? checked_moved : NULL,
        .expiry_changed = t->expiry_changed != NULL ? checked_expiry_changed : NULL,
        .set_capacity = checked_set_capacity,
        .more_bytes = checked_more_bytes,
        .check = checked_check,
    };
    return true;
}
