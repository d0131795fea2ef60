/* remote_misses.h - remembers which keys other nodes reported as missing to clients of this node (see
 * herd/misses.h).
 *
 * When a plain read misses a key with a rule, the client's session remembers the key, and how often the key
 * had moved to another node by then. If the client later stores the key, and the key has moved since, the
 * request gets the flag PEER_MISSED. The new holder may not know about the miss, so it must treat the value
 * as a late fill.
 *
 * If a request stores several keys at one node and one of them is late, all of them count as late. */
#ifndef CORRAL_REMOTE_MISSES_H
#define CORRAL_REMOTE_MISSES_H

#include "server/core/command.h"
#include "server/herd/misses.h"

struct ask;

/* ---- requests with one key ---- */

struct remote_miss {
    struct session *owner; /* remembers the miss */
    struct miss miss;
    bool limited;        /* the rule has `fetches` */
    struct tally *tally; /* of the rule; only set for a read */
};
/* Call it before a request is forwarded, if protect_on(). Returns false if there is nothing to remember. The
 * other functions must then not be called for this request. */
bool remote_miss_begin(struct worker *w, struct session *s, const struct asked *asked,
                       const struct command *command, struct slice key, struct remote_miss *missed);
/* Call it when the request is sent. Returns the flag to send with it: PEER_MISSED or 0. */
uint8_t remote_miss_flag(struct worker *w, struct remote_miss *missed, bool reads, struct slice key);
/* Returns true if the read may wait for a store of its own client, which loads this key or has all places. */
bool remote_miss_may_block_itself(const struct remote_miss *missed);
/* Call it when the request has ended. `answer` is the reply of the other node; its data
 * is NULL if the node has not executed the request. */
void remote_miss_end(struct worker *w, const struct session *s, const struct remote_miss *missed, bool reads,
                     struct slice answer);

/* ---- requests with several keys. The words first, first + step ... are the keys ---- */

/* The same as remote_miss_may_block_itself(). */
bool remote_misses_may_block_itself(struct exec *x, struct slice key);
/* Notes that the reply to this part has no item with this key. */
void remote_misses_add(struct exec *x, struct slice key, const struct ask *part);
/* Returns the flag for a request that stores these keys: PEER_MISSED or 0. */
uint8_t remote_misses_flag(struct exec *x, const struct request *rq, uint32_t first, uint32_t step);
/* The same for the declared keys of a script, or for one request of a transaction, that go to this member. */
uint8_t remote_misses_flag_request(struct exec *x, const struct command *command, const struct request *rq,
                                   uint16_t member);
/* The same for the queued requests of a transaction. */
uint8_t remote_misses_flag_queue(struct exec *x, uint16_t member);
/* Forgets these keys after they were stored. */
void remote_misses_forget(struct exec *x, const struct request *rq, uint32_t first, uint32_t step);
/* The same for a script, or one request of a transaction, that other nodes have executed. */
void remote_misses_forget_queued(struct exec *x, const struct command *command, const struct request *rq);

#endif
