#include "server/collection/hashed.h"

#include <math.h>
#include <stdlib.h>
#include <xxhash.h>

#include "server/base/check.h"
#include "server/base/process/spent_pages.h"
#include "server/base/racy.h"
#include "server/base/hash/splitmix.h"
#include "server/collection/entry.h"
#include "server/collection/order.h"

enum {
    LINK = HEAP_OVERHEAD, /* offset in a piece: the next entry of the same bucket */
    /* offset in a piece: the bytes behind the link, or the first bucket of a segment */
    BODY = HEAP_OVERHEAD + 4,
    IS_SEGMENT = 1, /* stands in place of a link. A link is a multiple of 4, so the two differ */
    /* added to a link: the entry has the links of order.h, and a time of expiry before its value */
    HAS_MOMENT = 2,
    MOMENT = 8,
    SIZE_MAX_OF_IMAGE =
        1 << 30 /* offsets and the store allow more, but changing a larger image would take too long */
};

static struct hashed *head_of(uint8_t *image)
{
    return (struct hashed *)(void *)image;
}
static const struct hashed *look_at(const uint8_t *image)
{
    return (const struct hashed *)(const void *)image;
}
static uint32_t *word(uint8_t *image, uint32_t at)
{
    return (uint32_t *)(void *)(image + at);
}
/* The bytes may be untrusted and unaligned. */
static uint32_t look(const uint8_t *image, uint32_t at)
{
    uint32_t word;

    memcpy(&word, image + at, sizeof word);
    return word;
}
/* Returns the piece to which a bucket or a link points. `place` is the offset of the bucket or link. */
static uint32_t named(const uint8_t *image, uint32_t place)
{
    return look(image, place) & ~(uint32_t)3;
}
static void name(uint8_t *image, uint32_t place, uint32_t piece)
{
    *word(image, place) = piece | (look(image, place) & HAS_MOMENT);
}
static bool has_moment(const uint8_t *image, uint32_t piece)
{
    return (look(image, piece + LINK) & HAS_MOMENT) != 0;
}
static bool is_in_order(const uint8_t *image, uint32_t piece)
{
    return image[0] == COLLECTION_SORTED || has_moment(image, piece);
}
/* Returns the number of bytes of an entry that are before the bytes of entry.h. */
static size_t links_for(bool in_order)
{
    return 4 + (in_order ? ORDER_LINKS : 0);
}
static uint32_t bytes_of(const uint8_t *image, uint32_t piece)
{
    return piece + HEAP_OVERHEAD + (uint32_t)links_for(is_in_order(image, piece));
}
static const uint8_t *entry_at(const uint8_t *image, uint32_t piece, struct slice *member,
                               struct slice *value)
{
    const uint8_t *end =
        entry_get(image + bytes_of(image, piece), member, value, collection_has_values(image[0]));

    if (has_moment(image, piece)) {
        value->data += MOMENT;
        value->len -= MOMENT;
    }
    return end;
}

/* ---- buckets ---- */

static unsigned log2_of(uint32_t n)
{
    return 31 - (unsigned)__builtin_clz(n);
}

/* The first segment has 16 buckets, the next two have 8 each, then 16, 16, 32, 32 ... */
static unsigned segment_of(uint32_t bucket, uint32_t *index)
{
    unsigned power;

    if (bucket < HASHED_BUCKETS_MIN) {
        *index = bucket;
        return 0;
    }
    power = log2_of(bucket);
    *index = bucket & ((UINT32_C(1) << (power - 1)) - 1);
    return 1 + 2 * (power - 4) + (bucket >> (power - 1) & 1);
}
static uint32_t segment_buckets(unsigned segment)
{
    return segment == 0 ? HASHED_BUCKETS_MIN : UINT32_C(8) << ((segment - 1) / 2);
}

/* Returns the offset of a bucket, which contains its first entry. */
static uint32_t place_of_bucket(const struct hashed *h, uint32_t bucket)
{
    uint32_t index;
    unsigned segment = segment_of(bucket, &index);

    return h->segments[segment] + BODY + 4 * index;
}

static uint64_t hash_of(const struct hashed *h, struct slice member)
{
    return XXH3_64bits_withSeed(member.data, member.len, h->seed);
}

/* Returns a mask with as many ones as are needed to count the buckets. */
static uint32_t mask_of(const struct hashed *h)
{
    return (UINT32_C(2) << log2_of(h->buckets - 1)) - 1;
}

static uint32_t bucket_of(const struct hashed *h, uint64_t hash)
{
    uint32_t mask = mask_of(h), bucket = (uint32_t)hash & mask;

    return bucket < h->buckets ? bucket : bucket & mask >> 1;
}

/* Returns the offset of the link to a member's entry. If the member does not exist, *piece is 0, and the
 * result is the offset where a link to it would be added. */
static uint32_t find(const uint8_t *image, uint64_t hash, struct slice member, uint32_t *piece)
{
    uint32_t place = place_of_bucket(look_at(image), bucket_of(look_at(image), hash));
    struct slice m;

    for (; (*piece = named(image, place)) != 0; place = *piece + LINK) {
        piece_get(image + bytes_of(image, *piece), &m);
        if (slice_equals(m, member))
            break;
    }
    return place;
}

/* Adds a bucket. If there is no room for it, nothing happens, because a later call can add it. */
static void add_bucket(uint8_t *image)
{
    struct hashed *h = head_of(image);
    uint32_t index, bucket = h->buckets, bit, place, from, piece;
    unsigned segment = segment_of(bucket, &index);

    if (segment >= HASHED_SEGMENTS)
        return;
    if (index == 0) {
        uint32_t at = heap_take(image, &h->heap, 4 + 4 * (size_t)segment_buckets(segment));

        if (at == 0)
            return;
        *word(image, at + LINK) = IS_SEGMENT;
        h->segments[segment] = at;
    }
    bit = UINT32_C(1) << log2_of(bucket);
    from = place_of_bucket(h, bucket - bit);
    place = place_of_bucket(h, bucket);
    *word(image, place) = 0;
    h->buckets++;
    while ((piece = named(image, from)) != 0) {
        struct slice member;

        piece_get(image + bytes_of(image, piece), &member);
        if (hash_of(h, member) & bit) {
            name(image, from, named(image, piece + LINK));
            name(image, place, piece);
            place = piece + LINK;
        } else {
            from = piece + LINK;
        }
    }
    name(image, place, 0);
}

static void remove_bucket(uint8_t *image)
{
    struct hashed *h = head_of(image);
    uint32_t index, bucket = h->buckets - 1, place, first;
    unsigned segment = segment_of(bucket, &index);

    first = named(image, place_of_bucket(h, bucket));
    place = place_of_bucket(h, bucket - (UINT32_C(1) << log2_of(bucket)));
    while (named(image, place) != 0)
        place = named(image, place) + LINK;
    name(image, place, first);
    h->buckets--;
    if (index == 0) {
        heap_give(image, &h->heap, h->segments[segment]);
        h->segments[segment] = 0;
    }
}

/* ---- making one ---- */

size_t hashed_size(enum collection_kind kind, size_t entry_bytes, size_t count)
{
    size_t each = HEAP_OVERHEAD + links_for(kind == COLLECTION_SORTED) + 3 + 4 +
                  2; /* the head of a piece, rounding, a bucket, and half of a bucket in advance */
    size_t size = sizeof(struct hashed) + HEAP_END + 64 + HASHED_BUCKETS_MIN * 4 + entry_bytes + count * each;

    size += size / 16;
    size = size > PACKED_MAX ? (size + 7) & ~(size_t)7 : PACKED_MAX + 8;
    return size <= SIZE_MAX_OF_IMAGE ? size : 0;
}

void hashed_make(uint8_t *image, size_t size, enum collection_kind kind, uint8_t flags, uint64_t seed)
{
    struct hashed *h = head_of(image);

    memset(h, 0, sizeof *h);
    h->head = (struct collection_head){.kind = (uint8_t)kind, .flags = flags | COLLECTION_HASHED};
    h->buckets = HASHED_BUCKETS_MIN;
    h->seed = seed;
    heap_make(image, &h->heap, sizeof *h, (uint32_t)size);
    h->segments[0] = heap_take(image, &h->heap, 4 + 4 * HASHED_BUCKETS_MIN);
    memset(image + h->segments[0] + BODY, 0, 4 * HASHED_BUCKETS_MIN);
    *word(image, h->segments[0] + LINK) = IS_SEGMENT;
}

/* ---- changing it ---- */

/* Returns true if the new entry fits into the old piece and does not leave much of it empty. */
static bool may_stay(const uint8_t *image, uint32_t piece, size_t size)
{
    uint32_t room = heap_room(image, piece);

    return size <= room && room - size < HEAP_PIECE_MIN;
}

/* Writes an entry into a new piece, or over the old entry in its piece. */
static void put_entry(uint8_t *to, struct slice member, struct slice value, bool has_value, double moment)
{
    uint8_t head[MOMENT];

    if (moment == COLLECTION_NEVER) {
        entry_put(to, member, value, has_value);
        return;
    }
    to = piece_put(to, member);
    piece_put_two(to, (struct slice){memcpy(head, &moment, MOMENT), MOMENT}, value);
}

static size_t entry_cost(uint8_t kind, struct slice member, struct slice value, double moment)
{
    bool timed = moment != COLLECTION_NEVER;

    value.len += timed ? MOMENT : 0;
    return links_for(timed || kind == COLLECTION_SORTED) +
           entry_size(member, value, collection_has_values(kind));
}

static void note_flags(struct hashed *h, struct slice member, struct slice value, bool timed)
{
    /* Other threads may read this byte without a lock. */
    racy_store8(&h->head.flags,
                collection_flags_with(&h->head, member, value, h->count) | (timed ? COLLECTION_TIMED : 0));
}

enum collection_set hashed_set_until(uint8_t *image, struct slice member, struct slice value, double moment)
{
    struct hashed *h = head_of(image);
    bool has_values = collection_has_values(h->head.kind), timed = moment != COLLECTION_NEVER;
    uint64_t hash = hash_of(h, member);
    uint32_t old, place = find(image, hash, member, &old), piece = old, next = 0;
    size_t size = entry_cost(h->head.kind, member, value, moment);

    if (old != 0 && !has_values)
        return COLLECTION_KNOWN;
    if (old == 0 || timed != has_moment(image, old) || !may_stay(image, old, size))
        piece = heap_take(image, &h->heap, size);
    if (piece == 0)
        return COLLECTION_FULL;
    if (old != 0) {
        next = named(image, old + LINK);
        if (is_in_order(image, old))
            h->order = piece == old ? order_move(image, h->order, old, timed ? moment : score_of(value))
                                    : order_remove(image, h->order, old);
    }
    *word(image, piece + LINK) = next | (timed ? HAS_MOMENT : 0);
    put_entry(image + bytes_of(image, piece), member, value, has_values, moment);
    if (piece != old) {
        name(image, place, piece);
        if (old != 0)
            heap_give(image, &h->heap, old);
    }
    if (piece != old && is_in_order(image, piece))
        h->order = order_add(image, h->order, piece);
    h->count += old == 0;
    note_flags(h, member, value, timed);
    for (unsigned i = 0; i < 2 && h->count > h->buckets; i++)
        add_bucket(image);
    return old == 0 ? COLLECTION_NEW : COLLECTION_KNOWN;
}

enum collection_set hashed_set(uint8_t *image, struct slice member, struct slice value)
{
    return hashed_set_until(image, member, value, COLLECTION_NEVER);
}

static void moved(uint8_t *image, uint32_t from, uint32_t to)
{
    struct hashed *h = head_of(image);
    struct slice member;
    uint32_t place;

    if (look(image, to + LINK) == IS_SEGMENT) {
        for (unsigned i = 0; i < HASHED_SEGMENTS; i++)
            if (h->segments[i] == from)
                h->segments[i] = to;
        return;
    }
    piece_get(image + bytes_of(image, to), &member);
    place = place_of_bucket(h, bucket_of(h, hash_of(h, member)));
    while (named(image, place) != from)
        place = named(image, place) + LINK;
    name(image, place, to);
    if (is_in_order(image, to))
        h->order = order_moved(image, h->order, from, to);
}

bool hashed_remove(uint8_t *image, struct slice member)
{
    enum { SLIDE_AHEAD = 4 };
    struct hashed *h = head_of(image);
    uint32_t piece, place = find(image, hash_of(h, member), member, &piece), size;

    if (piece == 0)
        return false;
    size = heap_room(image, piece);
    name(image, place, named(image, piece + LINK));
    if (is_in_order(image, piece))
        h->order = order_remove(image, h->order, piece);
    heap_give(image, &h->heap, piece);
    h->count--;
    for (unsigned i = 0; i < 2 && h->buckets > HASHED_BUCKETS_MIN && h->count < h->buckets / 2; i++)
        remove_bucket(image);
    if (h->heap.free > h->heap.size / 4)
        heap_slide(image, &h->heap, SLIDE_AHEAD * size + 64, moved);
    return true;
}

/* Each single removal already moves some pieces, but only if a quarter of the heap is free. */
void hashed_gather(uint8_t *image, uint32_t gone)
{
    enum { FEW = 64, LOOK = 16, WORK = 4 };
    struct hashed *h = head_of(image);
    uint64_t each = h->heap.size / ((uint64_t)h->count + gone) + LOOK, work = WORK * gone * each;

    if (gone < FEW || h->heap.free < h->heap.size / 8)
        return;
    h->heap.sweep = 0;
    heap_slide(image, &h->heap, work < UINT32_MAX ? (uint32_t)work : UINT32_MAX, moved);
}

size_t hashed_gather_all(uint8_t *image)
{
    struct heap *heap = &head_of(image)->heap;
    size_t least;

    heap->sweep = 0;
    heap_slide(image, heap, UINT32_MAX, moved);
    least = heap->size - heap_loose_end(image, heap) + HEAP_PIECE_MIN;
    return least > PACKED_MAX ? least : PACKED_MAX + 8;
}

void hashed_scrub(uint8_t *image)
{
    const struct hashed *h = look_at(image);
    uint32_t buckets = h->buckets;
    struct slice member, value;

    heap_scrub_free(image, &h->heap);
    for (unsigned segment = 0; buckets > 0; segment++) {
        uint32_t used = buckets < segment_buckets(segment) ? buckets : segment_buckets(segment);

        heap_scrub_rest(image, h->segments[segment], 4 + 4 * (size_t)used);
        buckets -= used;
    }
    for (uint32_t at = 0; hashed_next(image, &at, &member, &value);)
        heap_scrub_rest(image, at, (size_t)(value.data + value.len - image) - at - HEAP_OVERHEAD);
}

/* ---- filling it at once ---- */

bool hashed_append(uint8_t *image, struct slice member, struct slice value, double moment)
{
    struct hashed *h = head_of(image);
    uint32_t piece = heap_take(image, &h->heap, entry_cost(h->head.kind, member, value, moment));

    if (piece == 0)
        return false;
    *word(image, piece + LINK) = moment != COLLECTION_NEVER ? HAS_MOMENT : 0;
    put_entry(image + bytes_of(image, piece), member, value, collection_has_values(h->head.kind), moment);
    h->count++;
    note_flags(h, member, value, moment != COLLECTION_NEVER);
    return true;
}

/* Returns how much of the heap the missing segments up to this bucket need. */
static size_t cost_up_to(const struct hashed *h, uint32_t bucket)
{
    size_t cost = 0;
    uint32_t index;

    for (unsigned s = segment_of(bucket, &index); s < HASHED_SEGMENTS && h->segments[s] == 0; s--)
        cost += heap_cost(4 + 4 * (size_t)segment_buckets(s));
    return cost;
}

size_t hashed_index_wants(const uint8_t *image)
{
    const struct hashed *h = look_at(image);
    size_t cost = cost_up_to(h, h->count - 1), room = heap_loose_end(image, &h->heap), size = h->heap.size;

    if (cost > room)
        size += cost - room + HEAP_PIECE_MIN;
    return size <= SIZE_MAX_OF_IMAGE ? size : 0;
}

bool hashed_index(uint8_t *image, uint32_t *at)
{
    enum { BATCH = 16 }; /* the buckets of so many entries are loaded from memory together */
    struct hashed *h = head_of(image);
    struct {
        struct slice member;
        uint64_t hash;
        uint32_t piece;
    } batch[BATCH];
    unsigned count;

    for (uint32_t before = 0; h->buckets < h->count && h->buckets != before; add_bucket(image))
        before = h->buckets;
    do {
        struct slice value;
        uint32_t known;

        for (count = 0; count < BATCH; count++) {
            batch[count].piece = *at;
            if (!hashed_next(image, &batch[count].piece, &batch[count].member, &value))
                break;
            *at = batch[count].piece;
            batch[count].hash = hash_of(h, batch[count].member);
            __builtin_prefetch(image + place_of_bucket(h, bucket_of(h, batch[count].hash)));
        }
        for (unsigned i = 0; i < count; i++) {
            name(image, find(image, batch[i].hash, batch[i].member, &known), batch[i].piece);
            if (known != 0)
                return false;
        }
    } while (count == BATCH);
    return true;
}

bool hashed_order_all(uint8_t *image)
{
    struct hashed *h = head_of(image);
    struct slice member, value;
    struct order_entry *entries;
    uint32_t at = 0, count = 0;

    if (image[0] != COLLECTION_SORTED && (image[1] & COLLECTION_TIMED) == 0)
        return true;
    if ((entries = malloc((h->count + h->count / 2) * sizeof *entries)) == NULL)
        return false;
    while (hashed_next(image, &at, &member, &value)) {
        if (is_in_order(image, at)) {
            entry_get(image + bytes_of(image, at), &member, &value, true);
            entries[count++] = (struct order_entry){.score = score_of(value), .piece = at};
        }
    }
    h->order = order_build(image, entries, count);
    free(entries);
    return true;
}

void hashed_order_each(uint8_t *image)
{
    struct hashed *h = head_of(image);
    struct slice member, value;

    for (uint32_t at = 0; hashed_next(image, &at, &member, &value);)
        if (is_in_order(image, at))
            h->order = order_add(image, h->order, at);
}

/* ---- its length ---- */

size_t hashed_wants(const uint8_t *image, struct slice member, struct slice value, double moment)
{
    const struct hashed *h = look_at(image);
    size_t cost = heap_cost(entry_cost(h->head.kind, member, value, moment));
    size_t more = hashed_step(h->heap.size);

    more = (more > cost ? more : cost + 64) & ~(size_t)3;
    if (h->heap.size + more > SIZE_MAX_OF_IMAGE)
        more = cost;
    return h->heap.size + more <= SIZE_MAX_OF_IMAGE ? h->heap.size + more : 0;
}

size_t hashed_room(const uint8_t *image, uint32_t more)
{
    const struct hashed *h = look_at(image);
    size_t room = heap_loose_end(image, &h->heap), taken = cost_up_to(h, h->buckets + more);

    return room > taken ? room - taken : 0;
}

void hashed_lengthen(uint8_t *image, size_t size)
{
    heap_lengthen(image, &head_of(image)->heap, (uint32_t)size);
}

size_t hashed_could_be(const uint8_t *image)
{
    return heap_could_be(image, &look_at(image)->heap, PACKED_MAX + 8);
}

void hashed_shorten(uint8_t *image, size_t size)
{
    struct hashed *h = head_of(image);

    heap_shorten(image, &h->heap, h->heap.size - (uint32_t)size);
}

bool hashed_is_small(const uint8_t *image)
{
    const struct hashed *h = look_at(image);

    return h->count <= DENSE_SORTED_MAX / 2 && h->heap.size - h->heap.free - sizeof *h <= PACKED_MAX / 2;
}

/* ---- reading it ---- */

uint32_t hashed_count(const uint8_t *image)
{
    return look_at(image)->count;
}

uint64_t hashed_seed(const uint8_t *image)
{
    uint64_t seed;

    memcpy(&seed, image + offsetof(struct hashed, seed), sizeof seed); /* a received image is not aligned */
    return seed;
}

uint32_t hashed_order(const uint8_t *image)
{
    return look_at(image)->order;
}

/* The results are offsets of the link to the next entry, or 0 if there is none. */
uint32_t hashed_load(const uint8_t *image, struct slice member)
{
    const struct hashed *h = look_at(image);
    uint32_t place = place_of_bucket(h, bucket_of(h, hash_of(h, member)));

    __builtin_prefetch(image + place);
    return place;
}

uint32_t hashed_load_next(const uint8_t *image, uint32_t next)
{
    enum { MORE = 36 }; /* a short entry is often in two cache lines */
    uint32_t piece = next != 0 ? named(image, next) : 0;

    if (piece == 0)
        return 0;
    __builtin_prefetch(image + piece);
    __builtin_prefetch(image + piece + MORE);
    return piece + LINK;
}

bool hashed_next(const uint8_t *image, uint32_t *at, struct slice *member, struct slice *value)
{
    while (heap_next(image, &look_at(image)->heap, at)) {
        if (look(image, *at + LINK) == IS_SEGMENT)
            continue;
        entry_at(image, *at, member, value);
        return true;
    }
    return false;
}

static uint64_t next_rng(uint64_t *rng)
{
    return splitmix(*rng += UINT64_C(0x9e3779b97f4a7c15));
}

/* Chooses a random bucket and a random position in it, until there is a member at this position. So members
 * in crowded buckets have the same chance as others. The few members behind the last position share its
 * chance. */
uint32_t hashed_any(const uint8_t *image, uint64_t *rng, struct slice *member, struct slice *value)
{
    enum { PLACES = 8 };
    const struct hashed *h = look_at(image);
    uint32_t piece = 0;

    while (piece == 0) {
        uint64_t d = next_rng(rng);
        unsigned skip = d >> 32 & (PLACES - 1);

        piece = named(image, place_of_bucket(h, (uint32_t)d % h->buckets));
        for (unsigned i = 0; i < skip && piece != 0; i++)
            piece = named(image, piece + LINK);
        if (skip == PLACES - 1)
            while (piece != 0 && named(image, piece + LINK) != 0 && (next_rng(rng) & 1))
                piece = named(image, piece + LINK);
    }
    entry_at(image, piece, member, value);
    return piece;
}

/* ---- fields that have a time to live ---- */

double hashed_moment(const uint8_t *image, uint32_t at)
{
    struct slice member, value;

    if (!has_moment(image, at))
        return COLLECTION_NEVER;
    entry_get(image + bytes_of(image, at), &member, &value, true);
    return score_of(value);
}

bool hashed_find_until(const uint8_t *image, struct slice member, struct slice *value, double *moment)
{
    struct slice m;
    uint32_t piece;

    find(image, hash_of(look_at(image), member), member, &piece);
    if (piece == 0)
        return false;
    if (value != NULL)
        entry_at(image, piece, &m, value);
    if (moment != NULL)
        *moment = hashed_moment(image, piece);
    return true;
}

uint32_t hashed_overdue(const uint8_t *image, double now)
{
    struct sorted_place place = {.by = SORTED_BY_SCORE, .behind = true, .score = now};

    return order_before(image, look_at(image)->order, &place);
}

double hashed_next_due(const uint8_t *image, struct slice *member)
{
    struct sorted_walk walk = {.image = image};
    struct slice value;

    order_walk_begin(&walk, look_at(image)->order, 0);
    return order_walk_next(&walk, member, &value) ? score_of(value) : COLLECTION_NEVER;
}

void hashed_shift_moments(uint8_t *image, double ms)
{
    struct slice member, value;

    for (uint32_t at = 0; hashed_next(image, &at, &member, &value);) {
        double moment = hashed_moment(image, at) + ms;

        if (has_moment(image, at))
            memcpy(image + (value.data - image) - MOMENT, &moment, MOMENT);
    }
}

/* ---- some at a time ---- */

static uint64_t reversed(uint64_t v)
{
    v = __builtin_bswap64(v);
    v = (v >> 4 & UINT64_C(0x0f0f0f0f0f0f0f0f)) | (v & UINT64_C(0x0f0f0f0f0f0f0f0f)) << 4;
    v = (v >> 2 & UINT64_C(0x3333333333333333)) | (v & UINT64_C(0x3333333333333333)) << 2;
    return (v >> 1 & UINT64_C(0x5555555555555555)) | (v & UINT64_C(0x5555555555555555)) << 1;
}

/* A position counts in the bits of the hash that choose a bucket, beginning with the highest one. So the
 * visited buckets always stand for the same part of all hashes, even if the number of buckets changes. A
 * bucket that has not been split yet is visited in two parts. Returns the next position. */
static uint64_t scan_bucket(const uint8_t *image, uint64_t position,
                            void (*visit)(void *arg, struct slice member, struct slice value), void *arg)
{
    const struct hashed *h = look_at(image);
    uint32_t mask = mask_of(h), wanted = (uint32_t)position & mask;
    struct slice member, value;

    for (uint32_t piece = named(image, place_of_bucket(h, bucket_of(h, wanted))); piece != 0;
         piece = named(image, piece + LINK)) {
        entry_at(image, piece, &member, &value);
        if (((uint32_t)hash_of(h, member) & mask) == wanted)
            visit(arg, member, value);
    }
    return reversed(reversed(position | ~(uint64_t)mask) + 1);
}

/* A cursor consists of a mark for the seed and a position. It stays below 2^31, like the cursors of redis,
 * because some programs keep it in an int. So a step visits several buckets if there are more than 2^18. */
enum { POSITION_BITS = HASHED_POSITION_BITS, MARK_BITS = 13 };

/* The mark comes from the hash of one fixed name, so it says no more about the seed than the order of a scan
 * does. It is never 0, which the cursors of older nodes have. */
static uint64_t mark_of(const struct hashed *h)
{
    return 1 + hash_of(h, slice_of("the mark of a cursor")) % ((1 << MARK_BITS) - 1);
}

uint64_t hashed_scan(const uint8_t *image, uint64_t cursor,
                     void (*visit)(void *arg, struct slice member, struct slice value), void *arg)
{
    uint64_t mark = mark_of(look_at(image)), given = cursor >> POSITION_BITS;
    /* With another seed, the members have another order, so the scan must begin again. */
    uint64_t position = given == mark || given == 0 ? cursor & ((1 << POSITION_BITS) - 1) : 0;

    do
        position = scan_bucket(image, position, visit, arg);
    while (position >> POSITION_BITS != 0);
    return position != 0 ? mark << POSITION_BITS | position : 0;
}

/* ---- images from elsewhere ---- */

struct said {
    struct slice member, value;
    double moment;
};

/* Reads the next entry from untrusted bytes. Returns 1, 0 at the end, or -1 if the bytes are invalid. */
static int next_said(const uint8_t *from, size_t len, uint32_t *at, struct said *said)
{
    const uint8_t *end, *next;
    uint32_t bytes;
    int more;

    do
        more = heap_next_checked(from, len, sizeof(struct hashed), at, &bytes);
    while (more > 0 && look(from, *at + LINK) == IS_SEGMENT);
    if (more <= 0)
        return more;
    end = from + *at + HEAP_OVERHEAD + bytes;
    if (bytes < links_for(is_in_order(from, *at)) || (has_moment(from, *at) && from[0] != COLLECTION_HASH))
        return -1;
    next = piece_check(from + bytes_of(from, *at), end, &said->member);
    said->value = (struct slice){NULL, 0};
    said->moment = COLLECTION_NEVER;
    if (collection_has_values(from[0]))
        next = piece_check(next, end, &said->value);
    if (next == NULL || !collection_may_hold(from[0], said->value))
        return -1;
    if (has_moment(from, *at)) {
        if (said->value.len < MOMENT || !isfinite(said->moment = score_of(said->value)))
            return -1;
        said->value.data += MOMENT;
        said->value.len -= MOMENT;
    }
    return 1;
}

static bool may_be_one(const uint8_t *from, size_t len)
{
    return len > PACKED_MAX && len <= SIZE_MAX_OF_IMAGE && len % 4 == 0 && collection_is_kind(from[0]) &&
           collection_is_hashed(from) && from[1] <= COLLECTION_FLAGS;
}

bool hashed_read(struct slice bytes, uint32_t most, collection_visitor *visit, void *arg)
{
    uint32_t at = 0, count;
    struct said said;
    int more;

    if (!may_be_one(bytes.data, bytes.len))
        return false;
    if ((count = look(bytes.data, offsetof(struct hashed, count))) == 0 || count > most)
        return false;
    for (; (more = next_said(bytes.data, bytes.len, &at, &said)) > 0; count--)
        if (count == 0 || !visit(arg, said.member, said.value, said.moment))
            return false;
    return more == 0 && count == 0;
}

/* Returns how much of the heap the buckets for `count` members need. */
static size_t index_cost(size_t count)
{
    size_t bytes = 0, buckets = 0;

    for (unsigned segment = 0; buckets < count && segment < HASHED_SEGMENTS; segment++) {
        bytes += heap_cost(4 + 4 * (size_t)segment_buckets(segment));
        buckets += segment_buckets(segment);
    }
    return bytes;
}

size_t hashed_size_of(const uint8_t *from, size_t len)
{
    size_t size = sizeof(struct hashed) + HEAP_END, count = 0, ahead;
    struct said said;
    uint32_t at = 0;
    int more;

    if (!may_be_one(from, len))
        return 0;
    while ((more = next_said(from, len, &at, &said)) > 0) {
        size += heap_cost(entry_cost(from[0], said.member, said.value, said.moment));
        count++;
    }
    if (more < 0 || count == 0 || count != look(from, offsetof(struct hashed, count)))
        return 0;
    size += index_cost(count);
    /* Adds some free space, but the new image does not become longer than the received one, because that may
     * already have the maximum length. */
    ahead = size / 16 & ~(size_t)3;
    if (size + ahead > len)
        ahead = len > size ? len - size : 0;
    size += ahead;
    if (size > SIZE_MAX_OF_IMAGE)
        return 0;
    return size > PACKED_MAX ? size : PACKED_MAX + 8;
}

bool hashed_take_over(uint8_t *to, size_t size, const uint8_t *from, size_t len, double ahead,
                      struct spent_pages *spent)
{
    uint32_t at = 0, indexed = 0, copied = sizeof(struct hashed);
    struct said said;

    hashed_make(to, size, from[0], from[1], hashed_seed(from));
    for (; next_said(from, len, &at, &said) > 0; copied = at) {
        if (!hashed_append(to, said.member, said.value, said.moment + ahead))
            return false;
        spent_pages_add(spent, (struct slice){from + copied, at - copied});
    }
    return hashed_index(to, &indexed) && hashed_order_all(to);
}

void hashed_check(const uint8_t *image)
{
    const struct hashed *h = look_at(image);
    uint32_t found = 0, walked = 0, in_order = 0, at = 0;
    struct slice member, value;

    heap_check(image, &h->heap);
    CHECK(collection_is_hashed(image) && h->heap.size > PACKED_MAX && h->buckets >= HASHED_BUCKETS_MIN);
    for (uint32_t b = 0; b < h->buckets; b++)
        for (uint32_t piece = named(image, place_of_bucket(h, b)); piece != 0;
             piece = named(image, piece + LINK), found++) {
            entry_at(image, piece, &member, &value);
            CHECK(bucket_of(h, hash_of(h, member)) == b && found < h->count);
            in_order += is_in_order(image, piece);
        }
    while (hashed_next(image, &at, &member, &value))
        walked++;
    CHECK(found == h->count && walked == found);
    CHECK(order_check(image, h->order) == in_order);
}
