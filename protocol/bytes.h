/* bytes.h - struct slice, a pointer and a length for bytes that belong to another part of the program; and
 * the conversion between numbers and text or bytes. */
#ifndef CORRAL_BYTES_H
#define CORRAL_BYTES_H

#include <endian.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* A slice never owns the memory that it points to. data may be NULL only if len is 0. */
struct slice {
    const uint8_t *data;
    size_t len;
};

static inline struct slice slice_of(const char *text)
{
    return (struct slice){(const uint8_t *)text, strlen(text)};
}
static inline bool slice_equals(struct slice a, struct slice b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0);
}
static inline bool slice_begins_with(struct slice s, struct slice prefix)
{
    return s.len >= prefix.len && (prefix.len == 0 || memcmp(s.data, prefix.data, prefix.len) == 0);
}
/* A comparison function for qsort() on slices. It compares bytes. If one slice is the beginning of the other,
 * the shorter one comes first. */
int slice_compare(const void *a, const void *b);
/* Returns true if both texts are equal, ignoring the case of ASCII letters. `text` must be in lower case. */
static inline bool slice_is(struct slice s, const char *text)
{
    size_t i;

    for (i = 0; i < s.len; i++) {
        uint8_t c = s.data[i];
        if (c >= 'A' && c <= 'Z')
            c = (uint8_t)(c | 0x20);
        if (text[i] == '\0' || c != (uint8_t)text[i])
            return false;
    }
    return text[i] == '\0';
}

/* Removes the next word from a text, and returns it. Words have blanks between them, and a ';' ends a list of
 * words. Returns an empty slice at the end of the list. */
struct slice list_word(const char **text);

/* Converts decimal text to an integer. The whole slice must be the number, without blanks or a leading '+'.
 * "-0", "01" and "" are refused, like in redis's string2ll. Returns false if the text is not such a number or
 * if the number does not fit. */
bool slice_to_i64(struct slice s, int64_t *out);
/* Converts a token like memcached's safe_strtoull: only digits, and leading zeros are allowed. */
bool slice_to_u64(struct slice s, uint64_t *out);
/* Writes v in decimal, returns the number of bytes (at most 20). No NUL. */
size_t u64_to_text_any(uint8_t *to, uint64_t v); /* the part of u64_to_text() that is rarely needed */
static inline size_t u64_to_text(uint8_t *to, uint64_t v)
{
    uint32_t n = (uint32_t)v;

    if (v < 100 || v >= 1000) /* most lengths have three digits */
        return u64_to_text_any(to, v);
    to[0] = (uint8_t)('0' + n / 100);
    to[1] = (uint8_t)('0' + n / 10 % 10);
    to[2] = (uint8_t)('0' + n % 10);
    return 3;
}
size_t i64_to_text(uint8_t *to, int64_t v); /* at most 20 */

/* Writes the lowest `bytes` bytes of the number, the lowest first. Returns the end. */
static inline uint8_t *number_put(uint8_t *to, uint64_t value, unsigned bytes)
{
    value = htole64(value);
    memcpy(to, &value, bytes);
    return to + bytes;
}
static inline uint64_t number_get(const uint8_t *from, unsigned bytes)
{
    uint64_t value = 0;

    memcpy(&value, from, bytes);
    return le64toh(value);
}

/* The same in network byte order. */
static inline uint8_t *big_endian_put(uint8_t *to, uint64_t value, size_t bytes)
{
    while (bytes-- > 0)
        *to++ = (uint8_t)(value >> 8 * bytes);
    return to;
}
static inline uint64_t big_endian_get(const uint8_t *from, size_t bytes)
{
    uint64_t value = 0;

    while (bytes-- > 0)
        value = value << 8 | *from++;
    return value;
}

#endif
