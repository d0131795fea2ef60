/* blocking.h - requests that wait until a key has elements for them, for example BLPOP.
 *
 * core/blocked_pops.h keeps the list of the waiting clients. */
#ifndef CORRAL_COMMAND_COLLECTION_BLOCKING_H
#define CORRAL_COMMAND_COLLECTION_BLOCKING_H

#include "server/core/command.h"
#include "server/collection/collection.h"

struct waiting {
    struct key_words keys; /* the request can be served from any of these keys */
    enum collection_kind kind;
    span timeout; /* ms is 0 if there is no timeout */
    /* The request removes the element, so clients that have waited longer are served first. */
    bool in_turn;
    /* True: the reply is null if the request may not wait. False: it is a null array. */
    bool answers_null;
    const struct key *fills; /* the key to which the element is moved; NULL: the element is only sent */
    /* The request in the form in which it is executed later. It differs if the original has words such as
     * "$", which means "from now on". NULL: the original is used. */
    const struct request *served_as;
    /* Serves the request. Returns false if the keys have no element for it. Then no reply was written. */
    bool (*take)(struct exec *x, const struct request *rq, const void *wish);
    /* For a request that time alone can make ready, otherwise NULL. Returns how long it has nothing to take
     * if its keys do not change. */
    span (*time_to_look)(struct exec *x, const struct request *rq, const void *wish);
    /* For a stream, otherwise NULL. Returns true if the request would get an answer from its i-th key. */
    bool (*has_news)(struct exec *x, const struct request *rq, uint32_t i, const void *wish);
    const void *wish;
};
/* Calls waiting->take() while no other worker changes the keys. Also returns true if the request was refused
 * instead, or has to begin again. */
bool take_at_one_moment(struct exec *x, const struct request *rq, const struct waiting *waiting);
/* Replies to the request at once if a key has something for it. Otherwise, lets it wait. */
void take_or_wait(struct exec *x, const struct request *rq, const struct waiting *waiting);
/* Returns true if the request must not time out yet: it has not looked at its keys, and one of them may be
 * unevictable. If its time ends while it waits for them, it gets an error, because they may have elements. */
bool blocking_must_see_keys(const struct exec *x, const struct command *command, const struct request *rq);

/* Serves the waiting clients whose keys have got new elements. The caller must run alone, and calls this only
 * if x->turn_bytes is 0. */
void blocking_serve(struct exec *x);

#endif
