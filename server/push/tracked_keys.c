/* tracked_keys.c - see tracked_keys.h. A table is at most three quarters full, so each search ends at a free
 * slot. */
#include "server/push/tracked_keys.h"

#include <stdlib.h>
#include <utlist.h>

#include "server/base/check.h"

enum { SLOTS_MIN = 16, SLOTS_MAX = 1 << 30 };

/* Returns the form of a hash that the table stores. It is never 0. */
static uint32_t stored(uint32_t hash)
{
    return hash | UINT32_C(1) << 31;
}

static uint32_t slot_at(const struct tracked_keys *set, uint32_t position)
{
    return position & (set->slots - 1);
}

static void place(struct tracked_keys *set, uint32_t hash, struct tracked *key)
{
    uint32_t i = slot_at(set, hash);

    while (set->hashes[i] != 0)
        i = slot_at(set, i + 1);
    set->hashes[i] = stored(hash);
    set->keys[i] = key;
}

/* Returns false, and changes nothing, if there is not enough memory. */
static bool resize(struct tracked_keys *set, uint32_t slots)
{
    struct tracked_keys old = *set;
    struct tracked **keys = calloc(slots, sizeof(struct tracked *) + sizeof(uint32_t));

    if (keys == NULL)
        return false;
    set->keys = keys;
    set->hashes = (uint32_t *)(keys + slots);
    set->slots = slots;
    for (uint32_t i = 0; i < old.slots; i++) {
        if (old.hashes[i] != 0)
            place(set, old.hashes[i], old.keys[i]);
    }
    free(old.keys);
    return true;
}

struct tracked *tracked_keys_find(const struct tracked_keys *set, uint32_t hash, struct slice name)
{
    if (set->len == 0)
        return NULL;
    for (uint32_t i = slot_at(set, hash); set->hashes[i] != 0; i = slot_at(set, i + 1)) {
        if (set->hashes[i] == stored(hash) &&
            slice_equals((struct slice){set->keys[i]->name, set->keys[i]->len}, name))
            return set->keys[i];
    }
    return NULL;
}

bool tracked_keys_add(struct tracked_keys *set, struct tracked *key)
{
    if (set->len == set->slots / 4 * 3 &&
        (set->slots == SLOTS_MAX || !resize(set, set->slots > 0 ? 2 * set->slots : SLOTS_MIN)))
        return false;
    place(set, key->hash, key);
    DL_APPEND(set->oldest, key);
    set->len++;
    return true;
}

/* Frees a slot. Later keys whose search would now end there move back. */
static void close_gap(struct tracked_keys *set, uint32_t gap)
{
    for (uint32_t i = slot_at(set, gap + 1); set->hashes[i] != 0; i = slot_at(set, i + 1)) {
        if (slot_at(set, i - set->hashes[i]) >= slot_at(set, i - gap)) {
            set->hashes[gap] = set->hashes[i];
            set->keys[gap] = set->keys[i];
            gap = i;
        }
    }
    set->hashes[gap] = 0;
}

void tracked_keys_remove(struct tracked_keys *set, struct tracked *key)
{
    uint32_t i = slot_at(set, key->hash);

    for (; set->hashes[i] != stored(key->hash) || set->keys[i] != key; i = slot_at(set, i + 1))
        CHECK(set->hashes[i] != 0);
    close_gap(set, i);
    DL_DELETE(set->oldest, key);
    set->len--;
    if (set->slots > SLOTS_MIN && set->len < set->slots / 8)
        (void)resize(set, set->slots / 2);
}

void tracked_keys_move_all(struct tracked_keys *set, struct tracked **list)
{
    DL_CONCAT(*list, set->oldest);
    free(set->keys);
    *set = (struct tracked_keys){0};
}
