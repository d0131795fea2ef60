#include "server/collection/dense.h"

#include "server/base/check.h"
#include "server/collection/dense_draft.h"
#include "server/collection/dense_inside.h"
#include "server/collection/hashed.h"
#include "server/collection/sorted.h"

static_assert(sizeof(struct dense) >= sizeof(uint64_t), "cells are loaded as the end of a word");
static_assert(DENSE_BODY_MAX <= UINT16_MAX, "sizes and their sums have 16 bits");

size_t dense_make(uint8_t *image, enum collection_kind kind, uint8_t flags)
{
    struct dense h = {.head = {(uint8_t)kind, (flags & COLLECTION_ENCODING) | COLLECTION_DENSE}};

    memcpy(image, &h, sizeof h);
    return sizeof h;
}

/* ---- times of expiry ---- */

static bool is_timed(const uint8_t *image)
{
    return (image[1] & COLLECTION_TIMED) != 0;
}

/* The earliest time is like one more cell of its column. */
static double due_of(const struct dense_view *v)
{
    return dense_number_at(v, v->count);
}

static void put_due(uint8_t *image, const struct dense_view *v, double due)
{
    dense_number_put(part(image, v->numbers), v->count, sizeof due, due);
}

/* Call this after the time of a field has changed, or after fields were removed whose earliest time was
 * `before`. Often, many fields have the same time, and then the search ends at the first of them. */
static void update_due(uint8_t *image, const struct dense_view *v, double before, double moment)
{
    double due = due_of(v), least = COLLECTION_NEVER;

    if (moment <= due) {
        put_due(image, v, moment);
    } else if (before == due) {
        for (uint32_t i = 0; i < v->count && least != due; i++)
            least = dense_number_at(v, i) < least ? dense_number_at(v, i) : least;
        put_due(image, v, least);
    }
}

static void put_moment(uint8_t *image, const struct dense_view *v, uint32_t index, double moment)
{
    double before = dense_number_at(v, index);

    dense_number_put(part(image, v->numbers), index, sizeof moment, moment);
    update_due(image, v, before, moment);
}

uint32_t dense_overdue(const uint8_t *image, double now)
{
    uint32_t overdue = 0;
    struct dense_view v;

    dense_view_of(&v, image);
    if (!is_timed(image) || due_of(&v) > now)
        return 0;
    for (uint32_t i = 0; i < v.count; i++)
        overdue += dense_number_at(&v, i) <= now;
    return overdue;
}

double dense_next_due(const uint8_t *image, struct slice *field)
{
    struct dense_view v;
    struct slice value;
    uint32_t index = 0;
    double due;

    dense_view_of(&v, image);
    due = is_timed(image) ? due_of(&v) : COLLECTION_NEVER;
    if (field == NULL || due == COLLECTION_NEVER)
        return due;
    while (dense_number_at(&v, index) != due)
        index++;
    CHECK(index < v.count);
    dense_at(image, index, field, &value);
    return due;
}

void dense_shift_moments(uint8_t *image, double ms)
{
    struct dense_view v;

    dense_view_of(&v, image);
    for (uint32_t i = 0; is_timed(image) && i <= v.count; i++)
        dense_number_put(part(image, v.numbers), i, sizeof ms, dense_number_at(&v, i) + ms);
}

void dense_forget_moments(uint8_t *image)
{
    struct dense h = dense_head(image);

    if (!is_timed(image) || dense_next_due(image, NULL) != COLLECTION_NEVER)
        return;
    h.head.flags &= (uint8_t)~COLLECTION_TIMED;
    h.number_width = 0;
    memcpy(image, &h, sizeof h);
}

/* ---- reading ---- */

bool dense_find_until(const uint8_t *image, struct slice member, struct slice *value, double *moment)
{
    static thread_local struct dense_texts texts;
    struct dense_place place;
    struct dense_view v;
    struct dense_key key;
    struct slice rest;

    dense_view_of(&v, image);
    key = dense_key_of(member, v.has_integers);
    if (!dense_search(&v, &key, &place))
        return false;
    if (value != NULL) {
        dense_cut(&v, place, &rest);
        *value = dense_value(&v, place.index, rest, &texts);
    }
    if (moment != NULL)
        *moment = is_timed(image) ? dense_number_at(&v, place.index) : COLLECTION_NEVER;
    return true;
}

void dense_at(const uint8_t *image, uint32_t index, struct slice *member, struct slice *value)
{
    static thread_local struct dense_walk walk;

    dense_walk_begin(&walk, image, index);
    CHECK(dense_walk_next(&walk, member, value));
}

enum { FEW = 8 }; /* so many members are compared one by one */

static bool lies_before(const struct dense_view *v, struct dense_place place,
                        const struct sorted_place *wanted)
{
    double score = dense_number_at(v, place.index);
    struct slice rest;

    if (wanted->by == SORTED_BY_BOTH && score != wanted->score)
        return score < wanted->score;
    return sorted_is_before(dense_cut(v, place, &rest), (struct slice){(uint8_t *)&score, sizeof score},
                            wanted);
}

static uint32_t scores_below(const struct dense_view *v, double score)
{
    uint32_t first = 0, left = v->count, below = 0;

    for (; left > FEW; left -= left / 2)
        first += dense_number_at(v, first + left / 2 - 1) < score ? left / 2 : 0;
    for (uint32_t i = first; i < first + left; i++)
        below += dense_number_at(v, i) < score;
    return first + below;
}

/* Returns the first member of a sorted set that is not before `wanted`. */
static struct dense_place place_in_order(const struct dense_view *v, const struct sorted_place *wanted)
{
    bool has_score = wanted->by == SORTED_BY_BOTH || wanted->by == SORTED_BY_SCORE;
    uint32_t first = has_score ? scores_below(v, wanted->score) : 0, left = v->count - first;
    struct dense_place place = {first, dense_sizes_between(v, 0, first)};

    /* Many members may have the same score. Without a score, they are in order only if all have the same. */
    if (left > FEW &&
        dense_number_at(v, first) == dense_number_at(v, has_score ? first + FEW : v->count - 1)) {
        for (; left > FEW; left -= left / 2) {
            uint32_t middle = place.index + left / 2;
            struct dense_place probe = {middle, place.at + dense_sizes_between(v, place.index, middle)};

            if (lies_before(v, probe, wanted))
                place = probe;
        }
    }
    while (place.index < v->count && lies_before(v, place, wanted))
        place.at += dense_size_at(v, place.index++);
    return place;
}

uint32_t dense_before(const uint8_t *image, const struct sorted_place *place)
{
    struct dense_view v;

    dense_view_of(&v, image);
    return place_in_order(&v, place).index;
}

size_t dense_hashed_size(struct dense_walk walk, size_t more)
{
    struct slice member, value;
    size_t count = 1;

    for (; dense_walk_next(&walk, &member, &value); count++)
        more += entry_size(member, value, collection_has_values(walk.view.kind)) +
                (dense_walk_moment(&walk) != COLLECTION_NEVER ? HASHED_MOMENT_COST : 0);
    return hashed_size(walk.view.kind, more, count);
}

/* A cursor names the next tag, and whether the tags are those of integers. For hashed_scan(), this is a
 * position of 0. It never returns such a cursor, and begins again if it gets one. */
uint64_t dense_scan(const uint8_t *image, uint64_t cursor, size_t wanted,
                    void (*visit)(void *arg, struct slice member, struct slice value), void *arg)
{
    enum { TAGS = 256 };
    uint64_t first = (cursor >> HASHED_POSITION_BITS) % TAGS, tags = TAGS, form;
    struct slice member, value;
    struct dense_walk walk;

    dense_walk_begin(&walk, image, 0);
    form = walk.view.has_integers ? TAGS : 0;
    if (cursor != 0 && cursor != (form + first) << HASHED_POSITION_BITS)
        first = 0; /* The layout has changed. It might change again and again, so the scan ends now. */
    else if (wanted < walk.view.count)
        tags = wanted * TAGS / walk.view.count + 1;
    for (uint32_t i = 0; i < walk.view.count; i++) {
        if (walk.view.tags[i] - first >= tags)
            continue;
        walk.next.at += dense_sizes_between(&walk.view, walk.next.index, i);
        walk.next.index = i;
        dense_walk_next(&walk, &member, &value);
        visit(arg, member, value);
    }
    return first + tags < TAGS ? (form + first + tags) << HASHED_POSITION_BITS : 0;
}

/* ---- changing ---- */

static inline void move(uint8_t *image, const uint8_t *from, const uint8_t *end, ptrdiff_t by)
{
    if (from != end)
        memmove(part(image, from) + by, from, (size_t)(end - from));
}

static inline const uint8_t *end_of(const uint8_t *image, const struct dense_view *v)
{
    return v->numbers + (v->count + is_timed(image)) * v->number_width;
}

/* Call this after the parts were moved, because the body and the columns have become longer or shorter. */
static inline void note_moved(uint8_t *image, struct dense_view *v, ptrdiff_t bytes, ptrdiff_t rows)
{
    v->count += (uint32_t)rows;
    v->body_len += (uint32_t)bytes;
    v->tags += bytes;
    v->highs = v->tags + v->count;
    v->sizes = v->highs + v->count * v->high_width;
    v->numbers = v->sizes + v->count * v->size_width;
    number_put(image + offsetof(struct dense, head.packed_count), v->count, sizeof(uint16_t));
    number_put(image + offsetof(struct dense, body), v->body_len, sizeof(uint16_t));
}

/* Makes room for an entry of this size, and for its cells. */
static inline void open_row(uint8_t *image, struct dense_view *v, struct dense_place place, ptrdiff_t size)
{
    const uint8_t *tag = v->tags + place.index, *high = v->highs + place.index * v->high_width;
    const uint8_t *its_size = v->sizes + place.index * v->size_width;
    const uint8_t *number = v->numbers + place.index * v->number_width;

    move(image, number, end_of(image, v), size + 1 + v->high_width + v->size_width + v->number_width);
    move(image, its_size, number, size + 1 + v->high_width + v->size_width);
    move(image, high, its_size, size + 1 + v->high_width);
    move(image, tag, high, size + 1);
    move(image, v->body + place.at, tag, size);
    note_moved(image, v, size, 1);
}

/* Removes so many entries, which have `size` bytes together, and their cells. */
static inline void close_rows(uint8_t *image, struct dense_view *v, struct dense_place place, ptrdiff_t size,
                              ptrdiff_t rows)
{
    const ptrdiff_t first = place.index, behind = first + rows;
    ptrdiff_t by = -size;

    move(image, v->body + place.at + size, v->tags + first, by);
    move(image, v->tags + behind, v->highs + first * v->high_width, by -= rows);
    move(image, v->highs + behind * v->high_width, v->sizes + first * v->size_width,
         by -= rows * v->high_width);
    move(image, v->sizes + behind * v->size_width, v->numbers + first * v->number_width,
         by -= rows * v->size_width);
    move(image, v->numbers + behind * v->number_width, end_of(image, v), by - rows * v->number_width);
    note_moved(image, v, -size, -rows);
}

static void remove_at(uint8_t *image, struct dense_view *v, struct dense_place place, uint32_t count)
{
    double least = COLLECTION_NEVER;

    for (uint32_t i = place.index; is_timed(image) && i < place.index + count; i++)
        least = dense_number_at(v, i) < least ? dense_number_at(v, i) : least;
    close_rows(image, v, place, dense_sizes_between(v, place.index, place.index + count), count);
    if (least != COLLECTION_NEVER)
        update_due(image, v, least, COLLECTION_NEVER);
}

bool dense_remove(uint8_t *image, struct slice member)
{
    struct dense_place place;
    struct dense_view v;
    struct dense_key key;

    dense_view_of(&v, image);
    key = dense_key_of(member, v.has_integers);
    if (!dense_search(&v, &key, &place))
        return false;
    remove_at(image, &v, place, 1);
    return true;
}

void dense_remove_range(uint8_t *image, uint32_t first, uint32_t count)
{
    struct dense_view v;

    dense_view_of(&v, image);
    CHECK(first + count <= v.count);
    remove_at(image, &v, (struct dense_place){first, dense_sizes_between(&v, 0, first)}, count);
}

static enum collection_set full(size_t *room, size_t needed)
{
    *room = needed;
    return COLLECTION_FULL;
}

/* Does the work of dense_set() if a column must become wider. If `value` is NULL, the field keeps its value.
 * This needs much of the stack, so it is not inlined. */
[[gnu::noinline]] static enum collection_set rewrite(uint8_t *image, size_t *room, struct slice member,
                                                     const struct slice *value, double moment)
{
    enum collection_set result = COLLECTION_NEW;
    struct dense_draft draft;
    struct dense_walk walk;
    struct slice m, v;
    size_t len;

    dense_draft_begin(&draft, image[0], image[1]);
    for (dense_walk_begin(&walk, image, 0); dense_walk_next(&walk, &m, &v);) {
        bool changes = slice_equals(m, member);

        if (changes)
            result = COLLECTION_KNOWN;
        if (dense_draft_add(&draft, m, changes && value != NULL ? *value : v,
                            changes ? moment : dense_walk_moment(&walk)) == COLLECTION_FULL)
            return full(room, 0);
    }
    CHECK(result == COLLECTION_KNOWN || value != NULL);
    if (result == COLLECTION_NEW && dense_draft_add(&draft, member, *value, moment) == COLLECTION_FULL)
        return full(room, 0);
    if ((len = dense_draft_end(&draft)) > *room)
        return full(room, len);
    dense_draft_write(&draft, image);
    return result;
}

/* A member with the contents and widths of its cells. */
struct row {
    struct dense_key key;
    struct dense_entry entry;
    double number;
    uint8_t number_width;
};

/* The first member decides the widths of the columns. */
static void shape_for(uint8_t *image, struct dense_view *v, struct row *row, struct slice value)
{
    struct dense h = dense_head(image);
    bool expires = v->kind == COLLECTION_HASH && row->number_width != 0;

    row->key = dense_key_of(row->key.text, v->kind != COLLECTION_SORTED);
    h.head.flags = (h.head.flags & (uint8_t)~COLLECTION_TIMED) | (expires ? COLLECTION_TIMED : 0);
    h.member_width = row->key.is_integer ? dense_member_width(row->key.integer) : 0;
    h.number_width = row->number_width & 15u;
    memcpy(image, &h, sizeof h);
    dense_view_of(v, image);
    dense_entry_of(&row->entry, v, row->key.text, value);
    h.size_width = dense_size_width(row->entry.size) & 15u;
    memcpy(image, &h, sizeof h);
    v->size_width = h.size_width;
    if (expires)
        put_due(image, v, COLLECTION_NEVER);
}

static bool fits_columns(const struct dense_view *v, const struct row *row)
{
    return (!v->has_integers ||
            (row->key.is_integer && dense_member_width(row->key.integer) <= v->high_width + 1)) &&
           dense_size_width(row->entry.size) <= v->size_width && row->number_width <= v->number_width;
}

static struct dense_place place_for(const uint8_t *image, const struct dense_view *v, const struct row *row)
{
    if (v->kind == COLLECTION_SORTED)
        return place_in_order(
            v, &(struct sorted_place){.by = SORTED_BY_BOTH, .score = row->number, .member = row->key.text});
    if (collection_is_ordered(image))
        return (struct dense_place){dense_integers_below(v, row->key.integer), 0};
    return (struct dense_place){v->count, v->body_len};
}

static inline void put_row(uint8_t *image, const struct dense_view *v, struct dense_place place,
                           const struct row *row)
{
    dense_entry_put(part(image, v->body) + place.at, &row->entry);
    part(image, v->tags)[place.index] = row->key.tag;
    cell_put(part(image, v->highs), place.index, v->high_width, row->key.integer >> 8);
    cell_put(part(image, v->sizes), place.index, v->size_width, (int64_t)row->entry.size);
    dense_number_put(part(image, v->numbers), place.index, v->number_width, row->number);
}

static void insert(uint8_t *image, struct dense_view *v, struct dense_place place, const struct row *row)
{
    open_row(image, v, place, (ptrdiff_t)row->entry.size);
    put_row(image, v, place, row);
    if (is_timed(image) && row->number < due_of(v))
        put_due(image, v, row->number);
}

/* Moves the members of a sorted set from `first` up to `end` by one row, and by so many bytes of the body. */
static void move_members(uint8_t *image, const struct dense_view *v, struct dense_place first,
                         struct dense_place end, ptrdiff_t rows, ptrdiff_t bytes)
{
    move(image, v->body + first.at, v->body + end.at, bytes);
    move(image, v->tags + first.index, v->tags + end.index, rows);
    move(image, v->sizes + first.index * v->size_width, v->sizes + end.index * v->size_width,
         rows * v->size_width);
    move(image, v->numbers + first.index * v->number_width, v->numbers + end.index * v->number_width,
         rows * v->number_width);
}

static void change_score(uint8_t *image, struct dense_view *v, struct dense_place old, const struct row *row)
{
    struct dense_place place = place_for(image, v, row);
    uint32_t size = (uint32_t)row->entry.size;

    if (place.index <= old.index) {
        move_members(image, v, place, old, 1, size);
    } else {
        move_members(image, v, (struct dense_place){old.index + 1, old.at + size}, place, -1,
                     -(ptrdiff_t)size);
        place = (struct dense_place){place.index - 1, place.at - size};
    }
    put_row(image, v, place, row);
}

static void change_value(uint8_t *image, struct dense_view *v, struct dense_place place,
                         const struct row *row)
{
    ptrdiff_t old_size = dense_size_at(v, place.index), more = (ptrdiff_t)row->entry.size - old_size;

    if (more != 0) {
        move(image, v->body + place.at + old_size, end_of(image, v), more);
        note_moved(image, v, more, 0);
        cell_put(part(image, v->sizes), place.index, v->size_width, (int64_t)row->entry.size);
    }
    dense_entry_put(part(image, v->body) + place.at, &row->entry);
    if (is_timed(image))
        put_moment(image, v, place.index, row->number);
}

enum collection_set dense_set(uint8_t *image, size_t *room, struct slice member, struct slice value,
                              double moment)
{
    struct dense_place place;
    struct dense_view v;
    struct dense grown;
    struct row row;
    size_t old_size;
    bool is_known;

    dense_view_of(&v, image);
    row.key = dense_key_of(member, v.has_integers);
    if ((is_known = dense_search(&v, &row.key, &place)) && v.kind == COLLECTION_SET)
        return COLLECTION_KNOWN;
    row.number = v.kind == COLLECTION_SORTED ? score_of(value) : moment;
    row.number_width = v.kind == COLLECTION_SORTED  ? dense_score_width(row.number)
                       : moment != COLLECTION_NEVER ? sizeof moment
                                                    : 0;
    if (v.count == 0)
        shape_for(image, &v, &row, value);
    else
        dense_entry_of(&row.entry, &v, member, value);
    grown = dense_head(image);
    old_size = is_known ? dense_size_at(&v, place.index) : 0;
    if (!is_known || row.entry.size > old_size) {
        if (!dense_suits(v.kind, v.count + !is_known, grown.body + row.entry.size - old_size))
            return full(room, 0);
    }
    if (!fits_columns(&v, &row))
        return rewrite(image, room, member, &value, moment);
    grown.body = (uint16_t)(grown.body + row.entry.size - old_size);
    grown.head.packed_count = (uint16_t)(v.count + !is_known);
    if (dense_length_for(grown) > *room)
        return full(room, dense_length_for(grown));
    image[1] = collection_flags_for(&grown.head, member, row.key.is_integer, value, grown.head.packed_count);
    if (!is_known)
        insert(image, &v, place_for(image, &v, &row), &row);
    else
        (v.kind == COLLECTION_SORTED ? change_score : change_value)(image, &v, place, &row);
    return is_known ? COLLECTION_KNOWN : COLLECTION_NEW;
}

enum collection_set dense_set_moment(uint8_t *image, size_t *room, struct slice field, double moment)
{
    struct dense_place place;
    struct dense_view v;
    struct dense_key key;

    if (!is_timed(image))
        return moment != COLLECTION_NEVER ? rewrite(image, room, field, NULL, moment) : COLLECTION_KNOWN;
    dense_view_of(&v, image);
    key = dense_key_of(field, v.has_integers);
    CHECK(dense_search(&v, &key, &place));
    put_moment(image, &v, place.index, moment);
    return COLLECTION_KNOWN;
}

void dense_check(const uint8_t *image)
{
    struct sorted_place last = {.by = SORTED_BY_NOTHING};
    double due = COLLECTION_NEVER;
    struct slice member, value;
    struct dense_walk walk;
    const struct dense_view *v = &walk.view;

    CHECK(collection_is_dense(image) && !collection_is_hashed(image));
    for (dense_walk_begin(&walk, image, 0); dense_walk_next(&walk, &member, &value);) {
        struct dense_key key = dense_key_of(member, v->has_integers);
        uint32_t index = walk.next.index - 1;
        struct dense_place place;

        CHECK(dense_search(v, &key, &place) && place.index == index);
        due = dense_walk_moment(&walk) < due ? dense_walk_moment(&walk) : due;
        if (collection_is_ordered(image))
            CHECK(key.is_integer && (index == 0 || dense_integer_at(v, index - 1) < key.integer));
        if (v->kind == COLLECTION_SORTED) {
            CHECK(!sorted_is_before(member, value, &last));
            last = (struct sorted_place){.by = SORTED_BY_BOTH, .score = score_of(value), .member = member};
        }
    }
    CHECK(walk.next.at == v->body_len && due == dense_next_due(image, NULL));
    CHECK(v->kind == COLLECTION_SORTED || v->number_width == (is_timed(image) ? sizeof due : 0));
}
