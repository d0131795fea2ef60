/* channel.h - encrypts one connection: it stands between the connection's socket and its buffers.
 * Only one thread at a time may use a channel. tls_read() and tls_write() return the same as recv() and
 * writev(), including errno, so callers need not know whether the connection is encrypted. */
#ifndef CORRAL_TLS_CHANNEL_H
#define CORRAL_TLS_CHANNEL_H

#include <sys/types.h>
#include <sys/uio.h>

struct tls_channel;
struct tls_identity;

enum tls_step {
    TLS_OPEN,        /* the handshake is finished */
    TLS_WANTS_READ,  /* the client has to send more first */
    TLS_WANTS_WRITE, /* the socket has to accept more bytes first */
    TLS_IS_PLAIN,    /* the client does not use TLS, which is allowed here */
    TLS_GONE,        /* the client disconnected without sending anything, for example a port check */
    TLS_FAILED       /* tls_failure() returns the reason */
};

/* Creates a channel for a client that has just connected. If `only` is true, the client must use TLS. Returns
 * NULL if memory is short. */
struct tls_channel *tls_accept(struct tls_identity *identity, int fd, bool only);
/* Frees the channel. Announces the end of the connection to the other side, if the handshake is finished.
 * Does not close the socket. */
void tls_free(struct tls_channel **channel);

/* Does the next step of the handshake. This is the expensive part: a step takes up to a millisecond. */
enum tls_step tls_shake_hands(struct tls_channel *channel);
bool tls_is_open(const struct tls_channel *channel);
/* Returns true if the expensive part of the handshake is done or has begun. */
bool tls_has_begun(const struct tls_channel *channel);
const char *tls_failure(const struct tls_channel *channel);
enum { TLS_NAME_MAX = 256 };
/* Gets the common name (CN) from the client's certificate. Returns false if the client has sent no
 * certificate, or if the certificate has no common name. */
bool tls_client_name(const struct tls_channel *channel, char name[TLS_NAME_MAX]);

ssize_t tls_read(struct tls_channel *channel, void *to, size_t len);
/* Writes some of the bytes. The caller must write the rest as soon as it can, because the kernel waits for
 * it. If it fails with EAGAIN, the caller must try again with the same bytes; there may be more behind them.
 */
ssize_t tls_write(struct tls_channel *channel, const struct iovec *iov, int iov_len);
/* Returns true if TLS has taken bytes out of the socket that the caller has not read yet. The event loop does
 * not report these. */
bool tls_has_more(const struct tls_channel *channel);
/* The caller will write no more: announces the end of the connection to the other side. */
void tls_end(struct tls_channel *channel);

/* Returns roughly how many bytes of memory the channel uses. */
size_t tls_holds(const struct tls_channel *channel);

#endif
