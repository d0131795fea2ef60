#include "server/command/collection/building.h"

#include "server/base/check.h"
#include "server/command/collection/score.h"

void building_begin(struct building *b, struct writing *w)
{
    CHECK(w->steps == NULL && w->made == NULL && (w->image == NULL || collection_count(w->image) == 0));
    b->w = w;
    b->has_repeats = false;
    b->indexed = 0;
    dense_draft_begin(&b->draft, w->kind, w->image != NULL ? w->image[1] : 0);
}

static void add_large(struct writing *w, struct slice member, struct slice value, double moment)
{
    while (!hashed_append(w->image, member, value, moment))
        if (!writing_lengthen(w, hashed_wants(w->image, member, value, moment)))
            return;
}

static void become_large(struct building *b, struct slice member, struct slice value, double moment)
{
    if (!writing_make_hashed(b->w, dense_draft_walk(&b->draft), b->draft.head.head.flags, member, value))
        return;
    building_index(b); /* these members could be found until now */
    add_large(b->w, member, value, moment);
}

/* Returns false if the member exists. */
static inline bool add_small(struct building *b, struct slice member, struct slice value, double moment)
{
    enum collection_set how = dense_draft_add(&b->draft, member, value, moment);

    b->w->changed = true;
    if (how == COLLECTION_FULL)
        become_large(b, member, value, moment);
    return how != COLLECTION_KNOWN;
}

void building_add_until(struct building *b, struct slice member, struct slice value, double moment)
{
    if (!building_is_small(b))
        add_large(b->w, member, value, moment);
    else if (!add_small(b, member, value, moment))
        b->has_repeats = true;
}

void building_offer(struct building *b, struct slice member, struct slice value)
{
    if (building_is_small(b))
        add_small(b, member, value, COLLECTION_NEVER);
    else if (building_find(b, member) == NULL)
        add_large(b->w, member, value, COLLECTION_NEVER);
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

    if (building_is_small(b))
        return (uint8_t *)dense_draft_find(&b->draft, member);
    return collection_find(image, member, &value) ? image + (value.data - image) : NULL;
}

void building_stop(struct building *b)
{
    if (building_is_small(b) && !building_is_empty(b) && writing_make_dense(b->w, dense_draft_end(&b->draft)))
        dense_draft_write(&b->draft, b->w->image);
}

bool building_end(struct building *b)
{
    struct writing *w = b->w;

    building_index(b);
    if (building_is_small(b))
        building_stop(b);
    else if (w->status == STORE_OK && !b->has_repeats && !hashed_order_all(w->image))
        w->status = STORE_NO_SPACE;
    return w->status == STORE_OK && !b->has_repeats;
}

/* Returns false if the caller must add this member. A score of -0 may lose its sign (sorted_commands.c). */
static bool add_words(struct building *b, const struct slice *words)
{
    double score = 0;

    if (b->w->kind != COLLECTION_SORTED)
        return add_small(b, words[0], b->w->kind == COLLECTION_HASH ? words[1] : (struct slice){NULL, 0},
                         COLLECTION_NEVER);
    return score_read(words[0], &score) && (score != 0 || !signbit(score)) &&
           add_small(b, words[1], (struct slice){(const uint8_t *)&score, sizeof score}, COLLECTION_NEVER);
}

/* Stops at a repeated member. Also stops when the collection has become large, because a builder then no
 * longer finds repeated members. This needs much of the stack, so it is not inlined. */
[[gnu::noinline]] static uint32_t build_from(struct writing *w, const struct request *rq, uint32_t step)
{
    struct building b;
    uint32_t i = 2;

    building_begin(&b, w);
    while (i < rq->argc && building_is_small(&b) && w->status == STORE_OK && add_words(&b, rq->argv + i))
        i += step;
    building_end(&b);
    return (i - 2) / step;
}

uint32_t building_from_request(struct writing *w, const struct request *rq)
{
    enum { FEW = 4 }; /* adding so many members one by one is as fast */
    uint32_t step = collection_has_values(w->kind) ? 2 : 1;

    return w->image == NULL && rq->argc - 2 > FEW * step ? build_from(w, rq, step) : 0;
}
