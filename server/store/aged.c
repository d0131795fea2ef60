/* aged.c - applies the limits on the age of copies (groups/age_limits.h) to the items.
 *
 * Hidden items stay in the store: dropped.c lets readers miss them, and removes those that somebody edits.
 * Brief values have ITEM_META_BRIEF, also after store_edit_limit(). Nothing makes their life longer. */
#include <stdio.h>

#include "server/store/eviction/sampling.h"
#include "server/store/dropped.h"
#include "server/store/edit_inside.h"

static void hide(void *arg, bool some)
{
    struct store *store = arg;

    for (uint32_t i = 0; i < store->shards_len; i++) {
        struct shard *s = &store->shards[i];

        if (some)
            atomic_fetch_or_explicit(&s->hides, HIDES_AGED, memory_order_release); /* see dropped_hides() */
        else
            atomic_fetch_and_explicit(&s->hides, (uint16_t)~HIDES_AGED, memory_order_relaxed);
    }
}

bool store_set_max_age(struct store *store, const char *text, unsigned db, instant now,
                       char why[FOLLOWED_ERROR_MAX])
{
    struct followed *f = atomic_load_explicit(&store->followed, memory_order_relaxed);

    if (f == NULL && text[strspn(text, " ;")] == '\0')
        return true;
    if (f == NULL) {
        if ((f = followed_new(store->seed, now, hide, store)) == NULL) {
            snprintf(why, FOLLOWED_ERROR_MAX, "there is not enough memory");
            return false;
        }
        /* As soon as keys are hidden, readers of all shards look here. If the text is wrong, there are no
         * limits. */
        for (struct shard *s = NULL; (s = store_lock_next(store, s)) != NULL;)
            s->followed = f;
        atomic_store_explicit(&store->followed, f, memory_order_release);
    }
    return followed_set(f, text, (uint8_t)db, now, why);
}

struct followed *store_followed(const struct store *store)
{
    return atomic_load_explicit(&store->followed, memory_order_acquire);
}

void store_hide_old(const struct store *store, instant now)
{
    struct followed *f = store_followed(store);

    if (__builtin_expect(f != NULL, 0))
        followed_look(f, now);
}

void store_edit_deleted(const struct store_edit *e)
{
    if (__builtin_expect(e->shard->sampled, 0)) /* a larger cache may have a key that this one lacks */
        sampling_dropped(e);
    if (__builtin_expect(e->shard->followed != NULL, 0))
        followed_deleted(e->shard->followed, e->key.db, key_slice(&e->key), e->key.hash, e->now);
}

void aged_end_by(struct store_value *v, int64_t until)
{
    v->brief = true;
    if (v->expires.ms == 0 || v->expires.ms > until) {
        v->expires.ms = until > 0 ? until : 1; /* 0 would mean that it never expires */
        v->herd.grace_ms = 0;
    } else if (v->expires.ms + v->herd.grace_ms > until) {
        v->herd.grace_ms = (uint32_t)(until - v->expires.ms);
    }
}

/* Returns true if this is not a new value, or only a part of it changes. */
static bool is_same(const struct store_edit *e, const struct store_value *v)
{
    return v->again || (e->found && e->brief && !v->sets_expiry && v->expires.ms == e->expires.ms);
}

void aged_limit(struct store_edit *e, struct store_value *v)
{
    struct slice name = {e->key.data, e->key.len};
    bool same = is_same(e, v);
    struct store_tags kept;
    struct grouped item;
    instant until;

    if (v->state & ITEM_PENDING) /* the item has no value yet */
        return;
    if (same && e->brief)
        aged_end_by(v, e->expires.ms + e->herd.grace_ms);
    if (e->shard->followed == NULL || !followed_has(e->shard->followed, e->key.db, name))
        return;
    if (!same || v->tagged) {
        if (v->tags == NULL)
            store_edit_tags(e, &kept);
        item = grouped_in(&e->key, v->tags != NULL ? v->tags : &kept);
        until = followed_until(e->shard->followed, &item, e->key.hash, e->now);
        if (until.ms != 0)
            aged_end_by(v, until.ms);
    }
    /* A value that was invalidated lacks a change. This change came after the last ticket. */
    if (v->state & ITEM_STALE)
        aged_end_by(v, followed_visible_until(e->shard->followed, e->key.db, name).ms);
}
