/* meta_delete.c - md, the delete command of memcached's meta protocol.
 *
 * It removes an item, marks it as stale or empties it. */
#include "server/command/fills/fills.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/command/memcache/meta_line.h"

/* Emptying an item or marking it as stale may need memory. If there is none, the item is removed. This also
 * invalidates the item, and only costs one more miss. */
static void empty_item(const struct exec *x, const struct meta_request *meta, struct store_edit *edit)
{
    struct store_value value = {
        .head = slice_of(""),
        .flags = meta->client_flags,
        .expires = memcache_expiry(x->now, meta->exptime),
        .key_binary = meta->key_binary,
        .cas = meta->has_cas_new ? meta->cas_new : edit->cas,
    };

    if (store_edit_put(edit, &value) != STORE_OK)
        store_edit_drop(edit);
}

/* Marks the item as stale. If a client had the lease, it loses it, because the item gets a new cas number or
 * a new lease. */
static void mark_stale(const struct exec *x, const struct meta_request *meta, struct store_edit *edit)
{
    instant expires = meta_expiry_after(x, meta, edit->expires, false);
    struct store_value value = {
        .head = store_edit_value(edit),
        .flags = edit->flags,
        .expires = expires,
        .state = (uint8_t)((edit->state | ITEM_STALE) & ~ITEM_WON),
        .key_binary = edit->key_binary,
        .cas = meta->cas_new,
    };
    enum store_status status;
    bool was_fetched = edit->fetched;

    if (edit->cas != 0 || meta->has_cas_new)
        status = store_edit_put(edit, &value); /* the item must get a new cas number */
    else
        status = lease_mark_stale(edit, expires);
    if (status != STORE_OK)
        store_edit_drop(edit);
    else if (was_fetched && edit->found)
        store_edit_touch(edit);
}

static enum delete_how delete_item(struct exec *x, const struct meta_request *meta, struct store_edit *edit)
{
    if (meta->empty_value)
        empty_item(x, meta, edit);
    if (!meta->invalidate)
        counter_add(x->counters, mc_delete_hits, 1);
    else if (edit->found)
        mark_stale(x, meta, edit);
    return meta->invalidate || meta->empty_value ? DELETE_KEEPS_ITEM : DELETE_BY_RULE;
}

/* Called if memcached clients see no item. A client may still be loading a value for this key. This value is
 * now out of date, so its fill must be refused. */
static enum delete_how void_fill(const struct meta_request *meta, struct store_edit *edit)
{
    if (!meta->has_cas && meta->invalidate)
        lease_invalidate(edit, 0);
    return meta->has_cas || meta->invalidate ? DELETE_KEEPS_ITEM : DELETE_BY_RULE;
}

void mc_md(struct exec *x, struct request *rq)
{
    uint8_t key_room[META_KEY_ROOM];
    struct meta_request meta;
    struct store_edit edit;
    enum delete_how how = DELETE_KEEPS_ITEM;
    const char *code = "HD";
    struct key key;

    if (!meta_read(x, rq, META_DELETE, key_room, &meta))
        return;
    key = meta_key_of(x, rq, &meta);
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    if (delete_spares(x, &edit)) {
        code = "NF";
    } else if (memcache_finds_typed(&edit) && !meta.has_cas) {
        counter_add(x->counters, mc_delete_hits, 1);
        /* a filter or collection could not be used any more if it was marked as stale or emptied */
        how = DELETE_HARD;
    } else if (!memcache_finds(&edit)) {
        code = "NF";
        how = void_fill(&meta, &edit);
    } else if (meta.has_cas && (edit.cas == 0 || edit.cas != meta.cas)) {
        code = "EX";
    } else {
        how = delete_item(x, &meta, &edit);
    }
    if (code[0] != 'E')
        (void)delete_key(x, &edit, how);
    store_edit_end(&edit);
    counter_add(x->counters, mc_delete_misses, code[0] != 'H');
    if (code[0] != 'H' || !meta.quiet)
        meta_reply_code(x, &meta, code);
}
