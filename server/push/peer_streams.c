#include "server/push/peer_streams.h"

#include <stdlib.h>
#include <sys/param.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/base/encoding.h"
#include "server/core/node_question.h"
#include "server/core/state.h"
#include "server/nodes/control/routes.h"
#include "server/push/event_interest.h"

enum {
    RECORD_HEAD = 1 + 8 + 4 + 4,
    REDIRECT_NAME = 8 + 8,
    MESSAGE_BYTES = 256 * 1024, /* no further record is added to a message of this length */
    BYTES_PER_MS = 1000,        /* a long message gets the time that it needs over such a slow network */
    UNCOUNTED = 128,
    RETRY_MS = 20,
    SHARE = 8,          /* all streams together use at most one eighth of maxmemory, plus a record each */
    CONGESTED_PART = 4, /* from this part of the limit on, publishers are slowed down */
    NEW_PEER_MS = 1000,
    CLOCK_KEPT_MS = 5000,
};

/* One process of another node. */
struct peer {
    struct node_id id;
    uint64_t mark, boots;
    bool is_member, is_leaving; /* in the view */
    instant forget_at;          /* if it is no member */
    instant member_since;
    struct peer *prev, *next;

    struct out backlog; /* the unconfirmed records begin at backlog.sent */
    uint64_t position;  /* of the first one */
    struct held_receipt *held;
    instant gap;   /* when the last message was left out, unless the backlog says so already; or ms 0 */
    uint64_t call; /* the number of the open message, or 0 */
    instant gives_up, retry_at;
    bool is_given_up;
    uint64_t awaited_from; /* no reply waits for the records before this position */
    bool is_behind; /* it was given up, and has not caught up. So the counts of its subscribers may be old */
    bool has_listeners; /* it has got redirected invalidations */

    uint64_t received;          /* the position behind its last record */
    bool was_member, has_ended; /* rule 4 */
    span ahead;                 /* this node's clock is ahead of its clock by at least so much, */
    instant ahead_when;         /* as seen at this time */
};

struct peer_streams {
    /* Held while a message is taken, because a repeated one may arrive at another worker. */
    pthread_mutex_t receiving;
    pthread_mutex_t lock;
    struct peer *peers;
    size_t peers_len, bytes;
    uint64_t boots; /* of this node */
    uint64_t calls;
    /* All bytes ever added. A new stream begins here, so it continues any earlier one to the same process. */
    uint64_t added;
    instant last_published, last_subscribed;
    bool is_ending;
    _Atomic bool are_due;
    _Atomic uint64_t vanished;
};

struct peer_streams *peer_streams_new(void)
{
    struct peer_streams *s = calloc(1, sizeof *s);

    if (s == NULL)
        return NULL;
    pthread_mutex_init(&s->receiving, NULL);
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

/* ---- backlogs ---- */

bool stream_cut_record(struct slice *left, struct stream_record *r)
{
    size_t name, text;

    if (left->len < RECORD_HEAD || left->data[0] % UNCOUNTED >= STREAM_KINDS)
        return false;
    name = number_get(left->data + 9, 4);
    text = number_get(left->data + 13, 4);
    if (name + text > left->len - RECORD_HEAD)
        return false;
    *r = (struct stream_record){.kind = left->data[0] % UNCOUNTED,
                                .is_uncounted = left->data[0] >= UNCOUNTED,
                                .time = {(int64_t)number_get(left->data + 1, 8)},
                                .name = {left->data + RECORD_HEAD, name},
                                .text = {left->data + RECORD_HEAD + name, text}};
    *left = (struct slice){r->text.data + text, left->len - RECORD_HEAD - name - text};
    return true;
}

static struct slice backlog_of(const struct peer *p)
{
    return out_pending(&p->backlog) > 0
               ? (struct slice){p->backlog.data + p->backlog.sent, out_pending(&p->backlog)}
               : slice_of("");
}

static uint64_t end_of(const struct peer *p)
{
    return p->position + out_pending(&p->backlog);
}

static bool has_unsent(const struct peer *p)
{
    return p->is_member && (out_pending(&p->backlog) > 0 || p->gap.ms != 0);
}

/* Removes the records up to this position. */
static void advance(struct peer_streams *s, struct peer *p, uint64_t position)
{
    struct out *b = &p->backlog;

    if (position <= p->position)
        return;
    CHECK(position <= end_of(p));
    s->bytes -= position - p->position;
    b->sent += position - p->position;
    p->position = position;
    receipts_release(&p->held, position);
    if (b->sent == b->len) {
        out_clear(b, MESSAGE_BYTES / 4);
    } else if (b->sent > b->len / 2) {
        b->len -= b->sent;
        memmove(b->data, b->data + b->sent, b->len);
        b->sent = 0;
    }
}

/* Returns false if memory is short. The earlier records are then lost, too. */
static bool put_record(struct peer_streams *s, struct peer *p, const struct stream_record *r)
{
    size_t before = out_pending(&p->backlog), len = RECORD_HEAD + r->name.len + r->text.len;
    uint8_t head[RECORD_HEAD] = {(uint8_t)(r->kind + (r->is_uncounted ? UNCOUNTED : 0))};

    number_put(number_put(number_put(head + 1, (uint64_t)r->time.ms, 8), r->name.len, 4), r->text.len, 4);
    out_append(&p->backlog, head, sizeof head);
    out_append(&p->backlog, r->name.data, r->name.len);
    out_append(&p->backlog, r->text.data, r->text.len);
    s->added += len;
    if (!p->backlog.failed) {
        s->bytes += len;
        return true;
    }
    s->bytes -= before;
    p->position += before;
    receipts_release(&p->held, UINT64_MAX);
    out_free(&p->backlog);
    p->backlog = (struct out){0};
    p->gap = clock_steady();
    return false;
}

/* Returns false if the gap is still open. */
static bool put_gap(struct peer_streams *s, struct peer *p)
{
    struct stream_record gap = {.kind = STREAM_GAP, .time = p->gap};

    p->gap = (instant){0};
    return gap.time.ms == 0 || put_record(s, p, &gap);
}

static void give_up(struct peer *p, instant now)
{
    struct slice left = backlog_of(p);
    struct stream_record r;

    p->gives_up = (instant){0};
    if (p->is_given_up)
        return;
    while (stream_cut_record(&left, &r)) {
        if (r.time.ms == 0)
            number_put(p->backlog.data + (r.name.data - p->backlog.data) - RECORD_HEAD + 1, (uint64_t)now.ms,
                       8);
    }
    p->is_given_up = p->is_behind = true;
    receipts_release(&p->held, UINT64_MAX);
}

/* An open gap is the next record. */
static uint64_t end_with_gap(const struct peer *p)
{
    return end_of(p) + (p->gap.ms != 0);
}

static void await_again(struct peer *p)
{
    if (p->is_given_up)
        p->awaited_from = end_with_gap(p);
    p->is_given_up = false;
}

/* ---- adding ---- */

/* Returns true if the stream has more than this part of its limit. */
static bool exceeds(const struct server *server, const struct peer *p, unsigned part)
{
    const struct peer_streams *s = server->peer_streams;
    size_t bytes = out_pending(&p->backlog), all = server_at_most(server, SIZE_MAX, SHARE) / part;

    return bytes > (size_t)option_live(&server->options, cluster_link_buffer) / part ||
           (s->bytes > all && bytes > all / s->peers_len);
}

static void set_due(struct server *server)
{
    if (!atomic_exchange(&server->peer_streams->are_due, true) && post_me() != server->workers[0])
        worker_wake(server->workers[0]);
}

/* Leaves a record out. A peer that is given up also loses its backlog, because its subscribers will be
 * disconnected anyway. */
static void leave_out(struct peer_streams *s, struct peer *p, instant now)
{
    struct worker *w = post_me();

    if (w != NULL && p->is_member)
        counter_add(w->exec.counters, gather_publish_lost, 1);
    if (p->is_given_up)
        advance(s, p, end_of(p));
    p->gap = now;
}

/* `is_needed` is false if the peer has no subscribers for the record, as far as this node knows. It is sent
 * anyway, because one may be on its way. Returns true if the record pins the worker's receipt. */
static bool add(struct server *server, struct peer *p, struct stream_record r, bool is_needed, instant now)
{
    struct peer_streams *s = server->peer_streams;
    bool is_congested = exceeds(server, p, CONGESTED_PART);
    struct worker *w = post_me();

    if (!is_needed && is_congested && !p->is_behind)
        return false;
    if ((p->is_given_up && p->gap.ms != 0) || exceeds(server, p, 1)) {
        if (r.kind != STREAM_WISH)
            leave_out(s, p, now);
        return false;
    }
    if (r.time.ms == 0 && (p->is_given_up || !is_needed))
        r.time = now;
    r.is_uncounted = !is_needed && !p->is_given_up;
    if (p->call == 0 && p->is_member)
        set_due(server);
    if (!put_gap(s, p) || !put_record(s, p, &r) || r.time.ms != 0 || w == NULL)
        return false;
    receipts_hold(&p->held, receipts_current(w), end_of(p), (instant){0});
    w->receipts.is_congested |= is_congested;
    return true;
}

void peer_streams_add_message(struct server *server, enum pubsub_kind kind, struct slice channel,
                              struct slice text)
{
    struct peer_streams *s = server->peer_streams;
    struct stream_record r = {
        .kind = kind == PUBSUB_SHARD ? STREAM_SHARD_MESSAGE : STREAM_MESSAGE, .name = channel, .text = text};
    LOCKED(&s->lock);

    s->last_published = clock_steady();
    for (struct peer *p = s->peers; p != NULL; p = p->next) {
        bool is_needed =
            peer_counts_has_receiver(server->peer_counts, &p->id, (enum count_kind)kind, channel);

        if (add(server, p, r, is_needed, s->last_published))
            receipts_await_batch(post_me());
    }
}

void peer_streams_add_wish(struct server *server, struct slice name, struct slice wish)
{
    struct peer_streams *s = server->peer_streams;
    LOCKED(&s->lock);

    for (struct peer *p = s->peers; p != NULL; p = p->next) {
        if (add(server, p, (struct stream_record){.kind = STREAM_WISH, .name = name, .text = wish}, true,
                clock_steady()))
            receipts_await_batch(post_me());
    }
}

void peer_streams_add_event(struct server *server, uint64_t mark, struct slice channel, struct slice text)
{
    struct peer_streams *s = server->peer_streams;
    struct peer *p;
    LOCKED(&s->lock);

    DL_SEARCH_SCALAR(s->peers, p, mark, mark);
    if (p != NULL)
        (void)add(server, p, (struct stream_record){.kind = STREAM_EVENT, .name = channel, .text = text},
                  true, clock_steady());
    else
        s->last_published = clock_steady();
}

static void await_all_so_far(struct peer *p, struct receipt *receipt)
{
    if (!p->is_given_up && has_unsent(p))
        receipts_hold(&p->held, receipt, end_with_gap(p), (instant){0});
}

bool peer_streams_add_redirect(struct server *server, uint64_t mark, enum stream_kind kind,
                               const struct blob *body, post_address about, post_address to)
{
    struct peer_streams *s = server->peer_streams;
    uint8_t name[REDIRECT_NAME];
    struct stream_record r = {.kind = kind,
                              .name = {name, sizeof name},
                              .text =
                                  body != NULL ? (struct slice){body->data, body->capacity} : slice_of("")};
    struct peer *p;
    LOCKED(&s->lock);

    DL_SEARCH_SCALAR(s->peers, p, mark, mark);
    if (p == NULL || !p->is_member)
        return false;
    number_put(number_put(name, about, 8), to, 8);
    p->has_listeners |= kind == STREAM_REDIRECTED;
    if (!add(server, p, r, true, clock_steady()))
        await_all_so_far(p, receipts_current(post_me()));
    return true;
}

void peer_streams_await_redirects(struct server *server, struct receipt *receipt)
{
    LOCKED(&server->peer_streams->lock);

    for (struct peer *p = server->peer_streams->peers; p != NULL; p = p->next) {
        if (p->has_listeners)
            await_all_so_far(p, receipt);
    }
}

void peer_streams_note_subscribe(struct server *server)
{
    LOCKED(&server->peer_streams->lock);

    server->peer_streams->last_subscribed = clock_steady();
}

void peer_streams_add_end(struct server *server)
{
    struct peer_streams *s = server->peer_streams;
    LOCKED(&s->lock);

    s->is_ending = true;
    for (struct peer *p = s->peers; p != NULL; p = p->next) {
        if (p->is_member)
            await_again(p); /* a last chance */
        else
            p->is_given_up = true;
        if (put_gap(s, p))
            (void)put_record(s, p, &(struct stream_record){.kind = STREAM_END});
    }
    set_due(server);
}

/* ---- peers ---- */

static struct peer *find_peer(const struct peer_streams *s, const struct node_id *id)
{
    struct peer *p = s->peers;

    while (p != NULL && !node_id_equals(&p->id, id))
        p = p->next;
    return p;
}

span peer_streams_max_wait(struct server *server, const struct node_id *peer, instant now)
{
    LOCKED(&server->peer_streams->lock);
    const struct peer *p = find_peer(server->peer_streams, peer);

    if (p == NULL || p->is_given_up || p->position < p->awaited_from)
        return (span){0};
    return p->gives_up.ms != 0 ? since(p->gives_up, now) : (span){RECEIPTS_WAIT_MS};
}

static void remove_peer(struct peer_streams *s, struct peer *p)
{
    advance(s, p, end_of(p));
    out_free(&p->backlog);
    DL_DELETE(s->peers, p);
    s->peers_len--;
    free(p);
}

void peer_streams_free(struct peer_streams **streams)
{
    struct peer_streams *s = *streams;

    *streams = NULL;
    if (s == NULL)
        return;
    while (s->peers != NULL)
        remove_peer(s, s->peers);
    pthread_mutex_destroy(&s->receiving);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

/* The peer's process has ended, or has been absent for too long. */
static void lose_peer(struct server *server, struct peer *p, instant now)
{
    if (p->was_member && !p->has_ended)
        post_gap(server, WORKER_MSG_GAP, now);
    remove_peer(server->peer_streams, p);
}

/* A node that has left as planned still serves its last clients, and sends its end afterwards. */
static void set_absent(const struct server *server, struct peer *p, instant now)
{
    int64_t stop_ms = p->is_leaving ? (int64_t)option_live(&server->options, shutdown_timeout) * 1000 : 0;

    p->is_member = false;
    p->forget_at = after(now, (span){STREAM_ABSENCE_MS + stop_ms});
    if (p->gives_up.ms == 0) /* otherwise, a message has told the peer that replies wait until then */
        give_up(p, now);
}

/* Returns the peer for this process, which replaces an earlier one. Returns NULL if a later one is known, or
 * if memory is short. */
static struct peer *meet(struct server *server, const struct node_id *id, uint64_t boots, instant now)
{
    struct peer_streams *s = server->peer_streams;
    struct stream_record missed = {.kind = STREAM_EVENT_GAP, .time = event_interest_last_event(server)};
    struct peer *p = find_peer(s, id);

    if (p != NULL && p->boots >= boots)
        return p->boots == boots ? p : NULL;
    if (p != NULL)
        lose_peer(server, p, now);
    if ((p = malloc(sizeof *p)) == NULL)
        return NULL;
    *p = (struct peer){
        .id = *id, .mark = node_id_mark(id), .boots = boots, .position = s->added, .gap = s->last_published};
    DL_APPEND(s->peers, p);
    s->peers_len++;
    set_absent(server, p, now);
    if (missed.time.ms != 0)
        (void)put_record(s, p, &missed);
    set_due(server);
    return p;
}

void peer_streams_follow(struct server *server, const struct view *view, uint16_t self, instant now)
{
    struct peer_streams *s = server->peer_streams;
    struct peer *p;
    LOCKED(&s->lock);

    if (self != NOBODY)
        s->boots = routes_boots(&view->members[self]);
    for (uint16_t i = 0; i < view->member_count; i++) {
        if (i == self || !view_lives(view, i) ||
            (p = meet(server, &view->members[i].id, routes_boots(&view->members[i]), now)) == NULL)
            continue;
        if (!p->is_member) {
            p->member_since = now;
            await_again(p);
        }
        p->is_member = p->was_member = true;
        p->is_leaving = view->members[i].state == VIEW_LEAVING;
    }
    for (p = s->peers; p != NULL; p = p->next) {
        if (p->is_member && !view_lives(view, view_find(view, &p->id)))
            set_absent(server, p, now);
    }
    s->are_due = true;
}

uint64_t peer_streams_vanished(const struct server *server)
{
    return server->peer_streams != NULL ? server->peer_streams->vanished : 0;
}

void peer_streams_assume_end(struct server *server, const struct node_id *id)
{
    struct peer *p;
    LOCKED(&server->peer_streams->lock);

    if ((p = find_peer(server->peer_streams, id)) != NULL)
        p->has_ended = true;
}

/* ---- sending ---- */

bool peer_streams_are_due(const struct server *server)
{
    return atomic_load_explicit(&server->peer_streams->are_due, memory_order_relaxed);
}

bool peer_streams_are_sent(struct server *server)
{
    struct peer_streams *s = server->peer_streams;
    const struct peer *p;
    LOCKED(&s->lock);

    for (p = s->peers; p != NULL && (!has_unsent(p) || p->is_given_up); p = p->next)
        ;
    return p == NULL;
}

static void look_by(instant *look_at, instant time)
{
    if (time.ms != 0 && (look_at->ms == 0 || is_before(time, *look_at)))
        *look_at = time;
}

/* Returns true if the peer needs a message now. */
static bool look_at_stream(struct peer *p, instant now, instant *look_at)
{
    if (has_unsent(p) && !p->is_given_up && p->gives_up.ms == 0)
        p->gives_up = after(now, (span){RECEIPTS_WAIT_MS});
    if (p->gives_up.ms != 0 && !is_before(now, p->gives_up))
        give_up(p, now);
    look_by(look_at, p->gives_up);
    if (!has_unsent(p))
        return false;
    if (p->call == 0 && is_before(now, p->retry_at))
        look_by(look_at, p->retry_at);
    return p->call == 0 && !is_before(now, p->retry_at);
}

/* Removes one peer that has been absent for long enough. Returns false if there is none. */
static bool forget_one(struct server *server, instant now, uint64_t *mark, instant *look_at)
{
    struct peer_streams *s = server->peer_streams;
    LOCKED(&s->lock);

    for (struct peer *p = s->peers; p != NULL; p = p->next) {
        if (!p->is_member && is_before(now, p->forget_at)) {
            look_by(look_at, p->forget_at);
        } else if (!p->is_member) {
            *mark = p->mark;
            s->vanished += p->was_member && !p->has_ended;
            lose_peer(server, p, now);
            return true;
        }
    }
    return false;
}

bool peer_streams_next(struct server *server, instant now, struct stream_call *call, instant *look_at)
{
    struct peer_streams *s = server->peer_streams;
    uint64_t mark;

    *look_at = (instant){0};
    s->are_due = false;
    while (forget_one(server, now, &mark, look_at))
        event_interest_forget(server, mark); /* its lock comes before that of the streams */
    LOCKED(&s->lock);
    for (struct peer *p = s->peers; p != NULL; p = p->next) {
        if (look_at_stream(p, now, look_at)) {
            *call = (struct stream_call){.to = p->id, .number = p->call = ++s->calls};
            return true;
        }
    }
    return false;
}

/* Returns NULL if the peer has gone since the call began. */
static struct peer *peer_of_call(const struct peer_streams *s, const struct stream_call *call)
{
    struct peer *p = find_peer(s, &call->to);

    return p != NULL && p->call == call->number ? p : NULL;
}

bool peer_streams_put(struct server *server, struct stream_call *call, instant now, unsigned records,
                      struct out *to)
{
    struct peer_streams *s = server->peer_streams;
    uint8_t head[STREAM_MESSAGE_HEAD], *at;
    struct stream_record r;
    struct slice all, left;
    struct peer *p;
    size_t len = 0;
    LOCKED(&s->lock);

    if ((p = peer_of_call(s, call)) == NULL || !put_gap(s, p))
        return false;
    left = all = backlog_of(p);
    while (len < MESSAGE_BYTES && records-- > 0 && stream_cut_record(&left, &r))
        len = all.len - left.len;
    call->end = p->position + len;
    call->max_wait.ms =
        option_live(&server->options, cluster_forward_timeout) + (int64_t)(len / BYTES_PER_MS);
    at = number_put(number_put(number_put(head, s->boots, 8), p->boots, 8), p->position, 8);
    at = number_put(number_put(at, (uint64_t)now.ms, 8), (uint64_t)after(now, call->max_wait).ms, 8);
    number_put(at, (uint64_t)(p->is_given_up ? now : p->gives_up).ms, 8);
    out_append(to, head, sizeof head);
    out_append(to, all.data, len);
    return !to->failed;
}

void peer_streams_end(struct server *server, const struct stream_call *call, enum stream_call_end end,
                      instant now)
{
    struct peer_streams *s = server->peer_streams;
    struct peer *p;
    LOCKED(&s->lock);

    if ((p = peer_of_call(s, call)) == NULL)
        return;
    p->call = 0;
    s->are_due = true;
    if (end == STREAM_ANSWERED) {
        advance(s, p, call->end);
        await_again(p);
        p->is_behind &= out_pending(&p->backlog) > 0;
        p->gives_up = (instant){0};
        if (!p->is_member)
            give_up(p, now);
    } else if (end == STREAM_FAILED) {
        p->retry_at = after(now, (span){RETRY_MS});
        if (s->is_ending && p->position + RECORD_HEAD == end_of(p))
            give_up(p, now); /* only the end is left, and the peer has probably stopped, too */
    }
}

/* ---- receiving ---- */

/* What the records of one message have in common. */
struct arrival {
    const struct node_id *from;
    uint64_t boots, position;
    uint64_t received; /* records before this position have arrived before */
    instant sent, gives_up;
    instant counted_from; /* by then, all subscribers have their replies to SUBSCRIBE */
    span ahead;
    instant now;
};

/* Both estimates are never too high. After a freeze, the sender's may be far too low for a moment. */
static void update_clock(struct peer *p, span ahead, instant now)
{
    int64_t age_ms = since(now, p->ahead_when).ms;

    if (p->ahead_when.ms == 0 || age_ms > CLOCK_KEPT_MS || ahead.ms >= p->ahead.ms) {
        p->ahead = ahead;
        p->ahead_when = now;
    }
}

/* Returns false if the message is from an earlier process, or for one. */
static bool begin_taking(struct server *server, struct arrival *a, uint64_t for_boots, uint64_t end,
                         bool is_last)
{
    struct peer_streams *s = server->peer_streams;
    struct peer *p;
    LOCKED(&s->lock);

    if (for_boots != s->boots || (p = meet(server, a->from, a->boots, a->now)) == NULL)
        return false;
    update_clock(p, a->ahead, a->now);
    a->ahead = p->ahead;
    a->received = p->received;
    /* The reply to SUBSCRIBE may not have waited for a new peer, whose link was not up yet. */
    if (p->is_member && since(s->last_subscribed, p->member_since).ms >= NEW_PEER_MS)
        a->counted_from = after(s->last_subscribed, (span){PEER_COUNTS_WAIT_MS});
    p->received = MAX(p->received, end);
    p->has_ended |= is_last;
    return true;
}

/* The peer's reply to SUBSCRIBE has not waited for this node, which may have kept events to itself. */
static void report_missed_events(struct server *server, const struct arrival *a, instant late)
{
    struct peer_streams *s = server->peer_streams;
    struct stream_record gap = {.kind = STREAM_EVENT_GAP, .time = event_interest_last_event(server)};
    struct peer *p;
    LOCKED(&s->lock);

    if (gap.time.ms != 0 && !is_before(gap.time, late) && (p = find_peer(s, a->from)) != NULL)
        (void)add(server, p, gap, true, a->now);
}

/* Without memory for the keys, the message says that all are invalid. */
static void take_redirect(struct server *server, enum worker_msg_kind kind, uint64_t node,
                          const struct stream_record *r)
{
    struct blob *body = r->text.len > 0 ? blob_new(r->text.len) : NULL;

    if (body != NULL)
        memcpy(body->data, r->text.data, r->text.len);
    post_from_node(server, kind, body, node, number_get(r->name.data, 8), number_get(r->name.data + 8, 8));
    blob_unpin(&body);
}

static void take_record(struct server *server, const struct arrival *a, const struct stream_record *r)
{
    struct post_origin origin = {node_id_mark(a->from),
                                 after(r->time.ms != 0 ? r->time : a->gives_up, a->ahead)};
    instant gap = after(a->now, since(r->time, a->sent)); /* not before the missing message */

    /* The reply to SUBSCRIBE does not wait for a silent peer, so it may have left before counted_from. */
    if (r->is_uncounted && is_before(origin.late, a->counted_from) &&
        !peer_counts_was_silent(server->peer_counts, a->from, origin.late))
        origin.late = (instant){0}; /* no order is promised for messages from before that reply */
    switch (r->kind) {
    case STREAM_MESSAGE: pubsub_publish_from(server, origin, PUBSUB_CHANNEL, r->name, r->text); return;
    case STREAM_SHARD_MESSAGE: pubsub_publish_from(server, origin, PUBSUB_SHARD, r->name, r->text); return;
    case STREAM_EVENT: pubsub_publish_event(server, origin, r->name, r->text); return;
    case STREAM_WISH:
        if (!event_interest_add(server, origin.node, a->boots, r->name, r->text))
            origin.late = (instant){0};
        report_missed_events(server, a, origin.late);
        return;
    case STREAM_GAP: post_gap(server, WORKER_MSG_GAP, gap); return;
    case STREAM_EVENT_GAP: post_gap(server, WORKER_MSG_EVENT_GAP, gap); return;
    case STREAM_REDIRECTED: take_redirect(server, WORKER_MSG_REDIRECTED, origin.node, r); return;
    case STREAM_REDIRECT_LOST: take_redirect(server, WORKER_MSG_REDIRECT_LOST, origin.node, r); return;
    case STREAM_END:
    case STREAM_KINDS: return;
    }
}

static bool is_time(instant t)
{
    return t.ms >= 0 && t.ms < INT64_MAX / 4;
}

/* Returns false if the records are malformed. */
static bool check_records(struct slice left, bool *has_end)
{
    struct stream_record r;

    *has_end = false;
    while (stream_cut_record(&left, &r)) {
        bool is_redirect = r.kind == STREAM_REDIRECTED || r.kind == STREAM_REDIRECT_LOST;

        if (!is_time(r.time) || (is_redirect && r.name.len != REDIRECT_NAME))
            return false;
        *has_end |= r.kind == STREAM_END;
    }
    return left.len == 0;
}

static instant time_at(const uint8_t *p)
{
    return (instant){(int64_t)number_get(p, 8)};
}

enum peer_status peer_streams_serve(struct worker *w, const struct node_question *q, struct out *out)
{
    const uint8_t *head = q->body.data;
    struct stream_record r;
    struct arrival a;
    struct slice left;
    instant deadline;
    bool has_end;
    LOCKED(&w->server->peer_streams->receiving);

    (void)out;
    if (q->body.len < STREAM_MESSAGE_HEAD)
        return PEER_OVERLOADED;
    left = (struct slice){head + STREAM_MESSAGE_HEAD, q->body.len - STREAM_MESSAGE_HEAD};
    a = (struct arrival){.from = q->from,
                         .boots = number_get(head, 8),
                         .position = number_get(head + 16, 8),
                         .sent = time_at(head + 24),
                         .gives_up = time_at(head + 40),
                         .now = clock_steady()};
    deadline = time_at(head + 32);
    if (!is_time(a.sent) || !is_time(a.gives_up) || !is_time(deadline) || !check_records(left, &has_end))
        return PEER_OVERLOADED;
    a.ahead = since(after(a.now, (span){(int32_t)(q->header->time_ms - (uint32_t)a.now.ms)}), deadline);
    if (!begin_taking(w->server, &a, number_get(head + 8, 8), a.position + left.len, has_end))
        return PEER_OVERLOADED;
    for (uint64_t end = a.position + left.len; stream_cut_record(&left, &r);) {
        if (end - left.len > a.received)
            take_record(w->server, &a, &r);
    }
    return PEER_OK;
}
