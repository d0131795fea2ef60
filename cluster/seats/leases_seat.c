/* leases_seat.c - answers the questions of other nodes if this node is a voter
 *
 * A voter answers whether or not it is strict itself. Nodes with another list of voters learn only that the
 * lists differ. */
#include "server/base/check.h"

#include "cluster/seats/leases_inside.h"

/* For a voter: decides about one granule, and adds the answer to the message. */
static void answer_item(struct cluster *c, const struct address *from, const struct seat_message *m,
                        struct seat_item item, struct seat_writer *w, int64_t now)
{
    struct seat_question q = {item.granule, item.lineage, item.flags & SEAT_SERVING, item.mark, {0}};
    struct seat_answer a;

    if (m->type == SEAT_INHERIT)
        q = (struct seat_question){item.granule, {item.mark, m->asker, 0}, false, 0, item.lineage};
    if (cluster_life(c, &holders_at(c->table, item.granule)->holder) == HOLDER_LIVES)
        seat_is_served(&c->leases->seat, item.granule);
    a = seat_ask(&c->leases->seat, m->asker, &q, now);
    if (a.is_withheld)
        return;
    item.flags =
        (a.granted ? SEAT_GRANTED : 0U) | (a.vouches ? SEAT_VOUCHES : 0U) | (a.anew ? SEAT_ANEW : 0U);
    item.lineage = a.lineage;
    item.mark = a.mark;
    if (a.granted && !voter_is_synced(&c->leases->seat, item.granule))
        sync_defer(c, from, m, &item);
    else
        CHECK(seat_write_item(w, &item));
}

bool leases_answer(struct cluster *c, const struct address *from, const struct seat_message *m,
                   struct seat_writer *w, uint8_t *room)
{
    struct seat_message reply = {.type = SEAT_ANSWERS, .asker = m->asker, .asked_us = m->asked_us};
    struct leases *l = c->leases;
    int64_t now = cluster_now(c);

    switch (seat_hears(&l->seat, m->list, now)) {
    case SEAT_IS_SILENT: return false;
    case SEAT_KNOWS_OTHERS:
        c->counters.seats_other_list++;
        reply.type = SEAT_OTHERS;
        reply.list = l->list;
        break;
    case SEAT_HEARS:
        if (!leases_is_voter(c) /* the address belonged to a voter before */ || !leases_know_place(c) ||
            sync_is_stuck(c))
            return false;
        if (m->type == SEAT_RENEW) {
            reply.type = SEAT_RENEWED;
            reply.marks = seat_renew(&l->seat, m->asker, m->marks, now) ? m->marks : 0;
        } else if (m->type == SEAT_ASK) {
            seat_is_back(&l->seat, m->asker, now);
        }
        break;
    }
    seat_write(w, room, DATAGRAM_MAX, granules_of(c), &reply);
    for (unsigned i = 0; reply.type == SEAT_ANSWERS && i < m->count; i++) {
        struct seat_item item = seat_message_item(m, i);
        if (item.flags & SEAT_RELEASED)
            seat_release(&l->seat, m->asker, item.granule, &item.lineage);
        else if (m->type == SEAT_WITHDRAW)
            seat_withdraw(&l->seat, m->asker, item.granule, &item.lineage, now);
        else
            answer_item(c, from, m, item, w, now);
    }
    return reply.type != SEAT_ANSWERS || w->count > 0;
}
