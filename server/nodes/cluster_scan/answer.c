#include "server/nodes/cluster_scan/answer.h"

#include <sys/param.h>

#include "cluster/cluster.h"
#include "server/base/check.h"
#include "server/command/scan/key_scan.h"
#include "server/journal/core/journal.h"
#include "server/nodes/cluster_scan/cluster_scan.h"
#include "server/nodes/cluster_scan/cursor.h"
#include "server/nodes/handover/handover_take.h"
#include "server/nodes/handover/hidden.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/store/visits.h"

enum { STEP_MAX = 500 }; /* items that are visited while a shard is locked */

struct answering {
    struct exec *x;
    const struct routes *routes;
    const struct scan_question *q;
    struct scan_answer a;
    uint8_t selected[GRANULE_BITMAP]; /* the granules whose keys are listed */
    uint64_t from, to;                /* the page, as cursors of the store */
    uint64_t random, seen;            /* for TOPIC_DRAW */
    struct out sources, moves, keys, unsure;
};

static unsigned granule_of(const struct answering *n, struct slice name)
{
    return routes_granule(n->routes, slot_of_key(name));
}

/* This node gives no granule away while a script uses routes with it, even if newer routes have closed it. */
static const struct routes *routes_with(const struct answering *n, unsigned g)
{
    return n->routes->holders[g] == ROUTE_HERE ? n->routes : n->x->worker->routes.routes;
}

static void put_name(struct out *out, struct slice name)
{
    out_commit(out, key_name_put(out_room(out, KEY_NAME_HEAD + name.len), 0, name));
}

/* ---- the state ---- */

static bool is_in_replica(const struct answering *n, unsigned g)
{
    const struct routes *r = routes_with(n, g);

    return r->source[g] != NOBODY &&
           (r->source[g] == SOURCE_AWAITED || r->source[g] == r->self || r->pulls_from_standby ||
            (n->x->server->standby != NULL && r->failed_over[g]));
}

static void add_source(struct answering *n, unsigned g)
{
    const struct routes *r = routes_with(n, g);
    const struct node_id *donor = &r->view->members[r->source[g]].id;
    struct scan_source *s = (struct scan_source *)n->sources.data;
    size_t i = 0, count = n->sources.len / sizeof *s;

    while (i < count && !node_id_equals(&s[i].donor, donor))
        i++;
    if (i == count)
        out_append(&n->sources, &(struct scan_source){.donor = *donor}, sizeof *s);
    if (!n->sources.failed)
        bitmap_add(((struct scan_source *)n->sources.data)[i].granules, g);
}

/* A granule that was gained after the mark is left to the next pass. */
static void look_at_granules(struct answering *n)
{
    struct handover *h = n->x->server->handover;
    struct gains_mark mark = gains_find_mark(&h->gains, n->q->token);
    uint64_t listed_until = n->q->flags & QUESTION_REPEATS ? mark.previous : 0;

    for (unsigned g = 0; g < n->routes->view->rules.granules; g++) {
        const struct routes *r = routes_with(n, g);
        uint64_t since;

        if (r->holders[g] != ROUTE_HERE)
            continue;
        bitmap_add(n->a.served, g);
        since = atomic_load_explicit(&h->gains.since[g], memory_order_relaxed);
        if (is_in_replica(n, g)) {
            n->a.flags |= ANSWER_RECOVERS;
        } else if (since > mark.version) {
            n->a.flags |= ANSWER_GAINED;
        } else if (since > listed_until) {
            bitmap_add(n->selected, g);
            if (has_source(h, r, n->x->db, g))
                add_source(n, g);
        }
    }
}

static bool shares_items(const struct answering *n)
{
    struct joint_keys_sizes joint = joint_keys_sizes(n->x->server->joint_keys);

    return n->routes->pulls || handover_has_leftovers(n->x->server) || joint.away + joint.guests > 0;
}

/* The order matters: `activity` must include each move that has changed `count`. */
static void count_keys(struct answering *n)
{
    struct server *server = n->x->server;
    uint64_t before = move_activity(server);
    bool shares = shares_items(n), has_outdated = handover_has_outdated(server);

    if (move_is_open(server, n->q->flags & QUESTION_BLOCKS ? &n->q->asker : NULL, &n->moves))
        n->a.flags |= ANSWER_MOVING;
    n->a.count = store_key_count(server->store, n->x->db).items;
    n->a.away = joint_keys_sizes(server->joint_keys).away;
    n->a.guests = joint_keys_arrived(server->joint_keys);
    n->a.process = joint_keys_process(server->joint_keys);
    n->a.activity = move_activity(server);
    if (shares || n->a.activity != before)
        n->a.flags |= ANSWER_SHARES;
    if (has_outdated && n->a.count > 0)
        n->a.flags |= ANSWER_OUTDATED;
    if (n->routes->pulls)
        n->a.flags |= ANSWER_PULLS;
    if (n->a.count > 0 && handover_has_leftovers(server) && bitmap_count(n->a.served) == 0)
        n->a.flags |= ANSWER_OFFERS;
}

/* ---- pages ---- */

static void list_item(void *arg, const struct scan_item *item)
{
    struct answering *n = arg;
    struct key key;
    uint64_t place;

    if (!key_scan_wants(&n->q->words, item) || !bitmap_has(n->selected, granule_of(n, item->key)))
        return;
    key = store_key_in(n->x->store, item->db, item->key);
    place = store_scan_place(n->x->store, &key);
    if (place >= n->from && place < n->to) /* a bucket may belong to several pages */
        put_name(n->q->topic == TOPIC_HELD ? &n->keys : &n->unsure, item->key);
}

/* Takes small steps, so that the last one does not reach far beyond the page. */
static void list_store(struct answering *n)
{
    uint64_t expected = n->a.count * (n->q->to - n->q->from) / POSITION_END, cursor = n->from;

    if (n->a.count == 0 && !(n->a.flags & ANSWER_SHARES))
        return;
    do
        cursor = store_scan(n->x->store, n->x->db, cursor, MIN(expected / 8 + 1, STEP_MAX), n->x->now,
                            list_item, n);
    while (cursor != 0 && cursor < n->to);
}

static void list_away(void *arg, uint8_t db, struct slice name)
{
    struct answering *n = arg;

    (void)db;
    if (key_scan_wants_name(&n->q->words, name) && bitmap_has(n->selected, granule_of(n, name)))
        put_name(&n->unsure, name);
}

/* A key that leaves meanwhile is in at least one of the two lists. */
static void list_held(struct answering *n, uint64_t returns)
{
    struct joint_keys *j = n->x->server->joint_keys;

    if (bitmap_count(n->selected) == 0)
        return;
    list_store(n);
    if (joint_keys_sizes(j).away > 0)
        (void)joint_keys_scan_away(j, n->x->db, n->from, n->to, SIZE_MAX, list_away, n);
    if (joint_keys_returns(j) != returns)
        n->a.flags |= ANSWER_RACED;
}

static void list_donated(struct answering *n)
{
    const struct routes *r = n->routes;
    struct scan_source source;

    memset(n->selected, 0, sizeof n->selected);
    for (struct slice list = n->q->list; r->self != NOBODY && scan_source_cut(&list, &source);) {
        if (!node_id_equals(&source.donor, &r->view->members[r->self].id))
            continue;
        n->a.donated += (uint16_t)bitmap_count(source.granules);
        for (unsigned at = 0; at < GRANULE_BITMAP; at++)
            n->selected[at] |= source.granules[at];
    }
    for (unsigned g = 0; n->x->server->notes != NULL && g < r->view->rules.granules; g++) {
        if (bitmap_has(n->selected, g) && hidden_of(n->x->server)->offered[g] != HIDDEN_NOBODY)
            n->a.flags |= ANSWER_RECOVERS;
    }
    if (n->a.donated > 0)
        list_store(n);
}

/* ---- single keys ---- */

static bool serves(const struct answering *n, struct slice name)
{
    struct joint_keys *j = n->x->server->joint_keys;
    unsigned g = granule_of(n, name);
    struct node_id joint_node;

    if (routes_with(n, g)->holders[g] != ROUTE_HERE)
        return joint_keys_is_guest(j, n->x->db, name);
    return joint_keys_place(j, n->x->db, name, &joint_node) == JOINT_KEYS_HOME;
}

/* Returns true if the donor's item still counts. */
static bool is_yet_to_come(const struct answering *n, struct slice name)
{
    struct key key = store_key_in(n->x->store, n->x->db, name);
    unsigned g = granule_of(n, name);

    return (n->q->flags & QUESTION_DONATED) &&
           has_source(n->x->server->handover, routes_with(n, g), n->x->db, g) &&
           !handover_has_had(n->x->worker, &key);
}

/* Each check comes before that of the next place to which the item may move. */
static enum scan_verdict verdict_on(const struct answering *n, struct slice name)
{
    uint64_t returns = joint_keys_returns(n->x->server->joint_keys);

    if (!serves(n, name))
        return VERDICT_NOT_MINE;
    if (is_yet_to_come(n, name) || key_scan_wants_type(&n->q->words, key_scan_type(n->x, name)))
        return VERDICT_PRESENT;
    return serves(n, name) && returns == joint_keys_returns(n->x->server->joint_keys) ? VERDICT_ABSENT
                                                                                      : VERDICT_NOT_MINE;
}

static void give_verdicts(struct answering *n)
{
    struct slice name;
    uint8_t db;

    for (struct slice list = n->q->list; key_name_cut(&list, &db, &name);)
        out_append(&n->keys, &(uint8_t){(uint8_t)verdict_on(n, name)}, 1);
}

/* Replaces the drawn key by the n-th one with a probability of 1/n. */
static void draw_item(void *arg, const struct scan_item *item)
{
    struct answering *n = arg;

    n->random = n->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    if (!state_exists(item->state) || (n->random >> 33) % ++n->seen != 0)
        return;
    out_clear(&n->keys, SIZE_MAX);
    put_name(&n->keys, item->key);
}

/* Looks at several keys, because those behind empty buckets would otherwise be drawn more often. */
static void draw(struct answering *n)
{
    enum { CANDIDATES = 16 };
    uint64_t first, cursor;
    bool has_wrapped = false;

    n->random = ((uint64_t)clock_ticks_ns() ^ n->a.process) * UINT64_C(0x9e3779b97f4a7c15);
    cursor = first = store_scan_anywhere(n->x->store, n->random ^ n->random >> 32);
    while (n->seen < MIN(n->a.count, CANDIDATES) && (!has_wrapped || (cursor <= first))) {
        cursor = store_scan(n->x->store, n->x->db, cursor, 1, n->x->now, draw_item, n);
        if (cursor == 0 && has_wrapped)
            break;
        has_wrapped |= cursor == 0;
    }
}

/* ---- all topics ---- */

static struct slice hand_in(const struct out *part, struct out *out)
{
    out->failed |= part->failed;
    return (struct slice){part->data, part->failed ? 0 : part->len};
}

void scan_answer_write(struct exec *x, const struct routes *routes, const struct scan_question *q,
                       struct out *out)
{
    uint64_t scale = store_scan_end(x->store) / POSITION_END,
             returns = joint_keys_returns(x->server->joint_keys);
    struct answering n = {.x = x, .routes = routes, .q = q, .from = q->from * scale, .to = q->to * scale};
    VISITS_ARE_FREE();

    CHECK(routes->view->rules.granules <= GRANULE_BITMAP * 8);
    if (q->pause_ms > 0)
        move_pause(x->worker, (span){q->pause_ms});
    if (q->flags & QUESTION_RECALLS)
        (void)joint_keys_want_all_back(x->server->joint_keys, joint_any_key, NULL);
    if (q->topic == TOPIC_MARK && q->token >= CURSOR_TOKEN_MIN && q->token < CURSOR_TOKEN_END)
        gains_set_mark(&x->server->handover->gains, q->token, q->previous_token, routes->version);
    look_at_granules(&n);
    count_keys(&n);
    if (q->topic == TOPIC_DONATED)
        list_donated(&n);
    else if (q->topic == TOPIC_HELD)
        list_held(&n, returns);
    else if (q->topic == TOPIC_EXIST)
        give_verdicts(&n);
    else if (q->topic == TOPIC_DRAW)
        draw(&n);
    journal_see_all(x);
    n.a.sources = hand_in(&n.sources, out);
    n.a.moves = hand_in(&n.moves, out);
    n.a.keys = hand_in(&n.keys, out);
    n.a.unsure = hand_in(&n.unsure, out);
    scan_answer_put(&n.a, out);
    out_free(&n.sources);
    out_free(&n.moves);
    out_free(&n.keys);
    out_free(&n.unsure);
}

void cluster_scan_answer(struct exec *x, const struct request *rq)
{
    struct scan_question q;

    if (x->worker->routes.routes != NULL && scan_question_read(rq, &q))
        scan_answer_write(x, x->worker->routes.routes, &q, x->out);
    else
        reply_syntax_error(x);
}
