#include "server/nodes/remote/waits_check.h"

#include "server/base/check.h"
#include "server/net/conn.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/link/link.h"

static void check_ask(const struct ask *a, const struct session *s)
{
    CHECK(a->session == s && a->users > 0);
    CHECK((a->state == ASK_SENT) == (a->call != NULL));
    CHECK(a->call == NULL || (a->call->arg == a && a->call->done != NULL));
    CHECK(!a->waits_there || a->state == ASK_SENT);
    CHECK(a->state != ASK_SENT || a->reply.len == 0);
}

static unsigned users_of(const struct queue *q, const struct ask *a)
{
    unsigned users = 0;

    for (unsigned i = q->at; i < q->len; i++)
        users += q->of[i].ask == a;
    return users;
}

static void check_queue(const struct queue *q, const struct session *s)
{
    uint64_t position = s->position; /* no request of the queue has been answered */

    CHECK(q->at < q->len && q->len <= q->cap);
    for (const struct forward *f = &q->of[q->at]; f < &q->of[q->len]; f++) {
        check_ask(f->ask, s);
        CHECK(f->begins >= position || (f->kind == FORWARD_PART && f->ends == position));
        CHECK(f->ends > f->begins && f->begins >= s->position);
        CHECK((f->nth != 1 && f != &q->of[q->at]) || f->ask->users == users_of(q, f->ask));
        CHECK(f->nth != 0 || f->ask->users == 1);
        CHECK(f->steps_at <= f->steps_end && f->steps_end <= q->steps_len);
        position = f->ends;
    }
}

static void check_gather(const struct gather *g, const struct session *s)
{
    uint32_t under_way = 0;
    size_t bytes = 0;

    CHECK(g->parts_len <= g->parts_cap);
    for (uint32_t i = 0; i < g->parts_len; i++) {
        check_ask(g->parts[i], s);
        under_way += g->parts[i]->state == ASK_SENT;
        bytes += g->parts[i]->reply.len;
    }
    CHECK(under_way == g->under_way && bytes == g->bytes);
}

/* Each call ends by itself. */
static bool will_be_woken(const struct conn *c)
{
    const struct session *s = &c->session;

    if (s->queue != NULL && s->queue->quiet != NULL && quiet_read_verdict(s->queue->quiet) == QUIET_PENDING)
        return true;
    return c->woken || c->timer.place != 0 || (s->gather != NULL && s->gather->under_way > 0) ||
           (s->queue != NULL && queue_awaited(s->queue)->ask->state == ASK_SENT);
}

void waits_check(const struct conn *c)
{
    const struct session *s = &c->session;

    if (c->draining) /* its requests are not executed any more */
        return;
    if (s->queue != NULL)
        check_queue(s->queue, s);
    if (s->gather != NULL)
        check_gather(s->gather, s);
    CHECK(s->parked != PARK_CALL || ((s->queue != NULL || s->gather != NULL) && will_be_woken(c)));
}
