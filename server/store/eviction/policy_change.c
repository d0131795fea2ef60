/* policy_change.c - hands the items of a shard from one eviction policy to the next, while the shard
 * continues to serve.
 *
 * A linked policy must learn about each single item. For a million items, this takes a third of a second.
 * So the ticks do it in small steps.
 * Rules:
 * (1) The new policy decides from the beginning. It knows the items that were stored since then, and
 *     those that were already handed over.
 * (2) The coldest items are handed over first, in the order in which the old policy would have evicted
 *     them. If the old policy has no order, or does not know all items, the order of the log is used.
 * (3) One bit per slot says whether the item was handed over. Until then, it still belongs to the old
 *     policy, or to none, and hits are reported to the old policy. An item that is overwritten is handed
 *     over at once. The same is true for an item that moves in the log, if the order of the log is used.
 * (4) If the new policy has no item to evict yet, some items are handed over immediately.
 * (5) No policy knows the kept items (keep.h). They count as handed over at the end.
 * (6) If the policy changes again in the meantime, neither of the first two policies knows all items. So
 *     the third one receives them in the order of the log. Finishing the first change at once would block
 *     all requests to the shard for a long time.
 *
 * Policies that are not linked identify items by queue and place. They receive all items at once
 * (`adopted`). */
#include "server/store/eviction/policy_change.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/pages.h"

enum { SLICE = 64 };

static void mark(struct shard *s, slot_id id)
{
    s->policy_change.handed[id / 64] |= UINT64_C(1) << (id % 64);
}

static void unmark(struct shard *s, slot_id id)
{
    s->policy_change.handed[id / 64] &= ~(UINT64_C(1) << (id % 64));
}

bool policy_change_prepare(struct shard *s, struct policy_change *change, bool log_order)
{
    *change = (struct policy_change){.left = s->index.items};
    if (change->left == 0)
        return true;
    if (log_order && (change->places = malloc(s->log.in_use * sizeof(change->places[0]))) == NULL)
        return false;
    change->handed_bytes = index_bitmap_bytes(&s->index);
    change->handed = pages_reserve(change->handed_bytes);
    if (change->handed == NULL)
        policy_change_abandon(change);
    return change->handed != NULL;
}

void policy_change_abandon(struct policy_change *change)
{
    if (change->from != NULL)
        evict_free(change->from_type, &change->from);
    pages_release(change->handed, change->handed_bytes);
    free(change->places);
    *change = (struct policy_change){0};
}

static void add_place(struct shard *s, uint32_t *segment)
{
    struct policy_change *change = &s->policy_change;
    const struct segment *g = &s->log.segments[*segment];

    change->places[change->places_len++] = (struct policy_change_place){*segment, g->generation};
    *segment = g->newer;
}

/* The parts of the shard take turns, so that each of them soon has items to evict. */
static void list_places(struct shard *s)
{
    uint32_t next[LOG_QUEUES], listed;

    for (unsigned queue = 0; queue < LOG_QUEUES; queue++)
        next[queue] = s->log.queues[queue].oldest;
    do {
        listed = s->policy_change.places_len;
        for (unsigned queue = 0; queue < s->log.queues_len; queue++)
            if (next[queue] != 0 && queue != QUEUE_KEPT)
                add_place(s, &next[queue]);
    } while (s->policy_change.places_len > listed);
    while (next[QUEUE_KEPT] != 0)
        add_place(s, &next[QUEUE_KEPT]);
}

void policy_change_begin(struct shard *s, const struct policy_change *prepared)
{
    s->policy_change = *prepared;
    if (prepared->places != NULL)
        list_places(s);
}

void policy_change_admitted(struct shard *s, slot_id id)
{
    if (s->policy_change.handed != NULL)
        mark(s, id);
}

void policy_change_moved(struct shard *s, slot_id from, slot_id to)
{
    bool was_handed = !policy_change_waits(s, from);

    unmark(s, from);
    if (was_handed)
        mark(s, to);
    else
        unmark(s, to);
}

/* Removes the item from the old policy. */
static void take_from_old(struct shard *s, const struct found *f, uint64_t weight)
{
    struct policy_change *change = &s->policy_change;
    unsigned queue = shard_queue_of(s, f->ref);

    CHECK(change->left > 0);
    change->left--;
    if (shard_has_parts(s) && !queue_is_aside(queue))
        shares_forget_item(s, queue, weight);
    if (change->from == NULL || shard_is_kept(s, f->ref))
        return;
    change->from_type->gone(change->from, f->place.id, f->hash, (uint32_t)weight, queue, EVICT_REMOVED);
    s->host.nodes[f->place.id] = 0;
}

static void hand_over(struct shard *s, const struct found *f)
{
    uint64_t weight = shard_weight_of(f);
    unsigned queue = shard_queue_of(s, f->ref);

    take_from_old(s, f, weight);
    mark(s, f->place.id);
    if (shard_tracks(s, f))
        s->type->admitted(s->policy, f->place.id, f->hash, (uint32_t)weight, queue);
}

void policy_change_drop(struct shard *s, const struct found *f)
{
    take_from_old(s, f, shard_weight_of(f));
}

void policy_change_touch(struct shard *s, slot_id id)
{
    const struct policy_change *change = &s->policy_change;

    if (change->from != NULL && change->from_type->touched != NULL)
        change->from_type->touched(change->from, id);
}

void policy_change_claim(struct shard *s, slot_id id)
{
    struct found f;

    if (!policy_change_waits(s, id))
        return;
    f = shard_at_slot(s, id);
    hand_over(s, &f);
}

/* Hands over the next `items` items in the order of the old policy. */
static void step_by_policy(struct shard *s, uint32_t items)
{
    struct policy_change *change = &s->policy_change;

    for (; items > 0 && change->left > 0; items--) {
        evict_id id = change->from_type->victim(change->from);
        if (id == EVICT_NOBODY) {
            CHECK(change->left <= s->keep.items);
            change->left = 0;
            return;
        }
        CHECK(policy_change_waits(s, id));
        struct found f = shard_at_slot(s, id);
        hand_over(s, &f);
    }
}

/* Returns true if this segment is done. If it was freed in the meantime, its items have moved, and so
 * they were already handed over. */
static bool is_over(const struct shard *s, const struct policy_change_place *place, uint32_t at)
{
    const struct segment *g = &s->log.segments[place->segment];

    return g->generation != place->generation || g->state == SEGMENT_FREE || at >= g->used;
}

/* Gives some more items to the new policy, in the order in which they are in the log. */
static void step_by_log(struct shard *s, uint32_t items)
{
    struct policy_change *change = &s->policy_change;

    while (items > 0 && change->left > 0) {
        CHECK(change->place < change->places_len);
        const struct policy_change_place *place = &change->places[change->place];
        if (is_over(s, place, change->at)) {
            change->place++;
            change->at = 0;
            continue;
        }
        item_ref ref = segment_ref(&s->log, place->segment, change->at);
        struct item_shape shape;
        item_read(segment_item(&s->log, ref), &shape);
        change->at += shape.size;
        items--;
        if (word0_flags(shape.word0) & ITEM_DEAD)
            continue;
        uint64_t hash = shard_hash_of(s, ref);
        struct found f = shard_at(s, index_find_ref(&s->index, hash, ref), hash);
        CHECK(f.ref == ref);
        if (policy_change_waits(s, f.place.id))
            hand_over(s, &f);
    }
}

bool policy_change_step(struct shard *s, uint32_t items)
{
    struct policy_change *change = &s->policy_change;

    if (change->handed == NULL)
        return false;
    if (change->from != NULL)
        step_by_policy(s, items);
    else
        step_by_log(s, items);
    if (change->left == 0)
        policy_change_abandon(change);
    return true;
}

evict_id policy_change_victim(struct shard *s)
{
    evict_id id = s->type->victim(s->policy);

    while (id == EVICT_NOBODY && policy_change_step(s, SLICE))
        id = s->type->victim(s->policy);
    return id;
}

uint64_t policy_change_bytes(const struct shard *s)
{
    const struct policy_change *change = &s->policy_change;
    uint64_t bytes = 0;

    if (change->handed == NULL)
        return 0;
    bytes = index_bytes(&s->index) / sizeof(struct bucket) * BUCKET_SLOTS / 8;
    bytes += change->places != NULL ? change->places_len * sizeof(change->places[0]) : 0;
    return bytes + (change->from != NULL ? evict_bytes(change->from_type, change->from) : 0);
}

struct count {
    const struct shard *s;
    uint64_t waiting;
};

static void count_waiting(void *arg, slot_id id)
{
    struct count *c = arg;

    c->waiting += policy_change_waits(c->s, id);
}

void policy_change_check(const struct shard *s)
{
    struct count c = {s, 0};

    if (s->policy_change.handed == NULL)
        return;
    index_each(&s->index, count_waiting, &c);
    CHECK(c.waiting == s->policy_change.left);
    if (s->policy_change.from != NULL)
        s->policy_change.from_type->check(s->policy_change.from);
}
