/* wrap_fortified.c - with _FORTIFY_SOURCE, the compiler replaces some calls by these functions, which check
 * their arguments. They must end in the simulated world, too. */
#include <poll.h>
#include <sys/types.h>

#include "tests/sim_nodes/layer/wrap.h"

int __wrap_open(const char *path, int flags, ...);
ssize_t __wrap_read(int fd, void *to, size_t room);
ssize_t __wrap_recv(int fd, void *to, size_t room, int flags);
int __wrap_poll(struct pollfd *fds, nfds_t len, int ms);

static void must_fit(size_t bytes, size_t buffer_size)
{
    if (bytes > buffer_size)
        world_fail("a system call may write beyond the end of its buffer");
}

WRAP(int, __open_2, const char *path, int flags)
{
    return __wrap_open(path, flags, 0);
}

WRAP(ssize_t, __read_chk, int fd, void *to, size_t room, size_t buffer_size)
{
    must_fit(room, buffer_size);
    return __wrap_read(fd, to, room);
}

WRAP(ssize_t, __recv_chk, int fd, void *to, size_t room, size_t buffer_size, int flags)
{
    must_fit(room, buffer_size);
    return __wrap_recv(fd, to, room, flags);
}

WRAP(int, __poll_chk, struct pollfd *fds, nfds_t len, int ms, size_t buffer_size)
{
    must_fit(len * sizeof *fds, buffer_size);
    return __wrap_poll(fds, len, ms);
}
