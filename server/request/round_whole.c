/* round_whole.c - lets requests that one other node executes as a whole join a round: rule 9 of round.h. */
#include "server/request/round_inside.h"

#include <sys/param.h>

#include "server/core/hooks.h"

/* Returns true if the plan of the request depends only on where its keys are, and cannot refuse it. */
static bool is_plain(struct exec *x, const struct entry *e)
{
    static const uint32_t special = CMD_NOT_QUEUED | CMD_ADMIN | CMD_PUBSUB | CMD_OF_SESSION | CMD_BLOCKING;
    const struct command *c = e->command;
    uint16_t joint;

    return x->session->dialect == DIALECT_RESP && c->asks == ASK_BY_KEYS && !(c->flags & special) &&
           c->family == NULL && c->row_with == NULL && c->refused_in_cluster == NULL &&
           c->database_with == NULL && hooks.joint_node(x->worker, &joint);
}

bool round_take_whole(struct round *r, struct entry *e)
{
    struct exec *x = r->x;
    struct session *s = x->session;
    uint32_t flags = command_flags(e->command, &e->request);
    const struct forward *before = NULL;
    uint8_t room[COMMAND_KEY_ROOM];
    struct forward *f;
    struct target *t;
    struct plan plan;
    struct key key;

    if (r->wholes_left == 0 || !is_plain(x, e))
        return false;
    plan = plan_ahead(x, e);
    if (plan.where != PLAN_NODE || (e == r->first && !round_find_reach(r, e)) ||
        r->reach != REACHES_ONE_NODE ||
        !round_add_step(r, e->command, flags, STEP_ANY_KEY, plan.node, &before) ||
        (t = round_target(r, plan.node)) == NULL || !t->keeps_order ||
        (f = round_add(r, e, round_ask(r, t, false, flags), plan.node)) == NULL)
        return false;
    key = entry_key(x, e, room);
    f->of_one_key = plan.of_one_key;
    f->writes = flags & CMD_WRITE;
    f->extras = forward_prepare(x, e, &key, &(struct near_read){.ticket = 0});
    round_send_request(r, t, f, e, &key, 0);
    r->wholes_left--;
    s->whole_requests = (uint16_t)MIN(s->whole_requests + 1, BATCH_EXTENDED);
    return !t->is_closed;
}
