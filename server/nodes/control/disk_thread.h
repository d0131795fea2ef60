/* disk_thread.h - a thread that writes a file, so that the control thread never waits for the disk */
#ifndef CORRAL_DISK_THREAD_H
#define CORRAL_DISK_THREAD_H

#include <stdint.h>

struct disk_thread;

/* Starts the thread. After each run of `job`, it adds 1 to the eventfd `done`. Returns NULL on errors. */
struct disk_thread *disk_thread_new(const char *name, void (*job)(void *), void *arg, int done);
/* Lets the job run once more. Several calls before it begins count as one. */
void disk_thread_wake(struct disk_thread *);
/* Returns true if the job neither runs nor is due. The caller then sees all that the job has written. */
bool disk_thread_is_idle(struct disk_thread *);
/* Waits until the thread is idle, and ends it. Returns false if it is still busy at this time of
 * clock_ticks_ms(). The job then goes on until the process exits, so the caller must not free `arg`. */
bool disk_thread_free(struct disk_thread **, int64_t deadline_ms);

#endif
