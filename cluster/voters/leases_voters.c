/* leases_voters.c - the present record of voters: who they are, how a new record arrives, and what this node
 * remembers as a voter
 *
 * A node asks the voters of a new record at once. As a voter itself, it first writes the record to the disk,
 * and answers by the old record until then. */
#include "cluster/voters/leases_inside.h"

/* ---- the voters ------------------------------------------------------------- */

static bool is_named_by_address(const struct cluster *c)
{
    return c->leases->record.number == 0;
}

const struct record *leases_who_has(const struct cluster *c, unsigned voter)
{
    const struct record *r;

    if (is_named_by_address(c))
        return membership_living_at(c->members, &c->options.voters[voter]);
    r = membership_find(c->members, &c->leases->record.voter[voter].id, NULL);
    return r != NULL && r->state <= MEMBER_SUSPECT ? r : NULL;
}

struct address leases_voter_at(const struct cluster *c, unsigned voter)
{
    const struct record *r;

    if (is_named_by_address(c))
        return c->options.voters[voter];
    r = membership_find(c->members, &c->leases->record.voter[voter].id, NULL);
    return r != NULL ? r->address : c->leases->record.voter[voter].at;
}

bool leases_voter_is_self(const struct cluster *c, unsigned voter)
{
    const struct record *self = membership_own_record(c->members);

    return is_named_by_address(c) ? address_equals(&c->options.voters[voter], &self->address)
                                  : node_id_equals(&c->leases->record.voter[voter].id, &c->self);
}

unsigned leases_voter_of(const struct cluster *c, const struct message_sender *from)
{
    const struct record *r = membership_find(c->members, &from->id, NULL);
    const struct address *at = r != NULL ? &r->address : &from->address;

    return is_named_by_address(c) ? seeds_find(c, at) : voters_find(&c->leases->record, &from->id);
}

struct voters_record leases_record(const struct cluster *c)
{
    struct voters_record r = c->leases->record;

    for (unsigned s = 0; is_named_by_address(c) && s < r.count; s++) {
        const struct record *who = leases_who_has(c, s);

        r.voter[s] = (struct voter){.at = c->options.voters[s], .sets = VOTER_NOW};
        if (who != NULL)
            r.voter[s].id = who->id;
    }
    return r;
}

/* ---- memory --------------------------------------------------------------- */

static uint64_t list_of(const struct cluster *c, const struct voters_record *r)
{
    if (r->number == 0)
        return c->leases->unclear ? ~c->leases->first_list : c->leases->first_list;
    return voters_hash(r) ^ (uint64_t)c->options.lease_us;
}

void leases_remember(struct cluster *c)
{
    struct leases *l = c->leases;

    l->saves++;
    if (c->hooks.remember != NULL)
        c->hooks.remember(c->hooks.owner, &l->memory, l->saves);
    else
        cluster_remembered(c, l->saves);
}

void cluster_remembered(struct cluster *c, uint64_t save)
{
    struct leases *l = c->leases;

    if (l == NULL || save != l->saves || l->saved == save)
        return;
    l->saved = save;
    if (l->voter.list == l->memory.list)
        return;
    if (l->is_outsider)
        voter_forget(&l->voter); /* entries from an earlier time as a voter would keep the holders out */
    voter_adopt(&l->voter, l->memory.list, voters_are_joint(&l->memory.record));
    if (voters_only_get_ids(&l->memory.record))
        voter_keep_vouches(&l->voter);
    l->voted_us = cluster_now(c);
    l->voted_record = l->memory.record.number;
    (void)leases_know_place(c);
}

void cluster_disk_is(struct cluster *c, enum cluster_disk disk)
{
    if (c->leases == NULL || c->leases->disk == disk)
        return;
    c->leases->disk = disk;
    adverts_tell_voters(c);
}

bool leases_is_voter(const struct cluster *c)
{
    const struct voters_record *r = &c->leases->memory.record;

    return r->number == 0 || voters_find(r, &c->self) < r->count;
}

/* ---- a new record ----------------------------------------------------------- */

/* Finds for each voter of `next` its place in the present record. */
static void find_places(const struct cluster *c, const struct voters_record *next,
                        unsigned places[VOTERS_MAX])
{
    struct voters_record now = leases_record(c);

    for (unsigned s = 0; s < VOTERS_MAX; s++) {
        unsigned was = s < next->count ? voters_find(&now, &next->voter[s].id) : now.count;

        places[s] = was < now.count ? was : VOTERS_MAX;
    }
}

static void set_terms(struct cluster *c)
{
    struct leases *l = c->leases;

    l->list = list_of(c, &l->record);
    l->terms.voters = l->record.count;
    l->terms.sets = voters_sets(&l->record);
    l->is_outsider = l->terms.sets.old && !(l->terms.sets.old >> voters_find(&l->record, &c->self) & 1);
    l->terms.lost_epochs = l->record.number / VOTERS_LOST_STEP * VOTERS_LOST_STEP;
}

/* Prepares for the voters of the next record. What this node knows about nodes that stay voters
 * remains valid, but their places may change. */
static void ask_others(struct cluster *c, const struct voters_record *next)
{
    struct voter_heard heard[VOTERS_MAX] = {{0}};
    int64_t gone_us[VOTERS_MAX] = {0};
    struct leases *l = c->leases;
    unsigned places[VOTERS_MAX];

    find_places(c, next, places);
    for (unsigned g = 0; leases_are_used(c) && g < granules_of(c); g++)
        serving_lease_adopt(&l->terms, &c->granules[g].lease, places, cluster_now(c));
    for (unsigned s = 0; s < VOTERS_MAX; s++) {
        if (places[s] == VOTERS_MAX)
            continue;
        heard[s] = l->heard[places[s]];
        gone_us[s] = l->leading.gone_us[places[s]];
    }
    memcpy(l->heard, heard, sizeof heard);
    memcpy(l->leading.gone_us, gone_us, sizeof gone_us);
    memset(l->other_us, 0, sizeof l->other_us);
    memset(l->ask_all, 0, sizeof l->ask_all);
}

/* Most voters are lost for good, or belong to another history. So no node knows which items are current. */
static void start_over(struct cluster *c)
{
    struct leases *l = c->leases;

    for (unsigned g = 0; leases_are_used(c) && g < granules_of(c); g++) {
        granule_activate(c, g);
        serving_lease_drop(&c->granules[g].lease);
    }
    l->outage = (struct quorum_outage){0};
    voter_start_over(&l->voter, cluster_now(c));
}

/* Those of another cluster may be lower, and this node would refuse their items as outdated. */
static void forget_data_epochs(struct cluster *c)
{
    for (unsigned g = 0; leases_are_used(c) && g < granules_of(c); g++)
        c->granules[g].lease.had = (struct data_epoch){0};
}

void leases_adopt(struct cluster *c, const struct voters_record *next, uint64_t history,
                  enum voters_cause cause)
{
    struct leases *l = c->leases;
    bool lost = voters_were_lost(next, &l->record) || cause == VOTERS_OF_OTHER_HISTORY;

    if (!voters_replace(next, &l->record))
        return;
    c->has_changes = true;
    ask_others(c, next);
    l->record = *next;
    set_terms(c);
    l->terms.adopted_us = cluster_now(c);
    l->unclear = l->awaits_record = false;
    l->leading.active = false;
    l->memory = (struct voters_memory){
        .record = *next, .list = l->list, .seeds = l->memory.seeds, .history = history};
    (void)seeds_note_voters(c);
    if (lost)
        start_over(c);
    if (cause == VOTERS_OF_OTHER_HISTORY)
        forget_data_epochs(c);
    leases_remember(c);
    cluster_tell_vitals(c);
    if (leases_are_used(c)) /* answers count only if the questions are sent after this moment */
        l->round_us = cluster_now(c) + 1;
    if (c->hooks.voters != NULL)
        c->hooks.voters(c->hooks.owner, next, cause);
    if (leases_are_used(c) && c->started) /* the change may have ended leases */
        leases_look(c);
}

void leases_replace_lost(struct cluster *c, struct voters_record *next)
{
    next->number = voters_number_after_loss(&c->leases->record);
    leases_adopt(c, next, history_next(c, next), VOTERS_FOLLOW);
    adverts_tell_all(c);
}

void leases_restart_record_0(struct cluster *c)
{
    struct leases *l = c->leases;

    set_terms(c);
    voter_forget(&l->voter);
    l->memory = (struct voters_memory){
        .record = l->record, .list = l->list, .seeds = l->memory.seeds, .history = HISTORY_NONE};
    leases_remember(c);
    cluster_tell_vitals(c);
}

static struct voters_record record_0(const struct cluster *c)
{
    struct voters_record r = {.count = c->options.voter_count};

    for (unsigned s = 0; s < r.count; s++)
        r.voter[s].sets = VOTER_NOW;
    return r;
}

void leases_forget_voters(struct cluster *c)
{
    struct leases *l = c->leases;

    l->record = record_0(c);
    l->is_admitted = l->leading.active = false;
    l->leading.begun.number = 0;
    memset(l->heard, 0, sizeof l->heard);
    start_over(c);
    forget_data_epochs(c);
    leases_restart_record_0(c);
    if (leases_are_used(c))
        leases_look(c);
}

/* Returns true if a node with these vitals asks other voters than this one. */
static bool leases_differ(const struct cluster *c, const struct vitals *theirs)
{
    return theirs->voters != 0 && (theirs->voters | VITALS_BOUND) != (leases_vitals(c) | VITALS_BOUND);
}

void leases_saw(struct cluster *c, const struct message_sender *from, const struct vitals *theirs)
{
    if (c->leases != NULL && leases_differ(c, theirs))
        adverts_tell_record(c, &from->address);
}

/* Later records differ only for a moment. */
bool leases_agree(const struct cluster *c, const struct node_id *other)
{
    struct vitals theirs;

    return !cluster_is_bound(c) || c->leases->record.number > 0 ||
           membership_find(c->members, other, &theirs) == NULL || !leases_differ(c, &theirs);
}

/* Begins with the record of voters from the state file, or with the first seeds if there is none. The file
 * may also say which next record this voter has accepted. That counts only if cluster-seeds has not changed.
 */
void leases_recall(struct cluster *c)
{
    struct leases *l = c->leases;

    l->first_list = l->list;
    l->record = record_0(c);
    if (c->options.memory.record.number > 0)
        l->record = c->options.memory.record;
    set_terms(c);
    l->memory = (struct voters_memory){.record = l->record, .list = l->list};
    if (c->options.memory.list == l->list)
        l->memory.choice = c->options.memory.choice;
    if (c->options.memory.seeds.list == l->first_list)
        l->memory.seeds = c->options.memory.seeds;
    l->memory.seeds.list = l->first_list;
    bootstrap_recall(c);
}
