/* link_socket.c - the TCP settings of a link, and what TCP shows about the other machine */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "server/nodes/control/control.h"
#include "server/nodes/remote/link/link_inside.h"

enum {
    LOOK_MS = 100,      /* a machine that lives acknowledges data within this time */
    LOST_MIN_MS = 1000, /* a lost packet is normal, and TCP sends it again */
};

static socklen_t address_of_member(const struct view_member *m, struct sockaddr_storage *to)
{
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)to;
    struct sockaddr_in *in = (struct sockaddr_in *)to;

    memset(to, 0, sizeof *to);
    if (m->ip_bytes == sizeof in->sin_addr) {
        in->sin_family = AF_INET;
        in->sin_port = htons(m->link_port);
        memcpy(&in->sin_addr, m->ip, sizeof in->sin_addr);
        return sizeof *in;
    }
    in6->sin6_family = AF_INET6;
    in6->sin6_port = htons(m->link_port);
    memcpy(&in6->sin6_addr, m->ip, sizeof in6->sin6_addr);
    return sizeof *in6;
}

/* Data that the other node does not acknowledge in time must never reach it. Otherwise, the system would
 * try to send it for a quarter of an hour, even after the link was closed. */
static void forget_in_time(struct link *l, int64_t most)
{
    unsigned ms = (unsigned)(most > LOST_MIN_MS ? most : LOST_MIN_MS);

    setsockopt(l->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
}

/* Returns true if the other machine acknowledges what it gets, or reports that it has no room for more.
 * After a quiet time, the last ACK is old, and the one for new data may still be under way. */
static bool is_confirmed(const struct link *l)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof info;

    return getsockopt(l->fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           (info.tcpi_unacked == 0 || info.tcpi_last_ack_recv < LOOK_MS ||
            (info.tcpi_last_data_sent < LOOK_MS && info.tcpi_retransmits == 0));
}

bool link_works(struct link *l)
{
    struct worker *w = l->links->worker;
    const struct options *o = w->exec.options;
    bool did = l->works;

    if (l->state == LINK_DOWN || l->state == LINK_CONNECTING)
        return false;
    if (l->looked_ms == w->ticks_ms)
        return l->works;
    l->looked_ms = w->ticks_ms;
    l->works = is_confirmed(l) && control_is_alive(w->server->control, &l->node);
    /* While the other node is busy, its machine may have no room for this long. The system must not end
     * the connection because of this. */
    if (l->works != did)
        forget_in_time(l, option_live(o, cluster_forward_timeout) +
                              (l->works ? option_live(o, cluster_busy_timeout) : 0));
    return l->works;
}

bool links_work(struct links *links, uint16_t member)
{
    struct link *l = links_find(links, member);

    return l != NULL && link_works(l);
}

/* With shorter pauses, Linux would give up the connection sooner. So this also sets the usual 15 minutes. */
void link_limit_backoff(int fd)
{
    enum { RTO_MAX_MS = 44 /* TCP_RTO_MAX_MS, since Linux 6.15 */ };
    int pause_ms = 1000, end_ms = 15 * 60 * 1000;

    if (setsockopt(fd, IPPROTO_TCP, RTO_MAX_MS, &pause_ms, sizeof pause_ms) == 0)
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &end_ms, sizeof end_ms);
}

bool link_open_socket(struct link *l, const struct view_member *member)
{
    struct sockaddr_storage to;
    socklen_t len = address_of_member(member, &to);
    int on = 1;

    l->fd = socket(to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (l->fd < 0)
        return false;
    setsockopt(l->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    link_limit_backoff(l->fd);
    forget_in_time(l, option_live(l->links->worker->exec.options, cluster_forward_timeout));
    l->works = false;
    l->looked_ms = 0;
    setsockopt(l->fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    return connect(l->fd, (const struct sockaddr *)&to, len) == 0 || errno == EINPROGRESS;
}
