/* wrap_files.c - the disk, signals, timers and event loops of a simulated node. Files on the disk are real
 * ones. */
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "tests/sim_nodes/layer/disk.h"
#include "tests/sim_nodes/layer/wrap.h"

/* ---- the disk ---- */

static int open_boot_id(void)
{
    char id[40];
    int len = snprintf(id, sizeof id, "00000000-0000-4000-8000-%012u\n", 1 + own_host()->power_cuts);
    int fd = memfd_create("boot_id", MFD_CLOEXEC);

    if (fd < 0 || syscall(SYS_pwrite64, fd, id, len, 0) < 0) /* also if the disk is full */
        world_fail("cannot make a boot id");
    return fd;
}

/* A file without the permission to write is read-only, even if root runs the tests. */
static bool is_refused(int directory, const char *path, int flags)
{
    struct stat file;

    return (flags & O_ACCMODE) != O_RDONLY && fstatat(directory, path, &file, 0) == 0 &&
           !(file.st_mode & S_IWUSR);
}

WRAP(int, openat, int directory, const char *path, int flags, ...)
{
    va_list more;
    mode_t mode;

    va_start(more, flags);
    mode = flags & O_CREAT ? va_arg(more, mode_t) : 0;
    va_end(more);
    return is_refused(directory, path, flags) ? (int)result_of(-EACCES)
                                              : __real_openat(directory, path, flags, mode);
}

/* What /proc says about the process and the machine differs from run to run. */
WRAP(int, open, const char *path, int flags, ...)
{
    va_list more;
    mode_t mode;
    int fd;

    va_start(more, flags);
    mode = flags & O_CREAT ? va_arg(more, mode_t) : 0;
    va_end(more);
    if (strcmp(path, "/proc/sys/kernel/random/boot_id") == 0)
        return open_boot_id();
    if (strncmp(path, "/proc/", 6) == 0)
        return (int)result_of(-ENOENT);
    if (is_refused(AT_FDCWD, path, flags))
        return (int)result_of(-EACCES);
    fd = __real_open(path, flags, mode);
    if (fd >= 0 && (flags & O_EXCL))
        disk_note_synced(fd, 0);
    return fd;
}

WRAP(ssize_t, pwrite, int fd, const void *data, size_t len, off_t at)
{
    return disk_has_room(fd, at, len) ? __real_pwrite(fd, data, len, at) : result_of(-ENOSPC);
}

WRAP(int, close, int fd)
{
    if (file_of(fd) == NULL)
        return __real_close(fd);
    file_close(self->process, fd);
    return 0;
}

/* ---- signals, timers and events ---- */

WRAP(int, signalfd, int fd, const sigset_t *signals, int flags)
{
    (void)fd, (void)signals, (void)flags;
    return file_open(file_new(FILE_SIGNAL));
}

WRAP(int, sigpending, sigset_t *signals)
{
    sigemptyset(signals);
    for (int number = 1; number < 64; number++) {
        if (self->process->signals >> number & 1)
            sigaddset(signals, number);
    }
    return 0;
}

WRAP(int, timerfd_create, int which, int flags)
{
    (void)which, (void)flags;
    return file_open(file_new(FILE_TIMER));
}

WRAP(int, timerfd_settime, int fd, int flags, const struct itimerspec *t, struct itimerspec *old)
{
    struct file *timer = file_of(fd);
    int64_t rings = world_time(&t->it_value);

    if (flags != TFD_TIMER_ABSTIME || ns_of(&t->it_interval) != 0 || old != NULL)
        world_fail("a kind of timer that is not simulated");
    if (rings != timer->rings)
        world_plan(timer->rings = rings, timer, NULL);
    return 0;
}

WRAP(int, eventfd, unsigned count, int flags)
{
    struct file *f = file_new(FILE_EVENT);

    (void)flags;
    f->count = count;
    return file_open(f);
}

WRAP(int, eventfd_write, int fd, eventfd_t more)
{
    struct file *f = file_of(fd);

    if (f == NULL)
        return (int)result_of(-EBADF);
    f->count += more;
    file_changed(f);
    thread_may_be_preempted();
    return 0;
}

WRAP(ssize_t, write, int fd, const void *data, size_t len)
{
    eventfd_t more;

    if (fd < FIRST_FD)
        return disk_has_room(fd, lseek(fd, 0, SEEK_CUR), len) ? __real_write(fd, data, len)
                                                              : result_of(-ENOSPC);
    if (file_of(fd) != NULL && file_of(fd)->kind != FILE_EVENT)
        world_fail("write() to a socket");
    memcpy(&more, data, sizeof more);
    return __wrap_eventfd_write(fd, more) == 0 ? (ssize_t)len : -1;
}

WRAP(ssize_t, read, int fd, void *to, size_t room)
{
    struct file *f = file_of(fd);
    struct signalfd_siginfo info = {0};
    uint64_t count;

    if (f == NULL)
        return __real_read(fd, to, room);
    if (f->kind != FILE_SIGNAL && f->kind != FILE_TIMER && f->kind != FILE_EVENT)
        world_fail("read() from a socket");
    if (file_events(f) == 0)
        return result_of(-EAGAIN);
    if (f->kind == FILE_SIGNAL) {
        info.ssi_signo = (uint32_t)__builtin_ctzll(f->process->signals);
        f->process->signals &= f->process->signals - 1;
        memcpy(to, &info, sizeof info);
        return sizeof info;
    }
    count = f->kind == FILE_TIMER ? 1 : f->count;
    f->count = 0;
    f->rings = NEVER;
    memcpy(to, &count, sizeof count);
    return sizeof count;
}

WRAP(int, eventfd_read, int fd, eventfd_t *count)
{
    return __wrap_read(fd, count, sizeof *count) < 0 ? -1 : 0;
}

/* ---- waiting ---- */

static int64_t deadline(int ms)
{
    return ms < 0 ? NEVER : world->now + ms * MS;
}

WRAP(int, epoll_create1, int flags)
{
    (void)flags;
    return file_open(file_new(FILE_EPOLL));
}

WRAP(int, epoll_ctl, int epoll, int verb, int fd, struct epoll_event *interest)
{
    return (int)result_of(file_watch(epoll, verb, fd, interest));
}

WRAP(int, epoll_wait, int epoll, struct epoll_event *events, int most, int ms)
{
    return file_wait(epoll, events, most, deadline(ms));
}

/* The bits of poll() are the same as those of epoll. */
WRAP(int, poll, struct pollfd *fds, nfds_t len, int ms)
{
    int found = 0;

    for (nfds_t i = 0; i < len; i++) {
        if (i == WATCHES || file_of(fds[i].fd) == NULL)
            world_fail("poll() of a real file, or of too many");
        self->watches[self->watches_len++] = (struct watch){file_of(fds[i].fd), (uint32_t)fds[i].events};
    }
    self->process->has_news = true;
    thread_wait(deadline(ms));
    for (nfds_t i = 0; i < len; i++) {
        fds[i].revents = (short)((int)file_events(file_of(fds[i].fd)) & (fds[i].events | POLLERR | POLLHUP));
        found += fds[i].revents != 0;
    }
    return found;
}
