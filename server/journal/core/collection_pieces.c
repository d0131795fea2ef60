#include "server/journal/core/collection_pieces.h"

#include "server/base/check.h"
#include "server/collection/hashed.h"
#include "server/collection/list.h"
#include "server/collection/packed.h"
#include "server/collection/stream_inside.h"
#include "server/journal/core/record.h"
#include "server/journal/core/steps.h"

enum {
    MEMBERS_MIN = 4,      /* with fewer, a piece would copy most of the collection */
    CONSUMERS_MAX = 1000, /* and groups. A replay searches them for each step */
};

/* An integer, so that a set of integers keeps its encoding. A real member with this name is sent last. */
static const struct slice placeholder = {(const uint8_t *)"0", 1};

static bool is_full(const struct out *steps, size_t bytes)
{
    return steps->len >= bytes || steps->failed;
}

/* Appends the step that began at `begin`, and has just been read. */
static void pass(const uint8_t *begin, const struct record_in *in, struct out *filtered)
{
    out_append(filtered, begin, (size_t)(in->rest.data - begin));
}

/* ---- hashes, sets and sorted sets ---- */

static size_t begin_members(struct pieces *p, const uint8_t *image, uint8_t *run)
{
    static const uint8_t score[sizeof(double)];
    struct packed_writer w;

    packed_begin(&w, run, p->kind, image[1]);
    CHECK(packed_add(&w, placeholder, (struct slice){score, p->kind == COLLECTION_SORTED ? sizeof score : 0},
                     COLLECTION_NEVER));
    p->seed = hashed_seed(image);
    return packed_end(&w);
}

struct scanning {
    const uint8_t *image;
    instant now;
    struct out *steps;
};

/* Returns false for a field that has expired. */
static bool put_member(const struct scanning *s, struct slice member, struct slice value)
{
    double moment = COLLECTION_NEVER;

    if (s->image[1] & COLLECTION_TIMED)
        CHECK(hashed_find_until(s->image, member, &value, &moment));
    if (moment <= (double)s->now.ms)
        return false;
    step_member(s->steps, member, value, moment, s->now);
    return true;
}

static void visit_member(void *arg, struct slice member, struct slice value)
{
    if (!slice_equals(member, placeholder))
        (void)put_member(arg, member, value);
}

static bool next_members(struct pieces *p, struct scanning *s, size_t bytes)
{
    struct slice value;

    if (hashed_seed(s->image) != p->seed) { /* it was small in between, so its members have another order */
        p->seed = hashed_seed(s->image);
        p->scan = 0;
    }
    do
        p->scan = hashed_scan(s->image, p->scan, visit_member, s);
    while (p->scan != 0 && !is_full(s->steps, bytes));
    if (p->scan == 0 &&
        !(collection_find(s->image, placeholder, &value) && put_member(s, placeholder, value)))
        step_no_member(s->steps, placeholder);
    return p->scan == 0;
}

static void filter_member(struct record_in *in, struct out *filtered)
{
    const uint8_t *begin = in->rest.data;
    uint64_t kind = record_number(in);
    struct slice member = record_text(in);

    CHECK(kind == STEP_MEMBER || kind == STEP_TIMED_MEMBER || kind == STEP_NO_MEMBER);
    if (kind != STEP_NO_MEMBER)
        (void)record_text(in);
    if (kind == STEP_TIMED_MEMBER)
        (void)record_signed(in);
    if (!slice_equals(member, placeholder))
        pass(begin, in, filtered);
}

/* ---- lists ---- */

static size_t begin_list(uint8_t *run)
{
    struct element e = element_of(placeholder);
    size_t len = list_make(run);

    CHECK(list_insert(run, &len, list_place_before(run, len, 0), &e));
    return len;
}

static bool next_elements(struct pieces *p, struct slice image, size_t bytes, struct out *steps)
{
    uint32_t count = collection_count(image.data);
    struct list_walk walk;
    struct slice element;

    CHECK(p->sent <= count);
    list_walk_begin(&walk, image.data, image.len, list_place_before(image.data, image.len, p->sent), false);
    while (!is_full(steps, bytes) && list_walk_next(&walk, &element))
        step_insert(steps, ++p->sent, element);
    if (p->sent == count)
        step_cut(steps, 0, 1);
    return p->sent == count;
}

static size_t filter_element(struct pieces *p, struct record_in *in, struct out *filtered)
{
    uint64_t kind = record_number(in);
    uint32_t index = (uint32_t)record_number(in);
    struct slice element;

    if (kind == STEP_CUT) {
        uint32_t count = (uint32_t)record_number(in), there = index < p->sent ? p->sent - index : 0;

        count = count < there ? count : there;
        if (count > 0)
            step_cut(filtered, index + 1, count);
        p->sent -= count;
        return 0;
    }
    CHECK(kind == STEP_INSERT || kind == STEP_REPLACE);
    element = record_text(in);
    if (index >= p->sent)
        return kind == STEP_INSERT ? element.len + 1 : 0;
    (kind == STEP_INSERT ? step_insert : step_replace)(filtered, index + 1, element);
    p->sent += kind == STEP_INSERT;
    return 0;
}

/* ---- streams ---- */

static bool has_up_to(const struct pieces *p, struct stream_id id)
{
    return p->has_id && stream_id_compare(id, p->id) <= 0;
}

static void note_sent(struct pieces *p, struct stream_id id)
{
    p->has_id = true;
    p->id = id;
}

/* Returns where the next piece begins to search. It may find the last ID again. */
static struct stream_id resume_at(const struct pieces *p)
{
    return p->has_id ? p->id : (struct stream_id){0, 0};
}

static int compare_group(const struct pieces *p, struct slice name)
{
    return stream_names_compare(name, p->group.len > 0 ? (struct slice){p->group.data, p->group.len}
                                                       : slice_of(""));
}

/* Returns true after the last entry. */
static bool next_entries(struct pieces *p, const uint8_t *image, size_t bytes, struct out *steps)
{
    struct stream_walk walk;

    stream_walk_begin(&walk, image, resume_at(p), false);
    while (stream_walk_next(&walk)) {
        if (has_up_to(p, walk.id))
            continue;
        if (is_full(steps, bytes))
            return false;
        CHECK(p->unsent > 0);
        p->unsent--;
        note_sent(p, walk.id);
        step_walked_entry(steps, &walk);
    }
    CHECK(p->unsent == 0);
    return true;
}

static void put_groups(const uint8_t *image, struct out *steps)
{
    for (const struct stream_group *g = NULL; (g = stream_group_next(image, g)) != NULL;) {
        step_group(steps, g);
        for (const struct stream_consumer *c = NULL; (c = stream_consumer_next(image, g, c)) != NULL;)
            step_consumer(steps, g, c);
    }
}

/* Returns true after the last pending entry of the group. */
static bool next_pending(struct pieces *p, const uint8_t *image, const struct stream_group *g, size_t bytes,
                         struct out *steps)
{
    uint8_t *unchanged = (uint8_t *)(uintptr_t)image;
    struct slice name = stream_group_name(g);
    const struct stream_pending *row;
    struct stream_rows at;

    if (compare_group(p, name) > 0) {
        out_clear(&p->group, 0);
        out_append(&p->group, name.data, name.len);
        steps->failed |= p->group.failed;
        p->has_id = false;
    }
    for (at = stream_rows_from(image, g, resume_at(p));
         (row = stream_rows_next(unchanged, g, &at)) != NULL;) {
        if (has_up_to(p, stream_id_kept(row->id)))
            continue;
        if (is_full(steps, bytes))
            return false;
        note_sent(p, stream_id_kept(row->id));
        step_pending(steps, g, stream_consumer_at(unchanged, g, row->consumer), row);
    }
    return true;
}

static bool next_of_stream(struct pieces *p, const uint8_t *image, size_t bytes, struct out *steps)
{
    bool had_entries = p->has_entries;

    if (!had_entries) {
        if (!next_entries(p, image, bytes, steps))
            return false;
        p->has_entries = true;
        p->has_id = false;
        step_ids(steps, image);
        put_groups(image, steps);
    }
    for (const struct stream_group *g = NULL; (g = stream_group_next(image, g)) != NULL;) {
        if (compare_group(p, stream_group_name(g)) >= 0 && !next_pending(p, image, g, bytes, steps))
            return false;
    }
    if (had_entries) /* a step that was left out may have created a consumer */
        put_groups(image, steps);
    return true;
}

static struct stream_id get_id(struct record_in *in)
{
    uint64_t ms = record_number(in);

    return (struct stream_id){ms, record_number(in)};
}

static void skip_numbers(struct record_in *in, unsigned count)
{
    while (count-- > 0)
        (void)record_number(in);
}

/* What the filter has to know about a step of a stream. */
struct stream_step {
    uint64_t kind, left;
    struct slice group, consumer;
    struct stream_id id;
};

static struct stream_step read_stream_step(struct record_in *in)
{
    struct stream_step s = {.kind = record_number(in)};

    CHECK(s.kind >= STEP_ENTRY && s.kind <= STEP_NO_PENDING);
    if (s.kind >= STEP_GROUP)
        s.group = record_text(in);
    if (s.kind == STEP_CONSUMER || s.kind == STEP_NO_CONSUMER || s.kind == STEP_PENDING)
        s.consumer = record_text(in);
    if (s.kind == STEP_ENTRY || s.kind == STEP_NO_ENTRY || s.kind == STEP_PENDING ||
        s.kind == STEP_NO_PENDING)
        s.id = get_id(in);
    switch (s.kind) {
    case STEP_ENTRY:
        for (uint64_t words = 2 * record_number(in); words > 0; words--)
            (void)record_text(in);
        break;
    case STEP_TRIMMED: s.left = record_number(in); break;
    case STEP_IDS: skip_numbers(in, 5); break;
    case STEP_GROUP: skip_numbers(in, 3); break;
    case STEP_CONSUMER:
    case STEP_PENDING: skip_numbers(in, 2); break;
    default: break;
    }
    return s;
}

/* These two return true if the reader needs the step as it is. */
static bool filter_before_groups(struct pieces *p, const struct stream_step *s, struct out *filtered)
{
    if (s->kind == STEP_NO_ENTRY && has_up_to(p, s->id))
        return true;
    if (s->kind == STEP_NO_ENTRY) {
        CHECK(p->unsent > 0);
        p->unsent--;
    } else if (s->kind == STEP_ENTRY) {
        p->must_restart = has_up_to(p, s->id); /* XSETID has lowered the last ID */
        p->unsent++;
    } else if (s->kind == STEP_TRIMMED) {
        p->unsent = s->left < p->unsent ? (uint32_t)s->left : p->unsent;
        step_trimmed_to(filtered, s->left - p->unsent);
    }
    return false;
}

static bool filter_after_groups(struct pieces *p, const struct stream_step *s)
{
    int order;

    /* The consumer without a name stays if it has released entries, and the reader may lack these. */
    p->must_restart = s->kind == STEP_NO_CONSUMER && s->consumer.len == 0;
    if (s->kind != STEP_PENDING && s->kind != STEP_NO_PENDING)
        return !p->must_restart;
    order = compare_group(p, s->group);
    return order < 0 || (order == 0 && has_up_to(p, s->id));
}

static size_t filter_of_stream(struct pieces *p, struct record_in *in, struct out *filtered)
{
    const uint8_t *begin = in->rest.data;
    struct stream_step s = read_stream_step(in);

    if (p->has_entries ? filter_after_groups(p, &s) : filter_before_groups(p, &s, filtered))
        pass(begin, in, filtered);
    else if (s.kind == STEP_ENTRY || s.kind == STEP_PENDING)
        return (size_t)(in->rest.data - begin);
    return 0;
}

/* ---- all kinds ---- */

bool pieces_suit(struct slice image)
{
    uint64_t consumers = 0;

    if (image.data[0] != COLLECTION_STREAM)
        return collection_count(image.data) >= MEMBERS_MIN;
    for (const struct stream_group *g = NULL;
         consumers <= CONSUMERS_MAX && (g = stream_group_next(image.data, g)) != NULL;)
        consumers += 1 + g->consumers_len;
    return consumers <= CONSUMERS_MAX;
}

size_t pieces_begin(struct pieces *p, struct slice image, uint8_t run[PACKED_MAX])
{
    CHECK(!collection_is_dense(image.data) && image.len > PACKED_MAX);
    pieces_free(p);
    p->kind = image.data[0];
    if (p->kind != COLLECTION_STREAM)
        return p->kind == COLLECTION_LIST ? begin_list(run) : begin_members(p, image.data, run);
    p->unsent = collection_count(image.data);
    return stream_make(run);
}

bool pieces_next(struct pieces *p, struct slice image, int64_t now_ms, size_t bytes, struct out *steps)
{
    CHECK(!collection_is_dense(image.data) && image.len > PACKED_MAX && image.data[0] == p->kind &&
          !p->must_restart && bytes > steps->len);
    if (p->kind == COLLECTION_STREAM)
        return next_of_stream(p, image.data, bytes, steps);
    if (p->kind == COLLECTION_LIST)
        return next_elements(p, image, bytes, steps);
    return next_members(p, &(struct scanning){image.data, {now_ms}, steps}, bytes);
}

size_t pieces_filter(struct pieces *p, struct slice steps, struct out *filtered)
{
    struct record_in in = {.rest = steps};
    size_t added = 0;

    while (in.rest.len > 0 && !p->must_restart) {
        if (p->kind == COLLECTION_STREAM)
            added += filter_of_stream(p, &in, filtered);
        else if (p->kind == COLLECTION_LIST)
            added += filter_element(p, &in, filtered);
        else
            filter_member(&in, filtered);
    }
    CHECK(!in.is_damaged);
    return added;
}

void pieces_free(struct pieces *p)
{
    out_free(&p->group);
    *p = (struct pieces){0};
}
