#include "server/tls/channel.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "server/tls/identity.h"
#include "server/tls/identity_openssl.h"
#include "server/tls/seal.h"
#include "server/tls/trust.h"

enum {
    RECORD_BYTES = SSL3_RT_MAX_PLAIN_LENGTH, /* maximum length of an encrypted record */
    /* every TLS connection begins with this byte, but no request of any protocol does */
    FIRST_BYTE = SSL3_RT_HANDSHAKE,
    /* memory that OpenSSL uses for an idle connection, as measured */
    HELD_BYTES = 12 * 1024,
};

struct tls_channel {
    struct tls_identity *identity;
    SSL *ssl; /* NULL until the first byte has shown that the client uses TLS */
    const char *failure;
    int fd;
    bool asks; /* this node has opened the connection */
    bool only, open, broken;
    bool ended;                        /* the other side sends no more */
    bool more;                         /* see tls_has_more() */
    bool more_follows;                 /* more records follow the one that is being written */
    bool is_corked;                    /* the kernel may be waiting for them */
    unsigned char key[TLS_SEAL_BYTES]; /* the key of seal.h, until the handshake is finished */
};

/* ---- access to the socket: that of OpenSSL itself would cause SIGPIPE ---- */

static int note_result(BIO *bio, ssize_t n, int retry)
{
    BIO_clear_retry_flags(bio);
    if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
        BIO_set_flags(bio, retry | BIO_FLAGS_SHOULD_RETRY);
    return (int)n;
}

static int socket_read(BIO *bio, char *to, int len)
{
    struct tls_channel *ch = BIO_get_data(bio);
    ssize_t n = recv(ch->fd, to, (size_t)len, 0);

    ch->ended = n == 0;
    return note_result(bio, n, BIO_FLAGS_READ);
}

/* Flushes the corked bytes. A full socket accepts no more until it has sent them. */
static void uncork(struct tls_channel *ch)
{
    int error = errno;

    (void)setsockopt(ch->fd, IPPROTO_TCP, TCP_CORK, &(int){0}, sizeof(int));
    ch->is_corked = false;
    errno = error;
}

/* With MSG_MORE, the records of a long reply pass through the network stack together. */
static int socket_write(BIO *bio, const char *from, int len)
{
    struct tls_channel *ch = BIO_get_data(bio);
    ssize_t n = send(ch->fd, from, (size_t)len, MSG_NOSIGNAL | (ch->more_follows ? MSG_MORE : 0));

    if (n > 0)
        ch->is_corked = ch->more_follows;
    else if (ch->is_corked)
        uncork(ch);
    return note_result(bio, n, BIO_FLAGS_WRITE);
}

static long socket_control(BIO *bio, int what, long number, void *pointer)
{
    const struct tls_channel *ch = BIO_get_data(bio);

    (void)number;
    (void)pointer;
    if (what == BIO_CTRL_EOF)
        return ch != NULL && ch->ended;
    return what == BIO_CTRL_FLUSH; /* there is no buffer, so flushing always succeeds */
}

static BIO_METHOD *method;

static void make_method(void)
{
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "corral's socket");
    if (method != NULL) {
        BIO_meth_set_read(method, socket_read);
        BIO_meth_set_write(method, socket_write);
        BIO_meth_set_ctrl(method, socket_control);
    }
}

static BIO *socket_new(struct tls_channel *ch)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    BIO *bio;

    pthread_once(&once, make_method);
    if (method == NULL || (bio = BIO_new(method)) == NULL)
        return NULL;
    BIO_set_data(bio, ch);
    BIO_set_init(bio, 1);
    return bio;
}

/* ---- creating and freeing ---- */

static bool begin(struct tls_channel *ch)
{
    BIO *bio = socket_new(ch);

    if (bio == NULL || (ch->ssl = SSL_new(ch->identity->ctx)) == NULL) {
        BIO_free(bio);
        return false;
    }
    SSL_set_bio(ch->ssl, bio, bio);
    SSL_set_app_data(ch->ssl, ch->key);
    if (ch->asks)
        SSL_set_connect_state(ch->ssl);
    else
        SSL_set_accept_state(ch->ssl);
    return true;
}

struct tls_channel *tls_accept(struct tls_identity *identity, int fd, bool only)
{
    struct tls_channel *ch = malloc(sizeof *ch);

    if (ch != NULL)
        *ch = (struct tls_channel){.identity = tls_identity_hold(identity), .fd = fd, .only = only};
    return ch;
}

struct tls_channel *tls_seal(const unsigned char key[TLS_SEAL_BYTES], int fd, bool asks)
{
    struct tls_identity *identity = tls_link_identity();
    struct tls_channel *ch = identity != NULL ? tls_accept(identity, fd, true) : NULL;

    if (ch == NULL)
        return NULL;
    memcpy(ch->key, key, sizeof ch->key);
    ch->asks = asks;
    if (asks && !begin(ch))
        tls_free(&ch);
    return ch;
}

/* The certificate need not be checked here. If it were not valid, the handshake would have failed. */
bool tls_client_name(const struct tls_channel *ch, char name[TLS_NAME_MAX])
{
    X509 *certificate = ch->open && !ch->asks ? SSL_get1_peer_certificate(ch->ssl) : NULL;
    X509_NAME *subject = certificate != NULL ? X509_get_subject_name(certificate) : NULL;
    int at = subject != NULL ? X509_NAME_get_index_by_NID(subject, NID_commonName, -1) : -1;
    unsigned char *text = NULL;
    int len =
        at >= 0 ? ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at))) : 0;
    bool good = len > 0 && len < TLS_NAME_MAX && memchr(text, '\0', (size_t)len) == NULL;

    if (good) {
        memcpy(name, text, (size_t)len);
        name[len] = '\0';
    }
    OPENSSL_free(text);
    X509_free(certificate);
    return good;
}

/* Sets the name or address that the server's certificate must contain. Certificates have a separate field for
 * addresses, and only a name is sent to the server. */
static bool expect(SSL *ssl, const char *host)
{
    return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1 ||
           (SSL_set1_host(ssl, host) == 1 && SSL_set_tlsext_host_name(ssl, host) == 1);
}

struct tls_channel *tls_connect(struct tls_identity *identity, int fd, const char *host)
{
    struct tls_channel *ch = tls_accept(identity, fd, true);

    if (ch == NULL)
        return NULL;
    ch->asks = true;
    if (!begin(ch) || !expect(ch->ssl, host))
        tls_free(&ch);
    ERR_clear_error();
    return ch;
}

void tls_end(struct tls_channel *ch)
{
    if (ch->open && !ch->broken)
        (void)SSL_shutdown(ch->ssl);
    ERR_clear_error();
}

void tls_free(struct tls_channel **channel)
{
    struct tls_channel *ch = *channel;

    *channel = NULL;
    if (ch == NULL)
        return;
    tls_end(ch);
    SSL_free(ch->ssl);
    OPENSSL_cleanse(ch->key, sizeof ch->key);
    tls_identity_drop(&ch->identity);
    free(ch);
}

size_t tls_holds(const struct tls_channel *ch)
{
    return sizeof *ch + (ch->ssl != NULL ? HELD_BYTES : 0);
}

bool tls_has_more(const struct tls_channel *ch)
{
    return ch->more;
}

/* ---- the handshake ---- */

static enum tls_step fail(struct tls_channel *ch, const char *why)
{
    ch->failure = why;
    ch->broken = true;
    return TLS_FAILED;
}

/* The error of OpenSSL only says that the certificate is invalid. The result of the verification says why. */
static const char *why_not(const struct tls_channel *ch)
{
    long certificate = SSL_get_verify_result(ch->ssl);
    const char *reason = tls_reason();

    return certificate == X509_V_OK ? reason : X509_verify_cert_error_string(certificate);
}

/* Looks at the first byte without removing it from the socket, because TLS or the plain connection still has
 * to read it. */
static enum tls_step look_at_first(struct tls_channel *ch)
{
    unsigned char first;
    ssize_t n = recv(ch->fd, &first, 1, MSG_PEEK);

    if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR))
        return TLS_WANTS_READ;
    if (n <= 0)
        return TLS_GONE;
    return first == FIRST_BYTE ? TLS_OPEN : TLS_IS_PLAIN;
}

enum tls_step tls_shake_hands(struct tls_channel *ch)
{
    int result;

    if (ch->ssl == NULL) {
        enum tls_step first = look_at_first(ch);

        if (first == TLS_IS_PLAIN && ch->only)
            return fail(ch, "it does not speak TLS");
        if (first != TLS_OPEN)
            return first;
        if (!begin(ch))
            return fail(ch, "out of memory");
    }
    ERR_clear_error();
    if ((result = SSL_do_handshake(ch->ssl)) == 1) {
        ch->open = true;
        OPENSSL_cleanse(ch->key, sizeof ch->key);
        ch->more = SSL_has_pending(ch->ssl);
        return TLS_OPEN;
    }
    switch (SSL_get_error(ch->ssl, result)) {
    case SSL_ERROR_WANT_READ: return TLS_WANTS_READ;
    case SSL_ERROR_WANT_WRITE: return TLS_WANTS_WRITE;
    case SSL_ERROR_SSL: return fail(ch, why_not(ch));
    default: return fail(ch, "the connection was closed during the handshake");
    }
}

bool tls_is_open(const struct tls_channel *ch)
{
    return ch->open;
}

bool tls_has_begun(const struct tls_channel *ch)
{
    return ch->ssl != NULL;
}

const char *tls_failure(const struct tls_channel *ch)
{
    return ch->failure != NULL ? ch->failure : "";
}

/* ---- reading and writing ---- */

/* Converts an error of OpenSSL to the result and errno of recv() or send(). */
static ssize_t explain(struct tls_channel *ch, int result)
{
    switch (SSL_get_error(ch->ssl, result)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE: errno = EAGAIN; return -1;
    case SSL_ERROR_ZERO_RETURN: return 0;
    default: break;
    }
    ch->broken = true;
    ERR_clear_error();
    errno = ECONNRESET;
    return -1;
}

/* Returns false, and sets errno, if the handshake is not finished or the connection is broken. */
static bool may_speak(const struct tls_channel *ch)
{
    errno = ch->broken ? ECONNRESET : EAGAIN;
    return ch->open && !ch->broken;
}

ssize_t tls_read(struct tls_channel *ch, void *to, size_t len)
{
    size_t done;
    int result;

    if (!may_speak(ch))
        return -1;
    ERR_clear_error();
    if ((result = SSL_read_ex(ch->ssl, to, len, &done)) == 1) {
        ch->more = SSL_has_pending(ch->ssl);
        return (ssize_t)done;
    }
    ch->more = false; /* OpenSSL may still have a part of a record; the loop reports when the rest arrives */
    return explain(ch, result);
}

/* Joins small pieces in `joined`, so that they are encrypted as one record. */
static const void *join(const struct iovec *iov, int iov_len, unsigned char joined[RECORD_BYTES], size_t *len)
{
    *len = 0;
    if (iov_len == 1 || iov[0].iov_len >= RECORD_BYTES) {
        *len = iov[0].iov_len < RECORD_BYTES ? iov[0].iov_len : RECORD_BYTES;
        return iov[0].iov_base;
    }
    for (int i = 0; i < iov_len && *len < RECORD_BYTES; i++) {
        size_t room = RECORD_BYTES - *len, part = iov[i].iov_len < room ? iov[i].iov_len : room;

        memcpy(joined + *len, iov[i].iov_base, part);
        *len += part;
    }
    return joined;
}

ssize_t tls_write(struct tls_channel *ch, const struct iovec *iov, int iov_len)
{
    unsigned char joined[RECORD_BYTES];
    size_t len, done, all = 0;
    const void *from = join(iov, iov_len, joined, &len);
    int result;

    if (!may_speak(ch))
        return -1;
    ERR_clear_error();
    for (int i = 0; i < iov_len; i++)
        all += iov[i].iov_len;
    ch->more_follows = all > len;
    result = SSL_write_ex(ch->ssl, from, len, &done);
    ch->more_follows = false;
    return result == 1 ? (ssize_t)done : explain(ch, result);
}
