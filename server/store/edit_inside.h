/* edit_inside.h - functions for open edits that edit.c, edit_put.c and edit_write.c share. */
#ifndef CORRAL_EDIT_INSIDE_H
#define CORRAL_EDIT_INSIDE_H

#include "server/store/store_inside.h"

/* Updates the place that the edit remembers. */
void edit_find_again(struct store_edit *e);
/* Updates the public fields of the edit, so that they describe `f`. */
void edit_show(struct store_edit *e, const struct found *f);
/* These two only store and drop. They inform no observer, call no shaper, and do not limit the number of
 * negative items. */
enum store_status edit_put_quietly(struct store_edit *e, const struct store_value *v);
void edit_drop_quietly(struct store_edit *e);
/* Limits the life of a value that is about to be stored, see aged.c. */
void aged_limit(struct store_edit *e, struct store_value *v);
/* Makes the value brief. It is gone at this time, including its grace. */
void aged_end_by(struct store_value *v, int64_t until);
/* Reports a use of the key to the policy, because overwriting an item counts as one. */
void edit_touch_written(struct shard *s, const struct found *f);
/* Returns the length up to which an item can grow at its place: dead bytes behind it belong to its room. */
uint32_t edit_room_at(const struct shard *s, const struct found *f);
/* Returns true if the item can have `size` bytes there. The rest of the room becomes a dead item. */
static inline bool edit_fits(const struct shard *s, const struct found *f, uint32_t size, uint32_t room)
{
    return size <= room && room - size <= ITEM_VALUE_MAX && s->weight + size <= s->capacity + f->shape.size;
}
/* Changes the length of the item to `size`, for which edit_fits() has returned true. The caller then writes
 * the item. Call this between bucket_write_begin() and bucket_write_end(). */
void edit_resize(struct shard *s, const struct found *f, uint32_t size, uint32_t room);
/* Makes sure that the worker's scratch buffer has at least `need` bytes. Returns false if there is not
 * enough memory. */
bool edit_scratch_fits(struct store_local *local, size_t need);

static inline void remember_place(struct store_edit *e, slot_id slot, item_ref ref)
{
    e->seen_changes = e->shard->changes;
    e->slot = slot;
    e->ref = ref;
}

/* Returns the item that is being edited. It is looked up again only if an item of the shard has moved or
 * was removed since the last time. The result is built in one place, so that it stays in registers. Copying
 * it through memory took half of the time of a write. */
static inline __attribute__((always_inline)) struct found find_for(struct store_edit *e)
{
    struct shard *s = e->shard;

    if (__builtin_expect(e->seen_changes != s->changes, 0))
        edit_find_again(e);
    uint64_t shape = atomic_load_explicit(&s->index.shape, memory_order_relaxed);
    struct found f = {
        .hash = e->key.hash, .place = {home_bucket(s, shape, e->key.hash), e->slot}, .ref = e->ref};
    if (f.ref != 0) {
        f.item = segment_item(&s->log, f.ref);
        item_read(f.item, &f.shape);
    }
    return f;
}

static inline bool shows(const struct store_edit *e)
{
    return e->found && state_shows(e->state);
}

static inline bool exists(const struct store_edit *e)
{
    return e->found && state_exists(e->state);
}

/* `what` is a bit of enum keep_change. */
static inline void tell_noting(struct store_edit *e, struct store_change change, uint8_t what)
{
    e->local->keep_changes.what |= what;
    e->local->changes++;
    if (e->local->own.depth > 0 && change.kind == CHANGE_WRITTEN)
        own_writes_note(e);
    if (__builtin_expect(e->shard->shaper != NULL, 0) && !change.only_time && !e->announced &&
        e->shard->shaper->changed != NULL)
        e->shard->shaper->changed(e->shard->shaper->arg, &e->key);
    shard_tell(e->shard, e->local->owner, e->key.db, key_slice(&e->key), change);
}

static inline void tell_more(struct store_edit *e, struct store_change change)
{
    tell_noting(e, change, change.only_time ? CHANGED_HEAD : CHANGED_VALUE);
}

static inline void tell(struct store_edit *e, enum change_kind kind)
{
    tell_more(e, (struct store_change){.kind = kind});
}

static inline void read_tags(const struct found *f, struct store_tags *tags)
{
    tags->len = item_tags_room(f->shape.meta);
    memcpy(tags->tags, item_tags(f->item, &f->shape), tags->len * sizeof tags->tags[0]);
}

#endif
