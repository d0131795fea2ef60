/* memcache_auth.h - the login of memcached clients.
 *
 * There are three ways to log in:
 * (1) with the name and password of a user (access/users.h);
 * (2) with the password of requirepass, and any name that no user has;
 * (3) with a line of memcache-auth-file. This file has the format of memcached's option -Y: at most eight
 * lines with "user:password". A client that logs in like this may do everything.
 *
 * No login is necessary if the user `default` needs no password and there is no such file.
 *
 * A client of memcache-trusted-networks is logged in as memcache-trusted-user at its first request, unless
 * that request is a login. */
#ifndef CORRAL_MEMCACHE_AUTH_H
#define CORRAL_MEMCACHE_AUTH_H

#include "protocol/bytes.h"

struct exec;
struct server;
struct session;
struct memcache_auth;

/* Reads the lines of a file. If the path is empty, *out is NULL. Returns false if the file is invalid;
 * then `err` contains the reason, and *out is NULL. Do not hold a lock, because reading from a disk may be
 * slow. */
bool memcache_auth_read(const char *path, struct memcache_auth **out, char *err, size_t err_len);
/* Replaces the current lines by *auth, and returns the old ones in *auth. Call this under options_lock. */
void memcache_auth_exchange(struct server *server, struct memcache_auth **auth);
void memcache_auth_free(struct memcache_auth **auth);

/* Reads the file of the option when the node starts. */
bool memcache_auth_open(struct server *server, char *err, size_t err_len);
/* Reads the same file again after SIGHUP. If it returns false, `err` contains the reason, and the old lines
 * stay valid. */
bool memcache_auth_reload(struct server *server, char *err, size_t err_len);

/* Returns true if a memcached client has to log in first. */
bool memcache_auth_needed(struct server *server);
/* Returns true if this address of a client is in memcache-trusted-networks. */
bool memcache_is_trusted(struct server *server, const char *address);
/* Returns true if the session has no user yet, but needs one. */
bool memcache_lacks_login(struct server *server, const struct session *session);
/* Does nothing if memcache-trusted-user is missing or off. Call this inside the gate. */
void memcache_log_in_trusted(struct exec *x);
/* Records that a request was refused because of memcache_lacks_login(). The caller sends the reply. */
void memcache_note_no_login(struct exec *x);
/* Logs the client in. If there is a user of this name, the session belongs to this user. Returns false if the
 * name or the password is wrong, or if the node has no passwords. */
bool memcache_log_in(struct exec *x, struct slice name, struct slice password);

#endif
