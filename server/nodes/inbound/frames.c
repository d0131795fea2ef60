/* frames.c - reads the requests of other nodes from frames, executes them, and writes their answers. */
#include "protocol/memcache_binary.h"
#include "server/nodes/inbound/inbound_inside.h"

#include <stdlib.h>
#include <string.h>

#include "server/access/users.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/core/blocked_pops.h"
#include "server/core/stats/slow_requests.h"
#include "server/core/hooks.h"
#include "server/core/pause.h"
#include "server/core/state.h"
#include "server/command/refuse.h"
#include "server/command/run.h"
#include "server/nodes/control/routes.h"
#include "server/herd/protect.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/inbound/peer_commands.h"
#include "server/nodes/inbound/forwarded_transaction.h"
#include "server/net/group_io.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/news/script_text.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/lock_share.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/nodes/remote/transaction_frame.h"
#include "server/net/memory.h"
#include "server/nodes/remote/link/guard_wire.h"
#include "server/push/park.h"
#include "server/push/push.h"
#include "server/push/tracking_peers.h"
#include "server/request/batch_run.h"
#include "server/request/dispatch.h"
#include "server/request/parse.h"
#include "server/tls/channel.h"
#include "server/nodes/standby/standby.h"

enum {
    FULL_BYTES = 256 * 1024, /* if there are more bytes of answers than this, they are sent before the next
                                requests are executed */
    /* A frame that is too long would break the link. The margin is for the other parts of an answer. */
    REPLY_MAX = PEER_BODY_MAX - (16 << 20),
};

/* ---- from frames to requests ---- */

/* Sets everything in the session that the frame contains. The rest stays as it was. */
static void assume(struct session *s, const struct peer_header *h)
{
    s->dialect = h->dialect <= PEER_RESP3 ? DIALECT_RESP : DIALECT_MEMCACHE;
    s->binary = h->dialect == PEER_BINARY;
    s->resp = h->dialect == PEER_RESP3 ? 3 : 2;
    s->db = h->db;
    s->modes =
        (h->flags & PEER_NO_TOUCH ? SESSION_NO_TOUCH : 0) | (h->flags & PEER_TRACKS ? SESSION_TRACKING : 0);
    s->authenticated = true;
    s->replies = REPLY_ON;
}

/* If the user of a script has limited rights, the request contains these rights. They apply here like at
 * the client's node: request/stages.c. */
static void assume_user(struct worker *w, struct inbound *inbound, struct session *s,
                        const struct peer_header *asked, const struct request *rq)
{
    struct slice line = asked->kind == PEER_TRANSACTION ? transaction_frame_user(rq->data) : rq->data;

    user_unpin(&s->user);
    if (asked->kind == PEER_BUNDLE || asked->kind == PEER_LOCK || s->dialect != DIALECT_RESP ||
        line.len == 0 || (asked->flags & PEER_LOCAL))
        return;
    if (inbound->script_user == NULL || inbound->script_user->line == NULL ||
        !slice_equals(slice_of(inbound->script_user->line), line)) {
        user_unpin(&inbound->script_user);
        inbound->script_user = user_from_line(w->server->users->catalogue, line);
    }
    s->user = user_pin(inbound->script_user);
    s->modes |= SESSION_LIMITED;
}

enum took { TOOK_REQUEST, TOOK_OTHER, TOOK_FULL, TOOK_BROKEN };

/* The handlers of memcached's binary protocol rely on words as binary_parse() makes them. */
static bool is_binary_packet(const struct request *rq)
{
    struct binary_header h;

    if (rq->argv[0].len < BINARY_HEADER)
        return false;
    h = binary_header_decode(rq->argv[0].data);
    return rq->argv[0].len == (size_t)BINARY_HEADER + h.extras_len && h.key_len <= BINARY_KEY_MAX &&
           h.key_len == (rq->argc > 1 ? rq->argv[1].len : 0);
}

/* Adds a request to the batch. After PARSE_ARGV_FULL, the next entry contains the number of its words. */
static inline enum parse_status add_request(struct batch *b, const struct peer_header *header,
                                            struct slice body)
{
    struct entry *e = &b->entries[b->len];
    struct asked *asked = &b->asked[b->len];
    enum parse_status status;

    e->request.argv = b->words + b->words_len;
    e->request.argv_max = b->words_cap - b->words_len;
    status = peer_request_decode(body, &e->request, &asked->asker);
    if (status != PARSE_DONE)
        return status;
    if (header->dialect == PEER_BINARY && !is_binary_packet(&e->request))
        return PARSE_BROKEN;
    asked->writer = asked->asker;
    asked->header = *header;
    asked->status = PEER_OK;
    asked->parts = 0;
    asked->has_waited = asked->is_queued = asked->lacks_lock = asked->is_running = false;
    e->status = PARSE_DONE;
    e->repeats = false;
    b->words_len += e->request.argc;
    b->len++;
    return PARSE_DONE;
}

static enum parse_status add_bundle(struct batch *b, const struct peer_header *header, struct slice body)
{
    enum parse_status status = PARSE_DONE;
    bool others = b->len > 0;
    struct slice part;

    while (status == PARSE_DONE && body.len > 0) {
        if (b->len == BATCH)
            return others ? PARSE_ARGV_FULL : PARSE_BROKEN;
        status = peer_next_part(&body, &part) ? add_request(b, header, part) : PARSE_BROKEN;
    }
    return status;
}

/* Adds the requests of a frame to the batch, or none of them if there is not enough room. */
static enum took take_requests(struct worker *w, struct batch *b, const struct peer_header *header,
                               struct slice body)
{
    unsigned first = b->len;
    uint32_t words_first = b->words_len, words = 0;
    enum parse_status status;

    if (header->db >= (unsigned)w->exec.options->databases)
        return TOOK_BROKEN;
    for (;;) {
        status = header->kind == PEER_BUNDLE ? add_bundle(b, header, body) : add_request(b, header, body);
        b->asked[first].parts = b->len - first;
        if (status == PARSE_DONE)
            return TOOK_REQUEST;
        if (status == PARSE_ARGV_FULL && first == 0)
            words = b->words_len + b->entries[b->len].request.argc;
        b->len = first;
        b->words_len = words_first;
        if (status != PARSE_ARGV_FULL)
            return TOOK_BROKEN;
        if (first > 0)
            return TOOK_FULL;
        if (!batch_make_room(b, words))
            return TOOK_BROKEN;
    }
}

/* The commands of a transaction are read when it is executed. Until then, the request is an EXEC, and its
 * data are the bytes of these commands. A LOCK counts as a PING, because it uses no items. */
static enum took take_transaction(struct worker *w, struct batch *b, const struct peer_header *header,
                                  struct slice body)
{
    struct entry *e = &b->entries[b->len];

    if (header->db >= (unsigned)w->exec.options->databases || header->dialect > PEER_RESP3)
        return TOOK_BROKEN;
    if (b->words_len == b->words_cap) {
        if (b->len > 0)
            return TOOK_FULL;
        if (!batch_make_room(b, 1))
            return TOOK_BROKEN;
    }
    e->request = (struct request){.argv = b->words + b->words_len, .argc = 1, .argv_max = 1, .data = body};
    e->request.argv[0] = slice_of(header->kind == PEER_LOCK ? "ping" : "exec");
    e->status = PARSE_DONE;
    e->repeats = false;
    b->asked[b->len] = (struct asked){.header = *header, .status = PEER_OK, .parts = 1};
    b->words_len++;
    b->len++;
    return TOOK_REQUEST;
}

/* Returns true for frames that are executed with the batch, and false for those that take_frame() handles at
 * once. */
static bool is_for_batch(const struct peer_header *header)
{
    return header->kind == PEER_REQUEST || header->kind == PEER_BUNDLE || header->kind == PEER_TRANSACTION ||
           header->kind == PEER_LOCK;
}

static enum took take(struct worker *w, struct batch *b, const struct peer_header *header, struct slice body)
{
    return header->kind == PEER_TRANSACTION || header->kind == PEER_LOCK
               ? take_transaction(w, b, header, body)
               : take_requests(w, b, header, body);
}

/* A worker that serves waiting clients has closed the gate for all keys, not just for some. */
static bool never_concerned(void *arg, const struct gate_keys *keys)
{
    (void)arg;
    (void)keys;
    return false;
}

bool inbound_is_served(struct worker *w, struct session *s)
{
    bool served;

    if (s->pop == NULL)
        return false;
    (void)gate_enter_if(w->server->gate, w->index, never_concerned, NULL);
    served = s->pop->answered;
    if (!served)
        request_ends(w, s, ENDS_ELSEWHERE);
    gate_leave(w->server->gate, w->index);
    return served;
}

/* Returns true if this node has passed a request on to the node that has its key now, and that node must end
 * its wait. Only it knows whether an element was taken for a BLPOP, and only it can answer a read that waits
 * for a fill. */
static bool waits_elsewhere(const struct session *s)
{
    const struct forward *f = queue_first(s);

    return f != NULL && ((f->row->flags & CMD_BLOCKING) || (f->ask->waits_there && f->ask->call->yields));
}

/* Returns true if the request was passed on as a whole, and no FORGET has followed it yet. */
static bool may_recall(struct conn *c)
{
    const struct forward *f = queue_first(&c->session);

    return f != NULL && c->session.parked == PARK_CALL && c->session.gather == NULL &&
           !request_of(c)->is_recalled && !(f->ask->state == ASK_SENT && f->ask->call->hurried);
}

/* Handles a FORGET. If the request was passed on, only the next node knows whether it has been executed, so
 * the answer waits for that node. A second FORGET ends that wait, too. */
static void end_wait(struct worker *w, struct conn *c)
{
    struct session *s = &c->session;

    if (waits_elsewhere(s))
        s->outcome = PARK_TIMED_OUT; /* also if it does not wait there yet */
    if (session_yields(s) || waits_elsewhere(s)) {
        conn_wake_later(c, PARK_TIMED_OUT);
    } else if (may_recall(c)) {
        request_of(c)->is_recalled = true;
        s->outcome = PARK_TIMED_OUT;
        conn_wake_later(c, PARK_TIMED_OUT);
    } else if (!inbound_is_served(w, s)) {
        inbound_withdraw(c);
    }
}

/* Passes the FORGET on. Returns true, and answers, if the call has ended without a reply. The request must
 * then not be tried again, because the asking node may have given it up. */
static bool recall(struct conn *c)
{
    const struct forward *f = queue_first(&c->session);
    enum call_end end;

    if (f == NULL)
        return false;
    if (f->ask->state == ASK_SENT) {
        call_hurry(f->ask->call);
        return false;
    }
    if ((end = queue_end_of(f)) == CALL_ANSWERED || end == CALL_TOO_LONG)
        return false;
    inbound_put_status(inbound_answers(c->inbound->link), c->worker, &request_of(c)->asked.header,
                       f->ask->lost || end == CALL_LOST ? PEER_LOST : PEER_OVERLOADED);
    request_of(c)->answered = true;
    return true;
}

/* Handles one frame from another node. Requests are only added to the batch here, and executed together. */
static enum took take_frame(struct worker *w, struct inbound *inbound, const struct peer_header *header,
                            struct slice body)
{
    struct conn *request;

    if (!inbound->proven)
        return inbound_greet(w, inbound, header, body) ? TOOK_OTHER : TOOK_BROKEN;
    if (header->kind == PEER_UNLOCK) {
        lock_share_unlock(w, header->epoch);
        return TOOK_OTHER;
    }
    if (inbound->ends) {
        if (header->kind != PEER_FORGET && header->kind != PEER_CONFIRM)
            inbound_put_status(&w->out, w, header, PEER_CLOSING);
        return TOOK_OTHER;
    }
    switch (header->kind) {
    case PEER_REQUEST:
    case PEER_BUNDLE:
    case PEER_LOCK:
    case PEER_TRANSACTION: return take(w, w->batch, header, body);
    case PEER_FORGET:
        if (header->id == PEER_NO_CALL && header->epoch != 0 && inbound->link->session.got_lease)
            herd_lessees_gone(w->server, (struct lessee_route){.connection = &inbound->link->session,
                                                               .client = header->epoch});
        if ((request = inbound_find(inbound, header->id)) != NULL)
            end_wait(w, request);
        return TOOK_OTHER;
    case PEER_CONFIRM: nodes_confirm(w, &inbound->link->session, header->epoch); return TOOK_OTHER;
    case PEER_FEED: /* the link ends for this worker, and goes on in the standby's thread */
        standby_adopt(inbound->link, &inbound->handshake, body);
        return TOOK_BROKEN;
    default: break;
    }
    if (inbound_is_question(header))
        return inbound_answer_node(w, inbound, header, body) ? TOOK_OTHER : TOOK_BROKEN;
    inbound_turn_away(w, inbound->link, HANDSHAKE_NO_FRAME);
    return TOOK_BROKEN;
}

/* Fills the batch with the frames from b->end on. Returns false if the link should be closed. */
static bool gather_frames(struct worker *w, struct inbound *inbound, struct dispatch_input *in)
{
    struct batch *b = w->batch;

    b->len = 0;
    b->words_len = 0;
    b->status = PARSE_DONE;
    while (b->len < BATCH) {
        struct peer_header header;
        struct slice body;
        size_t begin = b->end;
        unsigned first = b->len;

        switch (peer_cut(in->data + begin, in->len - begin, &header, &body)) {
        case PEER_FRAME: break;
        case PEER_MORE:
            b->status = PARSE_MORE;
            in->wanted = header.length != 0 ? PEER_LENGTH + (size_t)header.length : PEER_HEADER;
            return inbound->proven || in->wanted <= PEER_GREETING_MAX ||
                   inbound_turn_away(w, inbound->link, HANDSHAKE_NO_FRAME);
        case PEER_BROKEN: return inbound_turn_away(w, inbound->link, HANDSHAKE_NO_FRAME);
        }
        /* This frame has to wait until the batch is executed. If the batch stops half way, the frames behind
         * its last executed request are read again, and a question must not be answered twice. A node that
         * hands over an item in its first answer would say in the second one that there is no such key. */
        if (b->len > 0 && !is_for_batch(&header))
            return true;
        switch (take_frame(w, inbound, &header, body)) {
        case TOOK_REQUEST:
        case TOOK_OTHER: b->end = begin + PEER_LENGTH + header.length; break;
        case TOOK_FULL: return true;
        case TOOK_BROKEN: return false;
        }
        for (; first < b->len; first++) {
            b->entries[first].begin = begin;
            b->entries[first].end = b->end;
        }
        /* The answer has to be sent first. The next frame may be a script that needs these keys again, or may
         * wait for one. */
        if (header.kind == PEER_MOVE && b->end < in->len)
            return true;
    }
    return true;
}

static void prefetch(struct worker *w, struct session *s)
{
    struct batch *b = w->batch;

    for (unsigned i = 0; i < b->len; i++) {
        struct entry *e = &b->entries[i];
        bool is_first = b->asked[i].parts > 0;

        if (is_first)
            assume(s, &b->asked[i].header);
        entry_find(w, s, e, is_first ? NULL : e - 1, b->len > 1);
    }
    if (b->len > 1)
        store_prefetch_items(w->exec.local, &b->entries[0].key, sizeof b->entries[0], b->len);
}

/* ---- executing ---- */

/* Returns how long the request has to wait, if this is known. */
static uint32_t max_wait_for(const struct worker *w, const struct session *s)
{
    instant until = s->parked == PARK_PAUSED ? pause_until(w->server) : s->park_until;

    uint32_t ms = is_before(w->steady, until) ? (uint32_t)since(until, w->steady).ms : 0;

    if (until.ms == 0)
        return s->parked == PARK_PAUSED ? 0 : PEER_FOR_EVER;
    return session_yields(s) ? ms | PEER_PARKED_YIELDS : ms;
}

/* Returns true if the reply is longer than any client's buffer may be. It is not sent, and the link
 * continues for the other clients. */
static bool is_too_long(const struct worker *w, const struct out *out, size_t mark, size_t pinned)
{
    return out->len - mark + out->pinned_bytes - pinned > w->reply_max || w->growth.stops_answer;
}

/* Writes the rest of a long reply. If the producer first has to go through all items, for example for KEYS,
 * the request waits after each piece, so that other requests get their turn. The asking node then knows that
 * it has to wait. */
static void produce(struct exec *x, size_t mark, size_t pinned)
{
    struct session *s = x->session;

    while (s->producer != NULL && !x->out->failed && !is_too_long(x->worker, x->out, mark, pinned)) {
        if (!command_go_on(x)) {
            session_end_producer(s);
        } else if (x->out->len == mark + INBOUND_ANSWER_HEAD && exec_may_park(x)) {
            exec_park_look(x, (span){0}, x->steady);
            return;
        }
    }
}

/* The keys of a transaction are not known any more, so any key that is away counts. */
static bool needs_joint_node(struct exec *x, const struct entry *e)
{
    struct key_place place = {0};

    if (e->command == NULL || e->command->asks == ASK_BY_QUEUE)
        return joint_keys_sizes(x->server->joint_keys).away > 0;
    keys_place(x, e->command, &e->request, &place);
    return place.joint_keys;
}

static bool lacks_joint_node(struct worker *w)
{
    uint16_t node = w->routes.routes->holders[0];

    return node < ROUTE_HERE && (link_is_bad(links_find(w->links, node)) ||
                                 joint_keys_are_stuck(w->server->joint_keys, w->steady));
}

/* Without this, the other node would think that the key is moving, and go on asking. */
static void put_cut_off(struct worker *w, const struct entry *e, const struct asked *asked, struct out *out)
{
    if (asked->is_blocked)
        out_append(out, &(uint8_t){PEER_BLOCKED}, 1);
    else if (serving_is_cut_off(&w->server->serving) || routes_are_long_unserved(w) ||
             (lacks_joint_node(w) && needs_joint_node(&w->exec, e)))
        out_append(out, &(uint8_t){PEER_CUT_OFF}, 1);
}

/* Returns true if the request, whose answer begins at this mark, has its final reply. If this node does not
 * know a script, the other one sends the request again with the text. */
static bool is_executed(const struct exec *x, const struct entry *e, const struct asked *asked, size_t mark)
{
    const struct out *out = x->out;
    size_t reply = mark + INBOUND_ANSWER_HEAD;

    if (x->session->parked != PARK_NOT || asked->status != PEER_OK || out->failed)
        return false;
    return e->command == NULL || e->command->with_text == NULL ||
           !script_text_is_missing(e->command, (struct slice){out->data + reply, out->len - reply});
}

static void note_executed(struct exec *x, const struct entry *e, struct asked *asked, size_t mark)
{
    struct out digests = {0};

    if (asked->header.kind == PEER_REQUEST && (x->out->failed || is_executed(x, e, asked, mark)))
        lock_share_note(asked, e->command, &e->request, &digests);
    lock_share_leave(x->worker, asked, &digests);
}

/* Executes one frame for x->session and writes the answer, or nothing if the request has to wait. Returns
 * false if the session is in a state that no request may leave behind. */
static bool answer(struct worker *w, const struct inbound *inbound, struct entry *e, struct asked *asked)
{
    struct exec *x = &w->exec;
    struct session *s = x->session;
    struct out *out = x->out;
    size_t mark = out_mark(out), pins = out->pins_len, pinned = out->pinned_bytes;

    if (asked->header.flags & PEER_NOLOOP)
        push_flush(w); /* sends the invalidations for earlier changes of other clients */
    inbound_begin_answer(out);
    w->growth.stops_answer = false;
    x->asked = asked;
    asked->link = &inbound->link->session;
    asked->node = inbound->node;
    x->db = server_db(w->server, s->db);
    x->first_key = e->key;
    if (s->producer != NULL)
        ; /* the request has waited in the middle of its work */
    else if (asked->lacks_lock)
        forward_tell_unknown(x, &e->request);
    else if (asked->header.kind == PEER_TRANSACTION)
        inbound_transaction(x, e);
    else if (asked->header.kind == PEER_LOCK)
        lock_share_serve(x, e->request.data);
    else if (peer_command_allowed(x, e))
        entry_run(x, e);
    if (s->holding & HOLDS_LOCKS)
        locking_pause(w, s, s->parked == PARK_NOT);
    produce(x, mark, pinned);
    x->asked = NULL;
    /* sends the invalidations for its changes while this client still counts as their writer */
    if (asked->header.flags & PEER_NOLOOP)
        push_flush(w);
    if (s->parked != PARK_NOT) {
        out_cut(out, mark, pins);
        return true;
    }
    lock_share_done(w, asked);
    if (asked->is_running)
        note_executed(x, e, asked, mark);
    if (s->outcome != PARK_FRESH) {
        s->outcome = PARK_FRESH;
        if (protect_turns_away(x) && asked->status == PEER_OK && !out->failed) {
            out_cut(out, mark + INBOUND_ANSWER_HEAD, pins);
            refuse_request(x, &e->request, "TRYAGAIN", PROTECT_TURNED_AWAY);
            x->errors = 0; /* the refusal was already counted */
        }
        request_ends(w, s, ENDS_ANSWERED);
    }
    if (asked->status == PEER_OK && is_too_long(w, out, mark, pinned)) {
        counter_add(x->counters, client_output_limit_closed, 1);
        session_end_producer(s);
        asked->status = PEER_TOO_LONG;
    }
    if (asked->status != PEER_OK && !out->failed)
        out_cut(out, mark + INBOUND_ANSWER_HEAD, pins);
    if (asked->status == PEER_NOT_MINE)
        put_cut_off(w, e, asked, out);
    if (s->modes & SESSION_TRACKING)
        tracked_put_reads(s, asked, out);
    inbound_end_answer(w, out, mark, pinned, asked);
    return (s->modes & ~(unsigned)(SESSION_NO_TOUCH | SESSION_TRACKING | SESSION_LIMITED)) == 0 &&
           !s->close_after_reply;
}

/* Returns true if a read of several cache keys takes a detour over this node. The asking node limits its
 * time. */
static bool relays_reads(struct conn *c)
{
    const struct gather *g = c->session.gather;

    return g != NULL && g->is_hasty && !g->writes && (g->under_way > 0 || g->failures > 0) &&
           (request_of(c)->asked.header.flags & PEER_HOPS) == HOPS_BY_ANOTHER;
}

/* Tells the asking node that the request has to wait, unless a third node will do this (ask.c). The
 * request may also come back from there, because its key was on the way to this node. */
static void tell_if_here(struct worker *w, struct conn *c)
{
    struct remote_request *remote = request_of(c);
    bool is_here = c->session.parked != PARK_CALL && !relays_reads(c) && !inbound_is_delayed(c) &&
                   remote->asked.header.kind != PEER_LOCK;

    /* After its key has arrived, it may go on to wait for a fill. The asking node can end that wait. */
    if (is_here && (!remote->waits_here || (session_yields(&c->session) && !remote->yields)))
        inbound_put_parked(&w->out, c, max_wait_for(w, &c->session));
    remote->waits_here = is_here;
    remote->yields = session_yields(&c->session);
}

/* The request has to wait, so it keeps the session that has executed it, and a copy of its frame. Returns
 * false if the link should be closed. */
static bool take_in(struct worker *w, struct inbound *inbound, const struct entry *e,
                    const struct asked *asked, struct slice frame)
{
    struct conn *c = inbound->spare;

    inbound->spare = NULL;
    w->exec.db = server_db(w->server, c->session.db);
    inbound_enlist(inbound, c, inbound_line(&w->exec, asked, e));
    request_of(c)->asked = *asked;
    request_of(c)->asked.has_waited = true;
    if (!inbound_needs_spare(inbound)) {
        c->session.parked = PARK_NOT; /* the waiting request was not counted yet */
        return false;
    }
    if (inbound->waiting_len > (uint32_t)option_live(w->exec.options, cluster_guests_max) &&
        !inbound_is_passed_on(c)) {
        counter_add(w->exec.counters, forward_guests_refused, 1);
        c->session.parked = PARK_NOT;
        inbound_withdraw(c);
        return true;
    }
    c->session.position = 0;
    counter_add(w->exec.counters, forward_guests, 1);
    tell_if_here(w, c);
    return conn_park_request(c, frame);
}

/* A bundle without marks is a round by itself. */
static bool is_of_round(const struct peer_header *header)
{
    return header->kind == PEER_BUNDLE || (header->marks & (PEER_BEGINS_ROUND | PEER_IN_ROUND));
}

/* Notes whether the requests of a frame were executed at once. */
static void note_order(struct exec *x, struct inbound *inbound, const struct entry *e,
                       const struct asked *asked, uint64_t line, bool executed)
{
    pipeline_order_note(&inbound->pipeline_order, line, executed);
    for (unsigned i = 0; !executed && is_of_round(&asked->header) && i < asked->parts; i++)
        round_order_leave_out(&inbound->round_order, x, &e[i]);
}

/* Executes a REQUEST or TRANSACTION, unless it would overtake an earlier one of its client for the same key.
 * Returns what answer() does. */
static bool answer_in_order(struct worker *w, struct inbound *inbound, struct entry *e, struct asked *asked)
{
    struct exec *x = &w->exec;
    struct session *s = x->session;
    uint64_t line = inbound_line(x, asked, e);
    size_t mark = out_mark(x->out), pinned = x->out->pinned_bytes;
    bool alive = true, executed = false;

    if (((asked->header.marks & PEER_FOLLOWS) && !pipeline_order_may_run(&inbound->pipeline_order, line)) ||
        ((asked->header.marks & PEER_IN_ROUND) && !round_order_admits(&inbound->round_order, x, asked, e))) {
        inbound_put_status(x->out, w, &asked->header, PEER_ALONE);
    } else if (inbound_has_line(x, inbound, asked, e) ||
               (w->has_dictionary && line != 0 && inbound_delay(w, inbound, e, asked))) {
        s->parked = PARK_WAITING;
        s->park_until = s->park_look = (instant){0};
    } else {
        alive = answer(w, inbound, e, asked);
        executed = is_executed(x, e, asked, mark);
    }
    if (executed && is_of_round(&asked->header))
        inbound->round_order.bytes += x->out->len - mark + x->out->pinned_bytes - pinned;
    note_order(x, inbound, e, asked, line, executed);
    return alive;
}

/* Also sets x->db. */
static inline void declare(struct exec *x, const struct entry *e)
{
    x->db = server_db(x->server, x->session->db);
    if (!x->declares)
        return;
    x->first_key = e->key;
    (void)batch_declare(x, e);
}

/* Returns how many requests of the batch were executed. The rest waits if there are many bytes to send.
 * Sets *alive to false if the link should be closed. */
static unsigned execute(struct worker *w, struct inbound *inbound, struct dispatch_input *in, bool *alive)
{
    struct batch *b = w->batch;
    struct exec *x = &w->exec;
    unsigned i = 0;

    while (i < b->len && *alive) {
        struct entry *e = &b->entries[i];
        struct asked *asked = &b->asked[i];
        size_t mark = out_mark(x->out), pins = x->out->pins_len;
        struct session *s;

        if (!inbound_needs_spare(inbound)) {
            *alive = false;
            break;
        }
        s = x->session = &inbound->spare->session;
        assume(s, &asked->header);
        declare(x, e);
        i += asked->parts;
        if (is_of_round(&asked->header) && !(asked->header.marks & PEER_IN_ROUND))
            round_order_begin(&inbound->round_order);
        if (inbound_is_late(w, &asked->header) || !lock_share_admits(x, asked, e)) {
            inbound_put_status(x->out, w, &asked->header, PEER_LATE);
            note_order(x, inbound, e, asked, inbound_line(x, asked, e), false);
            continue;
        }
        assume_user(w, inbound, s, &asked->header, &e->request);
        if (__builtin_expect(asked->header.marks & PEER_GUARDED, 0))
            asked->guard = guard_decode(&asked->header, clock_items(), clock_steady());
        /* so that a waiting request has the same position in the copy that it keeps */
        s->position = 0 - (uint64_t)e->begin;
        x->backing = entry_backing(w, in, &e->request);
        if (asked->header.kind == PEER_BUNDLE)
            inbound_run_bundle(w, inbound, i - asked->parts);
        else
            *alive = answer_in_order(w, inbound, e, asked);
        if (asked->is_running && (!*alive || s->parked == PARK_NOT))
            lock_share_leave(w, asked, NULL);
        if (*alive && s->parked == PARK_NOT)
            *alive = inbound_hold(w, inbound, &asked->header, mark, pins);
        else if (*alive)
            *alive = take_in(w, inbound, e, asked, (struct slice){in->data + e->begin, e->end - e->begin});
        asked->is_queued = out_mark(x->out) == mark;
        if (x->out->len + x->out->pinned_bytes >= x->turn_bytes)
            break;
    }
    return i;
}

/* This node lost its right to serve keys during the batch, see routes_are_void(). So the asking nodes
 * learn that the outcome of their requests is unknown. Requests that have begun to wait continue to do so.
 * A withheld answer becomes void by itself, and no request may get two answers (rule 7 of link.h). */
static void replace_answers(struct worker *w, struct inbound *inbound, unsigned done, size_t mark,
                            size_t pins)
{
    struct conn *waits;

    out_cut(&w->out, mark, pins);
    for (unsigned i = 0; i < done; i++) {
        uint32_t id = w->batch->asked[i].header.id;

        if (w->batch->asked[i].parts == 0 || w->batch->asked[i].is_queued)
            continue;
        if ((waits = inbound_find(inbound, id)) == NULL)
            inbound_put_status(&w->out, w, &w->batch->asked[i].header, PEER_LOST);
        else if (waits->session.parked != PARK_CALL)
            inbound_put_parked(&w->out, waits, max_wait_for(w, &waits->session));
    }
}

/* Begins a batch for this session. */
static void enter(struct worker *w, struct session *s)
{
    w->exec.session = s;
    /* this process may have been frozen since its turn began, and other nodes may have noticed this */
    if (!batch_enter(w, true))
        worker_look_at_clock(w);
    stats_batch_whole(w->stats);
}

static unsigned execute_batch(struct worker *w, struct inbound *inbound, struct dispatch_input *in,
                              bool *alive)
{
    struct exec *x = &w->exec;
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    unsigned done;
    bool is_void;

    enter(w, &inbound->spare->session);
    done = execute(w, inbound, in, alive);
    if ((is_void = batch_is_void(w, true)))
        replace_answers(w, inbound, done, mark, pins);
    (void)batch_leave(w, true, is_void);
    for (const struct asked *a = w->batch->asked; a < w->batch->asked + done; a++)
        counter_add(x->counters, forward_served, a->header.kind != PEER_LOCK && !a->lacks_lock);
    return done;
}

/* Returns true if there are bytes behind the HELLO although the link is encrypted from there on. They are
 * not from the other node, and encrypted data must not be appended to them. */
static bool is_out_of_seal(const struct inbound *inbound, const struct dispatch_input *in)
{
    const struct tls_channel *tls = inbound->link->tls;

    return tls != NULL && !tls_is_open(tls) && in->consumed < in->len;
}

/* Executes the requests of another node, until its link has no complete frame left or the output is full. */
static enum dispatch_status serve_link(struct worker *w, struct inbound *inbound, struct dispatch_input *in)
{
    struct batch *b = w->batch;
    bool alive = true;
    unsigned done;

    for (;;) {
        alive = gather_frames(w, inbound, in);
        if (alive && b->len > 0) {
            if (!inbound_needs_spare(inbound))
                return DISPATCH_CLOSE;
            prefetch(w, &inbound->spare->session);
            done = execute_batch(w, inbound, in, &alive);
            if (alive && done < b->len) {
                in->consumed = b->entries[done - 1].end;
                return DISPATCH_FULL;
            }
        }
        if (!alive)
            return DISPATCH_CLOSE;
        in->consumed = b->end;
        if (b->status == PARSE_MORE)
            return is_out_of_seal(inbound, in) ? DISPATCH_CLOSE : DISPATCH_MORE;
        if (b->len == 0 /* after a MOVE */ || w->out.len + w->out.pinned_bytes >= FULL_BYTES)
            return DISPATCH_FULL;
    }
}

/* Executes the frame of a waiting request again. */
static enum dispatch_status serve_again(struct worker *w, struct conn *c, struct dispatch_input *in)
{
    struct remote_request *remote = request_of(c);
    struct inbound *inbound = c->inbound;
    struct batch *b = w->batch;
    struct exec *x = &w->exec;
    struct peer_header header;
    struct slice body;
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    bool is_void;

    CHECK(peer_cut(in->data, in->len, &header, &body) == PEER_FRAME);
    b->len = b->words_len = 0;
    if (remote->is_recalled && recall(c))
        return DISPATCH_CLOSE;
    if (take(w, b, &header, body) != TOOK_REQUEST || !inbound_needs_spare(inbound))
        return DISPATCH_CLOSE;
    b->entries[0].begin = 0;
    b->entries[0].end = in->len;
    prefetch(w, &c->session);
    if (c->session.user != NULL) /* prefetch() has reset the modes */
        c->session.modes |= SESSION_LIMITED;
    if (remote->before != NULL) { /* the request was woken, but others of its line are before it */
        c->session.parked = PARK_WAITING;
        return DISPATCH_PARKED;
    }
    if (inbound_end_delay(c) || remote->stood_behind)
        c->session.outcome = PARK_FRESH; /* the request has not been executed before */
    remote->stood_behind = false;
    x->backing = NULL;
    remote->asked.status = PEER_OK;
    enter(w, &c->session);
    declare(x, &b->entries[0]);
    lock_share_resume(x, &remote->asked, &b->entries[0]);
    /* no other request uses this session afterwards */
    (void)answer(w, inbound, &b->entries[0], &remote->asked);
    if ((is_void = c->session.parked == PARK_NOT && batch_is_void(w, true))) {
        out_cut(x->out, mark, pins);
        inbound_put_status(x->out, w, &remote->asked.header, PEER_LOST);
    }
    (void)batch_leave(w, true, is_void);
    if (c->session.parked != PARK_NOT) {
        tell_if_here(w, c);
        return DISPATCH_PARKED;
    }
    remote->answered = true;
    return inbound_hold(w, inbound, &remote->asked.header, mark, pins) ? DISPATCH_MORE : DISPATCH_CLOSE;
}

enum dispatch_status inbound_dispatch(struct worker *w, struct dispatch_input *in)
{
    struct conn *c = conn_of(in->session);
    size_t limit = w->out.limit;
    enum dispatch_status status;

    w->batch->end = 0;
    if (w->batch->asked == NULL && (w->batch->asked = malloc(BATCH * sizeof(struct asked))) == NULL)
        return DISPATCH_CLOSE;
    /* The limit for clients applies to each reply, not to the link. */
    w->reply_max = limit < REPLY_MAX ? limit : REPLY_MAX;
    w->out.limit = 0;
    status = !c->is_request ? serve_link(w, c->inbound, in) : serve_again(w, c, in);
    w->out.limit = limit;
    return status;
}

bool inbound_request_resume(struct conn *c)
{
    struct worker *w = c->worker;
    struct dispatch_input in = {
        .data = c->rest, .len = c->rest_len, .session = &c->session, .parser = &c->parser};
    enum dispatch_status status;

    w->serving = c;
    /* sends the finished replies first, because this request may have to wait at the gate */
    group_io_send(w->group_io);
    status = inbound_dispatch(w, &in);
    w->serving = NULL;
    out_move(inbound_answers(c->inbound->link), &w->out);
    return status == DISPATCH_PARKED && conn_park_request(c, (struct slice){0});
}
