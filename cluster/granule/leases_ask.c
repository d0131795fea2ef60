/* leases_ask.c - asks the voters for leases, and handles their answers */
#include "server/base/check.h"

#include "cluster/voters/leases_inside.h"

bool leases_voter_stays(const struct cluster *c, unsigned voter)
{
    const struct record *r = leases_who_has(c, voter);

    return r != NULL && voter_is_settled(&c->leases->heard[voter], r->incarnation >> 16, cluster_now(c),
                                         c->options.lease_us);
}

uint32_t leases_answering(const struct cluster *c)
{
    uint32_t voters = 0;

    for (unsigned s = 0; s < c->leases->record.count; s++)
        voters |= (uint32_t)voter_answers(&c->leases->heard[s], cluster_now(c), c->options.lease_us) << s;
    return voters;
}

bool cluster_heard_voters_since(const struct cluster *c, int64_t asked_us)
{
    uint32_t voters = 0;

    if (!leases_are_used(c))
        return false;
    for (unsigned s = 0; s < c->leases->record.count; s++)
        voters |= (uint32_t)(c->leases->heard[s].last_us > 0 && c->leases->heard[s].last_us >= asked_us) << s;
    return voters_are_enough(&c->leases->terms.sets, voters);
}

bool cluster_view_has_quorum(const struct cluster *c)
{
    uint32_t voters = 0;

    if (!leases_are_used(c))
        return false;
    for (unsigned s = 0; s < c->leases->record.count; s++) {
        const struct record *r = leases_who_has(c, s);

        voters |= (uint32_t)(r != NULL && view_lives(c->state.view, view_find(c->state.view, &r->id))) << s;
    }
    return voters_are_enough(&c->leases->terms.sets, voters);
}

bool cluster_grants_only_to_members(const struct cluster *c, int64_t span_us)
{
    int64_t from_us = cluster_now(c) - span_us;

    return leases_are_used(c) && c->members_us <= from_us && c->leases->outsider_asked_us <= from_us;
}

/* ---- after a loss of the majority ---- */

/* A voter stops vouching for a holder when it grants the granule to another node. So a node that reaches no
 * majority asks for no new lease: it could not get one, and after a network outage, no items would be left.
 * When the majority is back, the holders ask first, then the standbys, and then all others. A node may
 * declare a holder dead before it notices its own isolation, so a standby first needs new answers. */
enum turn { TURN_NOBODY, TURN_HOLDERS, TURN_STANDBYS, TURN_ALL };

static bool quorum_answers_for(const struct cluster *c, int64_t span_us)
{
    uint32_t voters = leases_answering(c);

    for (unsigned s = 0; s < c->leases->record.count; s++)
        voters &= ~((uint32_t)(c->leases->heard[s].last_us - c->leases->heard[s].since_us < span_us) << s);
    return voters_are_enough(&c->leases->terms.sets, voters);
}

static enum turn whose_turn(const struct cluster *c)
{
    int64_t quarter = c->options.lease_us / 4;

    if (!cluster_is_bound(c) || !c->leases->has_heard_quorum)
        return TURN_ALL;
    if (!cluster_heard_voters_since(c, cluster_now(c) - 3 * quarter) ||
        !cluster_heard_voters_since(c, c->leases->raise_us))
        return TURN_NOBODY;
    return !quorum_answers_for(c, quarter)       ? TURN_HOLDERS
           : !quorum_answers_for(c, 2 * quarter) ? TURN_STANDBYS
                                                 : TURN_ALL;
}

static bool has_turn(struct cluster *c, unsigned g, enum turn turn)
{
    const struct serving_lease *lease = &c->granules[g].lease;
    const struct failover *failover = &c->granules[g].failover;

    if ((!lease_has_items(lease) && wait_for_late_holder(c, g)) ||
        (lease_is_takeover(lease) && !cluster_heard_voters_since(c, failover->replica_found_us)))
        return false;
    if (turn == TURN_ALL || lease_runs(lease) || lease->state == LEASE_ASKS_WITH_FILE)
        return true;
    if (lease_is_takeover(lease) && !failover->claim.is_transfer)
        return turn >= TURN_STANDBYS; /* also if the holder is back */
    return cluster_life(c, &holders_at(c->table, g)->holder) != HOLDER_DEAD && turn >= TURN_HOLDERS;
}

/* ---- questions and answers ---- */

static uint64_t marks_of(const struct cluster *c, unsigned voter)
{
    const struct leases *l = c->leases;
    uint64_t marks = 0, mark;

    FOR_EACH_ACTIVE (c, g)
        if ((mark = serving_lease_mark(&l->terms, &c->granules[g].lease, voter)) != 0)
            marks = voter_add_mark(marks, mark);
    return marks;
}

/* Handles an answer of a voter. If the voter could not renew all leases with one mark, the next question
 * names each granule. Returns false if it has only answered requests for new leases, and none has begun. */
bool leases_hear(struct cluster *c, unsigned voter, const struct grant_message *m)
{
    struct leases *l = c->leases;
    int64_t now = cluster_now(c);
    const struct record *r = leases_who_has(c, voter);
    bool raise_waits, has_news = m->type == GRANT_RENEWED;

    if (m->type == GRANT_OTHERS) {
        struct address at = leases_voter_at(c, voter);

        c->counters.seats_other_list++;
        l->other_us[voter] = now;
        adverts_tell_record(c, &at);
        return true;
    }
    if (!voter_answers(&l->heard[voter], now, c->options.lease_us))
        leases_soon(c); /* this node has not asked the voter for any granule yet */
    raise_waits = l->raise_us != 0 && !cluster_heard_voters_since(c, l->raise_us);
    voter_heard(&l->heard[voter], r != NULL ? r->incarnation >> 16 : 0, m->asked_us, c->options.lease_us);
    if (raise_waits && cluster_heard_voters_since(c, l->raise_us))
        leases_now(c);
    if (m->type == GRANT_RENEWED && m->marks == 0 && marks_of(c, voter) != 0) {
        l->ask_all[voter] = true;
        leases_soon(c);
    } else if (m->type == GRANT_RENEWED && m->marks == marks_of(c, voter)) {
        FOR_EACH_ACTIVE (c, g)
            c->has_changes |=
                serving_lease_renewed(&l->terms, &c->granules[g].lease, voter, m->asked_us, now);
    }
    for (unsigned i = 0; m->type == GRANT_ANSWERS && i < m->count; i++) {
        struct grant_item item = grant_message_item(m, i);
        struct serving_lease *lease = &c->granules[item.granule].lease;
        struct grant_reply a = {item.flags & GRANT_FLAG_GRANTED,
                                item.flags & GRANT_FLAG_VOUCHES,
                                item.flags & GRANT_FLAG_REVOUCHES,
                                item.data_epoch,
                                item.mark,
                                false};
        bool is_new = lease->state == LEASE_ASKS_EMPTY || lease->state == LEASE_ASKS_WITH_REPLICA;

        c->has_changes |= serving_lease_answered(&l->terms, lease, voter, m->asked_us, &a, now);
        has_news |= !is_new || lease_runs(lease);
    }
    l->knows_vouches &= !has_news;
    return has_news;
}

/* While all voters answer, a majority is enough for each round. So the other voters need no question, but
 * they take turns. If a voter does not answer, the lease is shorter by one round, as if a packet had been
 * lost. After that, all voters are asked again. */
unsigned leases_rest(const struct cluster *c, unsigned round)
{
    const struct leases *l = c->leases;
    int64_t now = cluster_now(c), lease = c->options.lease_us;
    unsigned others[VOTERS_MAX] = {0}, count = 0, spare = (l->terms.voters - 1) / 2, rest = 0;

    if (l->terms.sets.old != 0) /* a majority of each set is needed */
        return 0;
    for (unsigned s = 0; s < l->terms.voters; s++) {
        const struct voter_heard *heard = &l->heard[s];

        if (l->ask_all[s] || !voter_is_settled(heard, heard->boots, now, lease) ||
            now - heard->last_us > lease / 8 * 5)
            return 0;
        if (!leases_voter_is_self(c, s)) /* asking the voter on this node costs nothing */
            others[count++] = s;
    }
    for (unsigned i = 0; i < spare; i++)
        rest |= 1U << others[(round * spare + i) % count];
    return rest;
}

/* Sends the questions to the voter. If the voter is this node, answers them at once. */
static void send(struct cluster *c, unsigned voter, const struct grant_writer *w)
{
    struct address to = leases_voter_at(c, voter);
    struct grant_message question, reply;
    uint8_t room[DATAGRAM_MAX];
    struct grant_writer answered;

    if (to.port == 0)
        return; /* the address is not known yet */
    if (!leases_voter_is_self(c, voter)) {
        c->out.send_datagram(c->out.ctx, &to, grant_written(w));
        return;
    }
    CHECK(grant_message_read(grant_written(w), granules_of(c), &question));
    if (leases_answer(c, NULL, &question, &answered, room)) {
        CHECK(grant_message_read(grant_written(&answered), granules_of(c), &reply));
        leases_hear(c, voter, &reply);
    }
}

/* Adds an item to the packet. If the packet is full, sends it first and begins a new one. If `item` is NULL,
 * sends what is left. */
static void put(struct cluster *c, unsigned voter, struct grant_writer *w, uint8_t *room,
                enum grant_message_type type, const struct grant_item *item)
{
    struct grant_message m = {.type = type, .asker = c->leases->terms.self, .list = c->leases->list};

    if (item != NULL && w->count > 0 && grant_write_item(w, item))
        return;
    m.asked_us = cluster_now(c);
    if (w->count > 0)
        send(c, voter, w);
    w->count = 0;
    if (item == NULL)
        return;
    grant_write(w, room, DATAGRAM_MAX, granules_of(c), &m);
    CHECK(grant_write_item(w, item));
}

/* Renews all leases of this voter with one message. If more is needed, further messages name the granules
 * that this node has withdrawn from or released, those for which it has no lease, and those of which it has
 * only a replica. */
void leases_ask_voter(struct cluster *c, unsigned voter)
{
    struct leases *l = c->leases;
    struct grant_message renewal = {
        .type = GRANT_RENEW, .asker = l->terms.self, .list = l->list, .asked_us = cluster_now(c)};
    uint8_t room[DATAGRAM_MAX];
    struct grant_writer w = {0};
    bool all = l->ask_all[voter];
    enum turn turn;

    /* Do this before sending: if the voter is this node, it answers at once and may set ask_all again. */
    l->ask_all[voter] = false;
    if (!all) { /* sent even if there is nothing to renew, to find out whether the voter answers */
        renewal.marks = marks_of(c, voter);
        grant_write(&w, room, sizeof room, granules_of(c), &renewal);
        send(c, voter, &w);
        w.count = 0;
        if (!voter_answers(&l->heard[voter], renewal.asked_us, c->options.lease_us))
            return; /* this node will ask for more when the voter answers */
    }
    FOR_EACH_CHANGING (c, g)
        if (renewal.asked_us < c->granules[g].failover.withdraws_us)
            put(c, voter, &w, room, GRANT_WITHDRAW,
                &(struct grant_item){g, 0, c->granules[g].failover.withdrawn, 0});
    put(c, voter, &w, room, GRANT_WITHDRAW, NULL);
    FOR_EACH_CHANGING (c, g)
        if (c->granules[g].released.number > 0)
            put(c, voter, &w, room, GRANT_ASK,
                &(struct grant_item){g, GRANT_RELEASED, c->granules[g].released, 0});
    put(c, voter, &w, room, GRANT_ASK, NULL);
    turn = whose_turn(c);
    FOR_EACH_ACTIVE (c, g) {
        struct serving_lease *lease = &c->granules[g].lease;
        struct grant_request q;
        if (lease->state == LEASE_IDLE || (!all && serving_lease_mark(&l->terms, lease, voter) != 0) ||
            lease_is_takeover(lease) || manifest_holds_back(c, g) || !c->learned ||
            renewal.asked_us < c->granules[g].backoff_us || !has_turn(c, g, turn))
            continue;
        q = serving_lease_question(&l->terms, lease, g, voter, cluster_now(c));
        put(c, voter, &w, room, GRANT_ASK,
            &(struct grant_item){g, q.serving ? GRANT_FLAG_SERVING : 0, q.data_epoch, q.mark});
    }
    put(c, voter, &w, room, GRANT_ASK, NULL);
    FOR_EACH_CHANGING (c, g) {
        const struct serving_lease *lease = &c->granules[g].lease;
        if (lease_is_takeover(lease) && lease->data_epoch.transfers == 0 && has_turn(c, g, turn))
            put(c, voter, &w, room, GRANT_TAKE_OVER,
                &(struct grant_item){g, 0, lease->copied, lease->data_epoch.number});
    }
    put(c, voter, &w, room, GRANT_TAKE_OVER, NULL);
}
