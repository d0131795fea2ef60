/* secret_file.h - reads files that contain passwords or keys.
 * Rules:
 * (1) Only a starting node waits for the file, because it may be a pipe. A running node has clients that must
 *     not wait, so it reads only regular files.
 * (2) If other users may read or change the file, the node reads it anyway, but logs a warning.
 * (3) If root has opened the file, it stays open. So the node can still read it again after it has become
 *     another user, if the file was changed in place. */
#ifndef CORRAL_SECRET_FILE_H
#define CORRAL_SECRET_FILE_H

#include <stddef.h>

enum { SECRET_FILE_MAX = 1024 * 1024 };

/* Returns the contents as UTF-8, with a zero byte at the end and none before. encoding_next_line() splits it
 * into lines. `starts` is true while the node starts. Set *kept to -1 before the first call, and pass the
 * same variable in later calls. Returns NULL on failure; `err` then contains the reason. Free the text with
 * secret_file_forget(). */
char *secret_file_read(const char *path, bool starts, int *kept, char *err, size_t err_len);
/* Overwrites the text and frees it. *text may be NULL. */
void secret_file_forget(char **text);

/* Logs a warning if other users may read or change the file. */
void secret_file_look(const char *path);
/* Returns true if every user of this machine may read the file: it is a regular file, and everyone may enter
 * its folders. */
bool secret_file_is_public(const char *path);

/* Replaces a word of the command line by "*", because every user can read the command line. */
void secret_word_hide(char *word);

#endif
