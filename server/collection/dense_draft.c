#include "server/collection/dense_draft.h"

#include "server/base/check.h"
#include "server/collection/dense_inside.h"
#include "server/collection/order.h"

static void choose_members(struct dense_draft *d, bool has_integers)
{
    d->view.has_integers = has_integers;
    /* order_sort() needs the lengths of the members of a sorted set */
    d->view.has_lengths = !has_integers && d->view.kind != COLLECTION_SET;
}

void dense_draft_begin(struct dense_draft *d, enum collection_kind kind, uint8_t flags)
{
    dense_make((uint8_t *)&d->head, kind, flags);
    d->view = (struct dense_view){.body = d->body,
                                  .tags = d->tags,
                                  .highs = (const uint8_t *)d->highs,
                                  .sizes = (const uint8_t *)d->sizes,
                                  .numbers = (const uint8_t *)d->numbers,
                                  .kind = (uint8_t)kind,
                                  .high_width = sizeof *d->highs,
                                  .size_width = sizeof *d->sizes,
                                  .number_width = sizeof *d->numbers};
    choose_members(d, false);
    memset(d->last_with_tag, 0, sizeof d->last_with_tag);
    d->due = COLLECTION_NEVER;
}

/* Returns the index of the member plus 1, or 0 if it does not exist. */
[[gnu::always_inline]] static inline uint32_t find(const struct dense_draft *d, const struct dense_key *key)
{
    struct dense_place place;
    struct slice rest;
    uint32_t link;

    if (d->view.has_integers)
        return dense_search(&d->view, key, &place) ? place.index + 1 : 0;
    for (link = d->last_with_tag[key->tag]; link != 0; link = d->earlier[link - 1])
        if (dense_text_is(dense_cut(&d->view, (struct dense_place){link - 1, d->starts[link - 1]}, &rest),
                          key->text))
            break;
    return link;
}

[[gnu::always_inline]] static inline enum collection_set
add(struct dense_draft *d, const struct dense_key *key, struct slice value, double moment)
{
    struct dense_view *v = &d->view;
    uint32_t count = v->count, index = count;
    struct collection_head *head = &d->head.head;
    struct dense_entry e;

    dense_entry_of(&e, v, key->text, value);
    if (!dense_suits(v->kind, count + 1, d->view.body_len + e.size))
        return COLLECTION_FULL;
    head->flags = collection_flags_for(head, key->text, key->is_integer, value, count + 1);
    if (collection_is_ordered(&head->kind) && (index = dense_integers_below(v, key->integer)) < count) {
        memmove(d->tags + index + 1, d->tags + index, count - index);
        memmove(d->highs + index + 1, d->highs + index, (count - index) * sizeof *d->highs);
    }
    d->tags[index] = key->tag;
    if (key->is_integer) {
        d->highs[index] = key->integer >> 8;
        if (dense_member_width(key->integer) > d->head.member_width)
            d->head.member_width = dense_member_width(key->integer);
    } else {
        d->earlier[count] = d->last_with_tag[key->tag];
        d->last_with_tag[key->tag] = (uint16_t)(count + 1);
        d->starts[count] = (uint16_t)d->view.body_len;
    }
    d->sizes[count] = (uint16_t)e.size; /* in an ordered set, all sizes are 0 */
    d->numbers[count] = v->kind == COLLECTION_SORTED ? score_of(value) : moment;
    d->due = moment < d->due ? moment : d->due;
    dense_entry_put(d->body + d->view.body_len, &e);
    d->view.body_len += (uint32_t)e.size;
    v->count++;
    return COLLECTION_NEW;
}

static bool copy_as_texts(struct dense_draft *to, const struct dense_draft *from)
{
    struct dense_walk walk = dense_draft_walk(from);
    struct slice member, value;

    dense_draft_begin(to, from->view.kind, from->head.head.flags | COLLECTION_TEXT);
    while (dense_walk_next(&walk, &member, &value)) {
        struct dense_key key = dense_key_of(member, false);

        if (add(to, &key, value, dense_walk_moment(&walk)) == COLLECTION_FULL)
            return false;
    }
    to->head.head.flags = from->head.head.flags;
    return true;
}

/* Adds the first member that is not an integer. This needs much of the stack, so it is not inlined. */
[[gnu::noinline]] static enum collection_set add_first_text(struct dense_draft *d, struct slice member,
                                                            struct slice value, double moment)
{
    struct dense_key key = dense_key_of(member, false);
    struct dense_draft texts;

    if (!copy_as_texts(&texts, d) || add(&texts, &key, value, moment) == COLLECTION_FULL)
        return COLLECTION_FULL;
    CHECK(copy_as_texts(d, &texts));
    return COLLECTION_NEW;
}

enum collection_set dense_draft_add(struct dense_draft *d, struct slice member, struct slice value,
                                    double moment)
{
    bool is_first = d->view.count == 0 && d->view.kind != COLLECTION_SORTED;
    struct dense_key key = dense_key_of(member, is_first || d->view.has_integers);

    if (is_first)
        choose_members(d, key.is_integer);
    if (key.is_integer != d->view.has_integers)
        return add_first_text(d, member, value, moment);
    return find(d, &key) != 0 ? COLLECTION_KNOWN : add(d, &key, value, moment);
}

double *dense_draft_find(struct dense_draft *d, struct slice member)
{
    struct dense_key key = dense_key_of(member, d->view.has_integers);
    uint32_t link = find(d, &key);

    return link != 0 ? &d->numbers[link - 1] : NULL;
}

/* ---- writing ---- */

/* Returns the length of an entry of a sorted set without the length of its member. */
static uint32_t without_length(uint32_t size)
{
    return size - (size < piece_size(PIECE_LONG) ? 1 : (uint32_t)(piece_size(PIECE_LONG) - PIECE_LONG));
}

size_t dense_draft_end(struct dense_draft *d)
{
    struct dense *h = &d->head;
    uint32_t count = d->view.count, body = d->view.body_len, sizes = 0;
    uint8_t number_width = 0;

    if (d->view.kind == COLLECTION_SORTED) {
        body = 0;
        for (uint32_t i = 0; i < count; i++) {
            uint8_t width = dense_score_width(d->numbers[i]);

            number_width = width > number_width ? width : number_width;
            body += without_length(d->sizes[i]);
            sizes |= without_length(d->sizes[i]);
        }
    } else {
        for (uint32_t i = 0; i < count; i++)
            sizes |= d->sizes[i];
    }
    if (d->due != COLLECTION_NEVER) {
        h->head.flags |= COLLECTION_TIMED;
        number_width = sizeof(double);
    }
    h->head.packed_count = (uint16_t)count;
    h->body = (uint16_t)body;
    h->size_width = dense_size_width(sizes) & 15u;
    h->number_width = number_width & 15u;
    return dense_length_for(*h);
}

static void write_sorted(const struct dense_draft *d, uint8_t *image, const struct dense_view *v)
{
    struct order_entry entries[DENSE_SORTED_MAX], spare[DENSE_SORTED_MAX / 2];
    uint8_t *to = part(image, v->body);
    struct slice member;

    for (uint32_t i = 0; i < v->count; i++)
        entries[i] = (struct order_entry){d->numbers[i], d->starts[i], d->tags[i]};
    order_sort(entries, v->count, spare, d->body, order_compare_bytes);
    for (uint32_t i = 0; i < v->count; i++) {
        piece_get(d->body + entries[i].piece, &member);
        to = dense_text_put(to, member);
        part(image, v->tags)[i] = entries[i].tag;
        cell_put(part(image, v->sizes), i, v->size_width, (int64_t)member.len);
        dense_number_put(part(image, v->numbers), i, v->number_width, entries[i].score);
    }
}

void dense_draft_write(const struct dense_draft *d, uint8_t *image)
{
    struct dense_view v;

    memcpy(image, &d->head, sizeof d->head);
    dense_view_of(&v, image);
    if (v.kind == COLLECTION_SORTED) {
        write_sorted(d, image, &v);
        return;
    }
    memcpy(mempcpy(part(image, v.body), d->body, d->view.body_len), d->tags, v.count);
    for (uint32_t i = 0; i < v.count && v.high_width != 0; i++)
        cell_put(part(image, v.highs), i, v.high_width, d->highs[i]);
    for (uint32_t i = 0; i < v.count && v.size_width != 0; i++)
        cell_put(part(image, v.sizes), i, v.size_width, d->sizes[i]);
    if (v.number_width != 0)
        memcpy(mempcpy(part(image, v.numbers), d->numbers, v.count * sizeof d->due), &d->due, sizeof d->due);
}
