/* expiry.c - frees the memory of expired items.
 *
 * Readers never see an expired item, so this is only about memory. Each segment knows when its first item
 * expires. When this time has come, the shard walks through the items of the segment in the order of
 * their addresses. This takes a few ns for each item. It removes the expired ones.
 * If a walk has freed only a few items, the segment waits longer before the next one: 250 ms at first,
 * then twice as long each time, up to 8 s. So items that expire together are removed at once. But a
 * segment with a thousand different expiries is not walked a thousand times. During each pause, less than
 * 1/32 of the segment's items have expired and still use memory. But before a write is refused for lack of
 * memory, the shard sweeps such segments at once.
 *
 * A hash may have fields that expire before the hash itself. The walk notes the keys of such hashes. Then
 * the worker whose tick it is removes these fields. */
#include <stdlib.h>

#include "server/base/gate.h"
#include "server/collection/collection.h"
#include "server/store/dropped.h"
#include "server/store/prompt_expiry.h"

enum { GAP_MIN_MS = 250, GAP_MAX_MS = 8000, WORTH_FRACTION = 32, BATCH = 32 };

/* Finds a segment with expired items and starts to walk through it. Returns false if there is none. */
static bool find_due(struct shard *s)
{
    struct expiry_walk *w = &s->walk;

    for (uint32_t n = 1; n < s->log.fresh; n++) {
        w->cursor = w->cursor + 1 < s->log.fresh ? w->cursor + 1 : 1;
        struct segment *g = &s->log.segments[w->cursor];
        if (g->state == SEGMENT_FREE || g->visit_ms > s->now.ms)
            continue;
        w->segment = w->cursor;
        w->generation = g->generation;
        w->at = w->seen = w->freed = 0;
        w->next_ms = INT64_MAX;
        g->visit_ms = INT64_MAX; /* if items are appended during the walk, this becomes lower again */
        return true;
    }
    return false;
}

/* Sets when to visit this segment again. If few items had expired, the pause becomes longer. */
static void finish(struct shard *s)
{
    struct expiry_walk *w = &s->walk;
    struct segment *g = &s->log.segments[w->segment];
    int64_t visit = w->next_ms;

    g->due_ms = visit < g->visit_ms ? visit : g->visit_ms;
    if (visit != INT64_MAX) {
        uint32_t gap = GAP_MIN_MS;
        if ((uint64_t)w->freed * WORTH_FRACTION < w->seen)
            gap = g->visit_gap_ms * 2u < GAP_MAX_MS ? g->visit_gap_ms * 2u : GAP_MAX_MS;
        gap = gap < GAP_MIN_MS ? GAP_MIN_MS : gap;
        gap = s->expires_promptly && gap > PROMPT_EXPIRY_MS ? PROMPT_EXPIRY_MS : gap;
        g->visit_gap_ms = (uint16_t)gap;
        if (visit < s->now.ms + gap)
            visit = s->now.ms + gap;
    }
    if (visit < g->visit_ms)
        g->visit_ms = visit;
    w->segment = 0;
}

/* Notes the key of a hash with expired fields. Returns false if there are enough keys, or if there is not
 * enough memory. */
static bool note_overdue(struct shard *s, const struct found *f)
{
    struct overdue_names *o = &s->overdue;
    struct overdue *name;

    if (o->count == OVERDUE_MAX || (name = malloc(sizeof *name + f->shape.key_len)) == NULL)
        return false;
    name->db = item_db(&f->shape);
    name->len = f->shape.key_len;
    memcpy(name->name, f->item + f->shape.key_at, name->len);
    o->names[o->count++] = name;
    return true;
}

static void look_inside(struct shard *s, const struct found *f)
{
    double due = shard_next_due(f);

    if (due <= (double)s->now.ms && note_overdue(s, f))
        return; /* the fields that are left will determine the next visit */
    if (instant_of_moment(due).ms < s->walk.next_ms)
        s->walk.next_ms = instant_of_moment(due).ms;
}

static void remove_expired(struct shard *s, item_ref ref, uint64_t hash)
{
    struct found f = shard_at(s, index_find_ref(&s->index, hash, ref), hash);
    bool hidden = shard_hides(s) && dropped_has(s, f.place.id, f.item, &f.shape);

    shard_drop(s, &f, EVICT_INVALIDATED);
    if (hidden)
        return;
    s->stats.expired++;
    shard_tell_of(s, &f, CHANGE_EXPIRED);
}

bool expiry_must_wait(const struct shard *s, uint64_t hash)
{
    return s->gate != NULL && gate_isolates(s->gate, hash);
}

bool expiry_step(struct shard *s, uint32_t items)
{
    struct expiry_walk *w = &s->walk;
    struct {
        item_ref ref;
        uint64_t hash;
    } batch[BATCH];
    uint32_t n = 0;

    if (w->segment == 0 && !find_due(s))
        return false;
    const struct segment *g = &s->log.segments[w->segment];
    while (items > 0 && g->generation == w->generation && w->at < g->used) {
        for (n = 0; n < BATCH && w->at < g->used && items > 0; items--) {
            struct found f = {.ref = segment_ref(&s->log, w->segment, w->at)};
            f.item = segment_item(&s->log, f.ref);
            item_read(f.item, &f.shape);
            w->at += f.shape.size;
            if (word0_flags(f.shape.word0) & ITEM_DEAD)
                continue;
            if (__builtin_expect(state_is_collection((uint8_t)f.shape.meta), 0))
                look_inside(s, &f);
            if (!item_has_expiry(&f.shape))
                continue;
            w->seen++;
            instant expires = shard_expires(s, &f);
            if (is_before(s->now, expires)) {
                if (expires.ms < w->next_ms)
                    w->next_ms = expires.ms;
                continue;
            }
            batch[n].ref = f.ref;
            batch[n].hash = shard_hash_of(s, f.ref);
            shard_prefetch_bucket(s, batch[n].hash);
            n++;
        }
        for (uint32_t i = 0; i < n; i++)
            index_prefetch_chain(&s->index, batch[i].hash);
        for (uint32_t i = 0; i < n; i++) {
            if (expiry_must_wait(s, batch[i].hash))
                w->next_ms = s->now.ms;
            else
                remove_expired(s, batch[i].ref, batch[i].hash);
        }
        w->freed += n;
    }
    if (g->generation != w->generation)
        w->segment = 0; /* its last item was removed, so the segment is free */
    else if (w->at >= g->used)
        finish(s);
    return true;
}

/* ---- sweeping ---- */

/* Removes all expired items of a segment. It leaves the fields of hashes to the walk, because only one worker
 * may note their keys. */
static void sweep_segment(struct shard *s, uint32_t number)
{
    struct segment *g = &s->log.segments[number];
    uint32_t generation = g->generation;

    g->due_ms = INT64_MAX;
    for (uint32_t at = 0; g->generation == generation && at < g->used;) {
        struct found f = {.ref = segment_ref(&s->log, number, at)};

        f.item = segment_item(&s->log, f.ref);
        item_read(f.item, &f.shape);
        at += f.shape.size;
        if ((word0_flags(f.shape.word0) & ITEM_DEAD) || !item_has_expiry(&f.shape))
            continue;
        instant expires = shard_expires(s, &f);
        if (!is_before(s->now, expires))
            remove_expired(s, f.ref, shard_hash_of(s, f.ref));
        else if (expires.ms < g->due_ms)
            g->due_ms = expires.ms;
    }
}

bool expiry_sweep(struct shard *s, bool only_kept)
{
    int64_t first = INT64_MAX;

    if (s->log.due_ms > s->now.ms)
        return false;
    for (uint32_t n = 1; n < s->log.fresh; n++) {
        const struct segment *g = &s->log.segments[n];

        if (g->state == SEGMENT_FREE)
            continue;
        if (g->due_ms <= s->now.ms && (!only_kept || g->queue == QUEUE_KEPT)) {
            sweep_segment(s, n);
            return true;
        }
        first = g->due_ms < first ? g->due_ms : first;
    }
    s->log.due_ms = first;
    return false;
}
