/* clients.h - the list of all connected clients, for example for CLIENT LIST and CLIENT KILL.
 *
 * Each worker has a part of the list with its own lock, so clients connect and disconnect without waiting for
 * other workers. A command that reads the list locks all parts. Take no other lock meanwhile, because these
 * are the last ones in the order of locks. */
#ifndef CORRAL_CLIENTS_H
#define CORRAL_CLIENTS_H

#include "server/core/session.h"

struct clients;

struct clients *clients_new(unsigned workers);
void clients_free(struct clients **clients);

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
