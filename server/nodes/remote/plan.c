#include "server/nodes/remote/plan.h"

#include "server/base/check.h"
#include "server/core/hooks.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/late_delete.h"
#include "server/nodes/remote/news/protection_news.h"
#include "server/nodes/remote/ask/wait_left.h"
#include "server/nodes/remote/gather/admin_all.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/nodes/remote/gather/expected.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/gather/several_nodes.h"
#include "server/nodes/remote/gather/split_transaction.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/nodes/remote/redirect.h"
#include "server/nodes/remote/snapshot/snapshot.h"

struct plan plan_at(uint16_t node)
{
    return (struct plan){.where = node == ROUTE_HERE ? PLAN_HERE : PLAN_NODE, .node = node};
}

struct plan plan_refuse(struct exec *x, const char *why)
{
    reply_error(x, "%s", why);
    transaction_mark_aborted(x->session);
    return (struct plan){.where = PLAN_REFUSED};
}

struct plan plan_hand_back(struct exec *x)
{
    x->asked->status = PEER_NOT_MINE;
    return (struct plan){.where = PLAN_REFUSED};
}

static bool in_multi(const struct exec *x)
{
    return x->session->modes & SESSION_MULTI;
}

static bool has_origins(const struct exec *x)
{
    return atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_ORIGINS;
}

/* ---- requests with several keys ---- */

static bool is_joint_node(const struct exec *x)
{
    return x->worker->routes.routes->holders[0] == ROUTE_HERE && option_live(x->options, joined_keys_max) > 0;
}

/* If another node has sent a script to the joint node, it has already found out that this is necessary. But
 * it cannot know about a late script that has only run here. */
bool plan_needs_joint_node(const struct exec *x, const struct command *command, const struct request *rq)
{
    if (x->session->holding & HOLDS_JOINT)
        return true;
    if (!command_is_script(command) || has_origins(x))
        return false;
    if (x->asked != NULL && x->asked->header.has_locks) /* locked keys cannot be fetched */
        return false;
    if (x->asked != NULL && is_joint_node(x))
        return true;
    return rq->argc > 1 && option_live(x->options, joined_keys_max) > 0 &&
           (x->asked != NULL ? joint_keys_is_late_script : joint_keys_knows_script)(x->server->joint_keys,
                                                                                    rq->argv[1]);
}

/* `joint`: the request needs the joint node, wherever its declared keys are. */
static struct plan plan_of_keys(struct exec *x, const struct command *command, const struct key_place *place,
                                bool joint)
{
    uint16_t node;

    /* With PLAN_JOINT, the joint node notes that the keys of other nodes are still needed. */
    if (keys_are_here(place) && !joint)
        return (struct plan){.where =
                                 place->joint_keys && !several_nodes_knows(command) ? PLAN_JOINT : PLAN_HERE};
    if (several_nodes_knows(command))
        return (struct plan){.where = PLAN_PARTS};
    if (!place->many_holders && !joint)
        return plan_at(place->holder);
    if (hooks.joint_node(x->worker, &node) && !has_origins(x))
        return node != ROUTE_HERE ? plan_at(node) : (struct plan){.where = PLAN_JOINT};
    counter_add(x->counters, redirect_crossslot, 1);
    return plan_refuse(x, "CROSSSLOT the keys of the request are on several nodes; give those that belong "
                          "together a common part in braces, as {user1}.name");
}

/* For requests that another node has forwarded. If this node does not serve all keys, that node must look for
 * their holder again. There are two exceptions. If that node cannot reach the holder itself, this node asks
 * it. And it cannot know which keys are at the joint node. */
static struct plan plan_for_node(struct exec *x, const struct entry *e, bool joint)
{
    unsigned hops = x->asked->header.flags & PEER_HOPS;
    struct key_place place = {0};

    keys_place(x, e->command, &e->request, &place);
    if (keys_are_here(&place) && !(x->session->holding & HOLDS_JOINT) && (!joint || is_joint_node(x)))
        return plan_of_keys(x, e->command, &place, false);
    if (hops < PEER_HOPS && (place.joint_keys || joint || hops == HOPS_BY_ANOTHER ||
                             (place.many_holders && !several_nodes_knows(e->command) && is_joint_node(x))))
        return plan_of_keys(x, e->command, &place, joint);
    return plan_hand_back(x);
}

/* ---- other requests ---- */

/* For requests between MULTI and EXEC. One that concerns all nodes is only possible at the joint node. */
static struct plan plan_in_multi(struct exec *x, const struct command *command, const struct request *rq)
{
    uint16_t node;

    if (!command_asks_all(command) ||
        (everywhere_now_kind(command, rq) != EVERYWHERE_REFUSED && !has_origins(x) &&
         transactions_may_join(x) && hooks.joint_node(x->worker, &node)))
        return (struct plan){.where = PLAN_HERE};
    reply_error(x, "ERR %s asks every node of the cluster, which a transaction cannot; send it by itself%s",
                command->name,
                command->asks == ASK_ALL_AGREED
                    ? ""
                    : ", or use the cluster-client-port, where it means that node alone");
    transaction_mark_aborted(x->session);
    return (struct plan){.where = PLAN_REFUSED};
}

static struct plan plan_of_admin(struct exec *x)
{
    if (!in_multi(x))
        return (struct plan){.where = PLAN_ADMIN};
    return plan_refuse(
        x, "ERR this CLIENT command needs other nodes, which a transaction cannot ask; send it by "
           "itself, or use the cluster-client-port, where it means that node alone");
}

static struct plan plan_of_watch(struct exec *x, const struct key_place *place)
{
    uint16_t node;

    if (in_multi(x) || keys_are_here(place))
        return (struct plan){.where = PLAN_HERE};
    if (hooks.joint_node(x->worker, &node))
        return (struct plan){.where = PLAN_WATCH};
    return plan_refuse(x, "CROSSSLOT a key on another node cannot be watched from here; use the "
                          "cluster-client-port of the node that holds it");
}

static struct plan plan_for_client(struct exec *x, const struct entry *e, bool joint)
{
    const struct command *command = e->command;
    const struct request *rq = &e->request;
    struct key_place place = {0};
    const char *why;

    if (command->refused_in_cluster != NULL &&
        (why = command->refused_in_cluster(rq, PORT_ANY_CLIENT)) != NULL)
        return plan_refuse(x, why);
    if (in_multi(x) && !(command->flags & CMD_NOT_QUEUED))
        return plan_in_multi(x, command, rq);
    if (command_asks_all(command))
        return (struct plan){.where = PLAN_ALL};
    /* Channels are keys only on the cluster-client-port. On this port, all nodes get all messages. */
    if (!(command->flags & CMD_PUBSUB) && !keys_lack_words(command, rq))
        keys_place(x, command, rq, &place);
    return command->asks == ASK_HERE_ONLY ? plan_of_watch(x, &place)
                                          : plan_of_keys(x, command, &place, joint);
}

/* ---- all requests ---- */

/* A request whose parts are under way keeps its plan. */
static struct plan plan_of_gather(const struct gather *g, const struct command *command)
{
    if (g->snapshot != NULL)
        return (struct plan){.where = PLAN_SNAPSHOT};
    if (admin_all_knows(command))
        return (struct plan){.where = PLAN_ADMIN};
    if (command->asks == ASK_BY_QUEUE || command->asks == ASK_HERE_ONLY)
        return (struct plan){.where = command->asks == ASK_BY_QUEUE ? PLAN_SPLIT : PLAN_WATCH};
    return (struct plan){.where = command_asks_all(command) ? PLAN_ALL : PLAN_PARTS};
}

/* Returns true if the request needs a plan for all nodes, even though this one serves all keys. The others
 * may have subscribers, scripts, or items that have not moved here yet. And the cursors of SCAN always
 * contain the number of a node, because other nodes may join during the SCAN. */
static bool concerns_nodes_without_slots(const struct exec *x, const struct command *command)
{
    return command_asks_all(command) && !in_multi(x) &&
           (command->asks == ASK_ALL_SCAN || routes_of_several(x->worker->routes.routes));
}

/* `was_sent`: the request has been at another node, which has not executed it. */
static struct plan plan_of(struct exec *x, struct entry *e, bool was_sent)
{
    const struct routes *routes = x->worker->routes.routes;
    const struct command *command = e->command;
    uint8_t room[COMMAND_KEY_ROOM];
    struct key key;
    bool joint;

    if (routes == NULL || (x->asked != NULL && (x->asked->header.flags & PEER_LOCAL)))
        return (struct plan){.where = PLAN_HERE};
    if (x->session->redirects && command->asks != ASK_ALL_AGREED)
        return redirect_plan(x, e, was_sent);
    if (command->first_key == 0 && admin_all_concerns(x, command, &e->request))
        return plan_of_admin(x);
    if (routes_all_here(x->server, routes) && !concerns_nodes_without_slots(x, command))
        return (struct plan){.where = PLAN_HERE};
    if (command->asks == ASK_BY_QUEUE)
        return plan_of_transaction(x);
    joint = plan_needs_joint_node(x, command, &e->request);
    if (!joint && !in_multi(x) && (key = entry_key(x, e, room)).data != NULL) {
        struct plan plan = plan_at(key_holder(x->worker, &key, entry_key_slot(e, &key)));

        plan.of_one_key = true;
        return plan;
    }
    return x->asked != NULL ? plan_for_node(x, e, joint) : plan_for_client(x, e, joint);
}

struct plan plan_ahead(struct exec *x, struct entry *e)
{
    return plan_of(x, e, false);
}

/* The joint node may have refused the request because it does not have this key any more. */
static void recheck(void *x, struct slice name)
{
    hooks.joint_recheck(x, name);
}

/* Returns true if forward.c has to end a request that it has begun, even if the keys are here now. The
 * handler of a BLPOP that another node has withdrawn would report a timeout, although the client still waits.
 */
static bool stays_forwarded(struct exec *x, const struct entry *e)
{
    return forward_progress(x, e) != ELSEWHERE_NOT ||
           ((e->command->flags & CMD_BLOCKING) && queue_is_in_a_hurry(x->worker, x->session, e->command));
}

/* The request waits at its client's node, as if no node served its keys yet. */
static struct plan postponed(struct exec *x, struct plan plan)
{
    if (x->asked != NULL)
        return plan_hand_back(x);
    return (struct plan){.where = PLAN_NODE, .node = ROUTE_NOBODY, .of_one_key = plan.of_one_key};
}

static bool uses_keys(const struct exec *x, const struct entry *e)
{
    const struct command *c = e->command;
    const struct transaction *t = x->session->transaction;

    if (c->asks == ASK_BY_QUEUE) {
        for (const struct queued *q = in_multi(x) && !t->is_aborted ? t->first : NULL; q != NULL;
             q = q->next) {
            if (command_flags(q->command, &q->request) & (CMD_WRITE | CMD_READONLY))
                return true;
        }
        return false;
    }
    if (in_multi(x) || c->asks == ASK_HERE_ONLY || c->asks == ASK_ALL_THERE || (c->flags & CMD_PUBSUB))
        return false;
    if (command_asks_all(c) || command_is_script(c))
        return c->flags & (CMD_WRITE | CMD_READONLY);
    return keys_count(command_keys(c, &e->request)) > 0;
}

/* A node that is behind may have outdated users and rules (news/rule_news.h). It still executes its part of a
 * request for all nodes, because the other node has checked the user. */
static struct plan while_behind(struct exec *x, const struct entry *e, struct plan plan)
{
    if (plan.where == PLAN_REFUSED || !uses_keys(x, e) ||
        (x->asked != NULL && (x->asked->header.flags & PEER_LOCAL)))
        return plan;
    if (x->asked == NULL && !plan.of_one_key && !x->session->redirects && several_nodes_knows(e->command) &&
        !keys_lack_words(e->command, &e->request))
        return (struct plan){.where = PLAN_PARTS}; /* several_nodes.c turns unserved keys into misses */
    return postponed(x, plan);
}

static struct plan choose(struct exec *x, struct entry *e)
{
    const struct forward *f = queue_find(x, e);
    bool goes_last = late_delete_look(x, e, f);
    struct plan plan;

    if (x->session->gather != NULL)
        return plan_of_gather(x->session->gather, e->command);
    if (f != NULL && stays_forwarded(x, e))
        return (struct plan){.where = PLAN_NODE, .of_one_key = f->of_one_key};
    if (f != NULL && f->ask->tries > 0)
        keys_each(x, e->command, &e->request, recheck, x);
    if ((x->session->holding & HOLDS_SPLIT_TAG) && !keys_of_script_are_split(x, e->command, &e->request))
        x->session->holding &= ~(unsigned)(HOLDS_JOINT | HOLDS_SPLIT_TAG);
    plan = plan_of(x, e, f != NULL);
    if (goes_last && plan.where != PLAN_REFUSED)
        plan = postponed(x, plan);
    else if (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_BEHIND)
        plan = while_behind(x, e, plan);
    if (e->command->asks == ASK_BY_QUEUE && plan.where != PLAN_SPLIT && plan.where != PLAN_SNAPSHOT &&
        locking_is_for_one(x->session))
        locking_end(x->worker, x->session); /* its keys have moved, and the joint node may need them */
    if (f != NULL && plan.where != PLAN_NODE) {
        x->session->budget.has_failed_detour |= f->ask->through && plan.where == PLAN_PARTS;
        wait_left_goes_on_here(x);
        queue_pop(x->session);
    }
    return plan;
}

/* The joint node could not fetch locked keys for the share with a borrowed one. So it gets the whole
 * transaction. */
static bool lock_split(struct exec *x, const struct entry *e)
{
    struct transaction *t = x->session->transaction;

    if (x->session->gather != NULL)
        return true;
    if (!locking_ready(x, e) || locking_refuses(x, e))
        return false;
    if (!locking_has_hidden_key(x->session) || t->needs_joint_node)
        return true;
    locking_end(x->worker, x->session);
    t->needs_joint_node = true;
    return false;
}

static bool is_ready(struct exec *x, const struct entry *e, struct request **rq, enum plan_where where)
{
    const struct command *command = e->command;

    switch (where) {
    case PLAN_HERE:
    case PLAN_NODE: return true;
    case PLAN_JOINT: return hooks.joint_ready(x, command, *rq);
    case PLAN_PARTS: return several_nodes_ready(x, e, rq);
    case PLAN_SPLIT: return lock_split(x, e) && split_ready(x);
    case PLAN_SNAPSHOT: return snapshot_ready(x, e);
    case PLAN_ALL: return everywhere_ready(x, command, rq);
    case PLAN_ADMIN: return admin_all_ready(x, command, rq);
    case PLAN_WATCH: return expected_watch(x, *rq);
    case PLAN_REFUSED: return false;
    }
    CHECK_UNREACHABLE();
}

static bool writes_at_several(const struct entry *e, enum plan_where where)
{
    return where == PLAN_SPLIT || ((where == PLAN_PARTS || where == PLAN_ALL) &&
                                   (command_flags(e->command, &e->request) & CMD_WRITE));
}

static bool needs_joint_node(const struct exec *x, const struct plan *plan)
{
    return (plan->where == PLAN_SNAPSHOT || plan->where == PLAN_SPLIT) &&
           x->session->transaction->needs_joint_node;
}

bool plan_begin(struct exec *x, struct entry *e, struct request **rq, struct plan *plan)
{
    bool needed_joint_node;

    CHECK(x->gathered == NULL);
    *plan = choose(x, e);
    needed_joint_node = needs_joint_node(x, plan);
    if (x->server->standby != NULL && writes_at_several(e, plan->where))
        protection_news_note_write(x, NOBODY);
    if (is_ready(x, e, rq, plan->where))
        return true;
    if (locking_detour(x->session) != NOBODY) {
        *plan = plan_at(locking_detour(x->session));
        locking_end(x->worker, x->session);
        return true;
    }
    if (!needed_joint_node && needs_joint_node(x, plan))
        return plan_begin(x, e, rq, plan);
    if (x->session->parked == PARK_NOT) /* the request was answered */
        gather_end(x->session);
    return false;
}

void plan_end(struct exec *x, const struct command *command)
{
    if (command_asks_all(command))
        everywhere_end(x, command);
    else if (admin_all_knows(command))
        admin_all_end(x, command);
    else
        several_nodes_end(x, command);
}
