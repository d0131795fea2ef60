#include "server/nodes/control/neighbours.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <unistd.h>

#include <xxhash.h>

#include "server/nodes/near/loans.h"

enum {
    VISITORS_MAX = 64,
    SEATS_KEPT = 32,         /* voters on this machine, including earlier ones */
    LISTENER = VISITORS_MAX, /* numbers for epoll, beside those of the visitors */
    TIMER,
    EVENTS = 16,
    RETRY_MS = 500
};

/* The message that a process sends once over such a connection. The descriptor of loans_memory() comes
 * with it. */
struct saying {
    uint64_t name;
    int64_t now_ms; /* by the clock of the sender, because a container may have a clock of its own */
};

/* A process that has connected to this node, because this node is a voter. */
struct visitor {
    int fd;        /* -1: no connection */
    uint64_t name; /* 0: the process has not sent its name yet */
    int loans;
    int64_t ahead_ms; /* how much its clock is ahead of ours, at most */
    int64_t lent_until_ms;
    bool ended; /* its process has ended, but its leases last until `lent_until_ms` */
};

struct neighbours {
    int epoll, listener, timer;
    uint8_t identity[VIEW_CLUSTER_BYTES];
    struct address self;
    struct visitor visitors[VISITORS_MAX];
    /* connections of this node to voters; fd -1: none */
    struct {
        struct address at;
        int fd;
    } seats[SEATS_KEPT];
    int loans; /* the loans of this node */
    int64_t next_ms;
};

/* Writes the address of a node's socket. Only nodes of the same cluster look for this name. It is an
 * abstract name: it is in no folder, and disappears with the process. */
static socklen_t name_of(const struct neighbours *n, const struct address *node, struct sockaddr_un *out)
{
    uint64_t hash = XXH3_64bits_withSeed(n->identity, sizeof n->identity, node->port);
    char text[sizeof out->sun_path];
    size_t len = 0;

    hash = XXH3_64bits_withSeed(node->ip, sizeof node->ip, hash);
    text[len++] = '\0';
    memcpy(text + len, "corral-", 7);
    for (len += 7; len < 8 + 16; hash >>= 4)
        text[len++] = "0123456789abcdef"[hash & 15];
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(out->sun_path, text, len);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
}

static int new_socket(void)
{
    return socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

static bool watch(const struct neighbours *n, int fd, uint64_t what)
{
    struct epoll_event event = {.events = EPOLLIN, .data.u64 = what};

    return epoll_ctl(n->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

static void leave(struct visitor *visitor)
{
    if (visitor->fd >= 0)
        close(visitor->fd);
    if (visitor->loans >= 0)
        close(visitor->loans);
    *visitor = (struct visitor){.fd = -1, .loans = -1};
}

struct neighbours *neighbours_new(const uint8_t identity[VIEW_CLUSTER_BYTES], const struct address *self,
                                  int loans)
{
    struct neighbours *n = calloc(1, sizeof *n);
    struct sockaddr_un name;
    socklen_t len;

    if (n == NULL)
        return NULL;
    memcpy(n->identity, identity, sizeof n->identity);
    n->self = *self;
    n->loans = loans;
    for (size_t i = 0; i < VISITORS_MAX; i++)
        n->visitors[i] = (struct visitor){.fd = -1, .loans = -1};
    for (size_t i = 0; i < SEATS_KEPT; i++)
        n->seats[i].fd = -1;
    n->epoll = epoll_create1(EPOLL_CLOEXEC);
    n->listener = new_socket();
    n->timer = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    len = name_of(n, self, &name);
    if (n->epoll < 0 || n->listener < 0 || bind(n->listener, (struct sockaddr *)&name, len) != 0 ||
        listen(n->listener, VISITORS_MAX) != 0 || n->timer < 0 || !watch(n, n->listener, LISTENER) ||
        !watch(n, n->timer, TIMER))
        neighbours_free(&n);
    return n;
}

void neighbours_free(struct neighbours **neighbours)
{
    struct neighbours *n = *neighbours;

    *neighbours = NULL;
    if (n == NULL)
        return;
    for (size_t i = 0; i < VISITORS_MAX; i++)
        leave(&n->visitors[i]);
    for (size_t i = 0; i < SEATS_KEPT; i++)
        if (n->seats[i].fd >= 0)
            close(n->seats[i].fd);
    if (n->listener >= 0)
        close(n->listener);
    if (n->timer >= 0)
        close(n->timer);
    if (n->epoll >= 0)
        close(n->epoll);
    free(n);
}

int neighbours_fd(const struct neighbours *n)
{
    return n != NULL ? n->epoll : -1;
}

/* ---- connections to this node, which is a voter ---- */

static bool is_ours(int fd)
{
    struct ucred who;
    socklen_t len = sizeof who;

    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &len) == 0 && who.uid == geteuid();
}

static void let_in(struct neighbours *n)
{
    int fd;

    while ((fd = accept4(n->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0) {
        size_t i = 0;

        while (i < VISITORS_MAX && (n->visitors[i].fd >= 0 || n->visitors[i].ended))
            i++;
        if (i == VISITORS_MAX || !is_ours(fd) || !watch(n, fd, i))
            close(fd);
        else
            n->visitors[i] = (struct visitor){.fd = fd, .loans = -1};
    }
}

static void ring_at(const struct neighbours *n, int64_t in_ms)
{
    struct itimerspec when = {.it_value = {.tv_sec = in_ms / 1000, .tv_nsec = in_ms % 1000 * 1000000 + 1}};

    timerfd_settime(n->timer, 0, &when, NULL);
}

/* Reports the processes that have ended, as soon as all their loans have expired. */
static void end(struct neighbours *n, struct cluster *cluster, int64_t now_ms)
{
    int64_t next = INT64_MAX;

    for (size_t i = 0; i < VISITORS_MAX; i++) {
        struct visitor *visitor = &n->visitors[i];

        if (!visitor->ended)
            continue;
        if (now_ms >= visitor->lent_until_ms) {
            cluster_process_ended(cluster, visitor->name);
            leave(visitor);
        } else if (visitor->lent_until_ms - now_ms < next) {
            next = visitor->lent_until_ms - now_ms;
        }
    }
    if (next != INT64_MAX)
        ring_at(n, next);
}

/* The timer has fired. */
static void ring(struct neighbours *n, struct cluster *cluster, int64_t now_ms)
{
    uint64_t rings;

    (void)!read(n->timer, &rings, sizeof rings);
    end(n, cluster, now_ms);
}

/* Room for one descriptor that comes with a message. Because of the alignment, the kernel may put two there.
 */
union descriptor_room {
    struct cmsghdr aligned;
    char bytes[CMSG_SPACE(sizeof(int))];
};

/* Returns the descriptor if there is only one. Otherwise closes all of them and returns -1. */
static int only_one(const struct cmsghdr *with)
{
    size_t count = (with->cmsg_len - CMSG_LEN(0)) / sizeof(int);
    int fd = -1;

    for (size_t i = 0; i < count; i++) {
        memcpy(&fd, CMSG_DATA(with) + i * sizeof fd, sizeof fd);
        if (count > 1)
            close(fd);
    }
    return count == 1 ? fd : -1;
}

static ssize_t receive(int fd, struct saying *said, int *loans)
{
    struct iovec bytes = {said, sizeof *said};
    union descriptor_room room;
    struct msghdr m = {
        .msg_iov = &bytes, .msg_iovlen = 1, .msg_control = room.bytes, .msg_controllen = sizeof room.bytes};
    ssize_t got = recvmsg(fd, &m, MSG_CMSG_CLOEXEC);
    const struct cmsghdr *with = got > 0 ? CMSG_FIRSTHDR(&m) : NULL;

    if (with != NULL && with->cmsg_level == SOL_SOCKET && with->cmsg_type == SCM_RIGHTS)
        *loans = only_one(with);
    return got;
}

/* Another node on this machine has sent its name and its list of loans, or has ended. If it has ended, the
 * list says until when its loans last. */
static void hear(struct neighbours *n, struct visitor *visitor, struct cluster *cluster, int64_t now_ms)
{
    struct saying said = {0};
    int loans = -1;
    ssize_t got = receive(visitor->fd, &said, &loans);

    if (got < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (got == sizeof said && visitor->name == 0 && said.name != 0 && loans >= 0) {
        visitor->name = said.name;
        visitor->loans = loans;
        visitor->ahead_ms = said.now_ms - now_ms;
        return;
    }
    if (loans >= 0)
        close(loans);
    /* The connection has closed, and the process had sent nothing unexpected before. */
    if (got == 0 && visitor->name != 0 && loans_last(visitor->loans, &visitor->lent_until_ms)) {
        close(visitor->fd);
        visitor->fd = -1;
        visitor->ended = true;
        visitor->lent_until_ms -= visitor->ahead_ms;
        end(n, cluster, now_ms);
    } else {
        leave(visitor);
    }
}

/* ---- connections of this node to voters ---- */

/* Returns true if the other end has closed. It never sends anything. */
static bool has_ended(int fd)
{
    char byte;

    return recv(fd, &byte, 1, MSG_PEEK) >= 0 || (errno != EAGAIN && errno != EINTR);
}

/* Sends this node's name and the descriptor of its list of loans. */
static bool introduce(const struct neighbours *n, int fd, uint64_t name, int64_t now_ms)
{
    struct saying said = {name, now_ms};
    struct iovec bytes = {&said, sizeof said};
    union descriptor_room room = {.bytes = {0}};
    struct msghdr m = {
        .msg_iov = &bytes, .msg_iovlen = 1, .msg_control = room.bytes, .msg_controllen = sizeof room.bytes};
    struct cmsghdr *with = CMSG_FIRSTHDR(&m);

    with->cmsg_level = SOL_SOCKET;
    with->cmsg_type = SCM_RIGHTS;
    with->cmsg_len = CMSG_LEN(sizeof n->loans);
    memcpy(CMSG_DATA(with), &n->loans, sizeof n->loans);
    return sendmsg(fd, &m, MSG_NOSIGNAL) == sizeof said;
}

static int visit(const struct neighbours *n, const struct address *node, uint64_t name, int64_t now_ms)
{
    struct sockaddr_un to;
    socklen_t len = name_of(n, node, &to);
    int fd = new_socket();

    if (fd >= 0 &&
        (connect(fd, (struct sockaddr *)&to, len) != 0 || !is_ours(fd) || !introduce(n, fd, name, now_ms))) {
        close(fd);
        fd = -1;
    }
    return fd;
}

/* Returns the place of the connection to this voter, or a free one. Returns SEATS_KEPT if there is none. */
static size_t seat_place(const struct neighbours *n, const struct address *at)
{
    size_t place = 0;

    while (place < SEATS_KEPT && (n->seats[place].fd < 0 || !address_equals(&n->seats[place].at, at)))
        place++;
    for (size_t i = 0; place == SEATS_KEPT && i < SEATS_KEPT; i++)
        if (n->seats[i].fd < 0)
            return i;
    return place;
}

/* If the voters have changed, connections to earlier voters stay open. Closing them would mean that this
 * process has ended. */
static void visit_seats(struct neighbours *n, struct cluster *cluster, int64_t now_ms)
{
    struct cluster_voters voters;

    for (size_t i = 0; i < SEATS_KEPT; i++) {
        if (n->seats[i].fd < 0 || !has_ended(n->seats[i].fd))
            continue;
        close(n->seats[i].fd);
        n->seats[i].fd = -1;
    }
    cluster_voters(cluster, &voters);
    for (unsigned s = 0; s < voters.seats; s++) {
        const struct address *at = &voters.seat[s].at;
        size_t place = seat_place(n, at);

        if (place == SEATS_KEPT || n->seats[place].fd >= 0 || n->loans < 0 ||
            memcmp(at->ip, n->self.ip, sizeof at->ip) != 0 || at->port == n->self.port)
            continue;
        n->seats[place].at = *at;
        n->seats[place].fd = visit(n, at, cluster_process(cluster), now_ms);
    }
}

void neighbours_turn(struct neighbours *n, struct cluster *cluster, int64_t now_ms)
{
    struct epoll_event events[EVENTS];
    int count;

    if (n == NULL)
        return;
    count = epoll_wait(n->epoll, events, EVENTS, 0);
    for (int i = 0; i < count; i++) {
        if (events[i].data.u64 == LISTENER)
            let_in(n);
        else if (events[i].data.u64 == TIMER)
            ring(n, cluster, now_ms);
        else
            hear(n, &n->visitors[events[i].data.u64], cluster, now_ms);
    }
    if (now_ms >= n->next_ms) {
        n->next_ms = now_ms + RETRY_MS;
        visit_seats(n, cluster, now_ms);
    }
}
