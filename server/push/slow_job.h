/* slow_job.h - lets another thread do the part of a request that waits for a disk or a child process.
 *
 * Meanwhile the request waits (park.h), and the worker serves its other clients. Only one job runs at a time,
 * and the next one is made when it has ended. So files are written in the order of their contents.
 *
 *     struct slow_job *job = slow_job_result(x, begin_save);
 *
 *     if (job != NULL)
 *         reply with what the job has stored in the struct that begins with it, and free that;
 */
#ifndef CORRAL_SLOW_JOB_H
#define CORRAL_SLOW_JOB_H

#include "server/core/exec.h"

struct slow_job {
    /* Runs outside the gate, and continues if the client disconnects. So it must not use the session. */
    void (*run)(struct slow_job *job);
    void (*free)(struct slow_job *job); /* any thread may call it */
    bool done, abandoned;               /* only for slow_job.c */
};

/* Returns the job of this request when it has ended. The caller frees it. Returns NULL if the
 * request waits, or has got an error reply. `make` is called once for a request, and returns NULL if memory
 * is short. If the request must not wait, for example in a transaction, the worker runs the job itself. */
struct slow_job *slow_job_result(struct exec *x, struct slow_job *(*make)(struct exec *x));
/* Called when the request of this session ends. */
void slow_job_leave(struct session *session);
/* Waits until no job runs. Call it before the process ends, so that no file is left half written. */
void slow_jobs_finish(void);

#endif
