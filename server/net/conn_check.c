/* conn_check.c - checks that the fields of a connection do not contradict each other, between two turns. */
#include "server/base/check.h"
#include "server/core/state.h"
#include "server/net/conn.h"

/* Bytes that were received, but not answered yet. */
static void check_input(const struct conn *c)
{
    CHECK((c->rest != NULL) == (c->rest_len > 0));
    CHECK(c->rest == NULL || c->big == NULL);
    CHECK(c->big == NULL || c->big_len <= c->big->capacity);
    CHECK(c->big_at == 0 || (c->big != NULL && c->big_at < c->big_len));
    /* `staged` points into a buffer of the worker, and is only valid during a turn */
    CHECK(c->staged == NULL);
}

static void check_request(const struct conn *c)
{
    const struct session *s = &c->session;

    /* request/ has already executed the request again */
    CHECK(s->parked != PARK_ASKING);
    /* the request is kept, because it will be executed again */
    CHECK(s->parked == PARK_NOT || c->rest_len + c->big_len > 0);
    CHECK(!c->woken || c->touched);
    /* CLIENT LIST and CLIENT UNBLOCK read these */
    CHECK(s->parked != PARK_NOT || (s->waits == NULL && !s->waiting && !s->waits_by_wish));
    CHECK(s->parked == PARK_NOT || c->draining || s->waits != NULL);
    /* a wait with a limit ends in time */
    CHECK(s->parked != PARK_WAITING || c->draining || c->woken || c->timer.place != 0 ||
          (s->park_until.ms == 0 && s->park_look.ms == 0));
}

static bool agrees(const struct session *s, const void *part, enum session_holds bit)
{
    return (part != NULL) == ((s->holding & bit) != 0);
}

/* If the bit of a part is not set, the part is neither counted nor freed. */
static void check_parts(const struct session *s)
{
    CHECK(agrees(s, s->gather, HOLDS_GATHER));
    CHECK(agrees(s, s->queue, HOLDS_FORWARDS));
    CHECK(agrees(s, s->transaction, HOLDS_TRANSACTION));
    CHECK(agrees(s, s->pop, HOLDS_POP));
    CHECK(agrees(s, s->trace, HOLDS_TRACE));
    CHECK(agrees(s, s->scan, HOLDS_SCAN));
    CHECK(agrees(s, s->slow_job, HOLDS_SLOW_JOB));
    CHECK(s->queue != NULL || s->gather != NULL || s->asks_bytes == 0);
}

/* When a client has the reply to its last request, nothing of that request may be left in the session. It
 * would become a part of the next request: its reply could be sent twice, or an element could be removed
 * from its list although no client gets it. */
static void check_answered(const struct conn *c)
{
    const struct session *s = &c->session;
    const struct waiter *w = &s->waiter;

    if (s->parked != PARK_NOT || c->woken || c->paused || c->draining || c->finishing ||
        c->rest_len + c->big_len > 0)
        return;
    CHECK(s->outcome == PARK_FRESH);
    CHECK(w->ticket == 0 && !w->joined && !w->granted && !w->gave_up && !w->turned_away);
    CHECK(w->candidate_since_ms == 0 && !w->is_chosen);
    CHECK((s->holding & HOLDS_OF_REQUEST) == 0);
}

/* For connections with a socket. Forwarded requests of other nodes have none, and are in the list of their
 * link. */
static void check_socket(const struct conn *c)
{
    CHECK(c->session.fd >= 0 && !c->answered);
    CHECK(!c->lingering || (c->finishing && out_pending(&c->pending) == 0));
    CHECK(!(c->paused && (c->listens_to & LOOP_READ)) || c->lingering || c->asked_all);
    CHECK(c->inbound == NULL || c->peer == NULL);
    CHECK(c->backpressure.queued_ms == 0 ||
          (c->paused && c->session.parked == PARK_NOT && c->worker->backpressure.is_on));
    CHECK(c->socket.bytes == 0 || c->socket.check_ms != 0); /* or they would count for ever */
}

void conn_check(const struct conn *c)
{
    CHECK(c->worker != NULL);
    check_input(c);
    check_request(c);
    check_parts(&c->session);
    check_answered(c);
    if (c->is_request)
        CHECK(c->inbound != NULL && c->session.fd < 0 && c->session.parked != PARK_NOT);
    else
        check_socket(c);
}
