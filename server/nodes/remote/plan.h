/* plan.h - decides which nodes execute a request: this one, another one, several, or all.
 *
 * A request gets one plan each time that it passes the stages (request/stages.c), and all later steps only
 * read it. If the request has to wait, its keys may move meanwhile, so it then gets a new plan. */
#ifndef CORRAL_PLAN_H
#define CORRAL_PLAN_H

#include "server/core/batch.h"

struct plan {
    enum plan_where {
        PLAN_HERE,
        PLAN_NODE,     /* one other node executes the request: ask/forward.h */
        PLAN_JOINT,    /* this node is the joint node, and first gets the keys of others: joint/joint.h */
        PLAN_PARTS,    /* each node executes the part with its own keys: gather/several_nodes.h */
        PLAN_SPLIT,    /* the same for a transaction: gather/split_transaction.h */
        PLAN_SNAPSHOT, /* the same, but atomic, for one that only reads: snapshot/snapshot.h */
        PLAN_ALL,      /* gather/everywhere.h */
        PLAN_ADMIN,    /* gather/admin_all.h */
        PLAN_WATCH,    /* WATCH of keys at other nodes: gather/expected.h */
        PLAN_REFUSED   /* the client has got an error or MOVED, or the asking node has to look for the keys */
    } where;
    /* For PLAN_NODE: */
    uint16_t node; /* a member, or ROUTE_NOBODY if no node serves the keys at the moment */
    /* The request needs exactly one key. So a near copy may answer it, and an unanswered read may miss. */
    bool of_one_key;
};

/* Makes the plan, and asks the other nodes unless it is PLAN_NODE. Returns true if the request continues,
 * perhaps with only a part of its keys (*rq); call plan_end() after the handler. Returns false if the request
 * was answered, or has to wait. */
bool plan_begin(struct exec *x, struct entry *e, struct request **rq, struct plan *plan);
/* Returns true if the handler has to merge its reply with those of other nodes. */
static inline bool plan_is_open(const struct exec *x)
{
    return __builtin_expect(x->gathered != NULL, 0);
}
/* Call it only while plan_is_open(). */
void plan_end(struct exec *x, const struct command *command);

/* Returns the plan of a request before its turn. The request must be one that no plan refuses. */
struct plan plan_ahead(struct exec *x, struct entry *e);
/* Returns true for a script that is known to need keys that it does not declare. */
bool plan_needs_joint_node(const struct exec *x, const struct command *command, const struct request *rq);

/* ---- for the files that make plans: plan_transaction.c and redirect.c ---- */

struct key_place;

/* Returns the plan for a request that the given node executes alone. `node` may also be ROUTE_HERE. */
struct plan plan_at(uint16_t node);
/* Replies with an error. Between MULTI and EXEC, this also makes the transaction fail. */
struct plan plan_refuse(struct exec *x, const char *why);
/* Tells the asking node that this one does not have the keys. */
struct plan plan_hand_back(struct exec *x);
/* Returns the plan for EXEC. */
struct plan plan_of_transaction(struct exec *x);
/* Returns false if the operator has forbidden transactions that concern several nodes. */
bool transactions_may_join(const struct exec *x);

#endif
