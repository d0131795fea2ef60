#include "server/nodes/remote/copies/tracked.h"

#include <stdlib.h>
#include <sys/param.h>

#include "protocol/cut.h"
#include "server/core/batch.h"
#include "server/core/scripts.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/push/tracking_peers.h"
#include "server/push/push.h"
#include "server/push/tracking.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/link/link.h"

enum {
    QUESTIONS = 4, /* number of questions in each cluster-lease-ms, and in each tracking lease */
    DRIFT_MS = 2,  /* clocks are rounded, and drift apart */
    LEASE_MS = RECEIPTS_WAIT_MS - DRIFT_MS
};

/* ---- requests ---- */

/* Returns true if the client uses BCAST mode. Invalidations for its prefixes arrive on other links than
 * the replies to its reads. */
static bool has_prefixes(const struct exec *x)
{
    return x->asked == NULL && x->session->push->tracking.bcast;
}

/* Returns how often the client, or the node that asks for it, got an invalidation that the table of tracked
 * keys does not show. */
static uint64_t told_so_far(const struct exec *x)
{
    return (x->asked != NULL ? x->asked->link : x->session)->push->tracking.told;
}

/* Calls `each`, which may be NULL, for the keys of a request that must be tracked. For EXEC, these are the
 * keys of the queued requests, and for a script those that it declares. Returns true if the request reads
 * anything that must be tracked. */
static bool each_tracked(struct exec *x, const struct command *c, const struct request *rq,
                         void (*each)(struct exec *x, struct slice name))
{
    const struct transaction *t = x->session->transaction;
    struct key_words keys;
    bool some = false;

    if (c->asks == ASK_BY_QUEUE) {
        for (const struct queued *q = t != NULL ? t->first : NULL; q != NULL; q = q->next)
            some |= each_tracked(x, q->command, &q->request, each);
        return some;
    }
    if ((!tracking_is_read(c, rq) && !command_is_script(c)) || (!tracking_wants(x) && !has_prefixes(x)))
        return false;
    x->session->push->tracking.request.has_script |= command_is_script(c);
    keys = command_keys(c, rq);
    for (uint32_t n = 0; each != NULL && n < keys_count(keys); n++)
        each(x, rq->argv[keys_word(keys, n)]);
    return true;
}

static void add_overtaken(struct exec *x, struct slice name)
{
    tracking_list_add(&x->session->push->tracking.request.overtaken, name);
}

static void add_if_overtaken(struct exec *x, struct slice name)
{
    if (!has_prefixes(x) && !tracking_is_noted(x, name))
        add_overtaken(x, name);
}

/* Returns false if an invalidation may be missing or may have come too early, whatever the table says. */
static bool is_sure(const struct exec *x, const struct tracked_request *r)
{
    /* Clients that know the cluster get only the changes of this node for their prefixes. */
    return r->told == told_so_far(x) && !(has_prefixes(x) && x->session->redirects);
}

void tracked_before_sending(struct exec *x, const struct entry *e)
{
    x->session->queue->told = told_so_far(x);
    x->session->push->tracking.request.reads =
        each_tracked(x, e->command, &e->request, has_prefixes(x) ? NULL : tracking_note);
}

static bool was_sent_by_round(const struct session *s, const struct entry *e)
{
    const struct forward *f = queue_first(s);

    return f != NULL && f->ends == queue_place(s, e->end) && f->steps_end > 0 && !f->is_deferred;
}

void tracked_before(struct exec *x, const struct entry *e)
{
    const struct command *c = e->command;
    const struct request *rq = &e->request;
    struct tracked_request *r;

    if (push_of(x) == NULL || (x->asked != NULL && !nodes_listen(x)))
        return;
    r = &x->session->push->tracking.request;
    if (!r->noted) {
        r->reads = each_tracked(x, c, rq, NULL);
        if (!r->reads || !was_sent_by_round(x->session, e))
            return;
        r->noted = true;
        r->told = x->session->queue->told;
    }
    /* Now, because the transaction is gone when EXEC has its reply. This is early enough: the worker delivers
     * no invalidation until the request has been answered or waits again. */
    out_clear(&r->overtaken, SIZE_MAX);
    (void)each_tracked(x, c, rq, is_sure(x, r) ? add_if_overtaken : add_overtaken);
}

/* The request has begun to wait for another node. Its keys are noted wherever they are, because they may
 * move. This is early enough, because the worker reads from its links only after the batch. */
static void note_keys(struct exec *x, const struct command *c, const struct request *rq,
                      struct tracked_request *r)
{
    r->noted = true;
    r->told = told_so_far(x);
    r->heard = x->worker->links->tracked.heard;
    if (!has_prefixes(x))
        (void)each_tracked(x, c, rq, tracking_note);
}

static void repeat_all(struct exec *x, const struct out *list)
{
    struct slice names = {list->data, list->len}, name;

    if (list->failed)
        tracking_repeat_all(x);
    while (!list->failed && peer_next_part(&names, &name))
        tracking_repeat(x, name);
}

/* Tracks the keys that scripts have read, because they need not have declared them. The holder has tracked
 * them since the read, but this node has ignored its invalidations so far. */
static void note_script_reads(struct exec *x, const struct tracked_request *r)
{
    struct slice names = {r->by_scripts.data, r->by_scripts.len}, name;
    bool sure = !r->paused && is_sure(x, r);

    if (r->by_scripts.failed)
        tracking_repeat_all(x);
    while (!r->by_scripts.failed && peer_next_part(&names, &name)) {
        /* The entry of a link proves nothing, because another request may just have made it. */
        if (sure && (has_prefixes(x) || (x->asked == NULL && tracking_is_noted(x, name))))
            continue;
        if (sure && r->heard == x->worker->links->tracked.heard)
            tracking_note(x, name);
        else
            tracking_repeat(x, name);
    }
}

void tracked_after(struct exec *x, const struct command *c, const struct request *rq)
{
    struct session *s = x->session;
    struct tracked_request *r;

    if (s->push == NULL)
        return;
    r = &s->push->tracking.request;
    if (s->parked != PARK_NOT && r->reads && !r->noted && (s->queue != NULL || s->gather != NULL))
        note_keys(x, c, rq, r);
    if (x->asked != NULL && (r->noted || joint_keys_sizes(x->server->joint_keys).guests > 0))
        x->asked->link->push->tracking.passed_on = true;
    if (x->asked != NULL && r->noted)
        nodes_note_relayed(x->worker, x->asked->link->push);
    if (s->parked != PARK_NOT) {
        r->paused |= scripts_is_busy_for(x->server, s);
        return;
    }
    repeat_all(x, &r->overtaken);
    if (r->noted || r->paused)
        note_script_reads(x, r);
    if (x->asked == NULL) /* otherwise the answer needs the list */
        tracking_end_request(s->push);
    tracking_after(x, c);
}

void tracked_put_reads(struct session *s, struct asked *asked, struct out *out)
{
    const struct out *list = s->push != NULL ? &s->push->tracking.request.by_scripts : NULL;
    size_t len;

    if (list == NULL)
        return;
    len = list->failed ? 0 : list->len;
    if (asked->status == PEER_OK && (asked->header.marks & PEER_WANTS_READS) && (len > 0 || list->failed)) {
        asked->status = PEER_OK_READS;
        out_append(out, list->data, len);
        out_commit(out, number_put(out_room(out, 4), len, 4));
    }
    tracking_end_request(s->push);
}

void tracked_take_reads(struct session *s, struct slice reads)
{
    struct out *list = s->push != NULL ? tracking_script_reads(s->push) : NULL;

    if (list != NULL && reads.len == 0)
        list->failed = true;
    else if (list != NULL)
        out_append(list, reads.data, reads.len);
}

void tracked_unanswered(struct exec *x, const struct command *c, const struct request *rq)
{
    if ((x->session->modes & SESSION_TRACKING) && x->session->push != NULL)
        (void)each_tracked(x, c, rq, tracking_repeat);
}

bool tracked_is_opt_in(const struct session *s)
{
    return (s->modes & SESSION_TRACKING) && s->push != NULL && s->push->tracking.optin;
}

uint8_t tracked_flags(const struct exec *x, const struct session *s)
{
    const struct push *push = s->push;
    const struct tracked_request *r;

    if (x->asked != NULL)
        /* Without PEER_NOLOOP, because this node would take the client's number for one of its own. */
        return x->asked->header.flags & PEER_TRACKS;
    if (push == NULL || !push->tracking.on)
        return 0;
    r = &push->tracking.request;
    /* In BCAST mode, this node only needs to learn what scripts read. */
    return ((push->tracking.bcast ? r->has_script : r->reads) ? PEER_TRACKS : 0) |
           (push->tracking.noloop ? PEER_NOLOOP : 0);
}

/* ---- tracking leases ---- */

static bool has_lease(const struct link *l)
{
    return l->tracks && link_is_up(l) && link_takes(l, PEER_CONFIRM);
}

/* Returns true if all living nodes report the changes for the prefixes that worker 0 has sent last. */
static bool are_prefixes_known(struct links *links)
{
    const struct routes *r = links->worker->routes.routes;

    for (uint16_t i = 0; r != NULL && i < r->view->member_count; i++) {
        const struct link *l = i != r->self && view_lives(r->view, i) ? links_find(links, i) : NULL;

        if (i != r->self && view_lives(r->view, i) && (l == NULL || l->prefixes != links->tracked.prefixes))
            return false;
    }
    return true;
}

/* Ms 0 stands for never. */
static instant earlier(instant a, instant b)
{
    return a.ms == 0 || (b.ms != 0 && is_before(b, a)) ? b : a;
}

/* Returns until when the other node's writers wait for this one at least. */
static instant awaited_until(const struct link *l)
{
    return l->unconfirmed != NULL ? l->unconfirmed->until : l->lease_until;
}

/* Tells all workers when the first leases of these links end. */
static void show_ends(struct links *links)
{
    instant tracks = {0}, listens = {0}, relays = {0}, awaited = links->tracked.lost_until;

    for (const struct link *l = links->by_node; l != NULL; l = l->hh.next) {
        if (!has_lease(l))
            continue;
        tracks = earlier(tracks, l->lease_until);
        listens = earlier(listens, (instant){MAX(l->listens_until.ms, 1)});
        if (l->relays)
            relays = earlier(relays, (instant){MAX(MAX(l->listens_until.ms, l->relays_until.ms), 1)});
        awaited = earlier(awaited, awaited_until(l));
    }
    links->worker->inbox.tracks_until_ms = tracks.ms;
    links->worker->inbox.listens_until_ms = listens.ms;
    links->worker->inbox.relays_until_ms = relays.ms;
    links->worker->inbox.awaited_until_ms = awaited.ms;
}

static void show_leases(struct links *links)
{
    show_ends(links);
    if (links->tracked.prefixes != 0)
        tracking_wide_confirm(links->worker->server->tracking,
                              are_prefixes_known(links) ? links->tracked.prefixes : 0);
}

/* Confirms the invalidations that the clients have. */
static void send_confirm(struct link *l)
{
    struct peer_header h = {.kind = PEER_CONFIRM,
                            .epoch =
                                l->unconfirmed != NULL ? l->unconfirmed->position - 1 : l->invalid_frames};

    out_commit(&l->out, peer_put_header(out_room(&l->out, PEER_HEADER), &h, 0));
    link_touch(l);
}

/* No client has a copy from this link yet, so the lease needs no answer to begin. */
static void begin_lease(struct link *l)
{
    if (!has_lease(l))
        return;
    l->lease_until = after(clock_steady(), (span){LEASE_MS});
    send_confirm(l);
    show_leases(l->links);
}

static bool is_first_delivered(const struct link *l)
{
    return l->unconfirmed != NULL && l->unconfirmed->receipt->pins == 1;
}

static void confirm_delivered(struct links *links)
{
    if (links->tracked.lost != NULL && links->tracked.lost->pins == 1) {
        receipt_unpin(&links->tracked.lost);
        links->tracked.lost_until = (instant){0};
    }
    links->tracked.confirms = links->tracked.lost != NULL;
    for (struct link *l = links->by_node; l != NULL; l = l->hh.next) {
        bool some = is_first_delivered(l);

        while (is_first_delivered(l))
            receipts_release(&l->unconfirmed, l->unconfirmed->position);
        if (some)
            send_confirm(l);
        links->tracked.confirms |= l->unconfirmed != NULL;
    }
    show_ends(links);
}

void tracked_up(struct link *l)
{
    begin_lease(l);
}

void tracked_down(struct link *l)
{
    tracked_lost(l);
    receipts_release(&l->unconfirmed, UINT64_MAX);
    l->invalid_frames = 0;
    l->relays = false;
}

/* The relayed read is still under way, so the oldest call has begun before the lease. */
void tracked_is_relayed(struct link *l, span lease)
{
    l->relays = true;
    if (l->calls != NULL)
        l->relays_until = after(l->calls->began, (span){lease.ms - DRIFT_MS});
    show_ends(l->links);
}

/* ---- keys that have come ahead of their invalidations ---- */

struct delivery {
    struct worker *worker;
    uint64_t receipt;
};

static void on_delivered(void *arg, struct call *call, const struct call_answer *answer)
{
    struct delivery *d = arg;

    (void)call;
    if (answer->end == CALL_ANSWERED)
        nodes_close_receipt(d->worker, d->receipt);
    free(d);
}

/* Without an answer, the receipt lasts as long as the member's tracking leases. */
struct receipt *tracked_await_delivery(struct worker *w, uint16_t member)
{
    struct receipt *r = nodes_open_receipt(w);
    struct call_options o = {
        .kind = PEER_DELIVERED, .max_wait_ms = RECEIPTS_WAIT_MS, .overfills = true, .done = on_delivered};
    struct delivery *d;

    if (r == NULL || member == NOBODY || (o.arg = d = malloc(sizeof *d)) == NULL)
        return r;
    *d = (struct delivery){w, r->number};
    if (call_message(w, member, slice_of(""), &o) == NULL)
        free(d);
    return r;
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

/* Makes all keys of other nodes invalid. */
static void all_invalid(struct links *links)
{
    post_everybody(links->worker->server, WORKER_MSG_ALL_ELSEWHERE);
}

void tracked_begin(struct link *l)
{
    const struct worker *w = l->links->worker;

    if (l->tracks)
        return;
    l->tracks = l->links->tracked.watch = true;
    l->watched = w->steady;
    l->heard_until = after(w->steady, (span){option_live(w->exec.options, cluster_lease_ms)});
    l->links->tracked.look_at = w->steady;
    begin_lease(l);
}

void tracked_rely_on(struct worker *w, uint16_t home)
{
    struct link *l = tracking_is_used(w->server->tracking) ? links_to(w->links, home) : NULL;

    if (l != NULL)
        tracked_begin(l);
}

bool tracked_heard(struct link *l, struct slice body)
{
    struct worker *w = l->links->worker;
    enum invalid_what what = body.data[0];
    uint64_t writer = 0;
    struct slice *names = NULL;
    size_t count = 0;
    bool valid = true;

    l->links->tracked.heard++;
    l->invalid_frames++;
    if (link_takes(l, PEER_CONFIRM)) {
        w->receipts.cause = receipt_new_watched(w);
        receipts_hold(&l->unconfirmed, w->receipts.cause, l->invalid_frames, l->lease_until);
        l->links->tracked.confirms = true;
    }
    for (unsigned i = 0; i < 8; i++)
        writer |= (uint64_t)body.data[1 + i] << 8 * i;
    if (writer != 0)
        writer = (writer ^ node_id_mark(control_self(w->server->control))) & ~PEER_ASKER_FLAGS;
    body.data += 9;
    body.len -= 9;
    if (what == INVALID_ALL)
        all_invalid(l->links);
    else if ((valid = take_names(body, &names, &count)) && what == INVALID_PREFIXED)
        tracking_heard_all(w->server, names, count, writer);
    else if (valid)
        for (size_t i = 0; i < count; i++)
            tracking_heard(w->server, names[i], writer);
    free(names);
    receipt_unpin(&w->receipts.cause);
    push_flush(w);
    return valid;
}

void tracked_lost(struct link *l)
{
    struct tracked_state *t = &l->links->tracked;
    struct worker *w = l->links->worker;
    struct receipt *cause = w->receipts.cause;

    if (!l->tracks)
        return;
    l->tracks = false;
    l->prefixes = 0;
    counter_add(w->exec.counters, tracking_links_lost, 1);
    if (t->lost == NULL)
        t->lost = receipt_new_watched(w);
    if (t->lost != NULL)
        t->lost_until = earlier(t->lost_until, awaited_until(l));
    t->confirms = true;
    w->receipts.cause = t->lost;
    all_invalid(l->links);
    w->receipts.cause = cause;
    show_leases(l->links);
}

/* ---- making sure that no invalidation is missed ---- */

/* The other node has confirmed that it reports changes. Until `heard_until`, this node can rely on that
 * without news. */
static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct link *l = arg;

    (void)call;
    l->watching = false;
    if (answer->end != CALL_ANSWERED || answer->bytes.len < 4)
        return;
    l->heard_until = after(l->watched, (span){(int64_t)number_get(answer->bytes.data, 4)});
    if (answer->bytes.len >= 8) {
        int64_t ms = (int64_t)number_get(answer->bytes.data + 4, 4) - DRIFT_MS;

        l->listens_until.ms = MAX(l->listens_until.ms, l->watched.ms + ms);
    }
    /* The other node did not report changes before it knew the prefixes. */
    if (l->prefixes != l->prefixes_asked && l->names) {
        l->tracks = true;
        all_invalid(l->links);
    }
    l->tracks |= tracking_has_listeners(l->links->worker->server->tracking);
    l->prefixes = l->prefixes_asked;
    if (is_before(l->lease_until, after(l->watched, (span){LEASE_MS})))
        l->lease_until = after(l->watched, (span){LEASE_MS});
    show_leases(l->links);
}

static bool names_some(const struct blob *prefixes)
{
    return prefixes->capacity > sizeof "*0\r\n" - 1;
}

/* Asks another node to report changes of its keys, and sends the prefixes that clients track if they are
 * new. */
static void ask(struct links *links, struct link *l, uint16_t member, uint64_t version)
{
    struct worker *w = links->worker;
    int lease = option_live(w->exec.options, cluster_lease_ms);
    struct call_options options = {
        .kind = PEER_WATCH, .max_wait_ms = (uint32_t)lease, .done = on_answer, .arg = l};
    struct blob *prefixes = NULL;

    if (version != l->prefixes && (prefixes = tracking_wide(w->server->tracking)) == NULL)
        return;
    if (prefixes != NULL)
        l->names = names_some(prefixes);
    if (!l->tracks && link_takes(l, PEER_CONFIRM))
        send_confirm(l); /* so that the question begins a lease */
    l->prefixes_asked = version;
    l->watched = w->steady;
    l->watching = call_message(w, member,
                               prefixes != NULL ? (struct slice){prefixes->data, prefixes->capacity}
                                                : (struct slice){NULL, 0},
                               &options) != NULL;
    blob_unpin(&prefixes);
}

/* Clients may read the keys of a node that has not got their prefixes, for example by a detour. That node
 * reports no changes, so these copies last for the time of a lease at most. So do those of listeners without
 * a redirect lease. */
static void expire_untracked_copies(struct worker *w, struct link *l)
{
    struct blob *prefixes;

    if (is_before(w->steady, l->unheard_until))
        return;
    if (l->unheard_until.ms != 0) {
        if ((prefixes = tracking_wide(w->server->tracking)) == NULL || names_some(prefixes) ||
            tracking_has_listeners(w->server->tracking))
            all_invalid(l->links);
        blob_unpin(&prefixes);
    }
    l->unheard_until = after(w->steady, (span){option_live(w->exec.options, cluster_lease_ms)});
}

/* A listener that sends no requests would not notice this. */
static bool lacks_redirect_lease(const struct link *l)
{
    const struct worker *w = l->links->worker;

    return w->index == 0 && has_lease(l) && !is_before(w->steady, l->listens_until) &&
           tracking_has_listeners(w->server->tracking);
}

static span question_pause(const struct worker *w)
{
    return (span){MIN(option_live(w->exec.options, cluster_lease_ms), LEASE_MS) / QUESTIONS};
}

/* Checks one link. Returns true if it must be checked again later. */
static bool look_at(struct links *links, struct link *l, uint16_t member, uint64_t version)
{
    struct worker *w = links->worker;

    if (l->tracks && !tracking_is_used(w->server->tracking))
        l->tracks = false; /* no client needs invalidations */
    if (l->tracks && !is_before(w->steady, l->heard_until))
        tracked_lost(l);
    if (l->tracks ? !lacks_redirect_lease(l) : version == l->prefixes)
        l->unheard_until = (instant){0};
    else
        expire_untracked_copies(w, l);
    if (!l->tracks && version == l->prefixes)
        return false;
    if (l->state == LINK_UP && !l->watching &&
        (version != l->prefixes || since(w->steady, l->watched).ms >= question_pause(w).ms / 2))
        ask(links, l, member, version);
    return true;
}

void tracked_turn(struct links *links)
{
    struct worker *w = links->worker;
    const struct routes *routes = w->routes.routes;
    uint64_t version = w->index == 0 ? tracking_wide_version(w->server->tracking) : 0;
    bool news = routes != NULL && (version != links->tracked.prefixes ||
                                   (version != 0 && routes->version != links->tracked.followed_by));

    if (links->tracked.confirms)
        confirm_delivered(links);
    if (routes == NULL || (!news && (!links->tracked.watch || is_before(w->steady, links->tracked.look_at))))
        return;
    links->tracked.look_at = after(w->steady, question_pause(w));
    links->tracked.prefixes = version;
    links->tracked.followed_by = routes->version;
    links->tracked.watch = false;
    for (uint16_t i = 0; i < routes->view->member_count; i++) {
        struct link *l;

        if (i == routes->self || routes->view->members[i].state == VIEW_FAILED)
            continue;
        if ((l = version != 0 ? links_to(links, i) : links_find(links, i)) != NULL)
            links->tracked.watch |= look_at(links, l, i, version);
    }
    show_leases(links);
    timers_wake_at(&w->timers, &links->tracked.timer,
                   links->tracked.watch ? links->tracked.look_at : (instant){0});
}

void tracked_end(struct links *links)
{
    timers_cancel(&links->worker->timers, &links->tracked.timer);
    receipt_unpin(&links->tracked.lost);
}
