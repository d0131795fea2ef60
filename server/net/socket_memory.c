#include "server/net/socket_memory.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/core/state.h"
#include "server/net/conn.h"

enum {
    BEHIND_MS = 1000,
    CHECKS_PER_TICK = 256, /* they take 0.1 ms. If there are more, the others are checked later */
};

static uint64_t bytes_out(const struct conn *c)
{
    return atomic_load_explicit(&c->session.bytes_out, memory_order_relaxed);
}

/* `queue` is SIOCOUTQ for bytes that the client's machine has not acknowledged, or SIOCINQ for unread ones.
 */
static size_t queued(const struct conn *c, unsigned long queue)
{
    int bytes = 0;

    return ioctl(c->session.fd, queue, &bytes) == 0 && bytes > 0 ? (size_t)bytes : 0;
}

static void set_bytes(struct conn *c, size_t bytes)
{
    if (bytes != c->socket.bytes)
        atomic_fetch_add_explicit(&c->worker->server->overload.sockets,
                                  (int64_t)bytes - (int64_t)c->socket.bytes, memory_order_relaxed);
    c->socket.bytes = bytes;
}

static void leave_list(struct conn *c)
{
    DL_DELETE2(c->worker->unchecked, c, socket.prev, socket.next);
    c->socket.check_ms = 0;
}

void socket_memory_watch(struct conn *c)
{
    CHECK(c->socket.check_ms == 0);
    c->socket.sent = bytes_out(c);
    if (c->inbound != NULL) /* other nodes are few, and always read */
        return;
    c->socket.check_ms = c->worker->ticks_ms + BEHIND_MS;
    DL_APPEND2(c->worker->unchecked, c, socket.prev, socket.next);
}

static void check(struct conn *c)
{
    size_t replies = queued(c, SIOCOUTQ);
    bool is_behind = replies > bytes_out(c) - c->socket.sent;

    set_bytes(c, is_behind ? replies + queued(c, SIOCINQ) : 0);
    leave_list(c);
    c->socket.sent = bytes_out(c);
    if (is_behind || replies >= SOCKET_CHECK_BYTES)
        socket_memory_watch(c);
    conn_account(c);
}

void socket_memory_tick(struct worker *w)
{
    for (unsigned i = 0; i < CHECKS_PER_TICK; i++) {
        if (w->unchecked == NULL || w->unchecked->socket.check_ms > w->ticks_ms)
            return;
        check(w->unchecked);
    }
}

void socket_memory_forget(struct conn *c)
{
    if (c->socket.check_ms != 0)
        leave_list(c);
    set_bytes(c, 0);
}

void socket_memory_discard(const struct conn *c)
{
    static const struct linger at_once = {.l_onoff = 1, .l_linger = 0};

    if (c->socket.bytes > 0)
        setsockopt(c->session.fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}
