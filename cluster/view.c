/* view.c - builds views from their parts */
#include "cluster/view.h"

#include <stdatomic.h>
#include <stdlib.h>

#include <xxhash.h>

#include "cluster/members/message.h"
#include "server/base/check.h"

/* A view, together with the data that only this file may change. */
struct made {
    struct view view;
    atomic_uint pins;
    struct view_member *members;
    char *texts;
    uint16_t *granules; /* first all owners, then all holders */
    /* order[k] is the index of member k in the parts; used only while the view is built. */
    uint16_t *order;
};

/* ---- reference counts ---- */

static struct made *made_of(const struct view *view)
{
    /* The view is the first member of struct made, which was never const. */
    return (struct made *)(uintptr_t)view;
}

static void made_free(struct made *made)
{
    if (made == NULL)
        return;
    free(made->members);
    free(made->texts);
    free(made->granules);
    free(made->order);
    free(made);
}

const struct view *view_pin(const struct view *view)
{
    atomic_fetch_add_explicit(&made_of(view)->pins, 1, memory_order_relaxed);
    return view;
}

void view_unpin(const struct view **view)
{
    struct made *made = *view != NULL ? made_of(*view) : NULL;

    *view = NULL;
    /* The last thread must see that all others have finished reading, because it frees the memory. */
    if (made != NULL && atomic_fetch_sub_explicit(&made->pins, 1, memory_order_acq_rel) == 1)
        made_free(made);
}

/* ---- members ---- */

static bool member_valid(const struct view_member *m)
{
    return m->state <= VIEW_FAILED && (m->ip_bytes == 4 || m->ip_bytes == 16) && zone_valid(m->zone) &&
           hostname_valid(m->hostname);
}

static int by_id(const void *a, const void *b, void *members)
{
    const struct view_member *all = members;

    return node_id_compare(&all[*(const uint16_t *)a].id, &all[*(const uint16_t *)b].id);
}

static const char *keep_text(char **room, const char *text)
{
    size_t size = strlen(text) + 1;
    char *kept = memcpy(*room, text, size);

    *room += size;
    return kept;
}

/* Copies the members, sorted by id. */
static enum view_fault made_members(struct made *made, const struct view_member *members, size_t count)
{
    size_t texts = 0;
    char *text;

    if (count > VIEW_MEMBERS_MAX)
        return VIEW_BAD_MEMBER;
    for (size_t i = 0; i < count; i++) {
        if (!member_valid(&members[i]))
            return VIEW_BAD_MEMBER;
        texts += strlen(members[i].zone) + strlen(members[i].hostname) + 2;
    }
    made->members = calloc(count + 1, sizeof *made->members);
    made->order = calloc(count + 1, sizeof *made->order);
    made->texts = text = malloc(texts + 1);
    if (made->members == NULL || made->order == NULL || text == NULL)
        return VIEW_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        made->order[i] = (uint16_t)i;
    qsort_r(made->order, count, sizeof *made->order, by_id, (void *)(uintptr_t)members);
    for (size_t i = 0; i < count; i++) {
        struct view_member *m = &made->members[i];

        *m = members[made->order[i]];
        m->zone = keep_text(&text, m->zone);
        m->hostname = keep_text(&text, m->hostname);
        memset(m->ip + m->ip_bytes, 0, sizeof m->ip - m->ip_bytes);
        if (i > 0 && node_id_compare(&m[-1].id, &m->id) == 0)
            return VIEW_TWICE;
    }
    made->view.members = made->members;
    made->view.member_count = count;
    return VIEW_OK;
}

uint16_t view_find(const struct view *view, const struct node_id *id)
{
    size_t low = 0, high = view->member_count;

    while (low < high) {
        size_t middle = (low + high) / 2;
        int order = node_id_compare(id, &view->members[middle].id);

        if (order == 0)
            return (uint16_t)middle;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NOBODY;
}

/* ---- placement ---- */

/* Returns the members in the form that placement needs, or NULL if memory is short. The caller frees the
 * array. */
static struct placement_node *placement_nodes(const struct made *made)
{
    size_t count = made->view.member_count;
    struct placement_node *nodes = calloc(count + 1, sizeof *nodes);

    for (size_t i = 0; i < count && nodes != NULL; i++) {
        const struct view_member *m = &made->members[i];

        nodes[i] = (struct placement_node){.id = m->id, .weight = m->state == VIEW_ACTIVE ? m->weight : 0};
    }
    return nodes;
}

static uint16_t *owner_of(struct made *made)
{
    return made->granules;
}

static uint16_t *holder_of(struct made *made)
{
    return made->granules + made->view.rules.granules;
}

/* Computes the owners. They are also the holders, unless the parts contain others. */
static enum view_fault made_owners(struct made *made)
{
    size_t granules = made->view.rules.granules;
    struct placement_node *nodes;
    bool ok;

    made->granules = calloc(2 * granules, sizeof *made->granules);
    if (made->granules == NULL)
        return VIEW_NO_MEMORY;
    nodes = placement_nodes(made);
    ok = nodes != NULL && placement_owners(nodes, made->view.member_count, made->view.rules, owner_of(made));
    free(nodes);
    if (!ok)
        return VIEW_NO_MEMORY;
    memcpy(holder_of(made), owner_of(made), granules * sizeof *made->granules);
    made->view.owner = owner_of(made);
    made->view.holder = holder_of(made);
    return VIEW_OK;
}

static enum view_fault made_holders(struct made *made, const uint16_t *holders)
{
    uint16_t *index = malloc((made->view.member_count + 1) * sizeof *index);
    enum view_fault fault = VIEW_OK;

    if (index == NULL)
        return VIEW_NO_MEMORY;
    for (size_t i = 0; i < made->view.member_count; i++)
        index[made->order[i]] = (uint16_t)i;
    for (unsigned g = 0; g < made->view.rules.granules && fault == VIEW_OK; g++) {
        uint16_t holder = NOBODY;

        if (holders[g] < made->view.member_count)
            holder = index[holders[g]];
        else if (holders[g] != NOBODY)
            fault = VIEW_BAD_HOLDER;
        if (holder != NOBODY && made->members[holder].state == VIEW_FAILED)
            fault = VIEW_BAD_HOLDER;
        holder_of(made)[g] = holder;
    }
    free(index);
    return fault;
}

/* ---- the hash of a view ---- */

static void hash_text(XXH3_state_t *state, const char *text)
{
    XXH3_64bits_update(state, text, strlen(text) + 1);
}

static void hash_number(XXH3_state_t *state, uint64_t number)
{
    XXH3_64bits_update(state, &number, sizeof number);
}

static void hash_member(XXH3_state_t *state, const struct view_member *m)
{
    XXH3_64bits_update(state, m->id.bytes, NODE_ID_BYTES);
    hash_number(state, m->incarnation);
    hash_number(state, (uint64_t)m->state << 32 | (uint32_t)m->weight << 8 | m->ip_bytes);
    hash_number(state, (uint64_t)m->cluster_port << 48 | (uint64_t)m->client_port << 32 |
                           (uint32_t)m->port << 16 | m->memcache_port);
    hash_number(state, m->link_port);
    XXH3_64bits_update(state, m->ip, sizeof m->ip);
    hash_text(state, m->zone);
    hash_text(state, m->hostname);
}

static enum view_fault made_hash(struct made *made)
{
    struct view *view = &made->view;
    XXH3_state_t *state = XXH3_createState();

    if (state == NULL)
        return VIEW_NO_MEMORY;
    XXH3_64bits_reset(state);
    XXH3_64bits_update(state, view->cluster, sizeof view->cluster);
    hash_number(state, (uint64_t)view->rules.granules << 32 | view->rules.headroom);
    hash_number(state, view->member_count);
    for (size_t i = 0; i < view->member_count; i++)
        hash_member(state, &view->members[i]);
    XXH3_64bits_update(state, view->holder, view->rules.granules * sizeof *view->holder);
    view->hash = XXH3_64bits_digest(state);
    XXH3_freeState(state);
    return VIEW_OK;
}

/* ---- building a view ---- */

const struct view *view_new(const struct view_parts *parts, enum view_fault *fault)
{
    struct made *made = calloc(1, sizeof *made);
    struct view *view;

    *fault = VIEW_NO_MEMORY;
    if (made == NULL)
        return NULL;
    view = &made->view;
    atomic_init(&made->pins, 1);
    memcpy(view->cluster, parts->cluster, sizeof view->cluster);
    view->epoch = parts->epoch;
    view->rules = parts->rules;
    *fault = placement_rules_valid(parts->rules) ? VIEW_OK : VIEW_BAD_RULES;
    if (*fault == VIEW_OK)
        *fault = made_members(made, parts->members, parts->member_count);
    if (*fault == VIEW_OK)
        *fault = made_owners(made);
    if (*fault == VIEW_OK && parts->holders != NULL)
        *fault = made_holders(made, parts->holders);
    if (*fault == VIEW_OK)
        *fault = made_hash(made);
    if (*fault != VIEW_OK) {
        made_free(made);
        return NULL;
    }
    /* This runs at each change of the cluster. Without a division for each slot, it is ten times as fast. */
    for (unsigned g = 0, slot = 0; g < view->rules.granules; g++) {
        view->moving += view->holder[g] != view->owner[g];
        for (unsigned end = slot + SLOTS / view->rules.granules; slot < end; slot++)
            view->slot_holder[slot] = view->holder[g];
    }
    free(made->order);
    made->order = NULL;
    return view;
}

void view_check(const struct view *view)
{
    size_t moving = 0, slots;

    CHECK(made_of(view)->pins > 0);
    CHECK(placement_rules_valid(view->rules));
    slots = SLOTS / view->rules.granules;
    for (size_t i = 1; i < view->member_count; i++)
        CHECK(node_id_compare(&view->members[i - 1].id, &view->members[i].id) < 0);
    for (unsigned g = 0; g < view->rules.granules; g++) {
        uint16_t owner = view->owner[g], holder = view->holder[g];
        const uint16_t *first = &view->slot_holder[g * slots];

        moving += owner != holder;
        CHECK(*first == holder && memcmp(first, first + 1, (slots - 1) * sizeof *first) == 0);
        CHECK(owner == NOBODY || (owner < view->member_count && view->members[owner].state == VIEW_ACTIVE));
        CHECK(holder == NOBODY ||
              (holder < view->member_count && view->members[holder].state != VIEW_FAILED));
    }
    CHECK(moving == view->moving);
}
