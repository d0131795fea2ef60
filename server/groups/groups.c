/* groups.c - notes drops of groups, and finds the last drop that concerns an item; see groups.h.
 *
 * Readers use a table that does not change. Each drop writes a new table next to it, and then makes that
 * one valid. There are only two tables. So a thread that still reads the old one is disturbed only by the
 * drop after the next. It notices this because the version has changed, and reads again. */
#include "server/groups/groups.h"

#include <stdlib.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "server/base/lock.h"
#include "server/base/racy.h"
#include "server/groups/begun.h"
#include "server/groups/noted.h"

struct groups {
    _Atomic uint64_t version; /* the last bit says which table is valid */
    _Atomic uint64_t settled; /* number of settled drops. Written under the lock */
    uint64_t seed;
    struct noted_table tables[2];
    /* The lock protects the following fields. */
    pthread_mutex_t lock;
    _Atomic uint64_t last_number; /* written under the lock */
    unsigned len, hidden_len;
    struct noted *noted; /* `usual`, until the first drop in a hidden database needs more room */
    struct noted usual[GROUPS_MOST];
    struct begun begun;
    _Atomic bool wants_room; /* written under the lock */
};

#define LOAD(at)     atomic_load_explicit(&(at), memory_order_relaxed)
#define STORE(at, v) atomic_store_explicit(&(at), (v), memory_order_relaxed)

struct groups *groups_new(uint64_t seed)
{
    struct groups *g = calloc(1, sizeof *g);

    if (g == NULL)
        return NULL;
    g->seed = seed;
    g->noted = g->usual;
    pthread_mutex_init(&g->lock, NULL);
    noted_fill(&g->tables[0], NULL, 0);
    return g;
}

void groups_free(struct groups **groups)
{
    struct groups *g = *groups;

    *groups = NULL;
    if (g == NULL)
        return;
    pthread_mutex_destroy(&g->lock);
    if (g->noted != g->usual)
        free(g->noted);
    free(g);
}

/* ---- looking ---- */

static uint64_t name_of(const struct groups *g, uint8_t db, const uint8_t *bytes, uint32_t len)
{
    uint64_t name = XXH3_64bits_withSeed(bytes, len, g->seed + db * UINT64_C(0x9e3779b97f4a7c15));

    return name != 0 ? name : 1;
}

uint64_t group_tag(struct slice name)
{
    return XXH3_64bits(name.data, name.len);
}

static uint64_t name_of_tag(const struct groups *g, uint8_t db, uint64_t tag)
{
    uint64_t name = (tag ^ g->seed) * UINT64_C(0x9e3779b97f4a7c15) + db;

    return name != 0 ? name : 1;
}

static void look_into(const struct groups *g, const struct noted_table *t, const struct grouped *item,
                      struct noted_fate *fate)
{
    uint32_t lengths = LOAD(t->lengths_len), len;
    uint64_t tag;

    for (uint32_t i = 0; i < lengths && (len = LOAD(t->lengths[i])) <= item->key.len; i++)
        noted_look(t, name_of(g, item->db, item->key.data, len), fate);
    for (unsigned i = 0; i < item->tags_len; i++) {
        racy_read(&tag, item->tags + i * sizeof tag, sizeof tag);
        noted_look(t, name_of_tag(g, item->db, tag), fate);
    }
}

static struct noted_fate look(const struct groups *g, const struct grouped *item, uint64_t since)
{
    for (;;) {
        uint64_t version = atomic_load_explicit(&g->version, memory_order_acquire);
        struct noted_fate fate = {.since = since, .stale_until_ms = INT64_MAX};

        look_into(g, &g->tables[version & 1], item, &fate);
        racy_fence_acquire();
        if (LOAD(g->version) == version)
            return fate;
    }
}

uint64_t groups_last(const struct groups *g, const struct grouped *item)
{
    return look(g, item, UINT64_MAX).last;
}

instant groups_stale_until(const struct groups *g, const struct grouped *item, uint64_t since)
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

bool groups_open_at(const struct groups *g, const struct grouped *item, uint64_t settled)
{
    return look(g, item, UINT64_MAX).settled > settled;
}

bool groups_want_room(const struct groups *g)
{
    return LOAD(g->wants_room);
}

/* ---- changing; under the lock ---- */

/* Writes all notes into the table that is not in use, and makes this table valid. */
static void publish(struct groups *g)
{
    uint64_t version = LOAD(g->version);

    /* a reader that sees these writes also sees the version that made the other table valid */
    racy_fence_release();
    noted_fill(&g->tables[(version + 1) & 1], g->noted, g->len);
    atomic_store_explicit(&g->version, version + 1, memory_order_release);
}

static struct noted group_of(const struct groups *g, const struct group_drop *drop, unsigned i)
{
    struct slice name = drop->names[i];

    if (drop->kind == GROUP_TAG)
        return (struct noted){.name = name_of_tag(g, drop->db, group_tag(name)), .len = NOTED_TAG};
    return (struct noted){.name = name_of(g, drop->db, name.data, (uint32_t)name.len),
                          .len = (uint32_t)name.len};
}

static struct noted_table *current(struct groups *g)
{
    return &g->tables[LOAD(g->version) & 1];
}

/* Returns true if there is room for all groups of this drop. */
static bool fit(struct groups *g, const struct group_drop *drop)
{
    const struct noted_table *t = current(g);
    struct noted_lengths lengths = {.len = LOAD(t->lengths_len)};
    unsigned room =
        drop->is_hidden ? GROUPS_HIDDEN_MOST - g->hidden_len : GROUPS_MOST - (g->len - g->hidden_len);
    unsigned more = 0;

    for (uint32_t i = 0; i < lengths.len; i++)
        lengths.of[i] = LOAD(t->lengths[i]);
    for (unsigned i = 0; i < drop->len; i++) {
        struct noted group = group_of(g, drop, i);

        more += !noted_has(t, group.name);
        if (more > room || (group.len != NOTED_TAG && !noted_add_length(&lengths, group.len)))
            return false;
    }
    return true;
}

/* Returns the existing note of the group, or a free place for it. Returns NULL if there is none. This is
 * only possible if the 64 bits of the group are the same as those of another one. */
static struct noted *place_of(struct groups *g, const struct noted *group)
{
    unsigned i = noted_has(current(g), group->name) ? 0 : g->len;

    while (i < g->len && (g->noted[i].name != group->name || g->noted[i].len != group->len))
        i++;
    return i < GROUPS_MOST + (g->noted != g->usual ? GROUPS_HIDDEN_MOST : 0U) ? &g->noted[i] : NULL;
}

static uint64_t settled_now(struct groups *g, const struct noted *group, uint64_t begun_by)
{
    if (begun_by != 0 && !begun_add(&g->begun, begun_by, group->name))
        return NOTED_FOR_GOOD;
    return begun_has(&g->begun, group->name) ? NOTED_OPEN : LOAD(g->settled);
}

/* Computes until when readers may get stale values of this group. If there are still stale values from an
 * earlier drop, their time does not become longer, and the values of the new drop end at the same time.
 * So no value is available for longer than requested. */
static void keep_stale(const struct noted *before, const struct group_drop *drop, struct noted *group)
{
    if (drop->stale_ms == 0)
        return;
    if (before != NULL && is_before(drop->now, before->stale_until)) {
        group->stale_from = before->stale_from;
        group->stale_until = before->stale_until;
        return;
    }
    group->stale_from = before != NULL ? before->number : 0;
    group->stale_until = after(drop->now, (span){drop->stale_ms});
}

static void note(struct groups *g, const struct group_drop *drop, struct noted group)
{
    struct noted *at = place_of(g, &group), *before = at == &g->noted[g->len] ? NULL : at;

    if (at == NULL)
        return;
    group.keep = drop->keep;
    group.keep_if_room = drop->keep_if_room;
    group.settled = settled_now(g, &group, drop->begun_by);
    if (before != NULL && before->settled == NOTED_FOR_GOOD)
        group.settled = NOTED_FOR_GOOD;
    keep_stale(before, drop, &group);
    group.is_hidden = before != NULL ? before->is_hidden : drop->is_hidden;
    g->len += before == NULL;
    g->hidden_len += before == NULL && group.is_hidden;
    *at = group;
}

/* Returns false if memory is short. */
static bool make_room_for_hidden(struct groups *g)
{
    struct noted *more;

    if (g->noted != g->usual)
        return true;
    if ((more = malloc((GROUPS_MOST + GROUPS_HIDDEN_MOST) * sizeof *more)) == NULL)
        return false;
    memcpy(more, g->usual, g->len * sizeof *more);
    g->noted = more;
    return true;
}

uint64_t groups_drop(struct groups *g, const struct group_drop *drop)
{
    uint64_t number = 0;
    LOCKED(&g->lock);

    if ((!drop->is_hidden || make_room_for_hidden(g)) && fit(g, drop)) {
        number = LOAD(g->last_number) + 1;
        STORE(g->last_number, number);
        if (drop->begun_by == 0)
            STORE(g->settled, LOAD(g->settled) + 1);
        for (unsigned i = 0; i < drop->len; i++) {
            struct noted group = group_of(g, drop, i);

            group.number = number;
            note(g, drop, group);
        }
        publish(g);
    }
    STORE(g->wants_room, number == 0 || g->len - g->hidden_len >= GROUPS_MOST / 2 ||
                             g->hidden_len >= GROUPS_HIDDEN_MOST / 2 ||
                             LOAD(current(g)->lengths_len) >= GROUPS_LENGTHS_MOST / 2);
    return number;
}

static void settle(void *arg, uint64_t name)
{
    struct groups *g = arg;

    for (unsigned i = 0; i < g->len; i++) {
        if (g->noted[i].name != name || g->noted[i].settled != NOTED_OPEN)
            continue;
        g->noted[i].settled = LOAD(g->settled) + 1;
        noted_settle(current(g), name, g->noted[i].settled);
    }
}

void groups_settle(struct groups *g, uint64_t begun_by)
{
    LOCKED(&g->lock);

    begun_end(&g->begun, begun_by, settle, g);
    atomic_store_explicit(&g->settled, LOAD(g->settled) + 1, memory_order_release);
}

bool groups_fit_at_all(enum group_kind kind, const struct slice *names, unsigned len)
{
    struct noted_lengths lengths = {0};
    bool fit = len <= GROUPS_MOST;

    for (unsigned i = 0; i < len && fit && kind == GROUP_PREFIX; i++)
        fit = noted_add_length(&lengths, (uint32_t)names[i].len);
    return fit;
}

static bool is_gone(void *groups, uint64_t name)
{
    return !noted_has(current(groups), name);
}

unsigned groups_forget(struct groups *g, uint64_t number, instant now)
{
    unsigned left = 0;
    LOCKED(&g->lock);

    for (unsigned i = 0; i < g->len; i++) {
        const struct noted *n = &g->noted[i];

        if (n->number > number || is_before(now, n->keep) ||
            (!groups_want_room(g) && is_before(now, n->keep_if_room)))
            g->noted[left++] = g->noted[i];
        else
            g->hidden_len -= n->is_hidden;
    }
    if (left < g->len) {
        g->len = left;
        publish(g);
        begun_forget(&g->begun, is_gone, g);
    }
    return left;
}
