/* round_span.c - decides which requests of a pipeline are locked together (nodes/remote/locks/locking.h). */
#include "server/request/round_inside.h"

#include "server/command/handlers.h"
#include "server/herd/protect.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/locking.h"

enum { LOCKED_TRIPS = 2 /* one round trip for the locks, and one for the requests */ };

/* A request or a transaction that may be part of a span. */
struct piece {
    struct entry *last;
    uint16_t node; /* of its first key */
    bool has_keys, has_several_nodes;
};

static bool is_of_one_key(struct exec *x, const struct entry *e, struct key *key, uint8_t *room)
{
    const struct command *c = e->command;

    if (command_is_script(c))
        return !plan_needs_joint_node(x, c, &e->request) && (*key = entry_key(x, e, room)).data != NULL &&
               hooks.script_keeps_to_keys(x, c, &e->request);
    if ((c->flags & (CMD_EXCLUSIVE | CMD_MOVABLE_KEYS | CMD_ADMIN)) || c->database_with != NULL ||
        ((c->flags & CMD_BLOCKING) && c->writes != WRITES_TIME))
        return false;
    return (*key = entry_key(x, e, room)).data != NULL;
}

/* Returns false if a span has to end before this entry. */
static bool find_piece(struct exec *x, struct entry *e, struct piece *p)
{
    uint8_t room[COMMAND_KEY_ROOM];
    struct key_place place = {0};
    struct key key;

    *p = (struct piece){.last = e, .has_keys = true};
    if (!round_has_entry(x, e) || !round_may_take(x, e))
        return false;
    if (is_of_one_key(x, e, &key, room)) {
        p->node = round_holder(x, e, &key);
    } else if (e->command->handler == cmd_multi) {
        p->last = round_find_exec(x, e, &p->node);
    } else if (round_has_parts(e)) {
        keys_place(x, e->command, &e->request, &place);
        p->node = place.holder;
        p->has_several_nodes = place.many_holders;
    } else {
        p->has_keys = false;
        return e->command->flags & CMD_PASSABLE;
    }
    return p->last != NULL && p->node != ROUTE_NOBODY;
}

/* Returns true if the requests would take more round trips if they went to one node after the other. */
static bool is_worth_locks(struct exec *x, struct entry *e)
{
    uint16_t node = ROUTE_HERE;
    unsigned trips = 0;
    struct piece p;

    for (; trips <= LOCKED_TRIPS && find_piece(x, e, &p); e = p.last + 1) {
        if (p.has_several_nodes)
            trips += x->session->dialect == DIALECT_RESP ? LOCKED_TRIPS : 1;
        else if (p.has_keys)
            trips += p.node != node && p.node != ROUTE_HERE;
        if (trips == 0)
            break; /* this node executes the first request */
        node = p.has_several_nodes ? ROUTE_HERE : p.has_keys ? p.node : node;
    }
    return trips > LOCKED_TRIPS;
}

bool round_may_repeat(struct exec *x, const struct entry *e)
{
    const struct command *c = e->command;

    return (c->flags & (CMD_READONLY | CMD_BLOCKING)) == CMD_READONLY && c->flags_with == NULL &&
           !c->leases && e->key.data != NULL && command_is_of_one_key(c, &e->request) &&
           !(protect_on(x) && protect_key_has_rule(x, &e->key));
}

/* Returns true if all requests that a span would cover are reads of one key. */
static bool only_reads(struct exec *x, struct entry *e)
{
    struct piece p;

    if (!round_may_repeat(x, e))
        return false;
    while (round_has_entry(x, e) && round_may_take(x, e) &&
           (round_may_repeat(x, e) || (e->command->flags & CMD_PASSABLE)))
        e++;
    return !find_piece(x, e, &p);
}

/* Returns false if a key has an origin. */
static bool add_pieces(struct exec *x, struct entry *e)
{
    unsigned words = 0;
    struct piece p;

    while (words <= ROUND_KEYS && find_piece(x, e, &p)) {
        bool needs_homes = p.last != e || command_is_script(e->command);

        for (; e <= p.last; e++) {
            if (e->command->asks != ASK_BY_QUEUE && !locking_add(x, e->command, &e->request))
                return false;
            words += e->request.argc;
        }
        locking_extend(x, p.last, needs_homes);
    }
    return true;
}

enum round_reach round_choose_reach(struct round *r, struct entry *e)
{
    struct exec *x = r->x;
    struct session *s = x->session;

    if (s->locking == NULL) {
        if (links_lack(x->worker->links, PEER_LOCK))
            return REACHES_ALL_NODES;
        if (queue_place(s, e->begin) < s->unlocked_until || !wait_budget_is_full(&s->budget) ||
            !is_worth_locks(x, e))
            return REACHES_ONE_NODE;
        if (r->could_run && only_reads(x, e) && (r->quiet = quiet_read_begin(x)) != NULL)
            return REACHES_QUIET_KEYS;
        if (!locking_begin(x, true))
            return REACHES_ONE_NODE;
        if (!add_pieces(x, e)) {
            locking_end(x->worker, s);
            return REACHES_ALL_NODES;
        }
        if (!locking_acquire(x))
            return WAITS_FOR_LOCKS;
    }
    return s->has_locks ? REACHES_SPAN : REACHES_ONE_NODE;
}
