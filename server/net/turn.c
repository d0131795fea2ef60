#include "server/net/turn.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "server/base/check.h"
#include "server/base/log.h"
#include "server/core/blocked_pops.h"
#include "server/core/hooks.h"
#include "server/core/pause.h"
#include "server/core/login/address_limit.h"
#include "server/core/state.h"
#include "server/net/flow/growth.h"
#include "server/net/group_io.h"
#include "server/net/handshakes.h"
#include "server/net/memory.h"
#include "server/net/overload.h"
#include "server/net/sending.h"
#include "server/net/waiting.h"
#include "server/net/window.h"
#include "server/net/wire.h"
#include "server/net/withheld.h"

enum {
    /* If clients have closed their sending side while their request waits, at most this part of maxclients
     * (one in four) is kept. */
    HUNG_UP_PART = 4,
    /* A turn reads less than it sends, because the kernel has to clear new pages for a large request. */
    READ_BYTES = TURN_BYTES / 2,
    /* Such a value usually stays in the buffer into which it is received. So only its beginning should be
     * read before its length is known, because these bytes have to be copied. */
    LARGE_VALUE_BYTES = 32 * 1024,
    LINK_LINGER_MS = 200,
};

/* ---- events ---- */

void turn_listen(struct conn *c, unsigned events)
{
    if (events == c->listens_to)
        return;
    c->listens_to = events;
    if (!loop_change(c->worker->loop, c->session.fd, events, &c->source))
        c->draining = true; /* should not happen; the next event closes the connection */
}

static bool may_read(const struct conn *c)
{
    return !c->paused && !c->draining && !c->finishing && c->session.parked == PARK_NOT;
}

/* Many clients read their replies only when they have sent their whole pipeline. So a stopping node that
 * executes no more requests of a client must still take its bytes, or both would wait for each other. */
static bool discards_input(const struct conn *c)
{
    return c->worker->finishing && c->asked_all && !c->has_sent_all && !conn_is_link(c) &&
           out_pending(&c->pending) > 0;
}

/* Returns true if the request waits only for another node that will answer soon. */
static bool is_soon_back(const struct conn *c)
{
    return c->session.parked == PARK_CALL && !hooks.waits_long(&c->session);
}

/* Returns true if the request waits for several nodes, and nothing ends this early. */
static bool awaits_parts(const struct conn *c)
{
    const struct session *s = &c->session;

    return s->parked == PARK_WAITING && (s->holding & HOLDS_OF_REQUEST) == HOLDS_GATHER && !s->yields &&
           !s->waits_by_wish;
}

/* Returns true if the request waits only as long as its client is there. GETLEASE has an answer at any time,
 * so it does not need this. The short pause of a backup must not drop a request. */
static bool needs_its_client(const struct conn *c)
{
    const struct session *s = &c->session;

    return (s->parked == PARK_PAUSED && pause_until(c->worker->server).ms != 0) ||
           (s->waits_by_wish && !(s->holding & HOLDS_FILL));
}

static unsigned events_needed(const struct conn *c)
{
    bool produces = c->session.producer != NULL && c->withheld == NULL && c->backpressure.queued_ms == 0;
    unsigned events = out_pending(&c->pending) > 0 || produces ? LOOP_WRITE : 0;

    if (c->lingering || may_read(c) || discards_input(c) || (!c->paused && session_yields(&c->session)))
        events |= LOOP_READ;
    if (may_read(c) && wire_has_more(c))
        /* LOOP_WRITE is reported at once. LOOP_READ is not, because these bytes have already left the
         * socket */
        events |= LOOP_WRITE;
    /* While a request waits for long, the worker does not read from the socket. So it would not notice
     * otherwise that the client has disconnected. */
    if (c->session.parked != PARK_NOT && !is_soon_back(c) && (!c->session.hung_up || needs_its_client(c)))
        events |= LOOP_HANGUP;
    return events;
}

/* While a request waits, most clients send nothing. So it is not worth a system call to stop listening. If a
 * client does send something, turn_ready() stops listening then. And a client that has waited will probably
 * wait again, so LOOP_HANGUP stays. While the worker reads, it only comes together with LOOP_READ. */
static void listen_as_needed(struct conn *c)
{
    if (c->is_request || ((is_soon_back(c) || awaits_parts(c)) && c->listens_to == LOOP_READ && !c->paused &&
                          out_pending(&c->pending) == 0))
        return;
    unsigned events = events_needed(c);

    if (events == LOOP_HANGUP && !c->paused)
        events |= c->listens_to & LOOP_READ;
    else if (events == LOOP_READ && may_read(c))
        events |= c->listens_to & LOOP_HANGUP;
    turn_listen(c, events);
}

/* While the worker does not read from a client, it checks the client regularly: see backlog.h. */
static void look_later(struct conn *c)
{
    span wait = {conn_may_leave_more(c) ? 1 : BACKLOG_LOOK_MS};

    /* If there is no memory for the timer, the next sweep over all connections checks the client. */
    if (c->inbound == NULL && c->session.parked == PARK_NOT && c->timer.place == 0 &&
        c->backpressure.queued_ms == 0)
        (void)timers_set(&c->worker->timers, &c->timer, after(c->worker->steady, wait));
}

/* ---- reading and answering ---- */

/* Notes when the unfinished request began. `another` means that it is a new one, because earlier requests
 * have been answered since the last call. */
static void note_begun(struct conn *c, bool unfinished, bool another)
{
    if (!unfinished) {
        c->begun_ms = 0;
    } else if (another || c->begun_ms == 0) {
        c->begun_ms = c->worker->ticks_ms;
        c->begun_bytes = atomic_load_explicit(&c->session.bytes_in, memory_order_relaxed);
    }
}

static bool query_too_long(struct conn *c, size_t len, size_t wanted)
{
    size_t limit = option_live(c->worker->exec.options, client_query_buffer_limit);

    if ((len <= limit && wanted <= limit) || conn_is_link(c)) /* the decoder limits the length of a frame */
        return false;
    counter_add(c->worker->exec.counters, client_query_limit_closed, 1);
    if (worker_may_log(c->worker))
        log_event(LOG_LEVEL_WARNING, "client_query_limit", "addr=%s wanted=%zu limit=%zu: closed",
                  c->session.address, wanted > len ? wanted : len, limit);
    return true;
}

/* There are more requests to answer, but the client also has replies to read. Returns false if the client has
 * to read first. This is also the case if all clients together use too much memory. */
static bool may_go_on(struct conn *c)
{
    conn_account(c);
    if (overload_is_on(c->worker->server) && out_pending(&c->pending) > 0)
        c->paused = true;
    return !c->paused;
}

/* Call it before the last replies are sent, because the client may answer them with its next request. */
static void __attribute__((noinline)) refill_if_drained(struct conn *c)
{
    int unread = 0;

    if (!wire_has_more(c) && (ioctl(c->session.fd, FIONREAD, &unread) != 0 || unread == 0))
        wait_budget_refill(&c->session.budget);
}

/* Answers the received requests, and moves `in` to the bytes behind them. */
static enum dispatch_status answer(struct conn *c, struct dispatch_input *in)
{
    const struct serving *serving = &c->worker->server->serving;
    uint64_t term = serving_term(serving), seen = c->session.journal_seen;
    enum dispatch_status status;

    in->consumed = 0;
    in->wanted = 0;
    c->worker->serving = c;
    /* The worker may have changed kept keys by itself since its turn began. */
    withheld_note_seen(&c->worker->exec, NULL);
    c->worker->receipts.awaited = 0;
    c->worker->receipts.is_congested = false;
    if (conn_is_link(c))
        /* its requests may have to run alone, so replies must not wait for them */
        group_io_send(c->worker->group_io);
    growth_begin(c->worker);
    status = conn_is_link(c) ? hooks.link_dispatch(c->worker, in) : hooks.dispatch(c->worker, in);
    growth_end(c->worker);
    c->worker->serving = NULL;
    withheld_note_seen(&c->worker->exec, &c->session);
    if (__builtin_expect(c->worker->receipts.awaited != 0, 0) && !conn_is_link(c))
        c->receipt = receipts_take_awaited(c->worker);
    if (c->session.journal_seen != seen && !conn_is_link(c)) {
        /* Before the term is checked, because everything counts as committed once it has ended. */
        c->must_withhold = withheld_needs_commit(c);
        /* The replies of all these batches would be withheld together, as if they belonged to the last term.
         */
        if (serving_term(serving) != term)
            c->worker->out.failed = true;
    }
    in->data += in->consumed;
    in->len -= in->consumed;
    if (__builtin_expect(!wait_budget_is_full(&c->session.budget), 0) && in->len == 0 && !c->is_request)
        refill_if_drained(c);
    return status;
}

/* There is no memory for the rest of a request. So it is parsed once more with a smaller limit, and refused
 * like a request that exceeds the memory of all clients. The rest of its bytes will be discarded. Returns
 * false if the caller has to close the connection. */
static bool refuse_unfinished(struct conn *c, struct dispatch_input *in)
{
    /* First try to refuse only the long word of the request. Its key is then known, so other clients do not
     * continue to wait for that key. If this does not work, refuse the first word. */
    static const size_t longest[] = {REST_MAX, 1};
    struct worker *w = c->worker;
    size_t before = w->request_max;
    enum dispatch_status status = DISPATCH_MORE;

    in->consumed = 0;
    in->blob = NULL;
    for (unsigned i = 0; i < 2 && in->consumed == 0 && !conn_is_link(c); i++) {
        c->parser = (union dispatch_parser){0};
        w->request_max = longest[i];
        status = answer(c, in);
    }
    w->request_max = before;
    return in->consumed > 0 && status == DISPATCH_MORE && conn_send_turn(c) &&
           window_close(c, &(struct window){in->data, in->len, 0, NULL}, 0, in->wanted);
}

/* Reports the unanswered bytes of a broken connection. They may continue in its socket, because nothing is
 * read while a request waits. If it is draining or finishing, some bytes in between may be gone. */
static void __attribute__((noinline)) report_input(struct conn *c, uint8_t *data, size_t len)
{
    enum { TLS_BUFFERED_MAX = 64 * 1024 };
    int unread = 0;
    bool continues = c->worker->links != NULL && !c->draining && !c->finishing &&
                     len <= 2 * WINDOW_WIDE_BYTES && ioctl(c->session.fd, FIONREAD, &unread) == 0 &&
                     (unread > 0 || wire_has_more(c));
    size_t capacity = len + (size_t)unread + TLS_BUFFERED_MAX;
    uint8_t *all = continues ? malloc(capacity) : NULL;

    if (all != NULL) {
        data = memcpy(all, data, len);
        for (ssize_t n; len < capacity && (n = wire_receive(c, all + len, capacity - len)) > 0;)
            len += (size_t)n;
    }
    hooks.unanswered(c->worker, &c->session, data, len);
    free(all);
}

/* Answers the requests in the window. Returns false if the caller has to close the connection. */
static bool work(struct conn *c, const struct window *window)
{
    struct dispatch_input in = {.data = window->data,
                                .len = window->len,
                                .blob = window->blob,
                                .session = &c->session,
                                .parser = &c->parser};
    enum dispatch_status status;
    size_t used = 0;

    do {
        status = answer(c, &in);
        used += in.consumed;
        c->backpressure.has_turn = false;
        if (((status == DISPATCH_MORE && in.len == 0) || status == DISPATCH_PARKED) && group_io_answer(c))
            break;
        if (!conn_send_turn(c)) {
            if (c->inbound == NULL && (status == DISPATCH_PARKED || status == DISPATCH_FULL))
                report_input(c, in.data, in.len);
            c->session.parked = PARK_NOT; /* it has not been counted as waiting yet */
            return false;
        }
    } while (status == DISPATCH_FULL && !c->paused && c->session.producer == NULL &&
             !c->backpressure.is_stopped && may_go_on(c));
    /* The next piece of a long reply is produced in the next turn, because other clients wait, too. */
    if (c->session.producer != NULL || c->backpressure.is_stopped)
        c->paused = true;
    c->backpressure.is_stopped = false;

    if (status == DISPATCH_PARKED) {
        note_begun(c, false, false); /* the request that waits has arrived completely */
        if (in.forwarded_size > 0 && in.forwarded_size <= READ_BYTES)
            c->forwarded_size = (uint32_t)in.forwarded_size;
        if (conn_park(c, window, used))
            return true;
        c->draining = true; /* the window is lost; see report_input() */
        return false;
    }
    if (status == DISPATCH_CLOSE) {
        c->draining = true;
        return out_pending(&c->pending) > 0 || c->withheld != NULL || c->session.awaits_end;
    }
    note_begun(c, in.len > 0 || in.swallowing, used > 0 && !in.swallowing);
    return !query_too_long(c, in.len, in.wanted) &&
           (window_close(c, window, used, in.wanted) || refuse_unfinished(c, &in));
}

/* The client will send no more, but it may still read its pending replies. Returns false if the caller has to
 * close the connection. */
static bool end_of_input(struct conn *c)
{
    if (c->answered && !group_io_settle(c))
        return false;
    c->draining = true;
    return out_pending(&c->pending) > 0 || c->withheld != NULL;
}

/* Before the turns of a group begin, the worker reads from all its connections that have no unfinished
 * request, and prefetches the memory of their first keys. So if many connections send one request each, their
 * cache misses overlap. A client that sends much is left out, because one large read is faster than two. */
void turn_prepare(struct loop_source *source, enum loop_round round, unsigned nth)
{
    struct conn *c = (struct conn *)source;
    struct worker *w = c->worker;
    uint8_t *stage = w->stage + (size_t)nth * WORKER_STAGE_BYTES;

    if (round == LOOP_SECOND) {
        if (c->staged != NULL && c->staged_hash != 0)
            store_prefetch_item(w->exec.store, c->staged_hash);
        return;
    }
    CHECK(c->staged == NULL);
    if (c->sends_much || !may_read(c) || c->rest != NULL || c->big != NULL ||
        (c->tls != NULL && !tls_is_open(c->tls)))
        return;
    if (w->group_io != NULL && c->tls == NULL)
        group_io_read(w->group_io, c, stage);
    else
        turn_read_ahead(c, stage, wire_receive(c, stage, WORKER_STAGE_BYTES));
}

void turn_read_ahead(struct conn *c, uint8_t *stage, ssize_t n)
{
    struct worker *w = c->worker;

    if (n <= 0)
        return; /* the connection's own turn will find out why */
    memory_use_buffer(w->server, &w->stage_used[(size_t)(stage - w->stage) / WORKER_STAGE_BYTES], (size_t)n);
    c->staged = stage;
    c->staged_len = (size_t)n;
    c->staged_hash = hooks.look_ahead(w, &c->session, stage, (size_t)n);
}

/* Gets the next bytes, which continue the unfinished request. They were either read ahead, or are read from
 * the socket now. Returns the same as recv(). */
static ssize_t receive(struct conn *c, struct window *in, size_t most, size_t *asked)
{
    if (c->staged != NULL) {
        *in = (struct window){c->staged, 0, WORKER_STAGE_BYTES, NULL};
        *asked = WORKER_STAGE_BYTES;
        c->staged = NULL;
        return (ssize_t)c->staged_len;
    }
    *in = window_open(c);
    if (c->sends_large && in->blob == NULL) /* see LARGE_VALUE_BYTES */
        most = MIN(most, WORKER_STAGE_BYTES);
    *asked = MIN(in->room, most);
    return wire_receive(c, in->data + in->len, *asked);
}

/* Returns false if the socket is empty, or probably has only the rest of a large value. With TLS, a read
 * returns one record, however much has arrived. */
static bool may_have_more_requests(const struct conn *c, const struct window *in, bool is_full)
{
    if (in->blob != NULL)
        return is_full;
    return in->len > c->forwarded_size && (is_full || (c->tls != NULL && in->len >= WORKER_STAGE_BYTES));
}

static bool read_turn(struct conn *c)
{
    size_t turn = 0;
    bool is_large = false;

    atomic_store_explicit(&c->session.last_active_ms, c->worker->steady.ms, memory_order_relaxed);
    while (!c->paused && !c->draining && c->session.parked == PARK_NOT) {
        struct window in;
        size_t asked;
        ssize_t n = receive(c, &in, READ_BYTES - turn, &asked);

        if (n == 0)
            return end_of_input(c);
        if (n < 0)
            return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR;
        in.len += (size_t)n;
        if (c->forwarded_size > 0 && may_have_more_requests(c, &in, (size_t)n == asked))
            n += (ssize_t)window_widen(c, &in);
        counter_add(c->worker->exec.counters, net_input_bytes, n);
        session_count(&c->session.bytes_in, (uint64_t)n);
        turn += (size_t)n;
        is_large |= in.blob != NULL && in.blob->capacity >= LARGE_VALUE_BYTES;
        c->sends_much = turn >= WORKER_STAGE_BYTES && !is_large;
        c->sends_large = in.blob != NULL && in.blob->capacity > WORKER_INPUT_BYTES;
        if (!work(c, &in))
            return false;
        if (c->owned_blob > 0 && c->big == NULL) /* the memory of a large request is free for the next one */
            conn_account(c);
        if (((size_t)n < asked && !wire_has_more(c)) || turn >= READ_BYTES)
            break;
    }
    if (c->big != NULL)
        memory_make_way(c->worker->server, turn); /* for the pages that were filled now */
    return true;
}

/* Discards what the client still sends, although its connection is about to be closed. If the socket were
 * closed with unread bytes, the kernel would also drop the replies that the client has not read yet. */
static bool linger_turn(struct conn *c)
{
    ssize_t n = recv(c->session.fd, c->worker->input, WORKER_INPUT_BYTES, 0);

    c->has_sent_all = n == 0;
    return n > 0 || (n == 0 && !c->lingering) ||
           (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR));
}

/* Returns true if the end of the reply has already been sent without the end of the connection. The kernel
 * holds it back for at most 0.2 s (see conn_call_last()). If the node was paused for longer, the client has
 * the reply, and may be about to send its next request. */
static bool has_left_alone(const struct conn *c)
{
    int unsent = 0;

    /* Unix sockets do not support this */
    return ioctl(c->session.fd, SIOCOUTQNSD, &unsent) == 0 && unsent == 0;
}

/* Another node may send a frame at any time. If the socket were closed by then, the kernel would drop the
 * answers that have not arrived yet. So that node gets a moment to close the link itself. */
static bool awaits_other_node(struct conn *c)
{
    struct worker *w = c->worker;

    return conn_is_link(c) && c->session.authenticated &&
           (c->lingering || timers_set(&w->timers, &c->timer, after(w->steady, (span){LINK_LINGER_MS})));
}

/* All requests are answered, and all replies sent. Returns false if the caller has to close the
 * connection. */
static bool end_of_output(struct conn *c)
{
    int unread = 0;
    bool some = ioctl(c->session.fd, FIONREAD, &unread) == 0 && unread > 0;

    if (c->worker->last_call && (some || has_left_alone(c))) {
        c->has_replied = false; /* it will be closed with its next reply */
        return true;
    }
    c->lingering = some || awaits_other_node(c);
    if (c->tls != NULL)
        tls_end(c->tls);
    return shutdown(c->session.fd, SHUT_WR) == 0 && c->lingering;
}

/* The client has read enough of its replies: answers the requests that were received before the worker
 * stopped reading. Returns false if the caller has to close the connection. */
static bool resume(struct conn *c)
{
    c->paused = false;
    if (c->session.parked != PARK_NOT)
        return true;
    if (c->is_request)
        return hooks.request_resume(c);
    if (c->rest_len == 0 && c->big == NULL && c->session.producer == NULL)
        return true;
    if (c->session.producer != NULL)
        atomic_store_explicit(&c->session.last_active_ms, c->worker->steady.ms, memory_order_relaxed);
    /* Nothing more is read now, so the rest need not be copied to the worker's buffer. */
    struct window in = c->rest != NULL ? (struct window){c->rest, c->rest_len, 0, NULL} : window_open(c);
    return work(c, &in);
}

/* The node is stopping: reads once more what the client has sent by now. Returns false if the caller has to
 * close the connection. */
static bool read_last(struct conn *c)
{
    if (c->asked_all || c->paused || c->draining)
        return true;
    if (c->session.parked == PARK_CALL && c->worker->finishing)
        return true; /* nothing can be read before wake() */
    c->asked_all = true;
    return read_turn(c);
}

/* Returns true if no reply is pending, neither here nor at other nodes. */
static bool is_answered(const struct conn *c)
{
    return !c->paused && out_pending(&c->pending) == 0 && c->withheld == NULL &&
           c->session.parked != PARK_CALL && (c->inbound == NULL || hooks.link_is_idle(c));
}

/* Sends pending bytes. Returns false if the caller has to close the connection. */
static bool write_turn(struct conn *c)
{
    size_t before, pending;

    if (c->answered && !group_io_settle(c)) /* messages that were added since then come after its replies */
        return false;
    before = out_pending(&c->pending);
    if (!conn_send(c, &c->pending))
        return false;
    pending = out_pending(&c->pending);
    atomic_store_explicit(&c->session.output_bytes, pending, memory_order_relaxed);
    /* the client took some bytes, or this is its first message without a request */
    if (pending < before || c->taken_ms == 0)
        c->taken_ms = c->worker->ticks_ms;
    if (pending < before)
        c->backlog = (struct backlog){0};
    if (pending == 0) {
        out_free(&c->pending);
        c->taken_ms = 0;
        if (c->draining && c->withheld == NULL)
            return c->session.awaits_end;
    }
    /* If the connection is draining, its last reply has been written. Later requests are not answered. */
    if (c->paused && !c->draining && conn_has_caught_up(c) && !resume(c))
        return false;
    if (c->finishing && !read_last(c))
        return false;
    return !c->finishing || !is_answered(c) || end_of_output(c);
}

static void report_unanswered(struct conn *c)
{
    if (c->inbound != NULL || c->session.parked == PARK_NOT)
        return;
    if (c->big != NULL)
        report_input(c, c->big->data + c->big_at, c->big_len - c->big_at);
    else if (c->rest != NULL)
        report_input(c, c->rest, c->rest_len);
}

/* During the last call: returns true if the client's last reply is in the socket, and no request is open. A
 * request without a reply does not count, because the client would send the next one without reading. */
static bool has_last_reply(const struct conn *c)
{
    return c->has_replied && !conn_is_link(c) && !c->is_request && may_read(c) && is_answered(c) &&
           c->rest_len == 0 && c->big == NULL && c->staged == NULL && !wire_has_more(c);
}

void turn_go_on(struct conn *c, bool alive)
{
    if (__builtin_expect(c->worker->last_call, 0) && alive && has_last_reply(c))
        alive = end_of_output(c);
    if (!alive) {
        report_unanswered(c);
        conn_close(c);
        return;
    }
    size_t unread = c->backpressure.bytes;

    listen_as_needed(c);
    conn_account(c);
    if (__builtin_expect(c->backpressure.bytes > unread, 0) && overload_is_due_to(c)) {
        report_unanswered(c);
        overload_close(c);
    } else if (c->paused) {
        look_later(c);
    }
}

void turn_continue(struct conn *c)
{
    turn_go_on(c, write_turn(c));
}

void conn_retry(struct conn *c)
{
    bool alive = true;

    if (!c->paused || c->draining || c->backpressure.queued_ms != 0)
        return;
    /* A long reply goes on only when its last piece has been sent, because unread pieces would add up. */
    if (!overload_is_on(c->worker->server) &&
        (conn_has_caught_up(c) || (c->session.producer == NULL && c->withheld == NULL &&
                                   (conn_may_leave_more(c) || conn_is_stuck(c)))))
        alive = resume(c) && (!c->finishing || out_pending(&c->pending) == 0 || read_last(c));
    turn_go_on(c, alive);
}

static bool resume_woken(struct conn *c)
{
    struct exec *x = &c->worker->exec;
    bool alive;

    x->woken = true;
    x->reloader = 0;
    alive = resume(c);
    x->woken = false;
    return alive;
}

/* Executes a waiting request again. Returns false if the caller has to close the connection. */
static bool wake(struct conn *c, enum park_outcome outcome)
{
    struct session *s = &c->session;

    if (s->parked == PARK_NOT)
        return true;
    if (s->parked == PARK_WAITING || ((session_waits_openly(s) || s->yields) && outcome != PARK_WOKEN))
        s->outcome = outcome;
    conn_unpark(c);
    if (!c->paused)
        return resume_woken(c) && (!c->finishing || (read_last(c) && (!is_answered(c) || end_of_output(c))));
    /* The request is tried again when the client has read its replies. Until then, other clients that wait
     * for the same key may go first. */
    hooks.lose_turn(c->worker, s);
    return true;
}

/* Drops the waiting request. The client still gets the replies to its earlier requests. Returns false if the
 * caller has to close the connection. */
static bool drop_waiting(struct conn *c)
{
    if (!blocked_pops_withdraw(c->worker->server, &c->session))
        return true; /* another worker is serving it. If that finds nothing, the hang-up is noticed again */
    conn_unpark(c);
    request_ends(c->worker, &c->session, ENDS_CLOSED);
    return end_of_input(c);
}

/* The client has closed its sending side while its request waits. Scripts do this directly after the request
 * (nc -N), and still want the reply. Clients that have given up look the same, so only a limited number of
 * these connections is kept.
 * BLPOP and similar requests get no reply, as in redis. ioredis, for example, closes its sending side before
 * it connects again. If it got the reply for "timed out", it would not send the request again. Requests that
 * CLIENT PAUSE delays are dropped as well, because they should not be executed for a client that may have
 * gone. GETLEASE is answered now, so that a client that may have gone gets no lease. Returns false if the
 * caller has to close the connection. */
static bool hang_up(struct conn *c)
{
    struct server *server = c->worker->server;
    uint32_t most = (uint32_t)option_live(c->worker->exec.options, maxclients) / HUNG_UP_PART;

    if (needs_its_client(c))
        return drop_waiting(c);
    if (c->session.hung_up)
        return true;
    if (c->session.waits_by_wish)
        return wake(c, PARK_TIMED_OUT);
    hooks.count_hang_up(server, &c->session);
    if (atomic_load_explicit(&server->hung_up, memory_order_relaxed) >= most) {
        counter_add(c->worker->exec.counters, client_hung_up_closed, 1);
        return false;
    }
    if (c->session.parked != PARK_CALL)
        conn_show_unblocked(c);
    atomic_fetch_add_explicit(&server->hung_up, 1, memory_order_relaxed);
    c->session.hung_up = true;
    /* the client may already have connected again */
    address_limit_leave(&c->peer);
    /* continue to wait, but behind the other clients: herd_wait() */
    return c->session.parked != PARK_WAITING || wake(c, PARK_WOKEN);
}

/* The client has sent another request while a read waits for a value. */
static bool end_wait(struct conn *c)
{
    c->session.multiplexes = true;
    return wake(c, PARK_TIMED_OUT);
}

void turn_ready(struct loop_source *source, unsigned events)
{
    struct conn *c = (struct conn *)source;
    bool alive = true;

    if (c->tls != NULL && !tls_is_open(c->tls)) {
        handshakes_add(c);
        return;
    }
    if (events & LOOP_WRITE)
        alive = write_turn(c);
    if (alive && (events & LOOP_HANGUP) && c->session.parked != PARK_NOT)
        alive = hang_up(c);
    if (alive && (events & (LOOP_READ | LOOP_BROKEN) || wire_has_more(c))) {
        if (c->lingering || discards_input(c))
            alive = linger_turn(c);
        else if (may_read(c))
            alive = read_turn(c);
        else if (events & LOOP_BROKEN)
            alive = false;
        else if (session_yields(&c->session))
            alive = end_wait(c);
        else
            turn_listen(c, events_needed(c));
    }
    turn_go_on(c, alive);
}

/* The next reply and the end of the connection should reach the client in one packet. No system call does
 * both, so the socket is corked, and the kernel holds the reply back for up to 0.2 s. If the node is paused
 * for that long just between its last check of the socket and the close, they are sent separately. */
void conn_call_last(struct conn *c)
{
    bool gets_pushes = c->session.modes & (SESSION_SUBSCRIBED | SESSION_TRACKING | SESSION_MONITOR);
    int on = 1;

    if (conn_is_link(c))
        return;
    setsockopt(c->session.fd, IPPROTO_TCP, TCP_CORK, &on, sizeof on);
    c->has_replied = withheld_bytes(c) > 0 || (out_pending(&c->pending) > 0 && !gets_pushes);
}

void turn_begin(struct conn *c)
{
    turn_go_on(c, !may_read(c) || read_turn(c));
}

/* Ends the wait of a request of another node, because this node stops. If the request waits at a third node,
 * that one is asked whether it has taken an element for it. */
static void time_out(struct conn *request)
{
    if (request->session.parked == PARK_WAITING)
        conn_wake_later(request, PARK_TIMED_OUT);
    else if (request->session.parked == PARK_CALL)
        conn_wake_later(request, PARK_WOKEN);
}

void conn_finish(struct conn *c)
{
    if (c->tls != NULL && !tls_is_open(c->tls)) { /* the client has not sent any request */
        conn_close(c);
        return;
    }
    bool alive = (!session_waits_openly(&c->session) || wake(c, PARK_TIMED_OUT)) && read_last(c);

    c->finishing = true;
    if (alive && conn_is_link(c))
        hooks.link_each(c, time_out);
    if (alive && is_answered(c))
        alive = c->draining ? c->session.awaits_end : end_of_output(c);
    turn_go_on(c, alive);
}

bool conn_flush(struct conn *c)
{
    bool woken = c->woken, alive = !c->pending.failed;

    conn_untouch(c);
    c->woken = false;
    if (alive && (out_pending(&c->pending) > 0 || c->draining || c->finishing))
        alive = write_turn(c) && !conn_is_over_limit(c, out_pending(&c->pending));
    if (alive && woken)
        alive = wake(c, c->outcome);
    turn_go_on(c, alive);
    return woken;
}

void turn_timer(struct timer *timer)
{
    struct conn *c = (struct conn *)((uintptr_t)timer - offsetof(struct conn, timer));
    const struct session *s = &c->session;

    if (conn_is_link(c)) { /* the other node has not authenticated in time, or not closed an ending link */
        if (!s->authenticated)
            counter_add(c->worker->exec.counters, link_handshakes_failed, 1);
        conn_close(c);
        return;
    }
    if (s->parked == PARK_NOT) {
        conn_retry(c);
        return;
    }
    bool over = s->parked != PARK_WAITING || (s->park_until.ms != 0 && !is_before(timer->due, s->park_until));

    turn_go_on(c, wake(c, over ? PARK_TIMED_OUT : PARK_WOKEN));
}

void conn_flush_at_exit(struct conn *c)
{
    if (out_pending(&c->pending) > 0)
        conn_send(c, &c->pending);
}
