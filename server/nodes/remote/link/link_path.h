/* link_path.h - finds out whether an answer is late because of the network, or because the node is busy.
 *
 * TCP repeats a lost packet after 200 ms, and doubles this pause each time. So a node behind a bad cable
 * answers most pings, but its link stalls for seconds. */
#ifndef CORRAL_LINK_PATH_H
#define CORRAL_LINK_PATH_H

#include "server/base/clock.h"

struct link;

/* A shorter silence is normal, because TCP sends a lost packet again only then. */
enum { LINK_SILENCE_MIN_MS = 200 };
/* A request that limits its wait for a silent node begins to ping it after this time at the latest. */
enum { LINK_PATH_FIRST_LOOK_MS = 50 };

struct link_path {
    instant looked, poor_until;
    int64_t unanswered_ms; /* for how long the node has answered no ping */
    instant found_mute;    /* when a look first found the node mute in its latest silence */
};

/* Pings the other node, and returns what is known so far. Call it every CONTROL_PING_MS during a wait. */
const struct link_path *link_path_look(struct link *link, instant now);
/* Looks, and returns for how long the node has been *mute*: it has answered neither a ping nor on this link.
 * The pings of all workers count. */
int64_t link_path_mute_ms(struct link *link, instant now);

/* Returns true if a recent look has found lost packets, or a round trip longer than cluster-hold-ms. */
static inline bool link_path_is_poor(const struct link_path *path, instant now)
{
    return is_before(now, path->poor_until);
}

#endif
