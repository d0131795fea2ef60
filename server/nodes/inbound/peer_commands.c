#include "server/nodes/inbound/peer_commands.h"

#include "server/base/log.h"
#include "server/core/state.h"
#include "server/command/refuse.h"
#include "server/nodes/remote/gather/admin_all.h"

bool peer_command_is_for_nodes(const struct command *c, const struct request *rq)
{
    static const uint32_t not_theirs = CMD_ADMIN | CMD_PUBSUB | CMD_NOT_QUEUED | CMD_OF_SESSION;

    if (c->asks != ASK_BY_KEYS)
        return c->asks != ASK_HERE_ONLY && c->asks != ASK_BY_QUEUE;
    if (!(c->flags & not_theirs) && keys_count(command_keys(c, rq)) > 0)
        return true;
    return (command_flags(c, rq) & CMD_PASSABLE) || command_is_script(c);
}

bool peer_command_allowed(struct exec *x, const struct entry *e)
{
    const struct session *s = x->session;
    const struct command *c = e->command;

    /* Unknown and incomplete commands may pass, because executing them returns the usual errors. */
    if (c == NULL || (s->dialect == DIALECT_RESP && !command_arity_ok(c->arity, e->request.argc)) ||
        peer_command_is_for_nodes(c, &e->request) || c->asks == ASK_HERE_ONLY ||
        ((x->asked->header.flags & PEER_LOCAL) && admin_all_is_part(c, &e->request)))
        return true;
    counter_add(x->counters, forward_forbidden, 1);
    if (worker_may_log(x->worker))
        log_event(LOG_LEVEL_WARNING, "link_request_refused", "addr=%s command=%s", s->address, c->name);
    refuse_request(x, &e->request, "ERR", "other nodes may not ask for this");
    return false;
}
