/* groups.c - notes drops of groups, and finds the last drop that concerns an item; see groups.h.
 *
 * The version works as a seqlock for the table of entries. A reader that meets a change takes the lock, so it
 * never spins while the writer is not running. */
#include "server/groups/groups.h"

#include <stdlib.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/racy.h"
#include "server/base/process/wrap.h"
#include "server/groups/begun.h"
#include "server/groups/drop_times.h"
#include "server/groups/drop_table.h"

enum {
    FORGOTTEN_AT_ONCE = 256, /* readers may have to wait meanwhile */
    SKIPPED_MAX = 1024,      /* see is_kept_long() */
};

struct groups {
    _Atomic uint64_t version; /* odd while the table changes */
    _Atomic uint64_t settled; /* number of settled drops. Written under the lock */
    uint64_t seed;
    struct drop_table table;
    /* The lock protects the following fields. A thread that needs several locks takes this one last. */
    pthread_mutex_t lock;
    _Atomic uint64_t last_number; /* written under the lock */
    _Atomic bool wants_room;      /* written under the lock */
    _Atomic uint32_t limit;       /* see groups_limit(). Written under the lock */
    struct begun begun;
    /* The entry at which the search of groups_forget() continues. If its group was dropped again, the number
     * differs, and the cursor is ignored. */
    struct cursor {
        uint64_t name, number;
    } cursors[2];
    struct drop_times times;
};

#define LOAD(at)     atomic_load_explicit(&(at), memory_order_relaxed)
#define STORE(at, v) atomic_store_explicit(&(at), (v), memory_order_relaxed)

static uint32_t limit_for(uint64_t memory)
{
    uint64_t limit = memory / GROUPS_MEMORY_PER_ENTRY;

    return limit < GROUPS_PER_DROP_MAX ? GROUPS_PER_DROP_MAX
           : limit < GROUPS_NOTED_MAX  ? (uint32_t)limit
                                       : GROUPS_NOTED_MAX;
}

struct groups *groups_new(uint64_t seed, uint64_t memory_max)
{
    struct groups *g = calloc(1, sizeof *g);

    if (g == NULL)
        return NULL;
    g->seed = seed;
    g->limit = GROUPS_PER_DROP_MAX;
    g->last_number = wrap_start(32); /* herd protection stores the lower half */
    pthread_mutex_init(&g->lock, NULL);
    if (!drop_table_init(&g->table, (1 + GROUPS_HIDDEN_FACTOR) * limit_for(memory_max)))
        groups_free(&g);
    return g;
}

void groups_free(struct groups **groups)
{
    struct groups *g = *groups;

    *groups = NULL;
    if (g == NULL)
        return;
    while (g->begun.oldest != NULL)
        begun_remove(&g->begun, g->begun.oldest);
    drop_table_destroy(&g->table);
    pthread_mutex_destroy(&g->lock);
    free(g);
}

void groups_set_memory(struct groups *g, uint64_t bytes)
{
    LOCKED(&g->lock);

    g->limit = limit_for(bytes);
}

uint32_t groups_limit(const struct groups *g)
{
    return LOAD(g->limit);
}

uint64_t groups_bytes(const struct groups *g)
{
    return drop_table_bytes(&g->table);
}

/* ---- looking ---- */

static uint64_t name_of(const struct groups *g, uint8_t db, const uint8_t *bytes, uint32_t len)
{
    return XXH3_64bits_withSeed(bytes, len, g->seed + db * UINT64_C(0x9e3779b97f4a7c15));
}

uint64_t group_tag(struct slice name)
{
    return XXH3_64bits(name.data, name.len);
}

static uint64_t name_of_tag(const struct groups *g, uint8_t db, uint64_t tag)
{
    return ((tag ^ g->seed) * UINT64_C(0x9e3779b97f4a7c15) + db) * UINT64_C(0x9e3779b97f4a7c15);
}

/* The combined result of all drops that concern an item. */
struct fate {
    uint64_t since;         /* the item was written after this drop */
    uint64_t last, settled; /* the highest values of all these drops */
    int64_t stale_until_ms; /* 0: the item is gone */
};

static void look_at(const struct groups *g, uint64_t name, struct fate *fate)
{
    const struct drop_entry *e = drop_table_find(&g->table, name);
    uint64_t number, settled;
    int64_t until;

    if (e == NULL)
        return;
    number = LOAD(e->number);
    settled = LOAD(e->settled);
    fate->last = number > fate->last ? number : fate->last;
    fate->settled = settled > fate->settled ? settled : fate->settled;
    if (fate->since >= number)
        return;
    until = fate->since >= LOAD(e->stale_from) ? LOAD(e->stale_until_ms) : 0;
    fate->stale_until_ms = until < fate->stale_until_ms ? until : fate->stale_until_ms;
}

static uint8_t last_byte(const uint8_t *prefix, size_t len)
{
    return len > 0 ? racy_load8(prefix + len - 1) : 0;
}

[[gnu::always_inline]] static inline struct fate look_once(const struct groups *g, const struct grouped *item,
                                                           uint64_t since)
{
    const struct drop_length *l = g->table.lengths, *end = l + LOAD(g->table.lengths_len);
    struct fate fate = {.since = since, .stale_until_ms = INT64_MAX};
    uint64_t tag;

    for (uint32_t len; l < end && (len = LOAD(l->len)) <= item->key.len; l++) {
        if (LOAD(l->last_bytes) >> last_byte(item->key.data, len) % 64 & 1)
            look_at(g, name_of(g, item->db, item->key.data, len), &fate);
    }
    for (unsigned i = 0; i < item->tags_len; i++) {
        racy_read(&tag, item->tags + i * sizeof tag, sizeof tag);
        look_at(g, name_of_tag(g, item->db, tag), &fate);
    }
    return fate;
}

static struct fate look(struct groups *g, const struct grouped *item, uint64_t since)
{
    uint64_t version = atomic_load_explicit(&g->version, memory_order_acquire);
    struct fate fate = look_once(g, item, since);

    racy_fence_acquire();
    if (__builtin_expect(version % 2 == 0 && LOAD(g->version) == version, 1))
        return fate;
    LOCKED(&g->lock);
    return look_once(g, item, since);
}

uint64_t groups_last(struct groups *g, const struct grouped *item)
{
    return look(g, item, UINT64_MAX).last;
}

instant groups_stale_until(struct groups *g, const struct grouped *item, uint64_t since)
{
    return (instant){look(g, item, since).stale_until_ms};
}

uint64_t groups_number(const struct groups *g)
{
    return LOAD(g->last_number);
}

uint64_t groups_settled(const struct groups *g)
{
    return atomic_load_explicit(&g->settled, memory_order_acquire);
}

uint32_t groups_number_before(struct groups *g, instant steady)
{
    LOCKED(&g->lock);

    return drop_times_before(&g->times, (uint32_t)LOAD(g->last_number), steady);
}

instant groups_time_of(struct groups *g, uint64_t number)
{
    LOCKED(&g->lock);

    return drop_times_of(&g->times, (uint32_t)number);
}

bool groups_are_calm(struct groups *g, uint64_t settled)
{
    LOCKED(&g->lock);

    return g->begun.oldest == NULL && LOAD(g->settled) == settled;
}

bool groups_open_at(struct groups *g, const struct grouped *item, uint64_t settled)
{
    return look(g, item, UINT64_MAX).settled > settled;
}

bool groups_want_room(const struct groups *g)
{
    return LOAD(g->wants_room);
}

bool groups_have(const struct groups *g, enum group_kind kind)
{
    return kind == GROUP_PREFIX ? LOAD(g->table.lengths_len) > 0 : LOAD(g->table.tags) > 0;
}

/* ---- changing; under the lock ---- */

static void begin_change(struct groups *g)
{
    STORE(g->version, LOAD(g->version) + 1);
    racy_fence_release(); /* pairs with the acquire fence in look() */
}

static uint32_t limit_of(const struct groups *g, bool is_hidden)
{
    return (is_hidden ? GROUPS_HIDDEN_FACTOR : 1) * groups_limit(g);
}

static bool is_nearly_full(uint32_t len, uint32_t limit)
{
    return len >= limit / 4 * 3;
}

static void end_change(struct groups *g)
{
    const struct drop_table *t = &g->table;

    atomic_store_explicit(&g->version, LOAD(g->version) + 1, memory_order_release);
    STORE(g->wants_room, is_nearly_full(t->lists[false].len, limit_of(g, false)) ||
                             is_nearly_full(t->lists[true].len, limit_of(g, true)) ||
                             is_nearly_full(LOAD(t->lengths_len), GROUPS_LENGTHS_NOTED));
}

static struct drop_key key_of(const struct groups *g, const struct group_drop *drop, unsigned i)
{
    struct slice name = drop->names[i];

    if (drop->kind == GROUP_TAG)
        return (struct drop_key){name_of_tag(g, drop->db, group_tag(name)), DROP_KEY_TAG};
    return (struct drop_key){name_of(g, drop->db, name.data, (uint32_t)name.len), (uint32_t)name.len};
}

/* The different lengths of the prefixes of one drop. */
struct lengths {
    uint32_t len, of[GROUPS_LENGTHS_MAX];
};

/* Adds a length if it is not in the list yet. Returns false if there are too many. */
static bool add_length(struct lengths *l, uint32_t len)
{
    for (uint32_t i = 0; i < l->len; i++) {
        if (l->of[i] == len)
            return true;
    }
    if (l->len == GROUPS_LENGTHS_MAX)
        return false;
    l->of[l->len++] = len;
    return true;
}

bool groups_fit_at_all(enum group_kind kind, const struct slice *names, unsigned len)
{
    struct lengths lengths = {0};
    bool fit = len <= GROUPS_PER_DROP_MAX;

    for (unsigned i = 0; i < len && fit && kind == GROUP_PREFIX; i++)
        fit = add_length(&lengths, (uint32_t)names[i].len);
    return fit;
}

/* Returns true if there is room for all groups of this drop. */
static bool make_room(struct groups *g, const struct group_drop *drop)
{
    struct drop_table *t = &g->table;
    struct lengths lengths = {0};
    uint32_t more = 0;

    for (unsigned i = 0; i < drop->len; i++) {
        struct drop_key key = key_of(g, drop, i);

        more += drop_table_find(t, key.name) == NULL;
        if (key.len != DROP_KEY_TAG && !drop_table_has_length(t, key.len) && !add_length(&lengths, key.len))
            return false;
    }
    if (more > 0 && t->lists[drop->is_hidden].len + more > limit_of(g, drop->is_hidden))
        return false;
    if (drop->begun_by != 0 && g->begun.names + drop->len > groups_limit(g))
        return false;
    return LOAD(t->lengths_len) + lengths.len <= GROUPS_LENGTHS_NOTED && drop_table_reserve(t, more);
}

/* Computes until when readers may get stale values of this group. If there are still stale values from an
 * earlier drop, their time does not become longer, and the values of the new drop end at the same time.
 * So no value is available for longer than requested. */
static void keep_stale(struct drop_entry *e, const struct group_drop *drop)
{
    if (drop->stale_ms == 0) {
        STORE(e->stale_until_ms, 0);
    } else if (drop->now.ms >= LOAD(e->stale_until_ms)) {
        STORE(e->stale_from, LOAD(e->number));
        STORE(e->stale_until_ms, drop->now.ms + drop->stale_ms);
    }
}

static void keep_until(uint32_t *keep_s, instant until)
{
    uint32_t seconds = (uint32_t)((until.ms + 999) / 1000);

    *keep_s = seconds > *keep_s ? seconds : *keep_s;
}

static void note(struct groups *g, const struct group_drop *drop, unsigned i, struct begun_drop *begun)
{
    struct slice name = drop->names[i];
    struct drop_entry *e =
        drop_table_touch(&g->table, key_of(g, drop, i), last_byte(name.data, name.len), drop->is_hidden);
    uint64_t settled = LOAD(e->settled);

    keep_stale(e, drop);
    keep_until(&e->keep_s, drop->keep);
    keep_until(&e->keep_if_room_s, drop->keep_if_room);
    STORE(e->number, LOAD(g->last_number));
    if (begun != NULL) {
        begun->names[i] = LOAD(e->name);
        STORE(e->settled, (settled & DROP_ENTRY_OPEN ? settled : DROP_ENTRY_OPEN) + 1);
    } else if (!(settled & DROP_ENTRY_OPEN)) {
        STORE(e->settled, LOAD(g->settled));
    }
}

uint64_t groups_drop(struct groups *g, const struct group_drop *drop)
{
    struct begun_drop *begun = NULL;
    LOCKED(&g->lock);

    if (!make_room(g, drop) || (drop->begun_by != 0 && (begun = begun_add(&g->begun, drop)) == NULL)) {
        STORE(g->wants_room, true);
        return 0;
    }
    drop_times_add(&g->times, (uint32_t)LOAD(g->last_number), clock_steady());
    begin_change(g);
    STORE(g->last_number, LOAD(g->last_number) + 1);
    if (begun == NULL)
        STORE(g->settled, LOAD(g->settled) + 1);
    for (unsigned i = 0; i < drop->len; i++)
        note(g, drop, i, begun);
    end_change(g);
    return LOAD(g->last_number);
}

/* Readers may use the table meanwhile, because this changes only one word of each entry. */
static void settle(struct groups *g, struct begun_drop *drop)
{
    uint64_t settled = LOAD(g->settled) + 1;

    for (unsigned i = 0; i < drop->len; i++) {
        struct drop_entry *e = drop_table_find(&g->table, drop->names[i]);

        CHECK(e != NULL && LOAD(e->settled) > DROP_ENTRY_OPEN);
        STORE(e->settled, LOAD(e->settled) == DROP_ENTRY_OPEN + 1 ? settled : LOAD(e->settled) - 1);
    }
    begun_remove(&g->begun, drop);
    atomic_store_explicit(&g->settled, settled, memory_order_release);
}

void groups_settle(struct groups *g, uint64_t begun_by)
{
    LOCKED(&g->lock);

    for (struct begun_drop *drop; (drop = begun_find(&g->begun, begun_by)) != NULL;)
        settle(g, drop);
}

static bool must_keep(const struct groups *g, instant keep, instant keep_if_room, instant now)
{
    return is_before(now, keep) || (!groups_want_room(g) && is_before(now, keep_if_room));
}

/* Drops usually end in the order in which they began. But those of the option max-age may be kept for hours,
 * and later drops must not wait for them. */
static bool is_kept_long(instant keep, instant keep_if_room, instant now)
{
    return is_before(now, keep) && is_before(keep_if_room, keep);
}

/* The work of one groups_forget(). Each search begins with the oldest entry. If it has to give up after
 * SKIPPED_MAX, a second search continues where that of the previous call has ended. */
struct forgetting {
    struct groups_swept swept;
    instant now;
    unsigned done;
};

/* Returns the drop at which the search has given up, or NULL. */
static struct begun_drop *settle_from(struct groups *g, struct begun_drop *d, struct forgetting *f)
{
    for (unsigned skipped = 0; d != NULL && f->done < FORGOTTEN_AT_ONCE && skipped < SKIPPED_MAX;) {
        struct begun_drop *next = d->next;

        if (!must_keep(g, d->keep, d->keep_if_room, f->now)) {
            f->done += d->len;
            settle(g, d);
        } else if (is_kept_long(d->keep, d->keep_if_room, f->now)) {
            skipped++;
        } else {
            return NULL;
        }
        d = next;
    }
    return d;
}

/* No older item can arrive any more, so a drop that has failed need not stay open. */
static void settle_overdue(struct groups *g, struct forgetting *f)
{
    struct begun_drop *d = settle_from(g, g->begun.oldest, f);

    if (d != NULL && f->done < FORGOTTEN_AT_ONCE)
        g->begun.cursor = settle_from(g, g->begun.cursor != NULL ? g->begun.cursor : d, f);
}

/* Removes the entries that are not needed any more. Returns the one at which it has given up, or NULL. */
static struct drop_entry *forget_from(struct groups *g, struct drop_entry *e, struct forgetting *f)
{
    bool changes = false;

    for (unsigned skipped = 0; e != NULL && f->done < FORGOTTEN_AT_ONCE && skipped < SKIPPED_MAX;) {
        instant keep = {e->keep_s * INT64_C(1000)}, keep_if_room = {e->keep_if_room_s * INT64_C(1000)};
        bool has_stale = f->swept.spared_until.ms != 0 && LOAD(e->stale_until_ms) >= f->swept.spared_until.ms;
        bool is_swept = LOAD(e->number) <= f->swept.number;

        if (is_swept && !(LOAD(e->settled) & DROP_ENTRY_OPEN) && !has_stale &&
            !must_keep(g, keep, keep_if_room, f->now)) {
            if (!changes)
                begin_change(g);
            changes = true;
            e = drop_table_remove(&g->table, e);
            f->done++;
        } else {
            e = is_swept && is_kept_long(keep, keep_if_room, f->now) ? drop_table_newer(&g->table, e) : NULL;
            skipped++;
        }
    }
    if (changes)
        end_change(g);
    return e;
}

static void forget_entries(struct groups *g, bool is_hidden, struct forgetting *f)
{
    struct cursor *cursor = &g->cursors[is_hidden];
    struct drop_entry *e = forget_from(g, drop_table_oldest(&g->table, is_hidden), f), *at;

    if (e == NULL || f->done >= FORGOTTEN_AT_ONCE)
        return;
    at = drop_table_find(&g->table, cursor->name);
    e = forget_from(g, at != NULL && LOAD(at->number) == cursor->number ? at : e, f);
    *cursor = e != NULL ? (struct cursor){LOAD(e->name), LOAD(e->number)} : (struct cursor){0};
}

bool groups_forget(struct groups *g, struct groups_swept swept, instant now)
{
    struct forgetting f = {.swept = swept, .now = now};
    LOCKED(&g->lock);

    settle_overdue(g, &f);
    forget_entries(g, false, &f);
    forget_entries(g, true, &f);
    return f.done >= FORGOTTEN_AT_ONCE;
}

void groups_check(struct groups *g)
{
    uint64_t open = 0;
    LOCKED(&g->lock);

    drop_table_check(&g->table);
    for (uint32_t at = 1; at <= LOAD(g->table.len); at++) {
        uint64_t settled = LOAD(g->table.entries[at].settled);

        open += settled & DROP_ENTRY_OPEN ? settled - DROP_ENTRY_OPEN : 0;
    }
    CHECK(open == g->begun.names);
}
