/* collection.h - a hash, set, sorted set, list or stream as one block of bytes, in the form in which the
 * store keeps it.
 *
 * The code calls such a block an image. It contains no pointers, so the store can move, copy and evict it and
 * send it to other nodes like a string. The first byte says which kind it is.
 *
 * An image of up to PACKED_MAX bytes is *small*, and the code often calls it a run. It is in the log of the
 * store. A change writes a new image. Readers copy the whole image and read the copy. A longer one is a blob
 * with free space, which is changed in place. To read or write it, a thread needs the lock of the shard.
 *
 * Hashes, sets and sorted sets have two layouts:
 *
 *   dense.h    Up to about a thousand short members. It is converted when it leaves the process (portable.h).
 *   hashed.h   All others. It has an index, and is never small.
 *
 * Lists also have two layouts, but contain elements instead of members: list.h and chain.h. Streams have a
 * single layout for all lengths: stream.h.
 *
 * The functions in this file work with both layouts. All code in server/collection/ is pure: it only reads
 * and writes the bytes that it gets. */
#ifndef CORRAL_COLLECTION_H
#define CORRAL_COLLECTION_H

#include <math.h>

#include "protocol/bytes.h"
#include "server/base/clock.h"

enum collection_kind {
    COLLECTION_HASH = 1, /* the members are fields, and have values */
    COLLECTION_SET = 2,
    COLLECTION_SORTED = 3, /* see sorted.h */
    COLLECTION_LIST = 4,   /* see list.h */
    COLLECTION_STREAM = 5, /* see stream.h */
};

enum collection_flags {
    COLLECTION_HASHED = 1, /* the layout is that of hashed.h */
    /* The next two flags decide what OBJECT ENCODING returns. Like in redis, they stay set. */
    COLLECTION_LARGE = 2,  /* the collection has had many or long members */
    COLLECTION_TEXT = 4,   /* a set that has had a member that is not an integer */
    COLLECTION_TIMED = 8,  /* a hash with fields that have a time to live */
    COLLECTION_DENSE = 16, /* the layout is that of dense.h */
    COLLECTION_ENCODING = COLLECTION_LARGE | COLLECTION_TEXT,
    COLLECTION_FLAGS = 15, /* those that can arrive */
};

/* The beginning of every image. */
struct collection_head {
    uint8_t kind, flags;
    uint16_t packed_count; /* not used if the image has a heap */
};

enum { PACKED_MAX = 2048, PACKED_HEAD = sizeof(struct collection_head) };

/* Fields expire at a *moment*, a time in milliseconds. This one means that a field does not expire. */
#define COLLECTION_NEVER ((double)INFINITY)

/* The result of adding or changing a member. With COLLECTION_FULL, nothing has changed. */
enum collection_set { COLLECTION_NEW, COLLECTION_KNOWN, COLLECTION_FULL };

/* Returns false to stop. */
typedef bool collection_visitor(void *arg, struct slice member, struct slice value, double moment);

static inline struct collection_head collection_head(const uint8_t *image)
{
    struct collection_head head;

    memcpy(&head, image, sizeof head);
    return head;
}

static inline bool collection_is_hashed(const uint8_t *image)
{
    return (image[1] & COLLECTION_HASHED) != 0;
}
static inline bool collection_is_dense(const uint8_t *image)
{
    return (image[1] & COLLECTION_DENSE) != 0;
}
static inline bool collection_has_values(enum collection_kind kind)
{
    return kind == COLLECTION_HASH || kind == COLLECTION_SORTED;
}

/* These two check data from other nodes: whether `kind` is a kind with members, and whether `value` is a
 * valid value for a member of this kind. */
bool collection_is_kind(uint8_t kind);
bool collection_may_hold(uint8_t kind, struct slice value);

/* Returns the flags that the collection gets when `member` with `value` has been added and it has `count`
 * members. */
uint8_t collection_flags_with(const struct collection_head *head, struct slice member, struct slice value,
                              uint32_t count);
/* The same if the caller knows whether the member is an integer. */
static inline uint8_t collection_flags_for(const struct collection_head *head, struct slice member,
                                           bool is_integer, struct slice value, uint32_t count)
{
    enum { LONG_BYTES = 64, FEW = 128, MANY = 512 };
    uint8_t flags = head->flags;

    if (head->kind == COLLECTION_SET && !is_integer)
        flags |= COLLECTION_TEXT;
    if (member.len > LONG_BYTES || value.len > LONG_BYTES || count > MANY ||
        ((head->kind == COLLECTION_SORTED || (flags & COLLECTION_TEXT)) && count > FEW))
        flags |= COLLECTION_LARGE;
    return flags;
}

uint32_t collection_count(const uint8_t *image);
/* Returns true if the key must be deleted because the collection is empty. A stream remains when it is
 * empty. */
bool collection_is_gone(const uint8_t *image);

/* The following functions also see fields that have expired, until they are removed. member_walk.h has more.
 */
/* Finds a member. Returns false if it does not exist. `value` and `moment` may be NULL. For kinds without
 * values, *value is empty. It is valid until this thread finds another member. */
bool collection_find_until(const uint8_t *image, struct slice member, struct slice *value, double *moment);
static inline bool collection_find(const uint8_t *image, struct slice member, struct slice *value)
{
    return collection_find_until(image, member, value, NULL);
}
/* Returns false if the member does not exist. */
bool collection_remove(uint8_t *image, struct slice member);
/* Returns the number of expired fields. */
uint32_t collection_overdue(const uint8_t *image, double now);
/* Returns the moment at which the next field expires, so that its memory can be freed. The second function
 * also says which field it is. */
double collection_next_due(const uint8_t *image);
double collection_next_due_field(const uint8_t *image, struct slice *field);
/* Adds this number of milliseconds to all times of expiry. */
void collection_shift_moments(uint8_t *image, double ms);
/* Converts the time at which a field expires. A cast is not enough: a double rounds the latest time up to
 * 2^63, and bytes from another node may have any number. */
static inline instant instant_of_moment(double moment)
{
    return (instant){moment >= 0x1p63 ? INT64_MAX : moment >= 1 ? (int64_t)moment : 1};
}

/* Returns true if all fields have expired. */
bool collection_is_spent(const uint8_t *image, double now);

/* Returns true if this is a set that contains only integers, and few enough that redis would keep them in
 * order. */
static inline bool collection_is_ordered(const uint8_t *image)
{
    return image[0] == COLLECTION_SET && (image[1] & COLLECTION_ENCODING) == 0;
}
/* Compares two integers in the form that slice_to_i64() accepts. Returns a number below 0, 0, or above 0. */
int collection_compare_integers(struct slice a, struct slice b);

/* These functions are for large collections, which are changed in place. hashed.h and chain.h describe
 * them. */
void collection_tidy(uint8_t *image);
bool collection_is_small(const uint8_t *image);
size_t collection_pack(uint8_t *run, const uint8_t *image);
size_t collection_could_be(const uint8_t *image, size_t len);
void collection_lengthen(uint8_t *image, size_t size);
void collection_shorten(uint8_t *image, size_t size);

/* Call this before an image that is not dense is written to a file. Its free space still contains removed
 * members, because clearing them at once would slow down each removal. Returns an image in which all unused
 * bytes are zero.
 *
 * A small image is copied to `run` if necessary, which must be a multiple of 8. A large one is cleared in
 * place, so the caller needs the lock of the shard. Other threads may have pinned it: only bytes without a
 * meaning change, and a second call writes nothing, so a checksum of the result stays valid. */
struct slice collection_scrub(struct slice image, uint8_t run[PACKED_MAX]);
/* Removes the fields that have expired from a hash with an index, and returns the new length. No other thread
 * may use the image. If all fields have expired, the result is that of portable_put_spent(). */
size_t collection_drop_expired(uint8_t *image, size_t len, double now);

/* Return the replies of TYPE (for the first byte of an image) and of OBJECT ENCODING. */
const char *collection_type(uint8_t kind);
const char *collection_encoding(const uint8_t *image);

/* Make an image from bytes that another node has sent. The bytes are checked completely.
 * collection_arrival_size() returns the length of the new image, or 0 if the bytes are invalid.
 * collection_arrive() writes it to `to`, which must be a multiple of 8. It returns false if it finds only now
 * that the bytes are invalid. `ahead`: this node's clock minus the clock of the other node, in
 * milliseconds. */
size_t collection_arrival_size(struct slice bytes);
bool collection_arrive(uint8_t *to, size_t size, struct slice bytes, int64_t ahead);
/* The same, and notes in `spent` (base/process/spent_pages.h) which of the bytes it has copied. */
struct spent_pages;
bool collection_arrive_spending(uint8_t *to, size_t size, struct slice bytes, int64_t ahead,
                                struct spent_pages *spent);

#endif
