/* user_files.h - loads and saves the users of the node, and updates the sessions when users change. */
#ifndef CORRAL_USER_FILES_H
#define CORRAL_USER_FILES_H

#include "server/access/users.h"
#include "server/core/exec.h"

/* Called at the start. Reads the users from aclfile or from the `user` lines of the configuration, and
 * requirepass. Returns false if it fails; `err` contains the reason. */
bool users_open(struct server *server, char *err, size_t err_len);
void users_close(struct server *server);

/* Call these around every change of users. Other workers wait in between. `began` is the result of
 * users_begin(). */
bool users_begin(struct exec *x);
void users_end(struct exec *x, bool began);

/* Call this between them for each user that a client has changed; see settings_note_user(). */
void users_note_change(struct exec *x, struct slice name, const struct slice *rules, size_t rules_len);

/* Call this after requirepass was set. */
void users_take_password(struct exec *x);
/* These two execute ACL LOAD and ACL SAVE: they reply, or let the request wait. If aclfile has errors,
 * nothing changes. */
void users_load(struct exec *x);
void users_save(struct exec *x);
/* Returns the text of aclfile, or NULL. Free it with secret_file_forget(). */
char *users_read_file(struct server *server);
/* Reads the changes of aclfile after SIGHUP, and logs the result. Worker 0 calls this between two
 * requests. */
void users_reload(struct worker *worker);

/* Call this after a change. It updates the modes of the worker's sessions to the new rights of their users.
 * If a user was removed, a login turns out to have been outdated, or a session is subscribed to a channel
 * that its user may not read any more, the session is closed soon. */
void users_look_at_sessions(struct worker *worker);

#endif
