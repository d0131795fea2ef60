/* sentinel.h - answers clients that are set up for redis Sentinel, at sentinel-port.
 *
 * Such a client asks a sentinel for the address of the master, and asks again if it loses its connection.
 * Each node serves all keys, so any of them can be the master. They agree on one (election.h), or with
 * `sentinel-master itself`, each names itself. A node names the others as sentinels, and all as replicas.
 * Some clients check that a replica calls itself one, so it has a port of its own.
 *
 * Rules:
 * (1) A client of this port never reaches a key, or a message that was published at another port. Only
 *     sentinel_answer() executes its requests.
 * (2) A node that is about to stop names another one. A node that has no quorum, or has never had one, names
 *     none, so that clients ask the next sentinel.
 * (3) A node publishes +switch-master if it names another master than before, or if a node is gone that
 *     may have been the master of its subscribers. */
#ifndef CORRAL_SENTINEL_H
#define CORRAL_SENTINEL_H

#include "server/core/state.h"

enum {
    SENTINEL_TOPICS_MAX = 64, /* subscriptions of one client; Redis Sentinel has about 50 channels */
    SENTINEL_WORDS_MAX = 2 * SENTINEL_TOPICS_MAX /* in one request */
};

/* Sets server->sentinel if there is a sentinel-port. Returns false on errors; `err` then says what to do. */
bool sentinel_open(struct server *server, char *err, size_t err_len);
void sentinel_free(struct sentinel **sentinel);

/* Executes a request. Returns false, and writes no reply, if this port does not have the command. */
bool sentinel_answer(struct exec *x, struct request *rq);
/* Each worker calls this regularly. It follows the cluster, and sends messages to subscribers. */
void sentinel_tick(struct worker *worker);

#endif
