/* scheduler.c - lets one thread of all processes run at a time, and moves the time on when all of them wait.
 */
#include <errno.h>
#include <linux/futex.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/sim_nodes/layer/world.h"

enum { LOOK_MS = 100, STUCK_LOOKS = 1200 }; /* in real time */

static bool is_over(const struct thread *t)
{
    if (t->until <= world->now)
        return true;
    for (unsigned i = 0; t->process->has_news && i < t->watches_len; i++) {
        if (file_events(t->watches[i].file) & (t->watches[i].events | EPOLLERR | EPOLLHUP))
            return true;
    }
    return false;
}

/* Returns one of the threads that can run. If there is none, time passes until there is. */
static struct thread *choose(void)
{
    for (;;) {
        struct thread *ready[THREADS], *end = world->threads + world->threads_len;
        int64_t next = world_run_events(), n = 0;

        for (struct thread *t = world->threads; t < end; t++) {
            if (t->state == THREAD_WAITS && is_over(t))
                t->state = THREAD_READY;
            if (t->state == THREAD_WAITS && t->until < next)
                next = t->until;
            else if (t->state == THREAD_READY && !t->process->is_frozen)
                ready[n++] = t;
        }
        for (struct thread *t = world->threads; t < end; t++)
            t->process->has_news = false;
        if (n > 0)
            return ready[world_random(n)];
        if (next == NEVER)
            world_fail("all threads wait for ever");
        world->now = next;
    }
}

static void hand_over(struct thread *next)
{
    world->running = next;
    world->switches++;
    world_note((uint64_t)world->now << 8 | (uint64_t)(next - world->threads));
    if (next == self)
        return;
    atomic_store(&next->may_run, 1);
    syscall(SYS_futex, &next->may_run, FUTEX_WAKE, 1);
}

/* A node that crashes cannot hand over, so the driver looks after the running process now and then. It also
 * kills one that is in an endless loop. Returns true if the driver has taken over. */
static bool takes_over(unsigned *looks, uint64_t *switches)
{
    struct process *p = world->running->process;
    siginfo_t info = {0};

    *looks = world->switches == *switches ? *looks + 1 : 0;
    *switches = world->switches;
    if (p == self->process)
        return false;
    if (*looks == STUCK_LOOKS)
        kill(p->pid, SIGABRT);
    if (waitid(P_PID, (id_t)p->pid, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0 ||
        world->running->process != p)
        return false;
    process_end(p);
    world->running = self;
    self->state = THREAD_READY;
    return true;
}

static void sleep_until_chosen(void)
{
    static const struct timespec look = {.tv_nsec = LOOK_MS * MS};
    bool is_driver = self == world->threads;
    uint64_t switches = 0;
    unsigned looks = 0;

    while (!atomic_exchange(&self->may_run, 0)) {
        if (syscall(SYS_futex, &self->may_run, FUTEX_WAIT, 0, is_driver ? &look : NULL) != 0 &&
            errno == ETIMEDOUT && takes_over(&looks, &switches))
            return;
    }
}

/* ---- threads ---- */

struct thread *thread_new(struct process *process)
{
    struct thread *t = world->threads;

    while (t < world->threads + world->threads_len && t->state != THREAD_NONE)
        t++;
    if (t == world->threads + THREADS)
        world_fail("too many threads");
    world->threads_len += t == world->threads + world->threads_len;
    *t = (struct thread){.state = THREAD_READY, .process = process};
    return t;
}

void thread_begin(struct thread *thread)
{
    self = thread;
    sleep_until_chosen();
}

void thread_end(void)
{
    self->state = THREAD_NONE;
    hand_over(choose());
    self = NULL;
}

void thread_wait(int64_t until)
{
    struct thread *next;
    int error = errno;

    self->state = THREAD_WAITS;
    self->until = until;
    hand_over(next = choose());
    if (next != self)
        sleep_until_chosen();
    self->address = NULL;
    self->watches_len = 0;
    errno = error;
}

void thread_wait_for(const void *address, int64_t until)
{
    self->address = address;
    thread_wait(until);
}

void thread_wake(const void *address, bool all)
{
    for (struct thread *t = world->threads; t < world->threads + world->threads_len; t++) {
        if (t->address != address || t->process != self->process || t->state != THREAD_WAITS)
            continue;
        t->state = THREAD_READY;
        if (!all)
            return;
    }
}

/* Short pauses are much more frequent than long ones. */
void thread_may_be_preempted(void)
{
    if (world->preempt_one_in != 0 && world_random(world->preempt_one_in) == 0)
        thread_wait(world->now + world_random(world->preempt_max >> world_random(12)));
}

void process_end(struct process *process)
{
    process->has_ended = true;
    for (struct thread *t = world->threads; t < world->threads + world->threads_len; t++) {
        if (t->process == process)
            t->state = THREAD_NONE;
    }
    for (unsigned i = 0; i < process->files_len; i++) {
        if (process->files[i] != NULL)
            file_close(process, FIRST_FD + (int)i);
    }
}
