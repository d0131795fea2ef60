/* wrap_threads.c - the process, threads, locks, clocks and random numbers of a simulated node. */
#include "tests/sim_nodes/layer/wrap_threads.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <signal.h>
#include <unistd.h>

#include "server/store/store.h"
#include "tests/sim_nodes/layer/wrap.h"

enum {
    READING_NS = 100, /* what a look at the clock takes */
    /* After so many without a wait, a thread is taken to be in a long loop. One round of questions to the
     * voters may need two for each granule and voter. */
    BUSY_READINGS = 25000,
    FAKE_PIDS = 1 << 23, /* beyond all real ones */
    CORES = 4,
};

static __thread unsigned readings;
static __thread uint64_t switches_seen;
static __thread unsigned preemption_disabled; /* the depth of the calls */
static unsigned mutexes_held;

void preemption_disable(void)
{
    preemption_disabled++;
}

void preemption_enable(void)
{
    preemption_disabled--;
}

/* ---- the process ---- */

/* Exists only in the build of `make coverage`. */
void __gcov_dump(void) __attribute__((weak));

static void write_counts(void)
{
    preemption_disable(); /* it takes a lock, and no other thread may run meanwhile */
    if (__gcov_dump != NULL)
        __gcov_dump();
}

/* tests/coverage/save_counts.c sends SIGPROF before a node is killed. All its threads are waiting then. */
static void die_with_counts(int number)
{
    write_counts();
    _exit(128 + number);
}

static void leave_world(void)
{
    write_counts();
    fflush(NULL);
    process_end(self->process);
    thread_end();
}

__attribute__((constructor)) static void enter_world(void)
{
    const char *where = getenv("CORRAL_WORLD");
    unsigned process;
    int fd;

    if (where == NULL || sscanf(where, "%d:%u", &fd, &process) != 2)
        world_fail("only the driver can start this program");
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGPROF, die_with_counts);
    world_enter(fd, process);
    atexit(leave_world);
}

WRAP(pid_t, getpid, void)
{
    return FAKE_PIDS + (pid_t)(self->process - world->processes);
}

WRAP(int, getrusage, int who, struct rusage *usage)
{
    (void)who;
    *usage = (struct rusage){0};
    return 0;
}

WRAP(int, sched_getaffinity, pid_t pid, size_t size, cpu_set_t *set)
{
    (void)pid;
    memset(set, 0, size);
    for (size_t core = 0; core < CORES; core++)
        CPU_SET(core, set);
    return 0;
}

/* The statistics of jemalloc depend on real time. */
WRAP(int, mallctl, const char *name, void *old, size_t *old_len, void *new, size_t new_len)
{
    (void)name, (void)old, (void)old_len, (void)new, (void)new_len;
    return ENOENT;
}

/* A node of a few MB has one shard. So that the seeds also play what larger nodes do, the driver can ask for
 * more. */
typedef struct store *store_pointer;
WRAP(store_pointer, store_new, const struct store_config *config, char *err, size_t err_len)
{
    struct store_config changed = *config;
    const char *shards = getenv("CORRAL_SHARDS");

    if (shards != NULL)
        changed.shards = (unsigned)strtoul(shards, NULL, 10);
    return __real_store_new(&changed, err, err_len);
}

/* Each process has its own sequence, so a node gets the same id if the driver leaves out a step. */
WRAP(ssize_t, getrandom, void *to, size_t len, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < len; i++)
        ((uint8_t *)to)[i] = (uint8_t)random_next(&self->process->random);
    return (ssize_t)len;
}

WRAP(void, randombytes_buf, void *to, size_t len)
{
    __wrap_getrandom(to, len, 0);
}

/* ---- time ---- */

/* Without this, the node would read the time stamp counter of the processor. */
WRAP(void, ticks_calibrate, void)
{
}

/* A loop that watches the clock must come to its end, and must not hold up the other machines. */
static int64_t read_clock(void)
{
    if (switches_seen != world->switches)
        readings = 0;
    if (++readings > BUSY_READINGS && preemption_disabled == 0)
        thread_wait(world->now + 100 * US);
    switches_seen = world->switches;
    return world->now += READING_NS;
}

WRAP(int, clock_gettime, clockid_t which, struct timespec *t)
{
    bool is_wall = which == CLOCK_REALTIME || which == CLOCK_REALTIME_COARSE;

    *t = timespec_of(read_clock() + (is_wall ? own_host()->wall : own_host()->uptime));
    return 0;
}

WRAP(time_t, time, time_t *to)
{
    time_t now = (read_clock() + own_host()->wall) / SECOND;

    return to != NULL ? *to = now : now;
}

WRAP(clock_t, clock, void)
{
    return read_clock() / (SECOND / CLOCKS_PER_SEC);
}

WRAP(int, nanosleep, const struct timespec *t, struct timespec *left)
{
    (void)left;
    thread_wait(world->now + ns_of(t));
    return 0;
}

WRAP(int, usleep, useconds_t us)
{
    thread_wait(world->now + us * US);
    return 0;
}

WRAP(int, sched_yield, void)
{
    thread_wait(world->now + 10 * US);
    return 0;
}

/* ---- threads ---- */

struct start {
    struct start *next;
    void *(*run)(void *arg), *arg;
    struct thread *thread;
    pthread_t id;
    bool has_ended;
};
static struct start *starts; /* the latest one first, because an id can be used again */

static void *run_thread(void *arg)
{
    struct start *s = arg;
    void *result;

    thread_begin(s->thread);
    result = s->run(s->arg);
    s->has_ended = true;
    thread_wake(s, true);
    thread_end();
    return result;
}

WRAP(int, pthread_create, pthread_t *id, const pthread_attr_t *attr, void *(*run)(void *), void *arg)
{
    struct start *s = malloc(sizeof *s);

    if (s == NULL)
        world_fail("there is no memory for a thread");
    *s = (struct start){.next = starts, .run = run, .arg = arg, .thread = thread_new(self->process)};
    if (__real_pthread_create(&s->id, attr, run_thread, s) != 0)
        world_fail("a thread did not start");
    *id = s->id;
    starts = s;
    return 0;
}

WRAP(int, pthread_join, pthread_t id, void **result)
{
    struct start *s = starts;

    while (!pthread_equal(s->id, id))
        s = s->next;
    while (!s->has_ended)
        thread_wait_for(s, NEVER);
    return __real_pthread_join(id, result);
}

/* Other threads would wait for `run` in the real kernel, so it must not let them run. */
WRAP(int, pthread_once, pthread_once_t *once, void (*run)(void))
{
    int error;

    preemption_disable();
    error = __real_pthread_once(once, run);
    preemption_enable();
    return error;
}

/* ---- locks ---- */

bool is_any_mutex_held(void)
{
    return mutexes_held > 0;
}

WRAP(int, pthread_mutex_trylock, pthread_mutex_t *m)
{
    int error = __real_pthread_mutex_trylock(m);

    mutexes_held += error == 0;
    return error;
}

static int lock_until(pthread_mutex_t *m, int64_t until)
{
    while (__wrap_pthread_mutex_trylock(m) != 0) {
        if (world->now >= until)
            return ETIMEDOUT;
        thread_wait_for(m, until);
    }
    return 0;
}

WRAP(int, pthread_mutex_lock, pthread_mutex_t *m)
{
    if (preemption_disabled == 0)
        thread_may_be_preempted();
    return lock_until(m, NEVER);
}

WRAP(int, pthread_mutex_clocklock, pthread_mutex_t *m, clockid_t which, const struct timespec *t)
{
    return lock_until(m, which == CLOCK_REALTIME ? ns_of(t) - own_host()->wall : world_time(t));
}

WRAP(int, pthread_mutex_timedlock, pthread_mutex_t *m, const struct timespec *t)
{
    return __wrap_pthread_mutex_clocklock(m, CLOCK_REALTIME, t);
}

WRAP(int, pthread_mutex_unlock, pthread_mutex_t *m)
{
    if (mutexes_held-- == 0)
        world_fail("a mutex was locked by a call that has no WRAP");
    thread_wake(m, true);
    return __real_pthread_mutex_unlock(m);
}

WRAP(int, pthread_rwlock_rdlock, pthread_rwlock_t *l)
{
    while (pthread_rwlock_tryrdlock(l) != 0)
        thread_wait_for(l, NEVER);
    return 0;
}

WRAP(int, pthread_rwlock_wrlock, pthread_rwlock_t *l)
{
    while (pthread_rwlock_trywrlock(l) != 0)
        thread_wait_for(l, NEVER);
    return 0;
}

WRAP(int, pthread_rwlock_unlock, pthread_rwlock_t *l)
{
    thread_wake(l, true);
    return __real_pthread_rwlock_unlock(l);
}

static int wait_until(pthread_cond_t *c, pthread_mutex_t *m, int64_t until)
{
    bool is_late;

    __wrap_pthread_mutex_unlock(m);
    thread_wait_for(c, until);
    is_late = world->now >= until;
    lock_until(m, NEVER);
    return is_late ? ETIMEDOUT : 0;
}

WRAP(int, pthread_cond_wait, pthread_cond_t *c, pthread_mutex_t *m)
{
    return wait_until(c, m, NEVER);
}

/* The condition does not say which clock it uses. But no machine has run since 1970. */
WRAP(int, pthread_cond_timedwait, pthread_cond_t *c, pthread_mutex_t *m, const struct timespec *t)
{
    return wait_until(c, m, ns_of(t) > own_host()->wall / 2 ? ns_of(t) - own_host()->wall : world_time(t));
}

WRAP(int, pthread_cond_signal, pthread_cond_t *c)
{
    thread_wake(c, false);
    return 0;
}

WRAP(int, pthread_cond_broadcast, pthread_cond_t *c)
{
    thread_wake(c, true);
    return 0;
}
