/* borrowed_guesses.h - lets a pipeline go directly to the joint node for keys that it has borrowed from a
 * third node.
 *
 * For example, a BRPOP of several queues keeps them at the joint node. Their home passes each request on, and
 * the next one has to wait for its reply. So if a home leaves out a request with PEER_BORROWED, this worker
 * sends the rounds for this key to the joint node for a while. That is only a guess: if the key has gone
 * home, the joint node passes the requests on. */
#ifndef CORRAL_BORROWED_GUESSES_H
#define CORRAL_BORROWED_GUESSES_H

#include <stddef.h>

#include "server/base/clock.h"

enum { BORROWED_GUESS_SETS = 64, BORROWED_GUESS_WAYS = 4, BORROWED_GUESS_MS = 250 };

/* A set-associative cache. Begin with zeros. */
struct borrowed_guesses {
    instant until; /* of the latest entry */
    struct borrowed_guess {
        uint64_t hash;
        instant until;
    } of[BORROWED_GUESS_SETS][BORROWED_GUESS_WAYS];
};

/* Returns the entry of the key, or else the oldest one of its set. */
static inline struct borrowed_guess *borrowed_guess_for(struct borrowed_guesses *b, uint64_t hash)
{
    struct borrowed_guess *set = b->of[hash % BORROWED_GUESS_SETS], *found = set;

    for (unsigned i = 1; i < BORROWED_GUESS_WAYS && found->hash != hash; i++) {
        if (set[i].hash == hash || is_before(set[i].until, found->until))
            found = &set[i];
    }
    return found;
}

static inline void borrowed_guesses_note(struct borrowed_guesses *b, uint64_t hash, instant now)
{
    b->until = after(now, (span){BORROWED_GUESS_MS});
    *borrowed_guess_for(b, hash) = (struct borrowed_guess){hash, b->until};
}

static inline bool borrowed_guesses_have(struct borrowed_guesses *b, uint64_t hash, instant now)
{
    const struct borrowed_guess *guess = is_before(now, b->until) ? borrowed_guess_for(b, hash) : NULL;

    return guess != NULL && guess->hash == hash && is_before(now, guess->until);
}

#endif
