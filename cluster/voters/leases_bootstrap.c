/* leases_bootstrap.c - decides when a node without any state may vote as one of the first seeds
 *
 * To such a node, a cluster whose voters have changed looks like a new one. If it simply voted under
 * record 0, a majority of the seeds could begin a second cluster. So it waits until it is *admitted*.
 *
 * Rules:
 * (1) Only answers since the last change of the members count. A later record ends the wait at once.
 * (2) If a majority of the first seeds is admitted and still has record 0, no other record can be in use.
 * The node then joins their history (history_id.h).
 * (3) If all first seeds answer, it begins a new history. The voters may still have moved to other nodes,
 * so it never takes the history of a minority (leases_history.c).
 * (4) Seeds without a cluster-config-file choose no records. So a majority of such seeds is enough for
 * rule 3, if one of them is admitted.
 * (5) If the seeds are *unclear*, because a name leads to several nodes, no node votes under record 0. When
 * the nodes at all these addresses answer, one of them names the first voters by their ids. */
#include <sys/param.h>

#include <xxhash.h>

#include "cluster/voters/leases_inside.h"
#include "server/base/check.h"

enum {
    ASK_US = 100 * 1000,
    FIRST_NAMED_RECORD = 2 /* as if a joint record had come before */
};

static bool waits(const struct cluster *c)
{
    return c->leases->record.number == 0 && !c->leases->is_admitted;
}

void bootstrap_recall(struct cluster *c)
{
    const struct voters_memory *saved = &c->options.memory;
    struct leases *l = c->leases;
    bool is_valid = l->record.number > 0 || saved->list == l->list;

    l->memory.history = is_valid ? history_or_unnamed(saved->history) : HISTORY_NONE;
    l->is_admitted = l->record.number == 0 && history_is_known(l->memory.history);
}

/* ---- rules 1 to 4 ---- */

/* What the first seeds have answered. This node counts, too. */
struct census {
    unsigned answering, admitted, without_file;
    uint64_t latest; /* history */
    uint64_t boots, ids;
};

static struct census count_seeds(const struct cluster *c)
{
    struct census census = {.answering = 0};

    for (unsigned s = 0; s < c->options.voter_count; s++) {
        const struct record *r = membership_living_at(c->members, &c->options.voters[s]);
        uint64_t history = HISTORY_NONE;

        if (r == NULL || !adverts_heard_since(c, r, c->members_us))
            continue;
        if (!node_id_equals(&r->id, &c->self)) {
            if (adverts_of(c, r)->list != c->leases->list)
                continue;
            history = history_or_unnamed(adverts_of(c, r)->history);
        }
        census.answering++;
        census.admitted += history_is_known(history);
        census.without_file += adverts_say(c, r, NODE_FORGETS) && !adverts_say(c, r, NODE_DISK_IS_BAD);
        census.latest = history_later(census.latest, history);
        census.boots = MAX(census.boots, r->incarnation >> 16);
        census.ids = XXH3_64bits_withSeed(r->id.bytes, sizeof r->id.bytes, census.ids);
    }
    return census;
}

static bool are_majority(const struct cluster *c, unsigned seeds)
{
    return 2 * seeds > c->options.voter_count;
}

static bool may_begin(const struct cluster *c, const struct census *census)
{
    return census->answering == c->options.voter_count ||
           (census->admitted > 0 && census->without_file == census->answering &&
            are_majority(c, census->answering));
}

/* All seeds that see the same processes compute the same history, so they need not agree on it. */
static void try_to_admit(struct cluster *c, bool is_asked)
{
    struct leases *l = c->leases;
    struct census census;

    if (!waits(c) || l->unclear || l->awaits_record)
        return;
    census = count_seeds(c);
    if (are_majority(c, census.admitted))
        l->memory.history = census.latest;
    else if (is_asked && may_begin(c, &census))
        l->memory.history = history_new(census.boots, l->first_list, census.ids);
    else
        return;
    l->is_admitted = true;
    leases_remember(c);
}

void bootstrap_on_advert(struct cluster *c)
{
    try_to_admit(c, false);
}

/* A history begins only when the voter's silence is over, so an existing cluster has time to find it. */
bool bootstrap_lets_vote(struct cluster *c)
{
    try_to_admit(c, true);
    return c->leases->voted_record > 0 || c->leases->is_admitted;
}

void bootstrap_on_question(struct cluster *c)
{
    if (!waits(c) || cluster_now(c) < c->leases->seeds_asked_us + ASK_US)
        return;
    c->leases->seeds_asked_us = cluster_now(c);
    adverts_tell_voters(c);
}

/* ---- rule 5 ---- */

static bool has_voter_addresses(const struct cluster *c, uint32_t but)
{
    for (unsigned s = 0; s < c->options.voter_count; s++)
        if (c->options.voters[s].port == 0 && !(but >> s & 1))
            return false;
    return true;
}

/* An admitted node keeps the addresses that it knows, until the voters have named themselves by their ids.
 * Any other node gets another list of voters, which makes an existing cluster do so. */
static void review_seeds(struct cluster *c)
{
    struct leases *l = c->leases;
    bool keeps_addresses = l->is_admitted && has_voter_addresses(c, 0);
    bool unclear = l->has_indirect_seed || (l->ambiguous_seeds != 0 && !keeps_addresses);

    if (l->record.number > 0)
        return;
    if (unclear != l->unclear) {
        l->unclear = unclear;
        l->is_admitted = false;
        leases_restart_record_0(c);
    } else if (l->ambiguous_seeds != 0 && keeps_addresses) {
        history_let_all_vote(c);
    }
}

void cluster_set_ambiguous_seeds(struct cluster *c, uint32_t seeds)
{
    if (!leases_are_used(c))
        return;
    c->leases->ambiguous_seeds = seeds;
    review_seeds(c);
}

void bootstrap_on_indirect_seed(struct cluster *c)
{
    c->leases->has_indirect_seed = true;
    review_seeds(c);
}

/* Nodes that still serve without leases, as after an upgrade from 0.4.0, are a cluster already. */
static bool sees_whole_cluster(const struct cluster *c)
{
    if (!c->leases->bound)
        return leases_others(c).without == 0 && !c->cut_off;
    return has_voter_addresses(c, c->leases->ambiguous_seeds) && membership_has_all_seeds(c->members);
}

/* A node with a history leads a change of the voters instead. */
static bool is_founder(const struct cluster *c)
{
    FOR_EACH_MEMBER (r, c->members) {
        const struct voter_advert *advert = adverts_of(c, r);

        if (r->state > MEMBER_SUSPECT || node_id_equals(&r->id, &c->self))
            continue;
        if (!adverts_heard_since(c, r, c->members_us) || advert->history != HISTORY_NONE ||
            (advert->list == c->leases->list && !(advert->flags & NODE_STOPS) &&
             node_id_compare(&r->id, &c->self) < 0))
            return false;
    }
    return !c->draining && !c->left;
}

static void name_first_voters(struct cluster *c)
{
    struct voters_record first;

    if (!c->learned || !cluster_is_calm(c, cluster_now(c)) || !sees_whole_cluster(c))
        return;
    if (!is_founder(c)) {
        adverts_ask_unheard(c, c->members_us);
        adverts_ask(c);
        return;
    }
    first = leading_pick_voters(c);
    first.number = FIRST_NAMED_RECORD;
    leases_adopt(c, &first, history_next(c, &first) | HISTORY_VOTES_WITHOUT_FILES, VOTERS_FOLLOW);
    adverts_tell_all(c);
}

/* ---- the timer ---- */

bool cluster_misses_seeds(const struct cluster *c)
{
    if (!leases_are_used(c) || c->leases->record.number == 0 || !leases_is_voter(c) || c->left ||
        c->leases->ambiguous_seeds != 0)
        return false;
    for (unsigned s = 0; s < c->options.voter_count; s++)
        if (membership_living_at(c->members, &c->options.voters[s]) != NULL)
            return false;
    return true;
}

/* The first seeds may have begun a second cluster. It must end before the two exchange their tables. */
void bootstrap_on_join(struct cluster *c, const struct record *r)
{
    if (leases_are_used(c) && c->leases->record.number > 0 && leases_is_voter(c) &&
        seeds_include(c, &r->address) && !seeds_include(c, &membership_own_record(c->members)->address))
        adverts_ask_unheard(c, cluster_now(c));
}

/* If all first seeds return without their files, the voters must find them before their silence ends. */
void bootstrap_decide(struct cluster *c)
{
    for (unsigned s = 0; s < c->options.voter_count && cluster_misses_seeds(c); s++)
        if (c->options.voters[s].port != 0)
            membership_contact(c->members, &c->options.voters[s]);
    if (c->leases->unclear)
        name_first_voters(c);
    else if (waits(c))
        adverts_tell_voters(c);
}

enum cluster_start bootstrap_state(const struct cluster *c)
{
    return c->leases->unclear ? START_HAS_UNCLEAR_SEEDS : waits(c) ? START_AWAITS_SEEDS : START_IS_DONE;
}

void bootstrap_check(const struct cluster *c)
{
    const struct leases *l = c->leases;

    CHECK(!l->unclear || waits(c));
    CHECK(l->record.number > 0 || l->is_admitted == history_is_known(l->memory.history));
}
