#include "tests/sim_cluster/fleet_standbys.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/cluster_inside.h"
#include "cluster/standby_placement.h"
#include "server/base/check.h"

#define MAX_WAIT_US FLEET_SECOND

struct fleet_replica {
    struct fleet_replica *older;
    struct node_process holder;
    bool is_closed, is_deleted, is_second;
    uint32_t fence_count;
    struct manifest_entry *manifest;
    unsigned *value;
};

struct fleet_promotion {
    enum promotion kind;
    const struct fleet_replica *replica;
};

struct fleet_standby {
    /* As a holder. `replica` belongs to the standby, so it may be used only while that process runs. */
    struct fleet_replica *replica;
    unsigned standby_node, standby_boots;
    int64_t heard_us;
    bool is_fencing;
    uint32_t fence_count;
    /* As a standby. */
    struct fleet_replica *replicas;
    struct fleet_promotion *promotions; /* for each granule */
    /* As a recipient: for each node, the fence count that came with its last answer. */
    uint32_t *fence_count_of;
};

static unsigned granules_in(const struct fleet *f)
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

/* ---- the standby ---- */

static struct fleet_replica *add_replica(struct fleet_node *standby_node, const struct fleet_node *of)
{
    struct fleet_replica *replica = zeroes(1, sizeof *replica);

    *replica = (struct fleet_replica){.older = standby_node->standby->replicas,
                                      .holder = cluster_self(of->cluster),
                                      .manifest = zeroes(granules_in(of->fleet), sizeof *replica->manifest),
                                      .value = zeroes(granules_in(of->fleet), sizeof *replica->value)};
    return standby_node->standby->replicas = replica;
}

static struct fleet_replica *find_replica(const struct fleet_node *n, const struct node_process *holder)
{
    struct fleet_replica *replica = n->standby->replicas;

    while (replica != NULL && !process_equals(&replica->holder, holder))
        replica = replica->older;
    return replica != NULL && !replica->is_deleted ? replica : NULL;
}

static bool on_manifest_entry(void *owner, const struct node_process *dead, unsigned g,
                              struct manifest_entry *out)
{
    struct fleet_replica *replica = find_replica(owner, dead);

    if (replica == NULL || replica->manifest[g].data_epoch.number == 0)
        return false;
    replica->is_closed = true;
    *out = replica->manifest[g];
    out->is_second = replica->is_second;
    out->fence_count = replica->fence_count;
    return true;
}

static void on_takes_over(void *owner, unsigned g, const struct node_process *dead, enum promotion kind)
{
    struct fleet_node *n = owner;
    const struct fleet_replica *replica = find_replica(n, dead);

    /* The claim must have come from this replica. Any other one may be outdated. */
    CHECK(kind == PROMOTION_NONE ||
          (replica != NULL && replica->is_closed && replica->manifest[g].data_epoch.number > 0));
    n->standby->promotions[g] = (struct fleet_promotion){kind, kind != PROMOTION_NONE ? replica : NULL};
    n->fleet->promotions[kind]++;
}

static uint32_t on_fence_count(void *owner, const struct node_process *donor)
{
    const struct fleet_node *n = owner;
    unsigned node = node_with(n->fleet, &donor->id);

    return node < n->fleet->count ? n->standby->fence_count_of[node] : 0;
}

/* ---- the items ---- */

static unsigned value_in(const struct fleet_promotion *promotion, unsigned g)
{
    return promotion->replica != NULL && promotion->replica->manifest[g].has_items
               ? promotion->replica->value[g]
               : 0;
}

void fleet_standbys_open(struct fleet_node *n, unsigned g, uint32_t items_id)
{
    const struct fleet_promotion *promotion = &n->standby->promotions[g];

    if (items_id == 0 || items_id != n->items_id[g])
        n->value[g] = 0;
    n->items_id[g] = items_id;
    if (promotion->kind == PROMOTION_SERVED && value_in(promotion, g) != 0)
        n->value[g] = value_in(promotion, g);
}

static void pull(struct fleet_node *n, const struct cluster_state *state, unsigned g)
{
    struct fleet *f = n->fleet;
    unsigned from = node_with(f, &state->view->members[state->source[g]].id);
    const struct fleet_node *source = &f->nodes[from];
    const struct fleet_promotion *promotion;

    if (from != n->index && !can_talk(f, n->index, from))
        return;
    n->standby->fence_count_of[from] = source->standby->fence_count;
    if (n->pulls_until[g] > world_now_us(f->world))
        return;
    promotion = &source->standby->promotions[g];
    if (n->value[g] == 0)
        n->value[g] =
            source == n || promotion->kind == PROMOTION_OFFERED ? value_in(promotion, g) : source->value[g];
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

static void write_replica(const struct fleet_node *n, struct fleet_replica *replica)
{
    uint64_t filled[GRANULES_MAX / 64];

    memset(replica->manifest, 0, granules_in(n->fleet) * sizeof *replica->manifest);
    cluster_manifest(n->cluster, replica->manifest, filled);
    for (unsigned g = 0; g < granules_in(n->fleet); g++) {
        replica->manifest[g].has_items = replica->manifest[g].items_id == n->items_id[g];
        replica->value[g] = n->value[g];
    }
    replica->fence_count = n->standby->fence_count;
}

static bool standby_runs(const struct fleet_node *n)
{
    const struct fleet_node *standby_node = &n->fleet->nodes[n->standby->standby_node];

    return standby_node->standby != NULL && standby_node->boots == n->standby->standby_boots;
}

static bool is_able(void *arg, uint16_t member)
{
    const struct fleet_node *n = arg;

    return can_talk(n->fleet, n->index,
                    node_with(n->fleet, &cluster_state(n->cluster)->view->members[member].id));
}

/* A working standby is kept, even if the placement now prefers another node. */
static void choose_standby(struct fleet_node *n)
{
    const struct cluster_state *state = cluster_state(n->cluster);
    struct fleet_standby *s = n->standby;
    uint16_t member = state->self != NOBODY ? view_standby(state->view, state->self, is_able, n) : NOBODY;

    if (member == NOBODY)
        return;
    s->standby_node = node_with(n->fleet, &state->view->members[member].id);
    s->standby_boots = n->fleet->nodes[s->standby_node].boots;
    s->replica = add_replica(&n->fleet->nodes[s->standby_node], n);
}

/* Returns true if changes can be committed now. */
static bool update_standby(struct fleet_node *n)
{
    struct fleet_standby *s = n->standby;
    int64_t now = world_now_us(n->fleet->world);

    if (s->is_fencing && !cluster_has_raised_epochs(n->cluster))
        return false;
    s->is_fencing = false;
    if (s->replica == NULL)
        choose_standby(n);
    if (s->replica == NULL ||
        (standby_runs(n) && !s->replica->is_closed && can_talk(n->fleet, n->index, s->standby_node))) {
        s->heard_us = now;
        return true;
    }
    if (now - s->heard_us >= MAX_WAIT_US) {
        s->replica = NULL;
        s->is_fencing = true;
        s->fence_count++;
        cluster_raise_epochs(n->cluster);
    }
    return false;
}

void fleet_standbys_step(struct fleet_node *n)
{
    const struct cluster_state *state = cluster_state(n->cluster);
    bool settles;

    if (!world_connects(n->fleet->world, n->index, n->index))
        return; /* it is frozen */
    settles = update_standby(n);
    for (unsigned g = 0; settles && g < granules_in(n->fleet); g++) {
        if (!n->serves[g] || state->source[g] == SOURCE_AWAITED || !fleet_serves(n->fleet, n->index, g))
            continue;
        if (state->source[g] == NOBODY)
            read_and_write(n, g);
        else
            pull(n, state, g);
    }
    if (settles && n->standby->replica != NULL)
        write_replica(n, n->standby->replica);
    if (settles)
        cluster_on_manifest_acked(n->cluster);
}

/* ---- start, end and tests ---- */

void fleet_standbys_start(struct fleet_node *n, struct cluster_hooks *hooks)
{
    n->standby = zeroes(1, sizeof *n->standby);
    n->standby->promotions = zeroes(granules_in(n->fleet), sizeof *n->standby->promotions);
    n->standby->fence_count_of = zeroes(n->fleet->count, sizeof *n->standby->fence_count_of);
    hooks->manifest_entry = on_manifest_entry;
    hooks->takes_over = on_takes_over;
    hooks->fence_count = on_fence_count;
}

void fleet_standbys_end(struct fleet_node *n)
{
    if (n->standby == NULL)
        return;
    for (struct fleet_replica *replica = n->standby->replicas, *older; replica != NULL; replica = older) {
        older = replica->older;
        free(replica->manifest);
        free(replica->value);
        free(replica);
    }
    free(n->standby->promotions);
    free(n->standby->fence_count_of);
    free(n->standby);
    n->standby = NULL;
}

unsigned fleet_standby_of(const struct fleet *f, unsigned node)
{
    const struct fleet_node *n = &f->nodes[node];

    return n->standby->replica != NULL && standby_runs(n) ? n->standby->standby_node : f->count;
}

bool fleet_is_protected(const struct fleet *f, unsigned node)
{
    const struct cluster *c = f->nodes[node].cluster;

    return fleet_standby_of(f, node) < f->count && cluster_manifest_counts(c) && !cluster_is_recovering(c);
}

void fleet_add_second_standby(struct fleet *f, unsigned node, unsigned second)
{
    struct fleet_replica *replica = add_replica(&f->nodes[second], &f->nodes[node]);

    write_replica(&f->nodes[node], replica);
    replica->is_second = true;
}

void fleet_add_standby_after_fence(struct fleet *f, unsigned node, unsigned next)
{
    struct fleet_replica *replica = add_replica(&f->nodes[next], &f->nodes[node]);

    write_replica(&f->nodes[node], replica);
    replica->fence_count++;
    for (unsigned g = 0; g < granules_in(f); g++)
        replica->manifest[g].data_epoch.transfers++;
}

void fleet_drop_replica(struct fleet *f, unsigned node)
{
    CHECK(fleet_standby_of(f, node) < f->count);
    f->nodes[node].standby->replica->is_deleted = true;
    f->nodes[node].standby->replica = NULL;
}
