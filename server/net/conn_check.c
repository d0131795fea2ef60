/* conn_check.c - checks that the fields of a connection do not contradict each other, between two turns. */
#include "server/base/check.h"
#include "server/client/state.h"
#include "server/net/conn.h"

/* Bytes that were received, but not answered yet. */
static void check_input(const struct conn *c)
{
    CHECK((c->rest != NULL) == (c->rest_len > 0));
    CHECK(c->rest == NULL || c->big == NULL);
    CHECK(c->big == NULL || c->big_len <= c->big->capacity);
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
    /* The memory statistics miss parts whose bit in `holding` is not set. */
    CHECK(s->gather == NULL || (s->holding & HOLDS_GATHER));
    CHECK(s->queue != NULL ? (s->holding & HOLDS_FORWARDS) != 0 : s->gather != NULL || s->asks_bytes == 0);
    CHECK(s->transaction == NULL || (s->holding & HOLDS_TRANSACTION));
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
    CHECK(s->pop == NULL);
    CHECK(s->gather == NULL && s->queue == NULL);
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
}

void conn_check(const struct conn *c)
{
    CHECK(c->worker != NULL);
    check_input(c);
    check_request(c);
    check_answered(c);
    if (c->is_request)
        CHECK(c->inbound != NULL && c->session.fd < 0 && c->session.parked != PARK_NOT);
    else
        check_socket(c);
}
