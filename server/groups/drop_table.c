#include "server/groups/drop_table.h"

#include <stdatomic.h>

#include "server/base/check.h"
#include "server/base/pages.h"

#define LOAD(at)     atomic_load_explicit(&(at), memory_order_relaxed)
#define STORE(at, v) atomic_store_explicit(&(at), (v), memory_order_relaxed)

enum {
    BUCKETS_PER_ENTRY = 2,
    BUCKETS_MIN = 16,
    STEP = 512, /* entries that get memory, or return it, at once. Their buckets fill 4 KB */
};

static size_t entries_bytes(uint32_t entries)
{
    return entries * sizeof(struct drop_entry);
}

static size_t buckets_bytes(uint32_t entries)
{
    return (size_t)entries * BUCKETS_PER_ENTRY * sizeof(uint32_t);
}

bool drop_table_init(struct drop_table *t, uint32_t entries_max)
{
    t->addressed = entries_max + STEP;
    t->entries = pages_map(entries_bytes(t->addressed), PROT_READ);
    t->buckets = pages_map(buckets_bytes(t->addressed), PROT_READ);
    STORE(t->buckets_len, BUCKETS_MIN);
    return t->entries != NULL && t->buckets != NULL;
}

void drop_table_destroy(struct drop_table *t)
{
    pages_release(t->entries, entries_bytes(t->addressed));
    pages_release((void *)t->buckets, buckets_bytes(t->addressed));
}

uint64_t drop_table_bytes(const struct drop_table *t)
{
    return entries_bytes(LOAD(t->backed)) + buckets_bytes(LOAD(t->backed));
}

static uint32_t backing_for(uint32_t entries)
{
    return (entries / STEP + 1) * STEP;
}

bool drop_table_reserve(struct drop_table *t, uint32_t more)
{
    uint32_t wanted = backing_for(LOAD(t->len) + more);

    CHECK(wanted <= t->addressed);
    if (wanted <= LOAD(t->backed))
        return true;
    if (!pages_open(t->entries, entries_bytes(wanted)) ||
        !pages_open((void *)t->buckets, buckets_bytes(wanted)))
        return false;
    STORE(t->backed, wanted);
    return true;
}

/* Readers may still look at these pages, and then find zeros. */
static void trim(struct drop_table *t)
{
    uint32_t backed = LOAD(t->backed), wanted = backing_for(LOAD(t->len));

    if (backed < wanted + 4 * STEP)
        return;
    pages_shrunk(t->entries, entries_bytes(backed), entries_bytes(wanted));
    pages_shrunk((void *)t->buckets, buckets_bytes(backed), buckets_bytes(wanted));
    STORE(t->backed, wanted);
}

/* ---- buckets ---- */

/* This uses the upper half of the name, because a client could choose tags whose lower halves are equal. */
static _Atomic uint32_t *bucket_of(const struct drop_table *t, uint64_t name)
{
    uint32_t len = LOAD(t->buckets_len), mask = UINT32_MAX >> __builtin_clz(len - 1);
    uint32_t at = (uint32_t)(name >> 32) & mask;

    return &t->buckets[at < len ? at : at & (mask >> 1)];
}

struct drop_entry *drop_table_find(const struct drop_table *t, uint64_t name)
{
    uint32_t at = LOAD(*bucket_of(t, name));

    /* While the table changes, a chain may be a cycle. */
    for (uint32_t left = LOAD(t->len); at != 0 && left > 0; left--, at = LOAD(t->entries[at].next)) {
        if (LOAD(t->entries[at].name) == name)
            return &t->entries[at];
    }
    return NULL;
}

static void chain(struct drop_table *t, uint32_t at)
{
    _Atomic uint32_t *bucket = bucket_of(t, LOAD(t->entries[at].name));

    STORE(t->entries[at].next, LOAD(*bucket));
    STORE(*bucket, at);
}

/* Returns the place that refers to the entry. */
static _Atomic uint32_t *link_to(struct drop_table *t, uint32_t at)
{
    _Atomic uint32_t *link = bucket_of(t, LOAD(t->entries[at].name));

    while (LOAD(*link) != at)
        link = &t->entries[LOAD(*link)].next;
    return link;
}

/* Sets the number of buckets, which affects only the entries of one bucket. */
static void rehash(struct drop_table *t, uint32_t buckets_len, uint32_t bucket)
{
    uint32_t at = LOAD(t->buckets[bucket]);

    STORE(t->buckets[bucket], 0);
    STORE(t->buckets_len, buckets_len);
    for (uint32_t next; at != 0; at = next) {
        next = LOAD(t->entries[at].next);
        chain(t, at);
    }
}

static void resize(struct drop_table *t)
{
    uint32_t wanted = LOAD(t->len) * BUCKETS_PER_ENTRY, len = LOAD(t->buckets_len);

    for (; len < wanted; len++)
        rehash(t, len + 1, len & (UINT32_MAX >> __builtin_clz(len) >> 1));
    for (; len > wanted && len > BUCKETS_MIN; len--)
        rehash(t, len - 1, len - 1);
}

/* ---- lengths ---- */

/* Returns the index at which this length is, or would be. */
static uint32_t place_of_length(const struct drop_table *t, uint32_t len)
{
    uint32_t at = 0;

    while (at < LOAD(t->lengths_len) && LOAD(t->lengths[at].len) < len)
        at++;
    return at;
}

bool drop_table_has_length(const struct drop_table *t, uint32_t len)
{
    uint32_t at = place_of_length(t, len);

    return at < LOAD(t->lengths_len) && LOAD(t->lengths[at].len) == len;
}

static void copy_length(struct drop_length *to, const struct drop_length *from)
{
    STORE(to->len, LOAD(from->len));
    STORE(to->last_bytes, LOAD(from->last_bytes));
    to->entries = from->entries;
}

static void add_length(struct drop_table *t, uint32_t len, uint8_t last_byte)
{
    struct drop_length *l = &t->lengths[place_of_length(t, len)];
    uint32_t count = LOAD(t->lengths_len);

    if (!drop_table_has_length(t, len)) {
        CHECK(count < GROUPS_LENGTHS_NOTED);
        for (struct drop_length *to = &t->lengths[count]; to > l; to--)
            copy_length(to, to - 1);
        copy_length(l, &(struct drop_length){.len = len});
        STORE(t->lengths_len, count + 1);
    }
    l->entries++;
    STORE(l->last_bytes, LOAD(l->last_bytes) | UINT64_C(1) << last_byte % 64);
}

static void remove_length(struct drop_table *t, uint32_t len)
{
    struct drop_length *l = &t->lengths[place_of_length(t, len)];
    uint32_t count = LOAD(t->lengths_len);

    if (--l->entries > 0)
        return;
    for (; l + 1 < &t->lengths[count]; l++)
        copy_length(l, l + 1);
    STORE(t->lengths_len, count - 1);
}

/* ---- entries ---- */

/* Sets the references of the two neighbours of an entry. */
static void link_neighbours(struct drop_table *t, const struct drop_entry *e, uint32_t newer, uint32_t older)
{
    struct drop_list *list = &t->lists[e->is_hidden];

    *(e->older != 0 ? &t->entries[e->older].newer : &list->oldest) = newer;
    *(e->newer != 0 ? &t->entries[e->newer].older : &list->newest) = older;
}

/* Copies all that readers may be looking at, field by field. */
static void copy_entry(struct drop_entry *to, const struct drop_entry *from)
{
    STORE(to->name, LOAD(from->name));
    STORE(to->number, LOAD(from->number));
    STORE(to->settled, LOAD(from->settled));
    STORE(to->stale_from, LOAD(from->stale_from));
    STORE(to->stale_until_ms, LOAD(from->stale_until_ms));
    STORE(to->next, LOAD(from->next));
    to->older = from->older;
    to->newer = from->newer;
    to->len = from->len;
    to->is_hidden = from->is_hidden;
    to->keep_s = from->keep_s;
    to->keep_if_room_s = from->keep_if_room_s;
}

static struct drop_entry *add(struct drop_table *t, struct drop_key key, uint8_t last_byte, bool is_hidden)
{
    uint32_t at = LOAD(t->len) + 1;

    CHECK(at < LOAD(t->backed));
    copy_entry(&t->entries[at],
               &(struct drop_entry){.name = key.name, .len = key.len & DROP_KEY_TAG, .is_hidden = is_hidden});
    STORE(t->len, at);
    t->lists[is_hidden].len++;
    chain(t, at);
    resize(t);
    if (key.len != DROP_KEY_TAG)
        add_length(t, key.len, last_byte);
    else
        STORE(t->tags, LOAD(t->tags) + 1);
    return &t->entries[at];
}

struct drop_entry *drop_table_touch(struct drop_table *t, struct drop_key key, uint8_t last_byte,
                                    bool is_hidden)
{
    struct drop_entry *e = drop_table_find(t, key.name);

    if (e != NULL)
        link_neighbours(t, e, e->newer, e->older);
    else
        e = add(t, key, last_byte, is_hidden);
    e->older = t->lists[e->is_hidden].newest;
    e->newer = 0;
    link_neighbours(t, e, (uint32_t)(e - t->entries), (uint32_t)(e - t->entries));
    return e;
}

struct drop_entry *drop_table_oldest(const struct drop_table *t, bool is_hidden)
{
    uint32_t at = t->lists[is_hidden].oldest;

    return at != 0 ? &t->entries[at] : NULL;
}

struct drop_entry *drop_table_newer(const struct drop_table *t, const struct drop_entry *e)
{
    return e->newer != 0 ? &t->entries[e->newer] : NULL;
}

/* The last entry fills the gap, so that the memory behind it can be returned. */
struct drop_entry *drop_table_remove(struct drop_table *t, struct drop_entry *e)
{
    uint32_t at = (uint32_t)(e - t->entries), last = LOAD(t->len);
    struct drop_entry *newer = e->newer == last ? e : drop_table_newer(t, e);

    STORE(*link_to(t, at), LOAD(e->next));
    link_neighbours(t, e, e->newer, e->older);
    t->lists[e->is_hidden].len--;
    if (e->len != DROP_KEY_TAG)
        remove_length(t, e->len);
    else
        STORE(t->tags, LOAD(t->tags) - 1);
    if (at != last) {
        copy_entry(e, &t->entries[last]);
        STORE(*link_to(t, last), at);
        link_neighbours(t, e, at, at);
    }
    STORE(t->len, last - 1);
    resize(t);
    trim(t);
    return newer;
}

void drop_table_check(const struct drop_table *t)
{
    uint32_t prefixes = 0;

    for (const struct drop_list *list = t->lists; list < t->lists + 2; list++) {
        uint32_t len = 0, older = 0;

        for (uint32_t at = list->oldest; at != 0; older = at, at = t->entries[at].newer, len++) {
            const struct drop_entry *e = &t->entries[at];

            CHECK(e->older == older && drop_table_find(t, LOAD(e->name)) == e);
            CHECK(older == 0 || LOAD(t->entries[older].number) <= LOAD(e->number));
            CHECK(e->len == DROP_KEY_TAG || drop_table_has_length(t, e->len));
            prefixes += e->len != DROP_KEY_TAG;
        }
        CHECK(len == list->len && older == list->newest);
    }
    CHECK(t->lists[false].len + t->lists[true].len == LOAD(t->len));
    CHECK(prefixes + LOAD(t->tags) == LOAD(t->len));
    for (uint32_t i = 0; i < LOAD(t->lengths_len); i++)
        prefixes -= t->lengths[i].entries;
    CHECK(prefixes == 0);
}
