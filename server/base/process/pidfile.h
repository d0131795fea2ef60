/* pidfile.h - the file with the process id, which also prevents a second process from starting.
 * The process keeps the file locked while it runs, and the kernel removes the lock however the process ends.
 * So the lock shows whether the file belongs to a running node or was left by a crash. The process id would
 * not be enough, because ids are reused. */
#ifndef CORRAL_PIDFILE_H
#define CORRAL_PIDFILE_H

#include <stddef.h>

struct pidfile {
    char *path; /* NULL: there is no file */
    int fd;
};

enum pidfile_taken {
    PIDFILE_OURS,
    PIDFILE_THEIRS /* a process runs */,
    PIDFILE_FAILED /* see errno */
};
enum { PIDFILE_TEXT = 32 };

/* Opens and locks the file. `text` gets its contents, which a running process or a crashed one has
 * written. */
enum pidfile_taken pidfile_try(struct pidfile *pidfile, const char *path, char text[PIDFILE_TEXT]);
/* Like pidfile_try(), for the option pidfile. If the file belongs to a running process, it is not changed. An
 * empty path means that no file is needed. Returns false on failure; `err` then contains one line with the
 * reason. */
bool pidfile_claim(struct pidfile *pidfile, const char *path, char *err, size_t err_len);
/* Writes the id of this process. Call it after the process went to the background. */
bool pidfile_write(struct pidfile *pidfile);
/* Removes the file, if there is one. */
void pidfile_remove(struct pidfile *pidfile);

#endif
