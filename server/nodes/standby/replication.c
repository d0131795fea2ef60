/* replication.c - chooses this node's standby, gets it in sync, replaces it, and fences it. See "How a
 * standby gets in sync" and "Why is a stale replica never promoted?" in cluster/REPLICATION.md. */
#include "cluster/standby_placement.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/remote/news/rule_news.h"
#include "server/nodes/standby/standby_inside.h"
#include "server/nodes/standby/transitions.h"

enum {
    STEADY_MS = 500,  /* a working standby is replaced only if another node has been better for so long */
    FAILED_MS = 1000, /* until a node that has failed is asked again */
    NO_ROOM_MS = 4000,
    NO_ROOM_DOUBLINGS = 4,
    PAUSED_MS = 500,
    DEFERRAL_LEASES = 15,
    DEAD_LEASES = 2, /* a standby that lives would have refuted its death by then */
    WINDOW = 64, /* unconfirmed messages. Later changes gather in the journal, where they need less memory */
};

static struct feed *other_than(struct standby *s, const struct feed *f)
{
    return &s->feeds[f == &s->feeds[0]];
}

static bool works(const struct feed *f)
{
    return f->state != FEED_UNUSED && f->state != FEED_FENCED && f->failure == NULL;
}

struct feed *replication_standby(struct standby *s)
{
    for (struct feed *f = s->feeds; f < s->feeds + FEEDS && s->fencing == FENCING_NONE; f++) {
        if (works(f) && f->state == FEED_HAS_MANIFEST && f->is_greeted && f->manifest_confirmed >= s->renamed)
            return f;
    }
    return NULL;
}

/* ---- nodes that have failed ---- */

static struct cooldown *find_cooldown(struct standby *s, const struct node_process *node)
{
    for (struct cooldown *cooldown = s->cooldown; cooldown < s->cooldown + COOLDOWNS; cooldown++) {
        if (process_equals(&cooldown->node, node))
            return cooldown;
    }
    return NULL;
}

static struct cooldown *least_cooldown(struct standby *s)
{
    struct cooldown *least = s->cooldown;

    for (struct cooldown *cooldown = s->cooldown; cooldown < s->cooldown + COOLDOWNS; cooldown++)
        least = cooldown->until_ms < least->until_ms ? cooldown : least;
    return least;
}

/* While a fence is deferred, the pauses do not grow, because each attempt tells the old standby that its
 * replica is still needed. */
static void begin_cooldown(struct standby *s, const struct feed *f)
{
    struct cooldown *cooldown = find_cooldown(s, &f->standby_node);
    unsigned before = cooldown != NULL && s->deferred_ms == 0 ? cooldown->refusals : 0;

    if (cooldown == NULL)
        cooldown = least_cooldown(s);
    cooldown->node = f->standby_node;
    cooldown->refusals = f->status == FEED_NO_ROOM ? before + 1 : 0;
    cooldown->until_ms =
        clock_ticks_ms() + (cooldown->refusals == 0
                                ? FAILED_MS
                                : NO_ROOM_MS << (before < NO_ROOM_DOUBLINGS ? before : NO_ROOM_DOUBLINGS));
}

static bool has_no_room(const struct cooldown *cooldown)
{
    return cooldown != NULL && cooldown->refusals > 0 && clock_ticks_ms() <= cooldown->until_ms + FAILED_MS;
}

bool replication_lacks_room(const struct standby *s)
{
    const struct cooldown *cooldown = s->cooldown;

    while (cooldown < s->cooldown + COOLDOWNS && !has_no_room(cooldown))
        cooldown++;
    return cooldown < s->cooldown + COOLDOWNS;
}

/* ---- feeds that end ---- */

static void log_lost(const struct feed *f)
{
    char id[NODE_ID_TEXT + 1] = "";

    node_id_to_text(&f->standby_node.id, id);
    log_event(LOG_LEVEL_NOTICE, "standby_lost",
              "node=%s copies=%llu reason=\"%s\" endpoint=%s: a new replica is made", id,
              (unsigned long long)async_copy_copies(f->server), f->failure, f->address);
}

static struct feed *fenced_feed(struct standby *s)
{
    return s->feeds[0].state == FEED_FENCED   ? &s->feeds[0]
           : s->feeds[1].state == FEED_FENCED ? &s->feeds[1]
                                              : NULL;
}

/* A closed port shows that the replica has ended with its process. */
static bool may_defer_fence(const struct feed *f)
{
    struct server *server = f->server;

    return option_live(&server->options, min_replicas_to_write) != 0 && store_has_keep_rules(server->store) &&
           serving_is_strict(&server->serving) && !server_is_stopping(server) && !f->link.port_was_closed;
}

/* The waiting answers of moves become void. This must happen before anything more is committed. */
static void publish_fence_count(struct server *server)
{
    server->fence_count = server->standby->manifest.fence_count;
    server_wake_holders(server, NULL);
}

/* The next standby needs a feed. If two have failed, the older one alone can hold all commits back, because
 * the newer one has at least the same changes if it has a manifest. */
static void defer_fence(struct worker *w, struct feed *older)
{
    struct standby *s = w->server->standby;

    CHECK(older->state == FEED_FENCED);
    if (other_than(s, older)->state == FEED_FENCED)
        feed_end(other_than(s, older));
    if (s->deferred_ms == 0)
        s->deferred_ms = w->ticks_ms;
    s->death_uncertain_ms = w->ticks_ms;
    fence_set_state(s, FENCING_AWAITS_SYNC);
}

/* Raising the data epochs fences both standbys, because it outdates both manifests. */
static void fencing(struct worker *w, struct feed *failed)
{
    struct standby *s = w->server->standby;
    struct feed *older = s->successor != NULL ? other_than(s, s->successor) : fenced_feed(s);

    if (older == NULL)
        older = failed;
    for (struct feed *f = s->feeds; f < s->feeds + FEEDS; f++) {
        if (f->state == FEED_UNUSED || !f->was_told)
            continue;
        feed_fail(f, "the other standby has failed");
        feed_set_state(f, FEED_FENCED);
    }
    s->successor = NULL;
    s->manifest.fence_count++;
    if (may_defer_fence(older)) {
        defer_fence(w, older);
    } else {
        s->deferred_ms = 0;
        fence_set_state(s, FENCING_WANTED);
        publish_fence_count(w->server);
    }
    counter_add(&w->counters, standby_struck_out, 1);
    control_wake(w->server->control);
}

static void end(struct worker *w, struct feed *f)
{
    struct standby *s = w->server->standby;
    struct feed *other = other_than(s, f);

    /* Commits no longer wait for this standby. So it must have no manifest, no replica, or be fenced. */
    CHECK(!f->was_told || f->status != FEED_OVER || (f->state == FEED_FENCED && s->fencing == FENCING_DONE));
    if (s->successor != NULL && other->state == FEED_HAS_MANIFEST) {
        other->barrier = UINT64_MAX;
        feed_collect(other);
        feed_tell(other, &s->manifest, s->version, false);
    }
    s->successor = NULL;
    feed_fail(f, "it was dismissed");
    protection_state_update(w->server);
    feed_end(f);
    standby_on_committed(w->server);
    s->has_news = true; /* this worker has replies to release, too */
    control_wake(w->server->control);
}

static void end_if_over(struct worker *w, struct feed *f)
{
    struct standby *s = w->server->standby;
    bool is_dismissed = f->state == FEED_DISMISSED && f->status != FEED_OVER;

    if (f->state == FEED_FENCED && s->fencing == FENCING_DONE)
        end(w, f);
    if (f->state == FEED_UNUSED || f->state == FEED_FENCED || f->failure == NULL)
        return;
    if (!is_dismissed)
        begin_cooldown(s, f);
    if (f->was_told && !is_dismissed)
        log_lost(f);
    if (f->was_told && f->status == FEED_OVER)
        fencing(w, f);
    else
        end(w, f);
}

static void dismiss(struct feed *f)
{
    if (f->barrier == UINT64_MAX)
        f->barrier = f->numbered;
    feed_set_state(f, FEED_DISMISSED);
}

/* ---- a new standby ---- */

/* The full sync leaves out the notes and the retained items, so they are sent now. */
static void bind_standby(struct worker *w, struct feed *f)
{
    struct standby *s = w->server->standby;
    bool ok;

    journal_bind(f->reader, true);
    (void)gate_enter(w->server->gate, w->index);
    notes_record_all(w->server, w->exec.local);
    gate_close(w->server->gate, w->index);
    ok = retention_record_all(w->server, w->exec.local, f->reader);
    gate_open(w->server->gate, w->index);
    gate_leave(w->server->gate, w->index);
    LOCKED(&s->lock);
    if (ok)
        feed_set_state(f, FEED_IN_SYNC);
    else
        feed_fail(f, "there is not enough memory");
}

static void tell_first_manifest(struct worker *w, struct feed *f, bool is_second)
{
    struct standby *s = w->server->standby;
    struct cooldown *cooldown = find_cooldown(s, &f->standby_node);

    feed_tell(f, &s->manifest, s->version, is_second);
    feed_set_state(f, FEED_HAS_MANIFEST);
    s->lacks_retained = retention_has_taken_over(w->server);
    if (cooldown != NULL)
        cooldown->until_ms = 0;
}

/* While two standbys have the manifest, each might take over some granules. So both must have exactly the
 * same changes. */
static void begin_change(struct worker *w, struct feed *old, struct feed *f)
{
    struct standby *s = w->server->standby;

    (void)gate_enter(w->server->gate, w->index);
    gate_close(w->server->gate, w->index);
    pthread_mutex_lock(&s->lock);
    feed_collect(old);
    feed_collect(f);
    if (old->taken == f->taken) {
        old->barrier = old->numbered;
        f->barrier = f->numbered;
        s->successor = f;
        tell_first_manifest(w, f, true);
    }
    pthread_mutex_unlock(&s->lock);
    gate_open(w->server->gate, w->index);
    gate_leave(w->server->gate, w->index);
}

static void go_on_with_change(struct standby *s)
{
    struct feed *f = s->successor, *old = other_than(s, f);

    if (old->state != FEED_HAS_MANIFEST || old->confirmed < old->barrier)
        return;
    if (f->manifest_confirmed > 0)
        dismiss(old);
    else if (!s->has_passed_manifest)
        f->barrier++;
    s->has_passed_manifest = true;
}

/* Only worker 0 changes the state of a feed, so it may read this without the lock. */
static void advance(struct worker *w, struct feed *f)
{
    struct standby *s = w->server->standby;
    struct feed *old = other_than(s, f);

    if (f->state == FEED_SYNCING && f->has_walked)
        bind_standby(w, f);
    if (f->state != FEED_IN_SYNC ||
        (old->was_told && old->state != FEED_UNUSED && old->state != FEED_HAS_MANIFEST))
        return;
    if (old->state != FEED_HAS_MANIFEST) {
        LOCKED(&s->lock);

        feed_collect(f);
        tell_first_manifest(w, f, false);
    } else {
        s->has_passed_manifest = false;
        begin_change(w, old, f);
    }
}

/* ---- a deferred fence ---- */

static void end_deferral(struct worker *w)
{
    struct standby *s = w->server->standby;

    publish_fence_count(w->server);
    fence_set_state(s, s->fencing == FENCING_AWAITS_SYNC ? FENCING_WANTED : FENCING_DONE);
    s->deferred_ms = 0;
    control_wake(w->server->control);
}

/* The failed standby stays valid until the next one has confirmed a manifest with the new data epochs.
 * Without a quorum, this node serves nothing anyway, so that time does not count. */
static void advance_deferred_fence(struct worker *w)
{
    struct standby *s = w->server->standby;
    struct feed *old = fenced_feed(s), *next;

    CHECK(old != NULL);
    next = other_than(s, old);
    if (!s->has_quorum)
        s->deferred_ms = w->ticks_ms;
    if (s->fencing != FENCING_AWAITS_SYNC && s->fencing != FENCING_AWAITS_MANIFEST)
        return;
    if (!may_defer_fence(old) || (works(next) && next->manifest_confirmed > 0)) {
        end_deferral(w);
    } else if (w->ticks_ms - s->deferred_ms >=
               DEFERRAL_LEASES * (int64_t)w->server->options.cluster_lease_ms) {
        log_event(LOG_LEVEL_WARNING, "standby_not_replaced",
                  "standby=%s: no new replica was complete in time, so this node goes on without one",
                  old->address);
        end_deferral(w);
    } else if (works(next) && next->state == FEED_IN_SYNC && s->fencing == FENCING_AWAITS_SYNC) {
        fence_set_state(s, FENCING_WANTED);
        control_wake(w->server->control);
    } else if (works(next) && next->state == FEED_IN_SYNC) {
        feed_collect(next);
        tell_first_manifest(w, next, false);
    }
}

/* A second node that seems to have failed counts, too, because this node may be the ill one. */
static bool has_other_candidate(struct server *server, const struct routes *r)
{
    struct standby *s = server->standby;
    struct control_status status;

    control_status(server->control, &status);
    if (status.members[MEMBER_DEAD] > 1 || status.members[MEMBER_SUSPECT] > 0)
        return true;
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        const struct view_member *m = &r->view->members[i];

        if (i != r->self && m->state == VIEW_ACTIVE && m->weight > 0 &&
            !has_no_room(find_cooldown(s, &(struct node_process){m->id, routes_boots(m)})))
            return true;
    }
    return false;
}

/* If the standby is dead and no node can replace it, the deferral only stalls clients. */
static void end_futile_deferral(struct worker *w, const struct routes *r)
{
    struct standby *s = w->server->standby;
    struct feed *old = fenced_feed(s), *next = other_than(s, old);
    uint16_t failed = view_find(r->view, &old->standby_node.id);

    if (!s->has_quorum || view_lives(r->view, failed))
        s->death_uncertain_ms = w->ticks_ms;
    if (w->ticks_ms - s->death_uncertain_ms < DEAD_LEASES * (int64_t)w->server->options.cluster_lease_ms ||
        (works(next) && next->is_greeted) || has_other_candidate(w->server, r))
        return;
    log_event(LOG_LEVEL_WARNING, "standby_not_replaced",
              "standby=%s: it is dead and no other node has room, so this node goes on without a replica",
              old->address);
    end_deferral(w);
}

/* ---- choosing ---- */

struct candidates {
    struct server *server;
    const struct view *view;
};

static bool is_able(void *arg, uint16_t member)
{
    const struct candidates *c = arg;
    const struct view_member *m = &c->view->members[member];
    const struct cooldown *cooldown =
        find_cooldown(c->server->standby, &(struct node_process){m->id, routes_boots(m)});

    return rule_news_standby_of(c->server, m) == PEER_HAS_STANDBY &&
           (cooldown == NULL || clock_ticks_ms() >= cooldown->until_ms);
}

static bool is_for(const struct feed *f, const struct view *view, uint16_t member)
{
    return member != NOBODY && node_id_equals(&f->standby_node.id, &view->members[member].id) &&
           f->standby_node.boots == routes_boots(&view->members[member]);
}

/* A working standby stays if this node is stopping, or if a better candidate has only just appeared. */
static uint16_t best_standby(struct worker *w, const struct routes *r)
{
    struct standby *s = w->server->standby;
    uint16_t best = view_standby(r->view, r->self, is_able, &(struct candidates){w->server, r->view});
    const struct feed *f = s->feeds[0].state == FEED_HAS_MANIFEST ? &s->feeds[0] : &s->feeds[1];
    uint16_t present = f->state == FEED_HAS_MANIFEST ? view_find(r->view, &f->standby_node.id) : NOBODY;

    if (best != NOBODY && !node_id_equals(&s->wanted, &r->view->members[best].id)) {
        s->wanted = r->view->members[best].id;
        s->wanted_ms = w->ticks_ms;
    }
    if (!is_for(f, r->view, present) || r->view->members[present].weight == 0)
        return best;
    return r->view->members[r->self].weight == 0 || w->ticks_ms - s->wanted_ms < STEADY_MS ? present : best;
}

/* A node with a bad network takes healthy nodes for dead. So even without a candidate, it keeps its standby
 * unless that wants to leave. */
static bool must_release(struct worker *w, const struct feed *f, const struct view *view)
{
    uint16_t member = view_find(view, &f->standby_node.id);

    return !serving_is_strict(&w->server->serving) ||
           (member != NOBODY && view->members[member].state == VIEW_LEAVING);
}

static void choose(struct worker *w, const struct routes *r)
{
    struct standby *s = w->server->standby;
    uint16_t best = serving_is_strict(&w->server->serving) ? best_standby(w, r) : NOBODY;
    struct feed *unused = NULL;
    bool is_fed = false;

    for (struct feed *f = s->feeds; f < s->feeds + FEEDS; f++) {
        if (f->state == FEED_UNUSED)
            unused = f;
        else if (s->deferred_ms != 0) /* any standby will do, even the one that has failed */
            continue;
        else if (is_for(f, r->view, best))
            is_fed = true;
        else if (works(f) &&
                 (f->state != FEED_HAS_MANIFEST || (best == NOBODY && must_release(w, f, r->view))))
            dismiss(f);
    }
    if (best != NOBODY && !is_fed && unused != NULL)
        (void)feed_begin(unused, w, &r->view->members[best]);
}

static bool is_mixed(struct server *server, const struct routes *r)
{
    uint16_t i = 0;

    while (i < r->view->member_count &&
           (i == r->self || rule_news_standby_of(server, &r->view->members[i]) != PEER_LACKS_STANDBY))
        i++;
    return i < r->view->member_count;
}

/* ---- for worker 0 ---- */

static void look_at_feeds(struct worker *w)
{
    struct standby *s = w->server->standby;

    for (struct feed *f = s->feeds; f < s->feeds + FEEDS; f++) {
        if (works(f) && f->numbered - f->confirmed < WINDOW)
            feed_collect(f);
        else if (works(f))
            f->failure = journal_failure(f->reader);
        if (works(f))
            feed_send(f, w);
        end_if_over(w, f);
    }
    if (s->fencing == FENCING_DONE && s->feeds[0].state != FEED_FENCED && s->feeds[1].state != FEED_FENCED)
        fence_set_state(s, FENCING_NONE);
    replication_check(s);
    protection_state_update(w->server);
}

bool replication_turn(struct worker *w)
{
    struct standby *s = w->server->standby;

    s->has_news = false;
    for (struct feed *f = s->feeds; f < s->feeds + FEEDS; f++)
        advance(w, f);
    LOCKED(&s->lock);
    if (s->successor != NULL)
        go_on_with_change(s);
    if (s->deferred_ms != 0)
        advance_deferred_fence(w);
    look_at_feeds(w);
    return s->has_news;
}

void replication_hear(struct server *server, struct feed *f)
{
    struct standby *s = server->standby;
    LOCKED(&s->lock);
    uint64_t manifest = f->manifest_confirmed;
    bool was_full = f->numbered - f->confirmed >= WINDOW;

    if (feed_receive(f, server->workers[0]))
        standby_on_committed(server);
    if (f->manifest_confirmed != manifest)
        control_wake(server->control);
    if (f->state != FEED_HAS_MANIFEST || s->successor != NULL || f->failure != NULL || f->unsent != NULL ||
        was_full || f->manifest_confirmed != manifest || f->wire.listens_to != LOOP_READ ||
        s->gap != GAP_NONE)
        s->has_news = true;
}

void replication_tick(struct worker *w)
{
    struct standby *s = w->server->standby;
    const struct routes *r = w->routes.routes;
    bool has_paused = w->ticks_ms - s->ticked_ms > PAUSED_MS + 1000 / option_live(w->exec.options, hz);
    LOCKED(&s->lock);

    s->ticked_ms = w->ticks_ms;
    s->has_news = true;
    for (struct feed *f = s->feeds; f < s->feeds + FEEDS; f++) {
        if (works(f))
            feed_tick(f, w, has_paused);
    }
    standby_on_committed(w->server);
    if (r->self == NOBODY)
        return;
    s->is_mixed = is_mixed(w->server, r);
    if (has_paused)
        s->death_uncertain_ms = w->ticks_ms;
    if (s->fencing == FENCING_AWAITS_SYNC)
        end_futile_deferral(w, r);
    if (s->successor == NULL)
        choose(w, r);
}

/* ---- for the control thread ---- */

enum fence_task standby_fence_task(struct server *server)
{
    struct standby *s = server->standby;
    LOCKED(&s->lock);

    if (s->fencing != FENCING_WANTED)
        return s->deferred_ms != 0 ? FENCE_IS_DEFERRED : FENCE_NOTHING;
    fence_set_state(s, FENCING_RUNS);
    return s->deferred_ms != 0 ? FENCE_BY_TRANSFER : FENCE_AT_ONCE;
}

/* A fence does not raise the data epoch of a granule that was already transferred. So if the standby lacks
 * the last changes of that granule, no client may see them. */
void standby_fenced(struct server *server)
{
    struct standby *s = server->standby;
    LOCKED(&s->lock);

    for (const struct feed *f = s->feeds; f < s->feeds + FEEDS; f++) {
        if (f->state == FEED_FENCED && f->manifest_confirmed < s->yielded && s->yielded > f->first_manifest)
            serving_lapsed(&server->serving);
    }
    fence_set_state(s, s->deferred_ms != 0 ? FENCING_AWAITS_MANIFEST : FENCING_DONE);
    s->has_news = true;
    worker_wake(server->workers[0]);
}
