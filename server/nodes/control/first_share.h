/* first_share.h - finds out when a node that has started has got its share of the keys.
 *
 * /readyz waits for this, so that Kubernetes does not stop the next node while keys still move. The wait ends
 * as soon as nothing has arrived for some time, and it never begins again. */
#ifndef CORRAL_FIRST_SHARE_H
#define CORRAL_FIRST_SHARE_H

#include <stdint.h>

struct routes;

enum {
    FIRST_SHARE_OWNING_MS = 3000, /* a node that owns nothing after so long gets no share for now */
    FIRST_SHARE_STALLED_MS = 30000
};

/* What the node knows about its share at one moment. */
struct share_progress {
    unsigned owned;   /* granules that it should serve */
    unsigned awaited; /* those that it does not serve yet, or of which another node still has items */
    uint64_t taken;   /* items that have arrived */
};

struct first_share {
    bool is_over;
    struct share_progress best;
    int64_t progress_ms; /* when it last got further. 0: there was no look yet */
};

struct share_progress first_share_progress(const struct routes *routes, bool has_majority, uint64_t taken);
/* Call it regularly, from the moment at which the node has joined. Returns true if the wait is over. */
bool first_share_look(struct first_share *share, struct share_progress now, int64_t now_ms);

#endif
