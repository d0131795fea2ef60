/* arguments.h - what all data commands share: reading times from arguments, and looking up keys.
 *
 * (1) RESP commands do not see an item that waits for its fill (ITEM_PENDING) or was invalidated
 *     (ITEM_STALE), because RESP clients have no way to ask for stale values. If a client overwrites such an
 *     item, it becomes a normal item. If a client deletes it, the fill is refused later.
 * (2) If a key holds a filter or a collection, the key exists, but string commands find no value. */
#ifndef CORRAL_COMMAND_ARGUMENTS_H
#define CORRAL_COMMAND_ARGUMENTS_H

#include "server/core/exec.h"

/* ---- times ---- */

/* How an argument specifies a time: EX is {true, false}, PX is {}, EXAT is {true, true}, and PXAT is {false,
 * true}. */
struct moment_form {
    bool in_seconds;
    bool absolute; /* Unix time; otherwise, the time is counted from now */
};

/* Reads the expiry of SET and similar commands. It must be an integer above 0, and must fit into an instant.
 * Returns false, and replies with an error, if it is wrong. `command` is the name for the error text. */
bool read_expiry(struct exec *x, const char *command, struct slice word, struct moment_form form,
                 instant *out);
/* Like read_expiry(), but for EXPIRE and similar commands, which also accept 0 and negative numbers. So
 * `out->ms` may be 0 or less. */
bool read_any_moment(struct exec *x, const char *command, struct slice word, struct moment_form form,
                     instant *out);

/* Reads a duration in ms, which must be at least `least` and fit into 32 bits. Returns false, and replies
 * with an error that names `option` and `command`, if it is wrong. */
bool read_span_ms(struct exec *x, const char *command, const char *option, struct slice word, uint32_t least,
                  uint32_t *out);

/* ---- keys ---- */

static inline bool edit_shows(const struct store_edit *edit)
{
    return edit->found && state_shows(edit->state);
}
/* Like edit_shows(), but for commands that work with keys of any type. */
static inline bool edit_exists(const struct store_edit *edit)
{
    return edit->found && state_exists(edit->state);
}
/* Returns true if the key holds a filter or a collection. String commands then return reply_wrong_type(). */
static inline bool edit_is_typed(const struct store_edit *edit)
{
    return edit->found && state_is_typed(edit->state);
}
/* For an edit by a string command. If the key holds a filter or a collection, ends the edit, replies with an
 * error and returns true. */
static inline bool refuse_typed(struct exec *x, struct store_edit *edit)
{
    if (__builtin_expect(!edit_is_typed(edit), 1))
        return false;
    store_edit_end(edit);
    reply_wrong_type(x);
    return true;
}

/* Reads everything but the value of a key. Returns true if the key exists, whatever it holds. Then
 * found->len, ->expires and so on are those of the item, but ->value must not be used. Counts a keyspace hit
 * or miss. If `used` is true, the eviction policy counts this as a use of the key. */
bool look_at_key(struct exec *x, const struct key *key, bool used, struct store_peek *found);
/* The same, but counts no hit or miss. */
bool peek_at_key(struct exec *x, const struct key *key, bool used, struct store_peek *found);
/* Returns true if the peeked value is a hash whose fields have a time to live. The caller needs no lock. A
 * large hash may change at the same time, so its first two bytes are written and read as one
 * (base/racy.h). */
bool peek_is_timed(const struct store_peek *found);
/* Returns true if an existing key holds a hash in which all fields have expired. Such a key must look like a
 * missing one. */
bool key_is_spent(struct exec *x, const struct key *key);
/* Counts a keyspace hit or miss for a command that reads in an edit. `expired`: it is a miss because the item
 * had expired. */
void count_lookup(struct exec *x, bool hit, bool expired);

/* For how many keys of one command the memory is prefetched at the same time. With more keys, the first ones
 * would leave the first-level cache before they are used. */
enum { KEYS_AT_ONCE = 32 };

/* Hashes the keys at the arguments from, from + step and so on, and prefetches their buckets and items. Does
 * this for at most KEYS_AT_ONCE keys, and returns how many it were. */
uint32_t fetch_keys(const struct exec *x, const struct request *rq, uint32_t from, uint32_t step,
                    struct key keys[KEYS_AT_ONCE]);

#endif
