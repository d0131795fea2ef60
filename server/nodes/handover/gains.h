/* gains.h - remembers since when this node has served each granule, so that scans can repeat moved ones.
 *
 * The versions of a node's routes are its clock. Other nodes cannot compare them, and a cursor has no room
 * for those of all nodes. So a scan *marks* the present moment at each node with the same token, and only the
 * token is in the cursor. A node that does not know a token treats all its granules as gained since then. */
#ifndef CORRAL_GAINS_H
#define CORRAL_GAINS_H

#include "server/nodes/control/routes.h"

/* Scans share a token until a granule moves, so there are few of them. */
enum { GAINS_MARKS = 256 };

struct gains_mark {
    uint32_t token;
    uint64_t version;  /* of the routes when it was set */
    uint64_t previous; /* the same for the mark of the scan's previous pass, or 0 */
};

struct gains {
    _Atomic uint64_t since[GRANULES_MAX]; /* the first version of the routes with this granule */
    pthread_mutex_t lock;
    struct gains_mark marks[GAINS_MARKS];
    unsigned last;
};

/* The control thread calls it before it publishes `next` with this version. */
void gains_follow(struct gains *gains, const struct routes *before, const struct routes *next,
                  uint64_t version);
/* Sets a mark, unless this token has one already. */
void gains_set_mark(struct gains *gains, uint32_t token, uint32_t previous_token, uint64_t version);
/* Both versions are 0 if the token is unknown. */
struct gains_mark gains_find_mark(struct gains *gains, uint32_t token);
/* Returns the token of the latest mark, or 0. */
uint32_t gains_last_token(struct gains *gains);

#endif
