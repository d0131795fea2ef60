#include "server/collection/packed.h"

#include "server/collection/hashed.h"
#include "server/collection/field_ttls.h"
#include "server/collection/order.h"
#include "server/collection/packed_member.h"
#include "server/collection/sorted.h"

size_t packed_make(uint8_t *run, enum collection_kind kind)
{
    struct collection_head head = {.kind = (uint8_t)kind};

    memcpy(run, &head, sizeof head);
    return sizeof head;
}

/* Finds the entry of a member and the first byte behind it. Returns NULL if the member does not exist. */
static uint8_t *find(uint8_t *run, size_t len, struct slice member, uint8_t **behind)
{
    const uint8_t *end = run + len;

    for (uint8_t *at = run + PACKED_HEAD; at < end; at = *behind) {
        struct slice m, v;

        *behind = run + (member_get(at, &m, &v, run[0]) - run);
        if (member_is(m, member))
            return at;
    }
    return NULL;
}

/* Returns the position for a new member. */
static uint8_t *place_for(uint8_t *run, size_t len, struct slice member, struct slice value)
{
    struct sorted_place place = {.by = SORTED_BY_BOTH, .member = member};
    const uint8_t *at = run + PACKED_HEAD, *next;
    bool is_sorted = run[0] == COLLECTION_SORTED;
    int64_t ignored;
    struct slice m, v;

    if (is_sorted)
        place.score = score_of(value);
    else if (!collection_is_ordered(run) || !slice_to_i64(member, &ignored))
        return run + len;
    for (; at < run + len; at = next) {
        next = entry_get(at, &m, &v, is_sorted);
        if (is_sorted ? !sorted_is_before(m, v, &place) : collection_compare_integers(member, m) < 0)
            break;
    }
    return run + (at - run);
}

enum packed_set packed_set(uint8_t *run, size_t *len, struct slice member, struct slice value)
{
    struct collection_head head = collection_head(run);
    bool has_values = collection_has_values(head.kind);
    int64_t number;
    struct slice short_value = head.kind == COLLECTION_HASH ? value_shorten(value, &number) : value;
    size_t size = member_size(member, short_value, head.kind);
    uint8_t *behind, *at = find(run, *len, member, &behind);
    size_t old = at != NULL ? (size_t)(behind - at) : 0;
    bool is_known = at != NULL;

    if (at != NULL && !has_values)
        return PACKED_KNOWN;
    if (*len - old + size > PACKED_MAX || (at == NULL && head.packed_count == PACKED_COUNT_MAX))
        return PACKED_FULL;
    if (is_known && head.kind == COLLECTION_SORTED) { /* the new score can change the position */
        memmove(at, behind, (size_t)(run + *len - behind));
        *len -= old;
        old = 0;
        at = NULL;
    }
    if (at == NULL)
        at = behind = place_for(run, *len, member, value);
    if (size != old)
        memmove(at + size, behind, (size_t)(run + *len - behind));
    member_put(at, member, short_value, head.kind);
    *len += size - old;
    head.packed_count = (uint16_t)(head.packed_count + !is_known);
    head.flags = collection_flags_with(&head, member, value, head.packed_count);
    memcpy(run, &head, sizeof head);
    return is_known ? PACKED_KNOWN : PACKED_NEW;
}

bool packed_remove(uint8_t *run, size_t *len, struct slice member)
{
    struct collection_head head = collection_head(run);
    uint8_t *behind, *at = find(run, *len, member, &behind);

    if (at == NULL)
        return false;
    memmove(at, behind, (size_t)(run + *len - behind));
    *len -= (size_t)(behind - at);
    head.packed_count--;
    memcpy(run, &head, sizeof head);
    return true;
}

bool packed_append(uint8_t *run, size_t *len, struct slice member, struct slice value)
{
    struct collection_head head = collection_head(run);
    int64_t number;
    struct slice short_value = head.kind == COLLECTION_HASH ? value_shorten(value, &number) : value;
    size_t size = member_size(member, short_value, head.kind);

    if (*len + size > PACKED_MAX || head.packed_count == PACKED_COUNT_MAX)
        return false;
    member_put(run + *len, member, short_value, head.kind);
    *len += size;
    head.flags = collection_flags_with(&head, member, value, ++head.packed_count);
    memcpy(run, &head, sizeof head);
    return true;
}

void packed_sort(uint8_t *run, uint32_t count)
{
    struct order_entry entries[PACKED_COUNT_MAX], spare[PACKED_COUNT_MAX / 2];
    bool has_scores = run[0] == COLLECTION_SORTED;
    uint8_t unsorted[PACKED_MAX], *to = run + PACKED_HEAD;
    const uint8_t *at = to;
    struct slice member, value;

    if (count < 2)
        return;
    for (uint32_t i = 0; i < count; i++) {
        entries[i].piece = (uint32_t)(at - run);
        at = entry_get(at, &member, &value, has_scores);
        entries[i].score = has_scores ? score_of(value) : order_score_of_integer(member);
    }
    order_sort(entries, count, spare, run, has_scores ? order_compare_bytes : collection_compare_integers);
    memcpy(unsorted, run, (size_t)(at - run));
    for (uint32_t i = 0; i < count; i++) {
        size_t size;

        at = unsorted + entries[i].piece;
        size = (size_t)(entry_get(at, &member, &value, has_scores) - at);
        memcpy(to, at, size);
        to += size;
    }
}

size_t packed_from_hashed(uint8_t *run, const uint8_t *image)
{
    size_t len = packed_make(run, image[0]);
    struct slice member, value;
    uint32_t at = 0;

    run[1] = image[1] & (uint8_t) ~(COLLECTION_HASHED | COLLECTION_TIMED);
    while (hashed_next(image, &at, &member, &value))
        packed_set(run, &len, member, value);
    return len;
}

static bool is_twice(const uint8_t *run, const uint8_t *until, struct slice member)
{
    struct slice m, v;

    for (const uint8_t *at = run + PACKED_HEAD; at < until;) {
        at = member_get(at, &m, &v, run[0]);
        if (slice_equals(m, member))
            return true;
    }
    return false;
}

bool packed_is_valid(const uint8_t *run, size_t len)
{
    struct collection_head head;
    struct sorted_place last = {.by = SORTED_BY_NOTHING};
    struct slice member, value;
    uint32_t count = 0;
    bool has_values;

    if (len <= PACKED_HEAD || len > PACKED_MAX)
        return false;
    head = collection_head(run);
    if (!collection_is_kind(head.kind) || (head.flags & COLLECTION_HASHED) || head.flags > COLLECTION_FLAGS ||
        head.packed_count > PACKED_COUNT_MAX || (len = moments_check(run, len)) == 0)
        return false;
    has_values = collection_has_values(head.kind);
    for (const uint8_t *at = run + PACKED_HEAD, *next; at < run + len; at = next, count++) {
        next = piece_check(at, run + len, &member);
        if (has_values)
            next = head.kind == COLLECTION_HASH ? value_check(next, run + len, &value)
                                                : piece_check(next, run + len, &value);
        if (next == NULL || count == head.packed_count || is_twice(run, at, member))
            return false;
        if (head.kind == COLLECTION_SORTED) {
            if (!collection_may_hold(head.kind, value) || sorted_is_before(member, value, &last))
                return false;
            last = (struct sorted_place){.by = SORTED_BY_BOTH, .score = score_of(value), .member = member};
        }
    }
    return count == head.packed_count;
}
