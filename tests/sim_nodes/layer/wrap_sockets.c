/* wrap_sockets.c - the sockets of a simulated node. It gets no real ones, so nothing leaves the simulation.
 */
#include <netinet/in.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <linux/errqueue.h>
#include <linux/sockios.h>
#include <linux/tcp.h>

#include "tests/sim_nodes/layer/wrap.h"

enum { NETWORK = 0x7f000100 }; /* 127.0.1.0 */

static struct file *socket_of(int fd)
{
    struct file *s = file_of(fd);

    if (s == NULL)
        world_fail("a node uses a socket that is not open");
    return s;
}

static struct place place_of(const struct sockaddr *address)
{
    const struct sockaddr_in *in = (const struct sockaddr_in *)(const void *)address;
    uint32_t host = ntohl(in->sin_addr.s_addr) - NETWORK;

    if (address->sa_family != AF_INET || host >= HOSTS)
        world_fail("an address that no simulated host has");
    return (struct place){(uint16_t)host, ntohs(in->sin_port)};
}

static void put_place(struct place place, void *to, socklen_t *len)
{
    struct sockaddr_in in = {.sin_family = AF_INET,
                             .sin_port = htons(place.port),
                             .sin_addr = {htonl(NETWORK + (uint32_t)place.host)}};

    if (to != NULL)
        memcpy(to, &in, *len = sizeof in);
}

/* ---- connections ---- */

WRAP(int, socket, int family, int type, int protocol)
{
    (void)protocol;
    if (family != AF_INET || !(type & SOCK_NONBLOCK))
        return (int)result_of(-EAFNOSUPPORT);
    return file_open(
        file_new((type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) == SOCK_DGRAM ? FILE_DATAGRAM : FILE_STREAM));
}

WRAP(int, bind, int fd, const struct sockaddr *address, socklen_t len)
{
    (void)len;
    return (int)result_of(net_bind(socket_of(fd), place_of(address).port));
}

WRAP(int, listen, int fd, int backlog)
{
    (void)backlog;
    socket_of(fd)->kind = FILE_LISTENER;
    return 0;
}

WRAP(int, connect, int fd, const struct sockaddr *address, socklen_t len)
{
    (void)len;
    net_connect(socket_of(fd), place_of(address));
    return (int)result_of(-EINPROGRESS);
}

WRAP(int, accept4, int fd, struct sockaddr *address, socklen_t *len, int flags)
{
    struct file *s = net_accept(socket_of(fd));

    (void)flags;
    if (s == NULL)
        return (int)result_of(-EAGAIN);
    put_place(s->alias != 0 ? (struct place){HOSTS + s->alias, s->other.port} : s->other, address, len);
    return file_open(s);
}

WRAP(int, getsockname, int fd, struct sockaddr *address, socklen_t *len)
{
    put_place(socket_of(fd)->own, address, len);
    return 0;
}

WRAP(int, shutdown, int fd, int how)
{
    if (how != SHUT_RD)
        net_shut_down(socket_of(fd));
    return 0;
}

/* Other options change nothing that a node could notice here. */
WRAP(int, setsockopt, int fd, int level, int name, const void *value, socklen_t len)
{
    enum { RTO_MAX_MS = 44 };

    (void)len;
    if (level == IPPROTO_TCP && name == RTO_MAX_MS)
        socket_of(fd)->longest_pause = *(const unsigned *)value * MS;
    if (level == IPPROTO_TCP && name == TCP_USER_TIMEOUT)
        socket_of(fd)->user_timeout = *(const unsigned *)value * MS;
    if (level == SOL_SOCKET && name == SO_LINGER)
        socket_of(fd)->resets_at_close = ((const struct linger *)value)->l_onoff;
    return 0;
}

WRAP(int, getsockopt, int fd, int level, int name, void *value, socklen_t *len)
{
    struct file *s = socket_of(fd);

    memset(value, 0, *len);
    if (level == SOL_SOCKET && name == SO_ERROR) {
        *(int *)value = s->error;
        s->error = 0;
    } else if (level == IPPROTO_TCP && name == TCP_INFO) {
        struct tcp_info info = {.tcpi_unacked = s->unacked_since != 0,
                                .tcpi_last_data_sent = (uint32_t)((world->now - s->last_sent) / MS),
                                .tcpi_last_ack_recv = (uint32_t)((world->now - s->last_ack) / MS),
                                .tcpi_retransmits = s->pause > 200 * MS, /* the first one was lost, too */
                                .tcpi_snd_wnd = 1};

        memcpy(value, &info, *len < sizeof info ? *len : sizeof info);
    } else {
        world_fail("an option of sockets that is not simulated");
    }
    return 0;
}

WRAP(int, ioctl, int fd, unsigned long request, ...)
{
    const struct file *s = file_of(fd);
    va_list more;

    if (s == NULL || (request != FIONREAD && request != SIOCOUTQ && request != SIOCOUTQNSD))
        return (int)result_of(-ENOTTY);
    va_start(more, request);
    *va_arg(more, int *) = (int)(request == FIONREAD ? s->in.bytes : s->out.bytes);
    va_end(more);
    return 0;
}

/* ---- streams ---- */

WRAP(ssize_t, sendmsg, int fd, const struct msghdr *message, int flags)
{
    ssize_t sent = 0;

    (void)flags;
    thread_may_be_preempted();
    for (const struct iovec *part = message->msg_iov; part < message->msg_iov + message->msg_iovlen; part++) {
        ssize_t n = net_send(socket_of(fd), part->iov_base, part->iov_len);

        if (n < 0)
            return sent > 0 ? sent : result_of(n);
        sent += n;
        if ((size_t)n < part->iov_len)
            break;
    }
    return sent;
}

WRAP(ssize_t, send, int fd, const void *data, size_t len, int flags)
{
    (void)flags;
    thread_may_be_preempted();
    return result_of(net_send(socket_of(fd), data, len));
}

WRAP(ssize_t, recv, int fd, void *to, size_t room, int flags)
{
    ssize_t n = (flags & MSG_PEEK ? net_peek : net_receive)(socket_of(fd), to, room);

    if (flags & ~(MSG_DONTWAIT | MSG_PEEK))
        world_fail("a flag of recv() that is not simulated");
    thread_may_be_preempted();
    return result_of(n);
}

/* ---- datagrams ---- */

WRAP(ssize_t, sendto, int fd, const void *data, size_t len, int flags, const struct sockaddr *to,
     socklen_t to_len)
{
    (void)flags, (void)to_len;
    net_send_datagram(socket_of(fd), place_of(to), data, len);
    return (ssize_t)len;
}

/* Fills in the message, with one note of the kernel. Frees the packet, and returns its length. */
static unsigned deliver(struct net_packet *p, struct msghdr *message, int level, int type, const void *note,
                        size_t size)
{
    struct cmsghdr *c = CMSG_FIRSTHDR(message);
    size_t len = p->len < message->msg_iov->iov_len ? p->len : message->msg_iov->iov_len;

    put_place(p->from, message->msg_name, &message->msg_namelen);
    memcpy(message->msg_iov->iov_base, p->data, len);
    *c = (struct cmsghdr){.cmsg_len = CMSG_LEN(size), .cmsg_level = level, .cmsg_type = type};
    memcpy(CMSG_DATA(c), note, size);
    message->msg_controllen = CMSG_SPACE(size);
    packet_free(p);
    return (unsigned)len;
}

WRAP(ssize_t, recvmsg, int fd, struct msghdr *message, int flags)
{
    static const struct sock_extended_err refused = {.ee_errno = ECONNREFUSED,
                                                     .ee_origin = SO_EE_ORIGIN_ICMP};
    struct net_packet *p = packets_take(&socket_of(fd)->errors);

    if (!(flags & MSG_ERRQUEUE))
        world_fail("recvmsg() is only simulated for errors");
    return p != NULL ? deliver(p, message, IPPROTO_IP, IP_RECVERR, &refused, sizeof refused)
                     : result_of(-EAGAIN);
}

WRAP(int, recvmmsg, int fd, struct mmsghdr *messages, unsigned most, int flags, struct timespec *timeout)
{
    unsigned n = 0;

    (void)flags, (void)timeout;
    for (struct net_packet *p; n < most && (p = packets_take(&socket_of(fd)->in)) != NULL; n++) {
        struct timespec at = timespec_of(p->arrives + own_host()->wall);

        messages[n].msg_len = deliver(p, &messages[n].msg_hdr, SOL_SOCKET, SCM_TIMESTAMPNS, &at, sizeof at);
    }
    return n > 0 ? (int)n : (int)result_of(-EAGAIN);
}
