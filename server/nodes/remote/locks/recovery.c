#include "server/nodes/remote/locks/recovery.h"

#include <stdlib.h>

#include <utlist.h>

#include "server/core/state.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/intents.h"
#include "server/nodes/remote/locks/lock_watch.h"

enum { AGAIN_MS = 25, REDONE_AT_ONCE = 64 };

struct recovery {
    struct worker *worker;
    struct recovery *next;
    uint64_t token, place, coordinator;
    struct intents *intents;
    enum intents_state validity; /* by the routes with this version */
    uint64_t version;
    bool has_ended;
    instant again;
    /* The last round of questions: */
    bool has_asked, has_yes, has_relay, is_alone;
    unsigned questions, missing_answers; /* the former are under way */
    struct node_id relay;                /* a node that has answered */
    /* The intents: */
    struct slice left; /* from the first one that is not done */
    unsigned requests; /* that are under way */
    struct redone {
        struct recovery *recovery;
        struct slice name;
        uint8_t *flags; /* of its key */
    } redone[REDONE_AT_ONCE];
    size_t nodes_len;
    uint64_t nodes[];
};

bool recovery_begin(struct worker *w, const struct old_span *s, struct intents *intents)
{
    struct recovery *r = malloc(sizeof *r + s->nodes_len * sizeof *r->nodes);

    if (r == NULL)
        return false;
    *r = (struct recovery){.worker = w,
                           .token = s->token,
                           .place = s->place,
                           .coordinator = s->coordinator,
                           .intents = intents,
                           .nodes_len = s->nodes_len};
    memcpy(r->nodes, s->nodes, s->nodes_len * sizeof *r->nodes);
    LL_PREPEND(w->links->recoveries, r);
    return true;
}

/* ---- asking the other nodes ---- */

static bool has_to_answer(const struct recovery *r, const struct node_id *node)
{
    uint64_t mark = node_id_mark(node);
    size_t i = 0;

    while (i < r->nodes_len && r->nodes[i] != mark)
        i++;
    return i < r->nodes_len && mark != r->coordinator;
}

static void on_vote(void *arg, struct call *call, const struct call_answer *answer)
{
    struct recovery *r = arg;

    r->questions--;
    if (answer->end != CALL_ANSWERED || answer->bytes.len != 1)
        return;
    r->has_yes |= answer->bytes.data[0] == SPAN_IS_COMMITTED;
    r->missing_answers -= has_to_answer(r, &call->link->node);
    if (!r->has_relay || node_id_mark(&r->relay) == r->coordinator) /* its link to this node may be broken */
        r->relay = call->link->node;
    r->has_relay = true;
}

/* A node without keys of the span may have been told by the coordinator. */
static void ask_all(struct recovery *r)
{
    struct worker *w = r->worker;
    const struct routes *routes = w->routes.routes;

    r->has_asked = r->is_alone = true;
    r->missing_answers = 0;
    r->again = after(w->steady, (span){AGAIN_MS});
    for (uint16_t i = 0; i < routes->view->member_count; i++) {
        const struct node_id *node = &routes->view->members[i].id;

        if (i == routes->self || !view_lives(routes->view, i))
            continue;
        r->is_alone = false;
        r->missing_answers += has_to_answer(r, node);
        if (has_to_answer(r, node) ||
            (!lock_node_has_failed(&w->exec, node) && link_takes(links_to(w->links, i), PEER_HELD)))
            r->questions += lock_watch_ask(w, i, r->token, ASKS_FOR_VOTE, on_vote, r);
    }
}

/* ---- executing the intents ---- */

/* A request is only sent again if it cannot have been executed, and after a new round of questions. */
static void on_redone(void *arg, struct call *call, const struct call_answer *answer)
{
    struct redone *redone = arg;

    (void)call;
    redone->recovery->requests--;
    if (answer->end == CALL_UNSENT || answer->end == CALL_REFUSED || answer->end == CALL_NOT_MINE)
        redone->recovery->has_relay = false;
    else
        *redone->flags &= (uint8_t)~LOCK_KEY_IS_LEFT;
}

/* Only the client's node knew whether a value is the fill for a miss, so each one counts as late. */
static void redo(struct recovery *r, uint16_t relay, const struct share_key *k)
{
    struct worker *w = r->worker;
    struct slice request = {k->intent.data + INTENT_DIGEST_BYTES, k->intent.len - INTENT_DIGEST_BYTES};
    struct request delete = {.argv = (struct slice[]){slice_of("del"), k->name}, .argc = 2};
    struct call_options o = {.kind = PEER_REQUEST,
                             .dialect = request.len > 0 ? r->intents->dialect : PEER_RESP2,
                             .db = r->intents->db,
                             .flags = PEER_MISSED,
                             .has_locks = true,
                             .lock = r->token | PEER_LOCK_NEEDED,
                             .max_wait_ms = (uint32_t)option_live(w->exec.options, cluster_forward_timeout),
                             .through = true,
                             .stays = true,
                             .overfills = true,
                             .asker = INTENT_ASKER,
                             .done = on_redone,
                             .arg = &r->redone[r->requests]};

    r->redone[r->requests] = (struct redone){r, k->name, intents_flags(r->intents, k)};
    r->requests +=
        (request.len > 0 ? call_message(w, relay, request, &o) : call_begin(w, relay, &delete, &o)) != NULL;
    counter_add(w->exec.counters, locks_redone, 1);
}

/* Returns false if the recovery has no intents left to execute. */
static bool has_work(struct recovery *r)
{
    struct slice rest;
    struct share_key k;

    if (r->left.data == NULL && !intents_strike_off(r->worker, r->intents))
        return true; /* the next turn tries again */
    if (r->left.data == NULL)
        r->left = (struct slice){r->intents->bytes, r->intents->keys_len};
    for (rest = r->left; share_key_cut(&rest, &k) && !(k.flags & LOCK_KEY_IS_LEFT);)
        r->left = rest;
    return r->left.len > 0;
}

static bool is_under_way(const struct recovery *r, struct slice name)
{
    unsigned i = 0;

    while (i < r->requests && !slice_equals(r->redone[i].name, name))
        i++;
    return i < r->requests;
}

/* The intents of one key go one by one, because an earlier one may have to be sent again. */
static void redo_some(struct recovery *r, uint16_t relay)
{
    struct share_key k;

    for (struct slice rest = r->left; r->requests < REDONE_AT_ONCE && share_key_cut(&rest, &k);) {
        if (!(k.flags & LOCK_KEY_IS_LEFT))
            continue;
        if (is_under_way(r, k.name))
            return;
        redo(r, relay, &k);
    }
}

/* ---- the steps ---- */

/* Returns false if the recovery has ended. */
static bool go_on(struct recovery *r)
{
    struct worker *w = r->worker;
    struct key_locks *locks = w->server->key_locks;
    const struct view *view = w->routes.routes->view;
    struct span_state state = key_locks_look(locks, r->token, 0);
    uint16_t relay = r->has_relay ? view_find(view, &r->relay) : NOBODY;

    if (!state.exists || state.place != r->place)
        return false;
    if (r->has_yes && !state.is_committed) {
        key_locks_commit(locks, r->token);
        return go_on(r);
    }
    if (r->version != w->routes.routes->version)
        r->validity = intents_look(w->routes.routes, r->intents);
    r->version = w->routes.routes->version;
    if (r->validity == INTENTS_UNSERVED && state.is_committed)
        return true;
    if (r->validity == INTENTS_VOID || r->is_alone || (state.is_committed && !has_work(r))) {
        key_locks_end_recovery(locks, r->token);
        return false;
    }
    if (state.is_committed && view_lives(view, relay)) {
        redo_some(r, relay);
    } else if (!state.is_committed && r->has_asked && r->questions == 0 && r->missing_answers == 0) {
        key_locks_release_old(locks, r->token, r->place); /* unless it has just been committed */
        return go_on(r);
    } else if (r->questions == 0 && !is_before(w->steady, r->again)) {
        ask_all(r);
    }
    return true;
}

static void recovery_free(struct links *links, struct recovery *r)
{
    LL_DELETE(links->recoveries, r);
    free(r->intents);
    free(r);
}

void recoveries_turn(struct links *links)
{
    for (struct recovery *r = links->recoveries, *next; r != NULL; r = next) {
        next = r->next;
        r->has_ended = r->has_ended || (r->requests == 0 && !go_on(r));
        if (r->has_ended && r->questions == 0)
            recovery_free(links, r);
    }
}

void recoveries_free(struct links *links)
{
    while (links->recoveries != NULL)
        recovery_free(links, links->recoveries);
}
