/* gate.h - keeps other workers from seeing a part of an atomic request, for example EXEC or a script.
 *
 * A worker is *inside* the gate while it executes a batch. An atomic request is isolated in one of two ways:
 *
 * - It *closes* the gate. No other worker is inside until it opens, so the request may use anything.
 * - It *claims* its keys in a table. Other workers go on with all other keys, also with atomic requests.
 *
 * The locks of the shards could not do this, because readers take no lock.
 *
 * While there are claims, a worker *declares* the keys of each ordinary request: it writes them to a cache
 * line of its own, and then reads their places in the table. A worker that claims keys writes to the table,
 * and then reads the declarations. So one of them notices the other, and readers of a hot key still share no
 * line that they write. A worker that cannot name its keys declares all, which excludes every claim. When no
 * keys have been claimed for a while, the gate stops asking for declarations. Then a batch only writes to its
 * own line and reads one that hardly ever changes. With a single worker, it does not even do that.
 *
 * The gate cannot deadlock:
 * (1) Only the thread that has the *turn*, which is a mutex, waits for others while it holds something.
 * (2) All others only try. After a few microseconds, they give up their claims and declarations, leave the
 *     gate, and wait for the turn. With the turn, they cannot be overtaken.
 * So a request needs the turn from its beginning if it may need more than its keys later, like most scripts.
 * Two requests that have both written could neither undo their writes nor wait for each other. */
#ifndef CORRAL_GATE_H
#define CORRAL_GATE_H

#include <stddef.h>
#include <stdint.h>

struct gate;

/* Keys are given by their hashes. Another key with a similar hash waits without need, but this is rare and
 * harmless. */
enum { GATE_KEYS_MAX = 256 };
struct gate_keys {
    const struct gate *claimed_in; /* not NULL: instead of a list, these are all claimed keys of this gate */
    unsigned len;
    uint64_t hashes[GATE_KEYS_MAX];
};
/* Makes an empty list. An initializer would take much longer. */
static inline void gate_keys_begin(struct gate_keys *keys)
{
    keys->claimed_in = NULL;
    keys->len = 0;
}
/* Returns false if the list is full. */
static inline bool gate_keys_add(struct gate_keys *keys, uint64_t hash)
{
    if (keys->len > 0 && keys->hashes[keys->len - 1] == hash)
        return true;
    if (keys->len == GATE_KEYS_MAX)
        return false;
    keys->hashes[keys->len++] = hash;
    return true;
}
bool gate_keys_have(const struct gate_keys *keys, uint64_t hash);

/* Returns NULL if memory is short. */
struct gate *gate_new(unsigned workers);
void gate_free(struct gate **gate);

/* ---- entering ---- */

/* Enters the gate to use any keys, so it waits for all atomic requests. Returns true if it had to wait; the
 * caller then has to read the time again. */
bool gate_enter(struct gate *gate, unsigned worker);
/* Like gate_enter(), but only waits for claims if `is_concerned` says that the caller uses one of `keys`. */
typedef bool gate_concerned(void *arg, const struct gate_keys *keys);
bool gate_enter_if(struct gate *gate, unsigned worker, gate_concerned *is_concerned, void *arg);

enum gate_way {
    GATE_FREE,    /* the worker is inside, and may use any keys */
    GATE_DECLARE, /* it is inside, but must call gate_declare() before each request of this batch */
    GATE_CLOSED,  /* it is outside; call gate_wait() */
};
/* These two enter the gate for a batch. They are two steps, so that the caller can do something before it
 * waits. The same is true for the functions below whose names end with "now". If such a function returns
 * false, the worker must use no key until it has called the one that waits. */
enum gate_way gate_pass(struct gate *gate, unsigned worker);
enum gate_way gate_wait(struct gate *gate, unsigned worker);
/* Leaves the gate, and ends the worker's declaration or claims. */
void gate_leave(struct gate *gate, unsigned worker);

/* ---- ordinary requests, after GATE_DECLARE ---- */

/* Declares the keys of the next request, or all keys if `keys` is NULL. This ends the previous declaration or
 * claims. While gate_declare() waits, another worker may close the gate. */
bool gate_declare_now(struct gate *gate, unsigned worker, const struct gate_keys *keys);
void gate_declare(struct gate *gate, unsigned worker, const struct gate_keys *keys);
/* These do the same as gate_declare_now() for one key and for none, but are faster. */
bool gate_declare_one_now(struct gate *gate, unsigned worker, uint64_t hash);
void gate_declare_none(struct gate *gate, unsigned worker);
/* Adds a key to the declaration. Returns false if another worker has claimed it. The worker may then still
 * use its other keys. */
bool gate_declare_too(struct gate *gate, unsigned worker, uint64_t hash);

/* ---- atomic requests ---- */

/* Call these functions only from inside, and between two requests, because another worker may close the gate
 * while this one waits for the turn. They end the worker's declaration, and must not be nested. */

/* Closes the gate, and returns when no other worker is inside. */
void gate_close(struct gate *gate, unsigned worker);
/* Takes the turn, and claims these keys. gate_close_rest() may close the gate completely later. */
void gate_close_for(struct gate *gate, unsigned worker, const struct gate_keys *keys);
void gate_close_rest(struct gate *gate, unsigned worker);
/* Does the same as gate_close_for(), or as gate_close() if `keys` is NULL. */
bool gate_close_now(struct gate *gate, unsigned worker, const struct gate_keys *keys);
/* Claims these keys without the turn, so the request must never need others. If this fails, call
 * gate_close_for(). */
bool gate_claim_now(struct gate *gate, unsigned worker, const struct gate_keys *keys);
/* After GATE_DECLARE: prefetches the place of a key that will be claimed soon. Another core often has it. */
void gate_expect_claim(const struct gate *gate, uint64_t hash);
/* Ends the atomic request. The caller is inside, and may use any keys. After GATE_DECLARE, it may only use
 * those of the request, which stay claimed until its next declaration. */
void gate_open(struct gate *gate, unsigned worker);

bool gate_has_turn(const struct gate *gate, unsigned worker);
/* Returns true if this worker has claimed the key. */
bool gate_has_claim(const struct gate *gate, unsigned worker, uint64_t hash);
/* Returns true if any worker has claimed the key. Any thread may call this. */
bool gate_is_claimed(const struct gate *gate, uint64_t hash);
/* Like gate_is_claimed(), but also true while the gate is closed. */
bool gate_isolates(const struct gate *gate, uint64_t hash);
/* For checks, after GATE_DECLARE: returns false if the worker must not use this key. */
bool gate_allows(const struct gate *gate, unsigned worker, uint64_t hash);

/* ---- other threads ---- */

/* For threads that are not workers, and want to change a key. No atomic request runs between gate_visit() and
 * gate_depart(). Keep this time short, because such requests have to wait. */
void gate_visit(struct gate *gate);
/* Like gate_visit(), for a thread that cannot wait for long, because a script may run for seconds. Returns
 * false if the thread may not enter. */
bool gate_visit_soon(struct gate *gate);
void gate_depart(struct gate *gate);

#endif
