/* records.c - merges records from other nodes with those of this node, and passes news on */
#include "cluster/members/member_inside.h"

#include <stdlib.h>

#include "cluster/members/suspicion.h"

enum { CONFLICT_PACE_US = 1000000 };

static void tell(struct membership *m, enum member_event event, const struct record *record)
{
    if (m->hooks.changed != NULL)
        m->hooks.changed(m->hooks.owner, event, record);
}

void records_spread(struct membership *m, uint32_t member)
{
    int64_t now = member_now(m), soon = m->gossiped_us + m->options.gossip_period_us;

    if (m->in_bulk && member != SELF && roster_at(m->roster, member)->record.state == MEMBER_ALIVE)
        return;
    rumours_put(m->rumours, member);
    if (m->gossip_us == NEVER_US)
        m->gossip_us = soon > now ? soon : now;
}

/* ---- suspicions ------------------------------------------------------- */

static unsigned hard_accusers(const struct accusation *by)
{
    return (unsigned)__builtin_popcount(by->hard);
}

/* Returns true if the hard evidence is enough. Two nodes must have seen it, unless this node is the only one
 * that can check. */
static bool is_hard(const struct membership *m, const struct accusation *by)
{
    return hard_accusers(by) >= (roster_live(m->roster) > 1 ? 2 : 1);
}

static int64_t shortest_suspicion_us(const struct membership *m)
{
    return suspicion_min_us(m->options.suspicion_mult, roster_live(m->roster) + 1,
                            m->options.probe_period_us);
}

/* Sets how long a suspect has to object. The more nodes accuse it, the shorter is this time. */
static void suspicion_time(struct membership *m, struct suspicion *s)
{
    const struct membership_options *o = &m->options;
    int64_t least = shortest_suspicion_us(m);
    int64_t span = suspicion_span_us(least, least * o->suspicion_max_mult, s->by.count - 1U, s->wanted);
    int64_t hard = 3 * (m->rtt_us + 4 * m->rtt_deviation_us);

    if (is_hard(m, &s->by))
        span = sooner(span, hard > o->hard_min_us ? hard : o->hard_min_us);
    s->until_us = s->since_us + span;
    m->suspicion_us = sooner(m->suspicion_us, s->until_us);
}

/* Adds the nodes that suspect the member. Returns true if this is news. */
static bool add_accusers(struct accusation *to, const struct accusation *from)
{
    bool added = false;

    for (unsigned i = 0; i < from->count; i++) {
        unsigned hard = from->hard >> i & 1, at = 0;
        while (at < to->count && to->accuser[at] != from->accuser[i])
            at++;
        if (at == to->count && at < ACCUSERS_MAX) {
            to->accuser[to->count++] = from->accuser[i];
            added = true;
        } else if (at == to->count && hard && hard_accusers(to) < 2) {
            at = 0; /* a node that found the port closed replaces one that only got no answer */
            while (to->hard >> at & 1)
                at++;
            to->accuser[at] = from->accuser[i];
            added = true;
        } else if (at == to->count) {
            continue;
        }
        if (hard && !(to->hard >> at & 1)) {
            to->hard = (uint8_t)(to->hard | 1U << at);
            added = true;
        }
    }
    return added;
}

/* Starts a suspicion. Returns false if memory is short. The member then does not become suspect, and the
 * next probe tries again. */
static bool suspicion_begin(struct membership *m, uint32_t member, const struct accusation *by)
{
    uint32_t nodes = roster_live(m->roster) + 1;
    struct suspicion *s;

    if (m->suspicion_count == m->suspicion_room) {
        size_t room = m->suspicion_room * 2 + 8;
        if ((s = realloc(m->suspicions, room * sizeof *s)) == NULL)
            return false;
        m->suspicions = s;
        m->suspicion_room = room;
    }
    roster_at(m->roster, member)->suspicion = (uint32_t)m->suspicion_count;
    s = &m->suspicions[m->suspicion_count++];
    *s = (struct suspicion){.member = member, .since_us = member_now(m), .by = *by};
    s->wanted = nodes < m->options.confirmations + 2 ? 0 : m->options.confirmations;
    suspicion_time(m, s);
    m->counters.suspicions++;
    return true;
}

static void suspicion_end(struct membership *m, uint32_t at)
{
    m->suspicions[at] = m->suspicions[--m->suspicion_count];
    if (at < m->suspicion_count)
        roster_at(m->roster, m->suspicions[at].member)->suspicion = at;
}

void records_slept(struct membership *m, int64_t gap_us)
{
    /* This node was paused for so long that the others have declared it dead by now, even if it never
     * receives this news. */
    if (gap_us > shortest_suspicion_us(m))
        records_flapped(m);
    m->suspicion_us = NEVER_US;
    for (size_t i = 0; i < m->suspicion_count; i++) {
        m->suspicions[i].since_us += gap_us;
        suspicion_time(m, &m->suspicions[i]);
    }
}

/* ---- this node itself ------------------------------------------------- */

void records_announce(struct membership *m, struct record self)
{
    self.incarnation++;
    roster_set(m->roster, SELF, &self);
    records_spread(m, SELF);
}

/* A node on probation owns nothing, so only a few nodes may be on probation. If half of the nodes are
 * unstable, the machines are probably overloaded, or all of them were paused at once. With two nodes, it is
 * impossible to tell which one is unstable. `more` is the number of nodes that are about to be on probation,
 * too. */
static bool half_are_on_probation(const struct membership *m, unsigned more)
{
    unsigned owners = 0, on_probation = more;

    FOR_EACH_MEMBER (r, m) {
        if (r->state > MEMBER_SUSPECT || r->weight == 0)
            continue;
        owners++;
        on_probation += r->probation > 0;
    }
    return 2 * on_probation >= owners;
}

/* Called if this node was wrongly declared dead. If this happens too often, the node goes on probation, each
 * time for longer. After some time without probation, it starts again with the shortest one. */
void records_flapped(struct membership *m)
{
    const struct membership_options *o = &m->options;
    int64_t now = member_now(m), span;
    unsigned recent = 1;
    struct record self;

    /* A node cannot die twice in so short a time. This is the same event: the node has noticed its pause,
     * and other nodes have reported it, too. */
    if (now - m->flaps[0] < shortest_suspicion_us(m))
        return;
    if (now - m->flaps[0] > o->probation_max_us && now > m->probation_until_us)
        m->probation_level = 0;
    for (unsigned i = FLAPS_MAX - 1; i > 0; i--) {
        m->flaps[i] = m->flaps[i - 1];
        recent += m->flaps[i] != INT64_MIN / 2 && now - m->flaps[i] <= o->flap_window_us;
    }
    m->flaps[0] = now;
    self = roster_at(m->roster, SELF)->record;
    if (recent < o->flap_limit || half_are_on_probation(m, self.probation == 0))
        return;
    m->counters.probations++;
    m->probation_level += m->probation_level < UINT8_MAX;
    span = o->probation_first_us;
    for (unsigned i = 1; i < m->probation_level && span < o->probation_max_us; i++)
        span *= 2;
    m->probation_until_us = now + (span < o->probation_max_us ? span : o->probation_max_us);
    self.probation = (uint8_t)m->probation_level;
    records_announce(m, self);
    tell(m, MEMBER_UPDATED, &roster_at(m->roster, SELF)->record);
}

/* Another node has news about this one. If it calls this node suspect or dead, this node objects. */
static unsigned told_of_self(struct membership *m, const struct record *told)
{
    struct record self;

    /* Count this even if this node has already objected, because other nodes did declare it dead. */
    if (told->state == MEMBER_DEAD && told->incarnation > m->dead_incarnation && !m->leaving) {
        m->dead_incarnation = told->incarnation;
        records_flapped(m);
    }
    self = roster_at(m->roster, SELF)->record;
    if (told->incarnation == self.incarnation && !address_equals(&told->address, &self.address)) {
        m->counters.conflicts++;
        tell(m, MEMBER_CONFLICT, told);
    }
    if (!roster_news(&self, told)) {
        /* The sender has not received the objection of this node. It may have been lost, so repeat it. */
        if (told->state != MEMBER_ALIVE && told->incarnation < self.incarnation &&
            !rumours_has(m->rumours, SELF))
            records_spread(m, SELF);
        return 0;
    }
    if (told->incarnation > self.incarnation) {
        /* The number of restarts was lost, so the others know a higher incarnation. One step beyond it is
         * enough. But if two processes claim to be this node, each would go beyond the other for ever. So
         * there is a minimum time between two such steps. */
        if (member_now(m) - m->conflict_us < CONFLICT_PACE_US)
            return 0;
        m->conflict_us = member_now(m);
        m->counters.conflicts++;
        tell(m, MEMBER_CONFLICT, told);
        self.incarnation = told->incarnation;
    }
    if (told->state != MEMBER_ALIVE)
        m->counters.refutations++;
    records_announce(m, self);
    return 1;
}

/* ---- the others ------------------------------------------------------- */

static bool is_other_process(const struct record *was, const struct record *is)
{
    return was->incarnation >> 16 != is->incarnation >> 16;
}

/* Changes the state of a member, and spreads the news. */
static void enter_state(struct membership *m, uint32_t member, const struct record *record)
{
    struct roster_member *one = roster_at(m->roster, member);
    bool was_suspect = one->record.state == MEMBER_SUSPECT;

    if (was_suspect && record->state != MEMBER_SUSPECT)
        suspicion_end(m, one->suspicion);
    if (is_other_process(&one->record, record))
        one->unreliable_until_us = 0;
    else if (one->record.state != MEMBER_ALIVE && record->state == MEMBER_ALIVE)
        one->unreliable_until_us = member_now(m) + m->options.suspicion_max_mult * shortest_suspicion_us(m);
    if (one->record.state != record->state)
        one->changed_us = member_now(m);
    roster_set(m->roster, member, record);
    records_spread(m, member);
}

static enum member_event event_of(const struct record *was, const struct record *is)
{
    switch ((enum member_state)is->state) {
    case MEMBER_SUSPECT: return MEMBER_SUSPECTED;
    case MEMBER_DEAD: return MEMBER_FAILED;
    case MEMBER_LEFT: return MEMBER_WENT;
    case MEMBER_ALIVE: break;
    }
    if (is_other_process(was, is))
        return MEMBER_RESTARTED;
    if (was->state == MEMBER_SUSPECT)
        return MEMBER_REFUTED;
    return was->state == MEMBER_ALIVE ? MEMBER_UPDATED : MEMBER_REVIVED;
}

/* Makes room for a living member: forgets the one that has been dead for the longest time. */
static bool evict_dead(struct membership *m)
{
    uint32_t oldest = NO_MEMBER;

    for (uint32_t i = 1; i < roster_end(m->roster); i++)
        if (roster_used(m->roster, i) && roster_at(m->roster, i)->record.state >= MEMBER_DEAD &&
            (oldest == NO_MEMBER ||
             roster_at(m->roster, i)->changed_us < roster_at(m->roster, oldest)->changed_us))
            oldest = i;
    return oldest != NO_MEMBER && records_remove(m, oldest);
}

bool records_remove(struct membership *m, uint32_t member)
{
    struct record record = roster_at(m->roster, member)->record;

    if (member == SELF || record.state < MEMBER_DEAD)
        return false;
    rumours_drop(m->rumours, member);
    roster_remove(m->roster, member);
    tell(m, MEMBER_REMOVED, &record);
    return true;
}

/* Adds a member that another node has reported. */
static unsigned told_of_new(struct membership *m, const struct record *told, const struct accusation *by)
{
    struct record first = *told;
    uint32_t member;

    if (told->state >= MEMBER_DEAD)
        return 0; /* otherwise, nodes that have already forgotten this member would get it back */
    first.state = MEMBER_ALIVE;
    member = roster_add(m->roster, &first);
    if (member == NO_MEMBER && evict_dead(m))
        member = roster_add(m->roster, &first);
    if (member == NO_MEMBER) {
        m->counters.members_refused++;
        return 0;
    }
    roster_at(m->roster, member)->changed_us = member_now(m);
    records_spread(m, member);
    tell(m, MEMBER_JOINED, &first);
    if (told->state == MEMBER_SUSPECT && suspicion_begin(m, member, by)) {
        enter_state(m, member, told);
        tell(m, MEMBER_SUSPECTED, told);
    }
    return 1;
}

static unsigned more_accusers(struct membership *m, uint32_t member, const struct accusation *by)
{
    struct suspicion *s = &m->suspicions[roster_at(m->roster, member)->suspicion];

    if (!add_accusers(&s->by, by))
        return 0;
    suspicion_time(m, s);
    records_spread(m, member);
    return 1;
}

static void change(struct membership *m, uint32_t member, const struct record *to,
                   const struct accusation *by)
{
    struct record was = roster_at(m->roster, member)->record;
    uint32_t suspicion = roster_at(m->roster, member)->suspicion;

    if (to->state == MEMBER_SUSPECT && was.state == MEMBER_SUSPECT)
        suspicion_end(m, suspicion); /* the old suspicion was about an older incarnation */
    if (to->state == MEMBER_SUSPECT && !suspicion_begin(m, member, by))
        return;
    if (is_other_process(&was, to)) /* the vitals describe the earlier one */
        roster_at(m->roster, member)->vitals = (struct vitals){0};
    enter_state(m, member, to);
    /* A suspicion can be the first news of a return or of a restart. */
    if (to->state == MEMBER_SUSPECT && (was.state >= MEMBER_DEAD || is_other_process(&was, to)))
        tell(m, is_other_process(&was, to) ? MEMBER_RESTARTED : MEMBER_REVIVED, to);
    tell(m, event_of(&was, to), to);
}

/* Returns true if this member may still act on suspicions from a time in which it reached nobody. */
static bool may_have_been_cut_off(const struct membership *m, const struct node_id *id)
{
    uint32_t member = roster_find(m->roster, id);
    const struct roster_member *one = member != NO_MEMBER ? roster_at(m->roster, member) : NULL;

    return one != NULL && (one->record.state != MEMBER_ALIVE || member_now(m) < one->unreliable_until_us);
}

unsigned records_told(struct membership *m, const struct record *told, const struct accusation *by,
                      bool exchanged, const struct node_id *by_whom)
{
    uint32_t member = roster_find(m->roster, &told->id);
    const struct record *known;
    struct record milder = *told;
    struct accusation teller_only = {.count = 1, .accuser = {node_id_mark(by_whom)}};

    if (member == SELF)
        return told_of_self(m, told);
    if (member == NO_MEMBER)
        return told_of_new(m, told, by);
    known = &roster_at(m->roster, member)->record;
    /* After a partition, each side believes that the other one is dead, although both live. So if the record
     * comes from an exchange or from the other side, "dead" is only a reason to suspect a member that seems
     * to live. */
    if (told->state == MEMBER_DEAD && known->state <= MEMBER_SUSPECT &&
        (exchanged || may_have_been_cut_off(m, by_whom))) {
        milder.state = MEMBER_SUSPECT;
        by = &teller_only;
    }
    if (roster_news(known, &milder)) {
        change(m, member, &milder, by);
        return 1;
    }
    if (milder.state == MEMBER_SUSPECT && known->state == MEMBER_SUSPECT &&
        milder.incarnation == known->incarnation)
        return more_accusers(m, member, by);
    return 0;
}

void records_accuse(struct membership *m, uint32_t member, bool hard)
{
    const struct record *self = &roster_at(m->roster, SELF)->record;
    struct record record = roster_at(m->roster, member)->record;
    struct accusation by = {.count = 1, .hard = hard, .accuser = {node_id_mark(&self->id)}};

    if (member == SELF)
        return;
    if (record.state == MEMBER_SUSPECT)
        more_accusers(m, member, &by);
    if (record.state != MEMBER_ALIVE)
        return;
    record.state = MEMBER_SUSPECT;
    change(m, member, &record, &by);
}

/* ---- timers --------------------------------------------------------------- */

/* Declares those suspects dead that have not objected in time. */
static void suspicions_decide(struct membership *m, int64_t now)
{
    static const struct accusation nobody;

    if (now < m->suspicion_us)
        return;
    m->suspicion_us = NEVER_US;
    for (size_t i = m->suspicion_count; i-- > 0;) {
        struct suspicion *s = &m->suspicions[i];
        if (s->until_us <= now) {
            struct record record = roster_at(m->roster, s->member)->record;
            record.state = MEMBER_DEAD;
            m->counters.failures_declared++;
            change(m, s->member, &record, &nobody);
        } else if (s->until_us < m->suspicion_us) {
            m->suspicion_us = s->until_us;
        }
    }
}

/* Removes old records of dead members. They are kept for hours, so one check per minute is enough. */
static void reap(struct membership *m, int64_t now)
{
    if (now < m->reap_us)
        return;
    m->reap_us = now + 60000000;
    for (uint32_t i = 1; i < roster_end(m->roster); i++) {
        const struct roster_member *one = roster_used(m->roster, i) ? roster_at(m->roster, i) : NULL;
        if (one == NULL || one->record.state < MEMBER_DEAD)
            continue;
        if (now - one->changed_us >
            (one->record.state == MEMBER_LEFT ? m->options.left_keep_us : m->options.dead_keep_us))
            records_remove(m, i);
    }
}

/* Repeats the suspicions that only this node has. Perhaps the other nodes have not received them, and not
 * even the suspect itself. */
void records_repeat(struct membership *m)
{
    uint64_t self = node_id_mark(&roster_at(m->roster, SELF)->record.id);

    for (size_t i = 0; i < m->suspicion_count; i++) {
        const struct suspicion *s = &m->suspicions[i];
        if (s->by.count == 1 && s->by.accuser[0] == self && !rumours_has(m->rumours, s->member))
            records_spread(m, s->member);
    }
}

void records_decide(struct membership *m, int64_t now)
{
    struct record self;

    suspicions_decide(m, now);
    reap(m, now);
    if (roster_at(m->roster, SELF)->record.probation != 0 &&
        (now >= m->probation_until_us || half_are_on_probation(m, 0))) {
        self = roster_at(m->roster, SELF)->record;
        self.probation = 0;
        records_announce(m, self);
        tell(m, MEMBER_UPDATED, &roster_at(m->roster, SELF)->record);
    }
}
