/* steps.h - describes a change of a large value in a few bytes, instead of writing the whole value again.
 *
 * Steps name members, positions and IDs. They know nothing of commands, layouts, seeds or random numbers, so
 * they have the same effect on every copy. A change without any step is recorded as the whole item. But a
 * change that leaves out only some of its steps makes the copies wrong. The option self-check finds this.
 *
 * Call the functions through STEP(), because `steps` is NULL for a key that is not recorded. */
#ifndef CORRAL_JOURNAL_STEPS_H
#define CORRAL_JOURNAL_STEPS_H

#include "server/core/out.h"
#include "server/collection/stream_group.h"
#include "server/store/eviction/keep_watch.h"

/* Files contain these numbers. record.h says how the parts are written. An ID is two numbers. */
enum step_kind {
    STEP_MEMBER = 1,      /* member | value */
    STEP_TIMED_MEMBER,    /* member | value | signed: time to live */
    STEP_NO_MEMBER,       /* member */
    STEP_INSERT,          /* index | element */
    STEP_REPLACE,         /* index | element */
    STEP_CUT,             /* index | count */
    STEP_ENTRY,           /* ID | number of pairs | fields and values */
    STEP_NO_ENTRY,        /* ID */
    STEP_TRIMMED,         /* entries that are left, because the chunks of a copy may end at other entries */
    STEP_IDS,             /* last ID | highest deleted ID | entries added */
    STEP_GROUP,           /* group | last delivered ID | entries read + 1 */
    STEP_NO_GROUP,        /* group */
    STEP_CONSUMER,        /* group | consumer | seen | active */
    STEP_NO_CONSUMER,     /* group | consumer */
    STEP_PENDING,         /* group | consumer | ID | delivered | times */
    STEP_NO_PENDING,      /* group | ID */
    STEP_BYTES,           /* offset | bytes, of a string */
    STEP_BLOOM_ADD,       /* hash */
    STEP_BLOOM_PART,      /* bytes */
    STEP_QUOTIENT_ADD,    /* hash | count */
    STEP_QUOTIENT_REMOVE, /* hash | count */
};

struct out *steps_begin(struct store_edit *edit); /* for steps_of() */
/* Returns the steps of an open edit, or NULL. */
static inline struct out *steps_of(struct store_edit *edit)
{
    return store_edit_is_watched(edit) ? steps_begin(edit) : NULL;
}
/* Call one of these before the edit of a collection ends, if it has steps. Either they describe all its
 * changes, or the whole item has to be recorded. */
void steps_explain(struct store_edit *edit);
void steps_give_up(struct store_edit *edit);

/* For example, STEP(w->steps, cut, 0, 1) calls step_cut() if there are steps. */
#define STEP(steps, what, ...)                                                                               \
    do {                                                                                                     \
        if (__builtin_expect((steps) != NULL, 0))                                                            \
            step_##what((steps), __VA_ARGS__);                                                               \
    } while (0)

/* `moment` is COLLECTION_NEVER for a member that does not expire. */
void step_member(struct out *steps, struct slice member, struct slice value, double moment, instant now);
void step_no_member(struct out *steps, struct slice member);
void step_insert(struct out *steps, uint32_t index, struct slice element);
void step_replace(struct out *steps, uint32_t index, struct slice element);
void step_cut(struct out *steps, uint32_t index, uint32_t count);

void step_entry(struct out *steps, struct stream_id id, const struct slice *words, uint32_t pairs);
void step_walked_entry(struct out *steps, struct stream_walk *walk); /* reads the pairs of its entry */
void step_trimmed_to(struct out *steps, uint64_t count);
void step_no_entry(struct out *steps, struct stream_id id);
void step_no_pending(struct out *steps, const struct stream_group *group, struct stream_id id);
void step_no_group(struct out *steps, const struct stream_group *group);
void step_no_consumer(struct out *steps, const struct stream_group *group,
                      const struct stream_consumer *consumer);
/* These note the present state, so call them after the change. */
void step_trimmed(struct out *steps, const uint8_t *image);
void step_ids(struct out *steps, const uint8_t *image);
void step_group(struct out *steps, const struct stream_group *group);
void step_consumer(struct out *steps, const struct stream_group *group,
                   const struct stream_consumer *consumer);
void step_pending(struct out *steps, const struct stream_group *group, const struct stream_consumer *consumer,
                  const struct stream_pending *row);

void step_bytes(struct out *steps, size_t offset, struct slice bytes);
void step_bloom_add(struct out *steps, uint64_t hash);
void step_bloom_part(struct out *steps, struct slice part);
void step_quotient(struct out *steps, enum step_kind kind, uint64_t hash, uint64_t count);

#endif
