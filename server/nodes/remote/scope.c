#include "server/nodes/remote/scope.h"

#include "cluster/slot.h"
#include "server/base/check.h"
#include "server/client/batch.h"
#include "server/client/hooks.h"
#include "server/client/post.h"
#include "server/client/state.h"
#include "server/client/transaction.h"
#include "server/client/watch.h"
#include "server/command/words.h"
#include "server/nodes/near/joined.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/nodes/remote/gather/expected.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/gather/one_holder.h"
#include "server/nodes/remote/gather/several_nodes.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/redirect.h"

/* ---- requests ---- */

static void refuse(struct exec *x, const char *why)
{
    reply_error(x, "%s", why);
    transaction_spoil(x->session);
}

static bool in_multi(const struct exec *x)
{
    return x->session->modes & SESSION_MULTI;
}

static bool is_all_here(const struct key_place *place)
{
    return !place->some || (!place->many_holders && place->holder == ROUTE_HERE);
}

/* All keys are here. The joint node has got some of them from other nodes, and notes that they are still
 * needed. */
static bool here_ready(struct exec *x, const struct command *command, const struct request *rq,
                       const struct key_place *place)
{
    return !place->joined || several_nodes_knows(command) || hooks.joint_ready(x, command, rq);
}

/* The keys are on several nodes, and the joint node executes the request. */
static bool joint_ready(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_place place = {.some = true};
    unsigned modes = atomic_load_explicit(&x->server->modes, memory_order_relaxed);

    if (!hooks.joint_node(x->worker, &place.holder) || (modes & SERVER_ORIGINS)) {
        counter_add(x->counters, redirect_crossslot, 1);
        refuse(x, "CROSSSLOT the keys of the request are on several nodes; give those that belong together a "
                  "common part in braces, as {user1}.name");
        return false;
    }
    if ((place.holder != ROUTE_HERE || gather_of(x) != NULL) && !one_holder_ready(x, command, rq, &place))
        return false;
    return hooks.joint_ready(x, command, rq);
}

static bool is_joint_node(const struct exec *x)
{
    return x->worker->routes.routes->holders[0] == ROUTE_HERE && option_live(x->options, joined_keys_max) > 0;
}

/* Returns true if a script must run at the joint node although its declared keys are on one node. It needs
 * others, too. If another node has sent such a script to the joint node, it has already found that out. */
static bool is_for_joint_node(const struct exec *x, const struct command *command, const struct request *rq)
{
    if (x->session->holding & HOLDS_JOINT)
        return true;
    if (!command_is_script(command) || x->session->redirects ||
        (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_ORIGINS))
        return false;
    if (x->asked != NULL)
        return !(x->asked->header.flags & PEER_LOCAL) && is_joint_node(x);
    return rq->argc > 1 && option_live(x->options, joined_keys_max) > 0 &&
           joined_knows_script(x->server->joined, rq->argv[1]);
}

static bool keyed_ready(struct exec *x, const struct command *command, struct request **rq,
                        const struct key_place *place)
{
    if (several_nodes_knows(command))
        return several_nodes_ready(x, command, rq);
    if ((place->many_holders || is_for_joint_node(x, command, *rq)) &&
        one_holder_progress(x->session) == ELSEWHERE_NOT)
        return joint_ready(x, command, *rq);
    return one_holder_ready(x, command, *rq, place);
}

/* Returns true if a transaction can contain a request that concerns all nodes. The joint node will execute
 * it. */
static bool may_ask_all(struct exec *x, const struct command *command, const struct request *rq)
{
    unsigned modes = atomic_load_explicit(&x->server->modes, memory_order_relaxed);
    uint16_t node;

    return everywhere_now_kind(command, rq) != EVERYWHERE_REFUSED && !(modes & SERVER_ORIGINS) &&
           transactions_may_join(x) && hooks.joint_node(x->worker, &node);
}

/* For requests between MULTI and EXEC. Returns false, after an error reply, if a transaction cannot contain
 * the command. */
static bool queue_ready(struct exec *x, const struct command *command, const struct request *rq)
{
    if (!everywhere_knows(command) || may_ask_all(x, command, rq))
        return true;
    reply_error(x, "ERR %s asks every node of the cluster, which a transaction cannot; send it by itself%s",
                command->name,
                command->asks == ASK_ALL_AGREED
                    ? ""
                    : ", or use the cluster-client-port, where it means that node alone");
    transaction_spoil(x->session);
    return false;
}

/* For requests that another node has forwarded. If this node serves all keys, the request is executed.
 * Otherwise the forwarding node must look for the holder again. There are two exceptions. If that node cannot
 * reach the holders itself, this node asks them. And it cannot know which keys are at the joint node. */
static bool asked_ready(struct exec *x, const struct command *command, struct request **rq)
{
    struct key_place place = {0};

    if (x->asked->header.flags & PEER_LOCAL)
        return true;
    if (command->asks == ASK_BY_QUEUE)
        return one_holder_exec_ready(x, command, *rq);
    keys_place(x, *rq, command_keys(command, *rq), &place);
    if (gather_of(x) == NULL && is_all_here(&place) && !(x->session->holding & HOLDS_JOINT))
        return here_ready(x, command, *rq, &place);
    if ((x->asked->header.flags & PEER_HOPS) == PEER_HOPS && gather_of(x) == NULL) {
        x->asked->status = PEER_NOT_MINE;
        return false;
    }
    if (several_nodes_knows(command) &&
        (place.joined || (x->asked->header.flags & PEER_HOPS) == HOPS_BY_ANOTHER))
        return several_nodes_ready(x, command, rq);
    if (place.joined || gather_of(x) != NULL || is_for_joint_node(x, command, *rq) ||
        (place.many_holders && is_joint_node(x)))
        return keyed_ready(x, command, rq, &place);
    x->asked->status = PEER_NOT_MINE;
    return false;
}

/* For WATCH of keys at other nodes. */
static bool watch_ready(struct exec *x, const struct request *rq)
{
    uint16_t node;

    if (gather_of(x) != NULL || hooks.joint_node(x->worker, &node))
        return expected_watch(x, rq);
    refuse(x, "CROSSSLOT a key on another node cannot be watched from here; use the cluster-client-port of "
              "the node "
              "that holds it");
    return false;
}

/* Finds out which nodes must execute the request. Returns true if its handler runs here, perhaps with only a
 * part of the keys (*rq). */
static bool is_ready(struct exec *x, const struct command *command, struct request **rq)
{
    const struct routes *routes = x->worker->routes.routes;
    struct key_place place = {0};
    const char *why;

    if (routes == NULL)
        return true;
    if (x->session->redirects && command->asks != ASK_ALL_AGREED)
        return redirect_ready(x, command, *rq);
    if (!in_multi(x) && gather_of(x) == NULL && forward_takes(command, *rq) &&
        !is_for_joint_node(x, command, *rq))
        return true;
    if (x->asked != NULL)
        return asked_ready(x, command, rq);
    /* The cursors of SCAN always contain the number of a node, because other nodes may join during the
     * SCAN. */
    if (routes->alone && gather_of(x) == NULL && (command->asks != ASK_ALL_SCAN || in_multi(x)))
        return true;
    if (command->asks == ASK_BY_QUEUE)
        return one_holder_exec_ready(x, command, *rq);
    /* Channels are keys only on the cluster-client-port. On this port, all nodes get all messages. */
    if (!(command->flags & CMD_PUBSUB) && !keys_lack_words(command, *rq))
        keys_place(x, *rq, command_keys(command, *rq), &place);
    if (command->refused_in_cluster != NULL &&
        (why = command->refused_in_cluster(*rq, PORT_ANY_CLIENT)) != NULL) {
        refuse(x, why);
        return false;
    }
    if (in_multi(x) && !(command->flags & CMD_NOT_QUEUED))
        return queue_ready(x, command, *rq);
    if (command->asks == ASK_HERE_ONLY)
        return in_multi(x) || (gather_of(x) == NULL && is_all_here(&place)) || watch_ready(x, *rq);
    if (everywhere_knows(command))
        return everywhere_ready(x, command, rq);
    if (gather_of(x) == NULL && is_all_here(&place) && !is_for_joint_node(x, command, *rq))
        return here_ready(x, command, *rq, &place);
    return keyed_ready(x, command, rq, &place);
}

bool scope_ready(struct exec *x, const struct command *command, struct request **rq)
{
    CHECK(x->gathered == NULL);
    if (is_ready(x, command, rq))
        return true;
    if (x->session->parked == PARK_NOT) /* the request was answered */
        gather_end(x->session);
    return false;
}

void scope_end(struct exec *x, const struct command *command)
{
    if (everywhere_knows(command))
        everywhere_end(x, command);
    else
        several_nodes_end(x, command);
}

/* ---- slots that have moved away ---- */

struct loss {
    const struct routes *before, *now;
};

static bool is_lost(const struct loss *loss, unsigned slot)
{
    return routes_holder(loss->before, slot) == ROUTE_HERE && routes_holder(loss->now, slot) != ROUTE_HERE;
}

static bool key_is_lost(void *arg, struct slice name)
{
    return is_lost(arg, slot_of_key(name));
}

static bool any_key(void *arg, struct slice name)
{
    (void)arg;
    (void)name;
    return true;
}

void scope_lost_any(struct server *server)
{
    watch_lost(server, any_key, NULL);
    post_everybody(server, LETTER_ALL_INVALID);
}

void scope_lost_slots(struct server *server, const struct routes *before, const struct routes *now)
{
    struct loss loss = {before, now};

    if (!routes_have_more(before, now))
        return;
    watch_lost(server, key_is_lost, &loss);
    post_everybody(server, LETTER_ALL_INVALID);
}
