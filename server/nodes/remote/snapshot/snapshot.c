#include "server/nodes/remote/snapshot/snapshot.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/base/check.h"
#include "server/command/atomic/used_keys.h"
#include "server/command/refuse.h"
#include "server/core/changes.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/gather/several_nodes.h"
#include "server/nodes/remote/gather/split_transaction.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/nodes/remote/snapshot/locate.h"
#include "server/nodes/remote/snapshot/snapshot_share.h"
#include "server/nodes/remote/transaction_frame.h"

enum {
    CONFLICTS_MAX = 16,
    STRICT_ATTEMPTS = 4, /* see rule 2 */
    REDIRECTS_MAX = 32,
    /* Further redirects mean that nodes disagree about a key, so the next question comes after a pause. */
    QUICK_REDIRECTS = 4,
};

struct snapshot {
    enum { LOCKS, READS, CHECKS, IS_VALID } step;
    unsigned conflicts, redirects;
    uint32_t failures; /* of the gather, when the redirects were last forgotten */
    uint32_t reads;    /* the gather's first parts are READs, and the others CHECKs */
    uint32_t skipped;  /* the READ that needs no CHECK, or FROM_NOBODY */
    int64_t since_ns;  /* the keys of this node must not change from then on */
    struct clock_sample began;
    struct share_keys own;
    struct redirected_key *redirected;
};

/* ---- which transactions ---- */

static bool only_reads(struct exec *x, const struct queued *q)
{
    const struct command *c = q->command;
    struct key_place place = {0};
    IN_DB_OF(x, q);

    if (queued_is_for_session(q) || (c->flags & CMD_PASSABLE))
        return true;
    if (command_asks_all(c)) /* a list of keys could contradict the other replies */
        return c->asks == ASK_ALL_SUM || (c->asks == ASK_ALL_LIST && c->family != NULL);
    if (!(command_flags(c, &q->request) & CMD_READONLY) || !used_keys_are_named(c, &q->request))
        return false;
    if (keys_count(command_keys(c, &q->request)) > 1 && !several_nodes_divide(c, &q->request))
        keys_place(x, c, &q->request, &place);
    return !place.many_homes && !place.many_holders;
}

bool snapshot_is_possible(struct exec *x, const struct transaction *t)
{
    const struct queued *q = t->first;

    if (t->needs_joint_node || t->expected != NULL)
        return false;
    while (q != NULL && only_reads(x, q))
        q = q->next;
    return q == NULL;
}

/* ---- attempts ---- */

static void snapshot_free(struct snapshot *s)
{
    locate_forget(&s->redirected);
    out_free(&s->own.hashes);
    free(s);
}

static void begin_attempt(struct exec *x, struct snapshot *s)
{
    changes_note_times(x->server, x->steady);
    s->step = READS;
    clock_sample_now(&s->began);
    s->since_ns = clock_ticks_ns();
}

static void after_conflict(struct exec *x, struct gather *g, struct snapshot *s)
{
    counter_add(x->counters, gather_conflicts, 1);
    s->conflicts++;
    s->step = LOCKS;
    gather_restart(x, g);
}

static struct gather *begin(struct exec *x)
{
    struct gather *g = split_new(x);
    struct snapshot *s;

    if (g == NULL || (s = calloc(1, sizeof *s)) == NULL) {
        x->out->failed = true;
        return NULL;
    }
    g->snapshot = s;
    g->free_snapshot = snapshot_free;
    s->own.x = &x->worker->exec;
    begin_attempt(x, s);
    return g;
}

/* ---- the steps ---- */

enum outcome { GOES_ON, WAITS_OR_ANSWERED, CONFLICT, GIVES_UP };

static enum outcome lock(struct exec *x, const struct entry *e, struct gather *g, struct snapshot *s)
{
    if (!locking_ready(x, e))
        return WAITS_OR_ANSWERED;
    if ((s->own.token = locking_token(x)) != 0 && s->conflicts == 1)
        gather_renew(x, g);
    begin_attempt(x, s);
    return GOES_ON;
}

/* Returns true if some shares have to go to other nodes. */
static bool follow_redirects(struct exec *x, struct gather *g, struct snapshot *s)
{
    bool some = false;

    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (!locate_learn(&s->redirected, g->parts[i]->reply))
            continue;
        gather_again(g->parts[i]);
        some = true;
    }
    if (some && ++s->redirects > QUICK_REDIRECTS)
        gather_pause(g, x->steady);
    return some;
}

/* Returns how many shares of other nodes are not quiet. *last is one of them. */
static unsigned count_busy(const struct gather *g, int64_t age_ns, uint32_t *last)
{
    unsigned count = 0;
    struct share_stamp stamp;

    for (uint32_t i = 0; i < g->parts_len; i++) {
        if (g->parts[i]->state != ASK_ANSWERED ||
            (share_read_stamp(g->parts[i]->reply, &stamp) && stamp.now_ns - stamp.changed_ns > age_ns))
            continue;
        *last = i;
        count++;
    }
    return count;
}

static bool needs_check(const struct gather *g, const struct snapshot *s, uint32_t read)
{
    return g->parts[read]->state == ASK_ANSWERED && read != s->skipped;
}

static enum outcome send_checks(struct exec *x, struct gather *g, struct snapshot *s)
{
    struct share_terms terms = {.is_check = true, .token = s->own.token};
    struct share_part part;

    share_put_terms(&part, &terms);
    s->step = CHECKS;
    s->reads = g->parts_len;
    for (uint32_t i = 0; i < s->reads; i++) {
        struct ask *check;

        if (!needs_check(g, s, i))
            continue;
        if ((check = gather_part(x, g, 0)) == NULL)
            return CONFLICT;
        check->to = g->parts[i]->to;
        split_send(x, g, (uint16_t)i, &part.request, check);
    }
    return GOES_ON;
}

/* All shares have been read. Chooses the moment of the snapshot. */
static enum outcome choose_moment(struct exec *x, struct gather *g, struct snapshot *s)
{
    unsigned busy = count_busy(g, share_quiet_ns(&s->began), &s->skipped);
    bool is_own_quiet;

    out_clear(&s->own.hashes, SIZE_MAX);
    split_each_own_key(x, share_add_key, &s->own);
    is_own_quiet = share_changed_ns(&s->own) < s->since_ns;
    if (busy > 1 || !is_own_quiet) {
        s->skipped = FROM_NOBODY;
        s->since_ns = clock_ticks_ns();
    } else if (busy == 0) {
        s->step = IS_VALID;
        return GOES_ON;
    }
    gather_renew(x, g);
    return send_checks(x, g, s);
}

/* Returns true if this node reaches the joint node, but not all others. That node then takes the snapshot. */
static bool needs_detour(const struct exec *x)
{
    const struct routes *r = x->worker->routes.routes;
    struct links *links = x->worker->links;

    if (x->asked != NULL || r->holders[0] >= ROUTE_HERE || link_is_bad(links_to(links, r->holders[0])))
        return false;
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        if (i != r->self && view_lives(r->view, i) && link_is_bad(links_to(links, i)))
            return true;
    }
    return false;
}

static enum outcome read_shares(struct exec *x, struct gather *g, struct snapshot *s)
{
    struct share_part part;
    struct slice error;
    bool open;

    if (s->failures != g->failures) /* the node of a redirect may be gone */
        locate_forget(&s->redirected);
    s->failures = g->failures;
    if ((follow_redirects(x, g, s) && s->redirects > REDIRECTS_MAX) || (g->parts_len == 0 && needs_detour(x)))
        return GIVES_UP;
    share_put_terms(&part, &(struct share_terms){.token = s->own.token});
    open = split_ask(x, g, s->redirected, &part.request);
    if (open && !split_is_possible(x, s->redirected))
        return GIVES_UP;
    if (gather_waits_in_multi(x, g, open) || gather_is_too_long(x, g))
        return WAITS_OR_ANSWERED;
    error = gather_error(g);
    if (open && needs_detour(x))
        return GIVES_UP;
    if (error.len == 0 && !open)
        return choose_moment(x, g, s);
    counter_add(x->counters, gather_lost, error.len == 0);
    if (error.len > 0)
        reply_raw(x, error.data, error.len);
    else
        reply_error(
            x, "CLUSTERDOWN %s",
            refuse_undone(x, "a node that has keys of the request does not answer; nothing was done"));
    return WAITS_OR_ANSWERED;
}

static bool is_unchanged(const struct snapshot *s, const struct ask *read, const struct ask *check)
{
    struct share_stamp then, now;

    return share_read_stamp(read->reply, &then) && share_read_stamp(check->reply, &now) &&
           now.process == then.process && now.changed_ns < then.read_ns &&
           (now.existing == then.existing || s->conflicts >= STRICT_ATTEMPTS);
}

static enum outcome check_shares(struct exec *x, struct gather *g, struct snapshot *s)
{
    uint32_t check = s->reads;

    if (gather_waits_in_multi(x, g, false) || gather_is_too_long(x, g))
        return WAITS_OR_ANSWERED;
    for (uint32_t i = 0; i < s->reads; i++) {
        if (needs_check(g, s, i) && !is_unchanged(s, g->parts[i], g->parts[check++]))
            return CONFLICT;
    }
    CHECK(check == g->parts_len);
    s->step = IS_VALID;
    return GOES_ON;
}

static bool is_own_valid(struct exec *x, const struct gather *g)
{
    return split_is_here(x) &&
           (g->parts_len == 0 || share_changed_ns(&g->snapshot->own) < g->snapshot->since_ns);
}

/* Returns GOES_ON if only the share of this node is left. */
static enum outcome attempt(struct exec *x, const struct entry *e, struct gather *g, struct snapshot *s)
{
    enum outcome outcome = s->step == LOCKS ? lock(x, e, g, s) : GOES_ON;

    if (outcome == GOES_ON && s->step == READS)
        outcome = read_shares(x, g, s);
    if (outcome == GOES_ON && s->step == CHECKS)
        outcome = check_shares(x, g, s);
    if (outcome == GOES_ON && x->session->transaction->watched.has_left)
        return GIVES_UP;
    return outcome == GOES_ON && !is_own_valid(x, g) ? CONFLICT : outcome;
}

bool snapshot_ready(struct exec *x, const struct entry *e)
{
    struct gather *g = gather_of(x) != NULL ? gather_of(x) : begin(x);
    enum outcome outcome;

    if (g == NULL)
        return false;
    x->session->modes |= SESSION_MULTI; /* see gather_waits_in_multi() */
    while ((outcome = attempt(x, e, g, g->snapshot)) == CONFLICT && g->snapshot->conflicts < CONFLICTS_MAX)
        after_conflict(x, g, g->snapshot);
    if (outcome == GOES_ON) {
        CHECK(g->snapshot->step == IS_VALID);
        CHECK(!several_nodes_begin(g, g->keys, true));
        gather_use(x, g);
    } else if (outcome != WAITS_OR_ANSWERED) {
        counter_add(x->counters, gather_reads_joined, 1);
        x->session->transaction->needs_joint_node = true;
        gather_end(x->session);
    }
    return outcome == GOES_ON;
}

bool snapshot_may_read(struct exec *x)
{
    struct transaction *t = x->session->transaction;
    const struct gather *g = gather_of(x);

    if (t != NULL && t->is_share)
        t->read_ns = clock_ticks_ns();
    return g == NULL || g->snapshot == NULL || is_own_valid(x, g);
}
