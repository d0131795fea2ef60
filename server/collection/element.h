/* element.h - an element of a list as bytes, which can be read forwards and backwards.
 *
 *   code | payload | code
 *
 *   code up to 239     text with this number of bytes
 *   240                32 bits of length, the text, the length again
 *   241 to 248         an integer with 1 to 8 bytes, lowest byte first
 *
 * If the text is an integer and the integer is shorter, it is stored as an integer. So each text has exactly
 * one form, and a search can compare bytes. */
#ifndef CORRAL_ELEMENT_H
#define CORRAL_ELEMENT_H

#include "protocol/bytes.h"

enum {
    ELEMENT_LONG = 240,
    ELEMENT_INTEGER = 240, /* plus the number of its bytes */
    ELEMENT_SHORTEST = 2,
    ELEMENT_DIGITS = 20, /* room for an integer as text */
};

/* An element that will be written or searched for. */
struct element {
    uint8_t code;
    uint64_t number;   /* little-endian */
    struct slice text; /* not used for an integer */
};

static inline struct element element_of(struct slice text)
{
    uint8_t code = text.len < ELEMENT_LONG ? (uint8_t)text.len : ELEMENT_LONG;
    unsigned bytes = 1;
    int64_t v = 0;

    if (text.len >= 2 && text.len <= ELEMENT_DIGITS && text.data[0] <= '9' && slice_to_i64(text, &v)) {
        while (bytes < 8 && (v < -(INT64_C(1) << (8 * bytes - 1)) || v >= INT64_C(1) << (8 * bytes - 1)))
            bytes++;
        if (bytes < text.len)
            code = (uint8_t)(ELEMENT_INTEGER + bytes);
    }
    /* One expression, because copying a struct whose bytes were just written makes the processor wait. */
    return (struct element){code, htole64((uint64_t)v), text};
}

static inline size_t element_size(const struct element *e)
{
    if (e->code > ELEMENT_INTEGER)
        return 2 + (size_t)(e->code - ELEMENT_INTEGER);
    return e->text.len + (e->code == ELEMENT_LONG ? 10 : 2);
}

static inline void element_put(uint8_t *to, const struct element *e)
{
    size_t size = element_size(e);
    uint32_t len = (uint32_t)e->text.len;

    to[0] = to[size - 1] = e->code;
    if (e->code > ELEMENT_INTEGER) {
        memcpy(to + 1, &e->number, size - 2);
        return;
    }
    if (e->code == ELEMENT_LONG) {
        memcpy(to + 1, &len, sizeof len);
        memcpy(to + size - 5, &len, sizeof len);
        to += 4;
    }
    if (len > 0)
        memcpy(to + 1, e->text.data, len);
}

static inline size_t element_size_by(uint8_t code, const uint8_t *len_at)
{
    uint32_t len;

    if (code < ELEMENT_LONG)
        return (size_t)code + 2;
    if (code > ELEMENT_INTEGER)
        return 2 + (size_t)(code - ELEMENT_INTEGER);
    memcpy(&len, len_at, sizeof len);
    return (size_t)len + 10;
}
/* Return the size of the element that begins at `at`, and of the element that ends before `end`. */
static inline size_t element_size_at(const uint8_t *at)
{
    return element_size_by(at[0], at + 1);
}
static inline size_t element_size_before(const uint8_t *end)
{
    return element_size_by(end[-1], end - 5);
}

/* Returns the text of the element. The text of an integer is written into `digits`. */
static inline struct slice element_get(const uint8_t *at, uint8_t digits[ELEMENT_DIGITS])
{
    uint64_t v = 0;
    unsigned bytes;

    if (at[0] < ELEMENT_LONG)
        return (struct slice){at + 1, at[0]};
    if (at[0] == ELEMENT_LONG)
        return (struct slice){at + 5, element_size_at(at) - 10};
    bytes = at[0] - ELEMENT_INTEGER;
    for (unsigned i = 0; i < bytes; i++)
        v |= (uint64_t)at[1 + i] << (8 * i);
    if (bytes < 8 && (at[bytes] & 0x80))
        v |= ~UINT64_C(0) << (8 * bytes);
    return (struct slice){digits, i64_to_text(digits, (int64_t)v)};
}

/* Returns true if the element that begins at `at` is equal to `e`. */
static inline bool element_is(const uint8_t *at, const struct element *e)
{
    if (at[0] != e->code)
        return false;
    if (e->code > ELEMENT_INTEGER)
        return memcmp(at + 1, &e->number, e->code - ELEMENT_INTEGER) == 0;
    if (e->code < ELEMENT_LONG)
        return memcmp(at + 1, e->text.data, e->text.len) == 0;
    return element_size_at(at) == element_size(e) && memcmp(at + 5, e->text.data, e->text.len) == 0;
}

#endif
