/* entry.h - a member and its value as bytes.
 *
 *   length | bytes of the member | length | bytes of the value
 *
 * The second half only exists if members have values. A length below 255 takes one byte. A longer one takes a
 * byte 255 and 32 bits. */
#ifndef CORRAL_ENTRY_H
#define CORRAL_ENTRY_H

#include "protocol/bytes.h"

enum { PIECE_LONG = 255 };

static inline size_t piece_size(size_t len)
{
    return len + (len < PIECE_LONG ? 1 : 5);
}
static inline uint8_t *piece_put(uint8_t *to, struct slice bytes)
{
    uint32_t len = (uint32_t)bytes.len;

    if (bytes.len < PIECE_LONG) {
        *to++ = (uint8_t)bytes.len;
    } else {
        *to++ = PIECE_LONG;
        memcpy(to, &len, sizeof len);
        to += sizeof len;
    }
    if (bytes.len > 0)
        memcpy(to, bytes.data, bytes.len);
    return to + bytes.len;
}
/* Like piece_put(), with the concatenation of two parts. */
static inline uint8_t *piece_put_two(uint8_t *to, struct slice head, struct slice tail)
{
    size_t len = head.len + tail.len;
    uint32_t long_len = (uint32_t)len;

    *to++ = len < PIECE_LONG ? (uint8_t)len : PIECE_LONG;
    if (len >= PIECE_LONG) {
        memcpy(to, &long_len, sizeof long_len);
        to += sizeof long_len;
    }
    memcpy(to, head.data, head.len);
    if (tail.len > 0)
        memcpy(to + head.len, tail.data, tail.len);
    return to + len;
}
/* Reads bytes that piece_put() has written. Returns the first byte behind them. */
static inline const uint8_t *piece_get(const uint8_t *at, struct slice *bytes)
{
    uint32_t len = *at++;

    if (__builtin_expect(len == PIECE_LONG, 0)) {
        memcpy(&len, at, sizeof len);
        at += sizeof len;
    }
    *bytes = (struct slice){at, len};
    return at + len;
}
/* Reads untrusted bytes up to `end`. Returns NULL if they are invalid. `long_from` is the least length that
 * is written in the long form. */
static inline const uint8_t *piece_check_from(const uint8_t *at, const uint8_t *end, uint32_t long_from,
                                              struct slice *bytes)
{
    uint32_t len;

    if (at == NULL || at == end)
        return NULL;
    if (*at == PIECE_LONG) {
        if (end - at < 5)
            return NULL;
        memcpy(&len, at + 1, sizeof len);
        if (len < long_from || len > (size_t)(end - at) - 5)
            return NULL;
    } else if (*at >= end - at) {
        return NULL;
    }
    return piece_get(at, bytes);
}
static inline const uint8_t *piece_check(const uint8_t *at, const uint8_t *end, struct slice *bytes)
{
    return piece_check_from(at, end, PIECE_LONG, bytes);
}

static inline size_t entry_size(struct slice member, struct slice value, bool has_value)
{
    return piece_size(member.len) + (has_value ? piece_size(value.len) : 0);
}
static inline uint8_t *entry_put(uint8_t *to, struct slice member, struct slice value, bool has_value)
{
    to = piece_put(to, member);
    return has_value ? piece_put(to, value) : to;
}
static inline const uint8_t *entry_get(const uint8_t *at, struct slice *member, struct slice *value,
                                       bool has_value)
{
    at = piece_get(at, member);
    if (has_value)
        return piece_get(at, value);
    *value = (struct slice){at, 0};
    return at;
}

#endif
