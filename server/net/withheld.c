#include "server/net/withheld.h"

#include <stdlib.h>

#include <utlist.h>

#include "server/nodes/near/voids.h"
#include "server/net/group_io.h"
#include "server/net/sending.h"
#include "server/net/turn.h"

static struct withheld *last_of(const struct conn *c)
{
    struct withheld *h = c->withheld;

    while (h != NULL && h->next != NULL)
        h = h->next;
    return h;
}

static struct withheld *add(struct conn *c, struct withheld *last, uint64_t until)
{
    struct worker *w = c->worker;
    struct withheld *h = calloc(1, sizeof *h);

    if (h == NULL)
        return NULL;
    h->until = until;
    h->term = w->routes.term;
    if (last != NULL) {
        last->next = h;
        return h;
    }
    c->withheld = h;
    DL_APPEND2(w->holding, c, holding_prev, holding_next);
    atomic_store(&w->inbox.holds, true);
    return h;
}

/* Lets these replies also wait for the last change, if both changes will be settled together. */
static bool waits_longer(const struct worker *w, struct withheld *h, uint64_t until)
{
    if (h->term != w->routes.term || (h->until != until && !voids_is_coming(w->server->voids, h->until)))
        return false;
    h->until = until;
    return true;
}

bool withheld_keep(struct conn *c, size_t mark, size_t pins)
{
    struct worker *w = c->worker;
    struct withheld *h = last_of(c);
    uint64_t until = voids_number(w->server->voids);

    /* If the new replies depend on no change, they only wait for those before them. */
    if (h == NULL || (store_local_is_unsettled(w->exec.local) && !waits_longer(w, h, until)))
        h = add(c, h, until);
    store_local_forget_unsettled(w->exec.local);
    if (h == NULL)
        return false;
    counter_add(&w->counters, standby_waits, 1);
    out_split(&w->out, mark, pins, &h->out);
    return !h->out.failed && !conn_is_over_limit(c, withheld_bytes(c));
}

size_t withheld_bytes(const struct conn *c)
{
    size_t bytes = 0;

    for (const struct withheld *h = c->withheld; h != NULL; h = h->next)
        bytes += out_pending(&h->out);
    return bytes;
}

struct out *withheld_end(struct conn *c)
{
    return withheld_bytes(c) <= conn_output_limit(c) ? &last_of(c)->out : NULL;
}

struct out *withheld_instead(struct conn *c)
{
    return &last_of(c)->instead;
}

static void drop_first(struct conn *c)
{
    struct withheld *h = c->withheld;

    c->withheld = h->next;
    out_free(&h->out);
    out_free(&h->instead);
    free(h);
    if (c->withheld == NULL)
        DL_DELETE2(c->worker->holding, c, holding_prev, holding_next);
}

void withheld_drop(struct conn *c)
{
    while (c->withheld != NULL)
        drop_first(c);
}

/* This node has lost its right to serve keys. So another node may have answered with the old value, and the
 * client must not learn that the change was made. */
static bool is_void(const struct conn *c)
{
    return serving_is_over(&c->worker->server->serving, c->withheld->term);
}

/* Returns true if nothing else is pending, so that these replies can be sent like those of any other turn. */
static bool are_all(const struct conn *c)
{
    return c->withheld->next == NULL && !conn_is_link(c) && c->pending.cap == 0 && c->pending.pins_cap == 0 &&
           !c->paused && !c->draining && !c->finishing;
}

static void send_all(struct conn *c)
{
    struct worker *w = c->worker;

    group_io_wake(w->group_io);
    out_move(&w->out, &c->withheld->out);
    drop_first(c);
    turn_go_on(c, group_io_answer(c) || conn_send_turn(c));
}

/* Sends the replies whose changes are settled. If a reply has become invalid, a client's connection is
 * closed. Another node gets an answer for each of its requests, because it would otherwise take this node for
 * busy. */
static void release(struct conn *c)
{
    const struct voids *voids = c->worker->server->voids;
    bool some = false;

    while (c->withheld != NULL) {
        if (is_void(c)) {
            if (!conn_is_link(c) || c->withheld->instead.failed) {
                conn_close(c);
                return;
            }
            out_move(&c->pending, &c->withheld->instead);
            some = true;
        } else if (voids_are_settled(voids, c->withheld->until)) {
            if (are_all(c)) {
                send_all(c);
                return;
            }
            out_move(&c->pending, &c->withheld->out);
            some = true;
        } else {
            break;
        }
        drop_first(c);
    }
    if (some)
        (void)conn_flush(c);
}

void withheld_release(struct worker *w)
{
    struct conn *c, *next;

    store_local_forget_unsettled(w->exec.local); /* no reply depends on the maintenance of this turn */
    DL_FOREACH_SAFE2(w->holding, c, next, holding_next)
    {
        release(c);
    }
    group_io_end(w->group_io);
    /* Another worker that settles a change reads this after the change is settled. So either it sees `true`
     * and wakes this worker, or this worker sees the settled change in its next turn. */
    atomic_store(&w->inbox.holds, w->holding != NULL);
}
