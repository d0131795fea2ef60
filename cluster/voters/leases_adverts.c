/* leases_adverts.c - the *adverts* in which nodes describe themselves as possible voters
 *
 * A voter asks the other nodes once in a second. Each answer also has the record of the sender, so this is a
 * second way by which every node gets the latest record. */
#include "cluster/voters/leases_inside.h"

enum {
    FRESH_US = 4 * 1000 * 1000, /* the state of a node counts for this time */
    AGAIN_US = 100 * 1000,      /* a stopping node repeats its question */
    POLLED = 10                 /* number of nodes that are asked again at once, besides the voters */
};

static bool forgets(const struct cluster *c)
{
    return !history_lets_vote_by_id(c) || c->leases->disk == CLUSTER_DISK_FAILS;
}

bool adverts_self_is_ready(const struct cluster *c)
{
    const struct voter_state *voter = &c->leases->voter;

    return leases_are_used(c) && !forgets(c) && c->leases->saved > 0 && !c->draining && !c->left &&
           c->learned && membership_own_record(c->members)->probation == 0 && !sync_is_stuck(c) &&
           voter_hears(voter, voter->list, cluster_now(c)) == VOTER_HEARS;
}

void leases_say(struct cluster *c, const struct address *to, const struct voter_message *m)
{
    uint8_t room[VOTER_MESSAGE_MAX];

    if (to->port != 0)
        c->out.send_datagram(c->out.ctx, to, (struct slice){room, voter_message_write(m, room)});
}

static bool moves_keys(const struct cluster *c)
{
    return claims_are_open(c) || (c->draining && !c->left && c->hooks.returns_keys != NULL &&
                                  c->hooks.returns_keys(c->hooks.owner));
}

/* Returns what this node says about itself, except NODE_MOVES. */
static unsigned own_flags(const struct cluster *c)
{
    bool stops = c->draining || c->left;
    bool needs_file = sync_is_needed(c) && !forgets(c) && c->leases->saved > 0 && !stops;

    return (adverts_self_is_ready(c) ? NODE_IS_READY : 0U) | (stops ? NODE_STOPS : 0U) |
           (forgets(c) ? NODE_FORGETS : 0U) |
           (c->leases->disk != CLUSTER_DISK_WORKS ? NODE_DISK_IS_BAD : 0U) |
           (needs_file ? NODE_NEEDS_VOTE_FILE : 0U) | (seeds_may_substitute(c) ? NODE_MAY_SUBSTITUTE : 0U);
}

static void tell(struct cluster *c, const struct address *to, bool asks)
{
    struct voter_message m = {.type = VOTER_HERE,
                              .rank = merge_rank(c),
                              .list = c->leases->list,
                              .seeds = history_own_seeds(c),
                              .history = c->leases->memory.history,
                              .record = c->leases->record};

    m.flags = (uint8_t)(own_flags(c) | (asks ? NODE_ASKS : 0U) | (moves_keys(c) ? NODE_MOVES : 0U));
    leases_say(c, to, &m);
}

void adverts_tell_record(struct cluster *c, const struct address *to)
{
    if (c->leases->record.number > 0)
        tell(c, to, false);
}

void adverts_tell_voters(struct cluster *c)
{
    for (unsigned s = 0; s < c->leases->record.count; s++) {
        struct address at = leases_voter_at(c, s);

        if (!leases_voter_is_self(c, s))
            tell(c, &at, true);
    }
}

void adverts_tell_all(struct cluster *c)
{
    adverts_tell_voters(c);
    FOR_EACH_MEMBER (r, c->members)
        if (r->state <= MEMBER_SUSPECT && voters_find(&c->leases->record, &r->id) == c->leases->record.count)
            tell(c, &r->address, false);
}

void adverts_ask(struct cluster *c)
{
    struct leading *lead = &c->leases->leading;
    struct voters_record voters = leases_record(c);
    uint32_t place = 0, asked = 0;

    FOR_EACH_MEMBER (r, c->members) {
        if (r->state > MEMBER_SUSPECT || node_id_equals(&r->id, &c->self))
            continue;
        place++;
        if (voters_find(&voters, &r->id) < voters.count || adverts_of(c, r) == NULL ||
            (place > lead->polled && asked++ < POLLED) ||
            (voters.count != c->options.voter_count && seeds_include(c, &r->address)))
            tell(c, &r->address, true);
    }
    lead->polled = place > lead->polled + POLLED ? lead->polled + POLLED : 0;
}

bool adverts_heard_since(const struct cluster *c, const struct record *r, int64_t since_us)
{
    const struct voter_advert *advert = adverts_of(c, r);

    return node_id_equals(&r->id, &c->self) || (advert != NULL && advert->at_us >= since_us);
}

void adverts_ask_unheard(struct cluster *c, int64_t since_us)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state == MEMBER_ALIVE && !adverts_heard_since(c, r, since_us))
            tell(c, &r->address, true);
}

/* Unlike leases_is_voter(), this is not true for all nodes before the first record of voters. */
static bool is_voter(const struct cluster *c)
{
    struct voters_record voters = leases_record(c);

    return voters_find(&voters, &c->self) < voters.count;
}

/* If this stopping node has been proposed as a voter, the joint record may have no majority without it. So it
 * waits until each voter has replied, which a voter does only when no such proposal is open. A question from
 * a voter is no reply. */
bool adverts_await_voters(struct cluster *c)
{
    bool waits = false, asks = cluster_now(c) - c->leases->rest_asked_us >= AGAIN_US;

    if (is_voter(c) || cluster_now(c) - c->drained_us >= 2 * c->options.lease_us)
        return false;
    for (unsigned s = 0; s < c->leases->record.count; s++) {
        const struct record *r = leases_who_has(c, s);

        waits |= r != NULL && (!adverts_heard_since(c, r, c->drained_us + 1) || adverts_say(c, r, NODE_ASKS));
    }
    if (waits && asks) {
        c->leases->rest_asked_us = cluster_now(c);
        adverts_tell_voters(c);
    }
    return waits;
}

/* Without a majority of the voters, granules cannot reach their next holder. So if a whole cluster stops,
 * each voter waits until all others have said that they do not move any. Returns true if this is so, and if
 * this node does not move any either. */
bool adverts_all_rest(struct cluster *c, bool moves)
{
    enum { SILENT_US = 20 * 1000 * 1000 };
    struct leases *l = c->leases;
    int64_t now = cluster_now(c);
    bool rest = true, asks;

    if (!cluster_is_bound(c) || !is_voter(c) || leases_lost_quorum(c))
        return !moves;
    if (moves) {
        l->rest_since_us = 0;
        return false;
    }
    if (l->rest_since_us == 0)
        l->rest_since_us = now;
    asks = now - l->rest_asked_us >= AGAIN_US;
    FOR_EACH_MEMBER (r, c->members) {
        const struct voter_advert *advert = r->state <= MEMBER_SUSPECT ? adverts_of(c, r) : NULL;

        /* A node that has said nothing yet, or that stays silent, may be frozen. */
        if (advert == NULL || node_id_equals(&r->id, &c->self) ||
            (advert->at_us > l->rest_since_us && !(advert->flags & NODE_MOVES)) ||
            (now - advert->at_us >= SILENT_US && now - l->rest_since_us >= SILENT_US))
            continue;
        rest = false;
        if (asks)
            tell(c, &r->address, true);
    }
    if (asks)
        l->rest_asked_us = now;
    return rest;
}

/* ---- reading the adverts ------------------------------------------------------- */

const struct voter_advert *adverts_of(const struct cluster *c, const struct record *r)
{
    const struct voter_advert *advert = membership_advert(c->members, &r->id);

    return advert->at_us > 0 && advert->boots == r->incarnation >> 16 ? advert : NULL;
}

bool adverts_say(const struct cluster *c, const struct record *r, uint8_t flags)
{
    const struct voter_advert *advert = adverts_of(c, r);

    if (node_id_equals(&r->id, &c->self))
        return own_flags(c) & flags;
    return advert != NULL && cluster_now(c) - advert->at_us < FRESH_US && (advert->flags & flags);
}

bool adverts_disk_fails(const struct cluster *c, const struct record *r)
{
    return adverts_say(c, r, NODE_DISK_IS_BAD) && adverts_say(c, r, NODE_FORGETS);
}

/* A node that stops tells this to the voters first, and its weight of 0 arrives a moment later. */
bool adverts_others_stay(const struct cluster *c)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state <= MEMBER_SUSPECT && r->weight > 0 && !adverts_say(c, r, NODE_STOPS) &&
            !node_id_equals(&r->id, &c->self))
            return true;
    return false;
}

bool adverts_are_complete(const struct cluster *c)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state <= MEMBER_SUSPECT && !node_id_equals(&r->id, &c->self) && adverts_of(c, r) == NULL)
            return false;
    return true;
}

void adverts_hear(struct cluster *c, const struct message_sender *from, const struct voter_message *m)
{
    struct voter_advert *advert = membership_advert(c->members, &from->id);
    const struct record *r = membership_find(c->members, &from->id, NULL);

    if (advert == NULL || r->state > MEMBER_SUSPECT) /* perhaps a node of another cluster */
        return;
    if (history_is_overruled(c, m)) { /* it must not become a voter before it has seen both histories */
        merge_hear(c, &from->id, m);
        tell(c, &from->address, false);
        return;
    }
    if ((m->flags & NODE_STOPS) && !(advert->flags & NODE_STOPS))
        c->leases->leading.look_us = cluster_now(c); /* this may be a voter */
    if (c->leases->record.number == 0 && (m->flags & ~advert->flags & NODE_NEEDS_VOTE_FILE))
        c->leases->leading.look_us = cluster_now(c);
    *advert =
        (struct voter_advert){r->incarnation >> 16, m->list, cluster_now(c), m->flags, m->seeds, m->history};
    merge_hear(c, &from->id, m);
    bootstrap_on_advert(c);
    if ((m->flags & NODE_STOPS) && choose_on_stop(c, &from->id))
        return; /* see adverts_await_voters() */
    if ((m->flags & NODE_ASKS) ||
        (c->leases->record.number > 0 && voters_replace(&c->leases->record, &m->record)))
        tell(c, &from->address, false);
}
