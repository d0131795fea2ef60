/* lock_outage.c - what a span does if one of its nodes is unavailable: rules 6 to 8 of locking.h. */
#include "server/nodes/remote/locks/locking_inside.h"

#include <sys/param.h>

#include "server/nodes/control/control.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/lock_watch.h"

/* ---- before the span has its locks ---- */

/* A part of a delete looks like the loss of cache keys, and hints bring the rest. */
bool lock_outage_needs_locks(const struct exec *x, const struct locking *l)
{
    bool needs = !l->only_deletes;
    struct share_key k;

    for (struct slice keys = {l->keys.data, l->keys.len}; !needs && keys.len > 0;) {
        (void)cut_key(x->worker->routes.routes, &keys, &k);
        needs = !hints_cover(x->server, k.db, k.name);
    }
    return needs && !l->is_pipeline && !l->only_here && !l->validates_itself;
}

static bool is_unavailable(const struct party *p)
{
    return p->setback >= SLOTS_MOVE;
}

/* Returns until when the request waits for a key of this party, or without one for an unserved key. */
static instant wait_for_key(const struct exec *x, const struct locking *l, const struct party *p,
                            struct slice name)
{
    enum max_wait max_wait = l->may_miss ? outage_max_wait(x, 0, name) : MAX_WAIT_FULL;
    enum outage outage = OUTAGE_SUSPECTED;

    if (p != NULL && p->setback == KEY_IS_BLOCKED && max_wait == MAX_WAIT_FULL)
        return after(x->steady, (span){KEY_LOCKS_LOOK_MS}); /* its own node is healthy */
    if (p == NULL || p->member == ROUTE_HERE)
        outage = MAX(p != NULL ? outage : OUTAGE_NONE, outage_of(x, ROUTE_NOBODY, NULL, name));
    else
        outage = MAX(outage, outage_of(x, p->member, NULL, name));
    return outage_end(x, outage, max_wait,
                      after(l->outage_since, (span){option_live(x->options, cluster_forward_timeout)}));
}

static instant end_of_wait(const struct exec *x, const struct locking *l)
{
    instant end = x->steady;
    struct share_key k;

    for (struct slice keys = {l->keys.data, l->keys.len}; keys.len > 0;) {
        uint16_t home = cut_key(x->worker->routes.routes, &keys, &k);

        if (home == ROUTE_NOBODY && !l->omits_unserved)
            end.ms = MAX(end.ms, wait_for_key(x, l, NULL, k.name).ms);
        for (const struct party *p = l->parties; p < l->parties + l->parties_len; p++) {
            if (is_unavailable(p) && (p->member == home || is_borrower(l, node_id_mark(&p->id))))
                end.ms = MAX(end.ms, wait_for_key(x, l, p, k.name).ms);
        }
    }
    return end;
}

/* Returns the party to which only the link is cut, or NOBODY. A request that has time first waits until the
 * other nodes would suspect a frozen one, because other clients would have to wait for its locks. */
static uint16_t node_behind_detour(const struct exec *x, const struct locking *l, instant end)
{
    const struct party *lost = NULL;
    const struct link *link;
    unsigned count = 0;
    int64_t bad_ms;
    bool is_hasty;

    for (const struct party *p = l->parties; p < l->parties + l->parties_len; p++) {
        count += is_unavailable(p);
        lost = is_unavailable(p) ? p : lost;
    }
    if (count != 1 || l->omitted.len > 0 || lost->member == ROUTE_HERE || x->asked != NULL ||
        x->session->budget.has_failed_detour || detour_to(x->worker, lost->member, 0) == lost->member ||
        !control_is_alive(x->server->control, &lost->id) || (l->writes && l->is_transaction))
        return NOBODY;
    link = links_to(x->worker->links, lost->member);
    bad_ms = x->worker->ticks_ms - (link->silent_since_ms != 0 ? link->silent_since_ms : link->down_since_ms);
    is_hasty = l->may_miss && since(end, x->steady).ms <= option_live(x->options, cluster_hold_ms);
    return is_hasty || bad_ms >= lock_max_wait(x).ms ? lost->member : NOBODY;
}

static void omit_unavailable(struct locking *l)
{
    for (const struct party *p = l->parties; p < l->parties + l->parties_len; p++) {
        uint64_t mark = node_id_mark(&p->id);

        if (is_unavailable(p))
            out_append(&l->omitted, &mark, sizeof mark);
    }
}

/* The time that a write has spent in a queue does not count. */
static instant began_to_wait(const struct exec *x, const struct locking *l)
{
    if (l->moves_since.ms != 0)
        return l->moves_since;
    if (!is_patient(l))
        return l->began;
    return l->setback == NODE_IS_SILENT ? l->locks_since : x->steady;
}

bool lock_outage_goes_on(struct exec *x, struct locking *l)
{
    uint16_t behind_detour;
    instant end;

    if (l->outage_since.ms == 0)
        l->outage_since = began_to_wait(x, l);
    l->again = x->steady;
    if (l->version != x->worker->routes.routes->version)
        return true;
    end = end_of_wait(x, l);
    if ((behind_detour = node_behind_detour(x, l, end)) != NOBODY && l->writes) {
        l->behind_detour = behind_detour;
        return false;
    }
    if (behind_detour != NOBODY) {
        if (l->setback == NODE_IS_SILENT)
            wait_budget_charge(x, l->outage_since);
        omit_unavailable(l);
        return true;
    }
    if (is_before(x->steady, end)) {
        l->again.ms = MIN(end.ms, x->steady.ms + KEY_LOCKS_LOOK_MS);
        return true;
    }
    wait_budget_charge(x, l->outage_since);
    if (l->writes || has_mark(&l->omitted, l->own_mark))
        return false;
    omit_unavailable(l);
    l->omits_unserved = true;
    return true;
}

/* ---- while the requests are executed ---- */

static const struct party *party_of(const struct locking *l, uint64_t mark)
{
    for (const struct party *p = l->parties; p < l->parties + l->parties_len; p++) {
        if (node_id_mark(&p->id) == mark)
            return has_mark(&l->omitted, mark) ? NULL : p;
    }
    return NULL;
}

bool lock_outage_has_gaps(const struct routes *r, const struct locking *l)
{
    bool has = l->omitted.len > 0 || l->omits_unserved;

    for (const struct party *p = l->parties; l->version != r->version && p < l->parties + l->parties_len;
         p++) {
        uint16_t member = view_find(r->view, &p->id);

        has |= p->member != ROUTE_HERE && (member == NOBODY || !view_lives(r->view, member));
    }
    return has;
}

uint64_t locking_token(const struct exec *x)
{
    if (x->session->has_locks)
        return x->session->locking->token;
    return exec_has_locks(x) ? x->asked->lock & PEER_LOCK_TOKEN : 0;
}

bool locking_may_restart(const struct exec *x)
{
    const struct locking *l = x->session->locking;

    return x->session->has_locks && l->can_restart && !l->validates_itself &&
           !lock_outage_has_gaps(x->worker->routes.routes, l);
}

/* A frame that may run without its locks must be late, or lost with its link, before a node can end them.
 * Only a span with gaps makes use of all that time, because a node without a lock would refuse the frame. */
uint64_t locking_for_frame(const struct exec *x, instant deadline)
{
    struct locking *l = x->session->locking;
    uint64_t lock;
    bool is_in_time;

    if (l->can_restart)
        return l->token | (locking_may_restart(x) ? PEER_LOCK_RESTARTS : 0);
    l->is_committed = has_intents(l);
    lock = l->token | (l->is_committed ? PEER_LOCK_COMMITS : 0);
    if (l->unlocks_early)
        return lock | PEER_LOCK_ENDS | PEER_LOCK_NEEDED;
    is_in_time = since(deadline, l->locks_since).ms <= lock_lease(x).ms * 9 / 10 &&
                 ((since(x->steady, l->locks_since).ms <= ACQUIRE_MS && !l->is_committed) ||
                  lock_outage_has_gaps(x->worker->routes.routes, l));
    return lock | (is_in_time ? 0 : PEER_LOCK_NEEDED);
}

bool locking_admits(const struct exec *x, uint16_t holder, bool stays, bool is_new, uint64_t *unlocked)
{
    const struct routes *r = x->worker->routes.routes;
    const struct locking *l = x->session->locking;
    uint64_t mark;

    if (!lock_outage_has_gaps(r, l))
        return true;
    mark = holder == ROUTE_HERE ? l->own_mark : node_id_mark(&r->view->members[holder].id);
    if (party_of(l, mark) != NULL && (stays || (is_new && l->version == r->version)))
        return true;
    if (*unlocked == 0 && !l->unlocks_early)
        *unlocked = mark;
    return *unlocked == mark;
}

/* A link that was reset makes its node suspect for a moment. A borrower could get several shares. */
bool locking_may_repeat(const struct worker *w, const struct session *s, const struct node_id *node,
                        bool is_idempotent)
{
    return s->has_locks && (is_idempotent ? !s->locking->has_borrowed_key : s->locking->unlocks_early) &&
           party_of(s->locking, node_id_mark(node)) != NULL &&
           !lock_outage_has_gaps(w->routes.routes, s->locking) &&
           control_suspect_ms(w->server->control, node) < lock_max_wait(&w->exec).ms / 2;
}

bool locking_note_failure(struct session *s)
{
    if (s->locking != NULL && s->locking->is_committed)
        return s->locking->has_failure = true;
    return s->position < s->given_up_until;
}

void locking_note_refusal(struct session *s)
{
    if (s->locking != NULL)
        s->locking->has_refusal = s->locking->is_pipeline;
}

/* Deletes of cache keys never wait for a failed node. And a share with borrowed keys may fail in part. */
bool locking_runs_here(struct session *s, bool is_confirmed)
{
    struct locking *l = s->locking;

    if (l == NULL || !l->is_committed || l->is_pipeline)
        return true;
    return l->runs_here |= is_confirmed || !l->unlocks_early;
}

bool locking_surely_lasts(const struct exec *x)
{
    return x->session->has_locks && since(x->steady, x->session->locking->locks_since).ms < lock_lease(x).ms;
}
