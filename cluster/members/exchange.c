/* exchange.c - compares the records of two nodes, and sends each of them what it lacks
 *
 * A node sends a digest to a random node in a datagram. If some buckets differ, the other node opens a
 * stream and sends its records of these buckets. The first node replies with the records that the other one
 * did not know, or for which it had older data. Joining a cluster and returning to it work in the same way:
 * one of the nodes knows nothing, or has very different records. */
#include "cluster/members/member_inside.h"

#include "server/base/check.h"

enum {
    SECOND = 1000000,
    SESSION_LIFE_US = 10 * SECOND,
    PROBE_LIFE_US = 2 * SECOND,
    ALL_BUCKETS = -1, /* all bits */
    /* After so many new records in one exchange, it is clear that only this node did not know them. So it
     * does not pass on the others. */
    BULK_NEWS = 4,
    HURRY = 10, /* if this exchange brought anything new, the pause before the next one is divided by this */
    YOUNG = 8,  /* the first exchanges of a node come sooner, too, because it meets other new nodes */
    JOIN_PACE = 10, /* if the node is alone, the pause between two attempts to join is divided by this */
    SEEDS_TOLD = 16
};

/* ---- sessions --------------------------------------------------------- */

static struct gossip_session *session_find(struct membership *m, uint64_t stream)
{
    for (size_t i = 0; i < m->session_count; i++)
        if (m->sessions[i].stream == stream)
            return &m->sessions[i];
    return NULL;
}

static struct gossip_session *session_new(struct membership *m, uint64_t stream, enum session_kind kind)
{
    struct gossip_session *s = &m->sessions[m->session_count];

    CHECK(m->session_count < m->options.sessions_max);
    m->session_count++;
    if (++m->session_number == 0)
        m->session_number = 1; /* 0 marks members that were never part of an exchange */
    *s = (struct gossip_session){.stream = stream, .kind = kind, .number = m->session_number};
    s->until_us = member_now(m) + (kind == SESSION_PROBE ? PROBE_LIFE_US : SESSION_LIFE_US);
    m->session_us = sooner(m->session_us, s->until_us);
    return s;
}

static void session_drop(struct membership *m, struct gossip_session *s)
{
    *s = m->sessions[--m->session_count];
}

static void session_close(struct membership *m, struct gossip_session *s)
{
    m->out.close_stream(m->out.ctx, s->stream);
    session_drop(m, s);
}

/* A node that is alone asks a second one meanwhile. After a restart, the first one may be at an old address,
 * from which an answer is expected for seconds. */
static bool asks_enough(const struct membership *m)
{
    unsigned asked = 0;

    for (size_t i = 0; i < m->session_count; i++)
        asked += m->sessions[i].kind == SESSION_ASKED;
    return asked >= (roster_live(m->roster) > 0 ? 1 : 2);
}

/* One place is reserved for a stream that this node opens itself. */
static bool has_room(const struct membership *m, bool own)
{
    return m->session_count + (own ? 0 : 1) < m->options.sessions_max;
}

/* ---- records ---------------------------------------------------------- */

static void send_packet(struct membership *m, uint64_t stream, struct packet *packet)
{
    m->out.send_stream(m->out.ctx, stream, (struct slice){packet->bytes, packet->len});
    packet->len = 1;
}

/* Sends the records of these buckets, up to the member `end`. Leaves out the records that the other node has
 * sent in this session with the same content. */
static void send_records(struct membership *m, const struct gossip_session *s, uint32_t buckets, bool answer,
                         uint32_t end)
{
    struct message sync = {.type = MESSAGE_SYNC, .sync = {.buckets = buckets, .answer = answer}};
    uint64_t stream = s->stream;
    uint32_t number = s->number;
    uint8_t room[STREAM_MESSAGE_MAX];
    struct packet packet;

    packet_begin(&packet, room, sizeof room);
    packet_put(&packet, &sync);
    for (uint32_t i = 0; i < end; i++) {
        const struct roster_member *one = roster_used(m->roster, i) ? roster_at(m->roster, i) : NULL;
        if (one == NULL || one->session == number || !(buckets >> roster_bucket(&one->record.id) & 1))
            continue;
        if (!member_put_record(m, &packet, i)) {
            send_packet(m, stream, &packet);
            member_put_record(m, &packet, i);
        }
    }
    sync.sync.last = true;
    if (!packet_put(&packet, &sync)) {
        send_packet(m, stream, &packet);
        packet_put(&packet, &sync);
    }
    send_packet(m, stream, &packet);
}

/* Merges a record, and remembers if the other node already knows all that this node knows about the
 * member. */
static void take_record(struct membership *m, struct gossip_session *s, const struct message_sender *from,
                        const struct message *message)
{
    const struct record *told = &message->record;
    uint32_t member;

    m->in_bulk = s->news >= BULK_NEWS;
    s->news += records_told(m, told, &message->accusation, true, &from->id);
    m->in_bulk = false;
    member = roster_find(m->roster, &told->id);
    if (member != NO_MEMBER) {
        struct roster_member *one = roster_at(m->roster, member);
        if (one->record.incarnation == told->incarnation && one->record.state == told->state)
            one->session = s->number;
    }
}

static void hurry(struct membership *m, const struct gossip_session *s)
{
    int64_t soon = member_now(m) + member_jitter(m, m->options.exchange_period_us / HURRY);

    if (s->news > 0 && soon < m->exchange_us)
        m->exchange_us = soon;
}

static void begin(struct membership *m, const struct address *to, uint32_t buckets)
{
    uint64_t stream;

    if (asks_enough(m) || !has_room(m, true) || (stream = m->out.open_stream(m->out.ctx, to)) == 0)
        return;
    m->counters.exchanges_begun++;
    send_records(m, session_new(m, stream, SESSION_ASKED), buckets, true, roster_end(m->roster));
}

/* If a node was restarted without seeds, other nodes that knew it still probe it. So it finds out that it is
 * not alone, and asks them for their records. */
void exchange_met(struct membership *m, const struct message_sender *from)
{
    if (roster_live(m->roster) == 0 && !m->leaving && roster_find(m->roster, &from->id) == NO_MEMBER)
        begin(m, &from->address, (uint32_t)ALL_BUCKETS);
}

void exchange_related(struct membership *m, const struct message_sender *from)
{
    if (!m->leaving && roster_find(m->roster, &from->id) == NO_MEMBER)
        begin(m, &from->address, (uint32_t)ALL_BUCKETS);
}

void exchange_digest(struct membership *m, const struct message_sender *from, const struct digest *theirs)
{
    struct digest ours;
    uint32_t differ = 0;

    roster_digest(m->roster, &ours);
    for (unsigned i = 0; i < DIGEST_BUCKETS; i++)
        if (ours.bucket[i] != theirs->bucket[i])
            differ |= UINT32_C(1) << i;
    if (differ != 0 && !m->leaving)
        begin(m, &from->address, differ);
}

/* ---- streams ---------------------------------------------------------- */

static void message_in(struct membership *m, uint64_t stream, const struct message_sender *from,
                       const struct message *message)
{
    struct gossip_session *s = session_find(m, stream);

    if (s == NULL)
        return; /* an earlier message of this packet has ended the session */
    switch (message->type) {
    case MESSAGE_PING: probe_pinged(m, from, message, stream); return;
    case MESSAGE_RECORD: take_record(m, s, from, message); return;
    case MESSAGE_ACK:
        if (s->kind == SESSION_PROBE && node_id_equals(&s->target, &from->id))
            probe_acked(m, from, message, true);
        session_close(m, s);
        return;
    case MESSAGE_STRANGER:
        probe_strange(m, message);
        session_close(m, s);
        return;
    case MESSAGE_SYNC:
        if (!message->sync.last)
            return;
        hurry(m, s);
        if (s->kind == SESSION_SERVED && message->sync.answer) {
            m->counters.exchanges_served++;
            send_records(m, s, message->sync.buckets, false, roster_end(m->roster));
        } else {
            session_close(m, s);
        }
        return;
    case MESSAGE_NACK:
    case MESSAGE_RELAY:
    case MESSAGE_DIGEST:
    case MESSAGE_SEED: return;
    }
    CHECK_UNREACHABLE();
}

void exchange_message(struct membership *m, uint64_t stream, const struct message_sender *from,
                      struct slice bytes)
{
    struct gossip_session *s = session_find(m, stream);
    struct message message;
    bool good = packet_open(&bytes), first = s == NULL;

    if (!m->started || (first && !has_room(m, false))) {
        m->counters.sessions_refused++;
        m->out.close_stream(m->out.ctx, stream);
        return;
    }
    if (first)
        s = session_new(m, stream, SESSION_SERVED);
    for (struct slice rest = bytes; good && rest.len > 0;)
        good = packet_take(&rest, &message);
    m->counters.packets_bad += !good;
    if (!good || (first && !belongs_here(m, from, bytes, true))) {
        session_close(m, s);
        return;
    }
    while (bytes.len > 0) {
        CHECK(packet_take(&bytes, &message));
        message_in(m, stream, from, &message);
    }
}

/* Called when a stream to a seed has ended. If this node is alone and the seed did not answer, it asks the
 * next seed at once, until it has asked all of them. */
static void ask_next_seed(struct membership *m, enum stream_end why)
{
    if (why == STREAM_CLOSED || roster_live(m->roster) > 0 || m->refusals + 1 >= m->seed_count) {
        m->refusals = 0;
        return;
    }
    m->refusals++;
    m->lonely -= m->lonely > 0;
    m->reconnect_us = member_now(m);
}

void exchange_ended(struct membership *m, uint64_t stream, enum stream_end why)
{
    struct gossip_session *s = session_find(m, stream);
    struct gossip_session ended;

    if (s == NULL)
        return;
    if (s->kind == SESSION_ASKED)
        ask_next_seed(m, why);
    ended = *s;
    session_drop(m, s);
    if (ended.kind == SESSION_PROBE && why == STREAM_REFUSED)
        probe_refused(m, &ended.target);
}

void exchange_probe(struct membership *m, uint32_t member, uint32_t seq)
{
    struct record target = roster_at(m->roster, member)->record;
    struct message message = {.type = MESSAGE_PING, .seq = seq, .target = target.id, .vitals = m->vitals};
    uint8_t room[DATAGRAM_MAX];
    struct packet packet;
    uint64_t stream;

    if (!has_room(m, true) || (stream = m->out.open_stream(m->out.ctx, &target.address)) == 0)
        return;
    session_new(m, stream, SESSION_PROBE)->target = target.id;
    packet_begin(&packet, room, sizeof room);
    packet_put(&packet, &message);
    if (target.state != MEMBER_ALIVE)
        member_put_record(m, &packet, member);
    m->out.send_stream(m->out.ctx, stream, (struct slice){packet.bytes, packet.len});
}

/* ---- timers --------------------------------------------------------------- */

static void send_digest(struct membership *m, const struct address *to)
{
    struct message message = {.type = MESSAGE_DIGEST};
    uint8_t room[DATAGRAM_MAX];
    struct packet packet;

    roster_digest(m->roster, &message.digest);
    packet_begin(&packet, room, sizeof room);
    packet_put(&packet, &message);
    member_send(m, &packet, to);
}

void membership_catch_up(struct membership *m, const struct address *with)
{
    if (m->started && !m->leaving)
        send_digest(m, with);
}

/* Sends a digest and the seeds to a node that may belong to this cluster. It may have forgotten all other
 * nodes, for example because it was restarted. The seeds show that both belong together, see belongs.c. */
static void send_contact(struct membership *m, const struct address *to)
{
    struct message message = {.type = MESSAGE_SEED};
    uint8_t room[DATAGRAM_MAX];
    struct packet packet;

    m->counters.reconnects++;
    send_digest(m, to);
    packet_begin(&packet, room, sizeof room);
    for (size_t i = 0; i < m->seed_count && i < SEEDS_TOLD; i++) {
        message.address = m->seeds[i];
        packet_put(&packet, &message);
    }
    if (m->seed_count > 0)
        m->out.send_datagram(m->out.ctx, to, (struct slice){packet.bytes, packet.len});
}

static uint32_t pick_dead(const struct membership *m)
{
    uint32_t found = 0, chosen = NO_MEMBER;

    for (uint32_t i = 1; i < roster_end(m->roster); i++)
        if (roster_used(m->roster, i) && roster_at(m->roster, i)->record.state == MEMBER_DEAD &&
            member_random(m) % ++found == 0)
            chosen = i;
    return chosen;
}

/* Returns the next seed at which there is no known node, or NULL. A node that is alone first asks all likely
 * seeds. Later, every second one is likely. There may be many old addresses, and two halves of a cluster must
 * not stay apart until each node has tried all of them. */
static const struct address *next_seed(struct membership *m)
{
    size_t others = m->seed_count - m->likely;

    for (size_t tries = 0; tries < 2 * m->seed_count; tries++) {
        bool likely = others == 0 || (m->likely > 0 && (m->likely_first > 0 || !m->likely_last));
        const struct address *seed = likely ? &m->seeds[m->likely_turn++ % m->likely]
                                            : &m->seeds[m->likely + m->other_turn++ % others];

        m->likely_last = likely;
        m->likely_first -= m->likely_first > 0;
        if (membership_living_at(m, seed) == NULL)
            return seed;
    }
    return NULL;
}

/* Introduces this node to a node from membership_meet(). It sends only its own record, like a new node. The
 * others follow when that node knows this one. */
static void greet(struct membership *m)
{
    uint64_t stream;

    if (m->met_count == 0 || !has_room(m, true))
        return;
    stream = m->out.open_stream(m->out.ctx, &m->met[--m->met_count]);
    if (stream != 0)
        send_records(m, session_new(m, stream, SESSION_ASKED), (uint32_t)ALL_BUCKETS, true, SELF + 1);
}

/* Contacts one failed member, and one seed that is not a known member. A digest is enough, because a node
 * that has other records will open a stream. */
static void reconnect(struct membership *m)
{
    bool alone = roster_live(m->roster) == 0;
    const struct address *seed = alone && asks_enough(m) ? NULL : next_seed(m);
    uint32_t dead = pick_dead(m);

    greet(m);
    if (dead != NO_MEMBER)
        send_contact(m, &roster_at(m->roster, dead)->record.address);
    if (seed == NULL)
        return;
    if (!alone) {
        send_contact(m, seed);
        return;
    }
    /* If this node's records name former members, a restarted seed would take it for a node of another
     * cluster. */
    if (roster_count(m->roster) > 1)
        send_contact(m, seed);
    else
        m->counters.reconnects++;
    begin(m, seed, (uint32_t)ALL_BUCKETS);
}

/* Contacts all unknown seeds once, when the node has found its first peers. These may have just started, too,
 * and the rest of their cluster may have stopped looking for them. */
static void contact_other_seeds(struct membership *m)
{
    if (m->has_contacted_seeds || m->seed_count == 0 || roster_live(m->roster) == 0 || m->leaving)
        return;
    m->has_contacted_seeds = true;
    for (size_t i = 0; i < m->seed_count; i++)
        if (membership_living_at(m, &m->seeds[i]) == NULL)
            send_contact(m, &m->seeds[i]);
}

void membership_contact(struct membership *m, const struct address *to)
{
    send_contact(m, to);
}

bool membership_has_all_seeds(const struct membership *m)
{
    bool is_v4 = address_is_v4(&roster_at(m->roster, SELF)->record.address);

    for (size_t i = 0; i < m->likely; i++)
        if (address_is_v4(&m->seeds[i]) == is_v4 && membership_living_at(m, &m->seeds[i]) == NULL)
            return false;
    return m->likely > 0;
}

static void sessions_decide(struct membership *m, int64_t now)
{
    if (now < m->session_us)
        return;
    m->session_us = NEVER_US;
    for (size_t i = m->session_count; i-- > 0;) {
        if (m->sessions[i].until_us <= now) {
            m->counters.sessions_expired++;
            session_close(m, &m->sessions[i]);
        } else if (m->sessions[i].until_us < m->session_us) {
            m->session_us = m->sessions[i].until_us;
        }
    }
}

/* Returns the time until the next attempt. A node that is alone first tries again soon, and then less and
 * less often. */
static int64_t reconnect_span(struct membership *m)
{
    int64_t most = m->options.reconnect_period_us, us = most / JOIN_PACE;

    if (roster_live(m->roster) > 0)
        return member_jitter(m, most);
    for (unsigned i = 0; i < m->lonely && us < most; i++)
        us += us / 2;
    m->lonely++;
    return member_jitter(m, us < most ? us : most);
}

static int64_t exchange_span(const struct membership *m)
{
    return m->leaving ? MEMBER_FOLLOW_US : m->options.exchange_period_us / (m->age < YOUNG ? HURRY : 1);
}

void exchange_decide(struct membership *m, int64_t now)
{
    uint32_t peer;

    sessions_decide(m, now);
    if (roster_live(m->roster) > 0)
        m->lonely = 0;
    else if (m->lonely == 0 && m->reconnect_us > now + m->options.reconnect_period_us / JOIN_PACE)
        m->reconnect_us = now + reconnect_span(m); /* the last other node has just gone */
    contact_other_seeds(m);
    if (now >= m->exchange_us) {
        m->exchange_us = now + member_jitter(m, exchange_span(m));
        m->age += m->age < YOUNG;
        if ((peer = member_pick(m, NO_MEMBER)) != NO_MEMBER)
            send_digest(m, &roster_at(m->roster, peer)->record.address);
    }
    if (now >= m->reconnect_us) {
        m->reconnect_us = now + reconnect_span(m);
        if (!m->leaving)
            reconnect(m);
    }
}

int64_t exchange_next_us(const struct membership *m)
{
    return sooner(sooner(m->exchange_us, m->reconnect_us), m->session_us);
}
