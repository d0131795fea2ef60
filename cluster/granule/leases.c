/* leases.c - lets a strict node serve its granules only while a majority of the voters allows it
 *
 * In each round, this node asks the voters for its granules. It also asks for granules that it owns now and
 * that belonged to dead nodes. It changes the table of holders only after the first lease has begun. So the
 * table shows which node serves a granule, and not which node would like to. If a node serves a granule and
 * receives an entry with another holder, it knows better and corrects the entry. */
#include "cluster/voters/leases_inside.h"

#include <stdlib.h>

#include <xxhash.h>

#include "server/base/check.h"

enum {
    ROUNDS = 4,             /* rounds for each lease while all is well */
    URGENT_ROUNDS = 16,     /* rounds for each lease while some granule is not served yet */
    URGENT_US = 125 * 1000, /* the longest time between two such rounds */
    SOON_US = 5000,         /* delay of the next round after a change */
    /* While no leases are needed: they are extended in each round, without asking a voter. */
    UNBOUND_US = 1000 * 1000 * 1000
};

/* ---- start and stop ------------------------------------------------------- */

/* Returns a hash of the list of voters. It includes the duration of a lease, so nodes with another duration
 * also count as nodes with another list. */
static uint64_t hash_of_list(const struct cluster_options *o)
{
    uint64_t hash = (uint64_t)o->lease_us ^ o->voter_names;

    for (unsigned i = 0; i < o->voter_count && o->voter_names == 0; i++) {
        hash = XXH3_64bits_withSeed(o->voters[i].ip, sizeof o->voters[i].ip, hash);
        hash = XXH3_64bits_withSeed(&o->voters[i].port, sizeof o->voters[i].port, hash);
    }
    return hash;
}

static uint64_t random_name(const struct cluster *c)
{
    uint64_t name = c->out.random(c->out.ctx);

    return name != 0 ? name : 1;
}

static uint64_t name_of_process(const struct cluster *c)
{
    uint64_t node = XXH3_64bits(c->self.bytes, sizeof c->self.bytes);

    return (node & VOTER_NODE_BITS) | (random_name(c) & ~VOTER_NODE_BITS) | 1;
}

bool leases_new(struct cluster *c)
{
    const struct cluster_options *o = &c->options;
    size_t granules = o->rules.granules;
    struct leases *l;

    if (o->voter_count == 0)
        return true;
    if ((l = c->leases = calloc(1, sizeof *l)) == NULL ||
        (l->entries = calloc(granules, sizeof *l->entries)) == NULL ||
        (l->sync.deferred = calloc(granules, sizeof *l->sync.deferred)) == NULL)
        return false;
    l->list = hash_of_list(o);
    leases_recall(c);
    l->round_us = l->end_us = NEVER_US;
    if (!o->strict)
        return true;
    l->alone = l->first = o->alone;
    l->bound = !l->alone;
    l->terms.self = name_of_process(c);
    l->terms.span_us = serving_lease_span(o->lease_us);
    l->has_standbys = c->hooks.manifest_entry != NULL;
    return !l->has_standbys || (l->offers = calloc(granules, sizeof *l->offers)) != NULL;
}

void leases_free(struct cluster *c)
{
    struct leases *l = c->leases;

    if (l == NULL)
        return;
    free(l->entries);
    free(l->sync.deferred);
    free(l->offers);
    free(l->kept);
    free(l);
    c->leases = NULL;
}

void leases_start(struct cluster *c)
{
    struct leases *l = c->leases;
    int64_t now = cluster_now(c);

    if (l == NULL)
        return;
    voter_start(&l->voter, l->entries, granules_of(c), l->list, c->options.lease_us, random_name(c), now);
    l->voter.standbys_us = l->has_standbys ? c->options.lease_us : 0;
    voter_adopt(&l->voter, l->list, voters_are_joint(&l->record));
    voter_opens(&l->voter, c->options.opens_us);
    l->voted_record = l->record.number;
    sync_start(c);
    leases_recall_voter(c);
    l->voted_us = l->started_us = l->whole_us = now;
    leases_remember(c); /* this shows whether the state file can be written */
    if (leases_are_used(c))
        l->round_us = now;
}

/* ---- consequences of answers and of time ---------------------------------- */

void leases_soon(struct cluster *c)
{
    if (leases_are_used(c))
        c->leases->round_us = sooner(c->leases->round_us, cluster_now(c) + SOON_US);
}

void leases_now(struct cluster *c)
{
    if (leases_are_used(c))
        c->leases->round_us = cluster_now(c);
    cluster_arm(c);
}

/* Returns true if this node has given the granule away, but still serves it until the next view is
 * published. The lease stays valid for that time, because no other node asks the voters for the granule
 * before. */
static bool is_yielding(const struct cluster *c, unsigned g)
{
    return !lease_runs(&c->granules[g].lease) && !c->granules[g].is_served && c->state.self != NOBODY &&
           c->state.view->holder[g] == c->state.self;
}

void leases_look(struct cluster *c)
{
    struct leases *l = c->leases;
    const struct serving_lease *previous = NULL;
    int64_t now = cluster_now(c), until_us = 0;
    bool may_have_loss = false;

    l->end_us = NEVER_US;
    for (unsigned g = 0; !l->bound && g < granules_of(c); g++)
        granule_activate(c, g);
    FOR_EACH_ACTIVE (c, g) {
        struct serving_lease *lease = &c->granules[g].lease;

        if (previous == NULL || !lease_runs(lease) || !serving_leases_end_alike(&l->terms, previous, lease))
            until_us = serving_lease_until(&l->terms, lease);
        previous = lease;
        if (now >= until_us && lease_runs(lease) && serving_lease_lapse(&l->terms, lease, now))
            until_us = 0;
        if (!l->bound)
            l->until_us[g] = now + UNBOUND_US;
        else if (!is_yielding(c, g))
            l->until_us[g] = until_us;
        if (l->bound && l->expiry_us != 0 && l->until_us[g] > l->expiry_us)
            l->until_us[g] = l->expiry_us;
        if (lease_runs(lease) && l->until_us[g] < l->end_us)
            l->end_us = l->until_us[g];
        may_have_loss |= lease_runs(lease) && (c->granules[g].loss.is_pending || !c->granules[g].is_served);
        if (lease_runs(lease) == c->granules[g].is_served)
            continue;
        c->granules[g].is_served = lease_runs(lease);
        c->counters.leases_begun += lease_runs(lease);
        c->counters.leases_ended += !lease_runs(lease);
        if (lease->state == LEASE_TAKEN_OVER)
            failover_won(c, g);
        else if (lease->state == LEASE_SERVING)
            claims_won(c, g, NULL);
        if (!lease_runs(lease) && l->bound && c->granules[g].pull != PULL_NONE && !standbys_exist(c))
            /* The items that have arrived stay; the others might be older than these when they arrive. */
            cluster_pulled(c, (uint16_t)g);
        cluster_changed(c, lease_runs(lease) ? CLUSTER_CLAIMED : CLUSTER_LAPSED, NULL);
        /* A voter vouches only from the second question on, and this node has to ask again for leases that
         * have ended. */
        leases_soon(c);
    }
    if (may_have_loss)
        FOR_EACH_ACTIVE (c, g)
            loss_confirm(c, g);
    if (c->hooks.leased != NULL)
        c->hooks.leased(c->hooks.owner, l->until_us);
}

bool standbys_exist(const struct cluster *c)
{
    return cluster_is_bound(c) && c->leases->has_standbys;
}

bool leases_allow(const struct cluster *c, unsigned granule)
{
    return !cluster_is_bound(c) || lease_runs(&c->granules[granule].lease);
}

bool leases_allow_now(const struct cluster *c, unsigned granule)
{
    return cluster_now(c) < serving_lease_until(&c->leases->terms, &c->granules[granule].lease);
}

const uint32_t *leases_items_id(struct cluster *c)
{
    if (!cluster_is_bound(c))
        return NULL;
    for (unsigned g = 0; g < granules_of(c); g++)
        c->leases->items_id[g] = c->granules[g].lease.items_id;
    return c->leases->items_id;
}

/* Returns true if the node has said that it stays, after this one began to stop. A node that has said
 * nothing at all is not waited for. */
static bool stays(const struct cluster *c, const struct record *r)
{
    const struct voter_advert *advert = adverts_of(c, r);

    return advert == NULL || (advert->at_us > c->drained_us && !(advert->flags & NODE_STOPS));
}

/* If the voters that stay cannot be a majority, this node is needed only until all granules have arrived. */
bool leases_need_us(struct cluster *c)
{
    const struct voter_sets *sets;
    uint32_t settled = 0, others = 0, staying = 0;

    if (!cluster_is_bound(c))
        return false;
    sets = &c->leases->terms.sets;
    for (unsigned s = 0; s < c->leases->record.count; s++) {
        const struct record *r = leases_who_has(c, s);
        int64_t at_us = c->leases->other_us[s], lease_us = c->options.lease_us;
        /* A voter that saved the record late has lost its vouches, and may need two syncs to renew them. */
        bool lags = at_us > c->leases->terms.adopted_us + lease_us && cluster_now(c) < at_us + 3 * lease_us;

        if (r == NULL || node_id_equals(&r->id, &c->self))
            continue;
        others |= 1U << s;
        staying |= (uint32_t)stays(c, r) << s;
        settled |= (uint32_t)(leases_voter_stays(c, s) && !lags) << s;
    }
    if (leading_hands_over(c) || adverts_await_voters(c) ||
        (voters_are_enough(sets, others) && !voters_are_enough(sets, settled)))
        return true;
    return !voters_are_enough(sets, staying) && !adverts_all_rest(c, false);
}

/* Before this, all threads must know that this node does not serve the granule any more, so that they drop
 * its items before they serve it again. If memory is too short to publish this, no lease begins. */
void leases_begin_empty(struct cluster *c, unsigned g)
{
    granule_activate(c, g);
    if (!c->leases->bound) {
        /* Keeps the items, because this node serves them in any case. */
        serving_lease_begin(&c->leases->terms, &c->granules[g].lease);
        return;
    }
    if (!cluster_settled(c))
        return;
    CHECK(c->state.self == NOBODY || c->state.view->holder[g] != c->state.self);
    serving_lease_begin(&c->leases->terms, &c->granules[g].lease);
    loss_expect(c, g);
    if (c->granules[g].pull != PULL_NONE) {
        c->counters.gifts_lost++;
        cluster_pulled(c, (uint16_t)g); /* the items at the previous holder are invalid */
    }
}

/* ---- rounds of questions -------------------------------------------------- */

bool leases_vouched(const struct cluster *c, unsigned g)
{
    return lease_runs(&c->granules[g].lease) &&
           serving_lease_is_vouched(&c->leases->terms, &c->granules[g].lease, cluster_now(c));
}

/* The next holder can keep the items only if a majority of the voters vouches for them. The voters do so a
 * moment after a lease has begun or the data epoch was raised. */
bool leases_may_yield(const struct cluster *c, unsigned g)
{
    if (!cluster_is_bound(c))
        return !leases_are_used(c) || !c->leases->first;
    /* A transfer would bypass the voters that have sided with the standby (rule 8 of voter.h). */
    if (standbys_exist(c) && c->granules[g].lease.state == LEASE_ASKS_WITH_ITEMS && cluster_has_quorum(c))
        return false;
    /* Only this node can prove that a raised data epoch stands for the same items. */
    if (!lease_runs(&c->granules[g].lease))
        return c->granules[g].lease.former.number == 0;
    /* If this node and its voter crash during the transfer, the standby needs the other voters. */
    return leases_vouched(c, g) &&
           (!standbys_exist(c) ||
            (leases_answering(c) &
             ~serving_lease_vouched(&c->leases->terms, &c->granules[g].lease, cluster_now(c))) == 0);
}

/* After the whole cluster was stopped, this node has items from its save-file. It may serve them if a
 * majority of the voters remembers them. But some voters may not run yet, and others may have granted the
 * granule to a node without items. That node pauses from time to time (SERVING_LEASE_RELEASE), and then this
 * one tries again with a higher data epoch. Returns false if the items are lost. */
static bool claim_saved(struct cluster *c, unsigned g, int64_t now)
{
    struct leases *l = c->leases;
    struct serving_lease *lease = &c->granules[g].lease;

    if (serving_lease_is_hopeless(&l->terms, lease) ||
        !granule_waits(&c->granules[g], WAIT_VOTERS, leases_held_until_us(c), now)) {
        serving_lease_enter(lease, LEASE_ASKS_WITH_ITEMS);
        return false;
    }
    if (serving_lease_is_outbid(&l->terms, lease, now) && now - lease->since_us >= c->options.lease_us)
        serving_lease_raise_epoch(&l->terms, lease);
    return true;
}

/* If a donor has not answered for a lease, its items are given up. */
static void begin_to_ask(struct cluster *c, unsigned g, int64_t now)
{
    struct granule *granule = &c->granules[g];

    if (granule->lease.since_us == 0)
        granule->lease.since_us = now;
    if (failover_decide(c, g))
        return;
    if (leases_donor(c, g)->boots == 0 ||
        !granule_waits(granule, WAIT_DATA_EPOCH, granule->lease.since_us + c->options.lease_us, now))
        leases_begin_empty(c, g);
}

static void review_answers(struct cluster *c, unsigned g, int64_t now)
{
    struct granule *granule = &c->granules[g];
    enum serving_lease_advice advice = SERVING_LEASE_GO_ON;

    if (wait_for_voters(c, g, now))
        return;
    if (now >= granule->backoff_us)
        advice = serving_lease_advice(&c->leases->terms, &granule->lease, now);
    if (granule->lease.state == LEASE_ASKS_WITH_REPLICA) {
        failover_review(c, g, advice);
    } else if (advice == SERVING_LEASE_BEGIN) {
        leases_begin_empty(c, g);
    } else if (advice == SERVING_LEASE_RELEASE) {
        granule->released = serving_lease_release(&granule->lease);
        granule->backoff_us = now + member_jitter(c->members, c->options.lease_us / 2);
    }
}

static bool is_wanted(const struct cluster *c, unsigned g, bool calm)
{
    if (lease_runs(&c->granules[g].lease))
        return !c->left || c->dirty;
    /* The voters may already have granted this node's claim as a standby, even if the holder is back. */
    return claims_wants(c, g, calm) || (c->granules[g].lease.state == LEASE_ASKS_WITH_REPLICA && !c->left);
}

/* Makes those transitions of the serving lease that depend on the time or on other nodes (states.def). */
static void review(struct cluster *c, unsigned g, bool calm, int64_t now)
{
    struct serving_lease *lease = &c->granules[g].lease;

    /* The items of this node will be saved, or come from a file and wait until it knows the others. */
    if ((c->left && c->leases->will_save) || (lease->state == LEASE_ASKS_WITH_FILE && !c->learned))
        return;
    if (!is_wanted(c, g, calm)) {
        if (granule_set_has(c->active, g) && (lease->state != LEASE_IDLE || lease->since_us != 0))
            granule_release(c, g);
        return;
    }
    if (lease_runs(lease) && !manifest_must_outbid(c, g, now))
        return;
    granule_activate(c, g);
    switch (lease->state) {
    case LEASE_IDLE: begin_to_ask(c, g, now); return;
    case LEASE_ASKS_WITH_FILE:
        if (!claim_saved(c, g, now))
            review_answers(c, g, now);
        return;
    case LEASE_ASKS_EMPTY:
    case LEASE_ASKS_WITH_ITEMS:
    case LEASE_ASKS_WITH_REPLICA: review_answers(c, g, now); return;
    case LEASE_TAKEN_OVER:
    case LEASE_SERVING: serving_lease_raise_epoch(&c->leases->terms, lease); return;
    }
}

/* Returns true if a transfer, a takeover, a release or a wait is not finished. */
static bool has_work(const struct granule *granule, int64_t now)
{
    const struct failover *failover = &granule->failover;

    return granule->pull != PULL_NONE || granule->give != GIVE_NONE || granule->must_announce_transfer ||
           lease_is_takeover(&granule->lease) || failover->promotion != PROMOTION_NONE ||
           now < failover->withdraws_us || failover->holder_died_us != 0 || failover->stale_donor.boots > 0 ||
           granule->released.number > 0 || granule->wait_us != 0;
}

static bool is_idle(const struct cluster *c, unsigned g)
{
    return c->granules[g].lease.state == LEASE_IDLE && c->granules[g].lease.since_us == 0 &&
           !c->granules[g].is_served && c->leases->until_us[g] == 0;
}

/* Decides for each granule what to ask for, and sends the questions to the voters. The next round follows
 * soon if something is urgent, for example if this node still waits for items. */
static void round_of_questions(struct cluster *c, int64_t now)
{
    struct leases *l = c->leases;
    bool calm = claims_are_calm(c, now), urgent, news = false;
    unsigned rest;
    int64_t pause_us;

    FOR_EACH_CHANGING (c, g) {
        c->granules[g].wait_us = 0;
        c->has_changes |= granule_set_has(c->active, g);
    }
    urgent = failover_round(c);
    wait_note_quorum(c, now);
    failover_raise_epochs(c);
    urgent = urgent || l->must_raise_epochs;
    FOR_EACH_OR_DEAD (c, c->active, g) {
        const struct serving_lease *lease = &c->granules[g].lease;

        review(c, g, calm, now);
        urgent = urgent || (lease_runs(lease) ? !serving_lease_is_vouched(&l->terms, lease, now)
                                              : lease->state != LEASE_IDLE);
    }
    FOR_EACH_CHANGING (c, g) {
        urgent = urgent || c->granules[g].pull != PULL_NONE || leases_donor(c, g)->boots > 0;
        news = news || c->granules[g].released.number > 0;
    }
    leases_fetch(c);
    rest = urgent || news ? 0 : leases_rest(c, l->rounds++);
    for (unsigned voter = 0; voter < l->terms.voters; voter++)
        if (!(rest >> voter & 1))
            leases_ask_voter(c, voter);
    FOR_EACH_CHANGING (c, g) {
        c->granules[g].released = (struct data_epoch){0};
        if (has_work(&c->granules[g], now) || !(is_idle(c, g) || lease_runs(&c->granules[g].lease)))
            continue;
        c->changing[g / 64] &= ~(UINT64_C(1) << g % 64);
        if (is_idle(c, g))
            c->active[g / 64] &= ~(UINT64_C(1) << g % 64);
    }
    pause_us = c->options.lease_us / (urgent ? URGENT_ROUNDS : ROUNDS);
    l->round_us = now + (urgent && pause_us > URGENT_US ? URGENT_US : pause_us);
}

void leases_decide(struct cluster *c, int64_t now)
{
    if (!leases_are_used(c))
        return;
    if (now >= leading_next_us(c))
        leading_decide(c, now);
    if (c->leases->expiry_us != 0 && now >= c->leases->expiry_us)
        c->leases->round_us = now;
    if (now < c->leases->round_us && now < c->leases->end_us)
        return;
    if (now >= c->leases->round_us) {
        leases_bind(c);
        if (now >= c->leases->end_us || !c->leases->bound || c->dirty)
            leases_look(c); /* leases that have ended must be known before questions are sent */
        round_of_questions(c, now);
    }
    leases_look(c);
}

int64_t leases_next_us(const struct cluster *c)
{
    if (!leases_are_used(c) || !c->started)
        return NEVER_US;
    return sooner(sooner(c->leases->round_us, c->leases->end_us), leading_next_us(c));
}

/* ---- received messages ---------------------------------------------------- */

/* A node that is no voter has answered. Returns true if this shows that the address of a seed leads to
 * several nodes, or is a second address of one node. An unknown sender proves nothing, because it may be a
 * voter that sends from another address. */
static bool shows_unclear_seeds(const struct cluster *c, const struct message_sender *from)
{
    const struct record *r = membership_find(c->members, &from->id, NULL);

    return !c->leases->has_heard_quorum && c->leases->record.number == 0 && r != NULL &&
           r->state == MEMBER_ALIVE;
}

static void on_reply(struct cluster *c, const struct message_sender *from, const struct grant_message *m)
{
    /* An earlier process at this address may have asked voters that this one does not know. */
    if (!leases_are_used(c) || m->asker != c->leases->terms.self)
        return;
    if (m->type == GRANT_GIVEN) {
        leases_take_data_epochs(c, from, m);
    } else if (leases_voter_of(c, from) < c->leases->record.count) {
        if (!leases_hear(c, leases_voter_of(c, from), m))
            return;
    } else if (shows_unclear_seeds(c, from)) {
        bootstrap_on_indirect_seed(c);
    }
    leases_look(c);
}

bool leases_message(struct cluster *c, const struct message_sender *from, struct slice packet)
{
    struct grant_message m;
    struct grant_writer w;
    uint8_t room[DATAGRAM_MAX];
    struct voter_message about_voters;

    if (voter_message_read(packet, &about_voters)) {
        if (c->leases != NULL)
            leases_about_voters(c, from, &about_voters);
        return true;
    }
    if (!grant_message_read(packet, granules_of(c), &m))
        return false;
    if (c->leases == NULL)
        return true;
    c->has_changes |= m.type == GRANT_OFFER || m.type == GRANT_GIVEN;
    switch (m.type) {
    case GRANT_RENEW:
    case GRANT_ASK:
    case GRANT_TAKE_OVER:
    case GRANT_WITHDRAW:
        if (!view_lives(c->state.view, view_find(c->state.view, &from->id)))
            c->leases->outsider_asked_us = cluster_now(c);
        if (leases_answer(c, &from->address, &m, &w, room))
            c->out.send_datagram(c->out.ctx, &from->address, grant_written(&w));
        if (m.list != c->leases->list)
            adverts_tell_record(c, &from->address);
        return true;
    case GRANT_FETCH: leases_tell_data_epochs(c, from, &m); return true;
    case GRANT_OFFER: failover_message(c, from, &m); return true;
    case GRANT_RENEWED:
    case GRANT_ANSWERS:
    case GRANT_OTHERS:
    case GRANT_GIVEN: on_reply(c, from, &m); break;
    }
    return true;
}

void leases_check(const struct cluster *c)
{
    if (c->leases == NULL)
        return;
    if (c->started)
        voter_check(&c->leases->voter);
    bootstrap_check(c);
    vouches_check(c);
    for (unsigned g = 0; leases_are_used(c) && g < granules_of(c); g++) {
        if (g + 6 < granules_of(c)) /* from the first field of has_work(); if active, with the whole lease */
            prefetch_lines(&c->granules[g + 6].failover.stale_donor.boots,
                           granule_set_has(c->active, g + 6) ? 9 : 3);
        if (granule_set_has(c->active, g))
            serving_lease_check(&c->leases->terms, &c->granules[g].lease);
        else
            CHECK(is_idle(c, g));
        CHECK(granule_set_has(c->changing, g) || !has_work(&c->granules[g], NEVER_US));
    }
}
