#include "server/sentinel/election.h"

#include <string.h>

/* After a loss of the quorum, the nodes get it back at different times. The master may take so long. */
enum { UNFIT_LEASES = 3 };

/* ---- ballots ---- */

void master_ballot_put(uint8_t to[MASTER_BALLOT_BYTES], const struct master_ballot *b)
{
    number_put(to, b->boots, 8);
    number_put(to + 8, b->generation, 8);
    to[16] = b->is_fit;
    number_put(to + 17, b->choice.epoch, 8);
    memcpy(to + 25, b->choice.id.bytes, NODE_ID_BYTES);
    number_put(to + 25 + NODE_ID_BYTES, b->choice.boots, 8);
}

bool master_ballot_take(struct slice bytes, struct master_ballot *out)
{
    const uint8_t *at = bytes.data;

    if (bytes.len < MASTER_BALLOT_BYTES || at[16] > 1)
        return false;
    *out = (struct master_ballot){
        .boots = number_get(at, 8),
        .generation = number_get(at + 8, 8),
        .is_fit = at[16],
        .choice = {.epoch = number_get(at + 17, 8), .boots = number_get(at + 25 + NODE_ID_BYTES, 8)}};
    memcpy(out->choice.id.bytes, at + 25, NODE_ID_BYTES);
    return out->choice.epoch <= INT64_MAX;
}

/* Within an epoch, the older process wins, because it is more likely to have clients. */
static bool wins(const struct master_choice *a, const struct master_choice *b)
{
    if (a->epoch != b->epoch || a->epoch == 0)
        return a->epoch > b->epoch;
    return a->boots != b->boots ? a->boots < b->boots : node_id_compare(&a->id, &b->id) < 0;
}

static void adopt(struct election *e, struct master_choice choice)
{
    e->own.choice = choice;
    e->own.generation++;
    e->has_lost_master = false;
    e->unfit_since = (instant){0};
}

void election_hear(struct election *e, struct sentinel_node *from, const struct master_ballot *b)
{
    if (wins(&b->choice, &e->own.choice))
        adopt(e, b->choice);
    /* Ballots come over several links, so they can overtake each other. */
    if (from != NULL && from->boots == b->boots && b->generation > from->heard) {
        from->heard = b->generation;
        from->is_fit = b->is_fit;
    }
}

/* ---- nodes ---- */

struct sentinel_node *sentinel_nodes_find(struct sentinel_nodes nodes, const struct node_id *id)
{
    for (size_t i = 0; i < nodes.len; i++) {
        if (node_id_equals(&nodes.all[i].id, id))
            // cppcheck-suppress returnDanglingLifetime ; the caller owns the array
            return &nodes.all[i];
    }
    return NULL;
}

static bool is_chosen(const struct election *e, const struct sentinel_node *node)
{
    const struct master_choice *c = &e->own.choice;

    return c->epoch != 0 && node_id_equals(&c->id, &node->id) && c->boots == node->boots;
}

static const struct sentinel_node *find_chosen(const struct election *e, struct sentinel_nodes nodes)
{
    const struct sentinel_node *node = sentinel_nodes_find(nodes, &e->own.choice.id);

    return node != NULL && is_chosen(e, node) ? node : NULL;
}

void election_note_gone(struct election *e, const struct sentinel_node *gone)
{
    e->has_lost_master |= is_chosen(e, gone);
}

static bool is_fit(const struct election *e, const struct sentinel_node *node)
{
    if (node->is_self)
        return e->own.is_fit;
    return sentinel_node_takes_ballots(node) ? node->is_fit : node->is_active;
}

static bool is_candidate(const struct election *e, const struct sentinel_node *node)
{
    return node->has_answered && node->ports.master != 0 && node->is_active && is_fit(e, node);
}

/* A new process of the former master comes last, because other nodes may not know it yet. */
static const struct sentinel_node *first_candidate(const struct election *e, struct sentinel_nodes nodes)
{
    const struct sentinel_node *former = NULL;

    for (size_t i = 0; i < nodes.len; i++) {
        if (!is_candidate(e, &nodes.all[i]))
            continue;
        if (!node_id_equals(&nodes.all[i].id, &e->own.choice.id))
            // cppcheck-suppress returnDanglingLifetime ; the caller owns the array
            return &nodes.all[i];
        former = &nodes.all[i];
    }
    // cppcheck-suppress returnDanglingLifetime ; the caller owns the array
    return former;
}

/* ---- deciding ---- */

static void follow_self(struct election *e, const struct election_state *state)
{
    bool fit = state->has_quorum && !state->stops;

    e->own.generation += fit != e->own.is_fit || state->has_quorum != e->has_quorum;
    e->own.is_fit = fit;
    if (state->has_quorum == e->has_quorum)
        return;
    e->has_lost_quorum |= e->has_quorum;
    e->has_quorum = state->has_quorum;
    e->quorum_since = state->now;
    e->quorum_generation = e->own.generation;
    e->is_current = false;
    e->unfit_since = (instant){0};
}

static bool have_all_answered(const struct election *e, struct sentinel_nodes nodes)
{
    for (size_t i = 0; i < nodes.len; i++) {
        const struct sentinel_node *node = &nodes.all[i];

        if (!node->has_answered || (sentinel_node_takes_ballots(node) && node->told < e->quorum_generation))
            return false;
    }
    return true;
}

static bool needs_master(struct election *e, struct sentinel_nodes nodes, const struct election_state *state)
{
    const struct sentinel_node *master = find_chosen(e, nodes);
    bool stops =
        master != NULL && (master->is_self ? state->stops : !master->is_active && !is_fit(e, master));

    if (e->own.choice.epoch == 0 || stops || (master == NULL && e->has_lost_master))
        return true;
    if (state->is_list_stale || (master != NULL && is_candidate(e, master))) {
        e->unfit_since = (instant){0};
        return false;
    }
    if (e->unfit_since.ms == 0)
        e->unfit_since = state->now;
    return since(state->now, e->unfit_since).ms >= state->lease.ms * (master != NULL ? UNFIT_LEASES : 1);
}

void election_turn(struct election *e, struct sentinel_nodes nodes, const struct election_state *state)
{
    const struct sentinel_node *next;

    follow_self(e, state);
    if (e->has_quorum && !e->is_current)
        e->is_current =
            have_all_answered(e, nodes) || since(state->now, e->quorum_since).ms >= state->lease.ms;
    if (e->is_current && needs_master(e, nodes, state) && (next = first_candidate(e, nodes)) != NULL)
        adopt(e, (struct master_choice){e->own.choice.epoch + 1, next->id, next->boots});
}

const struct sentinel_node *election_master(const struct election *e, struct sentinel_nodes nodes)
{
    const struct sentinel_node *master;

    if (!e->is_current)
        return NULL;
    if (nodes.len == 1)
        // cppcheck-suppress returnDanglingLifetime ; the caller owns the array
        return &nodes.all[0];
    master = find_chosen(e, nodes);
    return master != NULL && master->has_answered ? master : NULL;
}
