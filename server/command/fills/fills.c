#include "server/command/fills/fills.h"

#include "server/command/fills/stale_keys.h"
#include "server/herd/known_key.h"
#include "server/herd/open_misses.h"
#include "server/herd/places.h"
#include "server/store/eviction/keep_all.h"

static void note_stale_fill(struct exec *x, uint64_t key)
{
    if (protect_fetching(x) != NULL)
        recent_keys_note(&protect_fetching(x)->stale_fills, key, x->steady);
}

/* ---- deletes ---- */

void fill_deleted_slow(struct exec *x, const struct key *key)
{
    if (!protect_key_has_rule(x, key))
        return;
    if (open_fills_overtake(x->server->open_fills, key->hash, known_transaction(x), x->steady))
        note_stale_fill(x, key->hash);
    open_fills_move_on(x->server->open_fills, key->hash, places_owner(x));
}

/* ---- values ---- */

struct fill_write fill_write_of(const struct exec *x, const struct store_edit *edit)
{
    struct fill_write write = {.key = edit->key.hash,
                               .client = places_owner(x),
                               .now = x->steady,
                               .longest = {option_live(x->options, lease_max_ms)},
                               .has_rule = protect_on(x) && protect_key_has_rule(x, &edit->key),
                               .key_exists = edit_exists(edit),
                               .transaction = known_transaction(x),
                               .address = known_address(x)};
    struct miss miss;

    write.has_missed = write.has_rule && open_misses_get(x->worker, write.key, write.client, &miss);
    return write;
}

void fill_begin(struct exec *x, const struct fill_write *write, bool is_refused)
{
    open_fills_begin(x->server->open_fills, write, is_refused);
    if (is_refused && write->has_rule)
        note_stale_fill(x, write->key);
}

/* `keep` may have changed since the fill began. */
static bool is_kept(const struct exec *x, const struct key *key)
{
    return store_keeps_by_name(x->store, key->db, key_slice(key));
}

enum fill_part fill_continue(struct exec *x, const struct store_edit *edit, const struct fill_write *write)
{
    return is_kept(x, &edit->key) ? PART_FIRST : open_fills_continue(x->server->open_fills, write);
}

void fill_limit_if_in_doubt(struct exec *x, struct store_edit *edit)
{
    if (fill_was_stale(x, &edit->key) && protect_key_has_rule(x, &edit->key) && !is_kept(x, &edit->key))
        store_edit_limit(edit, (span){option_live(x->options, lease_max_ms)}, 0);
}

bool fill_evicts_later(struct exec *x, struct store_edit *edit)
{
    if (!x->alone || !stale_keys_add(x, &edit->key))
        return false;
    edit->announced = true; /* no client will see this change, so it makes no other load stale */
    return true;
}

void fill_evict(struct store_edit *edit)
{
    edit->announced = true;
    store_edit_drop(edit);
    store_edit_note_refused(edit);
}

enum store_status fill_string_slow(struct exec *x, struct store_edit *edit, struct store_value *value,
                                   enum fill_how how)
{
    bool is_there = edit_shows(edit) && slice_equals(store_edit_value(edit), value->head);
    struct fill_write write;
    enum protect_late late;

    if (how == FILL_IF_RULE && !protect_key_has_rule(x, &edit->key))
        return store_edit_put(edit, value);
    if (value->expires.ms != 0 && !is_before(x->now, value->expires)) {
        (void)delete_key(x, edit, DELETE_KEEPS_ITEM);
        return store_edit_put(edit, value);
    }
    late = protect_came_slow(x, edit, value, is_there,
                             how == FILL_CONDITIONAL ? PROTECT_CONDITIONAL : PROTECT_WHOLE);
    if (late == PROTECT_IN_TIME)
        return store_edit_put(edit, value);
    write = fill_write_of(x, edit);
    fill_begin(x, &write, true);
    if (late == PROTECT_LATE_SAME)
        return store_edit_put(edit, value);
    /* If the refusal has spared a lease or a value in its grace, the stale value must not replace it. */
    if (fill_evicts_later(x, edit) && how != FILL_CONDITIONAL &&
        (late == PROTECT_SUPERSEDED || !(edit->found || edit->graced)))
        return store_edit_put(edit, value);
    return how == FILL_CONDITIONAL || (how == FILL_PLAIN && late == PROTECT_LATE) ? STORE_LATE : STORE_OK;
}

bool fill_continues_stale(struct exec *x, struct store_edit *edit)
{
    struct fill_write write = fill_write_of(x, edit);

    if (fill_continue(x, edit, &write) != PART_STALE_REST) {
        fill_limit_if_in_doubt(x, edit);
        return false;
    }
    if (fill_evicts_later(x, edit))
        return false;
    if (edit_exists(edit))
        fill_evict(edit);
    return true;
}

/* ---- misses ---- */

void fill_missed_slow(struct exec *x, const struct key *key)
{
    open_fills_move_on(x->server->open_fills, key->hash, places_owner(x));
}
