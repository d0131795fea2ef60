/* clients.h - the list of all connected clients, for example for CLIENT LIST and CLIENT KILL.
 *
 * One lock protects the list. It is taken when a client connects or disconnects, and when a command reads the
 * list, but never for ordinary requests. Take no other lock while you hold it, because it is the last one in
 * the order of locks. */
#ifndef CORRAL_CLIENTS_H
#define CORRAL_CLIENTS_H

#include "server/core/session.h"

struct clients;

struct clients *clients_new(void);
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
/* Returns the oldest session. clients_next() returns NULL after the last one. Only call them while the list
 * is locked. */
struct session *clients_first(struct clients *clients);
static inline struct session *clients_next(struct session *session)
{
    return session->next;
}

#endif
