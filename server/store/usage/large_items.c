#include "server/store/usage/large_items.h"

#include <stdlib.h>

#include "server/store/store_inside.h"

enum { CAP_MIN = 16 };

static uint32_t home_of(const struct large_items *all, uint64_t hash)
{
    return (uint32_t)hash & (all->cap - 1);
}

static uint32_t next_slot(const struct large_items *all, uint32_t at)
{
    return (at + 1) & (all->cap - 1);
}

static void insert(struct large_items *all, struct large_item item)
{
    uint32_t at = home_of(all, item.hash);

    while (all->slots[at].bytes != 0)
        at = next_slot(all, at);
    all->slots[at] = item;
    all->len++;
}

/* Returns false if there is not enough memory. */
static bool resize(struct large_items *all, uint32_t cap)
{
    struct large_items next = {.slots = calloc(cap, sizeof *next.slots), .cap = cap};

    if (next.slots == NULL)
        return false;
    for (uint32_t i = 0; i < all->cap; i++)
        if (all->slots[i].bytes != 0)
            insert(&next, all->slots[i]);
    free(all->slots);
    *all = next;
    return true;
}

static void add(struct large_items *all, struct large_item item)
{
    if (all->len < all->cap / 2 || resize(all, all->cap > 0 ? 2 * all->cap : CAP_MIN))
        insert(all, item);
}

/* The items behind the gap are inserted again, because a search ends at the first free slot. */
static void free_slot(struct large_items *all, uint32_t at)
{
    all->slots[at].bytes = 0;
    all->len--;
    while (all->slots[at = next_slot(all, at)].bytes != 0) {
        struct large_item item = all->slots[at];

        all->slots[at].bytes = 0;
        all->len--;
        insert(all, item);
    }
    if (all->cap > CAP_MIN && all->len < all->cap / 8)
        (void)resize(all, all->cap / 2);
}

/* Returns NULL if the table lacks the item. */
static struct large_item *find(const struct large_items *all, uint64_t hash, uint64_t bytes)
{
    for (uint32_t at = home_of(all, hash); all->cap > 0 && all->slots[at].bytes != 0; at = next_slot(all, at))
        if (all->slots[at].hash == hash && all->slots[at].bytes == bytes)
            return &all->slots[at];
    return NULL;
}

void large_items_note(struct large_items *all, uint64_t hash, uint8_t db, uint64_t now, uint64_t before)
{
    struct large_item *old = before >= LARGE_ITEM_BYTES ? find(all, hash, before) : NULL;

    if (old != NULL && now >= LARGE_ITEM_BYTES)
        old->bytes = (uint32_t)now;
    else if (old != NULL)
        free_slot(all, (uint32_t)(old - all->slots));
    else if (now >= LARGE_ITEM_BYTES)
        add(all, (struct large_item){.hash = hash, .bytes = (uint32_t)now, .db = db});
}

void large_items_clear(struct large_items *all)
{
    free(all->slots);
    *all = (struct large_items){0};
}

/* ---- searching ---- */

void store_each_large(struct store *store, void (*visit)(void *arg, const struct large_item *item), void *arg)
{
    for (struct shard *s = NULL; (s = store_lock_next(store, s)) != NULL;)
        for (uint32_t i = 0; i < s->large.cap; i++)
            if (s->large.slots[i].bytes != 0)
                visit(arg, &s->large.slots[i]);
}

struct search {
    const struct store *store;
    const struct large_item *wanted;
    void (*visit)(void *arg, const struct scan_item *item);
    void *arg;
};

static void visit_if_wanted(void *arg, const struct scan_item *item)
{
    const struct search *search = arg;

    if (item->is_large && store_key_in(search->store, item->db, item->key).hash == search->wanted->hash)
        search->visit(search->arg, item);
}

void store_find_large(struct store *store, const struct large_item *item, instant now,
                      void (*visit)(void *arg, const struct scan_item *item), void *arg)
{
    uint64_t place = store_scan_place(store, &(struct key){.hash = item->hash});

    (void)store_scan(store, STORE_ALL_DATABASES, place, 1, now, visit_if_wanted,
                     &(struct search){store, item, visit, arg});
}
