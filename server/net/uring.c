#include "server/net/uring.h"

#include <stdlib.h>

#if defined(__linux__) && defined(__has_include)
#if __has_include(<linux/io_uring.h>)
#include <linux/io_uring.h>
#endif
#endif

#ifdef IORING_SETUP_SUBMIT_ALL /* defined by the headers of Linux 5.18 or later */

#include <errno.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "server/base/check.h"

/* Both rings are shared with the kernel: one contains the prepared calls, the other their results. */
struct uring {
    int fd;
    unsigned asked; /* number of calls since the last uring_make() */
    unsigned tail;  /* position of the next call */
    unsigned mask, results_mask;
    _Atomic unsigned *calls_tail, *results_head, *results_tail;
    struct io_uring_sqe *calls;
    struct io_uring_cqe *results;
    void *rings;
    size_t rings_bytes, calls_bytes;
};

static void *map(const struct uring *u, size_t bytes, off_t what)
{
    void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, u->fd, what);

    return memory != MAP_FAILED ? memory : NULL;
}

static bool map_rings(struct uring *u, const struct io_uring_params *p)
{
    size_t calls_end = p->sq_off.array + p->sq_entries * sizeof(uint32_t);
    size_t results_end = p->cq_off.cqes + p->cq_entries * sizeof *u->results;
    uint8_t *rings;
    uint32_t *order;

    if (!(p->features & IORING_FEAT_SINGLE_MMAP))
        return false;
    u->rings_bytes = calls_end > results_end ? calls_end : results_end;
    u->calls_bytes = p->sq_entries * sizeof *u->calls;
    if ((u->rings = rings = map(u, u->rings_bytes, IORING_OFF_SQ_RING)) == NULL ||
        (u->calls = map(u, u->calls_bytes, IORING_OFF_SQES)) == NULL)
        return false;
    u->mask = p->sq_entries - 1;
    u->results_mask = p->cq_entries - 1;
    u->calls_tail = (void *)(rings + p->sq_off.tail);
    u->results_head = (void *)(rings + p->cq_off.head);
    u->results_tail = (void *)(rings + p->cq_off.tail);
    u->results = (void *)(rings + p->cq_off.cqes);
    order = (void *)(rings + p->sq_off.array);
    for (uint32_t i = 0; i < p->sq_entries; i++)
        order[i] = i;
    return true;
}

struct uring *uring_new(unsigned most)
{
    /* If one call fails, the kernel still executes the others. */
    struct io_uring_params params = {.flags = IORING_SETUP_SUBMIT_ALL};
    struct uring *u = calloc(1, sizeof *u);

    if (u == NULL)
        return NULL;
    u->fd = (int)syscall(__NR_io_uring_setup, most, &params);
    /* A system may allow io_uring_setup(), but not io_uring_enter(), so both are tried. */
    if (u->fd < 0 || !map_rings(u, &params) || syscall(__NR_io_uring_enter, u->fd, 0, 0, 0, NULL, 0) != 0)
        uring_free(&u);
    return u;
}

void uring_free(struct uring **uring)
{
    struct uring *u = *uring;

    *uring = NULL;
    if (u == NULL)
        return;
    if (u->calls != NULL)
        munmap(u->calls, u->calls_bytes);
    if (u->rings != NULL)
        munmap(u->rings, u->rings_bytes);
    if (u->fd >= 0)
        close(u->fd);
    free(u);
}

static void ask(struct uring *u, uint8_t verb, int fd, const void *memory, size_t len, ssize_t *result)
{
    CHECK(u->asked <= u->mask);
    u->calls[u->tail & u->mask] = (struct io_uring_sqe){
        .opcode = verb,
        .fd = fd,
        .addr = (uintptr_t)memory,
        .len = (uint32_t)len,
        .msg_flags = MSG_DONTWAIT | MSG_NOSIGNAL,
        .user_data = (uintptr_t)result,
    };
    u->tail++;
    u->asked++;
}

void uring_receive(struct uring *u, int fd, void *to, size_t len, ssize_t *result)
{
    ask(u, IORING_OP_RECV, fd, to, len, result);
}

void uring_send(struct uring *u, int fd, const void *from, size_t len, ssize_t *result)
{
    ask(u, IORING_OP_SEND, fd, from, len, result);
}

/* Stores all available results, and returns their number. */
static unsigned take_results(struct uring *u)
{
    unsigned head = atomic_load_explicit(u->results_head, memory_order_relaxed);
    /* pairs with the store of the kernel */
    unsigned tail = atomic_load_explicit(u->results_tail, memory_order_acquire);
    unsigned n = tail - head;

    for (; head != tail; head++) {
        const struct io_uring_cqe *result = &u->results[head & u->results_mask];

        *(ssize_t *)(uintptr_t)result->user_data = result->res;
    }
    atomic_store_explicit(u->results_head, head, memory_order_release);
    return n;
}

void uring_make(struct uring *u)
{
    unsigned left = u->asked, unmade = u->asked;

    /* pairs with the load of the kernel */
    atomic_store_explicit(u->calls_tail, u->tail, memory_order_release);
    while (left > 0) {
        long n = syscall(__NR_io_uring_enter, u->fd, unmade, left, IORING_ENTER_GETEVENTS, NULL, 0);

        CHECK(n >= 0 || errno == EINTR || errno == EAGAIN || errno == EBUSY);
        unmade -= n > 0 ? (unsigned)n : 0;
        left -= take_results(u);
    }
    u->asked = 0;
}

#else

struct uring *uring_new(unsigned most)
{
    (void)most;
    return NULL;
}

void uring_free(struct uring **uring)
{
    *uring = NULL;
}

void uring_receive(struct uring *u, int fd, void *to, size_t len, ssize_t *result)
{
    (void)u, (void)fd, (void)to, (void)len, (void)result;
}

void uring_send(struct uring *u, int fd, const void *from, size_t len, ssize_t *result)
{
    (void)u, (void)fd, (void)from, (void)len, (void)result;
}

void uring_make(struct uring *u)
{
    (void)u;
}

#endif
