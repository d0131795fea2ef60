/* terms.c - computes until when the workers may serve keys, from the serving leases of all granules.
 *
 * The node asks for all leases together, so they end at nearly the same time, and the workers only need
 * the earliest end. Only the granules in the workers' current routes count. If the lease of a granule has
 * ended, and routes without this granule are not published yet, the workers must not send any replies. */
#include "server/nodes/control/control_inside.h"
#include "server/nodes/control/routes.h"

static void follow_routes(struct control *c, const struct routes *r)
{
    if (r->version == c->served_version)
        return;
    c->served_version = r->version;
    c->served_count = 0;
    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        if (r->holders[g] == ROUTE_HERE)
            c->served[c->served_count++] = (uint16_t)g;
        else
            c->terms[g] = TERM_ELSEWHERE;
    }
}

/* for a node that serves nothing: it only forwards requests, which needs no lease */
enum { NOTHING_HELD_US = 1000 * 1000 * 1000 };

struct lease_summary {
    int64_t first_end_us;
    bool runs; /* some lease */
    /* A granule that was served at the last check, and is still served, has lost its lease or got it again.
     */
    bool has_changed;
};

/* Remembers the new states. */
static struct lease_summary sum_up(struct control *c, int64_t now)
{
    struct lease_summary sum = {.first_end_us = now + NOTHING_HELD_US};

    for (unsigned i = 0; i < c->served_count; i++) {
        unsigned g = c->served[i];
        enum term was = c->terms[g];

        c->terms[g] = c->until_us[g] != 0 ? TERM_RUNS : TERM_OVER;
        sum.has_changed |= was != TERM_ELSEWHERE && was != c->terms[g];
        sum.runs |= c->terms[g] == TERM_RUNS;
        if (c->until_us[g] < sum.first_end_us)
            sum.first_end_us = c->until_us[g];
    }
    return sum;
}

static bool is_holder(const struct routes *r)
{
    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        if (r->view->holder[g] == r->self)
            return true;
    }
    return false;
}

/* A node that is back in contact may get no new lease for a long time: if it has no weight, for example on
 * probation, or if it has to wait for its granules. Answers from before the end of its leases prove
 * nothing. */
static bool needs_no_lease(const struct control *c, const struct routes *r)
{
    return r->self != NOBODY && (r->view->members[r->self].weight == 0 || !is_holder(r)) &&
           cluster_hears_voters(c->cluster) && cluster_heard_voters_since(c->cluster, c->cut_off_us);
}

void terms_look(struct control *c)
{
    struct serving *serving = &c->server->serving;
    const struct transport seam = real_transport_seam(c->transport);
    const struct routes *r = atomic_load(&c->server->routes); /* only this thread replaces the routes */
    struct clock_sample from;
    struct lease_summary sum;
    int64_t now;

    if (!cluster_is_bound(c->cluster)) {
        if (serving_is_strict(serving))
            memset(c->terms, 0, sizeof c->terms);
        atomic_store_explicit(&serving->cut_off, false, memory_order_relaxed);
        atomic_store_explicit(&serving->strict, false, memory_order_release);
        return;
    }
    if (r == NULL)
        return;
    clock_sample_now(&from);
    now = seam.now_us(seam.ctx);
    follow_routes(c, r);
    sum = sum_up(c, now);
    if (sum.has_changed)
        serving_lapsed(serving);
    if (sum.has_changed && !sum.runs)
        c->cut_off_us = now;
    if (sum.has_changed || sum.runs || cluster_is_stranded(c->cluster))
        atomic_store_explicit(&serving->cut_off, !sum.runs, memory_order_relaxed);
    else if (serving_is_cut_off(serving) && needs_no_lease(c, r))
        atomic_store_explicit(&serving->cut_off, false, memory_order_relaxed);
    serving_extend(serving, &from, sum.first_end_us > now ? sum.first_end_us - now : 0);
    /* a thread that reads `strict` as true then also sees the end of the leases */
    atomic_store_explicit(&serving->strict, true, memory_order_release);
}

void terms_leased(void *owner, const int64_t *until_us)
{
    struct control *c = owner;
    const struct cluster_state *state = cluster_state(c->cluster);

    memcpy(c->until_us, until_us, state->view->rules.granules * sizeof *until_us);
    terms_look(c);
}
