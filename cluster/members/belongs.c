/* belongs.c - decides whether an unknown node that sends messages belongs to the same cluster
 *
 * Two clusters that were set up from one template have the same name and key, and each may get old addresses
 * of the other. Only their seeds distinguish them. So a node that has seeds ignores an unknown node, except
 * in these cases:
 * - The unknown node is at the address of a seed.
 * - The unknown node has a seed in common with this node.
 * - The unknown node names a node that this node knows, so the two clusters have had contact before.
 * - The unknown node knows no other nodes yet. So it is new, and has found this node through its seeds. */
#include "cluster/members/member_inside.h"

#include "server/base/check.h"

static bool is_seed(const struct membership *m, const struct address *address)
{
    const struct address *self = &roster_at(m->roster, SELF)->record.address;

    for (size_t i = 0; i < m->seed_count; i++)
        if (address_equals(&m->seeds[i], address))
            return !address_equals(address, self);
    return false;
}

static bool knows(const struct membership *m, const struct node_id *id)
{
    return roster_find(m->roster, id) != NO_MEMBER;
}

bool belongs_here(struct membership *m, const struct message_sender *from, struct slice messages,
                  bool streamed)
{
    bool newcomer = false, names_others = false;
    struct message message;

    if (!membership_seeks(m) || knows(m, &from->id) || is_seed(m, &from->address))
        return true;
    while (messages.len > 0) {
        CHECK(packet_take(&messages, &message));
        if ((message.type == MESSAGE_PING && knows(m, &message.target)) ||
            (message.type == MESSAGE_SEED && is_seed(m, &message.address)))
            return true;
        if (message.type != MESSAGE_RECORD)
            continue;
        if (knows(m, &message.record.id) ||
            (message.record.state == MEMBER_ALIVE && is_seed(m, &message.record.address)))
            return true;
        newcomer |= node_id_equals(&message.record.id, &from->id);
        names_others |= !node_id_equals(&message.record.id, &from->id);
    }
    if (streamed && newcomer && !names_others)
        return true;
    m->counters.other_seeds++;
    return false;
}
