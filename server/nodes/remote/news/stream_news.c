#include "server/nodes/remote/news/stream_news.h"

#include <limits.h>
#include <stdlib.h>

#include "protocol/resp.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/link/notice.h"
#include "server/push/event_interest.h"
#include "server/push/peer_streams.h"

enum { NOTICES_AT_ONCE = 64 };

struct sending {
    struct worker *worker;
    struct stream_call call;
    enum stream_call_end on_success;
};

static void end_call(struct sending *s, enum stream_call_end end)
{
    peer_streams_end(s->worker->server, &s->call, end, s->worker->steady);
    free(s);
}

static void on_done(void *arg, struct call *call, const struct call_answer *answer)
{
    struct sending *s = arg;

    (void)call;
    end_call(s, answer->end == CALL_ANSWERED ? s->on_success : STREAM_FAILED);
}

/* ---- nodes of 0.4.0 ---- */

static void notice_event(struct worker *w, uint16_t member, const struct stream_record *r)
{
    uint8_t *body = malloc(1 + RESP_HEADER_MAX + RESP_BULK_MAX(r->name.len) + RESP_BULK_MAX(r->text.len)),
            *end;

    if (body == NULL)
        return;
    *body = NEWS_EVENTS;
    end = resp_put_bulk(resp_put_bulk(resp_put_array(body + 1, 2), r->name), r->text);
    notice_message(w, member, PEER_EVENTS, (struct slice){body, (size_t)(end - body)});
    free(body);
}

static void notice_records(struct worker *w, uint16_t member, struct slice left)
{
    struct stream_record r;

    while (stream_cut_record(&left, &r)) {
        struct slice words[] = {slice_of(r.kind == STREAM_MESSAGE ? "publish" : "spublish"), r.name, r.text};

        if (r.kind == STREAM_MESSAGE || r.kind == STREAM_SHARD_MESSAGE)
            notice_request(w, member, &(struct request){.argv = words, .argc = 3});
        else if (r.kind == STREAM_EVENT)
            notice_event(w, member, &r);
    }
}

/* Each notice takes a call, and clients need some, too. */
static bool send_notices(struct sending *s, uint16_t member, struct out *message)
{
    struct worker *w = s->worker;

    if (w->links->calls > (uint32_t)option_live(w->exec.options, cluster_calls_max) / 2 ||
        !peer_streams_put(w->server, &s->call, w->steady, NOTICES_AT_ONCE, message))
        return false;
    notice_records(w, member,
                   (struct slice){message->data + STREAM_MESSAGE_HEAD, message->len - STREAM_MESSAGE_HEAD});
    end_call(s, STREAM_ANSWERED);
    return true;
}

/* Otherwise, each step of a rolling upgrade would disconnect the subscribers of all upgraded nodes. */
static void note_old_leavers(struct links *links, const struct routes *r)
{
    for (uint16_t i = 0; i < r->view->member_count; i++) {
        const struct link *l =
            i != r->self && r->view->members[i].state == VIEW_LEAVING ? links_find(links, i) : NULL;

        if (link_is_up(l) && !link_takes(l, PEER_STREAM))
            peer_streams_assume_end(links->worker->server, &r->view->members[i].id);
    }
}

/* ---- all nodes ---- */

/* Returns false if the caller has to end the call. Only a link that is up shows whether the other node knows
 * the message. */
static bool begin_call(struct sending *s, struct out *message)
{
    struct worker *w = s->worker;
    struct call_options o = {.kind = PEER_STREAM, .overfills = true, .done = on_done, .arg = s};
    uint16_t member = view_find(w->routes.routes->view, &s->call.to);
    const struct link *l = view_lives(w->routes.routes->view, member) ? links_to(w->links, member) : NULL;

    if (!link_is_up(l)) {
        s->on_success = STREAM_POSTPONED;
        return l != NULL && call_connect(w, member, &o) != NULL;
    }
    if (!link_takes(l, PEER_STREAM))
        return send_notices(s, member, message);
    if (!peer_streams_put(w->server, &s->call, w->steady, UINT_MAX, message))
        return false;
    o.max_wait_ms = (uint32_t)s->call.max_wait.ms;
    return call_message(w, member, (struct slice){message->data, message->len}, &o) != NULL;
}

static void send_piece(struct worker *w, const struct stream_call *call)
{
    struct sending *s = malloc(sizeof *s);
    struct out message = {0};

    if (s == NULL) {
        peer_streams_end(w->server, call, STREAM_FAILED, w->steady);
        return;
    }
    *s = (struct sending){w, *call, STREAM_ANSWERED};
    if (!begin_call(s, &message))
        end_call(s, STREAM_FAILED);
    out_free(&message);
}

void stream_news_turn(struct links *links)
{
    struct stream_news_state *state = &links->streams;
    struct worker *w = links->worker;
    const struct routes *r = w->routes.routes;
    struct stream_call call;

    if (r != NULL && r->version != state->followed) {
        state->followed = r->version;
        peer_streams_follow(w->server, r->view, r->self, clock_steady());
        note_old_leavers(links, r);
    }
    if (!peer_streams_are_due(w->server) && (state->look_at.ms == 0 || is_before(w->steady, state->look_at)))
        return;
    worker_look_at_clock(w); /* a long turn of this worker must not count as silence of a peer */
    while (peer_streams_next(w->server, w->steady, &call, &state->look_at))
        send_piece(w, &call);
    timers_wake_at(&w->timers, &state->timer, state->look_at);
}
