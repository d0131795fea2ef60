/* protect_rules.c - applies new rules of the option herd-protect, and frees the old ones. */
#include <stdlib.h>

#include "server/base/gate.h"
#include "server/herd/moves/moving_loads.h"
#include "server/herd/open_misses.h"
#include "server/nodes/control/routes.h"
#include "server/herd/herd_inside.h"
#include "server/herd/refresh.h"
#include "server/store/eviction/policy.h"

static bool is_named(const struct herd_rules *rules, const struct tally *t)
{
    for (unsigned i = 0; rules != NULL && i < rules->len; i++) {
        if (rules->rules[i].tally == t)
            return true;
    }
    return false;
}

/* Returns the statistics for a pattern. They are kept when the option changes, as long as a rule has the same
 * pattern. */
static struct tally *find_tally(struct herd *h, const struct herd_rules *fresh, const struct herd_rules *old,
                                const char *glob)
{
    struct tally *unused = NULL;

    for (unsigned i = 0; i < TALLIES; i++) {
        struct tally *t = &h->tallies[i];
        bool is_idle =
            !is_named(fresh, t) && !is_named(old, t) && h->retired == NULL && tally_get(&t->parked_now) == 0;

        if (strcmp(t->glob, glob) == 0)
            return t;
        if (unused == NULL && (is_idle || t->glob[0] == '\0'))
            unused = t;
    }
    if (unused == NULL)
        return NULL;
    tally_reset(unused);
    limit_free(&unused->limit);
    memcpy(unused->glob, glob, strlen(glob) + 1);
    return unused;
}

/* Timeouts with an earlier `park` say nothing about the new one. */
static void note_new_park(const struct herd_rule *rule, const struct herd_rules *old)
{
    rule->tally->names_park = rule->names_park;
    for (unsigned i = 0; old != NULL && i < old->len; i++) {
        if (old->rules[i].tally == rule->tally && old->rules[i].park_ms == rule->park_ms)
            return;
    }
    rule->tally->disconnected_before = tally_get(&rule->tally->disconnected);
    rule->tally->parked_before = tally_get(&rule->tally->parked);
}

/* Provides the tables and statistics that the new rules need. Returns NULL, or the reason why it failed. */
static const char *prepare(struct herd *h, struct herd_rules *fresh, const struct herd_rules *old)
{
    /* The tables exist until the server ends, because other workers may still use them. */
    if (((fresh->automatic || fresh->len > 0) && h->fetching == NULL &&
         (h->fetching = fetching_new()) == NULL) ||
        (fresh->measures && h->fetch_times == NULL && (h->fetch_times = fetch_times_new()) == NULL))
        return "out of memory";
    for (unsigned i = 0; i < fresh->len; i++) {
        struct herd_rule *rule = &fresh->rules[i];

        if ((rule->tally = find_tally(h, fresh, old, rule->glob)) == NULL)
            return "the figures of former rules are still in use; try again";
        if (rule->fetches > 0 && rule->tally->limit == NULL && (rule->tally->limit = limit_new()) == NULL)
            return "out of memory";
    }
    return NULL;
}

/* Rules with the same pattern share a limit. The first of them sets it, because the others never match. */
static void set_limits(const struct herd_rules *rules)
{
    for (unsigned i = rules->len; i-- > 0;) {
        const struct herd_rule *rule = &rules->rules[i];

        if (rule->tally->limit != NULL)
            limit_set(rule->tally->limit, rule->fetches);
    }
}

/* Tells each limit which part of it belongs to this node. */
static void share_limits(struct server *server, const struct herd_rules *rules)
{
    const struct routes *routes = routes_pin_current(server);
    unsigned before = 0, with = routes == NULL ? SLOTS : 0;

    for (unsigned i = 0; routes != NULL && routes->self != NOBODY && i < SLOTS; i++) {
        before += routes->view->holder[routes_granule(routes, i)] < routes->self;
        with += routes->view->holder[routes_granule(routes, i)] <= routes->self;
    }
    routes_unpin(&routes);
    for (unsigned i = 0; i < rules->len; i++) {
        if (rules->rules[i].fetches > 0)
            limit_share(rules->rules[i].tally->limit, before, with);
    }
}

/* Publishes new rules. The old ones are kept, because other workers may still use them. */
static void put_into_effect(struct server *server, struct herd_rules *fresh)
{
    struct herd_rules *old = (struct herd_rules *)(uintptr_t)herd_rules_now(server);
    bool needed = fresh->automatic || fresh->len > 0;

    if (fresh->len == 0 && !fresh->measures) {
        free(fresh);
        fresh = NULL;
    }
    atomic_store_explicit(&server->herd_rules, fresh, memory_order_release);
    server->herd_shaper =
        (struct store_shaper){.shape = herd_shape, .changed = refresh_cancel, .arg = server};
    store_shape(server->store, fresh != NULL ? &server->herd_shaper : NULL);
    atomic_store_explicit(&server->herd_fetching, needed ? server->herd->fetching : NULL,
                          memory_order_release);
    if (old != NULL) {
        old->next = server->herd->retired;
        server->herd->retired = old;
    }
}

static void follow_lease_max(struct server *server)
{
    struct fetching *f = atomic_load_explicit(&server->herd_fetching, memory_order_acquire);

    if (f != NULL)
        f->forgotten->longest_ms = option_live(&server->options, lease_max_ms);
}

const char *protect_apply(struct server *server)
{
    static thread_local char why[RULES_ERROR_MAX];
    struct herd_rules *fresh = malloc(sizeof *fresh);
    const char *problem = why;

    if (fresh == NULL)
        return "out of memory";
    if (rules_parse(server->options.herd_protect, fresh, why)) {
        fresh->measures = policy_wants_costs(server->options.maxmemory_policy);
        problem = prepare(server->herd, fresh, herd_rules_now(server));
    }
    if (problem != NULL) {
        free(fresh);
        return problem;
    }
    for (unsigned i = 0; i < fresh->len; i++)
        note_new_park(&fresh->rules[i], herd_rules_now(server));
    server->herd->disconnected = 0; /* other keys may be without a rule now */
    set_limits(fresh);
    if (fresh->limits)
        share_limits(server, fresh);
    put_into_effect(server, fresh);
    follow_lease_max(server);
    return NULL;
}

static void free_all(struct herd_rules *rules)
{
    while (rules != NULL) {
        struct herd_rules *next = rules->next;

        free(rules);
        rules = next;
    }
}

/* Wakes waiting requests, because places also become free when a fetch takes too long, and nothing reports
 * this. Only worker 0 frees old rules, so it can use the rules here outside of a batch. */
static void update_limits(struct server *server, instant steady)
{
    const struct herd_rules *rules = herd_rules_now(server);

    if (rules == NULL || !rules->limits)
        return;
    share_limits(server, rules);
    for (unsigned i = 0; i < rules->len; i++) {
        struct limit *limit = rules->rules[i].fetches > 0 ? rules->rules[i].tally->limit : NULL;
        struct limit_stats f;

        if (limit == NULL)
            continue;
        f = limit_stats(limit, steady);
        if (f.places > f.taken)
            herd_call_next(server, limit, steady, f.places - f.taken);
    }
}

/* Rules are only used inside batches. So after the gate was closed once, no worker uses old rules any more.
 * CONFIG SET cannot do this itself, because other workers may be inside their batches and wait for the lock
 * of the options. */
void protect_tick(struct server *server, instant steady)
{
    bool has_retired;

    update_limits(server, steady);
    follow_lease_max(server);
    loads_follow_members(server, steady);
    open_misses_tidy(server->herd->open_misses,
                     after(steady, (span){-option_live(&server->options, lease_max_ms)}));
    advice_log(&server->herd->advice);
    pthread_mutex_lock(&server->options_lock);
    has_retired = server->herd->retired != NULL;
    pthread_mutex_unlock(&server->options_lock);
    if (!has_retired)
        return;
    (void)gate_enter(server->gate, 0);
    gate_close(server->gate, 0);
    pthread_mutex_lock(&server->options_lock);
    free_all(server->herd->retired);
    server->herd->retired = NULL; /* only now may find_tally() free their limits */
    pthread_mutex_unlock(&server->options_lock);
    gate_open(server->gate, 0);
    gate_leave(server->gate, 0);
}

void protect_note_restart(struct server *server)
{
    if (herd_rules_now(server) != NULL && server->herd->fetching != NULL)
        server->herd->fetching->restarted_until_ms = clock_steady().ms + server->options.lease_max_ms;
}

void protect_free(struct server *server)
{
    free_all(server->herd->retired);
    free_all((struct herd_rules *)(uintptr_t)herd_rules_now(server));
}
