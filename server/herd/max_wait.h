/* max_wait.h - how long a read may wait for a value that another client loads.
 *
 * Some clients give up early, and some raise an error when too many of their connections are in use. */
#ifndef CORRAL_MAX_WAIT_H
#define CORRAL_MAX_WAIT_H

#include <pthread.h>

#include "server/core/exec.h"

enum {
    MAX_WAIT_HARMLESS_MS = 50, /* no common timeout is shorter than twice this */
    MAX_WAIT_USUAL_MS = 400,   /* most clients give up after a second or later */
};
/* Returns at most half of the default timeout of the client's library, and at most MAX_WAIT_USUAL_MS. */
uint32_t max_wait_ms(const struct exec *x);

/* Call this when CLIENT SETINFO has set the name of the library. */
void max_wait_learn_library(struct session *session);

/* The timeout of clients that keep hanging up while they wait. Zero bytes say that none has. */
struct hang_ups {
    pthread_mutex_t lock;
    instant last;
    span timeout; /* the one that most recent hang-ups suggest */
    unsigned votes;
    _Atomic int64_t limit_ms, limit_ends_ms;
};
/* A timeout ends waits of the same length at different moments, and a crash does not. After such hang-ups,
 * the clients of this address and protocol wait half as long for ten minutes. Only their own node knows. */
void max_wait_note_hang_up(struct server *server, const struct session *session);
/* Returns how long they may wait, but at most `ms`. */
int64_t max_wait_shorten(const struct exec *x, int64_t ms);

/* redis-py opens 100 connections at most. Its requests that wait are counted for each address. Returns NULL
 * for all other clients. */
enum { MAX_WAIT_POOLS = 1024, MAX_WAIT_POOL_WAITS_MAX = 80 };
_Atomic uint32_t *max_wait_pool(const struct exec *x);

#endif
