#include "server/nodes/remote/ask/tracked.h"

#include <stdlib.h>

#include "protocol/cut.h"
#include "server/client/batch.h"
#include "server/client/state.h"
#include "server/client/transaction.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/push/nodes.h"
#include "server/push/push.h"
#include "server/push/tracking.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/link/link.h"

enum { QUESTIONS = 4 /* number of questions in each cluster-lease-ms */ };

/* ---- requests ---- */

/* Returns true if the client uses BCAST mode. Invalidations for its prefixes arrive on other links than
 * the replies to its reads. */
static bool has_prefixes(const struct exec *x)
{
    return x->asked == NULL && x->session->push != NULL && x->session->push->tracking.on &&
           x->session->push->tracking.bcast;
}

/* Returns where it is stored that the interest of this request was noted. The stored value is that of
 * told_so_far() at that time. Returns NULL if the client tracks nothing. */
static uint64_t *noted(struct exec *x)
{
    if (x->asked != NULL)
        return x->asked->header.flags & PEER_TRACKS ? &x->asked->tracked : NULL;
    return x->session->push != NULL && x->session->push->tracking.on ? &x->session->push->tracking.elsewhere
                                                                     : NULL;
}

/* Returns a number that increases whenever an invalidation may have overtaken a reply. It is never 0. */
static uint64_t told_so_far(const struct exec *x)
{
    uint64_t losses = x->worker->links != NULL ? x->worker->links->losses : 0;

    return 1 + losses + (has_prefixes(x) ? tracking_told_wide(x->server->tracking) : 0);
}

/* Calls `each` for every key of the request that must be tracked and that another node serves. Returns
 * true if there was one. */
static bool each_key(struct exec *x, const struct command *c, const struct request *rq,
                     void (*each)(struct exec *x, struct slice name))
{
    struct key_words keys;
    bool some = false;

    if (!tracking_wants(x, c) && !(has_prefixes(x) && (c->flags & CMD_READONLY) && c->first_key > 0))
        return false;
    keys = command_keys(c, rq);
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        struct slice name = rq->argv[keys_word(keys, n)];

        if (keys_holder(x->worker, x->db, name) == ROUTE_HERE)
            continue;
        each(x, name);
        some = true;
    }
    return some;
}

/* Calls `each` for the keys of a request, or of all requests that an EXEC executes. Returns true if there are
 * any. */
static bool each_tracked(struct exec *x, const struct command *c, const struct request *rq,
                         void (*each)(struct exec *x, struct slice name))
{
    const struct transaction *t = x->session->transaction;
    bool some = false;

    if (c->asks != ASK_BY_QUEUE)
        return each_key(x, c, rq, each);
    for (const struct queued *q = t != NULL ? t->first : NULL; q != NULL; q = q->next)
        some |= each_key(x, q->command, &q->request, each);
    return some;
}

/* Does nothing. It is the `each` for clients in BCAST mode, because they have no entries for single keys. */
static void pass_over(struct exec *x, struct slice name)
{
    (void)x;
    (void)name;
}

void tracked_ask(struct exec *x, const struct command *c, const struct request *rq)
{
    const struct routes *routes = x->worker->routes.routes;
    uint64_t *already = noted(x), before = told_so_far(x);

    if (already == NULL || *already != 0 || routes_all_here(x->server, routes) || x->session->redirects)
        return;
    if ((x->session->modes & SESSION_MULTI) && !(c->flags & CMD_NOT_QUEUED))
        return;
    if (x->asked != NULL && !nodes_listen(x))
        return;
    if (each_tracked(x, c, rq, has_prefixes(x) ? pass_over : tracking_note))
        *already = before;
}

static void look_again(struct exec *x, struct slice name)
{
    if (!has_prefixes(x) && !tracking_is_noted(x, name))
        tracking_repeat(x, name);
}

void tracked_answered(struct exec *x, const struct command *c, const struct request *rq)
{
    uint64_t *already = noted(x);
    bool sure;

    if (already == NULL || *already == 0)
        return;
    /* A node of an older version sends no invalidations, so clients must not keep copies of its keys. */
    sure = *already == told_so_far(x) && x->worker->links->old == 0;
    *already = 0;
    if (x->asked != NULL && x->asked->link->push != NULL)
        x->asked->link->push->tracking.passed_on = true;
    (void)each_tracked(x, c, rq, sure ? look_again : tracking_repeat);
    tracking_after(x, c);
}

uint8_t tracked_flags(const struct exec *x, const struct session *s)
{
    const struct push *push = s->push;

    if (x->asked != NULL)
        return x->asked->header.flags & (PEER_TRACKS | PEER_NOLOOP);
    if (push == NULL || !push->tracking.on)
        return 0;
    return (push->tracking.elsewhere != 0 && !push->tracking.bcast ? PEER_TRACKS : 0) |
           (push->tracking.noloop ? PEER_NOLOOP : 0);
}

/* ---- invalidations ---- */

static bool take_names(struct slice keys, struct slice **names, size_t *count)
{
    struct slice reply;

    if (!cut_array(&keys, count) || *count > keys.len ||
        (*names = malloc((*count + 1) * sizeof(**names))) == NULL)
        return false;
    for (size_t i = 0; i < *count; i++) {
        if (!cut_reply(&keys, &reply) || !cut_bulk(reply, &(*names)[i]))
            return false;
    }
    return keys.len == 0;
}

/* Makes all keys of other nodes invalid. This also covers values that were read, but whose replies have
 * not been sent to the client yet. */
static void all_invalid(struct links *links)
{
    links->losses++;
    post_everybody(links->worker->server, LETTER_ALL_ELSEWHERE);
}

void tracked_begin(struct link *l)
{
    const struct worker *w = l->links->worker;

    if (l->tracks)
        return;
    l->tracks = l->links->watch = true;
    l->watched = w->steady;
    l->heard_until = after(w->steady, (span){option_live(w->exec.options, cluster_lease_ms)});
}

bool tracked_heard(struct link *l, struct slice body)
{
    struct worker *w = l->links->worker;
    enum invalid_what what = body.data[0];
    uint64_t writer = 0;
    struct slice *names = NULL;
    size_t count = 0;
    bool sound = true;

    for (unsigned i = 0; i < 8; i++)
        writer |= (uint64_t)body.data[1 + i] << 8 * i;
    if (writer != 0)
        writer ^= node_id_mark(control_self(w->server->control));
    body.data += 9;
    body.len -= 9;
    if (what == INVALID_ALL)
        all_invalid(l->links);
    else if ((sound = take_names(body, &names, &count)) && what == INVALID_PREFIXED)
        tracking_heard_all(w->server, names, count, writer);
    else if (sound)
        for (size_t i = 0; i < count; i++)
            tracking_heard(w->server, names[i], writer);
    free(names);
    push_flush(w);
    return sound;
}

void tracked_lost(struct link *l)
{
    if (!l->tracks)
        return;
    l->tracks = false;
    l->prefixes = 0;
    counter_add(l->links->worker->exec.counters, tracking_links_lost, 1);
    all_invalid(l->links);
}

/* ---- making sure that no invalidation is missed ---- */

/* The other node has confirmed that it reports changes. Until `heard_until`, this node can rely on that
 * without news. */
static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct link *l = arg;
    int64_t ms = 0;

    (void)call;
    l->watching = false;
    if (answer->end != CALL_ANSWERED || answer->bytes.len != 4)
        return;
    for (unsigned i = 0; i < 4; i++)
        ms |= (int64_t)answer->bytes.data[i] << 8 * i;
    l->heard_until = after(l->watched, (span){ms});
    if (l->prefixes == l->prefixes_asked)
        return;
    /* The other node did not report changes before it knew the prefixes. */
    l->prefixes = l->prefixes_asked;
    if (!l->names)
        return;
    l->tracks = true;
    all_invalid(l->links);
}

/* Asks another node to report changes of its keys, and sends the prefixes that clients track if they are
 * new. */
static void ask(struct links *links, struct link *l, uint16_t member, uint64_t version)
{
    struct worker *w = links->worker;
    int lease = option_live(w->exec.options, cluster_lease_ms);
    struct call_options options = {
        .kind = PEER_WATCH, .patience_ms = (uint32_t)lease, .done = on_answer, .arg = l};
    struct blob *prefixes = NULL;

    if (version != l->prefixes && (prefixes = tracking_wide(w->server->tracking)) == NULL)
        return;
    if (prefixes != NULL)
        l->names = prefixes->capacity > sizeof "*0\r\n" - 1;
    l->prefixes_asked = version;
    l->watched = w->steady;
    l->watching = call_message(w, member,
                               prefixes != NULL ? (struct slice){prefixes->data, prefixes->capacity}
                                                : (struct slice){NULL, 0},
                               &options) != NULL;
    blob_unpin(&prefixes);
}

/* Checks one link. Returns true if it must be checked again later. */
static bool look_at(struct links *links, struct link *l, uint16_t member, uint64_t version)
{
    struct worker *w = links->worker;
    span pause = {option_live(w->exec.options, cluster_lease_ms) / QUESTIONS};

    if (l->tracks && !tracking_is_used(w->server->tracking))
        l->tracks = false; /* no client needs invalidations */
    if (l->tracks && !is_before(w->steady, l->heard_until))
        tracked_lost(l);
    if (!l->tracks && version == l->prefixes)
        return false;
    if (l->state == LINK_UP && link_takes(l, PEER_WATCH) && !l->watching &&
        (version != l->prefixes || !is_before(w->steady, after(l->watched, pause))))
        ask(links, l, member, version);
    return true;
}

void tracked_turn(struct links *links)
{
    struct worker *w = links->worker;
    const struct routes *routes = w->routes.routes;
    uint64_t version = w->index == 0 ? tracking_wide_version(w->server->tracking) : 0;
    bool news = routes != NULL &&
                (version != links->prefixes || (version != 0 && routes->version != links->followed_by));

    if (routes == NULL || (!news && (!links->watch || is_before(w->steady, links->look_at))))
        return;
    links->look_at = after(w->steady, (span){option_live(w->exec.options, cluster_lease_ms) / QUESTIONS / 4});
    links->prefixes = version;
    links->followed_by = routes->version;
    links->watch = false;
    for (uint16_t i = 0; i < routes->view->member_count; i++) {
        struct link *l;

        if (i == routes->self || routes->view->members[i].state == VIEW_FAILED)
            continue;
        if ((l = version != 0 ? links_to(links, i) : links_find(links, i)) != NULL)
            links->watch |= look_at(links, l, i, version);
    }
}
