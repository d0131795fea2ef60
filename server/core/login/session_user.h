/* session_user.h - the user of a session, and whether this user may do everything.
 *
 * A session without a user may do everything. Such sessions are links of other nodes, and memcached clients
 * that have logged in with memcache-auth-file. Most users may also do everything, so their requests need no
 * check. The sessions of all other users have the mode SESSION_LIMITED. Their requests pass through the
 * stages (request/stages.h), which check the rights.
 *
 * Only its own worker may change the modes of a session. So when the rights of users change, SERVER_USERS is
 * set, and the requests of all sessions pass through the stages, which update the session's mode. This ends
 * when all workers have updated all their sessions. */
#ifndef CORRAL_SESSION_USER_H
#define CORRAL_SESSION_USER_H

#include "server/access/users.h"
#include "server/core/state.h"

/* memcached clients cannot select a database, so they get the lowest one that their user may use. `user` may
 * be NULL. */
int user_memcache_database(const struct server *server, const struct user *user);
/* `user` may be NULL: then the session may do everything. */
void session_set_user(struct server *server, struct session *s, struct user *user);
/* Logs a client in without a password, because it has proved its name in another way. Does nothing if there
 * is no such user, or if the user is switched off. Call this inside the gate. */
void session_log_in_as(struct server *server, struct session *s, struct slice name);
/* Gives a new session the user `default`. */
void session_greet(struct server *server, struct session *s);
/* Sets or clears SESSION_LIMITED, according to the current rights of the user. Call this inside the gate. */
void session_look_at_user(struct session *s);
const char *session_user_name(const struct session *s);

/* Call this after a change of users, before other workers continue; see base/gate.h. */
void users_changed(struct server *server);
/* Call this when the worker has updated all its sessions. Call it inside the gate. */
void users_looked_at(struct worker *worker);

#endif
