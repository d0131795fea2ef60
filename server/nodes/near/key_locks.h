/* key_locks.h - the table of the keys that are locked at this node, and of the requests that wait for them.
 *
 * remote/locks/locking.h says what the locks are for. An entry has one of three kinds:
 *
 *   LOCK_OF_SPAN     the keys that a span reads or writes. Many spans may read a key, or one may write it
 *   LOCK_OF_SCRIPT   a request that may use any key, so it excludes all spans
 *   LOCK_OF_WAITER   an ordinary request that waits for a span. It only keeps later spans from overtaking it
 *
 * Rules:
 * (1) Spans and scripts get their locks in the order in which they began to wait, so none starves. But while
 * a span is stuck, for example because its write waits for a frozen standby, scripts hold up no other spans.
 * (2) An ordinary request takes no time, so it only waits for locks that were granted, and needs no entry
 *     otherwise.
 * (3) An entry expires, unless it belongs to a running script. Only key_locks_sweep() notices this.
 *
 * Any thread may call these functions. Times are those of the steady clock. */
#ifndef CORRAL_KEY_LOCKS_H
#define CORRAL_KEY_LOCKS_H

#include <stdatomic.h>
#include <stddef.h>

#include "server/base/clock.h"

enum { KEY_LOCKS_BUCKETS = 1 << 15, KEY_LOCKS_LOOK_MS = 25 /* how often a waiter has to look again */ };

struct key_locks;

/* The beginning of struct key_locks, which every request reads. */
struct key_locks_filter {
    _Atomic uint32_t granted; /* how many spans have locks */
    alignas(64) struct key_hold *_Atomic buckets[KEY_LOCKS_BUCKETS];
};

struct lock_id {
    uint64_t node, token; /* node_id_mark() of the coordinator, or a small number for the other kinds */
};

struct locked_key {
    uint64_t hash;
    bool writes;
};

#define LOCK_POLLS UINT64_MAX /* a waiter that cannot be woken */

struct lock_request {
    struct lock_id id;
    enum lock_kind { LOCK_OF_SPAN, LOCK_OF_SCRIPT, LOCK_OF_WAITER } kind;
    const struct locked_key *keys;
    size_t keys_len;
    const uint64_t *nodes; /* all nodes of a span */
    size_t nodes_len;
    const void *link; /* over which a span has come, or NULL */
    uint64_t waiter;  /* is woken when its turn may have come. 0: the request does not wait */
    span lease;
};

enum lock_result {
    LOCK_GRANTED,
    LOCK_BUSY,   /* if the request has a waiter, it keeps its place */
    LOCK_REFUSED /* the table is closed, or memory is short */
};

/* `wake` is called under the table's mutex. Returns NULL if memory is short. */
struct key_locks *key_locks_new(void (*wake)(void *arg, uint64_t waiter), void *arg);
void key_locks_free(struct key_locks **locks);

/* Two quick checks without the mutex. If they return false, an ordinary request need not wait. */
static inline bool key_locks_some(const struct key_locks *locks)
{
    return ((const struct key_locks_filter *)(const void *)locks)->granted > 0;
}
static inline bool key_locks_may_cover(const struct key_locks *locks, uint64_t hash)
{
    return key_locks_some(locks) &&
           ((const struct key_locks_filter *)(const void *)locks)->buckets[hash % KEY_LOCKS_BUCKETS] != NULL;
}
/* Returns true if an ordinary request has to wait before it uses this key. */
bool key_locks_cover(struct key_locks *locks, struct locked_key key);

/* Returns a token of 56 bits that this node has not used before. */
uint64_t key_locks_token(struct key_locks *locks);
/* Call it again with the same id until the result is not LOCK_BUSY. A waiter's entry may become a script's.
 */
enum lock_result key_locks_take(struct key_locks *locks, const struct lock_request *request, instant now);
/* Returns true if there is an entry with this id. */
bool key_locks_have(struct key_locks *locks, struct lock_id id);
void key_locks_release(struct key_locks *locks, struct lock_id id);

/* Returns true if a span has locked the key, and does not have this node among its own. 0 is in no span. */
bool key_locks_pin(struct key_locks *locks, uint64_t hash, uint64_t node);
/* Lets the entries that have come over this link expire by `until`. */
void key_locks_lose_link(struct key_locks *locks, const void *link, instant until);
/* Removes the entries that have expired, and the locks that have lasted for a while if `has_failed` selects
 * one of their nodes. It may be NULL. Returns how many granted locks were removed. */
unsigned key_locks_sweep(struct key_locks *locks, instant now, bool (*has_failed)(void *arg, uint64_t node),
                         void *arg);
/* Grants no span its locks from `from` until `until`. This replaces earlier times. */
void key_locks_close(struct key_locks *locks, instant from, instant until);

#endif
