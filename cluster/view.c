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
    uint16_t granules[]; /* first all owners, then all holders */
};

/* ---- reference counts ---- */

static struct made *made_of(const struct view *view)
{
    /* The view is the first member of struct made, which was never const. */
    return (struct made *)(uintptr_t)view;
}

static void made_free(struct made *made)
{
    free(made->members);
    free(made->texts);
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

int view_member_compare(const void *a, const void *b)
{
    return node_id_compare(&((const struct view_member *)a)->id, &((const struct view_member *)b)->id);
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
    made->texts = text = malloc(texts + 1);
    if (made->members == NULL || text == NULL)
        return VIEW_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        made->members[i] = members[i];
    qsort(made->members, count, sizeof *made->members, view_member_compare);
    for (size_t i = 0; i < count; i++) {
        struct view_member *m = &made->members[i];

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
    struct view_member key = {.id = *id};
    const struct view_member *m =
        bsearch(&key, view->members, view->member_count, sizeof key, view_member_compare);

    return m != NULL ? (uint16_t)(m - view->members) : NOBODY;
}

/* ---- placement ---- */

static uint16_t weight_of(const struct view_member *m)
{
    return m->state == VIEW_ACTIVE ? m->weight : 0;
}

static bool has_same_placement(const struct view *a, const struct view *b)
{
    bool is_same = a->member_count == b->member_count && memcmp(&a->rules, &b->rules, sizeof a->rules) == 0;

    for (size_t i = 0; is_same && i < a->member_count; i++)
        is_same = node_id_equals(&a->members[i].id, &b->members[i].id) &&
                  weight_of(&a->members[i]) == weight_of(&b->members[i]);
    return is_same;
}

static enum view_fault made_owners(struct made *made, const struct view *previous)
{
    struct view *view = &made->view;
    struct placement_node *nodes;
    bool ok;

    view->owner = made->granules;
    if (previous != NULL && has_same_placement(previous, view)) {
        memcpy(made->granules, previous->owner, view->rules.granules * sizeof *view->owner);
        return VIEW_OK;
    }
    if ((nodes = calloc(view->member_count + 1, sizeof *nodes)) == NULL)
        return VIEW_NO_MEMORY;
    for (size_t i = 0; i < view->member_count; i++)
        nodes[i] = (struct placement_node){view->members[i].id, weight_of(&view->members[i])};
    ok = placement_owners(nodes, view->member_count, view->rules, made->granules);
    free(nodes);
    return ok ? VIEW_OK : VIEW_NO_MEMORY;
}

static enum view_fault made_holders(struct made *made, const struct view_parts *parts)
{
    struct view *view = &made->view;
    uint16_t *holders = made->granules + view->rules.granules;

    view->holder = parts->holders != NULL ? holders : view->owner;
    for (unsigned g = 0; parts->holders != NULL && g < view->rules.granules; g++) {
        uint16_t i = parts->holders[g];

        if (i != NOBODY && (i >= view->member_count || parts->members[i].state == VIEW_FAILED))
            return VIEW_BAD_HOLDER;
        if (i != NOBODY && !node_id_equals(&parts->members[i].id, &view->members[i].id))
            i = view_find(view, &parts->members[i].id); /* the parts were not sorted */
        holders[g] = i;
        view->moving += i != view->owner[g];
    }
    return VIEW_OK;
}

/* ---- the hash of a view ---- */

static uint64_t hash_member(const struct view_member *m, uint64_t hash)
{
    uint64_t numbers[] = {m->incarnation, m->state, m->weight,        m->cluster_port,
                          m->client_port, m->port,  m->memcache_port, m->link_port};

    hash = XXH3_64bits_withSeed(m->id.bytes, NODE_ID_BYTES, hash);
    hash = XXH3_64bits_withSeed(numbers, sizeof numbers, hash);
    hash = XXH3_64bits_withSeed(m->ip, m->ip_bytes, hash);
    hash = XXH3_64bits_withSeed(m->zone, strlen(m->zone), hash);
    return XXH3_64bits_withSeed(m->hostname, strlen(m->hostname), hash);
}

static uint64_t hash_view(const struct view *view)
{
    uint64_t hash = XXH3_64bits(view->holder, view->rules.granules * sizeof *view->holder);

    hash = XXH3_64bits_withSeed(view->cluster, sizeof view->cluster, hash);
    hash = XXH3_64bits_withSeed(&view->rules, sizeof view->rules, hash);
    for (size_t i = 0; i < view->member_count; i++)
        hash = hash_member(&view->members[i], hash);
    return hash;
}

/* ---- building a view ---- */

const struct view *view_new(const struct view_parts *parts, enum view_fault *fault)
{
    struct made *made;

    *fault = VIEW_BAD_RULES;
    if (!placement_rules_valid(parts->rules))
        return NULL;
    *fault = VIEW_NO_MEMORY;
    if ((made = calloc(1, sizeof *made + 2 * parts->rules.granules * sizeof *made->granules)) == NULL)
        return NULL;
    atomic_init(&made->pins, 1);
    made->view = (struct view){.epoch = parts->epoch, .rules = parts->rules};
    memcpy(made->view.cluster, parts->cluster, sizeof parts->cluster);
    *fault = made_members(made, parts->members, parts->member_count);
    if (*fault == VIEW_OK)
        *fault = made_owners(made, parts->previous);
    if (*fault == VIEW_OK)
        *fault = made_holders(made, parts);
    if (*fault != VIEW_OK) {
        made_free(made);
        return NULL;
    }
    made->view.hash = hash_view(&made->view);
    return &made->view;
}

void view_check(const struct view *view)
{
    size_t moving = 0;

    CHECK(made_of(view)->pins > 0);
    CHECK(placement_rules_valid(view->rules));
    for (size_t i = 1; i < view->member_count; i++)
        CHECK(node_id_compare(&view->members[i - 1].id, &view->members[i].id) < 0);
    for (unsigned g = 0; g < view->rules.granules; g++) {
        uint16_t owner = view->owner[g], holder = view->holder[g];

        moving += owner != holder;
        CHECK(owner == NOBODY || (owner < view->member_count && view->members[owner].state == VIEW_ACTIVE));
        CHECK(holder == NOBODY ||
              (holder < view->member_count && view->members[holder].state != VIEW_FAILED));
    }
    CHECK(moving == view->moving);
}
