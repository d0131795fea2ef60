/* item.h - the layout of one cached item in its segment.
 *
 *   0        4
 *   | word0  | extensions... | key | value | pad to 4 |
 *
 *   word0   key length 7 | value length 17 | flags 8
 *
 * The extensions follow in this order. Each exists only if it is needed:
 *   u32 expiry          ITEM_HAS_EXPIRY: ms after the base time of the segment. 0: the item never expires
 *   u32 key length      if the 7 bits contain ITEM_KEY_LONG
 *   u32 meta            ITEM_HAS_META: state bits (one of them is the type of the value), key_binary
 *   u64 expiry          if meta says so: an expiry that is more than 49 days away needs over 32 bits
 *   u32 grace, u32 fill if meta says so: how long the expired item is kept, and how long its fill took
 *   u64 token, u64 term if meta says so: the current lease,
 *   u32 lease only      and how much longer than its grace the lease keeps the item
 *   u64 created         if meta says so: when the key was created, see write_times.h
 *   u64 since           if meta says so: the last drop of a group before the item was written, see dropped.h
 *   u64 for each tag    group_tag() of its name. Unused places repeat the first tag
 *   u32 client flags    ITEM_HAS_FLAGS
 *   u64 cas             ITEM_HAS_CAS: only after a client has asked for it
 *
 * So an ordinary item needs 4 bytes in addition to its key and value, and 4 more for a TTL, which is exact
 * to the millisecond. If a value is too large for the log, it is stored as a blob, and the value of
 * the item is {pointer, length}. If it is packed, pack/pack.h describes its bytes. */
#ifndef CORRAL_ITEM_H
#define CORRAL_ITEM_H

#include "server/base/racy.h"
#include "server/store/store.h"

typedef uint32_t item_ref; /* the place of an item: its offset in the arena / 4. 0: no item */

enum {
    ITEM_GRANULE = 4,
    ITEM_HEADER = 4,
    ITEM_KEY_LONG = 127,
    ITEM_VALUE_MAX = (1 << 17) - 1,
    ITEM_OVERHEAD_MAX = ITEM_HEADER + 4 + 4 + 8 + 8 + 20 + 8 + 4 + 8,
};

enum item_flag {
    ITEM_DEAD = 1 << 0, /* no longer in the index. Its bytes are unused until its segment is freed */
    ITEM_BLOB = 1 << 1,
    ITEM_HAS_META = 1 << 2,
    ITEM_HAS_FLAGS = 1 << 3,
    ITEM_HAS_CAS = 1 << 4,
    ITEM_PACKED = 1 << 5,
    ITEM_COPIED = 1 << 6, /* another node has a copy, see copied.h */
    ITEM_HAS_EXPIRY = 1 << 7,
};

/* The meta word. Bits 16..23 contain the number of the database. */
#define ITEM_META_STATE      0x3fu
#define ITEM_META_EXPIRY     0x40u
#define ITEM_META_GRACE      0x80u
#define ITEM_META_LEASE      0x100u
#define ITEM_META_KEY_BINARY 0x200u
#define ITEM_META_SINCE      0x400u
#define ITEM_META_TAGS       0x7800u /* selects how many tags have room, see item_tags_room() */
#define ITEM_META_BRIEF      0x8000u /* the life of the value is limited, see aged.c */
#define ITEM_META_CREATED    0x1000000u
#define ITEM_META_HERD       (ITEM_META_GRACE | ITEM_META_LEASE)
#define ITEM_META_LAYOUT                                                                                     \
    (ITEM_META_EXPIRY | ITEM_META_HERD | ITEM_META_CREATED | ITEM_META_SINCE | ITEM_META_TAGS)
#define ITEM_META_DB_SHIFT 16

/* The parts of an item. Offsets count from its first byte. */
struct item_shape {
    uint32_t word0, expiry;
    uint32_t key_len, value_len;
    uint32_t meta;
    uint32_t key_at;
    uint32_t size; /* bytes of the whole item, including padding */
};

/* The value of an item that is stored as a blob. */
struct item_blob {
    struct blob *blob;
    const uint8_t *data;
    size_t len;
};

static inline unsigned item_tags_room(uint32_t meta)
{
    static const uint8_t room[16] = {0, 1, 2, 3, 4, 5, 6, 8, 10, 12, 16, 20, 24, 32, 48, STORE_TAGS_MAX};

    return room[(meta & ITEM_META_TAGS) / (ITEM_META_TAGS & -ITEM_META_TAGS)];
}
/* Returns the bytes of the meta word and of all extensions that it announces. */
static inline uint32_t item_meta_size(uint32_t meta)
{
    if (__builtin_expect((meta & ITEM_META_LAYOUT) == 0, 1))
        return 4;
    return 4u + (meta & ITEM_META_EXPIRY ? 8u : 0u) + (meta & ITEM_META_GRACE ? 8u : 0u) +
           (meta & ITEM_META_LEASE ? 20u : 0u) + (meta & ITEM_META_CREATED ? 8u : 0u) +
           (meta & ITEM_META_SINCE ? 8u : 0u) +
           (__builtin_expect(meta & ITEM_META_TAGS, 0) ? 8u * item_tags_room(meta) : 0u);
}
static inline uint8_t item_db(const struct item_shape *s)
{
    return (uint8_t)(s->meta >> ITEM_META_DB_SHIFT);
}
static inline uint32_t item_round(uint32_t n)
{
    return (n + ITEM_GRANULE - 1) & ~(uint32_t)(ITEM_GRANULE - 1);
}
#define WORD0_KEY      0x7fu
#define WORD0_FLAG(of) ((uint32_t)(of) << 24)
static inline uint32_t word0_flags(uint32_t word0)
{
    return word0 >> 24;
}
static inline uint32_t word0_value_len(uint32_t word0)
{
    return (word0 >> 7) & ITEM_VALUE_MAX;
}
/* With this mask, word0 equals the key length if the key is short, and the value a string without any
 * extension except an expiry. */
#define WORD0_PLAIN                                                                                          \
    (WORD0_KEY | WORD0_FLAG(ITEM_BLOB | ITEM_HAS_META | ITEM_HAS_FLAGS | ITEM_HAS_CAS | ITEM_PACKED))
static inline uint32_t word0_make(uint32_t key_len, uint32_t value_len, uint32_t flags)
{
    return (key_len < ITEM_KEY_LONG ? key_len : ITEM_KEY_LONG) | value_len << 7 | WORD0_FLAG(flags);
}
/* Returns the bytes before the extensions that follow the expiry. */
static inline uint32_t word0_header(uint32_t word0)
{
    return ITEM_HEADER + (word0 & WORD0_FLAG(ITEM_HAS_EXPIRY)) / (WORD0_FLAG(ITEM_HAS_EXPIRY) / 4);
}
static inline uint32_t word0_expiry(uint32_t word0, const uint8_t *item)
{
    return word0 & WORD0_FLAG(ITEM_HAS_EXPIRY) ? racy_load32(item + ITEM_HEADER) : 0;
}
/* Returns where the meta word is, if the item has one. */
static inline uint32_t word0_meta_at(uint32_t word0)
{
    return word0_header(word0) + ((word0 & WORD0_KEY) == ITEM_KEY_LONG ? 4u : 0u);
}

/* Reads the parts of an item. If the caller holds the shard's lock, the result is correct. Otherwise it
 * may be wrong, but `size` still says how many bytes belong to the item according to this result. */
[[gnu::always_inline]] static inline void item_read(const uint8_t *item, struct item_shape *s)
{
    uint32_t at, flags;

    s->word0 = racy_load32(item);
    s->expiry = word0_expiry(s->word0, item);
    at = word0_header(s->word0);
    s->key_len = s->word0 & WORD0_KEY;
    s->value_len = word0_value_len(s->word0);
    s->meta = 0;
    flags = word0_flags(s->word0);
    if (__builtin_expect(s->key_len == ITEM_KEY_LONG, 0)) {
        s->key_len = racy_load32(item + at) & 0xffff;
        at += 4;
    }
    if (__builtin_expect(flags & (ITEM_HAS_META | ITEM_HAS_FLAGS | ITEM_HAS_CAS), 0)) {
        if (flags & ITEM_HAS_META) {
            s->meta = racy_load32(item + at);
            at += item_meta_size(s->meta);
        }
        at += flags & ITEM_HAS_FLAGS ? 4u : 0u;
        at += flags & ITEM_HAS_CAS ? 8u : 0u;
    }
    s->key_at = at;
    s->size = item_round(at + s->key_len + s->value_len);
}

/* Returns the value as it is stored. */
static inline struct slice item_value(const uint8_t *item, const struct item_shape *s)
{
    return (struct slice){item + s->key_at + s->key_len, s->value_len};
}

static inline uint64_t racy_load64(const uint8_t *at)
{
    uint64_t v;
    racy_read(&v, at, sizeof v);
    return v;
}

/* The position of these extensions is computed backwards from the key. */
static inline uint64_t item_cas(const uint8_t *item, const struct item_shape *s)
{
    return word0_flags(s->word0) & ITEM_HAS_CAS ? racy_load64(item + s->key_at - 8) : 0;
}
static inline uint32_t item_flags_at(const struct item_shape *s)
{
    return s->key_at - (word0_flags(s->word0) & ITEM_HAS_CAS ? 8u : 0u) - 4u;
}
static inline uint32_t item_client_flags(const uint8_t *item, const struct item_shape *s)
{
    return word0_flags(s->word0) & ITEM_HAS_FLAGS ? racy_load32(item + item_flags_at(s)) : 0;
}
/* Returns true if an item can contain this expiry in 4 bytes. `base` is the base time of its segment. */
static inline bool item_expiry_fits(instant expires, int64_t base)
{
    return expires.ms > base && expires.ms - base <= UINT32_MAX;
}
static inline bool item_has_expiry(const struct item_shape *s)
{
    return s->expiry != 0 || (s->meta & ITEM_META_EXPIRY) != 0;
}
/* Returns when the item expires, or ms == 0 if it never does. `base` is the base time of its segment. */
static inline instant item_expires(const uint8_t *item, const struct item_shape *s, int64_t base)
{
    if (s->expiry != 0)
        return (instant){base + s->expiry};
    if (s->meta & ITEM_META_EXPIRY)
        return (instant){(int64_t)racy_load64(item + word0_meta_at(s->word0) + 4)};
    return (instant){0};
}

/* Returns the herd data that the item contains. The other fields are 0. */
static inline struct store_herd item_herd(const uint8_t *item, const struct item_shape *s)
{
    const uint8_t *at = item + word0_meta_at(s->word0) + 4 + (s->meta & ITEM_META_EXPIRY ? 8 : 0);
    struct store_herd herd = {0};

    if (s->meta & ITEM_META_GRACE) {
        herd.grace_ms = racy_load32(at);
        herd.fill_ms = racy_load32(at + 4);
        at += 8;
    }
    if (s->meta & ITEM_META_LEASE) {
        uint64_t term = racy_load64(at + 8);
        herd.token = racy_load64(at);
        /* negative if the lease was granted before this machine started */
        herd.granted = (instant){(int64_t)term >> STORE_LEASE_BITS};
        herd.length_ms = (uint32_t)term & STORE_LEASE_MAX_MS;
        herd.lease_only_ms = racy_load32(at + 16);
    }
    return herd;
}

/* Returns when the key was created, or ms == 0 if the item does not contain this time. */
static inline instant item_created(const uint8_t *item, const struct item_shape *s)
{
    uint32_t before = s->meta & (ITEM_META_EXPIRY | ITEM_META_HERD);

    if (!(s->meta & ITEM_META_CREATED))
        return (instant){0};
    return (instant){(int64_t)racy_load64(item + word0_meta_at(s->word0) + item_meta_size(before))};
}

/* Returns the number of the last drop of a group before the item was written, or 0 if the item does not
 * contain it. */
static inline uint64_t item_since(const uint8_t *item, const struct item_shape *s)
{
    uint32_t at = word0_meta_at(s->word0) + item_meta_size(s->meta);

    return s->meta & ITEM_META_SINCE ? racy_load64(item + at - 8 * item_tags_room(s->meta) - 8) : 0;
}
/* Returns the tags of the item. Their number is item_tags_room(). */
static inline const uint8_t *item_tags(const uint8_t *item, const struct item_shape *s)
{
    uint32_t at = word0_meta_at(s->word0) + item_meta_size(s->meta);

    return item + at - 8 * item_tags_room(s->meta);
}

/* Returns how long the store keeps an item after its expiry, because of its grace or its lease. */
static inline int64_t herd_kept_ms(const struct store_herd *herd)
{
    return (int64_t)herd->grace_ms + herd->lease_only_ms;
}

/* Describes a new item before it has a place in the log. */
struct item_plan {
    struct slice key, head, tail; /* head + tail is the value, or the item_blob if the value is a blob */
    uint32_t client_flags;
    uint32_t meta;
    uint64_t cas;
    instant expires;        /* includes herd_kept_ms(), so this is when the store may remove the item */
    bool expires_later;     /* an expiry will probably follow, so the item gets room for one */
    bool kept;              /* the item stays when memory is full, see keep.h */
    struct store_herd herd; /* valid as far as `meta` announces it */
    instant created;        /* valid if `meta` announces it */
    uint64_t since;         /* valid if `meta` announces it */
    const uint64_t *tags;   /* valid if `meta` announces them */
    uint32_t flags;         /* enum item_flag */
    uint32_t size;
};

/* Computes plan->flags, meta and size for an item in a segment with this base time. */
void item_plan(struct item_plan *plan, int64_t base);
/* Adds these tags to the plan. `room` contains them and must stay valid until the item is written. */
void item_plan_tags(struct item_plan *plan, const uint64_t *tags, unsigned len,
                    uint64_t room[STORE_TAGS_MAX]);
/* Writes the item to `to`, where plan->size bytes must be free. Lock-free readers may read the same
 * memory meanwhile. */
void item_write(uint8_t *to, const struct item_plan *plan, int64_t base);

#endif
