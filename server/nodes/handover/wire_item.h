/* wire_item.h - encodes an item with all its properties, to send it to another node or to save it.
 *
 * It is like the payload of Redis's DUMP, but also has the key, its TTL, its lease and its tags.
 *
 * Times are sent as the time that is left, so the clocks of the two nodes need not agree. The receiver
 * subtracts the time on the way with wire_item_age(). All numbers are little-endian, and the number in front
 * of each field is its length in bytes:
 *
 *   1 database   1 state   1 flags   1 number of tags   2 length of the key   4 length of the value
 *   4 client flags   key   value
 *   flags & TIMED:  8 milliseconds left; negative when it is in its grace
 *   flags & HERDED: 4 grace   4 fill
 *   flags & LEASED: 8 token   4 length of the lease   4 how long ago it was granted
 *   flags & CAS:    8 cas
 *   flags & CLOCK:  8 the sender's clock, which the expiry times of a hash's fields refer to
 *   flags & AGED:   4 age of a key that may be a lock
 *   8 for each tag
 *
 * wire_item_size(), wire_item_put(), wire_item_take() and wire_item_age() do not use the store. */
#ifndef CORRAL_WIRE_ITEM_H
#define CORRAL_WIRE_ITEM_H

#include "server/base/log.h"
#include "server/store/store.h"

/* What is known about a moving item, besides its encoded fields. */
struct wire_item_trip {
    bool handed;   /* like in struct store_value */
    bool has_room; /* the item was sent because this node had room for it, so no limit refuses it */
    bool is_noted; /* the sender has retained the item or noted the key, so the receiver needs a note, too */
    bool is_local; /* it comes from another database of this node, so it has seen all drops of groups */
    uint8_t rank;  /* bits of enum store_rank */
    struct slice loads; /* the name of the key and the record of its loads (move.h); may be empty */
};

struct wire_item {
    struct slice key, value;
    uint8_t db;         /* the number of the database in the store */
    uint8_t state;      /* bits of enum item_state */
    bool key_binary;    /* like in struct store_value */
    bool brief;         /* like in struct store_value */
    instant carried_at; /* only for wire_item_carry(): its times count from here */
    bool timed;         /* false: the item never expires */
    bool leased;        /* some client has a lease for the key */
    uint32_t flags;     /* memcached's client flags */
    int64_t left_ms;    /* set if `timed` */
    uint32_t grace_ms, fill_ms;
    uint64_t token; /* set if `leased`, like the next two */
    uint32_t lease_ms, granted_ms_ago;
    uint64_t cas;     /* 0: the item has no cas number yet */
    int64_t clock_ms; /* 0: no field of the hash expires */
    uint32_t age_ms;  /* since store_edit_created(); 0: unknown */
    struct store_tags tags;
    struct wire_item_trip trip; /* not in the encoding */
    bool is_spendable;     /* `value` is in memory from malloc(), and may be destroyed when it is stored */
    struct blob *received; /* that memory, if it is a blob. It belongs to the caller */
    /* The value in the form in which this node stores it, if wire_item_build() has made it. It belongs to
     * the caller. */
    struct blob *built;
    struct blob
        *backing; /* contains `value`, in the form in which this node stores it; see wire_item_carry() */
};

size_t wire_item_size(const struct wire_item *wire_item);
/* Writes wire_item_size() bytes and returns the position behind them. */
uint8_t *wire_item_put(uint8_t *to, const struct wire_item *wire_item);
/* The same in two parts, between which the caller puts the value. */
uint8_t *wire_item_put_head(uint8_t *to, const struct wire_item *wire_item);
uint8_t *wire_item_put_tail(uint8_t *to, const struct wire_item *wire_item);
/* Removes one wire item from `bytes`. Its slices point into these bytes. Returns false if there is no valid
 * wire item. */
bool wire_item_take(struct slice *bytes, struct wire_item *wire_item);

/* Describes the item of an open edit: a normal item, one in its grace, or a pending one. Returns false if
 * there is no item. The wire item is valid while the edit is open. To send a dense collection, convert it
 * (collection/portable.h). */
bool wire_item_of(struct store_edit *edit, struct wire_item *wire_item);
/* Returns the `age_ms` of a key with this result of store_edit_created(). */
uint32_t wire_item_age_at(instant created, instant now);
/* Makes all times of the wire item count from a moment that is later by `passed`, which may be negative. The
 * item, its fields, its grace and its lease still end at the same moments. */
void wire_item_age(struct wire_item *wire_item, span passed);
/* Returns true if clients could read the item, and its time is over. It is not stored then. */
bool wire_item_has_expired(const struct wire_item *wire_item);
/* Returns true if the value is so large that storing it returns its pages (base/process/spent_pages.h). */
bool wire_item_is_spent(const struct wire_item *wire_item);
/* Builds a collection or a large value ahead, because this takes most of the time when it is stored. Returns
 * STORE_TOO_BIG if the collection is damaged. */
enum store_status wire_item_build(struct wire_item *wire_item, instant now);
/* Stores the item, except in three cases. If there already is any item with this key, that item is newer.
 * If the item may belong to a group that was dropped, it is ignored; `settled` is explained at
 * store_edit_may_be_void(). It is also ignored if *refused is true, which is checked while the shard is
 * locked; `refused` may be NULL. An item that is handed over may use the store's overdraft. Returns
 * STORE_TOO_BIG if a collection is damaged. */
enum store_status wire_item_store(struct store *store, struct store_local *local,
                                  const struct wire_item *wire_item, instant now, uint64_t settled,
                                  const _Atomic bool *refused);
/* An item on its way from one database of this node to another. */
struct carried {
    struct wire_item wire_item;
    uint8_t *copy;
};
/* Like wire_item_of(), but the wire item stays valid until wire_item_release(), and its times end earlier by
 * `earlier`. A large value is not copied, so the caller must drop the item. Returns false also if memory is
 * short. */
bool wire_item_carry(struct store_edit *edit, span earlier, struct carried *carried);
/* Replaces the value by a copy, which no other holder can change. Returns false if memory is short. */
bool wire_item_unshare(struct carried *carried);
void wire_item_release(struct carried *carried);
/* Stores such a wire item in this database, unless the key exists there. */
enum store_status wire_item_put_down(struct store *store, struct store_local *local,
                                     const struct wire_item *wire_item, uint8_t db);

/* Logs why wire_item_store() has failed, and notes the loss for CORRAL WHY. */
void wire_item_note_lost(struct store *store, const struct wire_item *wire_item, enum store_status status,
                         instant now, struct log_limit *limit);

#endif
