/* dense_view.h - decodes the members of a dense collection (dense.h) or of its draft
 * (dense_draft.h). Both consist of the same parts:
 *
 *   body      The texts, one entry after the other. In a hash, an entry is the length of the field (entry.h),
 *             the field and the value. Otherwise, it is only the member.
 *   tags      One byte of the hash of each member. A search scans these bytes with memchr().
 *   highs     Only if all members are integers. They are not in the body then. The lowest byte of an integer
 *             can be computed from its tag, and these are the other bytes.
 *   sizes     The length of each entry. An entry begins at the sum of the sizes before it.
 *   numbers   The scores of a sorted set, or the times at which the fields of a hash expire. With 8 bytes,
 *             they are doubles. With fewer, they are integers.
 *
 * The last four are columns with one cell for each member. The cells of a column have the same width, which
 * may be 0. At least 8 bytes must be readable before each part, because a cell is loaded as the end of a
 * word.
 *
 * The value of a field is its text, unless its first byte is one with which no text in UTF-8 begins:
 *
 *   0x80 + the lowest 6 bits | the other bytes     an integer that is not negative
 *   0xc0 | text                                    a text that begins with a byte from 0x80 to 0xc0 */
#ifndef CORRAL_DENSE_VIEW_H
#define CORRAL_DENSE_VIEW_H

#include "server/collection/collection.h"
#include "server/collection/entry.h"

struct dense_view {
    const uint8_t *body, *tags, *highs, *sizes, *numbers;
    uint32_t count, body_len;
    uint8_t kind;
    bool has_integers; /* the members are in `tags` and `highs` */
    bool has_lengths;  /* each entry begins with the length of its member */
    uint8_t high_width, size_width, number_width;
};

/* Room for the parts of an entry that are not stored in the form in which the callers need them. */
struct dense_texts {
    uint8_t member[20], value[20];
};

/* ---- cells ---- */

static inline uint64_t word_before(const uint8_t *end)
{
    return number_get(end - sizeof(uint64_t), sizeof(uint64_t));
}
static inline int64_t cell_get(const uint8_t *column, uint32_t index, unsigned width)
{
    return width != 0 ? (int64_t)word_before(column + (index + 1) * width) >> (64 - 8 * width) : 0;
}

static inline uint32_t dense_size_at(const struct dense_view *v, uint32_t index)
{
    if (v->size_width == 1)
        return v->sizes[index];
    return v->size_width == 0 ? 0 : (uint32_t)number_get(v->sizes + 2 * index, 2);
}

/* Returns the length of the entries from `first` up to `end`. It adds four sums of 16 bits at a time, which
 * cannot overflow, because the whole body is shorter than 64 KB. */
static inline uint32_t dense_sizes_between(const struct dense_view *v, uint32_t first, uint32_t end)
{
    const uint64_t odd = v->size_width == 1 ? UINT64_C(0xff00ff00ff00ff00) : 0;
    const uint8_t *sizes = v->sizes + first * v->size_width;
    uint32_t left = (end - first) * v->size_width;
    uint64_t sums = 0, word;

    for (; left >= sizeof word; left -= (uint32_t)sizeof word) {
        word = word_before(sizes + left);
        sums += (word & ~odd) + ((word & odd) >> 8);
    }
    word = left != 0 ? word_before(sizes + left) >> (64 - 8 * left) : 0;
    sums += (word & ~odd) + ((word & odd) >> 8);
    return (uint32_t)(sums * UINT64_C(0x0001000100010001) >> 48);
}

/* Returns the score of a member, or the time at which a field expires. */
static inline double dense_number_at(const struct dense_view *v, uint32_t index)
{
    double number;

    if (v->number_width != sizeof number)
        return v->number_width != 0 ? (double)cell_get(v->numbers, index, v->number_width) : COLLECTION_NEVER;
    memcpy(&number, v->numbers + index * sizeof number, sizeof number);
    return number;
}

/* ---- members ---- */

/* The tags have no secret seed. If an attacker makes them all equal, a search is as slow as in redis. */
#define DENSE_MIXER UINT64_C(0x9e3779b97f4a7c15)

/* Converts the lowest byte of an integer into its tag, and back. Many ids have the same lowest byte. */
static inline uint8_t dense_mix_low(int64_t high, uint8_t low)
{
    return low ^ (uint8_t)((uint64_t)high * DENSE_MIXER >> 56);
}
static inline int64_t dense_integer_at(const struct dense_view *v, uint32_t index)
{
    int64_t high = cell_get(v->highs, index, v->high_width);

    return high * 256 + dense_mix_low(high, v->tags[index]);
}

/* Which member an entry is, and where it begins in the body. */
struct dense_place {
    uint32_t index, at;
};

/* Returns the text of the member, and sets *rest to the bytes of the entry behind it. */
static inline struct slice dense_cut(const struct dense_view *v, struct dense_place place, struct slice *rest)
{
    const uint8_t *entry = v->body + place.at, *end = entry + dense_size_at(v, place.index);
    struct slice member = {entry, v->has_integers ? 0 : (size_t)(end - entry)};

    if (v->has_lengths)
        piece_get(entry, &member);
    rest->data = member.data + member.len;
    rest->len = (size_t)(end - rest->data);
    return member;
}

/* ---- values of fields ---- */

enum { DENSE_INTEGER = 0x80, DENSE_ESCAPE = 0xc0, DENSE_LOW_BITS = 6 };

/* Decodes the value of a member. `rest` comes from dense_cut(). A score with 8 bytes stays where it is. */
static inline struct slice dense_value(const struct dense_view *v, uint32_t index, struct slice rest,
                                       struct dense_texts *texts)
{
    uint64_t integer;

    if (v->kind == COLLECTION_SORTED) {
        if (v->number_width == sizeof(double))
            return (struct slice){v->numbers + index * sizeof(double), sizeof(double)};
        memcpy(texts->value, &(double){dense_number_at(v, index)}, sizeof(double));
        return (struct slice){texts->value, sizeof(double)};
    }
    if (rest.len == 0 || rest.data[0] < DENSE_INTEGER || rest.data[0] > DENSE_ESCAPE)
        return rest;
    if (rest.data[0] == DENSE_ESCAPE)
        return (struct slice){rest.data + 1, rest.len - 1};
    integer = rest.len > 1 ? word_before(rest.data + rest.len) >> (72 - 8 * rest.len) : 0;
    integer = (integer << DENSE_LOW_BITS) + rest.data[0] - DENSE_INTEGER;
    return (struct slice){texts->value, u64_to_text(texts->value, integer)};
}

/* ---- walking ---- */

struct dense_walk {
    struct dense_view view;
    struct dense_place next;
    struct dense_texts texts;
};

/* Decodes the entry at walk->next. The results are valid until the next call for this walk. */
[[gnu::always_inline]] static inline void dense_walk_read(struct dense_walk *walk, struct slice *member,
                                                          struct slice *value)
{
    const struct dense_view *v = &walk->view;
    struct slice rest, text = dense_cut(v, walk->next, &rest);

    if (v->has_integers)
        text = (struct slice){walk->texts.member,
                              i64_to_text(walk->texts.member, dense_integer_at(v, walk->next.index))};
    *value = dense_value(v, walk->next.index, rest, &walk->texts);
    *member = text;
}

[[gnu::always_inline]] static inline bool dense_walk_next(struct dense_walk *walk, struct slice *member,
                                                          struct slice *value)
{
    struct dense_place place = walk->next;
    uint32_t size;

    if (place.index >= walk->view.count)
        return false;
    size = dense_size_at(&walk->view, place.index);
    dense_walk_read(walk, member, value);
    walk->next = (struct dense_place){place.index + 1, place.at + size};
    return true;
}

static inline bool dense_walk_back(struct dense_walk *walk, struct slice *member, struct slice *value)
{
    if (walk->next.index == 0)
        return false;
    walk->next.at -= dense_size_at(&walk->view, --walk->next.index);
    dense_walk_read(walk, member, value);
    return true;
}

/* Returns when the field expires that dense_walk_next() has just found. */
static inline double dense_walk_moment(const struct dense_walk *walk)
{
    return walk->view.kind == COLLECTION_HASH ? dense_number_at(&walk->view, walk->next.index - 1)
                                              : COLLECTION_NEVER;
}

#endif
