/* clients.h - the list of all connected clients, for example for CLIENT LIST and CLIENT KILL.
 *
 * Each worker has a part of the list with its own lock, so clients connect and disconnect without waiting for
 * other workers. A command that reads the list locks all parts. Take no other lock meanwhile, because these
 * are the last ones in the order of locks.
 *
 * In a cluster, each process counts its ids up from a random one of 2^46 numbers. So the ids are unique like
 * those of nodes, without any agreement: among 100,000 clients, an id has a twin with a probability of 10^-9.
 * They have at most 14 digits, which JavaScript, PHP and Lua read and print exactly. */
#ifndef CORRAL_CLIENTS_H
#define CORRAL_CLIENTS_H

#include "server/core/session.h"

struct clients;

struct clients *clients_new(unsigned workers);
void clients_free(struct clients **clients);

/* Lets the ids begin at the place that this random number chooses. Call it before the workers run. */
void clients_spread_ids(struct clients *clients, uint64_t random);
/* Returns true if another process of the cluster may have given out this id. */
bool clients_may_be_elsewhere(const struct clients *clients, uint64_t id);

/* Gives a session its id without adding it to the list. This is for sessions that clients must not see. */
void clients_name(struct clients *clients, struct session *session);
/* Adds a session to the list, and gives it its id. */
void clients_add(struct clients *clients, struct session *session);
void clients_remove(struct clients *clients, struct session *session);

/* While the list is locked, no session is removed, and the owner of a session does not change the fields that
 * other workers read. */
void clients_lock(struct clients *clients);
void clients_unlock(struct clients *clients);
/* The owner of a session calls these around such a change. */
void clients_lock_session(struct clients *clients, const struct session *session);
void clients_unlock_session(struct clients *clients, const struct session *session);
/* Return the sessions from the oldest one on, and then NULL. Only call them while the list is locked. */
struct session *clients_first(struct clients *clients);
struct session *clients_next(struct clients *clients);

#endif
