/* users.h - the table of users. It can be read from and written as redis's `user` lines.
 * If the rights of a user change, the user remains the same object, so sessions can point to it. There is no
 * lock: requests only read the table, and a thread that changes it runs alone (base/gate.h). Only `pins` may
 * change at any time. */
#ifndef CORRAL_USERS_H
#define CORRAL_USERS_H

#include <stdatomic.h>

#include "server/access/rights.h"

struct user {
    char *name;
    struct rights *rights; /* NULL if the user was removed */
    char *line;            /* name and rights as text, for other nodes: user_from_line() */
    _Atomic uint32_t pins; /* number of references: from the table and from sessions */
    bool gone;
    _Atomic uint32_t late_revocations; /* see users_replace() */
};

/* If memory was short, a user has no line. A bare name grants nothing. */
static inline const char *user_line(const struct user *user)
{
    return user->line != NULL ? user->line : "?";
}

struct users {
    const struct catalogue *catalogue;
    bool all_channels; /* new users may use all channels: acl-pubsub-default */
    /* The password of the user `default`, if no `user` line describes this user: "#hash" or "nopass". */
    char password[PASSWORD_HASH_LEN + 2];
    struct user **rows; /* sorted by name */
    unsigned len;
    struct users *file; /* the users as they were in the lines that were last read */
};

/* Creates a table with the single user `default`, who may do everything without a password. Returns NULL if
 * memory is short. */
struct users *users_new(const struct catalogue *catalogue, bool all_channels);
void users_free(struct users **users);

struct user *user_pin(struct user *user);
void user_unpin(struct user **user);

/* Creates a user from the line that another node has sent. The user is pinned, but in no table. Never returns
 * NULL: if the line is invalid, the user may do nothing. */
struct user *user_from_line(const struct catalogue *catalogue, struct slice line);

/* Returns NULL if there is no such user. */
struct user *users_find(const struct users *users, struct slice name);
struct user *users_default(const struct users *users);

/* Implements ACL SETUSER. Creates the user if necessary. Returns false if a rule is invalid; `err` then
 * contains redis's error message, and nothing has changed. */
bool users_change(struct users *users, struct slice name, const struct slice *rules, size_t rules_len,
                  char *err, size_t err_len);
/* Removes a user and all its rights. The object stays in memory until no session points to it. Must not be
 * called for `default`. Returns false if there is no such user. */
bool users_remove(struct users *users, struct slice name);
/* Gives a user exactly these rights, or removes it if they are "". `is_late`: the node was behind its
 * cluster, and may have accepted logins that were no longer valid. Returns false if the rights are invalid,
 * or if memory is short. */
bool users_replace(struct users *users, struct slice name, const char *rights, bool is_late);
/* Notes a new value of requirepass, but changes no user. */
void users_note_password(struct users *users, struct slice password);
/* Implements requirepass: sets the only password of the user `default`, or none if it is "". Returns false if
 * memory is short. */
bool users_set_password(struct users *users, struct slice password);

/* Replaces all users by those in `text`, which contains lines of the form "user <name> <rule> ...". If there
 * is no line for `default`, this user is added. `source` is the name of the file for error messages, and
 * `between` contains the characters that separate words. Returns false if a line is invalid; nothing has
 * changed then, and *errors contains the reasons in one line. The caller frees *errors. */
bool users_read(struct users *users, const char *source, char *text, const char *between, char **errors);
/* Does the same for a file that was read before, but keeps all users that have not changed in the file since.
 * So a command's change stays. If a command and the file have both changed a user, the version of the file is
 * taken, and the log says so. */
bool users_read_changes(struct users *users, const char *source, char *text, const char *between,
                        char **errors);
/* Tells users_read_changes() what the file contains, after it was written. Changes `text`. */
void users_note_file(struct users *users, char *text);
/* Returns all users as such lines; the caller frees the text. If `plain` is false, the user `default` is
 * omitted if it still has the rights that users_set_password() gave it. Returns NULL if memory is short. */
char *users_write(const struct users *users, bool plain);

#endif
