/* open_fills.h - remembers the latest fills of each key, because more commands of the same fill may follow.
 *
 * A client may fill a key with several commands: a hash field by field, or a string with SET and INCR. The
 * fence judges only the first one. If that is refused, or if the key is deleted in between, the *rest* would
 * leave a value that nobody wrote. A write counts as the rest of a fill
 *
 * 1. if it comes over the same connection, which has not missed the key again, or
 * 2. if it follows within 50 ms, because pools and shared connections hide their threads.
 *
 * A write that repeats the first field of a fill begins a new one. If the table is full, it forgets the
 * oldest fills, and accepted ones first. These are guesses, and the table does not move with its keys. So
 * fills.c also limits the life of any other write that may be the rest of a stale fill.
 *
 * Any worker may call these functions, also under the lock of a shard. */
#ifndef CORRAL_OPEN_FILLS_H
#define CORRAL_OPEN_FILLS_H

#include <pthread.h>

#include "protocol/bytes.h"
#include "server/base/recent_keys.h"

enum { OPEN_FILLS_SETS = 1024, OPEN_FILLS_WAYS = 16 };

/* The fields that a request names: words[0], words[step] and so on. If `step` is 2, their values follow. */
struct field_list {
    const struct slice *words;
    uint32_t count, step;
};

struct open_fill {
    uint64_t key, client;
    uint64_t field;      /* the hash of its first field; 0: it is a string, or the field is in doubt */
    uint64_t deleted_in; /* the transaction that has deleted the key, and so does not continue this fill */
    instant began, last, until;
    enum { OPEN_ACCEPTED, OPEN_OVERTAKEN, OPEN_REFUSED } state;
    uint16_t pause_ms; /* after so long without a write, waiting readers take it for complete */
    uint8_t address;
    bool has_moved_on; /* its connection has missed or deleted the key since, or has begun another fill */
};

struct open_fills {
    _Atomic int64_t until_ms[OPEN_FILLS_SETS]; /* afterwards, the set is empty */
    struct {
        pthread_mutex_t lock; /* zero bytes are an unlocked mutex */
        struct open_fill fills[OPEN_FILLS_WAYS];
    } sets[OPEN_FILLS_SETS];
    struct recent_keys missed_fields; /* see hash_fills.c */
};

/* Returns NULL if memory is short. */
struct open_fills *open_fills_new(void);
void open_fills_free(struct open_fills **table);

/* Returns false if the key has no open fill. This takes no lock. */
static inline bool open_fills_may_have(const struct open_fills *table, uint64_t key, instant now)
{
    return __builtin_expect(
        now.ms < atomic_load_explicit(&table->until_ms[key % OPEN_FILLS_SETS], memory_order_relaxed), 0);
}

struct fill_write {
    uint64_t key, client;
    uint64_t transaction; /* 0: the request is not atomic */
    uint8_t address;
    instant now;
    span longest;             /* lease-max-ms */
    struct field_list fields; /* none for a string or a counter */
    bool has_rule;
    bool has_missed; /* the connection has an unanswered miss of the key */
    bool key_exists;
    bool only_adds; /* it overwrites no field */
};

enum fill_part {
    PART_FIRST, /* it belongs to no open fill */
    PART_REST,
    PART_STALE_REST
};
/* Finds the fill that a write continues, and prolongs it. */
enum fill_part open_fills_continue(struct open_fills *table, const struct fill_write *write);
void open_fills_begin(struct open_fills *table, const struct fill_write *write, bool is_refused);

/* Call this when a client has missed or deleted the key, because it may start over. */
void open_fills_move_on(struct open_fills *table, uint64_t key, uint64_t client);
/* Call this when a key with a rule was deleted. The rest of its fills is stale. Returns true if an accepted
 * fill may have been under way. */
bool open_fills_overtake(struct open_fills *table, uint64_t key, uint64_t transaction, instant now);

/* Returns when the fill that has created the key is probably complete. If the reader `is_hurried`, the
 * shortest pause between two writes is enough. */
instant open_fills_end(struct open_fills *table, uint64_t key, bool is_hurried);

#endif
