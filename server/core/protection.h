/* protection.h - says whether a crash of this node would lose a change of a kept key
 * (cluster/REPLICATION.md). */
#ifndef CORRAL_PROTECTION_H
#define CORRAL_PROTECTION_H

#include <stdint.h>

#include "cluster/address.h"
#include "server/base/clock.h"

struct server;

/* Why the kept keys are not protected: the name in C, the word in INFO and in the log, and a sentence for
 * operators. If several reasons apply, the first one counts. */
#define PROTECTION_GAPS(X)                                                                                   \
    X(NONE, "none", "")                                                                                      \
    X(OFF, "standby-off", "the option standby is off")                                                       \
    X(NOT_STRICT, "not-strict", "the node serves without serving leases")                                    \
    X(NO_STANDBY, "no-heir", "no other node can keep a replica")                                             \
    X(NO_ROOM, "no-room", "the standby has no memory for a replica")                                         \
    X(COPYING, "copying", "the standby is still receiving the keys")                                         \
    X(OTHER_NODE, "other-node", "another node runs without standby")                                         \
    X(VOTERS, "voters", "too few other voters would confirm the replica")                                    \
    X(RECOVERING, "recovering", "the node is taking over keys after a failure")

enum protection_gap {
#define X(name, word, sentence) GAP_##name,
    PROTECTION_GAPS(X)
#undef X
};

/* The word for INFO and the log. */
const char *protection_word(enum protection_gap gap);
/* The sentence for operators, without a full stop. */
const char *protection_sentence(enum protection_gap gap);

/* Returns GAP_OTHER_NODE for a word that this version does not know. */
enum protection_gap protection_gap_of(const char *word);
/* Returns for how many seconds it is worth waiting until this gap closes, in a cluster with so many living
 * nodes and voters. 0: it only closes if the operator changes something. */
unsigned protection_max_wait_s(enum protection_gap gap, unsigned nodes, unsigned voters);
/* Returns true if the node has standby and keeps some keys. It takes options_lock. */
bool protection_is_wanted(struct server *server);

struct protection {
    enum protection_gap gap;
    int64_t since_ms; /* on the steady clock: when `gap` last became GAP_NONE, or stopped being it */
    char standby_node[ADDRESS_TEXT_MAX]; /* its address for redis clients; empty: there is none */
};

/* Returns for how long the kept keys have been protected, or unprotected. */
static inline uint64_t protection_age_ms(const struct protection *p, instant steady)
{
    return steady.ms > p->since_ms ? (uint64_t)(steady.ms - p->since_ms) : 0;
}

#endif
