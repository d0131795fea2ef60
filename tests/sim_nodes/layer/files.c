/* files.c - the descriptors of a simulated process, and waiting until they are ready. */
#include <errno.h>

#include "tests/sim_nodes/layer/world.h"

struct file *file_new(enum file_kind kind)
{
    struct file *f = world_alloc(sizeof *f);

    *f = (struct file){.kind = kind, .rings = NEVER};
    return f;
}

int file_open(struct file *file)
{
    struct process *p = self->process;
    unsigned i = 0;

    while (i < p->files_len && p->files[i] != NULL)
        i++;
    if (i == FILES)
        world_fail("a process has too many files");
    p->files_len += i == p->files_len;
    p->files[i] = file;
    file->process = p;
    file->own.host = p->host;
    return FIRST_FD + (int)i;
}

struct file *file_of(int fd)
{
    return fd >= FIRST_FD && fd < FIRST_FD + FILES ? self->process->files[fd - FIRST_FD] : NULL;
}

void file_close(struct process *process, int fd)
{
    struct file *f = process->files[fd - FIRST_FD];

    process->files[fd - FIRST_FD] = NULL;
    f->process = NULL;
    if (f->kind == FILE_STREAM || f->kind == FILE_LISTENER || f->kind == FILE_DATAGRAM)
        net_close(f);
}

void file_changed(const struct file *file)
{
    if (file->process != NULL)
        file->process->has_news = true;
}

/* Returns the events that this epoll reports for the file, which may be NULL. */
static uint32_t reported(const struct file *epoll, const struct file *f)
{
    return f != NULL && f->epoll == epoll ? file_events(f) & (f->interest.events | EPOLLERR | EPOLLHUP) : 0;
}

static bool has_ready_file(const struct file *epoll)
{
    const struct process *p = epoll->process;

    for (unsigned i = 0; p != NULL && i < p->files_len; i++) {
        if (reported(epoll, p->files[i]) != 0)
            return true;
    }
    return false;
}

uint32_t file_events(const struct file *f)
{
    switch (f->kind) {
    case FILE_STREAM:
    case FILE_LISTENER:
    case FILE_DATAGRAM: return net_events(f);
    case FILE_EVENT: return f->count > 0 ? EPOLLIN : 0;
    case FILE_TIMER: return f->rings <= world->now ? EPOLLIN : 0;
    case FILE_SIGNAL: return f->process != NULL && f->process->signals != 0 ? EPOLLIN : 0;
    case FILE_EPOLL: return has_ready_file(f) ? EPOLLIN : 0;
    }
    return 0;
}

int file_watch(int epoll, int verb, int fd, const struct epoll_event *interest)
{
    struct file *e = file_of(epoll), *f = file_of(fd);

    if (e == NULL || f == NULL)
        return -EBADF;
    if (verb == EPOLL_CTL_ADD && f->epoll != NULL && f->epoll != e && f->epoll->process != NULL)
        world_fail("two epolls watch one file");
    if ((verb == EPOLL_CTL_ADD) == (f->epoll == e))
        return verb == EPOLL_CTL_ADD ? -EEXIST : -ENOENT;
    f->epoll = verb == EPOLL_CTL_DEL ? NULL : e;
    if (verb != EPOLL_CTL_DEL)
        f->interest = *interest;
    file_changed(f);
    return 0;
}

/* The order of the events is a matter of chance. */
static int collect(const struct file *epoll, struct epoll_event *events, int most)
{
    const struct process *p = self->process;
    unsigned first = (unsigned)world_random(p->files_len);
    int n = 0;

    for (unsigned i = 0; i < p->files_len && n < most; i++) {
        const struct file *f = p->files[(first + i) % p->files_len];
        uint32_t found = reported(epoll, f);

        if (found != 0)
            events[n++] = (struct epoll_event){found, f->interest.data};
    }
    return n;
}

/* Also a thread that has work lets the others run first, or it could keep the time from passing. */
int file_wait(int epoll, struct epoll_event *events, int most, int64_t until)
{
    struct file *e = file_of(epoll);

    if (until <= world->now || has_ready_file(e)) {
        thread_wait(world->now + US + world_random(20 * US));
    } else {
        self->watches[self->watches_len++] = (struct watch){e, EPOLLIN};
        thread_wait(until);
    }
    return collect(e, events, most);
}
