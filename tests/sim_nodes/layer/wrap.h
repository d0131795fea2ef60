/* wrap.h - replaces a function of the system in a simulated node.
 *
 * The Makefile collects the names from the lines that begin with WRAP, and links with --wrap for each. */
#ifndef CORRAL_SIM_WRAP_H
#define CORRAL_SIM_WRAP_H

#include <errno.h>
#include <time.h>

#include "tests/sim_nodes/layer/world.h"

#define WRAP(type, name, ...)                                                                                \
    type __real_##name(__VA_ARGS__), __wrap_##name(__VA_ARGS__);                                             \
    type __wrap_##name(__VA_ARGS__)

/* Turns -errno into what a function of the system returns. */
static inline ssize_t result_of(ssize_t result)
{
    if (result < 0)
        errno = (int)-result;
    return result < 0 ? -1 : result;
}

static inline struct host *own_host(void)
{
    return &world->hosts[self->process->host];
}

static inline int64_t ns_of(const struct timespec *t)
{
    return t->tv_sec * SECOND + t->tv_nsec;
}

static inline struct timespec timespec_of(int64_t ns)
{
    return (struct timespec){ns / SECOND, ns % SECOND};
}

/* Returns the time of the world at which the steady clocks of this host show `t`. */
static inline int64_t world_time(const struct timespec *t)
{
    return ns_of(t) - own_host()->uptime;
}

#endif
