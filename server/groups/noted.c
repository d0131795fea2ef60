#include "server/groups/noted.h"

#include <stdatomic.h>
#include <string.h>

#define LOAD(at)     atomic_load_explicit(&(at), memory_order_relaxed)
#define STORE(at, v) atomic_store_explicit(&(at), (v), memory_order_relaxed)

bool noted_add_length(struct noted_lengths *l, uint32_t len)
{
    uint32_t at = 0;

    while (at < l->len && l->of[at] < len)
        at++;
    if (at < l->len && l->of[at] == len)
        return true;
    if (l->len == GROUPS_LENGTHS_MOST)
        return false;
    memmove(&l->of[at + 1], &l->of[at], (l->len - at) * sizeof l->of[0]);
    l->of[at] = len;
    l->len++;
    return true;
}

/* ---- writing ---- */

static void add_slot(struct noted_table *t, const struct noted *group)
{
    uint32_t mask = LOAD(t->mask), at = (uint32_t)group->name & mask;

    while (LOAD(t->slots[at].name) != 0)
        at = (at + 1) & mask;
    STORE(t->slots[at].number, group->number);
    STORE(t->slots[at].settled, group->settled);
    STORE(t->slots[at].stale_from, group->stale_from);
    STORE(t->slots[at].stale_until_ms, group->stale_until.ms);
    STORE(t->slots[at].name, group->name);
}

void noted_fill(struct noted_table *t, const struct noted *groups, unsigned len)
{
    struct noted_lengths lengths = {0};
    uint32_t slots = NOTED_MIN;

    while (slots < len * NOTED_PER_GROUP && slots < NOTED_MAX)
        slots *= 2;
    for (uint32_t i = 0; i < slots; i++)
        STORE(t->slots[i].name, 0);
    STORE(t->mask, slots - 1);
    for (unsigned i = 0; i < len; i++) {
        if (groups[i].len != NOTED_TAG)
            /* this always succeeds, because it was checked before the group was noted */
            (void)noted_add_length(&lengths, groups[i].len);
        add_slot(t, &groups[i]);
    }
    for (uint32_t i = 0; i < lengths.len; i++)
        STORE(t->lengths[i], lengths.of[i]);
    STORE(t->lengths_len, lengths.len);
}

/* ---- looking ---- */

/* Returns the slot of the group, or NOTED_MAX if there is none. */
static uint32_t find(const struct noted_table *t, uint64_t name)
{
    uint32_t mask = LOAD(t->mask);

    /* The loop ends at a free slot, or after all slots if the table is being rewritten. In the second
     * case, the caller notices the new version. */
    for (uint32_t i = 0, at = (uint32_t)name & mask; i <= mask; i++, at = (at + 1) & mask) {
        uint64_t there = LOAD(t->slots[at].name);

        if (there == name)
            return at;
        if (there == 0)
            return NOTED_MAX;
    }
    return NOTED_MAX;
}

bool noted_has(const struct noted_table *t, uint64_t name)
{
    return find(t, name) < NOTED_MAX;
}

void noted_settle(struct noted_table *t, uint64_t name, uint64_t settled)
{
    uint32_t at = find(t, name);

    if (at < NOTED_MAX)
        STORE(t->slots[at].settled, settled);
}

void noted_look(const struct noted_table *t, uint64_t name, struct noted_fate *fate)
{
    uint32_t at = find(t, name);
    uint64_t number, settled;
    int64_t until;

    if (at == NOTED_MAX)
        return;
    number = LOAD(t->slots[at].number);
    settled = LOAD(t->slots[at].settled);
    fate->last = number > fate->last ? number : fate->last;
    fate->settled = settled > fate->settled ? settled : fate->settled;
    if (fate->since >= number)
        return;
    until = fate->since >= LOAD(t->slots[at].stale_from) ? LOAD(t->slots[at].stale_until_ms) : 0;
    fate->stale_until_ms = until < fate->stale_until_ms ? until : fate->stale_until_ms;
}
