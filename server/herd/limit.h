/* limit.h - limits how many fetches run at the same time for a rule (`fetches` of herd-protect).
 *
 * A client that was sent to load a key has a place, until it stores the key, gives up its lease, or takes too
 * long. Corral does not notice when a client found nothing to store. So if the rule does not set the length
 * of a lease, a place ends after several times the usual duration of a fetch. If there is no free place, the
 * key is added to a waiting list. When a place becomes free, the key for which most requests wait is next. To
 * keep this fast, only LIMIT_LOOKS keys of a long list are compared.
 *
 * `fetches auto` finds the limit by itself, in the same way as TCP. It allows one more fetch while fetches
 * are as fast as usual, and a quarter fewer when they take twice as long. */
#ifndef CORRAL_LIMIT_H
#define CORRAL_LIMIT_H

#include <stdint.h>

#include "server/base/clock.h"

enum { LIMIT_MAX = 4096, LIMIT_LOOKS = 32 };
#define LIMIT_AUTO UINT32_MAX

struct limit;

/* Returns NULL if memory is short. */
struct limit *limit_new(void);
void limit_free(struct limit **limit);

/* Sets the limit for the whole cluster, or LIMIT_AUTO. This node gets the same part of it as of the keys, but
 * at least one. */
void limit_set(struct limit *limit, uint32_t max);
/* Sets this node's part. `before` is the number of slots of all nodes that come before this one in the view,
 * and `with` also includes the slots of this node. So the parts of all nodes are whole numbers whose sum is
 * `max`. */
void limit_share(struct limit *limit, unsigned before, unsigned with);

struct limited_fetch {
    uint64_t key, owner; /* `owner` is the client that was sent to load the key */
    bool several;        /* the client was sent for several keys at the same time, which count as one fetch */
};
/* Takes a place. Returns false if there is none. If the owner already has a place for this key, it keeps it.
 * `learned` is true if the length of the lease is only an estimate. */
bool limit_take(struct limit *limit, const struct limited_fetch *fetch, instant steady, span lease,
                bool learned);
/* Returns true if no other client has a place. */
bool limit_belongs_to(struct limit *limit, uint64_t owner);
/* Ends a fetch. `took_ms` is its duration, or 0 if it is unknown. `others` is true if the place may belong to
 * another client that was sent for the same key. Returns true if a place became free. */
bool limit_leave(struct limit *limit, const struct limited_fetch *fetch, bool others, uint32_t took_ms);
/* Ends all fetches of a client that has disconnected. Returns the number of its places. */
unsigned limit_leave_all(struct limit *limit, uint64_t owner);

/* Adds a key to the waiting list, because a request has begun to wait for it. Returns when the request has to
 * try again by itself, or 0 if it will be woken. */
instant limit_enqueue(struct limit *limit, uint64_t key, uint8_t db, instant steady);
/* Removes the next key from the waiting list and returns it. `waiting` must return the number of requests
 * that wait for a key. Returns false if the list is empty or if there is no free place. */
typedef uint32_t limit_count(void *arg, uint64_t key, uint8_t db);
bool limit_next(struct limit *limit, instant steady, limit_count *waiting, void *arg, uint64_t *key,
                uint8_t *db);

struct limit_stats {
    uint32_t places, taken;
};
struct limit_stats limit_stats(struct limit *limit, instant steady);

#endif
