#include "server/push/slow_job.h"

#include <pthread.h>

#include "server/base/lock.h"
#include "server/core/state.h"
#include "server/push/park.h"

enum {
    LOOK_MS = 5,         /* how often a waiting request looks at its job */
    LIMIT_MS = 90 * 1000 /* for the wait of a request; longer than dry_run() may take */
};

/* The lock also protects `done` and `abandoned` of all jobs. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t ended;
    bool taken; /* a job runs, or is being made */
} turn = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, false};

static bool take_turn(void)
{
    LOCKED(&turn.lock);
    bool was_free = !turn.taken;

    turn.taken = true;
    return was_free;
}

/* `job` is the one that has run, or NULL. */
static void end_turn(struct slow_job *job)
{
    LOCKED(&turn.lock);

    if (job != NULL && job->abandoned)
        job->free(job);
    else if (job != NULL)
        job->done = true;
    turn.taken = false;
    pthread_cond_broadcast(&turn.ended);
}

static bool is_done(const struct slow_job *job)
{
    LOCKED(&turn.lock);

    return job->done;
}

static void *run(void *arg)
{
    struct slow_job *job = arg;

    pthread_setname_np(pthread_self(), "slow-job");
    job->run(job);
    end_turn(job);
    return NULL;
}

/* Makes the job and starts it. Returns false if memory is short. The caller has taken the turn. */
static bool begin(struct exec *x, struct slow_job *(*make)(struct exec *x), bool in_thread)
{
    struct slow_job *job = make(x);
    pthread_t thread;

    if (job == NULL) {
        end_turn(NULL);
        return false;
    }
    x->session->slow_job = job;
    x->session->holding |= HOLDS_SLOW_JOB;
    if (in_thread && pthread_create(&thread, NULL, run, job) == 0) {
        pthread_detach(thread);
    } else {
        job->run(job);
        end_turn(job);
    }
    return true;
}

/* While a script runs for too long, its worker does not try waiting requests again. */
static bool may_wait(const struct exec *x)
{
    return exec_may_park(x) && !session_waits_no_more(x->session) &&
           !(atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_BUSY);
}

static struct slow_job *take_job(struct session *s)
{
    struct slow_job *job = s->slow_job;

    s->slow_job = NULL;
    s->holding &= ~(unsigned)HOLDS_SLOW_JOB;
    return job;
}

/* A request that cannot wait blocks its worker until the running job has ended. */
static bool gets_turn(bool waits)
{
    while (!take_turn()) {
        if (waits)
            return false;
        slow_jobs_finish();
    }
    return true;
}

struct slow_job *slow_job_result(struct exec *x, struct slow_job *(*make)(struct exec *x))
{
    struct session *s = x->session;
    bool waits = may_wait(x);

    if (s->slow_job == NULL && !session_waits_no_more(s) && gets_turn(waits) && !begin(x, make, waits)) {
        reply_error(x, "ERR out of memory");
        return NULL;
    }
    if (s->slow_job != NULL && is_done(s->slow_job))
        return take_job(s);
    if (waits)
        exec_park_look(x, (span){LIMIT_MS}, after(x->steady, (span){LOOK_MS}));
    if (s->parked == PARK_WAITING) {
        s->waits_for = "the-disk";
        return NULL;
    }
    slow_job_leave(s);
    reply_error(x, "ERR the command has stopped waiting for the disk, so its outcome is unknown");
    return NULL;
}

void slow_job_leave(struct session *s)
{
    struct slow_job *job = take_job(s);
    LOCKED(&turn.lock);

    if (job != NULL && job->done)
        job->free(job);
    else if (job != NULL)
        job->abandoned = true;
}

void slow_jobs_finish(void)
{
    LOCKED(&turn.lock);

    while (turn.taken)
        pthread_cond_wait(&turn.ended, &turn.lock);
}
