#include "server/collection/collection.h"

#include <math.h>

#include "server/base/check.h"
#include "server/collection/chain.h"
#include "server/collection/dense_draft.h"
#include "server/collection/member_walk.h"
#include "server/collection/portable.h"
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
    bool has_integers = head->kind == COLLECTION_SET && !(head->flags & COLLECTION_TEXT);
    int64_t ignored;

    return collection_flags_for(head, member, has_integers && slice_to_i64(member, &ignored), value, count);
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
    uint32_t count;

    if (is_stream(image)) {
        memcpy(&count, image + offsetof(struct stream, count), sizeof count); /* the log does not align it */
        return count;
    }
    if (!collection_is_hashed(image))
        return collection_head(image).packed_count;
    return is_list(image) ? chain_look(image)->count : hashed_count(image);
}

bool collection_is_gone(const uint8_t *image)
{
    return !is_stream(image) && collection_count(image) == 0;
}

bool collection_find_until(const uint8_t *image, struct slice member, struct slice *value, double *moment)
{
    return collection_is_dense(image) ? dense_find_until(image, member, value, moment)
                                      : hashed_find_until(image, member, value, moment);
}

bool collection_remove(uint8_t *image, struct slice member)
{
    return collection_is_dense(image) ? dense_remove(image, member) : hashed_remove(image, member);
}

static bool is_timed(const uint8_t *image)
{
    return (image[1] & COLLECTION_TIMED) != 0;
}

uint32_t collection_overdue(const uint8_t *image, double now)
{
    if (!is_timed(image))
        return 0;
    return collection_is_dense(image) ? dense_overdue(image, now) : hashed_overdue(image, now);
}

double collection_next_due_field(const uint8_t *image, struct slice *field)
{
    struct slice ignored;

    if (!is_timed(image))
        return COLLECTION_NEVER;
    return collection_is_dense(image) ? dense_next_due(image, field)
                                      : hashed_next_due(image, field != NULL ? field : &ignored);
}

double collection_next_due(const uint8_t *image)
{
    return collection_next_due_field(image, NULL);
}

void collection_shift_moments(uint8_t *image, double ms)
{
    if (is_timed(image))
        (collection_is_dense(image) ? dense_shift_moments : hashed_shift_moments)(image, ms);
}

bool collection_is_spent(const uint8_t *image, double now)
{
    return is_timed(image) && collection_overdue(image, now) == collection_count(image);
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

static size_t pack_hashed(uint8_t *run, const uint8_t *image)
{
    struct slice member, value;
    struct dense_draft draft;
    struct members m;
    size_t len;

    dense_draft_begin(&draft, image[0], image[1]);
    for (members_begin(&m, image, MEMBERS_ALL); members_next(&m, &member, &value);)
        CHECK(dense_draft_add(&draft, member, value, m.moment) == COLLECTION_NEW);
    CHECK((len = dense_draft_end(&draft)) <= PACKED_MAX);
    dense_draft_write(&draft, run);
    return len;
}

static bool dense_is_small(const uint8_t *image)
{
    return dense_length(image) <= PACKED_MAX / 4 * 3;
}

static size_t pack_dense(uint8_t *run, const uint8_t *image)
{
    memcpy(run, image, dense_length(image));
    return dense_length(image);
}

/* A function that is NULL has nothing to do. */
struct layout {
    void (*tidy)(uint8_t *image);
    bool (*is_small)(const uint8_t *image);
    size_t (*pack)(uint8_t *run, const uint8_t *image);
    size_t (*could_be)(const uint8_t *image);
    void (*lengthen)(uint8_t *image, size_t size);
    void (*shorten)(uint8_t *image, size_t size);
    void (*scrub)(uint8_t *image);
};

static const struct layout *layout_of(const uint8_t *image)
{
    static const struct layout dense = {.is_small = dense_is_small, .pack = pack_dense};
    static const struct layout hashed = {
        NULL, hashed_is_small, pack_hashed, hashed_could_be, hashed_lengthen, hashed_shorten, hashed_scrub};
    static const struct layout chain = {chain_tidy,     chain_is_small, chain_pack, chain_could_be,
                                        chain_lengthen, chain_shorten,  chain_scrub};
    static const struct layout stream = {
        NULL, stream_is_small, stream_pack, stream_could_be, stream_lengthen, stream_shorten, stream_scrub};

    return is_stream(image)             ? &stream
           : is_list(image)             ? &chain
           : collection_is_dense(image) ? &dense
                                        : &hashed;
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

size_t collection_could_be(const uint8_t *image, size_t len)
{
    size_t shorter;

    if (!collection_is_dense(image))
        return layout_of(image)->could_be(image);
    shorter = dense_length(image) + dense_length(image) / 8;
    shorter = shorter > PACKED_MAX ? shorter : PACKED_MAX + 8;
    return shorter <= len / 4 * 3 ? shorter : 0;
}

void collection_lengthen(uint8_t *image, size_t size)
{
    if (layout_of(image)->lengthen != NULL)
        layout_of(image)->lengthen(image, size);
}

void collection_shorten(uint8_t *image, size_t size)
{
    if (layout_of(image)->shorten != NULL)
        layout_of(image)->shorten(image, size);
}

struct slice collection_scrub(struct slice image, uint8_t run[PACKED_MAX])
{
    uint8_t *bytes = (uint8_t *)(uintptr_t)image.data;

    CHECK(!collection_is_dense(image.data));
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
    struct slice field;

    CHECK(collection_is_hashed(image));
    if (collection_is_spent(image, now))
        return portable_put_spent(image, collection_next_due(image));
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
    size_t size;

    if (bytes.len < 2 || (bytes.data[0] != COLLECTION_HASH && is_timed(bytes.data)))
        return 0;
    if (is_stream(bytes.data))
        return stream_copy_size(bytes.data, bytes.len);
    if (is_list(bytes.data) && bytes.len > PACKED_MAX)
        return chain_arrival_size(bytes.data, bytes.len);
    if (is_list(bytes.data))
        return list_is_valid(bytes.data, bytes.len) ? bytes.len : 0;
    size = portable_to_dense(NULL, 0, bytes, 0);
    return size != 0 ? size : hashed_size_of(bytes.data, bytes.len);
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
    if (is_list(bytes.data) && bytes.len > PACKED_MAX)
        return chain_arrive(to, size, bytes.data, bytes.len, spent);
    if (is_list(bytes.data)) {
        memcpy(to, bytes.data, bytes.len);
        return true;
    }
    return portable_to_dense(to, size, bytes, (double)ahead) == size ||
           (size > PACKED_MAX && bytes.len > PACKED_MAX &&
            hashed_take_over(to, size, bytes.data, bytes.len, (double)ahead, spent));
}
