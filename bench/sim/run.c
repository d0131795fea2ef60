/* run.c - simulates all combinations of policy and cache size (cells) on several threads. The slowest ones
 * start first.
 *
 * If the trace has no operations and no costs, and the cell needs neither the future nor a sample, the cell
 * is a single call of replay_many(). Otherwise, each request is handled separately:
 * 1. If a read finds an expired key, the key is deleted, and the read is a miss that counts as "expired".
 *    After each miss, the key is stored, like a typical client of a cache does.
 * 2. A write stores the key and does not count as a read. A delete removes the key.
 * 3. Expired keys are deleted when their second or tick is over, like in a server, so they do not take memory
 *    from other keys. The lists of keys for each second form a wheel.
 *
 * A sample with the fraction R of the keys is simulated with a cache of R times the size (SHARDS:
 * Waldspurger, Park, Garthwaite, Ahmad: "Efficient MRC construction with SHARDS", FAST 2015). The number of
 * its reads is rarely R times all reads, mostly because a few popular keys are in the sample or not. Reads of
 * popular keys are hits, so the difference is counted as hits (SHARDS-adj in the paper). The error is
 * calculated like for a total that is estimated from a sample of clusters, where a cluster is all misses of
 * one key: sqrt((1 - R) sum misses_k^2) / (R reads). This does not include the error because a small cache
 * behaves slightly differently from a large one. So the sample should be large enough that some hundred
 * objects fit into the cache. Missed bytes and the origin's work are corrected in the same way. */
#include "bench/sim/belady.h"
#include "bench/sim/node_memory.h"
#include "bench/sim/optimum.h"
#include "bench/sim/replay.h"
#include "bench/sim/run.h"

#include <math.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { WHEEL = 4096 };

struct run {
    const struct sim_trace *trace;
    struct cell **order;
    unsigned count;
    struct sim_run_options options;
    double packed[SIM_PACKED_PLAIN + 1]; /* by the value in the trace */
    atomic_uint next;
    atomic_ullong requests; /* finished requests of all cells */
};

static double now(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec * 1e-9;
}

/* ---- expired keys ---- */

struct wheel {
    uint32_t head[WHEEL]; /* the first key that expires in each second; 0 if there is none */
    uint32_t *later, *sooner;
    int64_t swept; /* all keys that expire up to this second are deleted */
    bool started;
};

static void wheel_remove(struct wheel *w, struct replay *r, uint32_t key)
{
    int64_t expires = replay_expiry(r, key);

    if (expires == 0)
        return;
    if (w->sooner[key] != 0)
        w->later[w->sooner[key]] = w->later[key];
    else
        w->head[expires % WHEEL] = w->later[key];
    if (w->later[key] != 0)
        w->sooner[w->later[key]] = w->sooner[key];
    replay_set_expiry(r, key, 0);
}

static void wheel_add(struct wheel *w, struct replay *r, uint32_t key, int64_t expires)
{
    uint32_t *head = &w->head[expires % WHEEL];

    w->sooner[key] = 0;
    w->later[key] = *head;
    if (*head != 0)
        w->sooner[*head] = key;
    *head = key;
    replay_set_expiry(r, key, expires);
}

/* Deletes the keys that expired before `time`. They stay marked in `gone`, so that their next read counts as
 * expired. */
static void wheel_sweep(struct wheel *w, struct replay *r, int64_t time, uint8_t *gone)
{
    int64_t from = w->swept + 1;

    if (!w->started || time < w->swept) {
        w->started = true;
        w->swept = time;
        return;
    }
    if (time - from >= WHEEL)
        from = time - WHEEL + 1;
    for (int64_t second = from; second <= time; second++)
        for (uint32_t key = w->head[second % WHEEL], later; key != 0; key = later) {
            later = w->later[key];
            if (replay_expiry(r, key) > time)
                continue;
            wheel_remove(w, r, key);
            if (replay_drop(r, key))
                gone[key] = 1;
        }
    w->swept = time;
}

/* ---- a cell ---- */

struct pass {
    struct run *run;
    struct cell *cell;
    struct replay *replay;
    struct optimum *optimum;   /* used instead of `replay` */
    struct wheel *wheel;       /* NULL if there are no times to live */
    uint8_t *gone;             /* by key: the key was deleted because it had expired */
    float (*missed)[MEASURES]; /* by key; only for a sample */
    unsigned overhead;         /* of an item in a node */
    bool simple;               /* no operations and no sample: many requests in one call */
    bool optimal;              /* the policy is belady and every weight is 1 */
};

/* Returns true if the weights are packed sizes. Otherwise, the capacity grows instead. */
static bool packs_each(const struct sim_run_options *o)
{
    return o->of_maxmemory || (o->by_bytes && o->packed_power > 0);
}

static double packed_bytes(const struct pass *p, uint64_t i)
{
    const struct sim_trace *t = p->run->trace;
    const struct sim_run_options *o = &p->run->options;
    double size = t->sizes != NULL ? t->sizes[i] : SIZE_UNKNOWN_BYTES;

    return size * (o->packed_power > 0 ? p->run->packed[t->packed[i]] : o->packed);
}

static uint32_t weight_of(const struct pass *p, uint64_t i)
{
    const struct sim_trace *t = p->run->trace;
    const struct sim_run_options *o = &p->run->options;

    if (!packs_each(o))
        return o->by_bytes && t->sizes != NULL ? t->sizes[i] : 1;
    return (uint32_t)fmin(fmax(packed_bytes(p, i) + (o->of_maxmemory ? p->overhead : 0) + .5, 1), UINT32_MAX);
}

static void set_ttl(struct pass *p, uint64_t i, uint32_t key)
{
    const struct sim_trace *t = p->run->trace;

    if (p->wheel == NULL)
        return;
    p->gone[key] = 0;
    wheel_remove(p->wheel, p->replay, key);
    if (t->ttls[i] > 0 && replay_holds(p->replay, key))
        wheel_add(p->wheel, p->replay, key, t->times[i] + t->ttls[i]);
}

static void count_miss(struct pass *p, uint64_t i, uint32_t key)
{
    const struct sim_trace *t = p->run->trace;
    uint32_t size = t->sizes != NULL ? t->sizes[i] : 1, cost = t->costs != NULL ? t->costs[i] : 0;

    p->cell->misses++;
    p->cell->miss_bytes += size;
    p->cell->miss_cost += cost;
    p->cell->expired += p->gone != NULL && p->gone[key];
    if (p->missed == NULL)
        return;
    p->missed[key][MISSES] += 1;
    p->missed[key][MISSED_BYTES] += (float)size;
    p->missed[key][ORIGIN_WORK] += (float)cost;
}

static void drop(struct pass *p, uint32_t key)
{
    if (p->wheel != NULL) {
        wheel_remove(p->wheel, p->replay, key);
        p->gone[key] = 0;
    }
    replay_drop(p->replay, key);
}

/* Returns true if the key gets the TTL of this request. */
static bool apply(struct pass *p, uint64_t i, uint32_t key, enum sim_op op)
{
    bool is_there = replay_holds(p->replay, key);

    if (sim_is_read(op) && !is_there)
        count_miss(p, i, key);
    switch (op) {
    case SIM_READ: return !replay_get(p->replay, key, weight_of(p, i));
    case SIM_LOOK: return is_there && !replay_get(p->replay, key, weight_of(p, i));
    case SIM_FILL: return !is_there && !replay_get(p->replay, key, weight_of(p, i));
    case SIM_REWRITE: return is_there || !replay_get(p->replay, key, weight_of(p, i));
    case SIM_WRITE: replay_put(p->replay, key, weight_of(p, i)); return true;
    case SIM_CHANGE: return !replay_put(p->replay, key, weight_of(p, i));
    case SIM_REPLACE: return is_there && replay_put(p->replay, key, weight_of(p, i));
    case SIM_EXPIRE: return is_there;
    case SIM_DELETE: drop(p, key); break;
    case SIM_NOTHING: break;
    }
    return false;
}

static void one_request(struct pass *p, uint64_t i)
{
    const struct sim_trace *t = p->run->trace;
    uint32_t key = t->keys[i];

    if (i + REPLAY_AHEAD < t->requests)
        replay_expect(p->replay, t->keys + i);
    if (p->wheel != NULL && (!p->wheel->started || t->times[i] != p->wheel->swept))
        wheel_sweep(p->wheel, p->replay, t->times[i], p->gone);
    if (p->wheel != NULL)
        replay_set_time(p->replay, t->times[i]);
    if (t->costs != NULL)
        replay_set_cost(p->replay, key, t->costs[i]);
    if (t->next != NULL) {
        replay_know(p->replay, key, t->next[i]);
        replay_know(p->replay, BELADY_NOW, (uint32_t)i);
    }
    if (apply(p, i, key, t->ops != NULL ? t->ops[i] : SIM_READ))
        set_ttl(p, i, key);
}

/* An evicted key must be removed from the wheel. */
static void forget_expiry(void *arg, uint32_t key)
{
    struct pass *p = arg;

    wheel_remove(p->wheel, p->replay, key);
}

static bool pass_init(struct pass *p)
{
    const struct sim_trace *t = p->run->trace;
    size_t keys = (size_t)t->unique + 1;
    const struct sim_run_options *o = &p->run->options;
    double size = (double)p->cell->capacity;
    uint64_t capacity = (uint64_t)((o->of_maxmemory ? node_room(t, p->cell->type, size)
                                    : packs_each(o) ? size
                                                    : size / o->packed) *
                                       t->sample +
                                   .5);
    unsigned with = (o->by_bytes ? REPLAY_WEIGHTS : 0) | (t->next != NULL ? REPLAY_FUTURE : 0) |
                    (t->ttls != NULL ? REPLAY_EXPIRY : 0) | (t->costs != NULL ? REPLAY_COSTS : 0);

    if (p->optimal)
        return (p->optimum = optimum_new(t->requests, capacity)) != NULL;
    p->replay = replay_new(p->cell->type, capacity > 0 ? capacity : 1, t->unique, 1, with);
    if (p->replay == NULL)
        return false;
    if (t->ttls != NULL) {
        p->wheel = calloc(1, sizeof(*p->wheel));
        p->gone = calloc(keys, 1);
        if (p->wheel == NULL || p->gone == NULL)
            return false;
        p->wheel->later = calloc(keys, sizeof(uint32_t));
        p->wheel->sooner = calloc(keys, sizeof(uint32_t));
        if (p->wheel->later == NULL || p->wheel->sooner == NULL)
            return false;
        replay_watch(p->replay, forget_expiry, p);
    }
    return t->sample >= 1 || (p->missed = calloc(keys, sizeof(p->missed[0]))) != NULL;
}

static void pass_free(struct pass *p)
{
    replay_free(&p->replay);
    optimum_free(&p->optimum);
    if (p->wheel != NULL) {
        free(p->wheel->later);
        free(p->wheel->sooner);
    }
    free(p->wheel);
    free(p->gone);
    free(p->missed);
}

/* Sets a ratio and its error. `counted` is the sum of the reads after the warm-up, `sampled` that of all
 * reads in the sample, and `all` that of all keys. */
static void conclude_measure(struct pass *p, enum measure m, uint64_t missed, uint64_t counted,
                             uint64_t sampled, double all)
{
    const struct sim_trace *t = p->run->trace;
    double expected = sampled > 0 ? all * t->sample * ((double)counted / (double)sampled) : 0, squares = 0;

    expected = expected < (double)missed ? (double)counted : expected;
    if (expected == 0)
        return;
    for (uint32_t key = 1; p->missed != NULL && key <= t->unique; key++)
        squares += (double)p->missed[key][m] * p->missed[key][m];
    p->cell->ratio[m] = (double)missed / expected;
    p->cell->error[m] = 1.96 * sqrt((1 - t->sample) * squares) / expected;
}

static uint64_t evicted(const struct pass *p)
{
    return p->optimal ? optimum_evicted(p->optimum) : replay_evicted(p->replay);
}

/* Returns the chance that the cache still has a key that was not used for half of the trace. */
static double retention(const struct pass *p)
{
    const struct sim_trace *t = p->run->trace;
    uint64_t idle = 0, kept = 0;

    for (uint32_t key = 1; !p->optimal && key <= t->unique; key++) {
        idle += t->idle_reads[key];
        kept += replay_holds(p->replay, key) ? t->idle_reads[key] : 0;
    }
    return idle > 0 ? (double)kept / (double)idle : evicted(p) == 0;
}

/* The first read of a key always misses here, but a real cache may have the key from before the trace. While
 * the simulated cache is filling, this is possible for each key. Later, it is at most as likely as that the
 * cache keeps any idle key for so long. Returns these possible hits as a share of the reads from step `from`
 * on. */
static double uncertainty(const struct sim_trace *t, unsigned from, unsigned full, double retention)
{
    const struct sim_step *first = &t->steps[from], *last = &t->steps[SIM_STEPS];
    const struct sim_step *filled = &t->steps[full < SIM_STEPS / 2 ? full : SIM_STEPS / 2];
    double reads = (double)(last->reads - first->reads);

    if (reads == 0)
        return 0;
    filled = filled > first ? filled : first;
    reads *= (double)t->reads_all * t->sample / (double)t->reads;
    return ((double)(filled->first_reads - first->first_reads) +
            retention * (double)(last->first_reads - filled->first_reads)) /
           reads;
}

/* The reads were counted from step `from` on, and the cache was full from step `full` on. */
static void conclude(struct pass *p, unsigned from, unsigned full)
{
    const struct sim_trace *t = p->run->trace;
    const struct sim_step *before = &t->steps[from], *all = &t->steps[SIM_STEPS];
    struct cell *c = p->cell;
    double kept = retention(p);

    c->reads = all->reads - before->reads;
    c->read_bytes = all->read_bytes - before->read_bytes;
    c->evicted = evicted(p);
    if (t->sizes == NULL)
        c->miss_bytes = c->misses;
    conclude_measure(p, MISSES, c->misses, c->reads, all->reads, (double)t->reads_all);
    conclude_measure(p, MISSED_BYTES, c->miss_bytes, c->read_bytes, all->read_bytes, t->read_bytes_all);
    conclude_measure(p, ORIGIN_WORK, c->miss_cost, all->read_cost - before->read_cost, all->read_cost,
                     t->read_cost_all);
    c->uncertainty = fmin(uncertainty(t, from, full, kept), c->ratio[MISSES]);
    c->late_uncertainty = uncertainty(t, from > SIM_STEPS / 2 ? from : SIM_STEPS / 2, full, kept);
    for (uint32_t key = 1; !p->optimal && key <= t->unique; key++)
        c->items += replay_holds(p->replay, key);
}

/* The last request of each key has its size. */
static void measure_packing(struct pass *p)
{
    const struct sim_trace *t = p->run->trace;
    uint8_t *seen = calloc((size_t)t->unique + 1, 1);
    double plain = 0, packed = 0;

    for (uint64_t i = t->requests; seen != NULL && i-- > 0; seen[t->keys[i]] = true)
        if (!seen[t->keys[i]] && replay_holds(p->replay, t->keys[i])) {
            plain += t->sizes[i];
            packed += packed_bytes(p, i);
        }
    p->cell->packed = plain > 0 ? packed / plain : 0;
    free(seen);
}

static void end_warm_up(struct pass *p)
{
    p->cell->misses = p->cell->miss_bytes = p->cell->miss_cost = p->cell->expired = 0;
    if (p->missed != NULL)
        memset(p->missed, 0, ((size_t)p->run->trace->unique + 1) * sizeof(p->missed[0]));
}

static uint64_t many_requests(struct pass *p, uint64_t i, uint64_t n)
{
    const struct sim_trace *t = p->run->trace;
    const uint32_t *sizes = t->sizes != NULL ? t->sizes + i : NULL;

    if (p->optimal)
        return optimum_many(p->optimum, t->next + i, sizes, n, &p->cell->miss_bytes);
    return replay_many(p->replay, t->keys + i, sizes, n, &p->cell->miss_bytes);
}

static void run_step(struct pass *p, unsigned step)
{
    uint64_t begin = sim_step_begin(p->run->trace, step), end = sim_step_begin(p->run->trace, step + 1);

    if (p->simple || p->optimal)
        p->cell->misses += many_requests(p, begin, end - begin);
    else
        for (uint64_t i = begin; i < end; i++)
            one_request(p, i);
    atomic_fetch_add_explicit(&p->run->requests, end - begin, memory_order_relaxed);
}

static void run_cell(struct run *run, struct cell *cell)
{
    const struct sim_trace *t = run->trace;
    bool knows = cell->type == &sim_belady || cell->type == &sim_beladysize,
         by_one = t->ops != NULL || t->ttls != NULL || t->costs != NULL || t->sample < 1 ||
                  run->options.of_maxmemory;
    struct pass p = {.run = run,
                     .cell = cell,
                     .overhead = node_item_overhead(t, cell->type),
                     .simple = !by_one && !knows,
                     .optimal = !by_one && !run->options.by_bytes && cell->type == &sim_belady};
    unsigned from = (unsigned)lround(run->options.warm_up * SIM_STEPS), full = 0;
    double start;

    if (!pass_init(&p)) {
        pass_free(&p);
        return;
    }
    start = now(CLOCK_THREAD_CPUTIME_ID);
    for (unsigned step = (unsigned)(run->options.skip * SIM_STEPS); step < SIM_STEPS; step++) {
        if (step == from && step > 0)
            end_warm_up(&p);
        full += evicted(&p) == 0;
        run_step(&p, step);
    }
    cell->seconds = now(CLOCK_THREAD_CPUTIME_ID) - start;
    conclude(&p, from, full);
    if (run->options.packed_power > 0 && run->count == 1)
        measure_packing(&p);
    if (!knows)
        cell->metadata_bytes = replay_metadata_bytes(p.replay, cell->items);
    cell->done = true;
    pass_free(&p);
}

static void *work(void *arg)
{
    struct run *run = arg;
    unsigned i;

    while ((i = atomic_fetch_add(&run->next, 1)) < run->count)
        run_cell(run, run->order[i]);
    return NULL;
}

static void watch(struct run *run, double start, bool *over, pthread_mutex_t *lock, pthread_cond_t *wake)
{
    double total = (double)run->trace->requests * run->count;
    struct timespec until;

    pthread_mutex_lock(lock);
    while (!*over) {
        double done = (double)atomic_load(&run->requests) / total, took = now(CLOCK_MONOTONIC) - start;

        if (done > 0)
            fprintf(stderr, "\rsimulating: %3.0f %%, %.0f M requests/s, %.0f s left \033[K", done * 100,
                    done * total / took / 1e6, took * (1 - done) / done);
        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_nsec += 500000000;
        until.tv_sec += until.tv_nsec / 1000000000;
        until.tv_nsec %= 1000000000;
        pthread_cond_timedwait(wake, lock, &until);
    }
    pthread_mutex_unlock(lock);
    fprintf(stderr, "\r\033[K");
}

struct teller {
    struct run *run;
    double start;
    bool over;
    pthread_mutex_t lock;
    pthread_cond_t wake;
};

static void *tell(void *arg)
{
    struct teller *t = arg;

    watch(t->run, t->start, &t->over, &t->lock, &t->wake);
    return NULL;
}

/* Policies with ghost lists and sketches take longest, and so do large caches. */
static int dearest_first(const void *a, const void *b)
{
    const struct cell *x = *(struct cell *const *)a, *y = *(struct cell *const *)b;
    bool fx = x->type == &sim_belady || x->type == &sim_beladysize;
    bool fy = y->type == &sim_belady || y->type == &sim_beladysize;

    if (fx != fy)
        return (int)fy - (int)fx;
    return (x->capacity < y->capacity) - (x->capacity > y->capacity);
}

void sim_run(const struct sim_trace *trace, struct cell *cells, unsigned count,
             const struct sim_run_options *options)
{
    struct run run = {.trace = trace, .count = count, .options = *options};
    unsigned threads = options->threads > 0 ? options->threads : 1;
    struct teller teller = {.run = &run, .start = now(CLOCK_MONOTONIC)};
    pthread_t *ids = calloc(threads, sizeof(ids[0])), teller_id;
    bool tells = !options->quiet && isatty(STDERR_FILENO);
    unsigned started = 0;

    run.order = calloc(count, sizeof(run.order[0]));
    if (ids == NULL || run.order == NULL) {
        free(ids);
        free(run.order);
        return; /* no cell is marked as done, and the caller notices this */
    }
    for (unsigned i = 0; i <= SIM_PACKED_PLAIN; i++)
        run.packed[i] = pow(i / (double)SIM_PACKED_PLAIN, options->packed_power);
    for (unsigned i = 0; i < count; i++)
        run.order[i] = &cells[i];
    qsort(run.order, count, sizeof(run.order[0]), dearest_first);
    pthread_mutex_init(&teller.lock, NULL);
    pthread_cond_init(&teller.wake, NULL);
    tells = tells && pthread_create(&teller_id, NULL, tell, &teller) == 0;
    while (started + 1 < threads && pthread_create(&ids[started], NULL, work, &run) == 0)
        started++;
    work(&run);
    for (unsigned i = 0; i < started; i++)
        pthread_join(ids[i], NULL);
    if (tells) {
        pthread_mutex_lock(&teller.lock);
        teller.over = true;
        pthread_cond_signal(&teller.wake);
        pthread_mutex_unlock(&teller.lock);
        pthread_join(teller_id, NULL);
    }
    free(ids);
    free(run.order);
}

/* Without evictions, only the first reads are uncertain. Once LRU is full, its history does not matter. */
static bool depends_on_history(const struct cell *c)
{
    return c->evicted > 0 && strcmp(c->type->name, "lru") != 0;
}

/* Each doubling of the history removes about half of the excess misses. So what the last doubling has saved
 * is about what all further ones would save together. */
void sim_check_history(const struct sim_trace *trace, struct cell *const *cells, unsigned count,
                       const struct sim_run_options *options)
{
    struct cell *again = options->warm_up > 0 ? calloc(count, sizeof(again[0])) : NULL;
    struct sim_run_options shorter = *options;
    unsigned n = 0;

    if (again == NULL)
        return;
    shorter.skip = fmin((1 + options->warm_up) / 4, options->warm_up * .75);
    for (unsigned i = 0; i < count; i++)
        if (depends_on_history(cells[i]))
            again[n++] = (struct cell){.type = cells[i]->type, .capacity = cells[i]->capacity};
    sim_run(trace, again, n, &shorter);
    for (unsigned i = count; i-- > 0;) {
        struct cell *c = cells[i];
        double saved;

        if (!depends_on_history(c) || !again[--n].done)
            continue;
        saved = fmin(again[n].ratio[MISSES] - c->ratio[MISSES], c->ratio[MISSES]);
        c->uncertainty = fmax(c->uncertainty, saved);
        c->late_uncertainty = fmax(c->late_uncertainty, saved);
    }
    free(again);
}
