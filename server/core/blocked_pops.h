/* blocked_pops.h - requests that wait for elements of lists, sorted sets or streams, like BLPOP.
 *
 * Rules:
 * (1) If a client writes to a key for which requests wait, its worker executes these requests before anything
 * else. So no other client can take the new elements first. The requests are executed in the order in which
 * they began to wait.
 * (2) Meanwhile, no other worker executes anything (gate.h).
 * (3) All requests together wait for at most `blocked-keys-limit` keys.
 *
 * This module only stores which request waits for which keys. command/collection/blocking.c does the rest.
 * struct blocked_pop belongs to the session that waits. It contains a copy of the request, because another
 * worker may execute it, and keeps the reply until the session wakes up.
 *
 * Order of locks: shards, the lock of this module, inboxes. */
#ifndef CORRAL_BLOCKED_POPS_H
#define CORRAL_BLOCKED_POPS_H

#include "server/core/command.h"

struct blocked_queue;

struct blocked_pop {
    const struct command *command;
    struct request request;
    int resp, db;     /* of the session that waits */
    uint8_t store_db; /* the store's number of `db` when the wait began */
    bool answered;    /* true if `answer` contains the reply */
    struct out answer;
    unsigned errors;  /* number of errors in `answer` */
    uint64_t term;    /* in which the request was executed; see serving.h */
    uint64_t receipt; /* the reply waits for it; see receipts.h */
    /* Set if the request could not be executed, because it first has to get one of its keys from another
     * node. The element is then for the next request. */
    bool lacks_key;
    /* only for blocked_pops.c: */
    uint64_t who; /* the session that waits, as a post_address */
    /* The flag of that session. It is only valid while the request is in a queue. */
    const _Atomic bool *killed;
    /* The hash of the key to which the request moves the element that it takes; 0: none. */
    uint64_t fills;
    bool being_served, left;
    size_t bytes;
    uint32_t places_len;
    struct blocked_place {
        struct blocked_pop *pop;
        struct blocked_queue *queue; /* NULL: no longer in a queue */
        struct blocked_place *next, *prev;
    } places[]; /* followed by the words of the request and their bytes */
};

/* Call blocked_pops_init() before the workers start, and blocked_pops_free() after they have ended. Returns
 * false if memory is short. */
bool blocked_pops_init(struct server *server);
void blocked_pops_free(struct server *server);
/* Returns the number of keys for which requests wait. If several requests wait for a key, it is counted
 * several times. */
uint64_t blocked_pops_keys(const struct server *server);

/* ---- for a request that waits; session->pop ---- */

/* Lets the request wait for these keys, behind those that wait already. `fills` is the key to which the
 * request will move the element, or NULL. Returns false if the limit is reached or memory is short. */
bool blocked_pops_join(struct exec *x, const struct command *command, const struct request *rq,
                       struct key_words keys, const struct key *fills);
/* Returns true if a request waits for this key. */
bool blocked_pops_has(struct server *server, const struct key *key);
/* Returns true if a waiting request may move an element into this key, which can happen at any moment.
 * Sometimes also returns true for other keys. */
bool blocked_pops_may_fill(const struct server *server, const struct key *key);
/* Ends the wait, because the request was answered or its client has disconnected. */
void blocked_pops_leave(struct server *server, struct session *session);
/* Returns true if the request has been executed by another worker, or is being executed now. Only the
 * session's own worker may call this. Outside the gate, a `false` may be outdated at once. */
bool blocked_pops_is_served(struct server *server, const struct session *session);
/* Call this before you end a wait outside the gate. If it returns true, no element was taken for the request,
 * and none will be. If blocked_pops_is_served() is true, it returns false and changes nothing. */
bool blocked_pops_withdraw(struct server *server, struct session *session);
size_t blocked_pops_holds(const struct session *session, size_t *blobs);

/* ---- for a worker that writes to a key ---- */

/* Call this after a write to a key. If requests wait for it, `by` will execute them after its current
 * request, because by->turn_bytes is set to 0. May be called under the lock of the key's shard. */
void blocked_pops_written(struct server *server, struct exec *by, const struct key *key);
/* While `spares` is true, blocked_pops_written() ignores the writes of this thread. This is for changes that
 * cannot end a wait, because each request that waits for a stream would be tried after them. */
void blocked_pops_spare(bool spares);
/* Call this after a key has expired or was evicted. Wakes the requests that expect a stream there, because
 * XREADGROUP ends with an error if its consumer group is gone. May be called under the lock of the key's
 * shard. */
void blocked_pops_lost(struct server *server, uint8_t db, struct slice name);
/* Wakes all waiting requests, because databases were swapped or emptied, or groups of keys were dropped. */
void blocked_pops_look_again(struct server *server);

/* ---- for the worker that executes the waiting requests; no other worker may execute anything ---- */

/* Returns the next waiting request that may find something in a changed key, or NULL if there is none. Give
 * it back with blocked_pops_back() before you ask for the next one. */
struct blocked_pop *blocked_pops_next(struct server *server);
/* `served` is true if the request got something. Then its session wakes up and sends the reply. Otherwise
 * the request goes on waiting. Other requests for the same type of value are then skipped, because the key
 * has nothing for them either. Only requests for streams are always tried, because each wants different
 * entries. */
void blocked_pops_back(struct server *server, struct blocked_pop *pop, bool served);

#endif
