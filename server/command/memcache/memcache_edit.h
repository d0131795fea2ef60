/* memcache_edit.h - how memcached's commands change an item, the same for all its protocols.
 *
 * For example, classic `set` and meta `ms` do the same, and so do `incr` and `ma`. These functions are their
 * common steps inside an open edit. */
#ifndef CORRAL_COMMAND_MEMCACHE_EDIT_H
#define CORRAL_COMMAND_MEMCACHE_EDIT_H

#include "server/core/exec.h"
#include "server/herd/lease.h"

/* The version that Corral reports to memcached clients. Client libraries use it to decide which features they
 * can use. For example, Dalli 5 sends meta commands only to 1.6.27 and later. */
#define MEMCACHE_VERSION "1.6.40"

#define MEMCACHE_TOO_LARGE     "SERVER_ERROR object too large for cache"
#define MEMCACHE_NO_MEMORY     "SERVER_ERROR out of memory storing object"
#define MEMCACHE_NOT_A_NUMBER  "CLIENT_ERROR cannot increment or decrement non-numeric value"
#define MEMCACHE_BAD_LINE      "CLIENT_ERROR bad command line format"
#define MEMCACHE_OUT_OF_MEMORY "SERVER_ERROR out of memory"

/* Declares the handlers of all rows in the table. */
#define MEMCACHE(verb, handler, ...) command_handler handler;
#include "server/command/memcache/memcache.def"

/* ---- times ---- */

/* Translates an expiry time from seconds: 0 means never, up to 30 days are counted from now, and a larger
 * number is a Unix time. A number below 0 means that the item has already expired. The last 30 days that fit
 * into 32 bits (in 2106) mean the same, because libmemcached sends -1 as 4294967295. */
#define MEMCACHE_SPAN_MAX   (60 * 60 * 24 * 30)
#define MEMCACHE_MOMENT_MAX (UINT32_MAX - MEMCACHE_SPAN_MAX)
instant memcache_expiry(instant now, int64_t seconds);
/* Returns the number of seconds until `expires`, or -1 for never. It is rounded up, so that an item that has
 * not expired has at least 1. */
int64_t memcache_seconds_left(instant expires, instant now);

/* ---- finding items ---- */

/* Returns true if memcached clients may see an item in this state. They get a miss if the item waits for the
 * fill of a lease, or if it only notes that the origin has no value. They see stale items, and items that
 * their own flag N has created. Filters and collections are misses, too, but commands that store only if the
 * key is missing do not replace them. */
static inline bool memcache_shows(uint8_t state)
{
    return (state & (LEASE_VIVIFIED | ITEM_FILTER | ITEM_COLLECTION)) == 0 || lease_is_vivified(state);
}
static inline bool memcache_finds(const struct store_edit *edit)
{
    return edit->found && memcache_shows(edit->state);
}
static inline bool memcache_finds_typed(const struct store_edit *edit)
{
    return edit->found && state_is_typed(edit->state);
}
/* For a reader that has found an item which memcache_shows() hides. Returns true if the item did not change
 * since the peek, and releases its pin. Returns false if it changed, so that the caller must peek again. */
bool memcache_is_hidden(enum peek_status status, struct store_peek *peek);

/* Returns the size that memcached would report for such an item: header, cas number, client flags if not 0,
 * key, value, and their end marks. Tools use it to find large items. The store knows how much memory the item
 * really needs. */
static inline size_t memcache_size(size_t key_len, size_t value_len, uint32_t flags)
{
    return 48 + 8 + (flags != 0 ? 4u : 0u) + key_len + 1 + value_len + 2;
}

/* ---- storing ---- */

enum memcache_how { HOW_SET, HOW_ADD, HOW_REPLACE, HOW_APPEND, HOW_PREPEND, HOW_CAS };

struct memcache_put {
    enum memcache_how how;
    size_t key_len;
    struct slice data;
    struct blob *backing;
    uint32_t flags;
    instant expires;
    /* Store only if the item has the number `cas`. Always true for HOW_CAS, and possible for append and
     * prepend. */
    bool has_cas;
    /* If the cas number is too old, HOW_CAS stores the value as a stale one, and does not fail (flag I of
     * meta commands). */
    bool late_is_ok;
    bool make_missing; /* append and prepend create a missing item (flag N of meta commands) */
    bool key_binary;
    bool wants_cas; /* the caller needs edit->cas afterwards, so the item must get one */
    /* The command is ms. If herd-fence is on and a client has the lease, ms must name this lease. */
    bool is_meta;
    uint64_t cas;
    uint64_t cas_new;              /* the new cas number; 0: the next one */
    const struct store_tags *tags; /* NULL: the item keeps its tags */
};

enum memcache_outcome { PUT_STORED, PUT_NOT_STORED, PUT_EXISTS, PUT_NOT_FOUND, PUT_TOO_LARGE, PUT_NO_MEMORY };

/* Executes and counts a storage command. After PUT_TOO_LARGE and PUT_NO_MEMORY, the old item is unchanged,
 * and the caller decides what to do with it. */
enum memcache_outcome memcache_put(struct exec *x, struct store_edit *edit, const struct memcache_put *put);

/* Returns true if the option herd-fence is on. Then a client that fills an item must name its lease. If
 * LEASE_MARK is set in a cas number, the number is that of a lease, and memcache_put() with HOW_CAS stores
 * the value only if this lease is still valid. */
static inline bool memcache_is_fenced(const struct exec *x)
{
    return option_live(x->options, herd_fence) != 0;
}

/* ---- arithmetic ---- */

enum memcache_sum { SUM_DONE, SUM_NOT_A_NUMBER, SUM_NO_MEMORY };

/* Adds `delta` to the number in an existing item, or subtracts it, and stores the result. If the result is
 * not longer than the old value, it is padded with blanks to the old length, because memcached does the same
 * and clients expect it. `cas_new` is the new cas number; 0: the next one. */
enum memcache_sum memcache_add(struct store_edit *edit, bool up, uint64_t delta, uint64_t cas_new,
                               uint64_t *result);

/* ---- time ---- */

struct memcache_touched {
    bool found;
    bool refused; /* the item exists, but there was no memory for the new time */
};
/* Changes and counts the expiry time of an item. */
struct memcache_touched memcache_touch(struct exec *x, const struct key *key, instant expires);

/* ---- reading ---- */

/* Gives the item a cas number, for a reader that found it without one. Returns false if the item was removed
 * or there is no memory. The reader then reports a miss. */
bool memcache_give_cas(struct exec *x, const struct key *key);

/* Copies a value and \r\n to `p`, and returns the end. A writer may change the value at the same time, so
 * call store_peek_ok() afterwards. */
uint8_t *memcache_copy_value(uint8_t *p, const uint8_t *value, size_t len);

#endif
