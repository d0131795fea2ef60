/* claims.c - moves granules from one node to another
 *
 * If the holder of a granule is dead, the owner takes the granule at once, and gives the entry a higher
 * version. If the holder lives, the owner waits until nothing has changed for a while. Then it claims the
 * granule. The holder publishes a view in which the owner is the new holder, and only then replies. Both
 * nodes remember where the items are until the new holder has pulled them.
 *
 * Messages may be lost. So claims are repeated, and so is the question whether all items were pulled. It
 * does no harm if a message arrives twice.
 *
 * A node that stops makes no new claims. But it repeats the last ones until the holders have answered: they
 * may still give it granules, whose items would be lost if it had ended. */
#include "cluster/cluster_inside.h"

#include <sys/param.h>

#include "server/base/check.h"

enum { ANSWER_US = 5 * 1000 * 1000, RETRY_US = 20 * 1000 };

/* ---- taking granules without a living holder ------------------------------ */

static bool is_free(const struct cluster *c, const struct held *held, bool calm)
{
    enum holder_life life = cluster_life(c, &held->holder);

    /* An unknown holder may live: perhaps its record has not arrived yet. */
    return held->version < HOLDERS_VERSION_MAX && (life == HOLDER_DEAD || (life == HOLDER_UNKNOWN && calm));
}

/* Makes this node the holder of a granule whose previous holder is gone. */
static void take(struct cluster *c, unsigned g, const struct node_process *source)
{
    struct held was = *holders_at(c->table, g);
    struct held mine = {
        .version = holders_next(was.version, c->cut_off), .holder = cluster_self(c), .source = *source};

    CHECK(holders_merge(c->table, g, &mine));
    c->counters.takeovers++;
    pull_end(&c->granules[g]);
    if (source->boots > 0)
        pull_begin(c, g, source);
    give_end(c, g);
    /* If the old holder lives after all, this is the fastest way to inform it. */
    c->granules[g].tell = source->boots > 0 ? *source : was.holder;
    c->to_tell = true;
    spread_news(c, g);
}

bool claims_take(struct cluster *c, const struct view *view)
{
    uint16_t self = view_find(view, &c->self);
    int64_t now = cluster_now(c);
    bool calm = cluster_is_calm(c, now), taken = false;

    if (self == NOBODY || !c->learned || cluster_is_bound(c))
        return false;
    /* If several nodes start at the same time, each may believe that it is the owner, because it does not
     * know the others yet. So wait until the owners have been the same for a while. */
    if (view->member_count > 1)
        calm =
            calm && now - c->owners_us >= c->options.settle_us && cluster_owners_alike(c->state.view, view);
    for (unsigned g = 0; g < granules_of(c); g++) {
        const struct held *held = holders_at(c->table, g);
        if (view->owner[g] != self || cluster_is_self(c, &held->holder) || !is_free(c, held, calm))
            continue;
        loss_give_up_on(c, g, &held->holder);
        take(c, g, &no_process);
        taken = true;
    }
    return taken;
}

bool claims_are_calm(const struct cluster *c, int64_t now)
{
    return cluster_is_calm(c, now) &&
           (c->state.view->member_count == 1 || now - c->owners_us >= c->options.settle_us);
}

bool claims_wants(const struct cluster *c, unsigned g, bool calm)
{
    const struct held *held = holders_at(c->table, g);

    if (c->left || !c->learned || c->state.self == NOBODY)
        return false;
    return cluster_is_self(c, &held->holder) ||
           (c->state.view->owner[g] == c->state.self && is_free(c, held, calm)) ||
           leases_may_take_over(c, g) || leases_saved(c, g);
}

void claims_won(struct cluster *c, unsigned g, const struct node_process *source)
{
    if (source != NULL || !cluster_is_self(c, &holders_at(c->table, g)->holder))
        take(c, g, source != NULL ? source : &no_process);
}

/* Raises the version by two terms, because the other node may have begun a new term before it noticed that
 * it was cut off. */
static void insist(struct cluster *c, unsigned g)
{
    struct held mine = {.version = holders_at(c->table, g)->version, .holder = cluster_self(c)};

    mine.version = holders_next(holders_next(mine.version, false), false);
    if (holders_merge(c->table, g, &mine))
        spread_news(c, g);
}

void claims_insist(struct cluster *c)
{
    if (cluster_is_bound(c))
        return;
    for (unsigned g = 0; g < granules_of(c); g++)
        if (cluster_is_self(c, &holders_at(c->table, g)->holder))
            insist(c, g);
}

/* ---- messages from other nodes -------------------------------------------- */

void claims_told(struct cluster *c, unsigned g, const struct held *was)
{
    const struct held *is = holders_at(c->table, g);

    bool wrong = !c->cut_off && cluster_life(c, &is->holder) == HOLDER_DEAD;

    /* This entry comes from a node that was dead for this side of a partition. Its messages arrive again,
     * but its return is not known yet. With a lease, this node can be certain that no other node serves the
     * granule. */
    if (cluster_is_self(c, &was->holder) && (cluster_is_bound(c) ? leases_allow_now(c, g) : wrong)) {
        insist(c, g);
        loss_announce(c, g); /* the other entry has replaced the count */
        return;
    }
    pull_end(&c->granules[g]);
    c->granules[g].is_claimed = false;
    if (c->granules[g].give != GIVE_NONE && cluster_is_self(c, &is->source))
        c->granules[g].recipient = is->holder; /* the node that replaces a dead recipient goes on pulling */
    else if (!process_equals(&c->granules[g].recipient, &is->holder))
        give_end(c, g);
    if (cluster_is_self(c, &is->holder)) {
        c->counters.gains++;
        if (is->source.boots > 0 && !cluster_is_self(c, &is->source) &&
            (cluster_life(c, &is->source) != HOLDER_DEAD || standbys_exist(c))) {
            pull_begin(c, g, &is->source);
            if (!cluster_is_self(c, &was->holder))
                leases_given(c, g);
        }
        cluster_changed(c, CLUSTER_CLAIMED, &is->source.id);
    } else if (cluster_is_self(c, &was->holder)) {
        c->counters.lost++;
        if (!cluster_is_bound(c) && lease_runs(&c->granules[g].lease))
            granule_release(c, g); /* or the new holder would never get a lease from these voters */
        cluster_changed(c, CLUSTER_YIELDED, &is->holder.id);
    } else {
        cluster_changed(c, CLUSTER_TOLD, &is->holder.id);
    }
}

/* Returns true if this node should claim the granule from its holder. */
static bool is_claiming(const struct cluster *c, const struct view *view, unsigned g)
{
    return !c->left && view->holder[g] != c->state.self &&
           (c->draining ? c->granules[g].is_claimed : view->owner[g] == c->state.self);
}

/* Returns true if some living node may still give a granule to this one, which stops. The wait is limited,
 * because a holder may never answer. */
static bool awaits_answer(const struct cluster *c)
{
    if (cluster_now(c) - c->drained_us >= ANSWER_US)
        return false;
    for (unsigned g = 0; g < granules_of(c); g++) {
        const struct node_process *holder = &holders_at(c->table, g)->holder;

        if (c->granules[g].is_claimed && !cluster_is_self(c, holder) &&
            cluster_life(c, holder) == HOLDER_LIVES)
            return true;
    }
    return false;
}

static bool may_yield(const struct cluster *c, unsigned g, uint16_t to)
{
    const struct held *held = holders_at(c->table, g);

    return c->state.view->owner[g] == to && c->granules[g].pull == PULL_NONE &&
           !failover_is_promoting(c, g) && !fence_is_deferred(c) && held->version < HOLDERS_VERSION_MAX &&
           leases_may_yield(c, g) && leases_agree(c, &c->state.view->members[to].id);
}

/* Selects the granules of a claim that can be given away. When the function returns, no thread of this node
 * serves them any more. Returns false if there must be no reply. */
static bool lets_go(struct cluster *c, const bool *wanted, uint16_t to, bool *granules)
{
    bool some = false;

    for (unsigned g = 0; g < granules_of(c); g++) {
        granules[g] =
            wanted[g] && cluster_is_self(c, &holders_at(c->table, g)->holder) && may_yield(c, g, to);
        some = some || granules[g];
    }
    if (!some || c->hooks.let_go == NULL || c->hooks.let_go(c->hooks.owner, granules))
        return true;
    c->counters.claims_refused++;
    return false;
}

/* Gives a granule to its owner. `goes` is true if both nodes agree about the owner, and if this node has no
 * items left to pull for the granule. So each granule has only one source. If this node is not the holder,
 * it still sends the entry that it knows. */
static void claimed(struct cluster *c, unsigned g, const struct node_process *by, bool goes)
{
    struct held held = *holders_at(c->table, g);

    if (cluster_is_self(c, &held.holder)) {
        if (!goes) {
            c->counters.claims_refused++;
            if (c->state.view->owner[g] != view_find(c->state.view, &by->id)) { /* the owner gets it soon */
                c->granules[g].tell = *by;
                c->to_tell = true;
            }
            return;
        }
        held = (struct held){
            .version = holders_next(held.version, c->cut_off), .holder = *by, .source = cluster_self(c)};
        CHECK(holders_merge(c->table, g, &held));
        leases_yield(c, g, by);
        c->counters.yields++;
        give_begin(c, g, GIVE_TO_RECIPIENT, by);
        spread_news(c, g);
    }
    c->granules[g].tell = *by;
    c->to_tell = true;
    cluster_changed(c, CLUSTER_YIELDED, &by->id);
}

/* With standbys, granule 0 can be transferred only when its guests have gone home, and requests for them wait
 * until the transfer (REPLICATION.md). That takes much less time than the claimer waits before it asks
 * again. */
static void answer_claim(struct cluster *c, const struct node_process *by, const bool *wanted)
{
    uint16_t member = view_find(c->state.view, &by->id);
    bool going[GRANULES_MAX] = {false}, answers;

    if (member == NOBODY || cluster_life(c, by) != HOLDER_LIVES || c->left)
        return;
    answers = lets_go(c, wanted, member, going);
    if (wanted[0] && !(answers && going[0]) && standbys_exist(c) &&
        cluster_is_self(c, &holders_at(c->table, 0)->holder) && may_yield(c, 0, member)) {
        c->claimer = *by;
        c->retry_us = cluster_now(c) + RETRY_US;
    }
    for (unsigned g = 0; answers && g < granules_of(c); g++)
        if (wanted[g])
            claimed(c, g, by, going[g]);
    if (answers && cluster_settled(c))
        claims_tell(c); /* at once, because no node serves these granules until the other one knows */
}

/* A recipient without a lease may have been declared dead. The node that replaces it then needs the donor's
 * items. Also, a loss count rises only with the lease, so the donor must not drop its items earlier. */
static bool may_end_transfer(const struct cluster *c, unsigned g)
{
    return !standbys_exist(c) || leases_allow(c, g);
}

/* Tells the asker which of these granules this node no longer pulls from it. If this node has not yet heard
 * that it holds a granule, it still has to pull the items, so it says nothing. The asker may also be the
 * standby of a donor whose death this node does not know of yet. */
static void answer_given(struct cluster *c, const struct message_sender *from, const struct holder_message *m)
{
    const struct record *asker = membership_find(c->members, &from->id, NULL);
    uint8_t room[DATAGRAM_MAX];
    struct holder_writer w;

    if (asker == NULL)
        return;
    holder_write_list(&w, room, sizeof room, HOLDER_PULLED, granules_of(c), asker->incarnation >> 16);
    for (unsigned i = 0; i < m->count; i++) {
        unsigned g = holder_message_granule(m, i);
        if (cluster_is_self(c, &holders_at(c->table, g)->holder) && may_end_transfer(c, g) &&
            (c->granules[g].pull == PULL_NONE ||
             (!node_id_equals(&c->granules[g].source.id, &from->id) && !standbys_exist(c))))
            holder_write_granule(&w, g);
    }
    if (w.count > 0)
        c->out.send_datagram(c->out.ctx, &from->address, holder_write_end(&w, 0));
}

void claims_message(struct cluster *c, const struct message_sender *from, const struct holder_message *m)
{
    struct node_process sender = {from->id, m->boots};
    bool meant = m->boots == cluster_self(c).boots;
    bool wanted[GRANULES_MAX] = {false};

    switch (m->type) {
    case HOLDER_CLAIM:
        for (unsigned i = 0; i < m->count; i++)
            wanted[holder_message_granule(m, i)] = true;
        if (wanted[0])
            c->retry_until_us = cluster_now(c) + c->options.claim_max_wait_us;
        answer_claim(c, &sender, wanted);
        return;
    case HOLDER_GIVEN:
        if (meant)
            answer_given(c, from, m);
        return;
    case HOLDER_PULLED:
        c->has_changes = true;
        for (unsigned i = 0; meant && i < m->count; i++) {
            unsigned g = holder_message_granule(m, i);
            if (node_id_equals(&c->granules[g].recipient.id, &from->id))
                give_end(c, g);
        }
        return;
    case HOLDER_ENTRIES:
    case HOLDER_DIGEST: break;
    }
    CHECK_UNREACHABLE();
}

/* ---- where the items are -------------------------------------------------- */

static uint16_t source_of(const struct cluster *c, const struct view *view, unsigned g)
{
    if (c->granules[g].pull == PULL_NONE)
        return failover_is_promoting(c, g) ? view_find(view, &c->self) : NOBODY;
    return cluster_life(c, &c->granules[g].source) == HOLDER_LIVES
               ? view_find(view, &c->granules[g].source.id)
               : SOURCE_AWAITED;
}

void claims_sources(struct cluster *c, const struct view *view)
{
    c->state.pulls_from_standby = false;
    for (unsigned g = 0; g < granules_of(c); g++) {
        c->next_source[g] = NOBODY;
        if (!granule_set_has(c->active, g))
            continue;
        failover_follow(c, g);
        /* Items are pulled only after this node may serve the granule. Before that, they may turn out to be
         * invalid. A pull that has begun may outlast a lapse. */
        c->next_source[g] = leases_allow(c, g) || failover_keep_source(c, g) ? source_of(c, view, g) : NOBODY;
        c->state.pulls_from_standby |= c->granules[g].pull == PULL_FROM_STANDBY;
    }
}

void cluster_pulled(struct cluster *c, uint16_t granule)
{
    CHECK(granule < granules_of(c));
    if (c->granules[granule].pull == PULL_NONE)
        return;
    if (may_end_transfer(c, granule))
        c->granules[granule].done = c->granules[granule].source;
    pull_end(&c->granules[granule]);
    c->to_tell = true;
    cluster_publish_soon(c);
}

uint32_t cluster_pulled_from(const struct cluster *c)
{
    return c->gives;
}

bool claims_are_open(const struct cluster *c)
{
    FOR_EACH_OR_DEAD (c, c->changing, g)
        if (c->granules[g].pull != PULL_NONE || failover_will_claim(c, g))
            return true;
    return cluster_pulled_from(c) > 0 || awaits_answer(c);
}

bool cluster_is_moving(struct cluster *c)
{
    return !cluster_settled(c) || !adverts_all_rest(c, claims_are_open(c));
}

/* ---- sending -------------------------------------------------------------- */

/* Returns the node that gets the granule in a list of the type HOLDER_GIVEN or HOLDER_PULLED. */
static const struct node_process *addressee(const struct granule *granule, enum holder_message_type type)
{
    return type == HOLDER_GIVEN ? &granule->recipient : &granule->done;
}

static void send_lists(struct cluster *c, enum holder_message_type type)
{
    bool sent[GRANULES_MAX] = {false};

    for (unsigned g = 0; g < granules_of(c); g++) {
        const struct node_process *to = addressee(&c->granules[g], type);
        uint8_t room[DATAGRAM_MAX];
        struct holder_writer w;

        if (to->boots == 0 || sent[g])
            continue;
        holder_write_list(&w, room, sizeof room, type, granules_of(c), to->boots);
        for (unsigned i = g; i < granules_of(c); i++)
            if (process_equals(addressee(&c->granules[i], type), to) && !sent[i] &&
                !(sent[i] = holder_write_granule(&w, i)))
                break;
        cluster_send(c, &to->id, holder_write_end(&w, 0));
    }
}

/* Sends the new entries to the nodes that are concerned, and the present entries to nodes whose claims
 * were refused. */
static void send_tellings(struct cluster *c)
{
    for (unsigned g = 0; g < granules_of(c); g++) {
        struct node_process whom = c->granules[g].tell;
        uint8_t room[DATAGRAM_MAX];
        struct holder_writer w;

        if (whom.boots == 0)
            continue;
        holder_write_entries(&w, room, sizeof room, granules_of(c), 0);
        for (unsigned i = g; i < granules_of(c); i++) {
            const struct held *held = holders_at(c->table, i);
            if (!process_equals(&c->granules[i].tell, &whom))
                continue;
            if (held->version > 0 && !holder_write_entry(&w, i, held))
                break;
            c->granules[i].tell = no_process;
        }
        c->counters.entries_told += w.count;
        if (w.count > 0)
            cluster_send(c, &whom.id, holder_write_end(&w, 0));
    }
}

/* Returns true if the voters have not yet granted this node its share of a dead node's granules. It could not
 * serve those of living nodes either. Without standbys, their items would be lost if it crashed meanwhile. */
static bool awaits_failover(const struct cluster *c)
{
    const struct view *view = c->state.view;

    for (unsigned g = 0; cluster_is_bound(c) && !standbys_exist(c) && g < granules_of(c); g++) {
        if (view->owner[g] == c->state.self && view->holder[g] == NOBODY &&
            cluster_life(c, &holders_at(c->table, g)->holder) == HOLDER_DEAD)
            return true;
    }
    return false;
}

/* Asks the present holders for the granules that this node should have. */
static void send_claims(struct cluster *c)
{
    const struct view *view = c->state.view;
    uint64_t boots = cluster_self(c).boots;
    bool is_failing_over = awaits_failover(c);

    for (uint16_t member = 0; member < view->member_count; member++) {
        uint8_t room[DATAGRAM_MAX];
        struct holder_writer w;

        if (member == c->state.self || (is_failing_over && !c->draining && view->members[member].weight > 0))
            continue;
        holder_write_list(&w, room, sizeof room, HOLDER_CLAIM, granules_of(c), boots);
        for (unsigned g = 0; g < granules_of(c); g++) {
            if (view->holder[g] != member || !is_claiming(c, view, g))
                continue;
            c->granules[g].is_claimed = true;
            if (!holder_write_granule(&w, g)) {
                cluster_send(c, &view->members[member].id, holder_write_end(&w, 0));
                holder_write_list(&w, room, sizeof room, HOLDER_CLAIM, granules_of(c), boots);
                holder_write_granule(&w, g);
            }
            c->counters.claims_made++;
        }
        if (w.count > 0)
            cluster_send(c, &view->members[member].id, holder_write_end(&w, 0));
    }
}

/* ---- timers --------------------------------------------------------------- */

static void arm_claims(struct cluster *c)
{
    c->claim_us = MAX(c->owners_us + c->options.settle_us, c->claimed_us + c->options.claim_max_wait_us);
    if (c->wanting == 0 || !c->learned)
        c->claim_us = NEVER_US;
}

/* Counts the granules that this node should have, but still has to ask for, and sets when to ask. */
void claims_seen(struct cluster *c)
{
    const struct view *view = c->state.view;

    c->wanting = 0;
    for (unsigned g = 0; c->state.self != NOBODY && g < granules_of(c); g++)
        c->wanting += is_claiming(c, view, g);
    arm_claims(c);
    if (c->given_us == NEVER_US && cluster_pulled_from(c) > 0)
        c->given_us = cluster_now(c) + c->options.claim_max_wait_us;
}

static bool holds_something(const struct cluster *c)
{
    for (unsigned g = 0; g < granules_of(c); g++)
        if (cluster_is_self(c, &holders_at(c->table, g)->holder))
            return true;
    return false;
}

bool cluster_is_stranded(const struct cluster *c)
{
    return !cluster_has_quorum(c) && holds_something(c);
}

/* For a node that is alone. Its wait is short, because by default Docker allows 10 s for a stop. */
static bool may_be_cut_off(const struct cluster *c)
{
    FOR_EACH_MEMBER (r, c->members)
        if (r->state == MEMBER_DEAD && r->weight > 0 && !membership_port_was_closed(c->members, &r->id))
            return cluster_now(c) - c->members_us < 2 * c->options.alone_us;
    return false;
}

static void drain_decide(struct cluster *c)
{
    if (!c->draining || c->left)
        return;
    /* Without a majority of the voters, this node serves nothing, and no other node can take its granules.
     * So waiting is useless. But a donor may just have been frozen, and its recipients still wait for it. */
    if (!c->learned || (membership_live(c->members) == 1 && !may_be_cut_off(c)) ||
        (leases_lost_quorum(c) && !(standbys_exist(c) && cluster_pulled_from(c) > 0)) ||
        (!holds_something(c) && !claims_are_open(c) && !leases_need_us(c) &&
         (c->hooks.may_leave == NULL || c->hooks.may_leave(c->hooks.owner))))
        cluster_leave(c);
}

void claims_decide(struct cluster *c, int64_t now)
{
    if (now >= c->claim_us) {
        c->claimed_us = now;
        /* If this node needs leases, the holder must know that before it gives granules away. */
        leases_bind(c);
        if (cluster_has_quorum(c) && !fence_is_deferred(c))
            send_claims(c);
        cluster_changed(c, CLUSTER_MEMBERS, NULL); /* granules without a holder may now be taken */
        arm_claims(c);
    }
    if (now >= c->retry_us) {
        static const bool first[GRANULES_MAX] = {true};
        struct node_process claimer = c->claimer;

        c->retry_us = NEVER_US;
        if (now < c->retry_until_us)
            answer_claim(c, &claimer, first);
    }
    if (now >= c->given_us) {
        send_lists(c, HOLDER_GIVEN);
        c->given_us = cluster_pulled_from(c) > 0 ? now + c->options.claim_max_wait_us : NEVER_US;
    }
    drain_decide(c);
}

void claims_tell(struct cluster *c)
{
    if (!c->to_tell)
        return;
    c->to_tell = false;
    send_tellings(c);
    send_lists(c, HOLDER_PULLED);
    for (unsigned g = 0; g < granules_of(c); g++)
        c->granules[g].done = no_process;
}

int64_t claims_next_us(const struct cluster *c)
{
    return sooner(sooner(c->claim_us, c->given_us), c->retry_us);
}
