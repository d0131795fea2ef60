#include "server/net/sending.h"

#include <errno.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "server/base/log.h"
#include "server/core/state.h"
#include "server/net/group_io.h"
#include "server/net/overload.h"
#include "server/net/withheld.h"
#include "server/tls/channel.h"

enum { IOVECS = 64 };

void conn_set_unsent_move(struct conn *c, size_t bytes)
{
    if (c->unsent_move == 0 && bytes > 0)
        c->worker->server->withheld_moves++;
    else if (c->unsent_move > 0 && bytes == 0)
        c->worker->server->withheld_moves--;
    c->unsent_move = bytes < UINT32_MAX ? (uint32_t)bytes : UINT32_MAX;
}

/* Calls send() once. Returns the number of bytes sent, 0 if the kernel accepts no more, or -1 if the client
 * has disconnected. */
static ssize_t send_some(struct conn *c, struct out *out)
{
    struct iovec iov[IOVECS];
    struct msghdr message = {.msg_iov = iov};
    ssize_t n;

    if (c->tls != NULL) {
        n = tls_write(c->tls, iov, out_iovecs(out, iov, IOVECS));
    } else if (out->pins_len == 0) {
        n = send(c->session.fd, out->data + out->sent, out->len - out->sent, MSG_NOSIGNAL);
    } else {
        size_t total = 0;

        message.msg_iovlen = (size_t)out_iovecs(out, iov, IOVECS);
        /* Sending a large value at once would keep the kernel busy, so all other clients of this worker would
         * wait. */
        for (size_t i = 0; i < message.msg_iovlen; i++) {
            if (total + iov[i].iov_len > TURN_BYTES) {
                iov[i].iov_len = TURN_BYTES - total;
                message.msg_iovlen = i + (iov[i].iov_len > 0);
            }
            total += iov[i].iov_len;
        }
        n = sendmsg(c->session.fd, &message, MSG_NOSIGNAL);
    }
    if (n < 0)
        return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR ? 0 : -1;
    counter_add(c->worker->exec.counters, net_output_bytes, n);
    session_count(&c->session.bytes_out, (uint64_t)n);
    if (c->unsent_move > 0)
        conn_set_unsent_move(c, (size_t)n < c->unsent_move ? c->unsent_move - (size_t)n : 0);
    return n;
}

bool conn_send(struct conn *c, struct out *out)
{
    size_t left = out_pending(out), turn = 0;

    while (left > 0 && turn < TURN_BYTES) {
        ssize_t n = send_some(c, out);

        if (n < 0)
            return false;
        if (n == 0)
            break;
        if ((size_t)n == left && out->pins_len == 0) { /* the usual case */
            out->sent += (size_t)n;
            break;
        }
        out_advance(out, (size_t)n);
        left -= (size_t)n;
        turn += (size_t)n;
    }
    return true;
}

/* A single answer can hold the largest collection. Requests are not read while much is pending, but
 * invalidations keep coming, so the limit is lower for a node that has stopped reading. */
static size_t link_output_limit(const struct conn *c)
{
    enum { STALLED_MS = 10 * 1000, STALLED_BYTES = 256 << 20 };
    bool is_stalled = c->taken_ms != 0 && c->worker->ticks_ms - c->taken_ms > STALLED_MS;

    return is_stalled ? STALLED_BYTES : 3 * PEER_BODY_MAX;
}

size_t conn_output_limit(const struct conn *c)
{
    const struct options *o = c->worker->exec.options;

    if (conn_is_link(c))
        return link_output_limit(c);
    if (c->session.reads_backup)
        return option_live(o, client_output_buffer_limit) + 2 * o->max_item_size;
    return c->session.modes & SESSION_SUBSCRIBED ? option_live(o, client_output_buffer_limit_pubsub)
                                                 : option_live(o, client_output_buffer_limit);
}

bool conn_is_over_limit(struct conn *c, size_t pending)
{
    size_t limit = conn_output_limit(c);

    if (pending <= limit)
        return false;
    if (atomic_load_explicit(&c->session.killed, memory_order_relaxed))
        return true; /* the reason has been reported */
    if (conn_is_link(c)) {
        conn_log_stalled_link(c);
        return true;
    }
    counter_add(c->worker->exec.counters, client_output_limit_closed, 1);
    if (worker_may_log(c->worker))
        log_event(LOG_LEVEL_WARNING, "client_output_limit",
                  "addr=%s pending=%zu limit=%zu: it does not read its replies; closed", c->session.address,
                  pending, limit);
    return true;
}

/* Returns how many bytes may be pending while the worker still reads from the connection. Each thread of each
 * other node has a link, and these are never closed for their memory. */
static size_t pending_allowed(const struct conn *c)
{
    enum { LINK_PART = 16 };
    size_t allowed = backlog_allowed(&c->backlog, conn_output_limit(c));

    if (conn_is_link(c))
        return MIN(allowed, MAX(backpressure_budget(c->worker->server) / LINK_PART, TURN_BYTES));
    return allowed;
}

bool conn_has_caught_up(const struct conn *c)
{
    size_t enough = c->session.producer != NULL ? 0 : pending_allowed(c) / 2;

    return c->withheld == NULL && c->backpressure.queued_ms == 0 && out_pending(&c->pending) <= enough;
}

bool conn_is_stuck(struct conn *c)
{
    size_t pending = out_pending(&c->pending);
    /* growth if the client may leave twice as much unread */
    size_t more = 2 * pending > c->owned ? 2 * pending - c->owned : 0;
    bool scarce = overload_would_be_near(c->worker->server, more);
    int unsent = 0;

    if (c->inbound != NULL) /* other nodes always read their replies, even while they are writing */
        return false;
    (void)ioctl(c->session.fd, SIOCOUTQ, &unsent);
    if (!backlog_read_on(&c->backlog, pending + (size_t)unsent, conn_output_limit(c), scarce,
                         c->worker->ticks_ms))
        return false;
    counter_add(c->worker->exec.counters, client_read_on, 1);
    return true;
}

bool conn_may_leave_more(const struct conn *c)
{
    return out_pending(&c->pending) < c->backlog.allowed;
}

/* The replies of one turn are longer than allowed, or there was not enough memory for them. This affects only
 * this client, because the next one gets an `out` that works again. */
static void drop_failed(struct conn *c)
{
    struct out *out = &c->worker->out;

    if (out->over) {
        counter_add(c->worker->exec.counters, client_output_limit_closed, 1);
        if (worker_may_log(c->worker))
            log_event(LOG_LEVEL_WARNING, "client_output_limit",
                      "addr=%s limit=%zu: the replies to one batch of its requests are longer; closed",
                      c->session.address, out->limit);
    }
    out_clear(out, 0);
}

/* The kernel did not accept all bytes. Returns false if the caller has to close the connection. */
static bool leave_pending(struct conn *c)
{
    size_t pending = out_pending(&c->pending);

    atomic_store_explicit(&c->session.output_bytes, pending, memory_order_relaxed);
    if (c->taken_ms == 0 && pending > 0)
        c->taken_ms = c->worker->ticks_ms;
    c->paused = pending > pending_allowed(c);
    if (c->paused)
        counter_add(c->worker->exec.counters, client_held_back, 1);
    c->paused |= c->backpressure.queued_ms != 0;
    return !c->pending.failed && !conn_is_over_limit(c, pending);
}

bool conn_keep_unsent(struct conn *c, const uint8_t *data, size_t len)
{
    /* messages that were added to `pending` since then come after these bytes */
    out_insert(&c->pending, 0, data, len);
    return leave_pending(c);
}

bool conn_send_turn(struct conn *c)
{
    struct out *out = &c->worker->out;
    size_t pending;

    if (c->answered && !group_io_settle(c)) {
        out_clear(out, WORKER_OUT_KEPT); /* the next connection of this worker needs an empty buffer */
        return false;
    }
    pending = out_pending(&c->pending);
    if (out->failed) {
        drop_failed(c);
        return false;
    }
    c->has_replied |= out_pending(out) > 0;
    if (withheld_waits(c))
        return withheld_keep(c, 0, 0);
    if (pending == 0 && !conn_send(c, out)) {
        out_clear(out, WORKER_OUT_KEPT);
        return false;
    }
    if (out_pending(out) > 0)
        out_move(&c->pending, out);
    else
        out_clear(out, WORKER_OUT_KEPT);
    if (c->pending.cap == 0 && c->pending.pins_cap == 0)
        return true; /* everything is sent, and nothing was pending before */
    return leave_pending(c);
}
