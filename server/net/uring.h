/* uring.h - reads from or writes to many sockets with one system call (io_uring of Linux).
 * Nothing happens in the background. If a call would have to wait, it fails like on a non-blocking socket. So
 * when uring_make() returns, all results are there, and the caller may use its buffers again. */
#ifndef CORRAL_URING_H
#define CORRAL_URING_H

#include <stddef.h>
#include <sys/types.h>

struct uring;

/* `most` is the maximum number of calls at once, and must be a power of two. Returns NULL if the kernel has
 * no io_uring, or does not allow it here. */
struct uring *uring_new(unsigned most);
void uring_free(struct uring **uring);

/* These two only prepare a call. The next uring_make() executes all prepared calls, in any order. *result
 * then contains the result of recv() or send(), but -errno if the call failed. */
void uring_receive(struct uring *uring, int fd, void *to, size_t len, ssize_t *result);
void uring_send(struct uring *uring, int fd, const void *from, size_t len, ssize_t *result);
void uring_make(struct uring *uring);

#endif
