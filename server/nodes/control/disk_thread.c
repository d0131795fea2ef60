#include "server/nodes/control/disk_thread.h"

#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "server/base/clock.h"
#include "server/base/lock.h"

enum { POLL_US = 1000 };

struct disk_thread {
    pthread_t thread;
    const char *name;
    void (*job)(void *);
    void *arg;
    int done;

    pthread_mutex_t lock; /* for the rest */
    pthread_cond_t woken;
    bool is_due, is_running, stops;
};

/* Returns false if the thread has to end. */
static bool wait_for_work(struct disk_thread *t)
{
    LOCKED(&t->lock);

    while (!t->is_due && !t->stops)
        pthread_cond_wait(&t->woken, &t->lock);
    t->is_due = false;
    return t->is_running = !t->stops;
}

static void report_end(struct disk_thread *t)
{
    LOCKED(&t->lock);

    t->is_running = false;
    if (!t->stops) /* otherwise, the eventfd may be closed */
        eventfd_write(t->done, 1);
}

static void *run(void *arg)
{
    struct disk_thread *t = arg;

    pthread_setname_np(pthread_self(), t->name);
    while (wait_for_work(t)) {
        t->job(t->arg);
        report_end(t);
    }
    return NULL;
}

static void destroy(struct disk_thread *t)
{
    pthread_cond_destroy(&t->woken);
    pthread_mutex_destroy(&t->lock);
    free(t);
}

struct disk_thread *disk_thread_new(const char *name, void (*job)(void *), void *arg, int done)
{
    struct disk_thread *t = malloc(sizeof *t);

    if (t == NULL)
        return NULL;
    *t = (struct disk_thread){.name = name, .job = job, .arg = arg, .done = done};
    pthread_mutex_init(&t->lock, NULL);
    pthread_cond_init(&t->woken, NULL);
    if (pthread_create(&t->thread, NULL, run, t) == 0)
        return t;
    destroy(t);
    return NULL;
}

void disk_thread_wake(struct disk_thread *t)
{
    LOCKED(&t->lock);

    t->is_due = true;
    pthread_cond_signal(&t->woken);
}

bool disk_thread_is_idle(struct disk_thread *t)
{
    LOCKED(&t->lock);

    return !t->is_due && !t->is_running;
}

bool disk_thread_free(struct disk_thread **thread, int64_t deadline_ms)
{
    struct disk_thread *t = *thread;
    bool is_idle;

    *thread = NULL;
    if (t == NULL)
        return true;
    while (!(is_idle = disk_thread_is_idle(t)) && clock_ticks_ms() < deadline_ms)
        usleep(POLL_US);
    pthread_mutex_lock(&t->lock);
    t->stops = true;
    pthread_cond_signal(&t->woken);
    pthread_mutex_unlock(&t->lock);
    if (!is_idle) {
        pthread_detach(t->thread);
        return false;
    }
    pthread_join(t->thread, NULL);
    destroy(t);
    return true;
}
