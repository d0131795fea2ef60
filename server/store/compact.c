/* compact.c - copies live items together, so that the dead bytes between them become free segments.
 *
 * A run is a series of neighbouring segments of one queue. Together, they contain at least as many dead
 * bytes as one segment has. Compaction copies the live items of the run into new segments, in the same
 * order and at the same place in the queue. So the order of the queue stays the same, and one segment
 * becomes free. The shortest run is the cheapest one, because freeing one segment means copying (length
 * of the run - 1) segments.
 *
 * Writers pay for this work while they use up memory: each append of n bytes processes (run + 1) * n
 * bytes of the run. So the run is finished at about the time when the free segment is needed. A writer
 * has to wait for a whole run only if there are no free segments left. */
#include "server/store/shard.h"

#include "server/base/check.h"
#include "server/store/store_inside.h"

enum {
    LOW_WATER = 3,           /* a run begins if fewer segments are free */
    BATCH = 32,              /* items whose buckets are prefetched together */
    BATCH_BYTES = 32 * 1024, /* a batch ends early if its items have so many */
    RUN_DEAR = 16,           /* if a run is longer, the log gets more reserve */
    RUN_MAX_EARLY = 48       /* longer runs are used only if nothing else helps */
};

/* Returns the live and dead bytes of a closed segment. A few unused bytes at its end do not count, because
 * the copies will have them, too. If an earlier run has left more than the largest item needs, they count as
 * dead. */
static uint32_t filled(const struct shard *s, const struct segment *g)
{
    uint32_t least =
        s->log.segment_bytes - (s->packing.long_items > 0 ? shard_packed_item_max(s) : s->log_item_max);

    return g->used > least ? g->used : least;
}

/* Finds the shortest run of one queue that is shorter than `best`. Returns its length and sets *start, or
 * returns `best`. The dead bytes of a run must be at least as many as its segments contain on average. */
static uint32_t shortest_run(const struct shard *s, unsigned queue, uint32_t best, uint32_t *start)
{
    const struct segment *g = s->log.segments;
    uint32_t left = s->log.queues[queue].oldest, length = 0;
    uint64_t dead = 0, used = 0;

    for (uint32_t right = left; right != 0 && g[right].state == SEGMENT_SEALED; right = g[right].newer) {
        dead += filled(s, &g[right]) - g[right].live;
        used += filled(s, &g[right]);
        length++;
        while (length > 1) {
            uint64_t dead_without = dead - (filled(s, &g[left]) - g[left].live);
            if (length <= best && dead_without * (length - 1) < used - filled(s, &g[left]))
                break;
            dead = dead_without;
            used -= filled(s, &g[left]);
            left = g[left].newer;
            length--;
        }
        if (length < best && dead * length >= used && dead > 0) {
            best = length;
            *start = left;
        }
    }
    return best;
}

/* Chooses the cheapest segments to compact. Returns false if all would need more copies than `longest`. */
static bool begin(struct shard *s, uint32_t longest)
{
    struct compaction *c = &s->compaction;
    uint32_t start = 0, best = longest + 1;

    for (unsigned queue = 0; queue < s->log.queues_len; queue++)
        best = shortest_run(s, queue, best, &start);
    if (start == 0)
        return false;
    if (best > RUN_DEAR)
        shard_give_slack(s);
    /* The last target of a run is usually not full, and the next run often begins behind it. */
    uint32_t older = s->log.segments[start].older;
    *c = (struct compaction){.source = start,
                             .target = older,
                             .target_generation = s->log.segments[older].generation,
                             .source_generation = s->log.segments[start].generation,
                             .left = best,
                             .run = best,
                             .looked_at = c->looked_at};
    return true;
}

static bool is_same(const struct shard *s, uint32_t segment, uint32_t generation)
{
    return segment != 0 && s->log.segments[segment].generation == generation &&
           s->log.segments[segment].state != SEGMENT_FREE;
}

void compact_forget(struct shard *s, uint32_t segment)
{
    struct compaction *c = &s->compaction;

    if (c->left == 0 || (segment != 0 && segment != c->source && segment != c->target))
        return;
    c->left = 0;
    if (is_same(s, c->target, c->target_generation) && s->log.segments[c->target].live == 0)
        segment_release(&s->log, c->target);
    c->target = 0;
}

/* Reserves room for the item in the current target of the run, or in a new target. */
static item_ref target_append(struct shard *s, const struct found *f)
{
    struct compaction *c = &s->compaction;
    item_ref ref = 0;

    if (is_same(s, c->target, c->target_generation) && shard_expiry_fits(s, f, c->target))
        ref = segment_append_to(&s->log, c->target, f->shape.size);
    if (ref != 0)
        return ref;
    uint32_t target = segment_insert_before(&s->log, c->source, s->now);
    if (target == 0)
        return 0;
    c->target = target;
    c->target_generation = s->log.segments[target].generation;
    return segment_append_to(&s->log, target, f->shape.size);
}

/* Continues with the next segment of the run. */
static void next_source(struct shard *s, uint32_t next)
{
    struct compaction *c = &s->compaction;

    c->left--;
    c->source = next;
    c->source_at = 0;
    if (c->left == 0 || next == 0 || s->log.segments[next].state != SEGMENT_SEALED) {
        c->left = c->left == 0 ? 1 : c->left; /* compact_forget() does nothing if this is 0 */
        compact_forget(s, 0);
        return;
    }
    c->source_generation = s->log.segments[next].generation;
}

/* Copies one batch of items. Returns the number of bytes that it has processed. */
static uint32_t work(struct shard *s)
{
    struct compaction *c = &s->compaction;
    struct {
        item_ref ref;
        uint64_t hash;
    } batch[BATCH];
    uint32_t n = 0, live = 0, from = c->source_at;

    if (!is_same(s, c->source, c->source_generation)) {
        compact_forget(s, 0); /* the segment was freed in the meantime, and maybe its neighbours, too */
        return 0;
    }
    segment_note_compaction(&s->log, c->source);
    const struct segment *g = &s->log.segments[c->source];
    uint32_t next = g->newer;
    while (n < BATCH && live < BATCH_BYTES && c->source_at < g->used) {
        item_ref ref = segment_ref(&s->log, c->source, c->source_at);
        struct item_shape shape;
        item_read(segment_item(&s->log, ref), &shape);
        c->source_at += shape.size;
        if (word0_flags(shape.word0) & ITEM_DEAD)
            continue;
        batch[n].ref = ref;
        batch[n].hash = shard_hash_of(s, ref);
        shard_prefetch_bucket(s, batch[n].hash);
        live += shape.size;
        n++;
    }
    uint32_t passed = c->source_at - from;
    for (uint32_t i = 0; i < n; i++) {
        struct found f = shard_at(s, index_find_ref(&s->index, batch[i].hash, batch[i].ref), batch[i].hash);
        CHECK(f.ref == batch[i].ref);
        if (item_has_expiry(&f.shape) && !is_before(s->now, shard_expires(s, &f)) &&
            !expiry_must_wait(s, f.hash)) {
            s->stats.expired++;
            shard_drop(s, &f, EVICT_INVALIDATED);
            shard_tell_of(s, &f, CHANGE_EXPIRED);
            continue;
        }
        item_ref to = target_append(s, &f);
        if (to == 0) {
            compact_forget(s, 0);
            return passed;
        }
        shard_relocate(s, &f, to);
    }
    if (!is_same(s, c->source, c->source_generation)) { /* its last item was moved, so the segment is free */
        s->stats.compacted++;
        next_source(s, next);
    } else {
        CHECK(c->source_at < g->used || g->live == 0);
    }
    return passed;
}

/* Returns true if the log has no more than its part, but the other shards of its pool have filled the pool.
 */
static bool is_only_for_pool(const struct shard *s)
{
    return s->log.pool->shards > 1 && segment_bytes_held(&s->log) <= s->allowed + s->log.segment_bytes;
}

void compact_step(struct shard *s, uint32_t appended)
{
    struct compaction *c = &s->compaction;

    if (__builtin_expect(c->left == 0, 1)) {
        if (s->log.in_use + LOW_WATER < s->log_target || s->log.in_use == c->looked_at)
            return;
        c->looked_at = s->log.in_use;
        if (!begin(s, is_only_for_pool(s) ? RUN_DEAR : RUN_MAX_EARLY)) {
            /* In a pool, this says that the unused ends of the segments need more than the reserve. */
            if (s->log.pool->shards > 1 && s->log.in_use >= s->log_target && !is_only_for_pool(s) &&
                s->weight <= s->capacity)
                shard_give_slack(s);
            return;
        }
    }
    for (uint64_t bytes = (uint64_t)appended * (c->run + 1); c->left != 0;) {
        uint32_t done = work(s);
        if (done >= bytes)
            return;
        bytes -= done;
    }
}

bool compact_slice(struct shard *s, uint32_t longest, uint32_t bytes)
{
    if (s->compaction.left == 0 && !begin(s, longest))
        return false;
    while (s->compaction.left != 0) {
        uint32_t done = work(s);
        if (done >= bytes)
            break;
        bytes -= done;
    }
    return true;
}

enum { MOVES_RUN_MAX = 64 /* compaction copies at most so many segments to free one */ };

void compact_note_move(struct shard *s, const struct found *f)
{
    s->moves_unpaid += (uint64_t)f->shape.size * MOVES_RUN_MAX;
}

/* Each item that moves leaves dead bytes, and these are all over the log. So the move waits for compaction
 * when the log has grown by a few megabytes. With less leeway, compaction would copy much more. It waits only
 * for its own part of that work, because writers may keep the log full. */
bool compact_before_moves(struct shard *s)
{
    enum { LEEWAY_BYTES = 4 << 20, COPIED = 64 * 1024 };
    uint32_t leeway =
        LEEWAY_BYTES / s->store->shards_len / s->log.segment_bytes + s->log_target / MOVES_RUN_MAX;

    if (s->moves_unpaid < COPIED || s->log.in_use <= s->log_target + leeway ||
        !compact_slice(s, MOVES_RUN_MAX, COPIED))
        return false;
    s->moves_unpaid -= COPIED;
    return true;
}

bool compact_one(struct shard *s, uint32_t longest)
{
    enum { TRIES = 3 };
    uint32_t before = s->log.in_use;

    for (unsigned i = 0; i < TRIES; i++) {
        if (s->compaction.left == 0 && !begin(s, longest))
            return false;
        while (s->compaction.left != 0)
            work(s);
        if (s->log.in_use < before)
            return true;
    }
    return false;
}
