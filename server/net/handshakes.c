#include "server/net/handshakes.h"

#include <utlist.h>

#include "server/base/escape.h"
#include "server/base/gate.h"
#include "server/base/log.h"
#include "server/core/login/session_user.h"
#include "server/net/turn.h"
#include "server/tls/channel.h"

/* While other connections have something to do, handshakes get this much time per turn, but at least one
 * step. */
enum { TURN_NS = 500 * 1000 };

void handshakes_add(struct conn *c)
{
    if (c->shaking)
        return;
    c->shaking = true;
    if (c->begun_ms == 0)
        c->begun_ms = c->worker->ticks_ms; /* client-request-timeout also limits the handshake */
    turn_listen(c, 0);
    if (tls_has_begun(c->tls))
        DL_PREPEND2(c->worker->shaking, c, shaking_prev, shaking_next);
    else
        DL_APPEND2(c->worker->shaking, c, shaking_prev, shaking_next);
}

void handshakes_remove(struct conn *c)
{
    if (!c->shaking)
        return;
    c->shaking = false;
    DL_DELETE2(c->worker->shaking, c, shaking_prev, shaking_next);
}

/* Implements tls-auth-clients-user. Many client libraries can send a certificate, but no password. */
static void log_in_by_certificate(struct conn *c)
{
    char name[TLS_NAME_MAX];

    if (option_live(c->worker->exec.options, tls_auth_clients_user) == 0 || !tls_client_name(c->tls, name))
        return;
    gate_enter(c->worker->server->gate, c->worker->index);
    session_log_in_as(c->worker->server, &c->session, slice_of(name));
    gate_leave(c->worker->server->gate, c->worker->index);
}

/* Links between nodes have their own counter. */
static void say_open(struct conn *c)
{
    if (conn_is_link(c)) {
        counter_add(&c->worker->counters, link_sealed, 1);
    } else {
        counter_add(&c->worker->counters, tls_handshakes, 1);
        log_in_by_certificate(c);
    }
}

static void say_failed(struct conn *c)
{
    if (conn_is_link(c))
        counter_add(&c->worker->counters, link_handshakes_failed, 1);
    else
        counter_add(&c->worker->counters, tls_handshakes_failed, 1);
    if (worker_may_log(c->worker))
        log_event(LOG_LEVEL_NOTICE, "tls_failed", "addr=%s reason=\"%s\"", c->session.address,
                  LOG_STRING(tls_failure(c->tls)));
}

static void wait_for(struct conn *c, unsigned event)
{
    turn_listen(c, event);
    conn_account(c);
}

static void step(struct conn *c)
{
    switch (tls_shake_hands(c->tls)) {
    case TLS_WANTS_READ: wait_for(c, LOOP_READ); return;
    case TLS_WANTS_WRITE: wait_for(c, LOOP_WRITE); return;
    case TLS_IS_PLAIN: tls_free(&c->tls); break;
    case TLS_OPEN: say_open(c); break;
    case TLS_FAILED: say_failed(c); /* fall through */
    case TLS_GONE: conn_close(c); return;
    }
    c->begun_ms = 0;
    turn_begin(c);
}

void handshakes_run(struct worker *w)
{
    int64_t began = clock_ticks_ns();

    while (w->shaking != NULL) {
        struct conn *c = w->shaking;

        handshakes_remove(c);
        step(c);
        if (clock_ticks_ns() - began > TURN_NS)
            return;
    }
}
