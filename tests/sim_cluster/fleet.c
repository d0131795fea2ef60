#include "tests/sim_cluster/fleet.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/cluster_inside.h"
#include "cluster/members/member_inside.h"
#include "server/base/check.h"
#include "tests/sim_cluster/fleet_standbys.h"

bool fleet_strict = true;

static unsigned granules_in(const struct fleet *f)
{
    return f->options.rules.granules;
}

/* The node begins to serve the granule. The values of its source arrive at once here. */
static void find_value(struct fleet_node *n, const struct cluster_state *state, unsigned g)
{
    struct fleet *f = n->fleet;
    uint32_t items_id = state->items_id != NULL ? state->items_id[g] : 0;

    if (items_id == 0 || items_id != n->items_id[g])
        n->value[g] = 0;
    n->items_id[g] = items_id;
    for (unsigned i = 0; state->source[g] != NOBODY && i < f->count; i++) {
        struct node_id id = world_id(f->world, i);

        if (node_id_equals(&id, &state->view->members[state->source[g]].id))
            n->value[g] = f->nodes[i].value[g];
    }
    if (f->trace && n->value[g] < f->written[g])
        printf("# %10.6f s node %u serves granule %u with value %u instead of %u, items %u\n",
               (double)world_now_us(f->world) / 1e6, n->index, g, n->value[g], f->written[g], items_id);
    f->lost += n->value[g] == 0 && f->written[g] > 0;
    f->olds += n->value[g] > 0 && n->value[g] < f->written[g];
}

static void write_values(struct fleet *f, unsigned node)
{
    for (unsigned g = 0; g < granules_in(f); g++)
        if (f->nodes[node].serves[g] && fleet_serves(f, node, g))
            f->nodes[node].value[g] = ++f->written[g];
}

static void on_publish(void *owner, const struct cluster_state *state, enum cluster_cause cause,
                       const struct node_id *about)
{
    struct fleet_node *n = owner;
    struct fleet *f = n->fleet;
    int64_t now = world_now_us(f->world), takes = 0;

    (void)about;
    if (f->publish_us > 0)
        takes = (int64_t)(world_random(f->world) % (uint64_t)f->publish_us);
    view_check(state->view);
    f->epoch_fell += state->view->epoch < n->epoch;
    n->epoch = state->view->epoch;
    n->publications++;
    n->pulls = 0;
    for (unsigned g = 0; g < granules_in(f); g++) {
        bool serves = state->self != NOBODY && state->view->holder[g] == state->self;
        if (n->serves[g] && !serves)
            n->serves_until[g] = now + takes;
        if (f->saves && serves && !n->serves[g])
            find_value(n, state, g);
        if (n->standby != NULL && serves && !n->serves[g])
            fleet_standbys_open(n, g, state->items_id != NULL ? state->items_id[g] : 0);
        n->serves[g] = serves;
        if (state->source[g] == NOBODY) {
            f->cut_short += n->pulls_until[g] > now;
            n->pulls_until[g] = 0;
        } else if (n->pulls_until[g] == 0)
            n->pulls_until[g] = now + 1 + (int64_t)(world_random(f->world) % (uint64_t)f->pull_us);
        n->pulls += n->pulls_until[g] > 0;
    }
    if (f->trace)
        printf("# %10.6f s node %u publishes epoch %llu: %zu members, %zu overrides, serves %u, %s\n",
               (double)now / 1e6, n->index, (unsigned long long)n->epoch, state->view->member_count,
               state->view->moving, fleet_share(f, n->index), cluster_cause_name(cause));
    world_stall(f->world, n->index, takes);
}

/* After a node has lost a granule, its workers may still serve it by the old view, until the end of the
 * lease at that time. So this keeps the old time. */
static void on_leased(void *owner, const int64_t *until_us)
{
    struct fleet_node *n = owner;

    for (unsigned g = 0; g < granules_in(n->fleet); g++) {
        if (until_us[g] > 0)
            n->lease_until[g] = until_us[g];
        n->cut += n->serves[g] && until_us[g] == 0;
    }
}

static void on_remember(void *owner, const struct voters_memory *memory, uint64_t save)
{
    struct fleet_node *n = owner;
    struct fleet *f = n->fleet;

    n->writes = *memory;
    n->save = save;
    n->writes_us = world_now_us(f->world) + 1 + (int64_t)(world_random(f->world) % (uint64_t)f->disk_us);
}

static void write_file(struct fleet_node *n)
{
    cluster_disk_is(n->cluster, n->disk_fails ? CLUSTER_DISK_FAILS : CLUSTER_DISK_WORKS);
    if (n->disk_fails || n->writes_us == 0 || n->writes_us > world_now_us(n->fleet->world))
        return;
    n->writes_us = 0;
    n->disk = n->writes;
    cluster_remembered(n->cluster, n->save);
}

static bool on_saves(void *owner)
{
    const struct fleet_node *n = owner;

    return n->fleet->saves;
}

static void on_voters(void *owner, const struct voters_record *r, enum voters_cause cause)
{
    struct fleet_node *n = owner;
    char text[VOTERS_MAX * 8] = "";
    size_t len = 0;

    (void)cause;
    n->record = r->number;
    if (!n->fleet->trace)
        return;
    for (unsigned i = 0; i < r->count; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, " %02x%02x%s", r->voter[i].id.bytes[0],
                                r->voter[i].id.bytes[1], r->voter[i].sets == VOTER_OLD ? "-" : "");
    printf("# %10.6f s node %u gets record %llu:%s\n", (double)world_now_us(n->fleet->world) / 1e6, n->index,
           (unsigned long long)r->number, text);
}

static void on_change(void *owner, enum member_event event, const struct record *record)
{
    struct fleet_node *n = owner;
    struct fleet *f = n->fleet;

    f->events[event]++;
    if (f->trace)
        printf("# %10.6f s node %u: %02x%02x weight %u %s\n", (double)world_now_us(f->world) / 1e6, n->index,
               record->id.bytes[0], record->id.bytes[1], record->weight, member_event_name(event));
}

struct fleet *fleet_new(unsigned nodes, uint64_t seed)
{
    struct fleet *f = calloc(1, sizeof *f);

    CHECK(f != NULL);
    f->world = world_new(nodes, seed);
    f->count = nodes;
    f->options = cluster_lan();
    f->options.strict = fleet_strict;
    f->options.voter_count = nodes < 2 ? 0 : nodes < 3 ? 1 : 3;
    for (unsigned i = 0; i < f->options.voter_count; i++)
        f->options.voters[i] = world_address(i);
    f->publish_us = 2 * FLEET_MS;
    f->pull_us = 500 * FLEET_MS;
    f->disk_us = 20 * FLEET_MS;
    f->step_us = 10 * FLEET_MS;
    f->watches = true;
    f->apart_us = calloc((size_t)nodes * nodes, sizeof *f->apart_us);
    f->unserved_us = calloc(GRANULES_MAX, sizeof *f->unserved_us);
    f->doublings = calloc((size_t)f->count * GRANULES_MAX, sizeof *f->doublings);
    CHECK(f->doublings != NULL && f->apart_us != NULL && f->unserved_us != NULL);
    f->nodes = calloc(nodes, sizeof *f->nodes);
    f->written = calloc(GRANULES_MAX, sizeof *f->written);
    CHECK(f->nodes != NULL && f->written != NULL);
    for (unsigned i = 0; i < nodes; i++)
        f->nodes[i] = (struct fleet_node){.fleet = f,
                                          .index = i,
                                          .weight = 100,
                                          .serves = calloc(GRANULES_MAX, sizeof(bool)),
                                          .serves_until = calloc(GRANULES_MAX, sizeof(int64_t)),
                                          .lease_until = calloc(GRANULES_MAX, sizeof(int64_t)),
                                          .pulls_until = calloc(GRANULES_MAX, sizeof(int64_t)),
                                          .value = calloc(GRANULES_MAX, sizeof(unsigned)),
                                          .items_id = calloc(GRANULES_MAX, sizeof(uint32_t))};
    return f;
}

void fleet_free(struct fleet **f)
{
    if (*f == NULL)
        return;
    CHECK(!(*f)->options.strict || (*f)->mixed || (*f)->doubled_ever == 0);
    for (unsigned i = 0; i < (*f)->count; i++) {
        cluster_free(&(*f)->nodes[i].cluster);
        free((*f)->nodes[i].serves);
        free((*f)->nodes[i].serves_until);
        free((*f)->nodes[i].lease_until);
        free((*f)->nodes[i].pulls_until);
        fleet_standbys_end(&(*f)->nodes[i]);
        free((*f)->nodes[i].value);
        free((*f)->nodes[i].items_id);
        free((*f)->nodes[i].file);
    }
    world_free(&(*f)->world);
    free((*f)->nodes);
    free((*f)->apart_us);
    free((*f)->doublings);
    free((*f)->unserved_us);
    free((*f)->written);
    free(*f);
    *f = NULL;
}

void fleet_start(struct fleet *f, unsigned node)
{
    struct fleet_node *n = &f->nodes[node];
    struct membership_self self = {.id = world_id(f->world, node),
                                   .boots = ++n->boots,
                                   .address = world_address(node),
                                   .weight = n->weight,
                                   .services = {6379, 16379, 11211, 7947, "node"}};
    struct cluster_hooks hooks = {.owner = n,
                                  .publish = on_publish,
                                  .changed = on_change,
                                  .leased = on_leased,
                                  .voters = on_voters,
                                  .saves = on_saves,
                                  .remember = on_remember};
    struct transport seam;
    struct cluster_options options = f->options;
    struct address seeds[3] = {world_address(0), world_address(1), world_address(2)};

    CHECK(n->cluster == NULL && !(f->standby && f->saves));
    if (f->forgets) {
        hooks.remember = NULL;
        fleet_wipe(f, node);
        self.id = world_id(f->world, node);
    }
    if (f->standby)
        fleet_standbys_start(n, &hooks);
    seam = world_transport(f->world, node);
    self.zone[0] = (char)('a' + node % 3);
    options.memory = n->disk;
    if (f->mixed)
        options.strict = world_random(f->world) % 2 == 0;
    if (f->opens_us > 0)
        options.opens_us = seam.now_us(seam.ctx) + f->opens_us - world_now_us(f->world);
    n->cluster = cluster_new(&options, &self, seam, hooks);
    CHECK(n->cluster != NULL);
    n->epoch = 0;
    n->leased = options.strict && options.voter_count > 0;
    if (!f->seedless)
        membership_seeds(cluster_membership(n->cluster), seeds, f->count < 3 ? f->count : 3, 3);
    if (n->file != NULL)
        cluster_recall(n->cluster, n->file, n->items_id);
    n->file = NULL;
    world_boot(f->world, node, cluster_user(n->cluster));
    cluster_start(n->cluster);
}

static void meet(struct membership *m, const struct fleet *f, unsigned self)
{
    m->in_bulk = true;
    for (unsigned j = 0; j < f->count; j++) {
        struct record other = roster_at(cluster_membership(f->nodes[j].cluster)->roster, SELF)->record;
        if (j != self)
            records_told(m, &other, NULL, true, &other.id);
    }
    m->in_bulk = false;
    rumours_drop(m->rumours, SELF);
}

void fleet_start_acquainted(struct fleet *f)
{
    const struct view *view;

    for (unsigned i = 0; i < f->count; i++)
        fleet_start(f, i);
    for (unsigned i = 0; i < f->count; i++) {
        f->nodes[i].cluster->learned = true;
        membership_set_weight(cluster_membership(f->nodes[i].cluster), f->nodes[i].weight);
    }
    for (unsigned i = 0; i < f->count; i++)
        meet(cluster_membership(f->nodes[i].cluster), f, i);
    /* The first node makes a view, to find out which node owns which granule. Then all nodes store the
     * owners as holders. */
    CHECK(cluster_settled(f->nodes[0].cluster));
    view = view_pin(f->nodes[0].cluster->state.view);
    for (unsigned i = 0; i < f->count; i++) {
        struct cluster *c = f->nodes[i].cluster;
        for (unsigned g = 0; g < granules_in(f); g++) {
            const struct view_member *m = &view->members[view->owner[g]];
            holders_merge(c->table, g, &(struct held){1, {m->id, m->incarnation >> 16}, {{{0}}, 0}});
        }
        cluster_changed(c, CLUSTER_MEMBERS, NULL);
        CHECK(cluster_settled(c));
    }
    view_unpin(&view);
    if (f->options.strict)
        /* After their start, the voters do not answer for the duration of a lease. */
        fleet_run(f, 2 * f->options.lease_us);
    fleet_run(f, FLEET_SECOND);
    fleet_forgive(f);
    for (unsigned i = 0; i <= MEMBER_CONFLICT; i++)
        f->events[i] = 0;
}

void fleet_kill(struct fleet *f, unsigned node)
{
    struct fleet_node *n = &f->nodes[node];

    world_end(f->world, node);
    cluster_free(&n->cluster);
    fleet_standbys_end(n);
    n->pulls = 0;
    n->writes_us = 0;
    for (unsigned g = 0; g < granules_in(f); g++) {
        if (n->file == NULL)
            n->value[g] = n->items_id[g] = 0;
        n->serves[g] = false;
        n->serves_until[g] = n->pulls_until[g] = n->lease_until[g] = 0;
    }
}

void fleet_save(struct fleet *f, unsigned node)
{
    struct fleet_node *n = &f->nodes[node];

    CHECK(n->file == NULL);
    n->file = cluster_keep(n->cluster);
    if (n->writes_us > 0 && !n->disk_fails) /* a node that stops as planned finishes its state file */
        n->disk = n->writes;
    fleet_kill(f, node);
}

void fleet_wipe(struct fleet *f, unsigned node)
{
    struct node_id id;

    CHECK(f->nodes[node].cluster == NULL);
    for (unsigned i = 0; i < sizeof id.bytes; i++)
        id.bytes[i] = (uint8_t)world_random(f->world);
    world_set_id(f->world, node, id);
    f->nodes[node].disk = (struct voters_memory){.list = 0};
}

/* Reports the granules that the node has pulled by now. */
static void pull(struct fleet *f, struct fleet_node *n)
{
    for (unsigned g = 0; g < granules_in(f); g++)
        if (n->pulls_until[g] > 0 && n->pulls_until[g] <= world_now_us(f->world))
            cluster_pulled(n->cluster, (uint16_t)g);
}

static bool holds_for_alive(const struct fleet *f, unsigned a, unsigned b)
{
    struct node_id id = world_id(f->world, b);
    const struct record *r = membership_find(cluster_membership(f->nodes[a].cluster), &id, NULL);

    return r != NULL && r->state == MEMBER_ALIVE && r->incarnation >> 16 == f->nodes[b].boots;
}

static void watch_pairs(struct fleet *f, int64_t now)
{
    for (unsigned a = 0; a < f->count; a++)
        for (unsigned b = a + 1; b < f->count; b++)
            if (!fleet_runs(f, a) || !fleet_runs(f, b) || !world_reaches(f->world, a, b) ||
                !world_reaches(f->world, b, a) || !holds_for_alive(f, a, b) || !holds_for_alive(f, b, a))
                f->apart_us[a * f->count + b] = now;
}

/* Two other nodes, which do not hear each other, may have served the granule for much longer. */
static int64_t doubled_since(struct fleet *f, int64_t now, unsigned node, unsigned g)
{
    struct doubling *d = &f->doublings[node * GRANULES_MAX + g];

    if (d->until_us == 0 || d->until_us < now - f->step_us)
        d->from_us = now;
    d->until_us = now;
    return d->from_us;
}

static void watch_pair(struct fleet *f, int64_t now, unsigned a, unsigned b, unsigned g)
{
    int64_t apart_us = f->apart_us[a * f->count + b], together;
    int64_t from_us = doubled_since(f, now, a, g), other_us = doubled_since(f, now, b, g);

    f->doubled++;
    f->doubled_ever++;
    from_us = from_us > other_us ? from_us : other_us;
    together = now - (from_us > apart_us ? from_us : apart_us);
    if (together <= f->doubled_worst_us)
        return;
    f->doubled_worst_us = together;
    if (f->trace)
        printf("# %10.6f s granule %u is served by %u and %u, who hear each other since %.3f s\n",
               (double)now / 1e6, g, a, b, (double)together / 1e6);
}

static void watch(struct fleet *f)
{
    int64_t now = world_now_us(f->world);

    watch_pairs(f, now);
    for (unsigned g = 0; g < granules_in(f); g++) {
        unsigned first = f->count;
        for (unsigned i = 0; i < f->count; i++) {
            if (!fleet_serves(f, i, g))
                continue;
            if (first < f->count)
                watch_pair(f, now, first, i, g);
            first = i;
        }
        if (first < f->count)
            f->unserved_us[g] = 0;
        else if (f->unserved_us[g] == 0)
            f->unserved_us[g] = now;
        else if (now - f->unserved_us[g] > f->unserved_worst_us)
            f->unserved_worst_us = now - f->unserved_us[g];
    }
}

void fleet_forgive(struct fleet *f)
{
    f->doubled = 0;
    f->doubled_worst_us = f->unserved_worst_us = 0;
    for (unsigned g = 0; g < granules_in(f); g++)
        f->unserved_us[g] = 0;
}

void fleet_run(struct fleet *f, int64_t us)
{
    const int64_t step = f->step_us;

    for (; us > 0; us -= step) {
        world_run(f->world, us < step ? us : step);
        if (f->watches)
            watch(f);
        for (unsigned i = 0; i < f->count; i++)
            if (fleet_runs(f, i)) {
                write_file(&f->nodes[i]);
                if (f->saves)
                    write_values(f, i);
                if (f->nodes[i].standby != NULL)
                    fleet_standbys_step(&f->nodes[i]);
                else if (f->nodes[i].pulls > 0)
                    pull(f, &f->nodes[i]);
            }
    }
}

bool fleet_runs(const struct fleet *f, unsigned node)
{
    return f->nodes[node].cluster != NULL;
}

bool fleet_serves(const struct fleet *f, unsigned node, unsigned granule)
{
    const struct fleet_node *n = &f->nodes[node];
    struct transport seam;

    /* Most nodes do not serve this granule, and every step asks about all of them. So this comes first. */
    if (!n->serves[granule] && n->serves_until[granule] <= world_now_us(f->world))
        return false;
    if (!n->leased)
        return true;
    seam = world_transport(f->world, node);
    return n->lease_until[granule] > seam.now_us(seam.ctx);
}

unsigned fleet_unserved(const struct fleet *f)
{
    unsigned unserved = 0;

    for (unsigned g = 0; g < granules_in(f); g++) {
        unsigned servers = 0;
        for (unsigned i = 0; i < f->count; i++)
            servers += fleet_serves(f, i, g);
        unserved += servers == 0;
    }
    return unserved;
}

/* For each member of the view, `index` contains the number of the node. */
bool fleet_routes(const struct fleet *f, unsigned node)
{
    const struct view *view = cluster_state(f->nodes[node].cluster)->view;
    uint16_t index[VIEW_MEMBERS_MAX];
    bool good = true;

    memset(index, 0xff, sizeof index);
    for (unsigned i = 0; i < f->count; i++) {
        struct node_id id = world_id(f->world, i);
        uint16_t member = view_find(view, &id);
        if (member != NOBODY)
            index[member] = (uint16_t)i;
    }
    for (unsigned g = 0; good && g < granules_in(f); g++)
        good = view->holder[g] != NOBODY && index[view->holder[g]] != NOBODY &&
               f->nodes[index[view->holder[g]]].serves[g];
    return good;
}

unsigned fleet_share(const struct fleet *f, unsigned node)
{
    unsigned share = 0;

    for (unsigned g = 0; g < granules_in(f); g++)
        share += f->nodes[node].serves[g];
    return share;
}

bool fleet_agrees(const struct fleet *f)
{
    uint64_t table[HOLDERS_BUCKETS], ours[HOLDERS_BUCKETS];
    const struct view *first = NULL;
    unsigned running = 0;

    for (unsigned i = 0; i < f->count; i++)
        running += fleet_runs(f, i);
    for (unsigned i = 0; i < f->count; i++) {
        const struct cluster_state *state = fleet_runs(f, i) ? cluster_state(f->nodes[i].cluster) : NULL;
        if (state == NULL)
            continue;
        if (state->view->member_count != running || state->view->moving != 0 ||
            state->view->owner[0] == NOBODY || f->nodes[i].pulls > 0 ||
            cluster_pulled_from(f->nodes[i].cluster) > 0)
            return false;
        holders_digest(f->nodes[i].cluster->table, ours);
        if (first != NULL && memcmp(ours, table, sizeof ours) != 0)
            return false;
        memcpy(table, ours, sizeof ours);
        if (first != NULL && (first->hash != state->view->hash || first->epoch != state->view->epoch))
            return false;
        first = state->view;
    }
    return true;
}

int64_t fleet_until_agreed(struct fleet *f, int64_t step_us, int64_t max_us)
{
    for (int64_t us = 0; us <= max_us; us += step_us) {
        if (fleet_agrees(f))
            return us;
        fleet_run(f, step_us);
    }
    return -1;
}

void fleet_check(const struct fleet *f)
{
    for (unsigned i = 0; i < f->count; i++)
        if (fleet_runs(f, i))
            cluster_check(f->nodes[i].cluster);
}
