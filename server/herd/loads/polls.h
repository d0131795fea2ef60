/* polls.h - herd protection for clients whose requests all share one connection.
 *
 * A read that waits would hold up such a connection. So after CLIENT POLLING ON, a plain read of a string
 * with a rule neither waits nor counts as a load. If it misses, the client asks with GETLEASE POLL until it
 * may load the key or read it again. The answers come from the same table as for reads that wait
 * (fetching.h), so both kinds of clients wait for each other.
 *
 * Rules:
 * 1. The fence counts each miss that a poll grants, so the value may come with any command or connection.
 * 2. A client also gets a lease if its load is the only one for which readers wait. SET LEASE with a valid
 *    token is stored, whatever the fence says.
 * 3. With an invalid token, the value needs the fence's proof, and gets no probation.
 * 4. The client only guesses which SET is a fill. So a refused value also ends the key's value and lease. */
#ifndef CORRAL_POLLS_H
#define CORRAL_POLLS_H

#include "server/herd/herd_rules.h"
#include "server/herd/protect.h"

struct poll_answer {
    enum poll_state {
        POLL_READY,       /* read the key again */
        POLL_FILLING,     /* ask again soon */
        POLL_GRANTED,     /* load the key */
        POLL_REFRESH,     /* load it, although it has a value */
        POLL_TURNED_AWAY, /* see protect_turns_away() */
    } state;
    uint64_t token; /* 0: no lease */
    /* POLL_FILLING: how long a reader may wait in total. POLL_READY: a reader that has waited for less should
     * ask itself, because it may have to reload the key. Otherwise: how long the miss counts. */
    int64_t ms;
};

/* Answers a client that has missed the key `waited_ms` ago. That is 0 only right after a read. */
struct poll_answer polls_ask(struct exec *x, const struct key *key, uint32_t waited_ms);
/* Counts the miss of a client that cannot wait or read again, so it may load the key in any case. */
struct poll_answer polls_count_miss(struct exec *x, const struct key *key);

/* Gets the patterns of the rules, which stay valid during this batch. Returns their number. */
unsigned polls_patterns(const struct exec *x, const char *patterns[RULES_MAX]);

#endif
