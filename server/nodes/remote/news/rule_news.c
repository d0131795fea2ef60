#include "server/nodes/remote/news/rule_news.h"

#include <stdlib.h>
#include <sys/param.h>

#include <xxhash.h>

#include "server/access/rights.h"
#include "server/core/node_question.h"
#include "server/command/operator/key_rules_sync.h"
#include "server/command/settings/settings.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/link.h"

enum {
    MAX_WAIT_MS = 2000,
    /* A change needs a moment to reach all nodes. A difference is reported when it has lasted for this time.
     */
    DIFFERENCE_MS = 1000,
    /* While clients wait, a question is repeated after a quarter of the time so far, within these limits. */
    AGAIN_MIN_MS = 2,
    AGAIN_MAX_MS = 100,
    /* Rule 4: how long a node that has left may take new requests, and how long the others wait for that. */
    LAST_REQUESTS_MS = 1000,
    LEFT_WAIT_MS = 1500,
    WITHOUT_QUORUM_MS = 500, /* rule 3: how long a node without a quorum relies on an answer */
};

/* The flags of struct rules_standing. */
enum {
    STANDING_VALID = 1,
    STANDING_SERVES = 2,    /* it holds granules, and their leases have not expired */
    STANDING_CURRENT = 4,   /* it is not behind */
    STANDING_KNOWS_YOU = 8, /* the asking node lives by its view */
    STANDING_SAVED = 16,    /* it is not writing its file of settings */
    STANDING_HAS_FILE = 32,
    STANDING_MEMBERS_ONLY = 64, /* see control_grants_only_to_members() */
};

/* What this node knows about one process to which a link has been up. */
struct peer {
    struct node_id id;
    uint64_t boots;
    UT_hash_handle hh;
    bool asking, has_failed;
    uint64_t told;               /* the generation of this node's rules that it has confirmed; 0: none */
    struct rules_summary theirs; /* generation 0: not known */
    /* The last answer: when it came, what it said, and what the question had. */
    instant asked, answered;
    struct rules_standing standing;
    uint64_t change, lapses;
};

struct rule_news {
    pthread_mutex_t lock; /* for the peers. No other lock is taken while it is held */
    struct peer *peers;
    uint64_t lapses;         /* how often this node has fallen behind */
    uint64_t lapsed_for;     /* the version of the routes that have caused the last time */
    _Atomic bool is_due;     /* worker 0 has to look before its next tick */
    _Atomic bool had_quorum; /* at the last tick */
    /* In ticks: when this node has left, and when another one last ceased to be a member. 0: never */
    _Atomic int64_t left_ms, other_left_ms;
    /* Only for worker 0: */
    instant differs_since[KEY_RULES]; /* ms 0: all nodes agree */
    instant waits_since;              /* for a confirmation, or to catch up; ms 0: it does not */
    struct timer timer;
    instant last_behind;      /* when it was last behind */
    uint64_t password_serial; /* of the last requirepass that all nodes are known to have */
};

/* A call that is under way. Its peer may be removed meanwhile. */
struct asking {
    struct worker *worker;
    struct node_id id;
    uint64_t boots;
    uint64_t generation, change, lapses;
    instant asked;
};

struct rule_news *rule_news_new(void)
{
    struct rule_news *n = calloc(1, sizeof *n);

    if (n != NULL)
        pthread_mutex_init(&n->lock, NULL);
    return n;
}

/* ---- peers ---- */

static struct peer *find(const struct rule_news *n, const struct node_id *id)
{
    struct peer *p;

    HASH_FIND(hh, n->peers, id, sizeof *id, p);
    return p;
}

/* Returns NULL if the node is unknown, or has another process. */
static struct peer *find_process(const struct rule_news *n, const struct node_id *id, uint64_t boots)
{
    struct peer *p = find(n, id);

    return p != NULL && p->boots == boots ? p : NULL;
}

/* Removes the processes that do not live by this view, or all if it is NULL. */
static void forget_gone(struct rule_news *n, const struct view *view)
{
    struct peer *next;

    for (struct peer *p = n->peers; p != NULL; p = next) {
        uint16_t member = view != NULL ? view_find(view, &p->id) : NOBODY;

        next = p->hh.next;
        if (member != NOBODY && view_lives(view, member) && routes_boots(&view->members[member]) == p->boots)
            continue;
        HASH_DEL(n->peers, p);
        free(p);
    }
}

void rule_news_free(struct rule_news **news)
{
    struct rule_news *n = *news;

    *news = NULL;
    if (n == NULL)
        return;
    forget_gone(n, NULL);
    pthread_mutex_destroy(&n->lock);
    free(n);
}

/* Returns NULL if memory is short. */
static struct peer *add(struct rule_news *n, const struct view_member *m)
{
    struct peer *p = malloc(sizeof *p);

    if (p == NULL)
        return NULL;
    *p = (struct peer){.id = m->id, .boots = routes_boots(m)};
    HASH_ADD(hh, n->peers, id, sizeof p->id, p);
    if (p->hh.tbl != NULL)
        return p;
    free(p);
    return NULL;
}

/* Returns NULL if the link to a new process is not up yet, or if memory is short. */
static struct peer *find_or_add(struct worker *w, struct rule_news *n, uint16_t member)
{
    const struct view_member *m = &w->routes.routes->view->members[member];
    struct peer *p = find(n, &m->id);

    return p == NULL && link_is_up(links_to(w->links, member)) ? add(n, m) : p;
}

/* Messages over different links can overtake each other. */
static void note_rules(struct peer *p, const struct rules_summary *theirs)
{
    if (theirs->generation > p->theirs.generation)
        p->theirs = *theirs;
}

bool rule_news_has_compared(struct server *server, const struct view_member *m)
{
    LOCKED(&server->rule_news->lock);
    const struct peer *p = find_process(server->rule_news, &m->id, routes_boots(m));

    return p != NULL && p->told != 0;
}

enum peer_standby rule_news_standby_of(struct server *server, const struct view_member *m)
{
    LOCKED(&server->rule_news->lock);
    const struct peer *p = find_process(server->rule_news, &m->id, routes_boots(m));

    if (p == NULL || p->theirs.generation == 0)
        return PEER_STANDBY_UNKNOWN;
    return p->theirs.digests[KEY_RULE_STANDBY] != 0 ? PEER_HAS_STANDBY : PEER_LACKS_STANDBY;
}

/* ---- differences ---- */

/* Returns how many nodes have another value for this rule. Writes the address of one of them. */
static unsigned count_differing(struct rule_news *n, const struct view *view, unsigned rule, uint64_t digest,
                                char address[ADDRESS_TEXT_MAX])
{
    unsigned nodes = 0;
    LOCKED(&n->lock);

    for (const struct peer *p = n->peers; p != NULL; p = p->hh.next) {
        bool is_known = rule == KEY_RULE_USERS ? p->theirs.digests[rule] != 0 : p->theirs.generation != 0;

        if (is_known && p->theirs.digests[rule] != digest && nodes++ == 0)
            routes_address(&view->members[view_find(view, &p->id)], address); /* see forget_gone() */
    }
    return nodes;
}

static void report_differences(struct worker *w, const struct view *view)
{
    struct rule_news *n = w->server->rule_news;
    struct rules_summary own = key_rules_summary(w->server);

    for (unsigned rule = 0; rule < KEY_RULES; rule++) {
        char address[ADDRESS_TEXT_MAX] = "";
        unsigned nodes = count_differing(n, view, rule, own.digests[rule], address);
        instant *began = &n->differs_since[rule];

        if (began->ms != 0 && (nodes == 0 || since(w->steady, *began).ms >= DIFFERENCE_MS))
            key_rules_differ(w->server, rule, nodes, address);
        if (nodes == 0 || began->ms == 0)
            *began = nodes > 0 ? w->steady : (instant){0};
    }
}

/* ---- being behind ---- */

static bool is_behind(const struct server *server)
{
    return atomic_load(&server->modes) & SERVER_BEHIND;
}

static void look_soon(struct server *server)
{
    server->rule_news->is_due = true;
    worker_wake(server->workers[0]);
}

static void fall_behind(struct server *server, uint64_t routes_version)
{
    LOCKED(&server->rule_news->lock);

    server->rule_news->lapses++;
    server->rule_news->lapsed_for = MAX(routes_version, server->rule_news->lapsed_for);
    atomic_fetch_or(&server->modes, SERVER_BEHIND);
    look_soon(server);
}

static bool holds_granules(const struct view *view, uint16_t member)
{
    unsigned g = 0;

    while (g < view->rules.granules && view->holder[g] != member)
        g++;
    return member != NOBODY && g < view->rules.granules;
}

static bool all_granules_have_holders(const struct view *view)
{
    unsigned g = 0;

    while (g < view->rules.granules && view_lives(view, view->holder[g]))
        g++;
    return g == view->rules.granules;
}

static bool lease_is_over(const struct server *server)
{
    return serving_is_over(&server->serving, serving_term(&server->serving));
}

static bool serves(const struct server *server, const struct routes *r)
{
    return holds_granules(r->view, r->self) && !lease_is_over(server);
}

/* Returns true if neither a lease nor the voters would tell this node that it is cut off. */
static bool relies_on_others(const struct server *server, const struct routes *r)
{
    return serving_is_strict(&server->serving) && r->self != NOBODY && !holds_granules(r->view, r->self) &&
           !(server->rule_news->had_quorum && control_has_quorum(server->control));
}

static bool meets_node(const struct routes *before, const struct routes *next)
{
    for (uint16_t i = 0; i < next->view->member_count; i++) {
        if (view_lives(next->view, i) &&
            !view_lives(before->view, view_find(before->view, &next->view->members[i].id)))
            return true;
    }
    return false;
}

/* A node that leaves gives its granules to nodes that see it, and these soon stop answering it. So it falls
 * behind only after a fault. */
static bool may_miss_changes(const struct routes *before, const struct routes *next)
{
    bool held = holds_granules(before->view, before->self), holds = holds_granules(next->view, next->self);

    if (next->self == NOBODY || holds)
        return holds && !held;
    if (next->view->members[next->self].state == VIEW_ACTIVE)
        return held || meets_node(before, next);
    return meets_node(next, before) && !all_granules_have_holders(next->view);
}

void rule_news_follow(struct server *server, const struct routes *before, const struct routes *next)
{
    if (before != NULL && meets_node(next, before))
        server->rule_news->other_left_ms = clock_ticks_ms();
    if (before != NULL && before->self != NOBODY && next->self == NOBODY)
        server->rule_news->left_ms = clock_ticks_ms();
    if (before == NULL || may_miss_changes(before, next))
        fall_behind(server, before != NULL ? atomic_load(&server->routes)->version + 1 : 0);
    else if (is_behind(server))
        look_soon(server);
}

/* After a freeze, a worker may run before the control thread has noticed anything. Its tick is overdue then.
 * A node without granules has no lease that could expire, so the length of the freeze decides. If the node
 * is behind already, the answers from before the freeze must not count. */
void rule_news_check_lease(struct worker *w)
{
    const struct routes *r = w->routes.routes;
    int64_t overdue_ms = w->ticks_ms - w->next_tick_ms, left_ms = w->server->rule_news->left_ms;
    bool was_frozen = overdue_ms > w->server->options.cluster_lease_ms / 4, may_miss;

    if (r == NULL || (is_behind(w->server) && !was_frozen))
        return;
    if (left_ms != 0)
        may_miss = w->ticks_ms - left_ms > LAST_REQUESTS_MS &&
                   (!w->server->stopping || overdue_ms > (LEFT_WAIT_MS - LAST_REQUESTS_MS) / 2);
    else
        may_miss = lease_is_over(w->server) || (was_frozen && !holds_granules(r->view, r->self));
    if (may_miss)
        fall_behind(w->server, 0);
}

/* ---- standing ---- */

/* A restarted node knows nothing of what its last process has confirmed. */
static uint64_t digest_of_members(const struct view *view)
{
    uint64_t digest = 0;

    for (uint16_t i = 0; i < view->member_count; i++) {
        const struct view_member *m = &view->members[i];

        if (view_lives(view, i))
            digest = XXH3_64bits_withSeed(&m->id, sizeof m->id, digest + routes_boots(m));
    }
    return digest;
}

static bool grants_only_to_members(const struct server *server, const struct routes *r)
{
    return serving_is_strict(&server->serving) && control_view_has_quorum(server->control, r->view) &&
           control_grants_only_to_members(server->control);
}

static struct rules_standing own_standing(struct server *server, const struct node_id *asker)
{
    const struct routes *r = routes_pin_current(server);
    struct rules_standing s = {.flags = STANDING_VALID};

    if (r != NULL) {
        s.flags |= !is_behind(server) && !relies_on_others(server, r) ? STANDING_CURRENT : 0;
        s.members = digest_of_members(r->view);
        s.flags |= serves(server, r) ? STANDING_SERVES : 0;
        s.flags |= grants_only_to_members(server, r) ? STANDING_MEMBERS_ONLY : 0;
        s.flags |= view_lives(r->view, view_find(r->view, asker)) ? STANDING_KNOWS_YOU : 0;
    }
    routes_unpin(&r);
    LOCKED(&server->options_lock);
    s.flags |= settings_are_saved(server) ? STANDING_SAVED : 0;
    s.flags |= settings_have_file(server) ? STANDING_HAS_FILE : 0;
    return s;
}

/* A node of 0.4.0 says nothing about itself, so any answer has to do. */
static bool says(const struct peer *p, unsigned flags)
{
    return p->told != 0 && (p->standing.flags == 0 || (p->standing.flags & flags) == flags);
}

/* What worker 0 is waiting for. */
struct wanted {
    const struct routes *routes;
    uint64_t generation, members;
    uint64_t change; /* this node's last one */
    bool is_unconfirmed, is_behind;
    bool relies_on_voters; /* the second way of rule 1 is tried, too */
    instant ask_again; /* an answer that was not enough must be this old before the question is repeated */
};

static bool agrees(const struct peer *p, const struct wanted *want)
{
    return p != NULL && says(p, STANDING_SAVED) &&
           (p->standing.flags == 0 || p->standing.members == want->members);
}

static bool serves_its_part(const struct peer *p, const struct wanted *want, uint16_t member)
{
    return !holds_granules(want->routes->view, member) || says(p, STANDING_SERVES);
}

static bool has_answered_since_lapse(const struct rule_news *n, const struct peer *p)
{
    return p != NULL && p->lapses == n->lapses && says(p, STANDING_KNOWS_YOU);
}

/* Rule 3. A node that is cut off sees no living members, so it also needs a sign that there is a majority. */
static void catch_up(struct server *server, const struct routes *r)
{
    struct rule_news *n = server->rule_news;
    bool all = !serving_is_strict(&server->serving) ||
               (control_view_has_quorum(server->control, r->view) &&
                (holds_granules(r->view, r->self) ? serves(server, r) : all_granules_have_holders(r->view)));
    /* A node without granules may reach their holders only through others. */
    unsigned authority = STANDING_CURRENT | (holds_granules(r->view, r->self) ? STANDING_SERVES : 0);
    bool one = false;
    LOCKED(&n->lock);

    for (uint16_t i = 0; i < r->view->member_count; i++) {
        const struct peer *p = find(n, &r->view->members[i].id);

        if (i == r->self || !view_lives(r->view, i))
            continue;
        all &= has_answered_since_lapse(n, p);
        one |= has_answered_since_lapse(n, p) && p->standing.flags != 0 && says(p, authority);
    }
    /* The control thread counts a lapse before it publishes the routes that have caused it. */
    if (one || (all && n->lapsed_for <= r->version))
        atomic_fetch_and(&server->modes, ~(unsigned)SERVER_BEHIND);
    n->last_behind = clock_steady();
}

/* Rule 1. Returns the last change that is confirmed, or 0. *all_save: all nodes have it in a file. */
static uint64_t confirmed_change(struct server *server, const struct wanted *want, bool *all_save)
{
    const struct routes *r = want->routes;
    uint64_t change = want->change;
    int64_t left_ms = server->rule_news->other_left_ms;
    bool all_served = all_granules_have_holders(r->view);
    /* The two leases of which each node speaks must have one lease in common. */
    instant recent = {clock_steady().ms - server->options.cluster_lease_ms / 2};
    bool members_only = want->relies_on_voters && grants_only_to_members(server, r);
    LOCKED(&server->rule_news->lock);

    if (is_behind(server) || lease_is_over(server) ||
        (left_ms != 0 && clock_ticks_ms() - left_ms < LEFT_WAIT_MS))
        return 0;
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        const struct peer *p = find(server->rule_news, &r->view->members[i].id);

        if (i == r->self || !view_lives(r->view, i))
            continue;
        if (!agrees(p, want))
            return 0;
        all_served &= serves_its_part(p, want, i);
        members_only &= says(p, STANDING_MEMBERS_ONLY) && !is_before(p->asked, recent);
        change = MIN(change, p->change);
        *all_save &= (p->standing.flags & STANDING_HAS_FILE) != 0;
    }
    return all_served || members_only ? change : 0;
}

static void confirm(struct server *server, const struct wanted *want)
{
    struct rule_news *n = server->rule_news;
    bool all_save = true;
    uint64_t change = confirmed_change(server, want, &all_save);
    LOCKED(&server->options_lock);
    struct setting_version password = settings_version(server, "requirepass");

    if (!settings_are_saved(server))
        return;
    settings_confirm(server, change);
    if (change == settings_last_shared_change(server) && all_save && password.scope == SCOPE_CLUSTER &&
        password.serial != n->password_serial && !password_is_hashed(slice_of(server->options.requirepass))) {
        n->password_serial = password.serial;
        control_password_is_agreed(server->control);
    }
}

/* ---- exchanging ---- */

enum peer_status rule_news_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    struct rule_news *n = w->server->rule_news;
    struct rules_summary theirs;
    struct rules_standing standing;
    struct peer *p;

    if (!key_rules_take(w, q->body, &theirs))
        return PEER_OVERLOADED;
    standing = own_standing(w->server, q->from); /* first, so that the message has all that it promises */
    (void)key_rules_put(w->server, out);
    key_rules_put_standing(out, standing);
    LOCKED(&n->lock);
    if ((p = find(n, q->from)) != NULL)
        note_rules(p, &theirs);
    return PEER_OK;
}

static void note_answer(const struct asking *a, const struct call_answer *answer)
{
    struct rule_news *n = a->worker->server->rule_news;
    struct rules_summary theirs;
    bool has_rules = answer->end == CALL_ANSWERED && key_rules_take(a->worker, answer->bytes, &theirs);
    LOCKED(&n->lock);
    struct peer *p = find_process(n, &a->id, a->boots);

    n->is_due = true;
    if (p == NULL)
        return;
    p->asking = false;
    p->answered = a->worker->steady;
    if ((p->has_failed = !has_rules))
        return;
    p->asked = a->asked;
    p->told = a->generation;
    p->change = a->change;
    p->lapses = a->lapses;
    p->standing = theirs.standing;
    note_rules(p, &theirs);
}

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    (void)call;
    note_answer(arg, answer);
    free(arg);
}

static bool is_to_be_asked(const struct rule_news *n, const struct peer *p, const struct wanted *want,
                           uint16_t member)
{
    bool has_news = p->told != want->generation || (want->is_unconfirmed && p->change < want->change) ||
                    (want->is_behind && p->lapses != n->lapses);
    bool is_awaited = want->is_behind ||
                      (want->is_unconfirmed &&
                       (want->relies_on_voters || !agrees(p, want) || !serves_its_part(p, want, member)));

    if (p->asking)
        return false;
    return (has_news && !p->has_failed) ||
           ((has_news || is_awaited) && !is_before(want->ask_again, p->answered));
}

/* Returns true if some peer has to be asked. Sends `message` to them unless it has no data. */
static bool ask_all(struct worker *w, const struct wanted *want, struct slice message)
{
    const struct routes *r = want->routes;
    struct rule_news *n = w->server->rule_news;
    bool some = false;
    LOCKED(&n->lock);

    for (uint16_t i = 0; i < r->view->member_count; i++) {
        struct peer *p = i != r->self && view_lives(r->view, i) ? find_or_add(w, n, i) : NULL;
        struct call_options o = {.kind = PEER_RULES, .max_wait_ms = MAX_WAIT_MS, .done = on_answer};
        struct asking *a;

        if (p == NULL || !is_to_be_asked(n, p, want, i))
            continue;
        some = true;
        if (message.data == NULL || (o.arg = a = malloc(sizeof *a)) == NULL)
            continue;
        *a = (struct asking){w, p->id, p->boots, want->generation, want->change, n->lapses, w->steady};
        if (!(p->asking = call_message(w, i, message, &o) != NULL))
            free(a);
    }
    return some;
}

static void put_question(struct server *server, struct out *to)
{
    (void)key_rules_put(server, to);
    key_rules_put_standing(to, (struct rules_standing){.flags = STANDING_VALID});
}

static void on_timer(struct timer *timer)
{
    ((struct rule_news *)((uintptr_t)timer - offsetof(struct rule_news, timer)))->is_due = true;
}

static void exchange(struct worker *w, const struct routes *r, uint64_t change)
{
    struct server *server = w->server;
    struct rule_news *n = server->rule_news;
    int64_t waited_ms = n->waits_since.ms != 0 ? since(w->steady, n->waits_since).ms : 0;
    int64_t pause_ms = MAX(AGAIN_MIN_MS, MIN(waited_ms / 4, AGAIN_MAX_MS));
    struct wanted want = {.routes = r,
                          .generation = key_rules_summary(server).generation,
                          .members = digest_of_members(r->view),
                          .change = change,
                          .relies_on_voters = waited_ms >= AGAIN_MAX_MS && grants_only_to_members(server, r),
                          .ask_again = {w->steady.ms - pause_ms}};
    struct out message = {0};

    if (is_behind(server))
        catch_up(server, r);
    if (server->settings_spread < change)
        confirm(server, &want);
    want.is_behind = is_behind(server);
    want.is_unconfirmed = server->settings_spread < change;
    if (ask_all(w, &want, (struct slice){0})) {
        put_question(server, &message);
        if (!message.failed)
            (void)ask_all(w, &want, (struct slice){message.data, message.len});
        out_free(&message);
    }
    if (!want.is_behind && !want.is_unconfirmed) {
        n->waits_since = (instant){0};
        return;
    }
    n->waits_since = n->waits_since.ms != 0 ? n->waits_since : w->steady;
    n->timer.fire = on_timer;
    if (pause_ms < AGAIN_MAX_MS) /* later, the ticks are enough */
        (void)timers_set(&w->timers, &n->timer, after(w->steady, (span){pause_ms}));
}

/* Releases the replies that only wait for the file. Returns the number of the last change for the cluster. */
static uint64_t note_saved(struct server *server)
{
    LOCKED(&server->options_lock);

    if (!settings_are_saved(server)) {
        server->rule_news->is_due = true; /* the writing thread wakes this worker */
    } else if (server->settings_saved < settings_last_change(server)) {
        server->settings_saved = settings_last_change(server);
        server_wake_holders(server, NULL);
    }
    return settings_last_shared_change(server);
}

static void look(struct worker *w, bool reports)
{
    struct rule_news *n = w->server->rule_news;
    const struct routes *r;
    uint64_t change;

    n->is_due = false;
    change = note_saved(w->server);
    if (w->links == NULL || w->server->control == NULL)
        return;
    routes_enter(w->server, &w->routes);
    if ((r = w->routes.routes) != NULL && r->self != NOBODY) {
        pthread_mutex_lock(&n->lock);
        forget_gone(n, r->view);
        pthread_mutex_unlock(&n->lock);
        exchange(w, r, change);
        if (reports)
            report_differences(w, r->view);
    }
    routes_leave(&w->routes);
}

void rule_news_turn(struct worker *w)
{
    if (atomic_load_explicit(&w->server->rule_news->is_due, memory_order_relaxed))
        look(w, false);
}

/* A node without granules has no lease that could expire while it is cut off. */
static void check_quorum(struct server *server, instant now)
{
    struct rule_news *n = server->rule_news;
    bool has_quorum = server->control != NULL && control_has_quorum(server->control);
    const struct routes *r = routes_pin_current(server);
    bool is_outdated = r != NULL && !is_behind(server) && relies_on_others(server, r) &&
                       (has_quorum || since(now, n->last_behind).ms > WITHOUT_QUORUM_MS);

    routes_unpin(&r);
    if (is_outdated || (n->had_quorum && !has_quorum))
        fall_behind(server, 0);
    n->had_quorum = has_quorum;
}

void rule_news_tick(struct worker *w)
{
    settings_tick(w->server, w->steady);
    check_quorum(w->server, w->steady);
    look(w, true);
}

/* ---- commands ---- */

static bool has_new_options(struct server *server)
{
    LOCKED(&server->options_lock);

    return settings_have_new_options(server);
}

/* The client's worker sends an option at once, so that the next requests of a pipeline find it at any node.
 * Users need no such hurry, because a forwarded request brings the rights of its user. */
void rule_news_tell(struct exec *x)
{
    const struct routes *r = x->worker->routes.routes;
    struct call_options o = {.kind = PEER_RULES, .max_wait_ms = MAX_WAIT_MS};
    struct out rules = {0};

    look_soon(x->server);
    if (r == NULL || !settings_are_shared_by(x) || !has_new_options(x->server))
        return;
    put_question(x->server, &rules);
    for (uint16_t i = 0; i < r->view->member_count && !rules.failed; i++) {
        if (i != r->self && view_lives(r->view, i))
            (void)call_message(x->worker, i, (struct slice){rules.data, rules.len}, &o);
    }
    out_free(&rules);
}
