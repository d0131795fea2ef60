/* invalidate_all.c - commands that all nodes must have executed before the client gets a reply: INVALIDATE
 * PREFIX.
 *
 * Each member executes the command and reports which members it knows. The command is done when all of them
 * know the same members as this node, which are those that were asked, and when these members serve all keys.
 * The reason is that a node gives items only to members that it knows. So every node with older items was
 * asked, and no node can have got them from one that had not been asked yet. (Items that are still on their
 * way are checked when they arrive: handover/wire_item.c.) A member that has failed may still serve until its
 * leases have expired. After that, other nodes have its keys, and begin without items.
 *
 * Until all members agree, those with a different answer are asked again, for at most
 * cluster-forward-timeout.
 *
 * Then all members are told that the command is settled, and only after that the client gets its reply. So
 * every node knows that later writes are newer than the command (groups/groups.h). If a node does not
 * receive this message, it drops such items when they move to it, and their keys are misses. */
#include <sys/param.h>

#include "protocol/cut.h"
#include "server/core/post.h"
#include "server/core/state.h"
#include "server/command/tags.h"
#include "server/nodes/control/known_members.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/gather.h"

enum {
    LOOK_AGAIN_MS = 20,
    PAUSE_PART = 4,      /* of the time so far */
    SETTLE_MIN_MS = 250, /* for the last message, even if the command has used up its time */
};

/* Returns true if the part's reply contains the same members. An error counts as agreement, in any
 * protocol. */
static bool agrees(const struct ask *p, uint64_t members)
{
    char text[KNOWN_MEMBERS_TEXT];

    known_members_text(members, text);
    return cut_is_error(p->reply) || slice_equals(p->reply, slice_of(text));
}

/* Each repetition is another drop, which the member has to remember. So the pauses grow during a failover.
 * A pause leaves time to ask again before the deadline. */
static span pause_of(const struct exec *x, const struct gather *g)
{
    int64_t ms = since(x->steady, wait_budget_began(x)).ms / PAUSE_PART;
    int64_t left_ms = since(g->deadline, x->steady).ms;

    return (span){MAX(MIN(ms, left_ms / 2), LOOK_AGAIN_MS)};
}

void everywhere_repeat(struct exec *x, struct gather *g, struct ask *p)
{
    gather_again(p);
    p->is_poll = true;
    g->again = after(x->steady, pause_of(x, g));
    g->version = x->worker->routes.routes->version;
}

/* Members with a different answer are asked again, after a pause. */
static void compare(struct exec *x, struct gather *g)
{
    uint64_t members = known_members(x->worker->routes.routes);

    for (uint32_t i = 0; i < g->parts_len; i++) {
        struct ask *p = g->parts[i];

        if (p->state == ASK_ANSWERED && !agrees(p, members))
            everywhere_repeat(x, g, p);
    }
}

bool everywhere_settles(struct exec *x, struct gather *g)
{
    struct slice words[] = {slice_of("invalidategroup"), slice_of("settled"), slice_of("all")};
    const struct request rq = {.argv = words, .argc = 3};

    store_settle_drops(x->store, address_of(x->session));
    g->settles = true;
    g->again = (instant){0};
    if (since(g->deadline, x->steady).ms < SETTLE_MIN_MS)
        g->deadline = after(x->steady, (span){SETTLE_MIN_MS});
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state != ASK_ANSWERED)
            continue;
        gather_again(g->parts[i]);
        gather_ask(x, g->parts[i], &rq, PEER_LOCAL);
    }
    return gather_waits(x, g, false);
}

/* Returns true if a node did not answer, but may still receive the message until its time is over. It
 * would then wrongly treat the next INVALIDATE of this client as settled. So the client gets its reply
 * only after that time. */
static bool may_come_late(const struct gather *g)
{
    uint32_t i = 0;

    while (i < g->parts_len && !(g->parts[i]->state == ASK_OPEN && ask_is_lost(g->parts[i])))
        i++;
    return i < g->parts_len;
}

/* Always returns false: the request was answered, or still waits for nodes that were told. */
static bool has_settled(struct exec *x, struct gather *g)
{
    if (!gather_waits(x, g, may_come_late(g)))
        group_reply_done(x);
    return false;
}

static bool has_failed_somewhere(const struct gather *g)
{
    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (ask_has_failed_there(g->parts[i]))
            return true;
    }
    return g->lost;
}

bool everywhere_invalidate(struct exec *x, const struct command *command, const struct request *rq)
{
    struct gather *g = gather_of(x);
    bool open;

    if (g != NULL && g->settles)
        return has_settled(x, g);
    if (g == NULL) {
        if ((g = gather_new(x, 0, rq->argc)) == NULL)
            return false;
        counter_add(x->counters, gather_everywhere, 1);
    }
    compare(x, g);
    if (!everywhere_add(x, g))
        return false;
    open = everywhere_ask_to_delete(x, g, rq) ||
           (x->server->standby != NULL && known_members_may_lack_donor(x->worker->routes.routes));
    if (gather_waits(x, g, open))
        return false;
    g->lost = open;
    if (has_failed_somewhere(g))
        (void)hints_note(x, command, rq);
    return true;
}
