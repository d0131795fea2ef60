#include "server/net/adopt.h"

#include "server/core/state.h"

static void open_conn(struct worker *w, struct conn *c)
{
    bool is_client = c->session.dialect != DIALECT_PEER;

    if (conn_open(c, w)) {
        if (w->last_call)
            conn_call_last(c);
        else if (w->finishing)
            conn_finish(c);
    } else if (is_client) {
        atomic_fetch_sub_explicit(&w->server->clients, 1, memory_order_relaxed);
    }
}

/* After a freeze, many connections arrive with a request each. A delete must not overtake an earlier SET. */
static struct conn *oldest_first(struct conn *newest)
{
    struct conn *reversed = NULL;

    for (struct conn *c = newest, *next; c != NULL; c = next) {
        next = c->next;
        c->next = reversed;
        reversed = c;
    }
    return reversed;
}

void adopt_arrived(struct worker *w)
{
    struct conn *c;

    pthread_mutex_lock(&w->inbox.lock);
    c = oldest_first(w->inbox.arrived);
    w->inbox.arrived = NULL;
    pthread_mutex_unlock(&w->inbox.lock);
    while (c != NULL) {
        struct conn *next = c->next;

        c->next = NULL;
        open_conn(w, c);
        c = next;
    }
}

void worker_hand_over(struct worker *w, struct conn *c)
{
    struct worker_inbox *inbox = &w->inbox;
    bool first;

    pthread_mutex_lock(&inbox->lock);
    first = inbox->arrived == NULL;
    c->next = inbox->arrived;
    inbox->arrived = c;
    pthread_mutex_unlock(&inbox->lock);
    if (first)
        worker_wake(w);
}

void worker_adopt(struct worker *w, struct conn *c)
{
    if (w->index == 0) /* worker 0 is the calling thread */
        open_conn(w, c);
    else
        worker_hand_over(w, c);
}
