#include "server/journal/digest.h"

#include <xxhash.h>

#include "server/collection/list.h"
#include "server/collection/member_walk.h"
#include "server/collection/stream_group.h"

static uint64_t with_bytes(uint64_t digest, const void *bytes, size_t len)
{
    return XXH3_64bits_withSeed(bytes, len, digest);
}

static uint64_t with_text(uint64_t digest, struct slice text)
{
    return with_bytes(digest, text.data, text.len);
}

static uint64_t with_number(uint64_t digest, uint64_t number)
{
    return with_bytes(digest, &number, sizeof number);
}

/* A sum, because the order of the members depends on the layout. */
static uint64_t of_members(const uint8_t *image, double now)
{
    struct slice member, value;
    struct members m;
    uint64_t sum = 0;

    for (members_begin(&m, image, now); members_next(&m, &member, &value);)
        sum += with_bytes(with_text(with_text(0, member), value), &m.moment, sizeof m.moment);
    return sum;
}

static uint64_t of_list(struct slice value)
{
    struct list_walk walk;
    struct slice element;
    uint64_t digest = 1;

    list_walk_begin(&walk, value.data, value.len, list_place_before(value.data, value.len, 0), false);
    while (list_walk_next(&walk, &element))
        digest = with_text(digest, element);
    return digest;
}

static uint64_t with_group(uint64_t digest, const uint8_t *image, const struct stream_group *g)
{
    uint8_t *unchanged = (uint8_t *)(uintptr_t)image;
    struct stream_rows at = stream_rows_from(image, g, (struct stream_id){0, 0});

    digest = with_bytes(with_text(digest, stream_group_name(g)), g->last, sizeof g->last);
    digest = with_number(digest, halves_join(g->read));
    for (const struct stream_consumer *c = NULL; (c = stream_consumer_next(image, g, c)) != NULL;) {
        digest = with_number(with_text(digest, stream_consumer_name(c)), c->pending);
        digest = with_number(with_number(digest, halves_join(c->seen)), halves_join(c->active));
    }
    for (const struct stream_pending *row; (row = stream_rows_next(unchanged, g, &at)) != NULL;) {
        digest = with_text(digest, stream_consumer_name(stream_consumer_at(unchanged, g, row->consumer)));
        digest = with_bytes(digest, row->id, sizeof row->id);
        digest = with_number(with_number(digest, halves_join(row->delivered)), row->times);
    }
    return digest;
}

static uint64_t of_stream(const uint8_t *image)
{
    const struct stream *s = stream_look(image);
    uint64_t digest =
        with_bytes(with_bytes(s->added, s->last, sizeof s->last), s->deleted, sizeof s->deleted);
    struct stream_walk walk;
    struct slice field, value;

    stream_walk_begin(&walk, image, (struct stream_id){0, 0}, false);
    while (stream_walk_next(&walk)) {
        digest = with_bytes(digest, &walk.id, sizeof walk.id);
        while (walk.pairs > 0) {
            stream_walk_pair(&walk, &field, &value);
            digest = with_text(with_text(digest, field), value);
        }
    }
    for (const struct stream_group *g = NULL; (g = stream_group_next(image, g)) != NULL;)
        digest = with_group(digest, image, g);
    return digest;
}

/* The log does not align small collections. */
static uint64_t of_collection(struct slice value, instant now)
{
    alignas(8) uint8_t run[PACKED_MAX];

    if (value.len <= sizeof run)
        value.data = memcpy(run, value.data, value.len);
    if (value.data[0] == COLLECTION_STREAM)
        return of_stream(value.data);
    return value.data[0] == COLLECTION_LIST ? of_list(value) : of_members(value.data, (double)now.ms);
}

uint64_t digest_of_item(struct store_edit *e, instant now)
{
    struct slice value = store_edit_value(e);
    uint8_t kind = state_is_collection(e->state) ? value.data[0] : 0;
    uint64_t digest = kind != 0 ? of_collection(value, now) : with_text(0, value);
    const uint64_t head[] = {
        kind, state_is_filter(e->state), (uint64_t)e->expires.ms, e->flags, e->cas, e->key_binary, e->brief};
    struct store_tags tags;

    if (digest == 0)
        return 0;
    store_edit_tags(e, &tags);
    return with_bytes(with_bytes(digest, head, sizeof head), tags.tags, tags.len * sizeof tags.tags[0]) | 1;
}
