/* fills.h - the one way in which clients of all protocols delete a key, and the one in which they store a
 * string. hash_fills.h has the one for hashes. These functions tell the stampede protection (herd/protect.h)
 * about each change, and make sure that a stale fill leaves nothing behind.
 *
 * Call them while the edit of the key is open. tests/system/herds/every_command.py fails if a command
 * bypasses them. */
#ifndef CORRAL_FILLS_H
#define CORRAL_FILLS_H

#include "server/command/arguments.h"
#include "server/command/delete_guard.h"
#include "server/command/fills/open_fills.h"
#include "server/herd/loads/lock_names.h"
#include "server/herd/protect.h"

/* Returns true if a fill of this key was stale less than lease-max-ms ago, here or at the key's last node. */
static inline bool fill_was_stale(const struct exec *x, const struct key *key)
{
    return protect_on(x) && protect_fetching(x) != NULL &&
           recent_keys_has(&protect_fetching(x)->stale_fills, key->hash, x->steady,
                           (span){option_live(x->options, lease_max_ms)});
}

/* Returns false if a write is certainly not the rest of a fill. */
static inline __attribute__((always_inline)) bool fill_may_continue(const struct exec *x,
                                                                    const struct key *key)
{
    return open_fills_may_have(x->server->open_fills, key->hash, x->steady) || fill_was_stale(x, key);
}

/* ---- deletes ---- */

enum delete_how {
    DELETE_BY_RULE,    /* with `deletes soft`, the value stays as a stale one */
    DELETE_HARD,       /* the value goes in any case */
    DELETE_INVALIDATE, /* the client says that it is a copy, which may be served for herd-grace-ms */
    DELETE_KEEPS_ITEM, /* the caller decides what becomes of the item, for example of the other fields */
};

void fill_deleted_slow(struct exec *x, const struct key *key);

/* Deletes a key, whether it exists or not, so that the values that clients are loading are refused. This
 * includes items that the client does not see. Returns false if the item stays, because it is newer than a
 * delayed delete (delete_guard.h). Then reply as if the key did not exist. */
static inline __attribute__((always_inline)) bool delete_key(struct exec *x, struct store_edit *edit,
                                                             enum delete_how how)
{
    bool stays = how == DELETE_KEEPS_ITEM || delete_spares(x, edit), has_rules = protect_on(x);

    if (!stays && how == DELETE_INVALIDATE)
        (void)lease_invalidate(edit, (uint32_t)option_live(x->options, herd_grace_ms));
    else if (!stays && how == DELETE_BY_RULE && has_rules)
        protect_drop(x, edit);
    else if (!stays)
        store_edit_drop(edit);
    if (has_rules && open_fills_may_have(x->server->open_fills, edit->key.hash, x->steady))
        fill_deleted_slow(x, &edit->key);
    protect_deleted(x, edit, how == DELETE_INVALIDATE);
    return !stays;
}

/* Call this after a client has given a key an expiry time, whether the key exists or not. A time in the past
 * counts as a delete. */
static inline void delete_if_past(struct exec *x, struct store_edit *edit, instant expires)
{
    if (expires.ms != 0 && !is_before(x->now, expires))
        (void)delete_key(x, edit, edit_exists(edit) ? DELETE_KEEPS_ITEM : DELETE_HARD);
}

/* Call this when a client removes fields, whether they exist or not, or moves a value away. Only a rule shows
 * that this is meant as a delete. */
static inline void delete_if_rule(struct exec *x, struct store_edit *edit)
{
    if (protect_on(x) && protect_key_has_rule(x, &edit->key))
        (void)delete_key(x, edit, DELETE_KEEPS_ITEM);
}

/* ---- strings ---- */

enum fill_how {
    FILL_PLAIN,
    FILL_CONDITIONAL, /* for example with NX. The value may be a lock, so its client learns of a refusal */
    FILL_IF_RULE,     /* only a rule shows that this may be a loaded value, as with RENAME or APPEND */
};

enum store_status fill_string_slow(struct exec *x, struct store_edit *edit, struct store_value *value,
                                   enum fill_how how);
/* Stores a whole value like store_edit_put(), unless it is stale. Then the result is STORE_LATE if the client
 * has to be told, and STORE_OK otherwise. */
static inline enum store_status fill_string(struct exec *x, struct store_edit *edit,
                                            struct store_value *value, enum fill_how how)
{
    enum store_status status = protect_may_be_late(x, &edit->key) ? fill_string_slow(x, edit, value, how)
                                                                  : store_edit_put(edit, value);

    if (status == STORE_TOO_BIG || status == STORE_NO_SPACE)
        protect_refused(x, &edit->key);
    else if (how == FILL_CONDITIONAL && protect_on(x))
        lock_names_note(x, key_slice(&edit->key));
    return status;
}

bool fill_continues_stale(struct exec *x, struct store_edit *edit);
/* Call this before a command adds bytes to a value. Returns false if they are the rest of a stale fill. Then
 * the key is gone: write nothing, and send the usual reply. */
static inline bool fill_may_extend(struct exec *x, struct store_edit *edit)
{
    return !fill_may_continue(x, &edit->key) || !fill_continues_stale(x, edit);
}
/* The same for INCR and other commands that compute a value from the old one. They may change any value that
 * is in the cache, but must not start from nothing after a refused fill. */
static inline bool fill_may_count(struct exec *x, struct store_edit *edit)
{
    return edit_exists(edit) || fill_may_extend(x, edit);
}

/* ---- misses ---- */

void fill_missed_slow(struct exec *x, const struct key *key);
/* Call this when a client gets a miss. No edit is needed. */
static inline void fill_missed(struct exec *x, const struct key *key)
{
    if (open_fills_may_have(x->server->open_fills, key->hash, x->steady))
        fill_missed_slow(x, key);
}

/* ---- for the files of this directory ---- */

struct fill_write fill_write_of(const struct exec *x, const struct store_edit *edit);
void fill_begin(struct exec *x, const struct fill_write *write, bool is_refused);
enum fill_part fill_continue(struct exec *x, const struct store_edit *edit, const struct fill_write *write);
/* Call this for a write that belongs to no known fill. If it may be the rest of a stale one, the value
 * expires after lease-max-ms. */
void fill_limit_if_in_doubt(struct exec *x, struct store_edit *edit);
/* Returns true if a stale write may be executed, because its key is evicted before others can read it. */
bool fill_evicts_later(struct exec *x, struct store_edit *edit);
void fill_evict(struct store_edit *edit);

#endif
