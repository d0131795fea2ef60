/* leases_ask.c - asks the voters for leases, and handles their answers */
#include "server/base/check.h"

#include "cluster/seats/leases_inside.h"

bool leases_seat_stays(const struct cluster *c, unsigned seat)
{
    const struct record *r = leases_who_has(c, seat);

    return r != NULL && seat_is_settled(&c->leases->heard[seat], r->incarnation >> 16, cluster_now(c),
                                        c->options.lease_us);
}

uint32_t leases_answering(const struct cluster *c)
{
    uint32_t seats = 0;

    for (unsigned s = 0; s < c->leases->record.count; s++)
        seats |= (uint32_t)seat_answers(&c->leases->heard[s], cluster_now(c), c->options.lease_us) << s;
    return seats;
}

bool leases_most_have_answered(const struct cluster *c, int64_t asked_us)
{
    uint32_t seats = 0;

    for (unsigned s = 0; s < c->leases->record.count; s++)
        seats |= (uint32_t)(c->leases->heard[s].last_us > 0 && c->leases->heard[s].last_us >= asked_us) << s;
    return voters_are_enough(&c->leases->terms.sets, seats);
}

/* ---- after a loss of the majority ---- */

/* A voter stops vouching for a holder when it grants the granule to another node. So a node that reaches no
 * majority asks for no new lease: it could not get one, and after a network outage, no items would be left.
 * When the majority is back, the holders ask first, then the heirs, and then all others. */
enum turn { TURN_NOBODY, TURN_HOLDERS, TURN_HEIRS, TURN_ALL };

static bool most_answer_for(const struct cluster *c, int64_t span_us)
{
    uint32_t seats = leases_answering(c);

    for (unsigned s = 0; s < c->leases->record.count; s++)
        seats &= ~((uint32_t)(c->leases->heard[s].last_us - c->leases->heard[s].since_us < span_us) << s);
    return voters_are_enough(&c->leases->terms.sets, seats);
}

static enum turn whose_turn(const struct cluster *c)
{
    int64_t quarter = c->options.lease_us / 4;

    if (!leases_rule(c) || !c->leases->had_most)
        return TURN_ALL;
    if (!leases_most_have_answered(c, cluster_now(c) - 3 * quarter) ||
        !leases_most_have_answered(c, c->leases->rename_us))
        return TURN_NOBODY;
    return !most_answer_for(c, quarter)       ? TURN_HOLDERS
           : !most_answer_for(c, 2 * quarter) ? TURN_HEIRS
                                              : TURN_ALL;
}

static bool has_turn(const struct cluster *c, unsigned g, enum turn turn)
{
    const struct tenure *t = &c->leases->tenures[g];

    if (turn == TURN_ALL || t->serving || c->leases->from_file[g])
        return true;
    if (t->copied.number > 0 && !c->leases->heritage[g].claim.is_gift) /* also if the holder is back */
        return turn >= TURN_HEIRS;
    return cluster_life(c, &holders_at(c->table, g)->holder) != HOLDER_DEAD && turn >= TURN_HOLDERS;
}

/* ---- questions and answers ---- */

static uint64_t marks_of(const struct cluster *c, unsigned seat)
{
    const struct leases *l = c->leases;
    uint64_t marks = 0, mark;

    for (unsigned g = 0; g < granules_of(c); g++)
        if ((mark = tenure_mark(&l->terms, &l->tenures[g], seat)) != 0)
            marks = seat_add_mark(marks, mark);
    return marks;
}

/* Handles an answer of a voter. If the voter could not renew all leases with one mark, the next question
 * names each granule. */
void leases_hear(struct cluster *c, unsigned seat, const struct seat_message *m)
{
    struct leases *l = c->leases;
    int64_t now = cluster_now(c);
    const struct record *r = leases_who_has(c, seat);
    bool rename_waits;

    if (m->type == SEAT_OTHERS) {
        struct address at = leases_seat_at(c, seat);

        c->counters.seats_other_list++;
        l->other_us[seat] = now;
        notes_tell_record(c, &at);
        return;
    }
    if (!seat_answers(&l->heard[seat], now, c->options.lease_us))
        leases_soon(c); /* this node has not asked the voter for any granule yet */
    rename_waits = l->rename_us != 0 && !leases_most_have_answered(c, l->rename_us);
    seat_heard(&l->heard[seat], r != NULL ? r->incarnation >> 16 : 0, m->asked_us, c->options.lease_us);
    if (rename_waits && leases_most_have_answered(c, l->rename_us))
        leases_now(c);
    if (m->type == SEAT_RENEWED && m->marks == 0 && marks_of(c, seat) != 0) {
        l->ask_all[seat] = true;
        leases_soon(c);
    } else if (m->type == SEAT_RENEWED && m->marks == marks_of(c, seat)) {
        for (unsigned g = 0; g < granules_of(c); g++)
            tenure_renewed(&l->terms, &l->tenures[g], seat, m->asked_us, now);
    }
    for (unsigned i = 0; m->type == SEAT_ANSWERS && i < m->count; i++) {
        struct seat_item item = seat_message_item(m, i);
        struct seat_answer a = {item.flags & SEAT_GRANTED,
                                item.flags & SEAT_VOUCHES,
                                item.flags & SEAT_ANEW,
                                item.lineage,
                                item.mark,
                                false};
        tenure_answered(&l->terms, &l->tenures[item.granule], seat, m->asked_us, &a, now);
    }
}

/* While all voters answer, a majority is enough for each round. So the other voters need no question, but
 * they take turns. If a voter does not answer, the lease is shorter by one round, as if a packet had been
 * lost. After that, all voters are asked again. */
unsigned leases_rest(const struct cluster *c, unsigned round)
{
    const struct leases *l = c->leases;
    int64_t now = cluster_now(c), lease = c->options.lease_us;
    unsigned others[VOTERS_MAX] = {0}, count = 0, spare = (l->terms.seats - 1) / 2, rest = 0;

    if (l->terms.sets.old != 0) /* a majority of each set is needed */
        return 0;

    for (unsigned s = 0; s < l->terms.seats; s++) {
        const struct seat_heard *heard = &l->heard[s];

        if (l->ask_all[s] || !seat_is_settled(heard, heard->boots, now, lease) ||
            now - heard->last_us > lease / 8 * 5)
            return 0;
        if (!leases_seat_is_self(c, s)) /* asking the voter on this node costs nothing */
            others[count++] = s;
    }
    for (unsigned i = 0; i < spare; i++)
        rest |= 1U << others[(round * spare + i) % count];
    return rest;
}

/* Sends the questions to the voter. If the voter is this node, answers them at once. */
static void send(struct cluster *c, unsigned seat, const struct seat_writer *w)
{
    struct address to = leases_seat_at(c, seat);
    struct seat_message question, reply;
    uint8_t room[DATAGRAM_MAX];
    struct seat_writer answered;

    if (to.port == 0)
        return; /* the address is not known yet */
    if (!leases_seat_is_self(c, seat)) {
        c->out.send_datagram(c->out.ctx, &to, seat_written(w));
        return;
    }
    CHECK(seat_message_read(seat_written(w), granules_of(c), &question));
    if (leases_answer(c, NULL, &question, &answered, room)) {
        CHECK(seat_message_read(seat_written(&answered), granules_of(c), &reply));
        leases_hear(c, seat, &reply);
    }
}

/* Adds an item to the packet. If the packet is full, sends it first and begins a new one. If `item` is NULL,
 * sends what is left. */
static void put(struct cluster *c, unsigned seat, struct seat_writer *w, uint8_t *room,
                enum seat_message_type type, const struct seat_item *item)
{
    struct seat_message m = {
        .type = type, .asker = c->leases->terms.self, .list = c->leases->list, .asked_us = cluster_now(c)};

    if (item != NULL && w->count > 0 && seat_write_item(w, item))
        return;
    if (w->count > 0)
        send(c, seat, w);
    w->count = 0;
    if (item == NULL)
        return;
    seat_write(w, room, DATAGRAM_MAX, granules_of(c), &m);
    CHECK(seat_write_item(w, item));
}

/* Renews all leases of this voter with one message. If more is needed, further messages name the granules
 * that this node has withdrawn from or released, those for which it has no lease, and those of which it has
 * only standby copies. */
void leases_ask_seat(struct cluster *c, unsigned seat)
{
    struct leases *l = c->leases;
    struct seat_message renewal = {
        .type = SEAT_RENEW, .asker = l->terms.self, .list = l->list, .asked_us = cluster_now(c)};
    uint8_t room[DATAGRAM_MAX];
    struct seat_writer w = {0};
    bool all = l->ask_all[seat];
    enum turn turn;

    /* Do this before sending: if the voter is this node, it answers at once and may set ask_all again. */
    l->ask_all[seat] = false;
    if (!all) { /* sent even if there is nothing to renew, to find out whether the voter answers */
        renewal.marks = marks_of(c, seat);
        seat_write(&w, room, sizeof room, granules_of(c), &renewal);
        send(c, seat, &w);
        w.count = 0;
        if (!seat_answers(&l->heard[seat], renewal.asked_us, c->options.lease_us))
            return; /* this node will ask for more when the voter answers */
    }
    for (unsigned g = 0; l->heritage != NULL && g < granules_of(c); g++)
        if (renewal.asked_us < l->heritage[g].withdraws_us)
            put(c, seat, &w, room, SEAT_WITHDRAW, &(struct seat_item){g, 0, l->heritage[g].withdrawn, 0});
    put(c, seat, &w, room, SEAT_WITHDRAW, NULL);
    for (unsigned g = 0; g < granules_of(c); g++)
        if (l->released[g].number > 0)
            put(c, seat, &w, room, SEAT_ASK, &(struct seat_item){g, SEAT_RELEASED, l->released[g], 0});
    put(c, seat, &w, room, SEAT_ASK, NULL);
    turn = whose_turn(c);
    for (unsigned g = 0; g < granules_of(c); g++) {
        struct tenure *t = &l->tenures[g];
        struct seat_question q;
        if (t->lineage.number == 0 || t->copied.number > 0 || will_holds_back(c, g) || !c->learned ||
            renewal.asked_us < l->rest_us[g] || (!all && tenure_mark(&l->terms, t, seat) != 0) ||
            !has_turn(c, g, turn))
            continue;
        q = tenure_question(&l->terms, t, g, seat, cluster_now(c));
        put(c, seat, &w, room, SEAT_ASK,
            &(struct seat_item){g, q.serving ? SEAT_SERVING : 0, q.lineage, q.mark});
    }
    put(c, seat, &w, room, SEAT_ASK, NULL);
    for (unsigned g = 0; l->heritage != NULL && g < granules_of(c); g++) {
        const struct tenure *t = &l->tenures[g];
        if (t->copied.number > 0 && t->lineage.gifts == 0 && has_turn(c, g, turn))
            put(c, seat, &w, room, SEAT_INHERIT, &(struct seat_item){g, 0, t->copied, t->lineage.number});
    }
    put(c, seat, &w, room, SEAT_INHERIT, NULL);
}
