#include "server/net/conn.h"

#include <stdlib.h>
#include <unistd.h>

#include <utlist.h>

#include "server/base/log.h"
#include "server/core/clients.h"
#include "server/core/hooks.h"
#include "server/core/login/address_limit.h"
#include "server/core/login/memcache_auth.h"
#include "server/core/login/password.h"
#include "server/core/login/session_user.h"
#include "server/net/group_io.h"
#include "server/net/handshakes.h"
#include "server/net/overload.h"
#include "server/net/sending.h"
#include "server/net/turn.h"
#include "server/net/waiting.h"
#include "server/net/withheld.h"
#include "server/tls/channel.h"

struct conn *conn_new(enum dialect dialect, int fd, const char *address, const char *local_address,
                      instant steady)
{
    struct conn *c = calloc(1, sizeof *c);

    if (c == NULL || !session_init(&c->session, dialect, fd, address, local_address, steady)) {
        free(c);
        close(fd);
        return NULL;
    }
    c->source.ready = turn_ready;
    c->source.prepare = turn_prepare;
    c->timer.fire = turn_timer;
    return c;
}

static bool needs_login(struct server *server, const struct session *s)
{
    if (s->dialect != DIALECT_MEMCACHE)
        return server_password_set(server);
    return memcache_auth_needed(server) || memcache_is_trusted(server, s->address);
}

bool conn_open(struct conn *c, struct worker *w)
{
    c->worker = w;
    c->session.worker = w->index;
    c->session.authenticated = c->session.standing == STANDING_ITSELF || !needs_login(w->server, &c->session);
    if (c->session.role == ROLE_SENTINEL) {
        c->session.authenticated = false;
        c->session.knows_sentinel = !sentinel_password_set(w->server);
    }
    if (!conn_is_link(c) && c->session.standing != STANDING_ITSELF)
        session_greet(w->server, &c->session);
    c->listens_to = LOOP_READ;
    if (!loop_add(w->loop, c->session.fd, LOOP_READ, &c->source)) {
        c->worker = NULL;
        address_limit_leave(&c->peer);
        conn_close(c);
        return false;
    }
    if (conn_is_link(c) && !hooks.link_open(c)) {
        loop_remove(w->loop, c->session.fd);
        c->worker = NULL;
        conn_close(c);
        return false;
    }
    DL_PREPEND(w->conns, c);
    if (!conn_is_link(c))
        clients_add(w->server->registry, &c->session);
    return true;
}

bool conn_init_request(struct conn *c, struct inbound *inbound, const struct conn *link)
{
    struct worker *w = link->worker;

    if (!session_init(&c->session, DIALECT_RESP, -1, link->session.address, link->session.local_address,
                      w->steady))
        return false;
    c->timer.fire = turn_timer;
    c->worker = w;
    c->inbound = inbound;
    c->is_request = true;
    c->session.worker = w->index;
    clients_name(w->server->registry, &c->session);
    return true;
}

void conn_untouch(struct conn *c)
{
    if (!c->touched)
        return;
    c->touched = false;
    DL_DELETE2(c->worker->touched, c, touched_prev, touched_next);
}

static void touch(struct conn *c)
{
    if (c->touched)
        return;
    c->touched = true;
    DL_APPEND2(c->worker->touched, c, touched_prev, touched_next); /* the worker handles them in this order */
}

/* Removes a closing connection from everything that its worker, the server and other modules know about
 * it. */
static void leave_worker(struct conn *c)
{
    struct worker *w = c->worker;

    if (w->exec.session == &c->session)
        w->exec.session = NULL;
    conn_unpark(c);
    handshakes_remove(c);
    timers_cancel(&w->timers, &c->timer);
    conn_untouch(c);
    withheld_drop(c);
    request_ends(w, &c->session, ENDS_CLOSED);
    client_memory_set(&w->memories, &c->client_memory, 0);
    socket_memory_forget(c);
    backpressure_forget(c);
    if (c->owned > 0)
        overload_add(c, -(int64_t)c->owned, -(int64_t)c->owned_blob);
    overload_exempt(c, 0);
    if (c->is_request) {
        hooks.request_leave(c);
        return;
    }
    DL_DELETE(c->worker->conns, c);
    if (conn_is_link(c)) {
        hooks.link_close(c);
        return;
    }
    if (c->session.hung_up)
        atomic_fetch_sub_explicit(&w->server->hung_up, 1, memory_order_relaxed);
    clients_remove(w->server->registry, &c->session);
    address_limit_leave(&c->peer);
    atomic_fetch_sub_explicit(&w->server->clients, 1, memory_order_relaxed);
}

void conn_close(struct conn *c)
{
    if (c->answered)
        (void)group_io_settle(c);
    conn_set_unsent_move(c, 0);
    if (c->worker != NULL)
        leave_worker(c);
    tls_free(&c->tls);
    if (c->session.fd >= 0) {
        if (c->worker != NULL)
            loop_remove(c->worker->loop, c->session.fd);
        close(c->session.fd);
    }
    out_free(&c->pending);
    blob_unpin(&c->big);
    free(c->rest);
    session_free(&c->session);
    free(c);
}

/* A long upload may take any time, as long as it goes on. But a client that sends a byte from time to time
 * must not hold memory for ever. While this node does not read, the client cannot send. */
static bool makes_progress(const struct conn *c, uint64_t bytes_in)
{
    return c->paused || bytes_in - c->begun_bytes >= CONN_PROGRESS_BYTES;
}

const char *conn_overdue(struct conn *c, int64_t ticks_ms, int64_t limit_ms)
{
    enum { MOVE_STALLED_MS = 200 };
    uint64_t bytes_in = atomic_load_explicit(&c->session.bytes_in, memory_order_relaxed);

    if (c->taken_ms != 0 && ticks_ms - c->taken_ms > MOVE_STALLED_MS)
        conn_set_unsent_move(c, 0); /* a node that does not read must not hold scripts back */
    if (c->begun_ms != 0 && makes_progress(c, bytes_in)) {
        c->begun_ms = ticks_ms;
        c->begun_bytes = bytes_in;
    }
    if (c->begun_ms != 0 && ticks_ms - c->begun_ms > limit_ms)
        return "request";
    if (c->taken_ms != 0 && ticks_ms - c->taken_ms > limit_ms)
        return "replies";
    return NULL;
}

void conn_log_stalled_link(const struct conn *c)
{
    if (worker_may_log(c->worker))
        log_event(LOG_LEVEL_WARNING, "link_stalled",
                  "addr=%s held=%zu: the other node does not keep up; closed", c->session.address,
                  conn_holds(c));
}

/* ---- messages without a request ---- */

static struct out *end_of_replies(struct conn *c)
{
    return c->worker->serving == c ? &c->worker->out : c->withheld != NULL ? withheld_end(c) : &c->pending;
}

void conn_close_later(struct conn *c)
{
    atomic_store_explicit(&c->session.killed, true, memory_order_relaxed);
    worker_notice_killed(c->worker);
}

/* Returns `out`, which has these unsent bytes, or NULL if they are too many. */
static struct out *unless_over_limit(struct conn *c, struct out *out, size_t bytes)
{
    if (!out->failed && !conn_is_over_limit(c, bytes))
        return out;
    conn_close_later(c);
    return NULL;
}

struct out *conn_push_buffer(struct conn *c)
{
    struct worker *w = c->worker;

    if (atomic_load_explicit(&c->session.killed, memory_order_relaxed))
        return NULL;
    if (c->session.producer != NULL)
        return unless_over_limit(c, &c->session.producer->aside, out_pending(&c->session.producer->aside));
    if (c->session.queue != NULL) /* a message must not overtake replies that were written before it */
        hooks.put_held(&c->session, end_of_replies(c));
    if (w->serving == c && c->session.replies == REPLY_ON)
        return &w->out;
    /* A client must not get an invalidation before the older value to which it refers. */
    if (c->withheld != NULL && !conn_is_link(c))
        return unless_over_limit(c, withheld_end(c), withheld_bytes(c));
    touch(c);
    return unless_over_limit(c, &c->pending, out_pending(&c->pending));
}

void conn_wake_later(struct conn *c, enum park_outcome outcome)
{
    /* A waiting request that was woken because its time is over must not begin to wait again, so a later
     * PARK_WOKEN does not replace that outcome. */
    if (!c->woken || outcome != PARK_WOKEN)
        c->outcome = outcome;
    c->woken = true;
    touch(c);
}

bool conn_may_idle(const struct conn *c)
{
    return c->session.parked != PARK_NOT || c->inbound != NULL || c->session.awaits_end ||
           c->backpressure.queued_ms != 0 || (c->session.modes & (SESSION_SUBSCRIBED | SESSION_MONITOR));
}
