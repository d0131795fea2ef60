/* replay_steps.c - applies the steps of core/steps.h, with the functions that commands use. It checks
 * everything that these functions take for granted. */
#include <stdlib.h>

#include "server/collection/chain.h"
#include "server/command/arguments.h"
#include "server/command/collection/elements.h"
#include "server/command/collection/timed.h"
#include "server/command/filter/filter.h"
#include "server/command/stream/stream_consumer.h"
#include "server/filter/bloom.h"
#include "server/filter/quotient.h"
#include "server/journal/replay_inside.h"

/* Returns APPLIED if a step may go on with what it has read. */
static enum applied verdict(const struct record_in *in, bool fits)
{
    return in->is_damaged ? APPLIED_DAMAGED : fits ? APPLIED : APPLIED_MISMATCH;
}

static enum applied stored(bool ok)
{
    return ok ? APPLIED : APPLIED_NO_SPACE;
}

static enum applied foreign(uint64_t kind)
{
    return kind > STEP_QUOTIENT_REMOVE ? APPLIED_UNKNOWN : APPLIED_DAMAGED;
}

/* ---- members and elements ---- */

static enum applied set_member(struct writing *w, bool is_timed, instant time, struct record_in *in)
{
    struct slice member = record_text(in), value = record_text(in);
    double moment = COLLECTION_NEVER;

    if (is_timed) {
        int64_t left_ms = record_signed(in);

        if (w->kind != COLLECTION_HASH || left_ms <= -time.ms)
            return APPLIED_DAMAGED;
        moment = (double)expiry_after(time, (span){left_ms}).ms;
    }
    if (in->is_damaged || !collection_may_hold((uint8_t)w->kind, value))
        return APPLIED_DAMAGED;
    value.len = collection_has_values(w->kind) ? value.len : 0;
    return stored(writing_set_until(w, member, value, moment) != WRITING_REFUSED);
}

static enum applied step_of_members(struct writing *w, uint64_t kind, instant time, struct record_in *in)
{
    if (kind == STEP_MEMBER || kind == STEP_TIMED_MEMBER)
        return set_member(w, kind == STEP_TIMED_MEMBER, time, in);
    if (kind != STEP_NO_MEMBER)
        return foreign(kind);
    (void)writing_remove(w, record_text(in));
    return verdict(in, true);
}

/* A list that arrives in pieces must not need more memory than its original, which may have no free bytes. */
static enum applied step_of_list(struct writing *w, uint64_t kind, bool is_piece, struct record_in *in)
{
    uint32_t count = collection_count(w->image), index, cut;
    struct list_place place;
    struct slice text;
    enum applied result;

    if (kind != STEP_INSERT && kind != STEP_REPLACE && kind != STEP_CUT)
        return foreign(kind);
    index = (uint32_t)record_at_most(in, UINT32_MAX);
    if (kind == STEP_CUT) {
        cut = (uint32_t)record_at_most(in, UINT32_MAX);
        if ((result = verdict(in, (uint64_t)index + cut <= count)) == APPLIED) {
            place = elements_before(w, index);
            elements_remove(w, &place, cut);
        }
        return result;
    }
    text = record_text(in);
    if ((result = verdict(in, kind == STEP_INSERT ? index <= count : index < count)) != APPLIED)
        return result;
    if (is_piece && index == count && w->image != w->run) {
        struct element e = element_of(text);

        chain_fit_last(w->image, &e);
    }
    return stored(kind == STEP_INSERT ? elements_insert(w, elements_before(w, index), text)
                                      : elements_replace(w, index, text));
}

/* ---- streams ---- */

static struct stream_id get_id(struct record_in *in)
{
    uint64_t ms = record_number(in);

    return (struct stream_id){ms, record_number(in)};
}

static enum applied add_entry(struct writing *w, struct record_in *in)
{
    struct stream_id id = get_id(in);
    uint64_t most = in->rest.len / 2 < INT32_MAX ? in->rest.len / 2 : INT32_MAX;
    uint32_t pairs = (uint32_t)record_at_most(in, most);
    enum applied result;
    struct slice *words;

    if (pairs == 0)
        return APPLIED_DAMAGED;
    if ((words = malloc(2 * (size_t)pairs * sizeof *words)) == NULL)
        return APPLIED_NO_SPACE;
    for (uint32_t i = 0; i < 2 * pairs; i++)
        words[i] = record_text(in);
    result = verdict(in, stream_id_compare(id, stream_id_kept(stream_look(w->image)->last)) > 0 &&
                             stream_look(w->image)->added < UINT64_MAX);
    while (result == APPLIED && !stream_add(w->image, id, words, pairs))
        result = stored(stream_grow(w, stream_add_wants(w->image, words, pairs)));
    free(words);
    return result;
}

static enum applied set_ids(struct writing *w, struct record_in *in)
{
    struct stream_id last = get_id(in), deleted = get_id(in);
    struct stream *stream = stream_head(w->image);
    uint64_t added = record_number(in);
    enum applied result =
        verdict(in, stream_id_compare(last, stream_end_id(w->image, true)) >= 0 && added >= stream->count);

    if (result == APPLIED) {
        stream_id_keep(stream->last, last);
        stream_id_keep(stream->deleted, deleted);
        stream->added = added;
    }
    return result;
}

static enum applied set_group(struct writing *w, struct record_in *in)
{
    struct slice name = record_text(in);
    struct stream_id last = get_id(in);
    uint64_t read = record_number(in) - 1;
    struct stream_group *g = stream_group_find(w->image, name);

    if (in->is_damaged)
        return APPLIED_DAMAGED;
    while (g == NULL && (g = stream_group_add(w->image, name)) == NULL) {
        if (!stream_grow(w, stream_group_wants(w->image, name)))
            return APPLIED_NO_SPACE;
    }
    stream_id_keep(g->last, last);
    g->read = halves_of(read);
    return APPLIED;
}

/* Both kinds of steps create the consumer if it is missing. */
static enum applied set_of_consumer(struct writing *w, uint64_t kind, struct record_in *in)
{
    struct slice group = record_text(in), consumer = record_text(in);
    struct stream_id id = kind == STEP_PENDING ? get_id(in) : (struct stream_id){0, 0};
    uint64_t first = record_number(in), second = record_number(in);
    enum applied result = verdict(in, stream_group_find(w->image, group) != NULL);
    struct group_member m;

    if (result != APPLIED)
        return result;
    if (!member_join(&m, w, group, consumer))
        return APPLIED_NO_SPACE;
    if (kind == STEP_PENDING)
        return stored(member_take_over(&m, id, first, second));
    m.consumer->seen = halves_of(first);
    m.consumer->active = halves_of(second);
    return APPLIED;
}

static enum applied remove_of_group(struct writing *w, uint64_t kind, struct record_in *in)
{
    struct stream_group *g = stream_group_find(w->image, record_text(in));
    struct stream_consumer *c;

    if (g == NULL)
        return verdict(in, false);
    if (kind == STEP_NO_PENDING)
        return verdict(in, stream_pending_remove(w->image, g, get_id(in)));
    if (kind == STEP_NO_GROUP)
        stream_group_remove(w->image, g);
    else if ((c = stream_consumer_find(w->image, g, record_text(in))) != NULL)
        stream_consumer_remove(w->image, g, c);
    else
        return verdict(in, false);
    return verdict(in, true);
}

static enum applied step_of_stream(struct writing *w, uint64_t kind, struct record_in *in)
{
    switch (kind) {
    case STEP_ENTRY: return add_entry(w, in);
    case STEP_NO_ENTRY: return verdict(in, stream_remove(w->image, get_id(in)));
    case STEP_TRIMMED:
        (void)stream_trim(w->image, &(struct stream_trim){.keep = record_number(in)});
        return verdict(in, true);
    case STEP_IDS: return set_ids(w, in);
    case STEP_GROUP: return set_group(w, in);
    case STEP_CONSUMER:
    case STEP_PENDING: return set_of_consumer(w, kind, in);
    case STEP_NO_GROUP:
    case STEP_NO_CONSUMER:
    case STEP_NO_PENDING: return remove_of_group(w, kind, in);
    default: return foreign(kind);
    }
}

/* ---- a collection ---- */

static enum applied take(struct writing *w)
{
    if (!edit_exists(&w->edit) || !state_is_collection(w->edit.state) ||
        store_edit_value(&w->edit).data[0] != w->kind)
        return APPLIED_MISMATCH;
    if (!writing_own(w))
        return APPLIED_NO_SPACE;
    w->edit.beyond = STORE_COLLECTION_BEYOND; /* this image may have more free bytes than the original one */
    return writing_take(w) ? APPLIED : APPLIED_MISMATCH;
}

/* `count` is that of the record. */
static enum applied change_collection(struct exec *x, const struct key *key, enum collection_kind kind,
                                      uint64_t count, instant time, struct record_in *steps)
{
    enum store_status status;
    enum applied result;
    struct writing w;

    writing_begin(x, kind, key->hash, &w);
    store_edit_begin(x->store, x->local, key, x->now, &w.edit);
    for (result = take(&w); result == APPLIED && steps->rest.len > 0;) {
        uint64_t step = record_number(steps);

        result = kind == COLLECTION_LIST     ? step_of_list(&w, step, count == 0, steps)
                 : kind == COLLECTION_STREAM ? step_of_stream(&w, step, steps)
                                             : step_of_members(&w, step, time, steps);
        w.changed = true;
    }
    if (result == APPLIED && count != 0 && !w.timed && collection_count(w.image) != count - 1)
        result = APPLIED_MISMATCH;
    status = kind == COLLECTION_STREAM ? stream_close(&w, NULL) : writing_close(&w);
    return result == APPLIED ? stored(status == STORE_OK) : result;
}

/* ---- strings and filters ---- */

static enum applied write_bytes(struct store_edit *e, struct record_in *in)
{
    uint64_t offset = record_at_most(in, UINT32_MAX);
    struct slice bytes = record_text(in);
    enum applied result = verdict(in, state_shows(e->state));

    return result == APPLIED ? stored(store_edit_write(e, offset, bytes) == STORE_OK) : result;
}

static enum applied change_bloom(struct store_edit *e, uint64_t kind, struct record_in *in)
{
    struct slice part;

    if (kind == STEP_BLOOM_ADD)
        return verdict(in, bloom_add(filter_bytes(e), record_number(in)) == BLOOM_NEW);
    part = record_text(in);
    return verdict(in, bloom_load_part(filter_bytes(e), part.data, part.len));
}

static enum applied change_quotient(struct store_edit *e, uint64_t kind, struct record_in *in)
{
    uint64_t hash = record_number(in), count = record_number(in);

    if (count == 0)
        return APPLIED_DAMAGED;
    return verdict(in, kind == STEP_QUOTIENT_ADD ? quotient_add(filter_bytes(e), hash, count) == QUOTIENT_OK
                                                 : quotient_remove(filter_bytes(e), hash, count) == count);
}

static enum applied step_of_bytes(struct store_edit *e, struct record_in *in)
{
    uint64_t kind = record_number(in);

    switch (kind) {
    case STEP_BYTES: return write_bytes(e, in);
    case STEP_BLOOM_ADD:
    case STEP_BLOOM_PART:
        return filter_in(e, IMAGE_BLOOM) == FILTER_FOUND ? change_bloom(e, kind, in) : APPLIED_MISMATCH;
    case STEP_QUOTIENT_ADD:
    case STEP_QUOTIENT_REMOVE:
        return filter_in(e, IMAGE_QUOTIENT) == FILTER_FOUND ? change_quotient(e, kind, in) : APPLIED_MISMATCH;
    default: return foreign(kind);
    }
}

static enum applied change_bytes(struct exec *x, const struct key *key, struct record_in *steps)
{
    struct store_edit e;
    enum applied result = APPLIED;

    store_edit_begin(x->store, x->local, key, x->now, &e);
    while (result == APPLIED && steps->rest.len > 0)
        result = edit_exists(&e) ? step_of_bytes(&e, steps) : APPLIED_MISMATCH;
    store_edit_end(&e);
    return result;
}

enum applied replay_steps(struct exec *x, const struct key *key, instant time, struct record_in *in)
{
    uint64_t kind = record_number(in), count = record_number(in);
    struct record_in steps = {.rest = record_text(in)};

    if (in->is_damaged)
        return APPLIED_DAMAGED;
    if (kind > COLLECTION_STREAM)
        return APPLIED_UNKNOWN;
    return kind == 0 ? change_bytes(x, key, &steps)
                     : change_collection(x, key, (enum collection_kind)kind, count, time, &steps);
}
