/* borrowed_queues.h - lets a pipeline push directly to a queue that the joint node has borrowed from a third
 * node.
 *
 * A BRPOP of several queues keeps them at the joint node. Their home passes each push on, and the next one
 * has to wait for its reply. So if a home leaves out a push with PEER_BORROWED, this worker sends the rounds
 * for this key to the joint node for a while. That is only a guess: if the key has gone home, the joint node
 * passes the requests on. */
#ifndef CORRAL_BORROWED_QUEUES_H
#define CORRAL_BORROWED_QUEUES_H

#include "server/base/clock.h"

enum { BORROWED_QUEUES = 32, BORROWED_QUEUE_MS = 250 };

/* Begin with zeros. */
struct borrowed_queues {
    instant until; /* of the latest entry */
    struct {
        uint64_t hash;
        instant until;
    } of[BORROWED_QUEUES];
};

static inline void borrowed_queues_note(struct borrowed_queues *b, uint64_t hash, instant now)
{
    b->of[hash % BORROWED_QUEUES].hash = hash;
    b->of[hash % BORROWED_QUEUES].until = b->until = after(now, (span){BORROWED_QUEUE_MS});
}

static inline bool borrowed_queues_have(const struct borrowed_queues *b, uint64_t hash, instant now)
{
    return is_before(now, b->until) && b->of[hash % BORROWED_QUEUES].hash == hash &&
           is_before(now, b->of[hash % BORROWED_QUEUES].until);
}

#endif
