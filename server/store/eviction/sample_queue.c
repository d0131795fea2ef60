/* sample_queue.c - events do not pass through the rings of the workers, because a miss at one worker must
 * stay before its fill at another one. */
#include "server/store/eviction/sample_queue.h"

#include <ctype.h>
#include <stdlib.h>

#include "server/store/eviction/sampling.h"
#include "server/store/eviction/keep_all.h"

enum { CURVE_VALID_MS = 24 * 3600 * 1000 };

struct sample_queue {
    _Atomic uint64_t threshold; /* for shadow_draw(). 0: there is no reader */
    pthread_mutex_t lock;       /* for the fields below. It is taken after the lock of a shard */
    uint64_t reader;
    int64_t read_ms;
    uint8_t *events;
    size_t count, room;
    bool has_overflowed;
    double curve[STORE_CURVE_POINTS];
    int64_t curve_until_ms;
    uint64_t curve_memory;
};

struct sample_queue *sample_queue_new(void)
{
    struct sample_queue *q = calloc(1, sizeof *q);

    if (q != NULL)
        pthread_mutex_init(&q->lock, NULL);
    return q;
}

void sample_queue_free(struct sample_queue **queue)
{
    if (*queue == NULL)
        return;
    pthread_mutex_destroy(&(*queue)->lock);
    free((*queue)->events);
    free(*queue);
    *queue = NULL;
}

/* ---- the reader ---- */

bool sample_queue_is_on(const struct store *store)
{
    return atomic_load_explicit(&store->sampling->queue->threshold, memory_order_relaxed) != 0;
}

static uint8_t *take_events(struct sample_queue *q)
{
    uint8_t *events = q->events;

    q->events = NULL;
    q->count = q->room = 0;
    return events;
}

static bool set_threshold(struct sample_queue *q, uint64_t reader, uint64_t threshold)
{
    LOCKED(&q->lock);

    if (q->threshold != 0 && q->reader != reader)
        return false;
    free(take_events(q));
    q->has_overflowed = false;
    q->reader = reader;
    q->read_ms = clock_ticks_ms();
    q->threshold = threshold;
    return true;
}

bool sample_queue_start(struct store *store, uint64_t reader, unsigned halvings)
{
    if (!set_threshold(store->sampling->queue, reader, UINT64_C(1) << (32 - halvings)))
        return false;
    sampling_tell_shards(store);
    return true;
}

void sample_queue_stop(struct store *store, uint64_t reader)
{
    if (set_threshold(store->sampling->queue, reader, 0))
        sampling_tell_shards(store);
}

static bool has_timed_out(struct sample_queue *q, uint64_t *reader)
{
    LOCKED(&q->lock);

    *reader = q->reader;
    return clock_ticks_ms() - q->read_ms > SAMPLE_READER_TIMEOUT_MS;
}

void sample_queue_tick(struct store *store)
{
    uint64_t reader;

    if (sample_queue_is_on(store) && has_timed_out(store->sampling->queue, &reader))
        sample_queue_stop(store, reader);
}

enum sample_read sample_queue_read(struct store *store, uint64_t reader, uint8_t **events, size_t *len)
{
    struct sample_queue *q = store->sampling->queue;
    LOCKED(&q->lock);

    *events = NULL;
    if (q->threshold == 0 || q->reader != reader)
        return SAMPLE_READ_NOT_STARTED;
    if (q->has_overflowed)
        return SAMPLE_READ_OVERFLOW;
    q->read_ms = clock_ticks_ms();
    *len = q->count * SAMPLE_EVENT_BYTES;
    *events = take_events(q);
    return SAMPLE_READ_OK;
}

/* ---- events ---- */

static bool grow(struct sample_queue *q)
{
    size_t room = q->room > 0 ? 2 * q->room : 256;
    uint8_t *events = room <= SAMPLE_QUEUE_EVENTS_MAX ? realloc(q->events, room * SAMPLE_EVENT_BYTES) : NULL;

    if (events == NULL)
        return false;
    q->events = events;
    q->room = room;
    return true;
}

static void append(struct sample_queue *q, const struct sample_event *event)
{
    LOCKED(&q->lock);

    if (q->threshold == 0 || q->has_overflowed)
        return;
    q->has_overflowed = q->count == q->room && !grow(q);
    if (q->has_overflowed)
        free(take_events(q));
    else
        sample_event_write(q->events + q->count++ * SAMPLE_EVENT_BYTES, event);
}

/* The last part of a name, and any part with a digit, is probably an id. */
static uint8_t family_of(const struct key *key)
{
    size_t len = 0;

    for (size_t i = 0; i < key->len && !isdigit(key->data[i]); i++)
        len = isalpha(key->data[i]) ? len : i;
    return (uint8_t)XXH3_64bits(key->data, len);
}

/* Sets the weight, and returns false if the option keep names the item. A read must not wait for the lock, so
 * its weight may stay unknown. */
static bool weigh(struct shard *s, const struct key *key, bool has_lock, uint32_t *weight)
{
    struct found f;
    bool is_kept;

    if (!has_lock && pthread_mutex_trylock(&s->lock) != 0)
        return true;
    f = shard_find(s, key);
    is_kept = f.ref != 0 && shard_is_kept(s, f.ref) && !store_keeps_by_policy(s->store);
    *weight = f.ref != 0 ? (uint32_t)shard_weight_of(&f) : 0;
    if (!has_lock)
        pthread_mutex_unlock(&s->lock);
    return !is_kept;
}

void sample_queue_add(struct store_local *local, enum sample_op op, const struct key *key, instant expires,
                      instant now, bool has_lock)
{
    struct sample_queue *q = local->store->sampling->queue;
    uint32_t weight = 0;

    local->samples.last_queued = 0;
    if (shadow_draw(key->hash) >= atomic_load_explicit(&q->threshold, memory_order_relaxed))
        return;
    if (op != SAMPLE_MISSED && op != SAMPLE_DROPPED &&
        !weigh(shard_of(local->store, key->hash), key, has_lock, &weight))
        return;
    local->samples.last_queued = key->hash;
    append(q, &(struct sample_event){.op = op,
                                     .db = key->db,
                                     .family = family_of(key),
                                     .hash = key->hash,
                                     .time_ms = now.ms,
                                     .expires_ms = expires.ms,
                                     .weight = weight});
}

void sample_queue_field(struct store_local *local, struct slice field, bool is_found, uint32_t fields,
                        instant now)
{
    uint64_t hash = local->samples.last_queued;

    if (hash != 0)
        append(local->store->sampling->queue,
               &(struct sample_event){
                   .op = is_found ? SAMPLE_FIELD_HIT : SAMPLE_FIELD_MISSED,
                   .hash = hash,
                   .time_ms = now.ms,
                   .field = (uint32_t)XXH3_64bits_withSeed(field.data, field.len, local->store->seed),
                   .fields = fields});
}

void sample_queue_flushed(struct store *store, unsigned db)
{
    append(store->sampling->queue,
           &(struct sample_event){.op = db == STORE_ALL_DATABASES ? SAMPLE_FLUSHED_ALL : SAMPLE_FLUSHED_DB,
                                  .db = (uint8_t)db});
}

/* ---- the result ---- */

void sample_queue_set_curve(struct store *store, const double hit_ratios[STORE_CURVE_POINTS])
{
    struct sample_queue *q = store->sampling->queue;
    LOCKED(&q->lock);

    memcpy(q->curve, hit_ratios, sizeof q->curve);
    q->curve_until_ms = clock_ticks_ms() + CURVE_VALID_MS;
    q->curve_memory = store->memory_max;
}

bool sample_queue_curve(struct store *store, double hit_ratios[STORE_CURVE_POINTS])
{
    struct sample_queue *q = store->sampling->queue;
    LOCKED(&q->lock);

    memcpy(hit_ratios, q->curve, sizeof q->curve);
    return clock_ticks_ms() < q->curve_until_ms && q->curve_memory == store->memory_max;
}
