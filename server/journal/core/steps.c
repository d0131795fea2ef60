#include "server/journal/core/steps.h"

#include "server/collection/hashed.h"
#include "server/journal/core/journal_inside.h"

struct out *steps_begin(struct store_edit *edit)
{
    struct keep_changes *changes = store_keep_changes(edit->local);
    struct journal_writer *writer = journal_writer_of(store_keep_watcher(edit->store), changes);

    if (writer == NULL)
        return NULL;
    if (!(changes->what & CHANGED_BY_STEPS))
        out_clear(&writer->steps, WRITER_KEPT_BYTES);
    changes->what |= CHANGED_BY_STEPS;
    return &writer->steps;
}

void steps_explain(struct store_edit *edit)
{
    store_keep_changes(edit->local)->what |= CHANGED_VALUE_BY_STEPS;
}

void steps_give_up(struct store_edit *edit)
{
    store_keep_changes(edit->local)->what = CHANGED_VALUE;
}

/* ---- members and elements ---- */

void step_member(struct out *steps, struct slice member, struct slice value, double moment, instant now)
{
    record_put_number(steps, moment == COLLECTION_NEVER ? STEP_MEMBER : STEP_TIMED_MEMBER);
    record_put_text(steps, member);
    record_put_text(steps, value);
    if (moment != COLLECTION_NEVER)
        record_put_signed(steps, since(instant_of_moment(moment), now).ms);
}

void step_no_member(struct out *steps, struct slice member)
{
    record_put_number(steps, STEP_NO_MEMBER);
    record_put_text(steps, member);
}

static void put_placed(struct out *steps, enum step_kind kind, uint64_t place, struct slice text)
{
    record_put_number(steps, kind);
    record_put_number(steps, place);
    record_put_text(steps, text);
}

void step_insert(struct out *steps, uint32_t index, struct slice element)
{
    put_placed(steps, STEP_INSERT, index, element);
}

void step_replace(struct out *steps, uint32_t index, struct slice element)
{
    put_placed(steps, STEP_REPLACE, index, element);
}

void step_cut(struct out *steps, uint32_t index, uint32_t count)
{
    record_put_number(steps, STEP_CUT);
    record_put_number(steps, index);
    record_put_number(steps, count);
}

/* ---- streams ---- */

static void put_id(struct out *steps, struct stream_id id)
{
    record_put_number(steps, id.ms);
    record_put_number(steps, id.seq);
}

static void put_group(struct out *steps, enum step_kind kind, const struct stream_group *group)
{
    record_put_number(steps, kind);
    record_put_text(steps, stream_group_name(group));
}

void step_entry(struct out *steps, struct stream_id id, const struct slice *words, uint32_t pairs)
{
    record_put_number(steps, STEP_ENTRY);
    put_id(steps, id);
    record_put_number(steps, pairs);
    for (uint32_t i = 0; i < 2 * pairs; i++)
        record_put_text(steps, words[i]);
}

void step_walked_entry(struct out *steps, struct stream_walk *walk)
{
    struct slice field, value;

    record_put_number(steps, STEP_ENTRY);
    put_id(steps, walk->id);
    record_put_number(steps, walk->pairs);
    while (walk->pairs > 0) {
        stream_walk_pair(walk, &field, &value);
        record_put_text(steps, field);
        record_put_text(steps, value);
    }
}

void step_no_entry(struct out *steps, struct stream_id id)
{
    record_put_number(steps, STEP_NO_ENTRY);
    put_id(steps, id);
}

void step_trimmed_to(struct out *steps, uint64_t count)
{
    record_put_number(steps, STEP_TRIMMED);
    record_put_number(steps, count);
}

void step_trimmed(struct out *steps, const uint8_t *image)
{
    step_trimmed_to(steps, stream_look(image)->count);
}

void step_ids(struct out *steps, const uint8_t *image)
{
    const struct stream *stream = stream_look(image);

    record_put_number(steps, STEP_IDS);
    put_id(steps, stream_id_kept(stream->last));
    put_id(steps, stream_id_kept(stream->deleted));
    record_put_number(steps, stream->added);
}

void step_group(struct out *steps, const struct stream_group *group)
{
    put_group(steps, STEP_GROUP, group);
    put_id(steps, stream_id_kept(group->last));
    record_put_number(steps, halves_join(group->read) + 1);
}

void step_no_group(struct out *steps, const struct stream_group *group)
{
    put_group(steps, STEP_NO_GROUP, group);
}

void step_consumer(struct out *steps, const struct stream_group *group,
                   const struct stream_consumer *consumer)
{
    put_group(steps, STEP_CONSUMER, group);
    record_put_text(steps, stream_consumer_name(consumer));
    record_put_number(steps, halves_join(consumer->seen));
    record_put_number(steps, halves_join(consumer->active));
}

void step_no_consumer(struct out *steps, const struct stream_group *group,
                      const struct stream_consumer *consumer)
{
    put_group(steps, STEP_NO_CONSUMER, group);
    record_put_text(steps, stream_consumer_name(consumer));
}

void step_pending(struct out *steps, const struct stream_group *group, const struct stream_consumer *consumer,
                  const struct stream_pending *row)
{
    put_group(steps, STEP_PENDING, group);
    record_put_text(steps, stream_consumer_name(consumer));
    put_id(steps, stream_id_kept(row->id));
    record_put_number(steps, halves_join(row->delivered));
    record_put_number(steps, row->times);
}

void step_no_pending(struct out *steps, const struct stream_group *group, struct stream_id id)
{
    put_group(steps, STEP_NO_PENDING, group);
    put_id(steps, id);
}

/* ---- strings and filters ---- */

void step_bytes(struct out *steps, size_t offset, struct slice bytes)
{
    put_placed(steps, STEP_BYTES, offset, bytes);
}

void step_bloom_add(struct out *steps, uint64_t hash)
{
    record_put_number(steps, STEP_BLOOM_ADD);
    record_put_number(steps, hash);
}

void step_bloom_part(struct out *steps, struct slice part)
{
    record_put_number(steps, STEP_BLOOM_PART);
    record_put_text(steps, part);
}

void step_quotient(struct out *steps, enum step_kind kind, uint64_t hash, uint64_t count)
{
    record_put_number(steps, kind);
    record_put_number(steps, hash);
    record_put_number(steps, count);
}
