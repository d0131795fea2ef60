/* key_locks.h - the table of the keys that are locked at this node, and of the requests that wait for them.
 *
 * remote/locks/locking.h says what the locks are for. An entry has one of three kinds:
 *
 *   LOCK_OF_SPAN     the keys that a span reads or writes. Many spans may read a key, or one may write it
 *   LOCK_OF_SCRIPT   a request that may use any key, so it excludes all spans
 *   LOCK_OF_WAITER   an ordinary request that waits for a span. It only keeps later spans from overtaking it
 *
 * Rules:
 * 1. Spans and scripts get their locks in the order in which they began to wait, so none starves. But while
 *    a span is stuck, for example because its write waits for a frozen standby, scripts hold up no others.
 * 2. An ordinary request takes no time, so it only waits for locks that were granted, and needs no entry
 *    otherwise.
 * 3. An entry that waits expires. What becomes of a span's locks is up to the caller of key_locks_sweep().
 * 4. Nothing queues up behind a *blocked* span, which waits for a failed node. Otherwise, it would hold up
 *    the other keys of those requests, too.
 * 5. Once a span is both *sealed* and *committed* (remote/locks/recovery.h), only its recovery or
 *    KEY_LOCKS_SEALED_MS ends it. The table remembers about the last KEY_LOCKS_COMMITS such spans.
 *
 * Any thread may call these functions. Times are those of the steady clock. */
#ifndef CORRAL_KEY_LOCKS_H
#define CORRAL_KEY_LOCKS_H

#include <stdatomic.h>
#include <stddef.h>

#include "protocol/bytes.h"
#include "server/base/clock.h"

enum {
    KEY_LOCKS_BUCKETS = 1 << 15,
    KEY_LOCKS_LOOK_MS = 25,      /* how often a waiter has to look again */
    KEY_LOCKS_ASK_MS = 250,      /* from this age on, a span needs news */
    KEY_LOCKS_SEALED_MS = 10000, /* for how long a sealed span keeps its locks at most */
    KEY_LOCKS_COMMITS = 1 << 14,
};

struct key_locks;

/* The beginning of struct key_locks, which every request reads. */
struct key_locks_filter {
    _Atomic uint32_t granted; /* how many spans have locks */
    _Atomic uint32_t blocked; /* how many of these are blocked */
    alignas(64) struct key_hold *_Atomic buckets[KEY_LOCKS_BUCKETS];
};

struct lock_id {
    enum : uint64_t { ID_OF_SESSION, ID_OF_KEY, ID_OF_SPAN } of;
    uint64_t token;
};

static inline struct lock_id span_id(uint64_t token)
{
    return (struct lock_id){ID_OF_SPAN, token};
}

struct locked_key {
    uint64_t hash;
    bool writes;
    uint64_t own_span; /* the token of a span whose lock does not count, or 0 */
};

/* The writes of a span at this node; remote/locks/intents.h. Release it with free(). */
struct intents {
    uint32_t generations; /* the sum of those of its keys, as in struct routes, when the locks were granted */
    uint8_t dialect, db;  /* as in the frames of the requests */
    size_t keys_len, digests_len, digests_max;
    uint8_t bytes[]; /* the keys of the LOCK, and then the digests of the executed intents */
};

#define LOCK_POLLS UINT64_MAX /* a waiter that cannot be woken */

struct lock_request {
    struct lock_id id;
    enum lock_kind { LOCK_OF_SPAN, LOCK_OF_SCRIPT, LOCK_OF_WAITER } kind;
    const struct locked_key *keys;
    size_t keys_len;
    const uint64_t *nodes; /* all nodes of a span */
    size_t nodes_len;
    uint64_t coordinator; /* node_id_mark() of the span's coordinator, or 0 for this node */
    uint64_t version;     /* of the routes by which its keys are here */
    bool can_restart;
    const void *link;         /* over which a span has come, or NULL */
    uint64_t waiter;          /* is woken when its turn may have come. 0: the request does not wait */
    span max_wait;            /* for how long it keeps its place if it does not ask again */
    span lease;               /* for how long a span has its locks, unless key_locks_renew() changes this */
    uint64_t growth;          /* the bytes that a span is going to add */
    struct intents **intents; /* may be NULL. If the locks are granted, the table takes them */
};

enum lock_result {
    LOCK_GRANTED,
    LOCK_HELD,    /* the span had its locks, and has now got its intents */
    LOCK_BUSY,    /* if the request has a waiter, it keeps its place */
    LOCK_BLOCKED, /* see rule 4 */
    LOCK_REFUSED  /* the table is closed, or memory is short */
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

static inline bool key_locks_some_blocked(const struct key_locks *locks)
{
    return ((const struct key_locks_filter *)(const void *)locks)->blocked > 0;
}
/* Like key_locks_cover(), but only for blocked spans. */
bool key_locks_block(struct key_locks *locks, struct locked_key key);

/* Returns a token for a span (PEER_LOCK_TOKEN). Each process counts from a random number, so no other span
 * has it. */
uint64_t key_locks_token(struct key_locks *locks);
bool key_locks_is_own_token(struct key_locks *locks, uint64_t token);
/* Call it again with the same id until the result is not LOCK_BUSY. A waiter's entry may become a script's.
 */
enum lock_result key_locks_take(struct key_locks *locks, const struct lock_request *request, instant now);
/* Returns the growth of all spans that have their locks. */
uint64_t key_locks_growth(struct key_locks *locks);
/* Returns true if there is an entry with this id. */
bool key_locks_have(struct key_locks *locks, struct lock_id id);
void key_locks_release(struct key_locks *locks, struct lock_id id);

/* Ends the locks of a span's keys and drops its intents, but keeps its entry. */
void key_locks_free_keys(struct key_locks *locks, uint64_t token);

struct span_state {
    bool exists, is_granted, is_blocked;
    bool had_share;
    bool is_sealed, is_committed; /* both also for a span that is only remembered */
    uint64_t version, place;
};
enum key_locks_look {
    LOOK_BRINGS_SHARE = 1, /* sets had_share for the later calls */
    /* If the span has its locks and is not sealed, it is committed now, and one of its frames is *running*.
     * Its recovery does not begin before key_locks_leave(). */
    LOOK_RUNS = 2,
    LOOK_VOTES = 4 /* seals the span of another node, unless it is committed */
};
struct span_state key_locks_look(struct key_locks *locks, uint64_t token, unsigned how);
/* Notes the digests of the executed intents. With `checks`, each one must belong to the span. */
void key_locks_leave(struct key_locks *locks, uint64_t token, struct slice digests, bool checks);
/* Seals a span as committed, even if it has no entry. */
void key_locks_commit(struct key_locks *locks, uint64_t token);
void key_locks_end_recovery(struct key_locks *locks, uint64_t token);
/* Sets when the lease of a span's locks ends, and whether another node has found it blocked. */
void key_locks_renew(struct key_locks *locks, uint64_t token, instant until, bool is_blocked);

/* Returns true if a span has locked the key, and does not have this node among its own. 0 is in no span. */
bool key_locks_pin(struct key_locks *locks, uint64_t hash, uint64_t node);
/* Lets the waiting entries that have come over this link expire by `until`. */
void key_locks_lose_link(struct key_locks *locks, const void *link, instant until);

/* A span that has had its locks for longer than most do. */
struct old_span {
    uint64_t token, place, coordinator;
    const uint64_t *nodes;
    size_t nodes_len;
    bool can_restart, was_blocked, is_sealed;
    bool has_lost_link; /* over which it has come */
    bool is_overdue;    /* its lease is over */
    bool needs_news;    /* it is time to ask the coordinator */
};
/* Like key_locks_release(), unless the span has returned its locks and taken new ones meanwhile. */
void key_locks_release_old(struct key_locks *locks, uint64_t token, uint64_t place);
enum span_verdict { SPAN_WORKS, SPAN_WAITS_FOR_FAILED_NODE, SPAN_HAS_ENDED };
/* Both functions are called under the table's mutex. */
struct span_judge {
    enum span_verdict (*judge)(void *arg, const struct old_span *s);
    /* Returns true if it takes the intents of this sealed span. */
    bool (*recover)(void *arg, const struct old_span *s, struct intents *intents);
    void *arg;
};
/* Removes the entries that have expired, and ends or seals spans. Returns how many the judge has ended. */
unsigned key_locks_sweep(struct key_locks *locks, instant now, const struct span_judge *judge);
/* Does to a span what the verdict SPAN_HAS_ENDED does. */
void key_locks_seal(struct key_locks *locks, uint64_t token, uint64_t place);
/* Grants no span its locks from `from` until `until`. This replaces earlier times. */
void key_locks_close(struct key_locks *locks, instant from, instant until);

#endif
