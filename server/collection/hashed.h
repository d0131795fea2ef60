/* hashed.h - a large hash, set or sorted set: members and their hash index in one block of memory. Both
 * consist of pieces of a heap (heap.h).
 *
 *   image      head | heap: entries, and the index in segments
 *   entry      next entry in the same bucket (4) | only in a sorted set: the links of order.h (12) | the
 *              bytes of entry.h
 *   segment    1 (4) | first entry of each bucket (4 each)
 *
 * A field with a time to live is an entry with the links of order.h, too. Its time of expiry (8) is in front
 * of its value. So these fields form a sorted set within the hash, and finding the next field that expires,
 * or their number, is as fast as finding a member.
 *
 * There are about as many buckets as members. Buckets are added and removed one at a time (linear hashing): a
 * new bucket takes its entries from one other bucket, and the last bucket gives its entries back to the same
 * one. So the cost of a change does not depend on the number of members. A new segment is half or a third as
 * long as all segments before it together.
 *
 * The caller must hold the lock of the shard to change an image, and to read more than its head. If there is
 * no room for a change, nothing changes, and the caller must make the image longer first. */
#ifndef CORRAL_HASHED_H
#define CORRAL_HASHED_H

#include "server/collection/collection.h"
#include "server/collection/heap.h"

enum { HASHED_SEGMENTS = 49, HASHED_BUCKETS_MIN = 16 };

struct hashed {
    struct collection_head head;
    uint32_t count;
    uint32_t buckets;
    uint32_t order; /* the root of the tree (order.h), or 0 */
    /* for the hashes of the members, so that an attacker cannot choose members that fall into the same
     * bucket */
    uint64_t seed;
    struct heap heap;
    uint32_t segments[HASHED_SEGMENTS];
};

/* Returns the length of an image for `count` entries with a total of `entry_bytes` (entry.h), plus some free
 * space. Returns 0 if this exceeds the limit. */
size_t hashed_size(enum collection_kind kind, size_t entry_bytes, size_t count);
/* Writes an empty collection with `size` bytes. `image` must be a multiple of 8. */
void hashed_make(uint8_t *image, size_t size, enum collection_kind kind, uint8_t flags, uint64_t seed);

/* Adds or changes a member. COLLECTION_FULL means that nothing has changed: make the image longer, to at
 * least hashed_wants(). */
enum collection_set hashed_set(uint8_t *image, struct slice member, struct slice value);
/* Like hashed_set(), for a field of a hash that expires at `moment`, a time in milliseconds. With
 * COLLECTION_NEVER, the field does not expire. */
enum { HASHED_MOMENT_COST = 24 }; /* the most bytes that a time of expiry needs */
enum collection_set hashed_set_until(uint8_t *image, struct slice member, struct slice value, double moment);
bool hashed_remove(uint8_t *image, struct slice member);

/* These functions fill a new image at once. No member may be removed or replaced meanwhile, so that the
 * entries lie in the order in which they were added. hashed_append()       adds an entry, but not to the
 * index or the tree. Returns false if the image must be made longer, to at least hashed_wants()
 * hashed_index_wants()  returns the length that the image needs for its index, which may be the present one,
 *                       or 0 if this exceeds the limit
 * hashed_index()        adds the entries behind *at to the index, and moves *at. Begin with 0. Returns false
 * if a member exists twice hashed_order_all()    builds the tree. Returns false if there is not enough memory
 */
bool hashed_append(uint8_t *image, struct slice member, struct slice value, double moment);
size_t hashed_index_wants(const uint8_t *image);
bool hashed_index(uint8_t *image, uint32_t *at);
bool hashed_order_all(uint8_t *image);
/* Like hashed_order_all(), but slower. It needs no memory, so it cannot fail. */
void hashed_order_each(uint8_t *image);

/* Returns an image length that is enough to add this member. It is always longer than the current length.
 * Returns 0 if this exceeds the limit. */
size_t hashed_wants(const uint8_t *image, struct slice member, struct slice value, double moment);
/* Returns by how much an image of this size should grow at least. A larger step could be refused although
 * there is plenty of memory for the new member. */
static inline size_t hashed_step(size_t size)
{
    enum { HEADROOM_MAX = 1 << 20 };

    return size / 8 < HEADROOM_MAX ? size / 8 : HEADROOM_MAX;
}
/* Returns how many bytes of `more` new entries fit for sure, without the part that their buckets need. */
size_t hashed_room(const uint8_t *image, uint32_t more);
/* Call this after the image was made longer. */
void hashed_lengthen(uint8_t *image, size_t size);
/* Call this after `gone` members were removed at once. It moves entries together, so that free memory becomes
 * contiguous. This takes about as long as removing the members did. */
void hashed_gather(uint8_t *image, uint32_t gone);
/* Moves all entries together. Returns the least length to which the image can be cut then, which may be more
 * than it has. */
size_t hashed_gather_all(uint8_t *image);
/* Returns a shorter length to which the image can be cut now, or 0 if this is not worth the effort. */
size_t hashed_could_be(const uint8_t *image);
void hashed_shorten(uint8_t *image, size_t size);

/* See collection_scrub(). */
void hashed_scrub(uint8_t *image);

/* Returns true if so few members are left that the collection should become a small one again (dense.h). */
bool hashed_is_small(const uint8_t *image);

uint32_t hashed_count(const uint8_t *image);
uint64_t hashed_seed(const uint8_t *image);
uint32_t hashed_order(const uint8_t *image);
/* Prefetch the entry of a member, so that a later call finds it without waiting for memory. hashed_load()
 * does the first step. Each call of hashed_load_next() does one more, and gets the result of the step before.
 * Between two steps, do something else, for example a step for another member. */
uint32_t hashed_load(const uint8_t *image, struct slice member);
uint32_t hashed_load_next(const uint8_t *image, uint32_t next);
/* Returns the next member. Set *at to 0 before the first call. Most members come in the order in which they
 * were added. */
bool hashed_next(const uint8_t *image, uint32_t *at, struct slice *member, struct slice *value);
/* Returns a random member. Each member has the same probability. The result is a number that identifies the
 * member. There must be at least one member. */
uint32_t hashed_any(const uint8_t *image, uint64_t *rng, struct slice *member, struct slice *value);

/* Visits some members, like redis's SCAN. The cursor is 0 at the beginning and at the end. A member that
 * exists during the whole scan is visited at least once, even if the image changes between the calls. If it
 * has got another seed, the scan begins again; one of 8191 such changes goes unnoticed. */
enum { HASHED_POSITION_BITS = 18 }; /* the lowest bits of a cursor. They are 0 only if the cursor is */
uint64_t hashed_scan(const uint8_t *image, uint64_t cursor,
                     void (*visit)(void *arg, struct slice member, struct slice value), void *arg);

/* These functions also see fields that have expired, until they are removed. hashed_moment() returns the time
 * of expiry of the field that hashed_next() has just found with `at`. hashed_find_until() works like
 * collection_find_until(). hashed_overdue() returns the number of expired fields. hashed_next_due() returns
 * when the next field expires, and which one it is. */
double hashed_moment(const uint8_t *image, uint32_t at);
bool hashed_find_until(const uint8_t *image, struct slice member, struct slice *value, double *moment);
uint32_t hashed_overdue(const uint8_t *image, double now);
double hashed_next_due(const uint8_t *image, struct slice *member);
/* Adds this number of milliseconds to all times of expiry. */
void hashed_shift_moments(uint8_t *image, double ms);

/* Make an image from untrusted bytes. Duplicate members and offsets outside of the bytes are refused.
 * hashed_size_of() returns the length of the new image, which is rarely more than `len`, or 0 if the bytes
 * are invalid. `to` must have this size. The new image has the same seed, so a scan can go on. */
size_t hashed_size_of(const uint8_t *from, size_t len);
bool hashed_take_over(uint8_t *to, size_t size, const uint8_t *from, size_t len, double ahead,
                      struct spent_pages *spent);

/* Like packed_read(). Also returns false if there are more than `most` members. */
bool hashed_read(struct slice bytes, uint32_t most, collection_visitor *visit, void *arg);

void hashed_check(const uint8_t *image);

#endif
