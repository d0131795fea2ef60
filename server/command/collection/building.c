#include "server/command/collection/building.h"

#include <xxhash.h>

#include "server/base/check.h"
#include "server/collection/hashed.h"
#include "server/collection/order.h"
#include "server/collection/packed_member.h"

void building_begin(struct building *b, struct writing *w)
{
    CHECK(w->steps == NULL && w->made == NULL && (w->image == NULL || collection_count(w->image) == 0));
    *b = (struct building){.w = w};
}

/* ---- small collections ---- */

/* Returns the slot that has this member, or the free one for it. */
static uint16_t *slot_for(struct building *b, struct slice member)
{
    for (uint64_t hash = XXH3_64bits_withSeed(member.data, member.len, b->w->seed);; hash++) {
        uint16_t *slot = &b->slots[hash % (sizeof b->slots / sizeof *b->slots)];
        struct slice known;

        if (*slot == 0)
            return slot;
        piece_get(b->w->run + *slot, &known);
        if (member_is(known, member))
            return slot;
    }
}

/* Returns false if the collection is full. */
static bool add_small(struct building *b, struct slice member, struct slice value)
{
    struct writing *w = b->w;
    uint16_t *slot = slot_for(b, member), at = (uint16_t)w->len;

    if (*slot != 0) {
        b->has_repeats = true;
        return true;
    }
    if (!packed_append(w->run, &w->len, member, value))
        return false;
    *slot = at;
    b->integers += w->kind == COLLECTION_SET && !(w->run[1] & COLLECTION_TEXT);
    return true;
}

static void sort_small(const struct building *b)
{
    uint8_t *run = b->w->run;

    packed_sort(run, b->w->kind == COLLECTION_SORTED ? collection_count(run) : b->integers);
}

/* ---- large collections ---- */

static void add_large(struct writing *w, struct slice member, struct slice value)
{
    while (!hashed_append(w->image, member, value, HASHED_NEVER))
        if (!writing_lengthen(w, hashed_wants(w->image, member, value, HASHED_NEVER)))
            return;
}

/* Moves the members from `run` into an image that has room for one more. */
static bool become_large(struct building *b, struct slice member, struct slice value)
{
    struct writing *w = b->w;
    size_t len = w->len;

    sort_small(b);
    if (!writing_make_hashed(w, member, value))
        return false;
    for (uint32_t at = 0; collection_next(w->run, len, &at, &member, &value);)
        CHECK(hashed_append(w->image, member, value, HASHED_NEVER));
    building_index(b); /* these members could be found until now */
    return true;
}

/* ---- both ---- */

void building_add(struct building *b, struct slice member, struct slice value)
{
    struct writing *w = b->w;

    w->changed = true;
    if (w->image == NULL) {
        w->len = packed_make(w->run, w->kind);
        w->image = w->run;
    }
    if (!building_is_small(b) || (!add_small(b, member, value) && become_large(b, member, value)))
        add_large(w, member, value);
}

void building_index(struct building *b)
{
    struct writing *w = b->w;
    size_t size;

    if (building_is_small(b) || b->has_repeats)
        return;
    if ((size = hashed_index_wants(w->image)) != w->len)
        (void)writing_lengthen(w, size); /* if this is refused, the index has fewer buckets */
    b->has_repeats = !hashed_index(w->image, &b->indexed);
}

uint8_t *building_find(struct building *b, struct slice member)
{
    uint8_t *image = b->w->image;
    struct slice value;
    uint16_t at;

    if (!building_is_small(b))
        return hashed_find(image, member, &value) ? image + (value.data - image) : NULL;
    if ((at = *slot_for(b, member)) == 0)
        return NULL;
    member_get(image + at, &member, &value, image[0]);
    return image + (value.data - image);
}

bool building_end(struct building *b)
{
    struct writing *w = b->w;

    building_index(b);
    if (w->image == w->run)
        sort_small(b);
    else if (w->image != NULL && w->status == STORE_OK && !b->has_repeats && !hashed_order_all(w->image))
        w->status = STORE_NO_SPACE;
    return w->status == STORE_OK && !b->has_repeats;
}
