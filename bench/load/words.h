/* words.h - reads the words of a reply, for both parsers (load/reply.h and herd/reply.h).
 *
 * These functions are not those of the server, because a program that checks a server must not share its
 * parser. */
#ifndef CORRAL_BENCH_LOAD_WORDS_H
#define CORRAL_BENCH_LOAD_WORDS_H

#include <stdckdint.h>

#include "protocol/bytes.h"

static inline bool is_text(struct slice s, const char *text)
{
    return slice_equals(s, slice_of(text));
}

static inline bool starts_with(struct slice s, const char *text)
{
    return slice_begins_with(s, slice_of(text));
}

static inline bool is_memcache_error(struct slice line)
{
    return starts_with(line, "ERROR") || starts_with(line, "CLIENT_ERROR") ||
           starts_with(line, "SERVER_ERROR");
}

/* Cuts the next word off the beginning of `s`. Words are separated by blanks. */
static inline struct slice next_word(struct slice *s)
{
    const uint8_t *blank;
    struct slice word;

    while (s->len > 0 && s->data[0] == ' ') {
        s->data++;
        s->len--;
    }
    word = *s;
    blank = s->len > 0 ? memchr(s->data, ' ', s->len) : NULL;
    if (blank != NULL)
        word.len = (size_t)(blank - s->data);
    s->data += word.len;
    s->len -= word.len;
    return word;
}

/* Reads all 64 bits, because tokens and cas values can be any number. */
static inline bool to_unsigned(struct slice s, uint64_t *out)
{
    uint64_t value = 0;

    if (s.len == 0 || s.len > 20)
        return false;
    for (size_t i = 0; i < s.len; i++) {
        if (s.data[i] < '0' || s.data[i] > '9' || ckd_mul(&value, value, 10) ||
            ckd_add(&value, value, (uint64_t)(s.data[i] - '0')))
            return false;
    }
    *out = value;
    return true;
}

#endif
