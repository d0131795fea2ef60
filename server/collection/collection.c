#include "server/collection/collection.h"

#include <math.h>

#include "server/base/check.h"
#include "server/collection/chain.h"
#include "server/collection/hashed.h"
#include "server/collection/field_ttls.h"
#include "server/collection/packed.h"
#include "server/collection/packed_member.h"
#include "server/collection/sorted.h"
#include "server/collection/stream.h"

bool collection_is_kind(uint8_t kind)
{
    return kind >= COLLECTION_HASH && kind <= COLLECTION_SORTED;
}

bool collection_may_hold(uint8_t kind, struct slice value)
{
    return kind != COLLECTION_SORTED || (value.len == sizeof(double) && !isnan(score_of(value)));
}

uint8_t collection_flags_with(const struct collection_head *head, struct slice member, struct slice value,
                              uint32_t count)
{
    enum { LONG_BYTES = 64, FEW = 128, MANY = 512 };
    uint8_t flags = head->flags;
    int64_t ignored;

    if (head->kind == COLLECTION_SET && !(flags & COLLECTION_TEXT) && !slice_to_i64(member, &ignored))
        flags |= COLLECTION_TEXT;
    if (member.len > LONG_BYTES || value.len > LONG_BYTES || count > MANY ||
        ((head->kind == COLLECTION_SORTED || (flags & COLLECTION_TEXT)) && count > FEW))
        flags |= COLLECTION_LARGE;
    return flags;
}

static bool is_list(const uint8_t *image)
{
    return image[0] == COLLECTION_LIST;
}
static bool is_stream(const uint8_t *image)
{
    return image[0] == COLLECTION_STREAM;
}

uint32_t collection_count(const uint8_t *image)
{
    if (is_stream(image))
        return stream_look(image)->count;
    if (!collection_is_hashed(image))
        return collection_head(image).packed_count;
    return is_list(image) ? chain_look(image)->count : hashed_count(image);
}

bool collection_is_gone(const uint8_t *image)
{
    return !is_stream(image) && collection_count(image) == 0;
}

bool collection_find(const uint8_t *image, size_t len, struct slice member, struct slice *value)
{
    static thread_local uint8_t digits[MEMBER_DIGITS];
    const uint8_t *at = image + PACKED_HEAD, *end = image + len, kind = image[0];
    struct slice m, v;

    if (collection_is_hashed(image))
        return hashed_find(image, member, value);
    while (at < end) {
        at = member_get(at, &m, &v, kind);
        if (!member_is(m, member))
            continue;
        if (value != NULL) {
            member_text(&v, digits);
            *value = v;
        }
        return true;
    }
    return false;
}

bool collection_next(const uint8_t *image, size_t len, uint32_t *at, struct slice *member,
                     struct slice *value)
{
    static thread_local uint8_t digits[MEMBER_DIGITS];
    const uint8_t *next;

    if (collection_is_hashed(image))
        return hashed_next(image, at, member, value);
    next = image + (*at != 0 ? *at : PACKED_HEAD);
    if (next >= image + len)
        return false;
    next = member_get(next, member, value, image[0]);
    member_text(value, digits);
    *at = (uint32_t)(next - image);
    return true;
}

double collection_next_due(const uint8_t *image, size_t len)
{
    struct slice field;

    if ((image[1] & COLLECTION_TIMED) == 0)
        return HASHED_NEVER;
    return collection_is_hashed(image) ? hashed_next_due(image, &field) : moments_next_due(image, len);
}

bool collection_is_spent(const uint8_t *image, size_t len, double now)
{
    if ((image[1] & COLLECTION_TIMED) == 0)
        return false;
    return collection_is_hashed(image) ? hashed_overdue(image, now) == hashed_count(image)
                                       : moments_last_due(image, len) <= now;
}

bool collection_is_ordered(const uint8_t *image)
{
    return image[0] == COLLECTION_SET && (image[1] & (COLLECTION_TEXT | COLLECTION_LARGE)) == 0;
}

/* The numbers have no leading zeros, so the longer one is farther from 0. */
int collection_compare_integers(struct slice a, struct slice b)
{
    bool below = a.data[0] == '-';
    int order;

    if (below != (b.data[0] == '-'))
        return below ? -1 : 1;
    order = a.len != b.len ? (a.len < b.len ? -1 : 1) : memcmp(a.data, b.data, a.len);
    return below ? -order : order;
}

const char *collection_type(uint8_t kind)
{
    switch ((enum collection_kind)kind) {
    case COLLECTION_HASH: return "hash";
    case COLLECTION_SET: return "set";
    case COLLECTION_SORTED: return "zset";
    case COLLECTION_LIST: return "list";
    case COLLECTION_STREAM: return "stream";
    }
    CHECK_UNREACHABLE();
}

/* ---- large ones, changed where they lie ---- */

struct layout {
    void (*tidy)(uint8_t *image); /* NULL: nothing to do */
    bool (*is_small)(const uint8_t *image);
    size_t (*pack)(uint8_t *run, const uint8_t *image);
    size_t (*could_be)(const uint8_t *image);
    void (*lengthen)(uint8_t *image, size_t size);
    void (*shorten)(uint8_t *image, size_t size);
    void (*scrub)(uint8_t *image);
};

static const struct layout *layout_of(const uint8_t *image)
{
    static const struct layout hashed = {
        NULL,           hashed_is_small, packed_from_hashed, hashed_could_be, hashed_lengthen,
        hashed_shorten, hashed_scrub};
    static const struct layout chain = {chain_tidy,     chain_is_small, chain_pack, chain_could_be,
                                        chain_lengthen, chain_shorten,  chain_scrub};
    static const struct layout stream = {
        NULL, stream_is_small, stream_pack, stream_could_be, stream_lengthen, stream_shorten, stream_scrub};

    return is_stream(image) ? &stream : is_list(image) ? &chain : &hashed;
}

void collection_tidy(uint8_t *image)
{
    if (layout_of(image)->tidy != NULL)
        layout_of(image)->tidy(image);
}

bool collection_is_small(const uint8_t *image)
{
    return layout_of(image)->is_small(image);
}

size_t collection_pack(uint8_t *run, const uint8_t *image)
{
    return layout_of(image)->pack(run, image);
}

size_t collection_could_be(const uint8_t *image)
{
    return layout_of(image)->could_be(image);
}

void collection_lengthen(uint8_t *image, size_t size)
{
    layout_of(image)->lengthen(image, size);
}

void collection_shorten(uint8_t *image, size_t size)
{
    layout_of(image)->shorten(image, size);
}

struct slice collection_scrub(struct slice image, uint8_t run[PACKED_MAX])
{
    uint8_t *bytes = (uint8_t *)(uintptr_t)image.data;

    if (image.len <= PACKED_MAX) {
        if (!is_stream(image.data)) /* the other small layouts have no free space */
            return image;
        bytes = memcpy(run, image.data, image.len);
    }
    layout_of(bytes)->scrub(bytes);
    return (struct slice){bytes, image.len};
}

size_t collection_drop_expired(uint8_t *image, size_t len, double now)
{
    double moments[PACKED_COUNT_MAX];
    struct slice field;

    if (collection_is_spent(image, len, now)) {
        moments[0] = collection_next_due(image, len);
        len = packed_make(image, COLLECTION_HASH);
        CHECK(packed_set(image, &len, slice_of(""), slice_of("")) == PACKED_NEW);
        return moments_join(image, len, moments);
    }
    if (!collection_is_hashed(image)) {
        len = moments_part(image, len, moments);
        (void)moments_expire(image, &len, moments, now);
        return moments_join(image, len, moments);
    }
    while (hashed_next_due(image, &field) <= now)
        CHECK(hashed_remove(image, field));
    return len;
}

/* The names are those of redis 7.2 with its default options. */
const char *collection_encoding(const uint8_t *image)
{
    if (is_stream(image))
        return "stream";
    if (is_list(image))
        return image[1] & COLLECTION_LARGE ? "quicklist" : "listpack";
    if (image[1] & COLLECTION_LARGE)
        return image[0] == COLLECTION_SORTED ? "skiplist" : "hashtable";
    if (image[1] & COLLECTION_TIMED)
        return "listpackex";
    return collection_is_ordered(image) ? "intset" : "listpack";
}

size_t collection_arrival_size(struct slice bytes)
{
    bool lists = bytes.len > 0 && is_list(bytes.data);

    if (bytes.len < 2 || (bytes.data[0] != COLLECTION_HASH && (bytes.data[1] & COLLECTION_TIMED)))
        return 0;
    if (is_stream(bytes.data))
        return stream_copy_size(bytes.data, bytes.len);
    if (bytes.len > PACKED_MAX)
        return lists ? chain_arrival_size(bytes.data, bytes.len) : hashed_size_of(bytes.data, bytes.len);
    if (lists)
        return list_is_valid(bytes.data, bytes.len) ? bytes.len : 0;
    return packed_is_valid(bytes.data, bytes.len) ? bytes.len : 0;
}

bool collection_arrive(uint8_t *to, size_t size, struct slice bytes, int64_t ahead)
{
    return collection_arrive_spending(to, size, bytes, ahead, NULL);
}

bool collection_arrive_spending(uint8_t *to, size_t size, struct slice bytes, int64_t ahead,
                                struct spent_pages *spent)
{
    if (is_stream(bytes.data))
        return stream_copy(to, size, bytes.data, bytes.len, spent);
    if (bytes.len > PACKED_MAX)
        return is_list(bytes.data) ? chain_arrive(to, size, bytes.data, bytes.len, spent)
                                   : hashed_take_over(to, size, bytes.data, bytes.len, (double)ahead, spent);
    memcpy(to, bytes.data, bytes.len);
    moments_shift(to, bytes.len, (double)ahead);
    return true;
}
