/* memcached.h - executes one request of a memcached protocol, from a client or from another node. */
#ifndef CORRAL_REQUEST_MEMCACHED_H
#define CORRAL_REQUEST_MEMCACHED_H

#include "server/core/batch.h"

/* Executes the request. Also replies to requests that the parser has refused, and to clients that have not
 * logged in yet. */
void memcached_run(struct exec *x, struct entry *e);
/* A request that the parser has refused may still delete the old value. Returns true if the user may do what
 * the request asked for. Returns false after an error reply. */
bool memcached_may_fail(struct exec *x, const struct entry *e);
bool memcached_is_stranger(const struct exec *x);
/* Logs a client of memcache-trusted-networks in. Returns false if its request was a login, and has its reply.
 */
bool memcached_admit(struct exec *x, const struct entry *e);

#endif
