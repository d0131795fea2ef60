/* packed_member.h - a member of a small collection and its value as bytes. The format is that of entry.h, but
 * the values of a hash can also be numbers, because many of them are counters, times and ids. A value is
 * stored as a number if this is shorter than its text.
 *
 *   length below 253 | bytes        253 | number (4)        254 | number (8)        255 | length (4) | bytes
 *
 * While code searches a member, a number is represented by its bytes and a special length (MARK_HALF or
 * MARK_WIDE). member_text() converts it to text when the right member has been found. */
#ifndef CORRAL_PACKED_MEMBER_H
#define CORRAL_PACKED_MEMBER_H

#include "server/collection/collection.h"
#include "server/collection/entry.h"

enum { VALUE_HALF = 253, VALUE_WIDE = 254, MEMBER_DIGITS = 20 };
#define MARK_HALF (SIZE_MAX - 1)
#define MARK_WIDE SIZE_MAX

/* Returns the number of bytes if the text is stored as a number, or 0 if it stays a text. */
static inline size_t number_width(struct slice text, int64_t *number)
{
    if (text.len <= sizeof(int32_t) || text.len > MEMBER_DIGITS || text.data[0] > '9' ||
        !slice_to_i64(text, number))
        return 0;
    if (*number == (int32_t)*number)
        return sizeof(int32_t);
    return text.len > sizeof *number ? sizeof *number : 0;
}

/* Does the same as slice_equals(), but is faster when many members are compared. Most of them differ in the
 * last byte, for example if they are numbered, and then memcmp() is not called. */
static inline bool member_is(struct slice a, struct slice b)
{
    return a.len == b.len &&
           (a.len == 0 || (a.data[a.len - 1] == b.data[a.len - 1] && memcmp(a.data, b.data, a.len) == 0));
}

/* Returns the value in the form in which value_put() writes it. If that is a number, it is in *number. */
static inline struct slice value_shorten(struct slice value, int64_t *number)
{
    size_t width = number_width(value, number);

    if (width == 0)
        return value;
    return (struct slice){(const uint8_t *)number, width == sizeof(int32_t) ? MARK_HALF : MARK_WIDE};
}

static inline size_t member_size(struct slice member, struct slice value, uint8_t kind)
{
    if (kind != COLLECTION_HASH)
        return entry_size(member, value, collection_has_values(kind));
    return piece_size(member.len) + (value.len == MARK_HALF   ? 1 + sizeof(int32_t)
                                     : value.len == MARK_WIDE ? 1 + sizeof(int64_t)
                                     : value.len < VALUE_HALF ? 1 + value.len
                                                              : 5 + value.len);
}

static inline uint8_t *value_put(uint8_t *to, struct slice value)
{
    uint32_t len = (uint32_t)value.len;

    if (value.len < VALUE_HALF)
        return piece_put(to, value);
    if (value.len >= MARK_HALF) { /* little-endian, like all numbers in images */
        size_t width = value.len == MARK_HALF ? sizeof(int32_t) : sizeof(int64_t);

        *to = value.len == MARK_HALF ? VALUE_HALF : VALUE_WIDE;
        memcpy(to + 1, value.data, width);
        return to + 1 + width;
    }
    *to++ = PIECE_LONG;
    memcpy(to, &len, sizeof len);
    memcpy(to + sizeof len, value.data, value.len);
    return to + sizeof len + value.len;
}

static inline uint8_t *member_put(uint8_t *to, struct slice member, struct slice value, uint8_t kind)
{
    if (kind != COLLECTION_HASH)
        return entry_put(to, member, value, collection_has_values(kind));
    return value_put(piece_put(to, member), value);
}

static inline const uint8_t *value_get(const uint8_t *at, struct slice *value)
{
    if (__builtin_expect(*at != VALUE_HALF && *at != VALUE_WIDE, 1))
        return piece_get(at, value);
    *value = (struct slice){at + 1, *at == VALUE_HALF ? MARK_HALF : MARK_WIDE};
    return at + 1 + (*at == VALUE_HALF ? sizeof(int32_t) : sizeof(int64_t));
}

static inline const uint8_t *member_get(const uint8_t *at, struct slice *member, struct slice *value,
                                        uint8_t kind)
{
    if (kind != COLLECTION_HASH)
        return entry_get(at, member, value, collection_has_values(kind));
    return value_get(piece_get(at, member), value);
}

/* Reads untrusted bytes up to `end`. Returns NULL if they are invalid. */
static inline const uint8_t *value_check(const uint8_t *at, const uint8_t *end, struct slice *value)
{
    size_t width = at == NULL || at == end ? 0 : *at == VALUE_HALF ? 4 : *at == VALUE_WIDE ? 8 : 0;

    if (width == 0)
        return piece_check_from(at, end, VALUE_HALF, value);
    return (size_t)(end - at) > width ? value_get(at, value) : NULL;
}

static inline void member_text(struct slice *value, uint8_t digits[MEMBER_DIGITS])
{
    int64_t wide;
    int32_t half;

    if (__builtin_expect(value->len < MARK_HALF, 1))
        return;
    if (value->len == MARK_WIDE) {
        memcpy(&wide, value->data, sizeof wide);
    } else {
        memcpy(&half, value->data, sizeof half);
        wide = half;
    }
    *value = (struct slice){digits, i64_to_text(digits, wide)};
}

#endif
