/* max_wait.h - how long a read may wait for a value that another client loads.
 *
 * Some clients give up early, and some raise an error when too many of their connections are in use. */
#ifndef CORRAL_MAX_WAIT_H
#define CORRAL_MAX_WAIT_H

#include "server/core/exec.h"

enum {
    MAX_WAIT_HARMLESS_MS = 50, /* no common timeout is shorter than twice this */
    MAX_WAIT_USUAL_MS = 400,   /* most clients give up after a second or later */
};
/* Returns at most half of the default timeout of the client's library, and at most MAX_WAIT_USUAL_MS. */
uint32_t max_wait_ms(const struct exec *x);

/* Call this when CLIENT SETINFO has set the name of the library. */
void max_wait_learn_library(struct session *session);

/* redis-py opens 100 connections at most. Its requests that wait are counted for each address. Returns NULL
 * for all other clients. */
enum { MAX_WAIT_POOLS = 1024, MAX_WAIT_POOL_WAITS_MAX = 80 };
_Atomic uint32_t *max_wait_pool(const struct exec *x);

#endif
