/* voters_heard.h - remembers which voters answer this node, and since when
 *
 * After a restart, a voter does not answer for the duration of a lease, and it vouches for a node only from
 * the second request on. So if a voter stops before another one that was just restarted is ready again, all
 * other nodes lose their quorum. */
#ifndef CORRAL_VOTERS_HEARD_H
#define CORRAL_VOTERS_HEARD_H

#include "cluster/voters/voter.h"

struct voter_heard {
    uint64_t boots;    /* how often the voter's node had been started */
    int64_t last_us;   /* when the last answered question was sent; 0: none was answered */
    int64_t since_us;  /* the voter has answered without a gap since then */
    bool is_forgotten; /* it was removed from the members while this node had a quorum */
};

void voter_heard(struct voter_heard *, uint64_t boots, int64_t asked_us, int64_t lease_us);
/* Returns true if the voter has answered within the last `lease_us`. */
bool voter_answers(const struct voter_heard *, int64_t now_us, int64_t lease_us);
/* Returns true if the voter has answered for so long that it vouches for the nodes that serve. `boots` says
 * how often the voter's node has been started by now. */
bool voter_is_settled(const struct voter_heard *, uint64_t boots, int64_t now_us, int64_t lease_us);

#endif
