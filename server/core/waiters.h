/* waiters.h - queues of requests that wait for the same key, in the order in which they came.
 *
 * Rules:
 * (1) A session waits for one key at a time. Its place in the queue is a field of the session, so waiting
 * needs no allocation.
 * (2) When the request is tried again, it keeps its place. It leaves the queue when it is answered, or when
 * the connection closes.
 * (3) When a lease ends, only the first request of the queue continues. So if the first request leaves the
 * queue, the caller must wake the next one.
 * (4) If a request leaves a queue and comes back, its ticket gives it the old place.
 *
 * A waiter belongs to its worker. Other workers may only use the fields that are protected by the lock of the
 * key's stripe. Order of locks: shards, stripes, inboxes. Keys are compared by their hash (64 bits, seeded)
 * and database. If two keys have the same hash, requests may be woken for nothing. */
#ifndef CORRAL_WAITERS_H
#define CORRAL_WAITERS_H

#include <stddef.h>
#include <stdint.h>

struct waiters;
struct tally;

struct waiter {
    uint64_t who; /* the session, as a post_address */
    /* Its order in the queue, given when the request first joins one; 0: none yet. Only for its worker, like
     * the following fields. */
    uint64_t ticket;
    /* The request has joined a queue and not left it, although another worker may have removed it from the
     * queue. */
    bool joined;
    bool granted;           /* the request got the lease, so it loads the value itself */
    bool gave_up;           /* the request was answered without the value */
    bool turned_away;       /* the request must be answered with an error; herd/protect.h */
    bool has_paused;        /* see herd/loads/django_pages.h */
    struct tally *tally;    /* the statistics in which this request counts as waiting; NULL: none */
    _Atomic uint32_t *pool; /* how many requests of the same pool wait; NULL: not counted. herd/max_wait.h */
    /* Any worker may use these two; see waiters_choose_last(). */
    _Atomic int64_t candidate_since_ms; /* when the request began to wait; 0: it cannot be chosen */
    _Atomic bool is_chosen;
    /* The following fields are protected by the lock of the stripe. */
    bool queued;
    uint8_t db;
    uint64_t hash;
    struct waiter *next, *prev;
    /* These fields are only used by the first waiter of a queue: */
    struct waiter *last, *next_queue;
    uint32_t len;
};

/* Returns NULL if memory is short. */
struct waiters *waiters_new(void);
void waiters_free(struct waiters **waiters);

/* Returns true if the waiter has joined the queue of this key. Only its worker may call this. */
static inline bool waiters_is_at(const struct waiter *w, uint64_t hash, uint8_t db)
{
    return w->joined && w->hash == hash && w->db == db;
}

enum waiters_answer { WAITERS_FIRST, WAITERS_BEHIND, WAITERS_FULL };
/* Adds the waiter to the queue of a key, or leaves it there if it has joined already. It must not be in
 * another queue. Returns WAITERS_FULL if `max` requests wait in total, or `max_per_key` for this key. */
enum waiters_answer waiters_join(struct waiters *waiters, struct waiter *waiter, uint64_t hash, uint8_t db,
                                 uint64_t max, uint32_t max_per_key);
/* Removes the waiter from its queue, if it is in one. If it was the first, returns the new first one, which
 * the caller has to wake. Otherwise returns 0. */
uint64_t waiters_leave(struct waiters *waiters, struct waiter *waiter);

/* Returns the first waiter of a key, which stays in the queue, or 0 if there is none. */
uint64_t waiters_first(struct waiters *waiters, uint64_t hash, uint8_t db);
/* Chooses the last candidate of a key, unless it has been waiting since `after_ms` or longer. Returns true if
 * it did. */
bool waiters_choose_last(struct waiters *waiters, uint64_t hash, uint8_t db, int64_t after_ms);
/* Returns how many requests wait for the key. */
uint32_t waiters_count(struct waiters *waiters, uint64_t hash, uint8_t db);
/* Removes at most `max` waiters from the front of a key's queue, and writes them to `who` in this order.
 * Returns their number. */
size_t waiters_take(struct waiters *waiters, uint64_t hash, uint8_t db, uint64_t *who, size_t max);
/* Calls `visit` for the first waiter of each queue in a database, or in all databases if db is -1. The stripe
 * is locked meanwhile. */
void waiters_each_first(struct waiters *waiters, int db, void (*visit)(void *arg, uint64_t who), void *arg);

/* Returns the number of waiters in all queues. */
uint64_t waiters_len(const struct waiters *waiters);
/* For tests: aborts if the queues are inconsistent. */
void waiters_check(struct waiters *waiters);

#endif
