/* lease.h - leases: the right of one client to fill a key. All protocols use this state machine.
 *
 * A key is in one of five states. In four of them, it can have a lease. This is a token that one client got
 * together with the task to load the value. All this is stored in the item, so a thread that finds the item
 * also finds the lease.
 *
 *            | take             | good fill | dead fill  | put  | drop   | invalidate | time passes
 *   ---------+------------------+-----------+------------+------+--------+------------+------------
 *   absent   | pending          | -         | LATE       | live | -      | -          | -
 *   pending  | pending, HELD    | live      | LATE       | live | absent | absent     | absent
 *   live     | live, either     | live      | LATE       | live | absent | stale *    | stale *
 *   stale    | stale, either    | live      | LATE_STALE | live | absent | stale      | absent **
 *   negative | negative, either | live      | LATE       | live | absent | absent     | absent
 *
 * "either" means GRANTED or HELD. *: only if the item has a grace. Otherwise the next state is the one that
 * follows stale when time passes. **: pending while there is a lease.
 *
 * live: there is a value, and it has not expired. A client can get a lease to refresh it early, while all
 * others go on reading it.
 *
 * stale: the value has expired or was invalidated, but is kept for its grace (store_herd). Or it was marked
 * as stale by memcached's `md` with the flag I. Only clients that ask for stale values get it. Leases do not
 * make the grace longer.
 *
 * pending: there is no value. The item exists exactly as long as its lease.
 *
 * negative: the origin has no value for this key. A key with a filter also counts as negative, because it has
 * no value to fill. It never gets a lease.
 *
 * A token becomes invalid ("dead") when the key is written, deleted, invalidated, evicted or filled, or when
 * the lease expires or is taken over (herd.h). A fill with a dead token changes nothing. (The state machine
 * and its terms are from Nishtala et al., NSDI 2013, section 3.2.1. Leases that expire are from Gray and
 * Cheriton, SOSP 1989.)
 *
 * All functions that get an edit need an open one, so they run under the lock of the shard. */
#ifndef CORRAL_LEASE_H
#define CORRAL_LEASE_H

#include "server/store/store.h"

enum lease_state { LEASE_ABSENT, LEASE_PENDING, LEASE_LIVE, LEASE_STALE, LEASE_NEGATIVE };

enum lease_state lease_state(const struct store_edit *edit);
/* Returns true if the key has a lease that has not expired. */
bool lease_is_out(const struct store_edit *edit);
/* Returns true if this is the token of that lease. */
bool lease_is_valid(const struct store_edit *edit, uint64_t token);
/* Returns when the lease expires, on the steady clock. Only call this if there is a lease. */
instant lease_end(const struct store_edit *edit);
/* Returns how long ago the lease was granted, in ms. The result is at least 1, even if the clock of the
 * worker that granted it is ahead of this one's. */
uint32_t lease_took(const struct store_edit *edit);

/* Returns a token that no client has had before. Tokens are below 2^62, because integers in RESP are signed.
 * They are never 0 or 1, because these mean "a hit" and "another client loads the value" to mcrouter. Bits 48
 * to 61 are reserved for the epoch of the slot, and bit 62 for LEASE_MARK. Any thread may call this. */
uint64_t lease_new_token(void);
/* This bit is set in a token that is shown as a cas number, because it could be taken for a real one
 * otherwise. */
#define LEASE_MARK ((uint64_t)1 << 62)

enum lease_answer {
    LEASE_GRANTED,
    LEASE_HELD, /* another client has the lease */
    /* No lease, because memory is full or the key contains a filter; nothing has changed. */
    LEASE_NO_ROOM,
};
/* Takes the lease for length_ms (1 to STORE_LEASE_MAX_MS). The key may be in any state. If it has a value,
 * this does not change how long the value is shown. But the item is kept until the lease ends. Otherwise the
 * next client would load the value again. The store reports no change, because readers see no difference. */
enum lease_answer lease_take(struct store_edit *edit, uint32_t length_ms, uint64_t *token);

/* ---- for memcached clients ---- */

/* A memcached client that misses a key can create an item without a value (flag N of the meta commands). The
 * client chooses how long the item exists, and sees it as an empty value. So it is different from the pending
 * item of lease_take(), which only exists as long as its lease, and which no client sees. */
enum { LEASE_VIVIFIED = ITEM_PENDING | ITEM_NEGATIVE };
static inline bool lease_is_vivified(uint8_t state)
{
    return (state & LEASE_VIVIFIED) == LEASE_VIVIFIED;
}
/* Stores such an item and takes its lease. This replaces whatever is there, because it contains no value to
 * keep. The caller sets the expiry and the cas number. If the result is LEASE_HELD, nothing has changed. */
enum lease_answer lease_vivify(struct store_edit *edit, uint32_t length_ms, struct store_value value,
                               uint64_t *token);
/* Like lease_take(), for an item that exists. But the lease does not end later than the item. */
enum lease_answer lease_win(struct store_edit *edit, uint32_t length_ms, uint64_t *token);
/* Marks an item as stale, and sets its expiry (flag I of memcached's `md`). Its lease becomes invalid. */
enum store_status lease_mark_stale(struct store_edit *edit, instant expires);
/* For a new value that keeps the state of the old item, for example after `incr`. The lease keeps its time,
 * but its token becomes invalid. */
struct store_herd lease_orphaned(const struct store_edit *edit);

enum lease_fill {
    FILL_STORED,
    FILL_LATE,       /* the token is dead */
    FILL_LATE_STALE, /* the token is dead, and there is a stale value */
    /* The token is valid and stays valid, but the store has refused the value; see *why. */
    FILL_REFUSED,
};
/* Stores the value if `token` is valid. If the result is FILL_STORED, value->herd.fill_ms and *took_ms are
 * the time since the lease was granted. */
enum lease_fill lease_fill(struct store_edit *edit, uint64_t token, struct store_value value,
                           enum store_status *why, uint32_t *took_ms);

/* Returns how long an item must be kept only because of its lease, after its expiry and its grace. `left` is
 * the time that the lease has left. */
uint32_t lease_only_ms(instant now, span left, instant expires, uint32_t grace_ms);

/* Lets this edit treat the lease as expired, so that it can take a new one. Until it does, the item does not
 * change. */
static inline void lease_ignore(struct store_edit *edit)
{
    edit->herd.length_ms = 0;
}

/* Gives the lease back without filling the key. Returns false if the token was already dead. */
bool lease_give_back(struct store_edit *edit, uint64_t token);

/* Invalidates an item: its lease becomes invalid, and plain reads do not find it any more. The value is kept
 * as stale for grace_ms, or deleted if that is 0. Returns false if there was nothing to invalidate. */
bool lease_invalidate(struct store_edit *edit, uint32_t grace_ms);

#endif
