#include "server/nodes/remote/redirect.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/ask/key_places.h"

bool redirect_tells(instant *told, instant created, instant changed, instant steady)
{
    instant settled = after(changed, (span){REDIRECT_LEARN_MS});
    instant learnt = after(*told, (span){REDIRECT_LEARN_MS});

    if ((told->ms != 0 && is_before(steady, learnt)) ||
        (is_before(created, changed) && is_before(steady, settled)))
        return false;
    *told = steady;
    return true;
}

/* ---- replies ---- */

static void reply_cross_slot(struct exec *x)
{
    counter_add(x->counters, redirect_crossslot, 1);
    reply_error(x, "CROSSSLOT Keys in request don't hash to the same slot");
}

static void reply_moved(struct exec *x, unsigned slot, const struct view_member *m)
{
    bool named = m->hostname[0] != '\0' && options_prefer_names(x->options);
    char ip[INET6_ADDRSTRLEN] = "";

    inet_ntop(m->ip_bytes == 4 ? AF_INET : AF_INET6, m->ip, ip, sizeof ip);
    counter_add(x->counters, redirect_moved, 1);
    reply_error(x, "MOVED %u %s:%u", slot, named ? m->hostname : ip, m->client_port);
}

static void reply_not_served(struct exec *x, const struct entry *e)
{
    (void)hints_note(x, e->command, &e->request);
    counter_add(x->counters, redirect_unserved, 1);
    reply_error(x, "CLUSTERDOWN Hash slot not served");
}

static bool is_unserved(const struct key_place *place)
{
    return place->some && !place->many_slots && place->holder == ROUTE_NOBODY;
}

/* Returns true if no node serves the slot for a moment, for example because the slot is moving. The
 * request may wait for this. */
static bool is_on_the_way(const struct exec *x, const struct key_place *place)
{
    return is_unserved(place) && !serving_is_cut_off(&x->server->serving);
}

/* Tells the client where the keys are, or why it cannot use them. */
static struct plan refuse(struct exec *x, const struct entry *e, const struct key_place *place)
{
    if (place->many_slots)
        reply_cross_slot(x);
    else if (place->holder == ROUTE_NOBODY)
        reply_not_served(x, e);
    else
        reply_moved(x, place->slot, &x->worker->routes.routes->view->members[place->holder]);
    transaction_mark_aborted(x->session);
    return (struct plan){.where = PLAN_REFUSED};
}

static bool is_here(const struct key_place *place)
{
    return !place->some || (!place->many_slots && !place->many_holders && place->holder == ROUTE_HERE);
}

/* Clients of this port expect a key at the node that serves its slot. If the joint node has it, it comes
 * back, and the request waits for it. */
static void take_home(struct exec *x, const struct command *command, const struct request *rq,
                      struct key_place *place)
{
    struct key_words keys = command_keys(command, rq);

    if (!place->joint_keys || (place->holder == ROUTE_HERE && !place->many_holders))
        return;
    for (uint32_t n = 0; n < keys_count(keys); n++)
        hooks.joint_recheck(x, rq->argv[keys_word(keys, n)]);
    place->holder = ROUTE_NOBODY;
}

/* ---- transactions ---- */

static bool in_multi(const struct exec *x)
{
    return x->session->modes & SESSION_MULTI;
}

/* A transaction is never forwarded. If its slot is moving, it waits. */
static struct plan plan_of_exec(struct exec *x, const struct entry *e)
{
    struct transaction *t = x->session->transaction;
    struct key_place place = {0};

    if (!in_multi(x) || t->is_aborted || keys_are_broken(x, t))
        return (struct plan){.where = PLAN_HERE};
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        IN_DB_OF(x, q);

        keys_place(x, q->command, &q->request, &place);
    }
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        IN_DB_OF(x, q);

        take_home(x, q->command, &q->request, &place);
    }
    if (is_here(&place) || is_on_the_way(x, &place))
        return plan_at(place.some ? place.holder : ROUTE_HERE);
    counter_add(x->counters, transactions_aborted, 1);
    return refuse(x, e, &place);
}

/* ---- all requests ---- */

/* Returns true if the request may be forwarded. This is not possible in MULTI, where no request may wait,
 * and for requests that change the session. */
static bool may_pass_on(const struct exec *x, const struct command *command)
{
    return !in_multi(x) && !(command->flags & CMD_OF_SESSION) && !(x->session->modes & SESSION_TRACKING);
}

static struct plan plan_elsewhere(const struct exec *x, const struct entry *e, uint16_t holder)
{
    uint8_t room[COMMAND_KEY_ROOM];
    struct plan plan = plan_at(holder);

    plan.of_one_key = entry_key(x, e, room).data != NULL;
    return plan;
}

static bool sends_client_to(struct exec *x, uint16_t holder)
{
    const struct routes *r = x->worker->routes.routes;

    return redirect_tells(&x->session->moved, x->session->created, r->since, x->steady) &&
           control_is_alive(x->server->control, &r->view->members[holder].id);
}

struct plan redirect_plan(struct exec *x, struct entry *e, bool was_sent)
{
    const struct command *command = e->command;
    const struct request *rq = &e->request;
    struct key_place place = {0};
    enum command_port port =
        x->options->cluster_databases > 1 ? PORT_CLUSTER_CLIENT_SELECTS : PORT_CLUSTER_CLIENT;
    const char *why = command->refused_in_cluster != NULL ? command->refused_in_cluster(rq, port) : NULL;

    if (command->asks == ASK_BY_QUEUE)
        return plan_of_exec(x, e);
    if (why != NULL)
        return plan_refuse(x, why);
    keys_place(x, command, rq, &place);
    take_home(x, command, rq, &place);
    if (is_here(&place) || (in_multi(x) && !(command->flags & CMD_NOT_QUEUED) && is_unserved(&place)))
        return (struct plan){.where = PLAN_HERE}; /* EXEC checks the keys again */
    if ((was_sent && may_pass_on(x, command)) || (is_on_the_way(x, &place) && !in_multi(x)))
        return plan_elsewhere(x, e, place.holder);
    if (place.many_slots || place.holder == ROUTE_NOBODY || !may_pass_on(x, command) ||
        sends_client_to(x, place.holder))
        return refuse(x, e, &place);
    counter_add(x->counters, redirect_passed_on, 1);
    return plan_elsewhere(x, e, place.holder);
}
