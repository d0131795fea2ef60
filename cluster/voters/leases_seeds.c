/* leases_seeds.c - replaces the addresses of the first voters by node ids, and recovers if these nodes have
 * lost their ids
 *
 * A *substitute* is a node that starts without a record at the seed address of a voter, for example because
 * the volume of that voter is lost or not mounted. Under record 0, it votes in that voter's place, and the
 * vote file lacks these votes. So votes in a file count only under a record with node ids. Rules:
 * (1) If all first voters need vote files, they choose such a record at once. It names the same nodes.
 * (2) A substitute gets the vote only by a new record.
 * (3) If a majority of the voters has substitutes, no record can be chosen. A node that has seen these voters
 * at their seed addresses then declares them lost, as an operator would. It does so only if the substitutes
 * are a majority of the first seeds, and if it knows the node at each of the others. */
#include "cluster/voters/leases_inside.h"

unsigned seeds_find(const struct cluster *c, const struct address *at)
{
    unsigned seed = 0;

    while (seed < c->options.voter_count && !address_equals(&c->options.voters[seed], at))
        seed++;
    return seed;
}

bool seeds_include(const struct cluster *c, const struct address *at)
{
    return seeds_find(c, at) < c->options.voter_count;
}

bool seeds_are_common(const struct cluster *c)
{
    FOR_EACH_MEMBER (r, c->members) {
        const struct voter_advert *advert = adverts_of(c, r);

        if (r->state <= MEMBER_SUSPECT && !node_id_equals(&r->id, &c->self) &&
            (advert == NULL || advert->seeds != c->leases->first_list))
            return false;
    }
    return true;
}

/* ---- rule 1 ---- */

/* Unlike adverts_say(), it also trusts an old advert, because only voters often get new ones. */
static bool wants_record(const struct cluster *c, const struct record *r)
{
    const struct voter_advert *advert = adverts_of(c, r);

    if (node_id_equals(&r->id, &c->self))
        return adverts_say(c, r, NODE_NEEDS_VOTE_FILE);
    return advert != NULL && advert->list == c->leases->list && (advert->flags & NODE_NEEDS_VOTE_FILE);
}

/* The substitute of a single first voter is a quorum by itself, so a record would not stop it. */
bool seeds_need_record(const struct cluster *c)
{
    const struct voters_record *record = &c->leases->record;

    if (record->number > 0 || record->count == 1 || !cluster_is_bound(c))
        return false;
    for (unsigned s = 0; s < record->count; s++) {
        const struct record *r = membership_living_at(c->members, &c->options.voters[s]);

        if (r == NULL || !wants_record(c, r))
            return false;
    }
    return true;
}

/* ---- which voter has which seed address ---- */

static bool is_voter(const struct cluster *c, const struct node_id *id)
{
    return !node_id_equals(id, &unknown_voter) &&
           voters_find(&c->leases->record, id) < c->leases->record.count;
}

static const struct record *find_living(const struct cluster *c, const struct node_id *id)
{
    const struct record *r = membership_find(c->members, id, NULL);

    return r != NULL && r->state <= MEMBER_SUSPECT ? r : NULL;
}

/* The address in the record is not enough. It may be outdated, and a host name may get another address. */
bool seeds_note_voters(struct cluster *c)
{
    bool has_changed = false;

    for (unsigned s = 0; c->leases->record.number > 0 && s < c->options.voter_count; s++) {
        struct node_id *known = &c->leases->memory.seeds.voter[s], id = *known;
        const struct record *there = membership_living_at(c->members, &c->options.voters[s]),
                            *voter = find_living(c, known);
        bool has_moved = voter != NULL && voter != there && c->options.voters[s].port != 0;

        if (!is_voter(c, known) || has_moved)
            id = there != NULL && is_voter(c, &there->id) ? there->id : unknown_voter;
        has_changed |= !node_id_equals(known, &id);
        *known = id;
    }
    return has_changed;
}

/* A node that has come from another address is no substitute. It may only have swapped addresses with a voter
 * that still runs. */
bool seeds_may_substitute(const struct cluster *c)
{
    const struct voters_memory *at_start = &c->options.memory;

    for (unsigned s = 0; s < VOTER_SET_MAX; s++)
        if (node_id_equals(&at_start->seeds.voter[s], &c->self))
            return true;
    return at_start->record.number == 0;
}

/* Returns the voters that are absent while another node has their seed address, with one bit for each. */
static uint32_t displaced_voters(const struct cluster *c, bool needs_substitute)
{
    const struct leases *l = c->leases;
    uint32_t voters = 0;

    for (unsigned s = 0; s < c->options.voter_count; s++) {
        const struct node_id *known = &l->memory.seeds.voter[s];
        const struct record *there = membership_living_at(c->members, &c->options.voters[s]);

        if (there != NULL && is_voter(c, known) && find_living(c, known) == NULL &&
            (!needs_substitute || adverts_say(c, there, NODE_MAY_SUBSTITUTE)))
            voters |= 1U << voters_find(&l->record, known);
    }
    return voters;
}

bool seeds_have_substitute(const struct cluster *c, unsigned voter)
{
    return displaced_voters(c, true) >> voter & 1;
}

/* ---- rule 3 ---- */

static bool are_majority(const struct cluster *c, uint32_t voters)
{
    const struct voter_sets *sets = &c->leases->terms.sets;

    return 2 * (unsigned)__builtin_popcount(voters) > c->options.voter_count &&
           (voters_are_majority(sets->now, voters) || voters_are_majority(sets->old, voters));
}

static void add_voter(struct voters_record *r, const struct node_id *id, const struct address *at)
{
    if (voters_find(r, id) == r->count)
        r->voter[r->count++] = (struct voter){.id = *id, .at = *at, .sets = VOTER_NOW};
}

/* Several nodes may do this at once. Their records then have the same voter for each seed address, or an
 * absent one, so any two majorities have a voter in common. */
void seeds_recover(struct cluster *c)
{
    const struct voters_record *present = &c->leases->record;
    struct voters_record next = {.count = 0};

    if (cluster_hears_voters(c) || c->draining || c->left || !are_majority(c, displaced_voters(c, false)))
        return;
    adverts_ask(c);
    if (!are_majority(c, displaced_voters(c, true)))
        return;
    for (unsigned s = 0; s < c->options.voter_count; s++) {
        const struct node_id *known = &c->leases->memory.seeds.voter[s];
        const struct record *there = membership_living_at(c->members, &c->options.voters[s]);

        if (there != NULL)
            add_voter(&next, &there->id, &there->address);
        else if (is_voter(c, known))
            add_voter(&next, known, &present->voter[voters_find(present, known)].at);
        else
            return; /* another node may see a node there, and choose that one */
    }
    leases_replace_lost(c, &next);
}
