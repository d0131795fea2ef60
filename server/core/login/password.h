/* password.h - finds out whether clients need a password, records wrong ones, and hides passwords in logs. */
#ifndef CORRAL_PASSWORD_H
#define CORRAL_PASSWORD_H

#include "server/core/state.h"

/* Returns true if clients have to log in first, because the user `default` has a password or is switched off.
 * Any thread may call this. */
bool server_password_set(struct server *server);

/* Returns true if sentinel-port has a password. */
bool sentinel_password_set(struct server *server);
/* Returns true if this is the password of sentinel-port, or if there is none. */
bool sentinel_password_fits(struct server *server, struct slice password);
/* Returns true if a client of sentinel-port has logged in, or does not have to. */
bool sentinel_lets_in(struct server *server, struct session *s);

/* Records a wrong password. Writes a line to the log at the 1st, 10th, 100th ... attempt of a connection. The
 * caller sends the reply. */
void password_refused(struct exec *x, struct slice user);

/* Returns true if word i of a RESP request may contain a password. MONITOR and the slowlog must not show
 * it. */
bool password_in_word(const struct request *rq, uint32_t i);

#endif
