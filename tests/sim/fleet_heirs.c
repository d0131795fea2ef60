#include "tests/sim/fleet_heirs.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/cluster_inside.h"
#include "cluster/heir.h"
#include "server/base/check.h"

#define PATIENCE_US FLEET_SECOND

struct fleet_estate {
    struct fleet_estate *older;
    struct holder holder;
    bool is_closed, is_deleted, is_second;
    uint32_t strikes;
    struct bequest *will;
    unsigned *value;
};

struct fleet_legacy {
    enum legacy kind;
    const struct fleet_estate *estate;
};

struct fleet_standby {
    /* As a holder. `estate` belongs to the heir, so it may be used only while that process runs. */
    struct fleet_estate *estate;
    unsigned heir, heir_boots;
    int64_t heard_us;
    bool is_striking;
    uint32_t strikes;
    /* As an heir. */
    struct fleet_estate *estates;
    struct fleet_legacy *legacies; /* for each granule */
    /* As a taker: for each node, the count of strikes that came with its last answer. */
    uint32_t *strikes_of;
};

static unsigned granules_of(const struct fleet *f)
{
    return f->options.rules.granules;
}

static void *zeroes(size_t count, size_t size)
{
    void *memory = calloc(count, size);

    CHECK(memory != NULL);
    return memory;
}

/* Returns the number of nodes if no node has this id. */
static unsigned node_with(const struct fleet *f, const struct node_id *id)
{
    unsigned i = 0;

    for (; i < f->count; i++) {
        struct node_id its = world_id(f->world, i);

        if (node_id_equals(&its, id))
            break;
    }
    return i;
}

static bool can_talk(const struct fleet *f, unsigned a, unsigned b)
{
    return b < f->count && f->nodes[b].standby != NULL && world_connects(f->world, a, b) &&
           world_connects(f->world, b, a);
}

/* ---- the heir ---- */

static struct fleet_estate *add_estate(struct fleet_node *heir, const struct fleet_node *of)
{
    struct fleet_estate *e = zeroes(1, sizeof *e);

    *e = (struct fleet_estate){.older = heir->standby->estates,
                               .holder = cluster_self(of->cluster),
                               .will = zeroes(granules_of(of->fleet), sizeof *e->will),
                               .value = zeroes(granules_of(of->fleet), sizeof *e->value)};
    return heir->standby->estates = e;
}

static struct fleet_estate *find_estate(const struct fleet_node *n, const struct holder *holder)
{
    struct fleet_estate *e = n->standby->estates;

    while (e != NULL && !holder_equals(&e->holder, holder))
        e = e->older;
    return e != NULL && !e->is_deleted ? e : NULL;
}

static bool on_bequest(void *owner, const struct holder *dead, unsigned g, struct bequest *out)
{
    struct fleet_estate *e = find_estate(owner, dead);

    if (e == NULL || e->will[g].lineage.number == 0)
        return false;
    e->is_closed = true;
    *out = e->will[g];
    out->is_second = e->is_second;
    out->strikes = e->strikes;
    return true;
}

static void on_inherits(void *owner, unsigned g, const struct holder *dead, enum legacy kind)
{
    struct fleet_node *n = owner;
    const struct fleet_estate *e = find_estate(n, dead);

    /* The claim must have come from this estate. Any other one may be outdated. */
    CHECK(kind == LEGACY_NONE || (e != NULL && e->is_closed && e->will[g].lineage.number > 0));
    n->standby->legacies[g] = (struct fleet_legacy){kind, kind != LEGACY_NONE ? e : NULL};
    n->fleet->legacies[kind]++;
}

static uint32_t on_strikes(void *owner, const struct holder *giver)
{
    const struct fleet_node *n = owner;
    unsigned node = node_with(n->fleet, &giver->id);

    return node < n->fleet->count ? n->standby->strikes_of[node] : 0;
}

/* ---- the items ---- */

static unsigned value_in(const struct fleet_legacy *legacy, unsigned g)
{
    return legacy->estate != NULL && legacy->estate->will[g].has_items ? legacy->estate->value[g] : 0;
}

void fleet_heirs_open(struct fleet_node *n, unsigned g, uint32_t items)
{
    const struct fleet_legacy *legacy = &n->standby->legacies[g];

    if (items == 0 || items != n->items[g])
        n->value[g] = 0;
    n->items[g] = items;
    if (legacy->kind == LEGACY_SERVED && value_in(legacy, g) != 0)
        n->value[g] = value_in(legacy, g);
}

static void pull(struct fleet_node *n, const struct cluster_state *state, unsigned g)
{
    struct fleet *f = n->fleet;
    unsigned from = node_with(f, &state->view->members[state->source[g]].id);
    const struct fleet_node *source = &f->nodes[from];
    const struct fleet_legacy *legacy;

    if (from != n->index && !can_talk(f, n->index, from))
        return;
    n->standby->strikes_of[from] = source->standby->strikes;
    if (n->pulls_until[g] > world_now_us(f->world))
        return;
    legacy = &source->standby->legacies[g];
    if (n->value[g] == 0)
        n->value[g] = source == n || legacy->kind == LEGACY_OFFERED ? value_in(legacy, g) : source->value[g];
    if (source == n)
        cluster_brought(n->cluster, (uint16_t)g);
    else
        cluster_pulled(n->cluster, (uint16_t)g);
}

static void read_and_write(struct fleet_node *n, unsigned g)
{
    struct fleet *f = n->fleet;

    if (f->trace && n->value[g] < f->written[g])
        printf("# %10.6f s node %u serves granule %u with value %u instead of %u\n",
               (double)world_now_us(f->world) / 1e6, n->index, g, n->value[g], f->written[g]);
    f->lost += n->value[g] == 0 && f->written[g] > 0;
    f->olds += n->value[g] > 0 && n->value[g] < f->written[g];
    n->value[g] = ++f->written[g];
}

/* ---- the holder ---- */

static void write_estate(const struct fleet_node *n, struct fleet_estate *e)
{
    cluster_will(n->cluster, e->will);
    for (unsigned g = 0; g < granules_of(n->fleet); g++) {
        e->will[g].has_items = e->will[g].items == n->items[g];
        e->value[g] = n->value[g];
    }
    e->strikes = n->standby->strikes;
}

static bool heir_runs(const struct fleet_node *n)
{
    const struct fleet_node *heir = &n->fleet->nodes[n->standby->heir];

    return heir->standby != NULL && heir->boots == n->standby->heir_boots;
}

static bool is_able(void *arg, uint16_t member)
{
    const struct fleet_node *n = arg;

    return can_talk(n->fleet, n->index,
                    node_with(n->fleet, &cluster_state(n->cluster)->view->members[member].id));
}

/* A working heir stays, even if another node has become the usual one. */
static void choose_heir(struct fleet_node *n)
{
    const struct cluster_state *state = cluster_state(n->cluster);
    struct fleet_standby *s = n->standby;
    uint16_t member = state->self != NOBODY ? view_heir(state->view, state->self, is_able, n) : NOBODY;

    if (member == NOBODY)
        return;
    s->heir = node_with(n->fleet, &state->view->members[member].id);
    s->heir_boots = n->fleet->nodes[s->heir].boots;
    s->estate = add_estate(&n->fleet->nodes[s->heir], n);
}

/* Returns true if changes can be settled now. */
static bool tend_heir(struct fleet_node *n)
{
    struct fleet_standby *s = n->standby;
    int64_t now = world_now_us(n->fleet->world);

    if (s->is_striking && !cluster_is_renamed(n->cluster))
        return false;
    s->is_striking = false;
    if (s->estate == NULL)
        choose_heir(n);
    if (s->estate == NULL ||
        (heir_runs(n) && !s->estate->is_closed && can_talk(n->fleet, n->index, s->heir))) {
        s->heard_us = now;
        return true;
    }
    if (now - s->heard_us >= PATIENCE_US) {
        s->estate = NULL;
        s->is_striking = true;
        s->strikes++;
        cluster_rename(n->cluster);
    }
    return false;
}

void fleet_heirs_step(struct fleet_node *n)
{
    const struct cluster_state *state = cluster_state(n->cluster);
    bool settles;

    if (!world_connects(n->fleet->world, n->index, n->index))
        return; /* it is frozen */
    settles = tend_heir(n);
    for (unsigned g = 0; settles && g < granules_of(n->fleet); g++) {
        if (!n->serves[g] || state->source[g] == SOURCE_AWAITED || !fleet_serves(n->fleet, n->index, g))
            continue;
        if (state->source[g] == NOBODY)
            read_and_write(n, g);
        else
            pull(n, state, g);
    }
    if (settles && n->standby->estate != NULL)
        write_estate(n, n->standby->estate);
    if (settles)
        cluster_will_is_known(n->cluster);
}

/* ---- start, end and tests ---- */

void fleet_heirs_start(struct fleet_node *n, struct cluster_hooks *hooks)
{
    n->standby = zeroes(1, sizeof *n->standby);
    n->standby->legacies = zeroes(granules_of(n->fleet), sizeof *n->standby->legacies);
    n->standby->strikes_of = zeroes(n->fleet->count, sizeof *n->standby->strikes_of);
    hooks->bequest = on_bequest;
    hooks->inherits = on_inherits;
    hooks->strikes = on_strikes;
}

void fleet_heirs_end(struct fleet_node *n)
{
    if (n->standby == NULL)
        return;
    for (struct fleet_estate *e = n->standby->estates, *older; e != NULL; e = older) {
        older = e->older;
        free(e->will);
        free(e->value);
        free(e);
    }
    free(n->standby->legacies);
    free(n->standby->strikes_of);
    free(n->standby);
    n->standby = NULL;
}

unsigned fleet_heir_of(const struct fleet *f, unsigned node)
{
    const struct fleet_node *n = &f->nodes[node];

    return n->standby->estate != NULL && heir_runs(n) ? n->standby->heir : f->count;
}

bool fleet_is_protected(const struct fleet *f, unsigned node)
{
    const struct cluster *c = f->nodes[node].cluster;

    return fleet_heir_of(f, node) < f->count && cluster_will_counts(c) && !cluster_is_recovering(c);
}

void fleet_add_second_heir(struct fleet *f, unsigned node, unsigned second)
{
    struct fleet_estate *e = add_estate(&f->nodes[second], &f->nodes[node]);

    write_estate(&f->nodes[node], e);
    e->is_second = true;
}

void fleet_drop_estate(struct fleet *f, unsigned node)
{
    CHECK(fleet_heir_of(f, node) < f->count);
    f->nodes[node].standby->estate->is_deleted = true;
    f->nodes[node].standby->estate = NULL;
}
