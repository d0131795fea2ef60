/* file_beside.h - replaces a file completely or not at all, by writing a new file next to it first. */
#ifndef CORRAL_FILE_BESIDE_H
#define CORRAL_FILE_BESIDE_H

#include <limits.h>
#include <stdio.h>

/* Creates the new file, and stores its name in `beside`. It gets the owner and permissions of the open file
 * `like`, because it may contain passwords. If `like` is -1, only this process's user can read it. Returns
 * NULL on failure, with the reason in errno. */
FILE *file_beside_open(const char *path, int like, char beside[PATH_MAX]);
/* Replaces the old file by the new one, which must be written and closed. Returns false on failure, with the
 * reason in errno. */
bool file_beside_take(const char *path, const char *beside);
/* Writes the folder of this file to the disk, so that a new or removed name survives a power failure. Returns
 * false on failure, with the reason in errno. */
bool file_sync_folder(const char *path);

#endif
