/* leases_grant.c - answers the questions of other nodes if this node is a voter
 *
 * A voter answers whether or not it is strict itself. Nodes with another list of voters learn only that the
 * lists differ. */
#include "server/base/check.h"

#include "cluster/voters/leases_inside.h"

/* For a voter: decides about one granule, and adds the answer to the message. */
static void answer_item(struct cluster *c, const struct address *from, const struct grant_message *m,
                        struct grant_item item, struct grant_writer *w, int64_t now)
{
    struct grant_request q = {item.granule, item.data_epoch, item.flags & GRANT_FLAG_SERVING, item.mark, {0}};
    const struct node_process *holder = &holders_at(c->table, item.granule)->holder;
    struct grant_entry *entry = &c->leases->entries[item.granule];
    struct grant_reply a;

    if (m->type == GRANT_TAKE_OVER)
        q = (struct grant_request){item.granule, {item.mark, m->asker, 0}, false, 0, item.data_epoch};
    /* A voter that has left grants no new data epoch, because it will be gone when a quorum must vouch. */
    if (c->left && !data_epoch_continues(&q.data_epoch, &entry->data_epoch))
        return;
    entry->held &= cluster_life(c, holder) != HOLDER_LIVES; /* no node has to wait for saved items then */
    if (q.copied.number > 0 && (c->leases->voter.joint || wait_for_return_us(c, holder) == 0))
        entry->fenced_us = 0; /* the vouches would end during the wait, or the holder is not expected back */
    a = voter_ask(&c->leases->voter, m->asker, &q, now);
    if (a.is_withheld)
        return;
    item.flags = (a.granted ? GRANT_FLAG_GRANTED : 0U) | (a.vouches ? GRANT_FLAG_VOUCHES : 0U) |
                 (a.revouches ? GRANT_FLAG_REVOUCHES : 0U);
    item.data_epoch = a.data_epoch;
    item.mark = a.mark;
    if (a.granted && !voter_is_synced(&c->leases->voter, item.granule))
        sync_defer(c, from, m, &item);
    else
        CHECK(grant_write_item(w, &item));
}

bool leases_answer(struct cluster *c, const struct address *from, const struct grant_message *m,
                   struct grant_writer *w, uint8_t *room)
{
    struct grant_message reply = {.type = GRANT_ANSWERS, .asker = m->asker, .asked_us = m->asked_us};
    struct leases *l = c->leases;
    int64_t now = cluster_now(c);

    bootstrap_on_question(c);
    switch (voter_hears(&l->voter, m->list, now)) {
    case VOTER_IS_SILENT: return false;
    case VOTER_KNOWS_OTHERS:
        c->counters.seats_other_list++;
        reply.type = GRANT_OTHERS;
        reply.list = l->list;
        break;
    case VOTER_HEARS:
        if (!leases_is_voter(c) /* the address belonged to a voter before */ || !leases_know_place(c) ||
            sync_is_stuck(c) || !bootstrap_lets_vote(c))
            return false;
        if (m->type == GRANT_RENEW) {
            reply.type = GRANT_RENEWED;
            reply.marks = voter_renew(&l->voter, m->asker, m->marks, now) ? m->marks : 0;
        } else if (m->type == GRANT_ASK) {
            voter_on_return(&l->voter, m->asker, now);
        }
        break;
    }
    grant_write(w, room, DATAGRAM_MAX, granules_of(c), &reply);
    for (unsigned i = 0; reply.type == GRANT_ANSWERS && i < m->count; i++) {
        struct grant_item item = grant_message_item(m, i);
        if (item.flags & GRANT_RELEASED)
            voter_release(&l->voter, m->asker, item.granule, &item.data_epoch);
        else if (m->type == GRANT_WITHDRAW)
            voter_withdraw(&l->voter, m->asker, item.granule, &item.data_epoch, now);
        else
            answer_item(c, from, m, item, w, now);
    }
    return reply.type != GRANT_ANSWERS || w->count > 0;
}
