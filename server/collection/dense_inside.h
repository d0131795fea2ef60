/* dense_inside.h - searches and encodes the parts of dense_view.h, for dense.c and dense_draft.c. */
#ifndef CORRAL_DENSE_INSIDE_H
#define CORRAL_DENSE_INSIDE_H

#include "server/collection/dense_view.h"

/* Returns a part of the view of this image, so that it can be changed. */
static inline uint8_t *part(uint8_t *image, const uint8_t *of_view)
{
    return image + (of_view - image);
}

/* ---- cells ---- */

static inline void cell_put(uint8_t *column, uint32_t index, unsigned width, int64_t number)
{
    if (width == 1) {
        column[index] = (uint8_t)number;
        return;
    }
    for (unsigned i = 0; i < width; i++)
        column[index * width + i] = (uint8_t)(number >> 8 * i);
}
/* Returns how many bytes a cell needs for this number, which is at least 1. */
static inline uint8_t cell_width(int64_t number)
{
    return (uint8_t)(1 + (63 - __builtin_clrsbll(number)) / 8);
}

static inline unsigned dense_size_width(size_t size)
{
    return size == 0 ? 0 : size <= UINT8_MAX ? 1 : 2;
}

static inline void dense_number_put(uint8_t *column, uint32_t index, unsigned width, double number)
{
    if (width == sizeof number)
        memcpy(column + index * sizeof number, &number, sizeof number);
    else if (width != 0)
        cell_put(column, index, width, (int64_t)number);
}
static inline uint8_t dense_score_width(double score)
{
    bool is_integer = fabs(score) <= 0x1p53 && (double)(int64_t)score == score;

    return is_integer && (score != 0 || !signbit(score)) ? cell_width((int64_t)score) : sizeof score;
}

/* ---- texts ---- */

/* Most texts have 8 to 16 bytes. Two words that may overlap are faster then than a call of the C library. */
static inline bool is_two_words(size_t len)
{
    return len - sizeof(uint64_t) <= sizeof(uint64_t);
}

static inline bool dense_text_is(struct slice a, struct slice b)
{
    if (a.len != b.len || !is_two_words(a.len))
        return slice_equals(a, b);
    return word_before(a.data + a.len) == word_before(b.data + a.len) &&
           number_get(a.data, sizeof(uint64_t)) == number_get(b.data, sizeof(uint64_t));
}

static inline uint8_t *dense_text_put(uint8_t *to, struct slice text)
{
    if (is_two_words(text.len)) {
        memcpy(to, text.data, sizeof(uint64_t));
        memcpy(to + text.len - sizeof(uint64_t), text.data + text.len - sizeof(uint64_t), sizeof(uint64_t));
    } else if (text.len > 0) {
        memcpy(to, text.data, text.len);
    }
    return to + text.len;
}

/* ---- members ---- */

static inline uint8_t dense_tag_of_text(struct slice text)
{
    uint64_t hash = text.len;

    if (text.len < sizeof hash) {
        for (size_t i = 0; i < text.len; i++)
            hash = hash << 8 | text.data[i];
        return (uint8_t)(hash * DENSE_MIXER >> 56);
    }
    for (size_t end = sizeof hash; end < text.len; end += sizeof hash) {
        hash = (hash ^ word_before(text.data + end)) * DENSE_MIXER;
        hash ^= hash >> 32;
    }
    return (uint8_t)((hash ^ word_before(text.data + text.len)) * DENSE_MIXER >> 56);
}

static inline uint8_t dense_member_width(int64_t integer)
{
    return (uint8_t)(1 + (integer >> 8 != 0 ? cell_width(integer >> 8) : 0));
}

/* A member that will be searched for or added. */
struct dense_key {
    struct slice text;
    bool is_integer; /* only set if the collection has integers */
    uint8_t tag;
    int64_t integer;
};

[[gnu::always_inline]] static inline struct dense_key dense_key_of(struct slice member, bool has_integers)
{
    struct dense_key key = {.text = member};
    int64_t integer;

    if (has_integers && slice_to_i64(member, &integer)) {
        key.is_integer = true;
        key.integer = integer;
        key.tag = dense_mix_low(integer >> 8, (uint8_t)integer);
    } else {
        key.tag = dense_tag_of_text(member);
    }
    return key;
}

/* Like memchr(), which is slower for a few tags. */
static inline const uint8_t *dense_next_tag(const uint8_t *at, const uint8_t *end, uint8_t tag)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);

    if (end - at > 24)
        return memchr(at, tag, (size_t)(end - at));
    for (; at < end; at += sizeof ones) {
        size_t len = end - at < 8 ? (size_t)(end - at) : 8;
        uint64_t differences = (word_before(at + len) >> (64 - 8 * len)) ^ tag * ones;
        uint64_t zeros = (differences - ones) & ~differences & ones << 7;

        if (zeros != 0)
            return (size_t)__builtin_ctzll(zeros) / 8 < len ? at + __builtin_ctzll(zeros) / 8 : NULL;
        if (len < sizeof ones)
            break;
    }
    return NULL;
}

[[gnu::always_inline]] static inline bool dense_search(const struct dense_view *v,
                                                       const struct dense_key *key, struct dense_place *place)
{
    const uint8_t *tag = v->tags, *end = tag + v->count;
    struct slice rest;

    *place = (struct dense_place){0, 0};
    if (key->is_integer != v->has_integers)
        return false;
    for (; (tag = dense_next_tag(tag, end, key->tag)) != NULL; tag++) {
        uint32_t index = (uint32_t)(tag - v->tags);

        if (key->is_integer && cell_get(v->highs, index, v->high_width) != key->integer >> 8)
            continue;
        if (index - place->index <= v->count - index)
            place->at += dense_sizes_between(v, place->index, index);
        else
            place->at = v->body_len - dense_sizes_between(v, index, v->count);
        place->index = index;
        if (key->is_integer || dense_text_is(dense_cut(v, *place, &rest), key->text))
            return true;
    }
    return false;
}

/* Returns how many integers of an ordered set are less than this one. */
static inline uint32_t dense_integers_below(const struct dense_view *v, int64_t integer)
{
    uint32_t below = 0;

    if (v->count == 0 || dense_integer_at(v, v->count - 1) < integer)
        return v->count;
    for (uint32_t left = v->count; left > 1; left -= left / 2)
        below += dense_integer_at(v, below + left / 2 - 1) < integer ? left / 2 : 0;
    return below;
}

/* ---- entries ---- */

/* An entry that will be written. */
struct dense_entry {
    bool has_length;
    uint8_t code_len, code[9]; /* the bytes before the text of the value */
    struct slice member, value;
    size_t size;
};

[[gnu::always_inline]] static inline void dense_entry_of(struct dense_entry *e, const struct dense_view *v,
                                                         struct slice member, struct slice value)
{
    int64_t integer;

    e->has_length = v->has_lengths;
    e->member = (struct slice){member.data, v->has_integers ? 0 : member.len};
    e->value = (struct slice){value.data, v->kind == COLLECTION_HASH ? value.len : 0};
    e->code_len = 0;
    if (e->value.len > 1 && value.data[0] >= '1' && value.data[0] <= '9' && slice_to_i64(value, &integer)) {
        uint64_t high = (uint64_t)integer >> DENSE_LOW_BITS;

        e->code[0] = (uint8_t)(DENSE_INTEGER + integer % (1 << DENSE_LOW_BITS));
        number_put(e->code + 1, high, sizeof high);
        e->code_len = (uint8_t)(1 + (high != 0 ? (71 - __builtin_clzll(high)) / 8 : 0));
        e->value.len = 0;
    } else if (e->value.len > 0 && value.data[0] >= DENSE_INTEGER && value.data[0] <= DENSE_ESCAPE) {
        e->code[e->code_len++] = DENSE_ESCAPE;
    }
    e->size = (e->has_length ? piece_size(e->member.len) : e->member.len) + e->code_len + e->value.len;
}

[[gnu::always_inline]] static inline void dense_entry_put(uint8_t *to, const struct dense_entry *e)
{
    if (e->has_length && e->member.len >= PIECE_LONG) {
        to = piece_put(to, e->member);
    } else {
        if (e->has_length)
            *to++ = (uint8_t)e->member.len;
        to = dense_text_put(to, e->member);
    }
    for (unsigned i = 0; i < e->code_len; i++)
        *to++ = e->code[i];
    dense_text_put(to, e->value);
}

#endif
