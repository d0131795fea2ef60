/* lock_waits.h - lets a request wait while a span of another client has locked its keys (locking.h).
 *
 * A request with one key looks only once, before it runs. If a span gets its locks at that moment, the
 * request takes effect just before or just after the span's use of that key, and both are right. A request
 * with several keys looks again when it is alone with them, or when it has read them. */
#ifndef CORRAL_LOCK_WAITS_H
#define CORRAL_LOCK_WAITS_H

#include "server/core/batch.h"
#include "server/core/node_question.h"

/* Call it before a request is executed, and again when it is alone. Returns false if it waits. */
bool lock_waits_admit(struct exec *x, const struct command *command, const struct request *rq);
/* The same for a script that may use any key. No span gets locks here until lock_waits_end(). */
bool lock_waits_admit_script(struct exec *x);
/* Call it first. Returns true for a read of cache keys that waits no longer for a blocked span
 * (lock_watch.h). A client's read then has to miss. That of another node was handed back. */
bool lock_waits_in_vain(struct exec *x, const struct entry *e);
/* For a request whose arguments are all keys. Returns true if it must not use what it has just read. */
bool lock_waits_delay_read(struct exec *x, const struct request *rq);
/* Returns true if a waiting request must not be served now, because it would push to a locked list. */
bool lock_waits_delay_pop(struct exec *x, const struct command *command, const struct request *rq);
/* Returns true if a lock keeps the key from leaving for the node that asks for it. Later spans then wait
 * until that node has asked again. */
bool lock_waits_pin(struct worker *w, const struct node_question *q, const struct key *key);
/* With HOLDS_LOCK_TURN: call it when the request has passed the stages. Unless it waits for a lock, this
 * ends its turn. */
void lock_waits_done(struct exec *x);
void lock_waits_end(struct worker *w, struct session *s);

#endif
