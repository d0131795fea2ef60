#include "server/net/uring.h"

#include <errno.h>
#include <stdlib.h>

#include <liburing.h>

#include "server/base/check.h"

struct uring {
    struct io_uring ring;
};

struct uring *uring_new(unsigned most)
{
    struct uring *u = malloc(sizeof *u);

    /* If one call fails, the kernel still executes the others. */
    if (u == NULL || io_uring_queue_init(most, &u->ring, IORING_SETUP_SUBMIT_ALL) != 0) {
        free(u);
        return NULL;
    }
    /* A system may allow io_uring_setup(), but not io_uring_enter(). */
    if (io_uring_get_events(&u->ring) != 0)
        uring_free(&u);
    return u;
}

void uring_free(struct uring **uring)
{
    if (*uring != NULL)
        io_uring_queue_exit(&(*uring)->ring);
    free(*uring);
    *uring = NULL;
}

static void prepare(struct uring *u, uint8_t verb, int fd, const void *memory, size_t len, ssize_t *result)
{
    struct io_uring_sqe *call = io_uring_get_sqe(&u->ring);

    CHECK(call != NULL);
    io_uring_prep_rw(verb, call, fd, memory, (unsigned)len, 0);
    call->msg_flags = MSG_DONTWAIT | MSG_NOSIGNAL;
    io_uring_sqe_set_data(call, result);
}

void uring_receive(struct uring *u, int fd, void *to, size_t len, ssize_t *result)
{
    prepare(u, IORING_OP_RECV, fd, to, len, result);
}

void uring_send(struct uring *u, int fd, const void *from, size_t len, ssize_t *result)
{
    prepare(u, IORING_OP_SEND, fd, from, len, result);
}

/* Stores all available results, and returns their number. */
static unsigned take_results(struct uring *u)
{
    const struct io_uring_cqe *result;
    unsigned head, n = 0;

    io_uring_for_each_cqe(&u->ring, head, result)
    {
        *(ssize_t *)io_uring_cqe_get_data(result) = result->res;
        n++;
    }
    io_uring_cq_advance(&u->ring, n);
    return n;
}

void uring_make(struct uring *u)
{
    for (unsigned left = io_uring_sq_ready(&u->ring); left > 0; left -= take_results(u)) {
        int n = io_uring_submit_and_wait(&u->ring, left);

        CHECK(n >= 0 || n == -EINTR || n == -EAGAIN || n == -EBUSY);
    }
}
