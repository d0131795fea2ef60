#include "server/store/copied.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/store/edit_inside.h"

bool store_watch_copies(struct store *store, const struct copy_watcher *watcher)
{
    struct copied *c = malloc(sizeof *c);

    if (c == NULL)
        return false;
    c->watcher = *watcher;
    store->copied = c;
    for (uint32_t i = 0; i < store->shards_len; i++)
        store->shards[i].copied = c;
    LOCKED(&store->marks_lock);
    keep_watch_refresh(store);
    return true;
}

static struct key key_of(const struct found *f)
{
    return (struct key){.data = f->item + f->shape.key_at,
                        .len = f->shape.key_len,
                        .db = item_db(&f->shape),
                        .hash = f->hash};
}

/* The key counts as uncommitted before any reader can see the new value. */
void copied_tell(struct shard *s, const struct found *f)
{
    struct key key = key_of(f);

    racy_store32(f->item, f->shape.word0 & ~WORD0_FLAG(ITEM_COPIED));
    s->copied->watcher.ends(s->copied->watcher.arg, &key);
}

/* Time is divided into steps, and only an expiry in another step is reported. Their length is a power of two,
 * so each step lies within one step of every greater length. So however often the expiry has changed, the
 * copy never lacks more than the longest of these steps. */
static bool is_much_later(instant expires, instant before, instant now)
{
    enum { EIGHTH = 3 };
    uint64_t left = (uint64_t)(expires.ms - now.ms) >> EIGHTH | 1;
    int step = 63 - __builtin_clzll(left);

    return expires.ms >> step != before.ms >> step;
}

void copied_tell_expiry(struct shard *s, const struct found *f, instant before, instant expires)
{
    const struct copy_watcher *w = &s->copied->watcher;
    struct key key = key_of(f);

    if (expires.ms != 0 && (before.ms == 0 || is_before(expires, before)))
        copied_tell(s, f); /* the copy would live too long */
    else if (before.ms != 0 && (expires.ms == 0 || is_much_later(expires, before, s->now)))
        w->prolonged(w->arg, &key, expires, s->now);
}

bool store_edit_copied(struct store_edit *e)
{
    struct found f = find_for(e);

    if (f.ref == 0)
        return false;
    racy_store32(f.item, f.shape.word0 | WORD0_FLAG(ITEM_COPIED));
    return true;
}

bool store_edit_is_copied(struct store_edit *e)
{
    struct found f = find_for(e);

    return f.ref != 0 && (word0_flags(f.shape.word0) & ITEM_COPIED) != 0;
}

void store_edit_end_copies(struct store_edit *e)
{
    struct found f = find_for(e);

    if (f.ref != 0)
        copied_ends(e->shard, &f);
}

/* Nearly always, all changes are committed. So this is checked before the name. */
void copied_look(const struct store *store, struct store_local *local, const struct key *key)
{
    const struct copy_watcher *w = &store->copied->watcher;
    uint64_t number = store->watcher.unsettled(store->watcher.arg, key->hash);

    if (number > local->keep_changes.seen && w->may_copy(w->arg, key_slice(key)))
        local->keep_changes.seen = number;
}

void look_at_marked(const struct store *store, struct store_local *local, const struct key *key)
{
    if (store->copied != NULL)
        copied_look(store, local, key);
    look_whether_gone(store, local, key);
}

void store_look_again(const struct store *store, struct store_local *local, const struct key *key)
{
    look_whether_settled(store, local, key);
}
