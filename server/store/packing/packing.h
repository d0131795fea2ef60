/* packing.h - keeps the values of a shard packed, see pack/pack.h.
 *
 * A new value is stored plain, and its segment notes that it waits. Later, a worker that has time left packs
 * it (repack.h). When the shard gets other dictionaries, all its items wait. So the old dictionaries soon
 * have no items left, and their memory can be freed.
 *
 * The caller holds the shard's lock. Only peek_packed() and packing_unpack_seen() are for readers without it.
 */
#ifndef CORRAL_PACKING_H
#define CORRAL_PACKING_H

#include "server/store/store_inside.h"

static inline bool item_is_packed(const struct item_shape *shape)
{
    return (word0_flags(shape->word0) & ITEM_PACKED) != 0;
}

/* Returns the value as it is stored, also if it is a blob. */
static inline struct slice packing_stored(const struct found *f)
{
    if (word0_flags(f->shape.word0) & ITEM_BLOB) {
        struct item_blob b = item_blob_of(f);
        return (struct slice){b.data, b.len};
    }
    return item_value(f->item, &f->shape);
}

/* Returns true if new values are packed. */
static inline bool packing_is_on(const struct shard *s)
{
    return s->packing.with.common != NULL;
}
/* Returns the dictionary for the values of this key, or NULL if packing is off. */
const struct dictionary *packing_dictionary(const struct shard *s, struct slice key);
/* Returns true if a packed value need not be packed again with another dictionary. */
bool packing_is_current(const struct shard *s, struct slice key, struct slice packed);
/* Returns true if a value that is about to be stored should wait for packing. */
static inline bool packing_suits(const struct store_edit *e, const struct store_value *v)
{
    size_t len = v->head.len + v->tail.len;

    /* A collection that exists already is being changed step by step. */
    return len >= PACK_VALUE_MIN && len <= PACK_VALUE_MAX && !v->packed && !v->stays_plain &&
           (v->state == ITEM_LIVE || (v->state == ITEM_COLLECTION && !e->found));
}
/* Call this for such a value if it is never evicted. If the memory for it is short, it is packed at once, so
 * that the write is not refused for its plain size. Then this returns true, and the plan has the packed
 * value, which stays valid until the worker uses its packer again. */
bool packing_pack_if_short(struct store_edit *e, uint8_t state, struct item_plan *plan);
/* Returns true if such a value may take the place of the item `f`, without staying plain because of this. */
bool packing_allows_place(const struct store_edit *e, const struct found *f, size_t len);
/* Call this after such a value was stored as the new item `f`. */
void packing_note_stored(struct store_edit *e, const struct store_value *v, const struct found *f);
/* Lets the item at `ref` wait for packing. */
void packing_later(struct shard *s, item_ref ref);

/* Returns the dictionary with which the item should be packed now, or NULL if it should stay as it is. */
const struct dictionary *packing_wanted(struct shard *s, const struct found *f);
/* Call this after a plain value of this key was tried. */
void packing_note_tried(struct shard *s, struct slice key, size_t len, bool is_packed);
/* Call this after a part of a value was changed. A long bitmap, for example, should stay plain, because each
 * SETBIT and GETBIT would unpack all of it. */
void packing_note_edited(const struct store_edit *e);
/* Returns the length of the longest packed value that the log takes with this key. This needs no lock. */
static inline size_t packing_room(const struct shard *s, size_t key_len)
{
    size_t most = shard_packed_item_max(s), rest = key_len + ITEM_OVERHEAD_MAX;

    return rest < s->log_item_max ? most - rest : 0;
}

/* Returns the plain value of an item, which stays valid until the shard unpacks another one. */
struct slice packing_unpack(struct shard *s, struct slice packed);

/* In peek.c. If the key has a packed value, describes it as it is stored, without a lock and without any
 * other effect. It may have expired. Also returns false if a writer is changing its bucket. */
bool peek_packed(struct shard *s, const struct key *key, struct store_peek *peek);
/* Unpacks a value that was found without a lock. `peek` describes it as it is stored. `hot` is its item if
 * this has many hits, otherwise 0. Returns false if a writer has changed the item. Then the reader has to
 * search again. With `may_pin`, the value may be in a blob afterwards: then peek->blob is set. */
bool packing_unpack_seen(struct store_local *local, const struct key *key, item_ref hot, bool may_pin,
                         struct store_peek *peek);

void packing_count_item(struct shard *s, struct slice packed, int sign);
/* Counts an item that was stored (sign 1) or removed (sign -1), if its value is packed. */
static inline void packing_count(struct shard *s, const uint8_t *item, const struct item_shape *shape,
                                 int sign)
{
    if (__builtin_expect(item_is_packed(shape), 0))
        packing_count_item(s, item_value(item, shape), sign);
}

/* From now on, the shard uses these dictionaries for all values. If there are none, new values stay plain,
 * and those that are packed already stay so until they are overwritten. */
void packing_adopt(struct shard *s, const struct dictionaries *dictionaries);
/* Call this when the shard has lost all its items. */
void packing_flushed(struct shard *s);

#endif
