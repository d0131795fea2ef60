/* wait_left.h - lets the timeout of a blocking command count from its start, wherever the command waits.
 *
 * If the key of a waiting BLPOP moves, the request follows it, and the next node restarts the timeout. So a
 * node that sends such a request again replaces its timeout by the time that is left. */
#ifndef CORRAL_WAIT_LEFT_H
#define CORRAL_WAIT_LEFT_H

#include "server/nodes/remote/ask/queue.h"

/* Returns true if the request has asked to wait. XREAD without BLOCK and GETLEASE with WAIT 0 have not. */
bool wait_is_wanted(const struct command *command, const struct request *rq);
/* Returns how long such a request waits for keys that are on their way to this node, counted from its
 * start: its timeout, but at least `least`, because the keys may have elements. 0 ms: there is no limit.
 * If the wait would end with an error (blocking_must_see_keys()), the minimum is `before_error` instead,
 * which is the limit for other requests. */
span wait_for_keys(const struct exec *x, const struct command *command, const struct request *rq, span least,
                   span before_error);

/* The request with the time that is left. It is valid until wait_left_end(). */
struct wait_left {
    struct request rq;
    char text[32];
};
/* Returns the request to send. This is that of the entry if it has not waited yet, or if memory is short. */
const struct request *wait_left_begin(struct wait_left *left, const struct exec *x, const struct forward *f,
                                      const struct entry *e);
void wait_left_end(struct wait_left *left);

/* Call it before the client's first request leaves the queue because this node executes it after all. */
void wait_left_goes_on_here(struct exec *x);

#endif
