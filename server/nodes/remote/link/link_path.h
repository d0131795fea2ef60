/* link_path.h - finds out whether an answer is late because of the network, or because the node is busy.
 *
 * TCP repeats a lost packet after 200 ms, and doubles this pause each time. So a node behind a bad cable
 * answers most pings, but its link stalls for seconds. */
#ifndef CORRAL_LINK_PATH_H
#define CORRAL_LINK_PATH_H

#include <stdbool.h>

#include "server/base/clock.h"

struct link;

/* A shorter silence is normal, because TCP sends a lost packet again only then. */
enum { LINK_SILENCE_MIN_MS = 200 };

struct link_path {
    instant looked, poor_until;
    int64_t unanswered_ms; /* for how long the node has answered no ping */
};

/* Pings the other node, and returns what is known so far. Call it every CONTROL_PING_MS during a wait. */
const struct link_path *link_path_look(struct link *link, instant now);

/* Returns true if a recent look has found lost packets, or a round trip longer than cluster-hold-ms. */
static inline bool link_path_is_poor(const struct link_path *path, instant now)
{
    return is_before(now, path->poor_until);
}

#endif
