/* hazard.h - hazard pointers: they let a reader pin an object that it has found without a lock.
 *
 *   reader                                   writer
 *   hazard_begin(object)                     makes the object unreachable
 *   checks that it is still reachable        hazard_wait(object)
 *   pins it                                  unpins or frees it
 *   hazard_end()
 *
 * Either the reader's check fails, or the writer waits until the pin exists. Each thread has one hazard
 * pointer, in a cache line of its own. It must not wait for anything while the pointer is set. */
#ifndef CORRAL_STORE_HAZARD_H
#define CORRAL_STORE_HAZARD_H

/* Returns false if the process has had too many threads. The caller then has to take the writers' lock. */
bool hazard_begin(const void *object);
void hazard_end(void);
void hazard_wait(const void *object);

#endif
