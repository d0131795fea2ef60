/* cluster.c - makes views from what this node knows about members and holders, and publishes them
 *
 * Received messages only mark what has changed. The next view is made when the alarm rings, after all
 * messages that had arrived by then. So many changes at once need only one view. Messages that must not be
 * sent before the view is published are sent after that. */
#include <stdlib.h>

#include "cluster/cluster_inside.h"
#include "cluster/voters/grant_message.h"
#include "server/base/check.h"
#include "server/base/pages.h"

enum {
    MILLISECOND = 1000,
    /* Plus the same time for each hundred members, because large views take longer. */
    PUBLISH_GAP_US = 10 * MILLISECOND,
    RETRY_US = 100 * MILLISECOND, /* after a lack of memory */
    SOON_US = 100 * MILLISECOND   /* for changes that can wait, because another change often follows */
};
#define EPOCH_MAX INT64_MAX

struct cluster_options cluster_lan(void)
{
    return (struct cluster_options){.membership = membership_lan(),
                                    .rules = {GRANULES_DEFAULT, HEADROOM_DEFAULT},
                                    .epoch = 1,
                                    .settle_us = 500 * MILLISECOND,
                                    .alone_us = 2000 * MILLISECOND,
                                    .claim_max_wait_us = 1000 * MILLISECOND,
                                    .lease_us = 2000 * MILLISECOND};
}

const char *cluster_cause_name(enum cluster_cause cause)
{
    static const char *const names[] = {"members", "claimed", "yielded", "lapsed", "pulled", "told"};

    return names[cause];
}

/* ---- time ----------------------------------------------------------------- */

int64_t cluster_now(const struct cluster *c)
{
    return c->out.now_us(c->out.ctx);
}

void cluster_arm(struct cluster *c)
{
    int64_t at = sooner(sooner(c->member_us, c->publish_us), sooner(spread_next_us(c), claims_next_us(c)));

    at = sooner(at, leases_next_us(c));
    if (at == c->alarm_us || !c->started)
        return;
    c->alarm_us = at;
    c->out.set_alarm(c->out.ctx, at);
}

static void publish_by(struct cluster *c, int64_t at_us)
{
    int64_t hundreds = (int64_t)(c->state.view->member_count / 100);
    int64_t soonest = c->published_us + PUBLISH_GAP_US * (1 + hundreds);

    c->has_changes = true;
    c->publish_us = sooner(c->publish_us, at_us > soonest ? at_us : soonest);
    cluster_arm(c);
}

void cluster_changed(struct cluster *c, enum cluster_cause cause, const struct node_id *about)
{
    if (!c->dirty) {
        c->cause = cause;
        c->about_known = about != NULL;
        if (about != NULL)
            c->about = *about;
    }
    c->dirty = true;
    if (c->started)
        publish_by(c, cluster_now(c));
}

void cluster_publish_soon(struct cluster *c)
{
    publish_by(c, cluster_now(c) + SOON_US);
}

/* ---- members -------------------------------------------------------------- */

struct node_process cluster_self(const struct cluster *c)
{
    return (struct node_process){c->self, membership_own_record(c->members)->incarnation >> 16};
}

bool cluster_is_self(const struct cluster *c, const struct node_process *holder)
{
    return node_id_equals(&holder->id, &c->self) && holder->boots == cluster_self(c).boots;
}

enum holder_life cluster_life(const struct cluster *c, const struct node_process *holder)
{
    const struct record *r = membership_find(c->members, &holder->id, NULL);
    uint64_t boots = r != NULL ? r->incarnation >> 16 : 0;

    if (r == NULL)
        return HOLDER_UNKNOWN;
    if (boots != holder->boots)
        /* The holder is a later process than the one that this node knows, so its record will arrive soon.
         * This cannot be true for this node itself. */
        return boots > holder->boots || node_id_equals(&r->id, &c->self) ? HOLDER_DEAD : HOLDER_UNKNOWN;
    return r->state <= MEMBER_SUSPECT && !(c->left && node_id_equals(&r->id, &c->self)) ? HOLDER_LIVES
                                                                                        : HOLDER_DEAD;
}

bool cluster_is_calm(const struct cluster *c, int64_t now)
{
    bool alone = membership_live(c->members) == 1 && membership_seeks(c->members);

    return now - c->members_us >= (alone ? c->options.alone_us : c->options.settle_us);
}

void cluster_send(struct cluster *c, const struct node_id *to, struct slice datagram)
{
    const struct record *r = membership_find(c->members, to, NULL);

    if (r != NULL)
        c->out.send_datagram(c->out.ctx, &r->address, datagram);
}

/* ---- views ---------------------------------------------------------------- */

static struct view_member member_of(const struct record *r)
{
    struct view_member m = {.id = r->id,
                            .incarnation = r->incarnation >> 16 << 16, /* without refutations */
                            .state = r->weight > 0 ? VIEW_ACTIVE : VIEW_LEAVING,
                            .weight = r->probation > 0 ? 0 : r->weight,
                            .cluster_port = r->address.port,
                            .client_port = r->services.client_port,
                            .port = r->services.port,
                            .memcache_port = r->services.memcache_port,
                            .link_port = r->services.link_port,
                            .zone = r->zone,
                            .hostname = r->services.hostname};

    m.ip_bytes = address_is_v4(&r->address) ? 4 : 16;
    memcpy(m.ip, r->address.ip + 16 - m.ip_bytes, m.ip_bytes);
    return m;
}

/* Collects the living members, sorted by id. Returns false if memory is short. */
static bool gather_members(struct cluster *c, size_t *count)
{
    uint32_t live = membership_live(c->members) + 1;

    if (live > c->parts_room) {
        struct view_member *parts = realloc(c->parts, 2 * live * sizeof *parts);
        if (parts == NULL)
            return false;
        c->parts = parts;
        c->parts_room = 2 * live;
    }
    *count = 0;
    FOR_EACH_MEMBER (r, c->members) {
        if (r->state > MEMBER_SUSPECT || (c->left && node_id_equals(&r->id, &c->self)))
            continue;
        CHECK(*count < c->parts_room);
        c->parts[(*count)++] = member_of(r);
    }
    qsort(c->parts, *count, sizeof *c->parts, view_member_compare);
    return true;
}

/* Makes a view from the present members and holders. Granules whose holder may not serve them have no holder
 * in it. */
static const struct view *view_with(struct cluster *c, uint64_t epoch)
{
    struct view_parts parts = {
        .epoch = epoch, .rules = c->options.rules, .holders = c->holders, .previous = c->state.view};
    const struct view *view;
    enum view_fault fault;

    if (!gather_members(c, &parts.member_count))
        return NULL;
    parts.members = c->parts;
    memcpy(parts.cluster, c->options.identity, sizeof parts.cluster);
    memset(c->all_live, 0, sizeof c->all_live);
    for (unsigned g = 0; g < c->options.rules.granules; g++) {
        const struct held *held = holders_at(c->table, g);
        struct view_member key = {.id = held->holder.id};
        const struct view_member *m = NULL;

        if (held->version > 0 && cluster_life(c, &held->holder) == HOLDER_LIVES &&
            (!node_id_equals(&held->holder.id, &c->self) || leases_allow(c, g)))
            m = bsearch(&key, c->parts, parts.member_count, sizeof key, view_member_compare);
        c->holders[g] = m != NULL ? (uint16_t)(m - c->parts) : NOBODY;
        if (m != NULL && (held->source.boots == 0 || cluster_life(c, &held->source) == HOLDER_LIVES))
            granule_set_add(c->all_live, g);
    }
    view = view_new(&parts, &fault);
    CHECK(view != NULL || fault == VIEW_NO_MEMORY);
    return view;
}

bool cluster_owners_alike(const struct view *a, const struct view *b)
{
    for (unsigned g = 0; g < a->rules.granules; g++) {
        uint16_t x = a->owner[g], y = b->owner[g];
        if (x == NOBODY || y == NOBODY ? x != y : !node_id_equals(&a->members[x].id, &b->members[y].id))
            return false;
    }
    return true;
}

static void take_view(struct cluster *c, const struct view *view)
{
    if (c->state.view == NULL || !cluster_owners_alike(c->state.view, view))
        c->owners_us = cluster_now(c);
    view_unpin(&c->state.view);
    c->state.view = view;
    c->state.self = view_find(view, &c->self);
    c->epoch = view->epoch;
    cluster_tell_vitals(c);
}

void cluster_tell_vitals(struct cluster *c)
{
    struct vitals vitals = {
        .epoch = c->epoch, .table = c->learned ? holders_hash(c->table) : 0, .voters = leases_vitals(c)};

    membership_tell_vitals(c->members, vitals);
}

static uint64_t highest_epoch(const struct cluster *c)
{
    uint64_t heard = membership_epoch_heard(c->members);

    return heard > c->epoch && heard < EPOCH_MAX ? heard : c->epoch;
}

/* Takes the granules that belong to this node now, and returns the next view. If clients would see no
 * difference, the view keeps the present epoch. Returns NULL if memory is short. */
static const struct view *next_view(struct cluster *c)
{
    uint64_t highest = highest_epoch(c);
    const struct view *view = view_with(c, highest + 1);

    if (view != NULL && claims_take(c, view)) {
        view_unpin(&view);
        view = view_with(c, highest + 1);
    }
    if (view != NULL && view->hash == c->state.view->hash) {
        view_unpin(&view);
        view = highest == c->epoch ? view_pin(c->state.view) : view_with(c, highest);
    }
    return view;
}

/* Returns true if some loss count has changed. */
static bool update_losses(struct cluster *c)
{
    bool has_changed = false;

    for (unsigned g = 0; g < c->options.rules.granules; g++) {
        uint16_t losses = holders_losses(holders_at(c->table, g)->version);

        has_changed |= losses != c->state.losses[g];
        c->state.losses[g] = losses;
    }
    return has_changed;
}

/* Publishes a new view if something has changed. */
static void publish(struct cluster *c)
{
    const struct view *view = next_view(c);
    size_t size = c->options.rules.granules * sizeof *c->source;
    bool same_sources, dirty = c->dirty;
    enum cluster_cause cause = c->cause;

    c->has_changes = true;
    c->publish_us = NEVER_US;
    if (view == NULL) {
        c->counters.publications_failed++;
        c->published_us = cluster_now(c) + RETRY_US;
        publish_by(c, c->published_us);
        return;
    }
    c->dirty = false;
    claims_sources(c, view);
    same_sources = memcmp(c->source, c->next_source, size) == 0;
    /* If this node has begun or ceased to need leases, only `items_id` may differ. The manifest depends on
     * it. */
    if (!update_losses(c) && view == c->state.view && same_sources &&
        (c->state.items_id != NULL) == cluster_is_bound(c)) {
        view_unpin(&view);
        claims_seen(c);
        return;
    }
    if (!dirty)
        cause = same_sources ? CLUSTER_TOLD : CLUSTER_PULLED;
    memcpy(c->source, c->next_source, size);
    take_view(c, view);
    c->state.items_id = leases_items_id(c);
    c->published_us = cluster_now(c);
    c->counters.publications++;
    c->hooks.publish(c->hooks.owner, &c->state, cause, dirty && c->about_known ? &c->about : NULL);
    claims_seen(c);
    leases_soon(c);
}

bool cluster_settled(struct cluster *c)
{
    if (c->dirty)
        publish(c);
    return !c->dirty;
}

/* ---- events --------------------------------------------------------------- */

/* Returns true if most of the known members live. Members that left as planned do not count. */
static bool sees_majority(const struct cluster *c)
{
    uint32_t known = 0;

    FOR_EACH_MEMBER (r, c->members)
        known += r->state != MEMBER_LEFT;
    return 2 * membership_live(c->members) > known;
}

/* A suspicion does not change the view. But its record, or the refutation, may be the first with a new
 * weight. */
static bool has_other_weight(const struct cluster *c, const struct record *r)
{
    uint16_t at = view_find(c->state.view, &r->id);
    struct view_member now = member_of(r);

    return at != NOBODY &&
           (c->state.view->members[at].weight != now.weight || c->state.view->members[at].state != now.state);
}

/* The list of members has changed, so granules may need other holders. */
static void on_member(void *owner, enum member_event event, const struct record *record)
{
    struct cluster *c = owner;

    if (c->hooks.changed != NULL)
        c->hooks.changed(c->hooks.owner, event, record);
    if (c->leases != NULL)
        leases_on_member(c, event, record);
    switch (event) {
    case MEMBER_JOINED: spread_returned(c, &record->id); break;
    case MEMBER_REVIVED:
        if (!c->cut_off)
            claims_insist(c);
        spread_returned(c, &record->id);
        break;
    case MEMBER_RESTARTED:
    case MEMBER_FAILED:
    case MEMBER_WENT:
    case MEMBER_UPDATED:
    case MEMBER_CONFLICT: break;
    case MEMBER_REMOVED: return;
    case MEMBER_SUSPECTED:
    case MEMBER_REFUTED:
        if (has_other_weight(c, record))
            cluster_changed(c, CLUSTER_MEMBERS, &record->id);
        return;
    }
    if (event != MEMBER_UPDATED)
        c->members_us = cluster_now(c);
    c->cut_off = c->cut_off || !sees_majority(c);
    cluster_changed(c, CLUSTER_MEMBERS, &record->id);
}

/* The message may have contained the vitals of the sender, so compares them with those of this node. */
static void look_at_vitals(struct cluster *c, const struct message_sender *from)
{
    struct vitals theirs;

    if (highest_epoch(c) > c->epoch)
        cluster_publish_soon(c);
    if (membership_find(c->members, &from->id, &theirs) == NULL)
        return;
    spread_seen(c, &from->id, theirs.table);
    leases_saw(c, from, &theirs);
}

/* The sender will try again. */
static void refuse_table(struct cluster *c, uint64_t stream)
{
    spread_close(c, stream);
    merge_ask(c);
}

/* Handles a packet about the table of holders or about leases. If the packet is invalid, ignores all of it
 * and returns false. */
static bool apply(struct cluster *c, const struct message_sender *from, uint64_t stream, struct slice packet)
{
    struct holder_message message;
    bool is_valid = true;

    if (grant_message_is(packet))
        is_valid = stream == 0 && leases_message(c, from, packet);
    else if (!holder_message_read(packet, c->options.rules.granules, &message))
        is_valid = false;
    else if (merge_withholds_table(c))
        refuse_table(c, stream);
    else if (message.type == HOLDER_ENTRIES || message.type == HOLDER_DIGEST)
        spread_message(c, from, stream, &message);
    else
        claims_message(c, from, &message);
    c->counters.table_packets_bad += !is_valid;
    cluster_arm(c);
    return is_valid;
}

static void on_datagram(void *owner, const struct message_sender *from, struct slice bytes)
{
    struct cluster *c = owner;

    if (holder_message_is(bytes)) {
        if (c->started)
            apply(c, from, 0, bytes);
        return;
    }
    c->member_user.datagram(c->member_user.owner, from, bytes);
    look_at_vitals(c, from);
}

static void on_unreachable(void *owner, const struct address *whom)
{
    struct cluster *c = owner;

    c->member_user.cannot_reach(c->member_user.owner, whom);
}

static void on_stream_message(void *owner, uint64_t stream, const struct message_sender *from,
                              struct slice message)
{
    struct cluster *c = owner;

    if (!holder_message_is(message)) {
        c->member_user.stream_message(c->member_user.owner, stream, from, message);
        look_at_vitals(c, from);
    } else if (spread_accepts(c, stream) && !apply(c, from, stream, message)) {
        spread_close(c, stream);
    }
}

static void on_stream_ended(void *owner, uint64_t stream, enum stream_end why)
{
    struct cluster *c = owner;

    spread_ended(c, stream);
    c->member_user.stream_ended(c->member_user.owner, stream, why);
}

static void on_alarm(void *owner)
{
    struct cluster *c = owner;
    int64_t now = cluster_now(c);

    c->alarm_us = NEVER_US;
    if (now >= c->member_us) {
        c->member_us = NEVER_US;
        c->member_user.alarm(c->member_user.owner);
    }
    /* Wait until nothing changes any more, because after a partition the nodes find each other one by one. */
    if (c->cut_off && cluster_is_calm(c, now) && sees_majority(c))
        c->cut_off = false;
    claims_decide(c, now);
    leases_decide(c, now);
    if (now >= c->publish_us)
        publish(c);
    if (!c->dirty) {
        claims_tell(c);
        if (c->left)
            membership_leave(c->members);
    }
    spread_decide(c, now);
    cluster_arm(c);
}

struct transport_user cluster_user(struct cluster *c)
{
    return (struct transport_user){c,       on_datagram, on_unreachable, on_stream_message, on_stream_ended,
                                   on_alarm};
}

/* ---- start and stop ------------------------------------------------------- */

static void set_member_alarm(void *owner, int64_t at_us)
{
    struct cluster *c = owner;

    c->member_us = at_us;
    cluster_arm(c);
}

static bool options_make_sense(const struct cluster_options *o)
{
    return placement_rules_valid(o->rules) && o->settle_us >= 0 && o->alone_us >= 0 &&
           o->claim_max_wait_us > 0 && o->epoch < EPOCH_MAX / 2 && o->voter_count <= VOTER_SET_MAX &&
           o->voter_count % 2 == (o->voter_count > 0) && o->lease_us >= MILLISECOND;
}

static bool make_room(struct cluster *c)
{
    bool needs_leases = c->options.strict && c->options.voter_count > 0 && !c->options.alone;
    size_t bytes = granules_of(c) * sizeof *c->granules;

    return (c->table = holders_new(granules_of(c))) != NULL && (c->news = rumours_new()) != NULL &&
           (c->granules = needs_leases ? pages_calloc_huge(bytes) : calloc(1, bytes)) != NULL;
}

struct cluster *cluster_new(const struct cluster_options *options, const struct membership_self *self,
                            struct transport out, struct cluster_hooks hooks)
{
    struct membership_self unlearned = *self;
    const struct view *view;
    struct cluster *c;

    if (!options_make_sense(options) || (c = calloc(1, sizeof *c)) == NULL)
        return NULL;
    c->options = *options;
    c->hooks = hooks;
    c->out = out;
    c->self = self->id;
    c->weight = self->weight;
    unlearned.weight = 0;
    c->member_us = c->publish_us = c->alarm_us = c->claim_us = c->given_us = c->retry_us = NEVER_US;
    c->news_us = c->session_us = c->digest_us = c->ask_us = NEVER_US;
    c->epoch = options->epoch;
    c->members = membership_new(&options->membership, &unlearned, out,
                                (struct membership_hooks){c, on_member, set_member_alarm});
    if (c->members == NULL || !make_room(c) || !leases_new(c) || (view = view_with(c, c->epoch)) == NULL) {
        cluster_free(&c);
        return NULL;
    }
    c->member_user = membership_user(c->members);
    memset(c->source, 0xff, options->rules.granules * sizeof *c->source); /* NOBODY */
    c->state.source = c->source;
    take_view(c, view);
    return c;
}

void cluster_free(struct cluster **c)
{
    if (*c == NULL)
        return;
    membership_free(&(*c)->members);
    view_unpin(&(*c)->state.view);
    holders_free(&(*c)->table);
    rumours_free(&(*c)->news);
    free((*c)->parts);
    free((*c)->granules);
    leases_free(*c);
    free(*c);
    *c = NULL;
}

void cluster_start(struct cluster *c)
{
    int64_t now = cluster_now(c);

    c->started = true;
    c->members_us = c->owners_us = now;
    c->claimed_us = now - c->options.claim_max_wait_us;
    c->published_us = c->spread_us = now - PUBLISH_GAP_US;
    membership_start(c->members);
    spread_start(c);
    leases_start(c);
    c->hooks.publish(c->hooks.owner, &c->state, CLUSTER_MEMBERS, NULL);
    if (c->dirty)
        publish_by(c, now);
    cluster_arm(c);
}

struct membership *cluster_membership(struct cluster *c)
{
    return c->members;
}

const struct cluster_state *cluster_state(const struct cluster *c)
{
    return &c->state;
}

void cluster_voter_found(struct cluster *c, unsigned voter, const struct address *at)
{
    CHECK(voter < c->options.voter_count);
    c->options.voters[voter] = *at;
}

const struct cluster_counters *cluster_counters(const struct cluster *c)
{
    return &c->counters;
}

bool cluster_learned(const struct cluster *c)
{
    return c->learned;
}

void cluster_drain(struct cluster *c)
{
    if (c->draining || c->left)
        return;
    c->draining = true;
    c->drained_us = cluster_now(c);
    membership_set_weight(c->members, 0);
    leases_drain(c);
    cluster_changed(c, CLUSTER_MEMBERS, &c->self);
}

void cluster_leave(struct cluster *c)
{
    if (c->left)
        return;
    leases_leave(c);
    c->left = true;
    c->digest_us = cluster_now(c) + MEMBER_FOLLOW_US;
    cluster_changed(c, CLUSTER_MEMBERS, &c->self);
}

bool cluster_is_published(const struct cluster *c)
{
    return !c->dirty;
}

bool cluster_gone(const struct cluster *c)
{
    return c->left && !c->dirty && membership_gone(c->members);
}

void cluster_check(const struct cluster *c)
{
    const struct view *view = c->state.view;
    struct node_process self = cluster_self(c);

    membership_check(c->members);
    holders_check(c->table);
    leases_check(c);
    view_check(view);
    CHECK(view->epoch == c->epoch && c->epoch >= c->options.epoch);
    CHECK(c->state.self == view_find(view, &c->self));
    CHECK(c->session_count <= TABLE_SESSIONS_MAX);
    CHECK(membership_own_record(c->members)->weight == 0 || c->learned);
    for (unsigned g = 0; g < c->options.rules.granules; g++) {
        const struct held *held = holders_at(c->table, g);
        CHECK(c->granules[g].pull == PULL_NONE || process_equals(&held->holder, &self));
        CHECK(c->granules[g].give == GIVE_NONE || process_equals(&held->holder, &c->granules[g].recipient));
        /* The published view may be outdated, but only while `dirty` is set. */
        CHECK(granule_may_name_dead(c, g) || view->holder[g] != NOBODY);
        CHECK(c->dirty || c->state.self == NOBODY ||
              (process_equals(&held->holder, &self) && leases_allow(c, g)) ==
                  (view->holder[g] == c->state.self));
    }
}
