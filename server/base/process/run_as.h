/* run_as.h - implements the option `user`: root starts the node, and another user runs it.
 * If root opens a file in a folder of another user, the file may be a link to a file of root. So the files
 * that the node keeps open are opened as the user that will run the node. Root itself opens only files in
 * folders that nobody else can change, and then makes the user their owner. If the user's folder contains a
 * file of root, because the node once ran as root, that file is renamed.
 * If run_as_find() has not found a user, or root has not started the node, these functions only call the
 * normal system calls. Only one thread may use them. */
#ifndef CORRAL_RUN_AS_H
#define CORRAL_RUN_AS_H

#include <stddef.h>
#include <sys/types.h>

/* Looks up the user. An empty name means that the user does not change. Returns false on failure; `err` then
 * contains the reason. */
bool run_as_find(const char *name, char *err, size_t err_len);

/* Like open(), for a file that the node also needs later. */
int run_as_open(const char *path, int flags, mode_t mode);
/* Returns true if root may safely create a file at this path and change its owner. `place` then contains the
 * path without links. */
bool run_as_is_roots(const char *path, char place[], size_t place_len);

/* Between these two calls, the process has only the rights of that user. */
void run_as_user(void);
void run_as_root(void);
/* Makes the user the owner of a file. Only call it for a path from run_as_is_roots(). */
bool run_as_give(const char *place);

/* Becomes the user for good. Returns false on failure, with the reason in errno. */
bool run_as_become(void);

#endif
