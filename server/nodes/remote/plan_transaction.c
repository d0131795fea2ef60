/* plan_transaction.c - decides which nodes execute a transaction. If one node has all its keys, that node
 * executes it without interruption, as this one would do. */
#include <string.h>

#include "server/command/admission/kept_writes.h"
#include "server/core/hooks.h"
#include "server/herd/protect.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/nodes/remote/gather/expected.h"
#include "server/nodes/remote/gather/split_transaction.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/plan.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/snapshot/snapshot.h"
#include "server/store/eviction/keep_all.h"

/* Returns true if the request changes the user, the protocol or the tracking for the requests behind it. */
static bool changes_settings(const struct queued *q)
{
    const struct request *rq = &q->request;

    if (q->next == NULL || rq->argc < 2 || q->command->first_key != 0)
        return false;
    return strcmp(q->command->name, "hello") == 0 || strcmp(q->command->name, "auth") == 0 ||
           (strcmp(q->command->name, "client") == 0 &&
            (slice_is(rq->argv[1], "tracking") || slice_is(rq->argv[1], "caching")));
}

/* A frame has these settings only once, for all its requests. */
static bool may_be_sent(const struct transaction *t)
{
    return !transaction_has(t, changes_settings);
}

static bool is_select(const struct queued *q)
{
    return q->is_select;
}

/* Returns where the keys of all queued requests are. With `needs_all_nodes`, they count as keys of several
 * nodes. */
static struct key_place place_of(struct exec *x, const struct transaction *t, bool needs_all_nodes)
{
    struct key_place place = {
        .some = needs_all_nodes, .many_holders = needs_all_nodes, .many_homes = needs_all_nodes};

    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        IN_DB_OF(x, q);

        if (!(q->command->flags & CMD_PUBSUB)) /* a published message goes to all nodes anyway */
            keys_place(x, q->command, &q->request, &place);
    }
    for (const struct expected *e = t->expected; e != NULL; e = e->next)
        key_place(x, x->db, (struct slice){e->name, e->len}, &place);
    return place;
}

/* Returns why the transaction cannot be sent to another node, or NULL if it can. */
static const char *refusal(struct exec *x, const struct transaction *t, const struct key_place *place)
{
    uint16_t node;

    if (place->many_holders)
        return "CROSSSLOT the keys of the transaction are on several nodes; give those that belong together "
               "a "
               "common part in braces, as {user1}.name";
    if ((t->watched.len > 0 || t->expected != NULL) && !hooks.joint_node(x->worker, &node))
        return "CROSSSLOT watched keys are on this node, those of the transaction on another one; watch and "
               "change keys with a common part in braces, or use the cluster-client-port";
    if (!may_be_sent(t))
        return "ERR the keys of the transaction are on another node, so send AUTH, HELLO, CLIENT TRACKING "
               "and "
               "CLIENT CACHING before MULTI";
    return NULL;
}

/* In the order in which the option cluster-transactions lists them. */
enum { SPLIT_CACHE, SPLIT, REFUSE, TOGETHER };

bool transactions_may_join(const struct exec *x)
{
    return option_live(x->options, cluster_transactions) != REFUSE;
}

/* Returns true if the transaction only reads, replaces or deletes whole values. */
static bool uses_whole_values(const struct transaction *t)
{
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        if ((command_flags(q->command, &q->request) & CMD_WRITE) && q->command->writes == WRITES_OTHER)
            return false;
    }
    return true;
}

/* Returns true if this SET has an option that sets a TTL. */
static bool sets_ttl(const struct queued *q)
{
    for (uint32_t i = 3; i < q->request.argc; i++) {
        struct slice word = q->request.argv[i];

        if (slice_is(word, "ex") || slice_is(word, "px") || slice_is(word, "exat") || slice_is(word, "pxat"))
            return true;
    }
    return false;
}

/* Returns the first EXPIRE of this key, or one of its relatives, from `q` on. Returns NULL if there is none.
 */
static const struct queued *find_expire(const struct queued *q, struct slice key)
{
    while (q != NULL && !(q->command->writes == WRITES_TIME && strstr(q->command->name, "expire") != NULL &&
                          slice_equals(q->request.argv[1], key)))
        q = q->next;
    return q;
}

/* Returns true if the transaction reads nothing, and stores values only with a TTL. Libraries fill a cache
 * this way, and use MULTI only to send many commands at once. Some send SET, and then EXPIRE for the same
 * keys in the same order. */
static bool fills_cache(const struct transaction *t)
{
    const struct queued *expire = t->first; /* the search goes on here, so it takes linear time */

    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        if (command_flags(q->command, &q->request) & (CMD_READONLY | CMD_SHOWS))
            return false;
        if (expire == q)
            expire = q->next;
        if (q->command->writes == WRITES_VALUE && !sets_ttl(q) &&
            (expire = find_expire(expire, q->request.argv[1])) == NULL)
            return false;
    }
    return true;
}

/* The policy noeviction alone does not say that the keys are more than a cache, unless they have a replica.
 */
static bool names_kept_key(const struct exec *x, const struct transaction *t)
{
    if (store_keeps_by_policy(x->store) && x->server->standby == NULL)
        return false;
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        if (request_names_kept_key(x, q->command, &q->request))
            return true;
    }
    return false;
}

static bool names_key_with_rule(const struct exec *x, const struct transaction *t)
{
    for (const struct queued *q = t->first; protect_on(x) && q != NULL; q = q->next) {
        struct key_words keys = command_keys(q->command, &q->request);

        for (uint32_t k = 0; k < keys_count(keys); k++) {
            if (protect_has_rule_in(x, server_db(x->server, q->db), q->request.argv[keys_word(keys, k)]))
                return true;
        }
    }
    return false;
}

static bool writes(const struct queued *q)
{
    return command_flags(q->command, &q->request) & CMD_WRITE;
}

/* Returns true if each node should execute its part, although the joint node could execute the whole. This
 * takes less time and spreads the load, but the replicas of two nodes are not updated together. A key with a
 * rule of herd-protect is a copy, so it stays at its node, too. */
static bool prefers_split(const struct exec *x, const struct transaction *t)
{
    int how = option_live(x->options, cluster_transactions);

    if (how == TOGETHER || !uses_whole_values(t))
        return false;
    if (names_kept_key(x, t))
        return how == SPLIT && !transaction_has(t, writes);
    return how == SPLIT || fills_cache(t) || names_key_with_rule(x, t);
}

static bool may_be_split(struct exec *x, const struct transaction *t)
{
    return transactions_may_join(x) && t->watched.len == 0 && t->expected == NULL &&
           !everywhere_in_queue(t) && !transaction_has(t, is_select) && may_be_sent(t) &&
           split_is_possible(x, NULL);
}

/* Borrowed keys never cause a refusal, or split a transaction on one slot. But keys that share only their
 * home do not follow a borrowed one, because they would draw further cached values to the joint node. */
static bool is_split_or_refused(struct exec *x, const struct transaction *t, const struct key_place *place)
{
    if (!transactions_may_join(x))
        return place->many_homes;
    return !t->needs_joint_node && (place->many_homes || place->many_slots) && prefers_split(x, t) &&
           may_be_split(x, t);
}

/* Returns true if the joint node can execute the transaction. It does not know what the client watches here,
 * so that must be this node. */
static bool may_be_joint(struct exec *x, const struct transaction *t, const struct key_place *place,
                         uint16_t *node)
{
    unsigned modes = atomic_load_explicit(&x->server->modes, memory_order_relaxed);

    if (x->asked == NULL && place->many_holders && is_split_or_refused(x, t, place))
        return false;
    return (place->many_holders || place->joint_keys) && !(modes & SERVER_ORIGINS) && may_be_sent(t) &&
           hooks.joint_node(x->worker, node);
}

/* Another node cannot see the keys that the client watches here, so the transaction takes their numbers
 * along. */
static struct plan send_to(struct exec *x, struct transaction *t, uint16_t node)
{
    if (expected_leave(x, t))
        return plan_at(node);
    if (watch_is_broken(x, &t->watched))
        return (struct plan){.where = PLAN_HERE}; /* the handler finds the change, too */
    return plan_refuse(x, "EXECABORT too many watched keys (client-watch-limit)");
}

/* Another thread may have sent a key away since share_serve() has found it here. */
static struct plan plan_of_share(struct exec *x, const struct transaction *t)
{
    struct key_place place = place_of(x, t, false);

    if (!t->is_share && !place.many_holders && place.holder < ROUTE_HERE &&
        (x->asked->header.flags & PEER_HOPS) == HOPS_BY_ANOTHER)
        return plan_at(place.holder);
    if (!keys_are_here(&place) ||
        (everywhere_in_queue(t) && x->worker->routes.routes->holders[0] != ROUTE_HERE))
        return plan_hand_back(x);
    return (struct plan){.where = PLAN_HERE};
}

static bool may_be_snapshot(struct exec *x, const struct transaction *t)
{
    return (x->asked == NULL || (x->asked->header.flags & PEER_HOPS) < PEER_HOPS) &&
           snapshot_is_possible(x, t);
}

/* Returns true for a script that is likely to wait for other nodes. Two of them would wait for each other,
 * unless both run at the joint node. */
static bool has_late_script(struct exec *x, const struct transaction *t)
{
    uint16_t joint = x->worker->routes.routes->holders[0];

    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        if (!command_is_script(q->command))
            continue;
        if (joint == ROUTE_HERE && x->asked != NULL)
            return true; /* perhaps only the asking node knows it */
        if ((x->session->holding & HOLDS_JOINT) ||
            joint_keys_is_late_script(x->server->joint_keys, q->request.argv[1]))
            return true;
    }
    return false;
}

struct plan plan_of_transaction(struct exec *x)
{
    struct transaction *t = x->session->transaction;
    struct key_place place;
    const char *why;
    uint16_t node;

    if (!(x->session->modes & SESSION_MULTI) || t->is_aborted)
        return (struct plan){.where = PLAN_HERE};
    expected_follow(x, t);
    if (keys_are_broken(x, t))
        return (struct plan){.where = PLAN_HERE};
    if (t->is_share || (x->asked != NULL && x->asked->header.has_locks)) /* locked keys cannot be fetched */
        return plan_of_share(x, t);
    place = place_of(x, t, everywhere_in_queue(t));
    if (x->asked == NULL && option_live(x->options, cluster_transactions) == REFUSE)
        place.many_holders |= place.many_homes; /* also if the joint node has all keys at the moment */
    if (!(keys_are_here(&place) && x->worker->routes.routes->holders[0] == ROUTE_HERE) &&
        has_late_script(x, t) &&
        may_be_joint(x, t, &(struct key_place){.many_holders = true, .many_homes = place.many_homes}, &node))
        place.some = place.many_holders = true;
    if (keys_are_here(&place)) /* with PLAN_JOINT, borrowed keys stay longer */
        return (struct plan){.where =
                                 place.joint_keys && !snapshot_is_possible(x, t) ? PLAN_JOINT : PLAN_HERE};
    if (may_be_joint(x, t, &place, &node)) {
        if (may_be_snapshot(x, t))
            return (struct plan){.where = PLAN_SNAPSHOT};
        return node != ROUTE_HERE ? send_to(x, t, node) : (struct plan){.where = PLAN_JOINT};
    }
    if (x->asked != NULL)
        return plan_hand_back(x);
    if ((why = refusal(x, t, &place)) == NULL)
        return send_to(x, t, place.holder);
    if (may_be_split(x, t))
        return (struct plan){.where = PLAN_SPLIT};
    counter_add(x->counters, transactions_aborted, 1);
    return plan_refuse(x, why);
}
