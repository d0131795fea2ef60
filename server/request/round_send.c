/* round_send.c - puts the requests of a round into frames, in their order for each node. */
#include "server/request/round_inside.h"

#include "server/base/check.h"
#include "server/command/memcache/memcache.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/news/protection_news.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/link/link.h"

static_assert((int)BATCH == (int)PEER_BUNDLE_MAX, "a node takes and remembers no more requests");

struct target *round_target(struct round *r, uint16_t node)
{
    const struct session *s = r->x->session;
    const struct link *l;
    struct target *t;

    for (t = r->targets; t < r->targets + r->targets_len; t++) {
        if (t->node == node)
            return t;
    }
    if (r->targets_len == ROUND_NODES)
        return NULL;
    r->targets_len++;
    l = links_to(r->x->worker->links, node);
    /* If one of the requests took a detour, their order could change. */
    *t = (struct target){.node = node, .is_closed = detour_to(r->x->worker, node, 0) != node};
    t->is_closed |= !outage_is_worth_asking(r->x, node);
    t->keeps_order = link_is_up(l) && !l->ends && !link_is_bad(l) && wait_budget_is_full(&s->budget);
    t->takes_bundles = link_knows(l, PEER_KNOWS_BUNDLES) && (t->keeps_order || !s->binary) &&
                       (s->modes & ~(unsigned)SESSION_LIMITED) == 0;
    return t;
}

/* ---- frames ---- */

static uint8_t marks_of(const struct target *t)
{
    if (!t->keeps_order)
        return 0;
    return t->has_frames ? PEER_IN_ROUND : PEER_BEGINS_ROUND;
}

/* The node can only keep the order if it gets every frame. */
static void note_frame(struct target *t, const struct ask *a)
{
    t->has_frames = true;
    t->is_closed |= a->state != ASK_SENT || (t->keeps_order && a->call->link == NULL);
}

struct call_options round_options(struct round *r, const struct target *t, struct ask *a, enum peer_kind kind)
{
    struct call_options o = ask_options(r->x, a, kind);

    CHECK(!t->is_closed || a == t->bundle);
    o.marks |= marks_of(t);
    return o;
}

void round_sent(struct round *r, struct target *t, struct ask *a, bool writes, struct call *call)
{
    struct exec *x = r->x;

    if (writes && x->server->standby != NULL)
        protection_news_note_write(x, t->node);
    a->to = x->worker->routes.routes->view->members[t->node].id;
    ask_sent(x, a, t->node, call);
    note_frame(t, a);
}

void round_send_request(struct round *r, struct target *t, struct forward *f, const struct entry *e,
                        const struct key *key, uint8_t marks)
{
    f->nth = 0;
    if (r->x->session->modes & SESSION_TRACKING)
        tracked_before_sending(r->x, e);
    forward_send(r->x, f, e, key, marks | marks_of(t));
    note_frame(t, f->ask);
}

/* ---- bundles ---- */

bool round_fits_bundle(const struct exec *x, const struct target *t, const struct entry *e)
{
    const struct command *c = e->command;

    return t->takes_bundles && (c->flags & (CMD_FAST | CMD_BRIEF)) && command_is_of_one_key(c, &e->request) &&
           e->key.data != NULL && e->end - e->begin <= BUNDLED_BYTES &&
           (t->keeps_order || c->asks == ASK_BY_KEYS || c->asks == ASK_HOLDERS_HITS) &&
           (!x->session->binary || binary_is_well_formed(&e->request));
}

bool round_bundle_extras(struct exec *x, const struct target *t, const struct entry *e,
                         struct forward_extras *extras)
{
    return extras == NULL || !extras->has_miss ||
           (t->keeps_order &&
            remote_miss_flag(x->worker, &extras->miss, extras->reads, key_slice(&e->key)) == 0);
}

void round_bundle(struct round *r, struct target *t, struct forward *f, const struct entry *e,
                  const struct request *rq)
{
    struct exec *x = r->x;
    uint8_t *room = out_room(&t->body, PEER_LENGTH + peer_request_size(rq));

    if (room != NULL)
        out_commit(&t->body, peer_put_part(room, rq, call_asker(x->session)));
    t->bundle = f->ask;
    f->nth = f->ask->users;
    t->last = e;
    t->last_place = (unsigned)(f - round_place(r, 0));
    t->writes |= f->writes;
    if (f->writes && !t->is_patient)
        t->is_patient = outage_max_wait_of(x, e, &e->key) == MAX_WAIT_FULL;
    x->session->forwarded_lease |= e->command->leases;
}

static void send_bundle(struct round *r, struct target *t)
{
    struct call_options o = round_options(r, t, t->bundle, PEER_BUNDLE);
    struct call *call = NULL;
    uint8_t *room = NULL;

    if (!t->is_patient) /* a read of a kept key is sent again, and goes on waiting */
        outage_limit_call(r->x, t->bundle, t->node, t->writes, t->bundle->deadline, &o);
    if (!t->body.failed)
        call = call_room(r->x->worker, t->node, t->body.len, &o, &room);
    if (room != NULL)
        memcpy(room, t->body.data, t->body.len);
    round_sent(r, t, t->bundle, t->writes, call);
}

void round_flush(struct round *r, struct target *t)
{
    struct forward *last;

    if (t->bundle == NULL)
        return;
    last = round_place(r, t->last_place);
    if (t->bundle->users == 1 && last->kind == FORWARD_REQUEST) /* by itself, it may also wait there */
        round_send_request(r, t, last, t->last, &t->last->key, 0);
    else
        send_bundle(r, t);
    t->bundle = NULL;
    t->writes = t->is_patient = false;
    out_rollback(&t->body, 0);
}

struct ask *round_ask(struct round *r, struct target *t, bool bundled, uint32_t flags)
{
    struct ask *a;

    if (t->bundle != NULL && (!bundled || t->bundle->users == PEER_BUNDLE_MAX))
        round_flush(r, t);
    if (t->is_closed)
        return NULL;
    if ((a = t->bundle) != NULL) {
        a->users++;
        a->repeats &= forward_repeats(r->x, flags);
    } else if ((a = queue_ask(r->x)) != NULL) {
        a->node = t->node;
        a->repeats = forward_repeats(r->x, flags);
    }
    return a;
}

void round_end_sending(struct round *r)
{
    for (struct target *t = r->targets; t < r->targets + r->targets_len; t++) {
        round_flush(r, t);
        out_free(&t->body);
    }
}
