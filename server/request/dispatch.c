/* dispatch.c - parses a batch of requests, prefetches its keys, and executes it in order.
 *
 * Rules:
 * (1) Requests are answered in the order in which they arrived.
 * (2) A batch waits for memory once, and not once for each request. First all buckets are prefetched, then
 * all items, and only then the first request is executed.
 * (3) A batch may end early if its replies are large. The remaining requests are then parsed again. */
#include "server/request/dispatch.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/base/log.h"
#include "server/core/stats/command_stats.h"
#include "server/core/stats/slow_requests.h"
#include "server/core/hooks.h"
#include "server/core/login/memcache_auth.h"
#include "server/core/login/password.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/command/handlers.h"
#include "server/command/memcache/memcache.h"
#include "server/command/refuse.h"
#include "server/command/run.h"
#include "server/command/users/permit.h"
#include "server/nodes/control/routes.h"
#include "server/herd/protect.h"
#include "server/net/conn.h"
#include "server/net/group_io.h"
#include "server/net/memory.h"
#include "server/origin/origins.h"
#include "server/push/park.h"
#include "server/push/push.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/copies/lend.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/request/batch_run.h"
#include "server/request/long_reads.h"
#include "server/request/memcached.h"
#include "server/request/parse.h"
#include "server/request/reply_guess.h"
#include "server/request/stages.h"
#include "server/request/unanswered.h"
#include "server/sentinel/sentinel.h"
#include "server/store/eviction/keep_full.h"
#include "server/store/history/removal_log.h"
#include "server/store/visits.h"

enum {
    FULL_BYTES = EXEC_TURN_BYTES, /* if there are more bytes of replies than this, they are sent */
    STRANGER_BYTES = 4096,        /* the longest memcached request from a client that has not logged in */
    /* For longer values, the store is told in advance that the memory of the request becomes a value. */
    HAND_OVER_BYTES = 256 * 1024,
};

/* ---- RESP ---- */

static void refuse_unknown(struct exec *x, const struct request *rq)
{
    char args[160];
    size_t len = 0;

    args[0] = '\0';
    for (uint32_t i = 1; i < rq->argc && len < 128; i++) {
        struct slice arg = rq->argv[i];
        size_t most = 128 - len;
        int n = snprintf(args + len, sizeof args - len, "'%.*s' ", (int)(arg.len < most ? arg.len : most),
                         (const char *)arg.data);
        len += n > 0 ? (size_t)n : 0;
    }
    reply_error(x, "ERR unknown command '%.*s', with args beginning with: %s", EXEC_QUOTED(rq->argv[0]),
                args);
}

/* Refuses a word that is longer than max-item-size, or for which there is no memory now. Its bytes have
 * already been skipped. */
static void refuse_long(struct exec *x, size_t len)
{
    store_keep_forget_reason(x->local); /* the limit is that of the clients */
    reply_store_refused(x, len > x->options->max_item_size ? STORE_TOO_BIG : STORE_NO_SPACE);
}

enum { ATTACK_LOG_MS = 60 * 1000 };

/* A web page can make a browser send us a POST request with commands in its body. Like redis, we close the
 * connection before we read them. */
static bool is_http(const struct request *rq)
{
    return slice_is(rq->argv[0], "post") || slice_is(rq->argv[0], "host:");
}

static void hang_up_on_http(struct exec *x)
{
    struct worker *w = x->worker;

    counter_add(x->counters, cross_protocol_closed, 1);
    x->session->close_after_reply = true;
    if (w->ticks_ms < w->next_attack_log_ms)
        return;
    w->next_attack_log_ms = w->ticks_ms + ATTACK_LOG_MS;
    log_event(
        LOG_LEVEL_WARNING, "http_request",
        "addr=%s: POST or Host: sent to the redis port, perhaps by a web page in somebody's browser; closed",
        x->session->address);
}

static bool keys_fit(const struct command *command, const struct request *rq)
{
    int step = command->key_step;
    uint32_t last;

    if (command->first_key <= 0)
        return true;
    last = command_last_key(command, rq->argc);
    for (uint32_t i = (uint32_t)command->first_key; i <= last && i < rq->argc; i += (uint32_t)step) {
        if (rq->argv[i].len > STORE_KEY_MAX)
            return false;
    }
    return true;
}

static bool may_run(struct exec *x, const struct command *command)
{
    if (x->session->authenticated || (command->flags & CMD_NO_AUTH))
        return true;
    if (server_password_set(x->server))
        return false;
    x->session->authenticated = true; /* the password was removed after the client had connected */
    return true;
}

/* A value was refused because it is too long. If it would have filled a key, gives up the lease, because
 * other clients may be waiting for this key. */
static void give_up_fill(struct exec *x, struct slice begun, size_t len)
{
    struct slice words[3];
    uint32_t n = resp_words_before(begun.data, begun.len, words, 3);
    const struct command *command = n >= 2 ? command_find(words[0]) : NULL;
    struct key key;

    if (command == NULL || !(command->flags & CMD_WRITE) || command->first_key != 1 ||
        words[1].len > STORE_KEY_MAX || (x->session->modes & SESSION_MULTI) || !may_run(x, command))
        return;
    key = store_key_in(x->store, x->db, words[1]);
    if (len > x->options->max_item_size)
        store_note_too_large(x->store, &key, x->now);
    if ((command->flags & CMD_TAKES_TOKEN) && n == 3)
        lease_give_up(x, &key, words[2]);
    else
        protect_refused(x, &key);
}

/* Replies with an error to a request that is wrong. Between MULTI and EXEC, this also makes the transaction
 * fail. */
static void refuse(struct exec *x, const struct entry *e)
{
    const struct request *rq = &e->request;
    const struct command *command = e->command;

    if (command == NULL && e->status == PARSE_REFUSED) {
        refuse_long(x, e->refused);
        give_up_fill(x, e->begun, e->refused);
    } else if (command == NULL && is_http(rq))
        hang_up_on_http(x);
    else if (command == NULL)
        refuse_unknown(x, rq);
    else if (!command_arity_ok(command->arity, rq->argc))
        transaction_refuse_arity(x, command);
    else if (!may_run(x, command))
        reply_error(x, "NOAUTH Authentication required.");
    else
        reply_error(x, "ERR key is longer than %d bytes", STORE_KEY_MAX);
    transaction_mark_aborted(x->session);
}

static inline bool is_valid(struct exec *x, const struct entry *e)
{
    const struct command *command = e->command;

    if (command == NULL || !command_arity_ok(command->arity, e->request.argc) || !may_run(x, command))
        return false;
    /* If a key was hashed, its length has been checked already. */
    return (e->key.data != NULL && command->last_key == command->first_key) || keys_fit(command, &e->request);
}

static void run_resp(struct exec *x, struct entry *e)
{
    struct request *rq = &e->request;
    const struct command *command = e->command;
    unsigned modes = x->session->modes | atomic_load_explicit(&x->server->modes, memory_order_relaxed);

    if (command != NULL)
        session_doing(x->session, command->name);
    if (!is_valid(x, e))
        refuse(x, e);
    else if (__builtin_expect(modes != 0, 0))
        stages_run(x, e, modes);
    else {
        command_run(x, command, rq);
        return;
    }
    if (x->errors > 0) {
        if (command != NULL)
            stats_count(&stats_of(x->worker->stats, command)->rejected);
        x->errors = 0;
    }
}

/* For CLIENT REPLY OFF or SKIP: executes the request, and then removes the reply. */
static void run_muted(struct exec *x, struct entry *e)
{
    struct session *s = x->session;
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    enum reply_mode before = s->replies;

    if (s->replies == REPLY_SKIP_NEXT)
        s->replies = REPLY_SKIPPING;
    run_resp(x, e);
    if (s->parked != PARK_NOT) {
        s->replies = before; /* nothing was written, and the request will be executed again */
        return;
    }
    if (s->replies != REPLY_ON) /* otherwise the request was CLIENT REPLY ON, which gets a reply */
        out_cut(x->out, mark, pins);
    if (s->replies == REPLY_SKIPPING)
        s->replies = REPLY_ON;
}

/* ---- all protocols ---- */

/* For memcached clients while a mode is set, see stages.h. */
static void __attribute__((noinline)) run_line_specially(struct exec *x, struct entry *e, unsigned modes)
{
    bool stranger = memcached_is_stranger(x);

    if (!stranger && e->status == PARSE_DONE) {
        stages_run(x, e, modes);
        return;
    }
    /* If a value is too long, its old value is deleted, so the user needs the right to do this. */
    if (!stranger && (stages_modes(x, modes) & SESSION_LIMITED) && !memcached_may_fail(x, e))
        return;
    if (!stranger && (modes & SERVER_CLUSTER) && forward_is_refused_set(x->session, e)) {
        bool is_ready = lend_ready(x, e->command, &e->request);

        lend_done(x); /* a refused request never waits for the gate */
        if (!is_ready)
            return;
        forward_refused(x, e);
    }
    memcached_run(x, e);
}

static inline void run_entry(struct exec *x, struct entry *e, unsigned modes)
{
    const struct session *s = x->session;

    if (s->dialect == DIALECT_MEMCACHE && __builtin_expect(!s->authenticated, 0) && !memcached_admit(x, e))
        return;
    if (s->dialect == DIALECT_MEMCACHE && __builtin_expect((modes | s->modes) != 0, 0))
        run_line_specially(x, e, modes);
    else if (s->dialect == DIALECT_MEMCACHE)
        memcached_run(x, e);
    else if (s->replies == REPLY_ON)
        run_resp(x, e);
    else
        run_muted(x, e);
}

void entry_run(struct exec *x, struct entry *e)
{
    run_entry(x, e, atomic_load_explicit(&x->server->modes, memory_order_relaxed));
}

/* Returns the blob if the value may keep it. This only makes sense if the value uses most of the blob. */
struct blob *entry_backing(struct worker *w, const struct dispatch_input *in, const struct request *rq)
{
    size_t longest = rq->data.len;

    if (in->blob == NULL)
        return NULL;
    for (uint32_t i = 0; i < rq->argc; i++) {
        if (rq->argv[i].len > longest)
            longest = rq->argv[i].len;
    }
    if (longest < in->blob->capacity / 4 * 3)
        return NULL;
    /* Otherwise this happens at EXEC. */
    if (longest >= HAND_OVER_BYTES && !(in->session->modes & SESSION_MULTI))
        memory_becomes_value(w, longest);
    return in->blob;
}

/* If a batch without single times was too slow, records the whole batch, because it is unknown which request
 * was slow. */
static void look_at_batch(struct worker *w, unsigned done, uint64_t ns)
{
    const struct request *first = &w->batch->entries[0].request;

    if (ns < atomic_load_explicit(&w->server->slow_requests->min_ns, memory_order_relaxed) || ns == 0 ||
        first->argc == 0)
        return;
    /* `done` is 0 if the first request waits. */
    slow_requests_add_batch(&w->exec, first, done > 0 ? done - 1 : 0, ns);
}

/* For a request of a void batch. The stages are left out, because they would ask the node that serves the key
 * now, and wait for it. */
static void run_again(struct exec *x, struct entry *e)
{
    if (x->session->dialect == DIALECT_MEMCACHE)
        memcached_run(x, e);
    else if (is_valid(x, e))
        command_run(x, e->command, &e->request);
    else
        refuse(x, e);
}

/* Lets the handler reply with a miss, because forward_void() has selected an empty database. */
static void run_as_miss(struct exec *x, struct entry *e)
{
    size_t mark = out_mark(x->out), pins = x->out->pins_len;

    run_again(x, e);
    refuse_turned_away(x, &e->request, mark, pins);
}

/* Returns true if the reply between these marks only reports an outage. That needs no serving lease. */
static bool reports_outage(const struct out *out, size_t mark, size_t end)
{
    struct slice reply;

    if (out->failed || end <= mark)
        return false;
    reply = (struct slice){out->data + mark, end - mark};
    return slice_begins_with(reply, slice_of("-CLUSTERDOWN ")) ||
           slice_begins_with(reply, slice_of("SERVER_ERROR "));
}

/* Returns true if each request gets its own reply at once. */
static bool is_answered_plainly(const struct session *s)
{
    return s->replies == REPLY_ON && !(s->modes & SESSION_MULTI);
}

/* Returns a number that changes with the session's database, protocol version, and way of replying. */
static unsigned reply_context(const struct session *s)
{
    return (unsigned)s->db << 2 | (unsigned)(s->resp == 3) << 1 | (unsigned)is_answered_plainly(s);
}

/* Returns true if the reply needs no serving lease, because the request concerns only this node or the
 * session. */
static bool is_keyless(const struct entry *e)
{
    const struct command *c = e->status == PARSE_DONE ? e->command : NULL;

    if (c == NULL || !command_arity_ok(c->arity, e->request.argc))
        return false;
    c = command_row(c, &e->request);
    return c->asks == ASK_BY_KEYS && c->handler != cmd_wait && c->handler != cmd_waitaof &&
           !(command_flags(c, &e->request) & (CMD_READONLY | CMD_WRITE | CMD_PUBSUB | CMD_EXCLUSIVE)) &&
           keys_count(command_keys(c, &e->request)) == 0;
}

static bool are_keyless(const struct batch *b, unsigned first, unsigned end)
{
    unsigned i = first;

    while (i < end && is_keyless(&b->entries[i]))
        i++;
    return i == end && first < end;
}

/* Returns true for a keyless request that changes nothing. Clients put those between reads, for example
 * memcached's noop behind quiet gets. */
static bool may_run_twice(const struct exec *x, const struct entry *e)
{
    if (!is_keyless(e) || (x->session->dialect == DIALECT_MEMCACHE && memcached_is_stranger(x)))
        return false;
    return (e->command->flags & CMD_PASSABLE) || e->command->handler == cmd_info ||
           e->command->handler == cmd_time || strcmp(e->command->name, "version") == 0;
}

/* Replaces the replies of a void batch. None of them has been sent. The first one ends at `first_end`, which
 * is 0 if that is unknown. The end of the leases wakes all waiting requests, and their errors must stay:
 * most of those with several keys could not get another reply. `context` is the reply_context() in which the
 * requests began to run. If a SELECT or the like has changed it since, they cannot run again. */
static void replace_answers(struct worker *w, unsigned done, size_t mark, size_t pins, size_t first_end,
                            unsigned context)
{
    struct exec *x = &w->exec;
    enum park_kind parked = x->session->parked; /* of the request behind these, if it waits */
    bool keeps_first = reports_outage(x->out, mark, first_end);
    bool may_run_again = is_answered_plainly(x->session) && reply_context(x->session) == context;

    queue_void(x->session);
    if (are_keyless(w->batch, keeps_first, done))
        return;
    push_replies_are_void(x);
    session_end_producer(x->session);
    out_cut(x->out, keeps_first ? first_end : mark, pins);
    x->session->parked = PARK_NOT;
    for (unsigned i = keeps_first; i < done && !x->session->close_after_reply; i++) {
        struct entry *e = &w->batch->entries[i];

        x->db = server_db(w->server, x->session->db);
        x->first_key = e->key;
        if ((x->session->modes & SESSION_LIMITED) && e->status == PARSE_DONE && e->command != NULL &&
            !permit(x, e->command, &e->request))
            continue; /* permit() has replied with an error about missing rights, as before */
        if (may_run_again && may_run_twice(x, e)) {
            run_again(x, e);
            continue;
        }
        switch (may_run_again ? forward_void(x, e) : FORWARD_HERE) {
        case FORWARD_MISS: run_as_miss(x, e); break;
        case FORWARD_DONE: break;
        /* Close the connection, so that the client knows that the result is unknown. */
        case FORWARD_HERE: x->session->close_after_reply = true;
        }
        /* A request that waits now never gets a reply, and the client would take the next one for it. */
        if (x->session->parked != PARK_NOT) {
            x->session->close_after_reply = true;
            return;
        }
    }
    x->session->parked = parked;
}

/* Returns the modes that may have been set while the worker waited at the gate. */
static unsigned new_modes(const struct server *server)
{
    return atomic_load_explicit(&server->modes, memory_order_relaxed) & (SERVER_BUSY | SERVER_USERS);
}

/* The first request of the batch has waited before, and has its reply now. */
static void __attribute__((noinline))
end_wait(struct exec *x, const struct entry *e, size_t mark, size_t pins)
{
    if (x->session->holding & HOLDS_FILL)
        stats_waited(x->worker->stats, since(x->steady, x->session->parked_first).ms);
    x->session->outcome = PARK_FRESH;
    refuse_turned_away(x, &e->request, mark, pins);
    request_ends(x->worker, x->session, x->session->producer != NULL ? ENDS_IN_PIECES : ENDS_ANSWERED);
}

/* Executes the requests of a batch. Returns how many were executed. */
static unsigned batch_execute(struct worker *w, struct dispatch_input *in)
{
    struct batch *b = w->batch;
    struct session *s = in->session;
    struct exec *x = &w->exec;
    unsigned i = 0;
    unsigned modes = atomic_load_explicit(&w->server->modes, memory_order_relaxed);
    bool routed = (modes & SERVER_CLUSTER) != 0, is_void, is_special;
    bool was_parked = s->outcome != PARK_FRESH;
    bool watches = atomic_load_explicit(&s->watched, memory_order_relaxed) > 0;
    int db = s->db;
    unsigned context = reply_context(s);
    size_t mark = out_mark(x->out), pins = x->out->pins_len, first_end = 0;

    x->session = s;
    if (batch_enter(w, routed))
        modes |= new_modes(w->server);
    is_special = in->blob != NULL || x->declares;
    if (__builtin_expect(routed, 0))
        near_begin(w);
    if (s->dialect == DIALECT_RESP)
        stats_batch_begin(w->stats, b->len, slow_requests_time_each(w->server->slow_requests));
    else
        stats_batch_whole(w->stats);
    while (i < b->len) {
        struct entry *e = &b->entries[i++];

        x->db = server_db(w->server, s->db);
        x->first_key = e->key;
        x->backing = NULL;
        if (__builtin_expect(is_special, 0)) {
            if (x->declares && batch_declare(x, e))
                modes |= new_modes(w->server);
            if (in->blob != NULL)
                x->backing = entry_backing(w, in, &e->request);
        }
        run_entry(x, e, modes);
        if (__builtin_expect(s->parked != PARK_NOT, 0)) {
            i--;
            break;
        }
        if (__builtin_expect(was_parked, 0)) {
            was_parked = false;
            end_wait(x, e, mark, pins);
            first_end = out_mark(x->out);
            /* A failed EXEC has ended MULTI. If its error is kept, the other requests began in this state. */
            if (reports_outage(x->out, mark, first_end))
                context = reply_context(s);
        }
        if (s->close_after_reply || s->producer != NULL ||
            x->out->len + x->out->pinned_bytes >= x->turn_bytes)
            break;
    }
    if ((is_void = batch_is_void(w, routed))) {
        replace_answers(w, i, mark, pins, i == 1 ? out_mark(x->out) : first_end, context);
        unanswered_batch(w, in, i, db, watches);
    } else if (routed && s->parked == PARK_CALL) {
        queue_hold(x, mark == 0 && w->server->standby == NULL);
    }
    look_at_batch(w, i, batch_leave(w, routed, is_void));
    session_count(&s->commands, i);
    counter_add(x->counters, commands_processed, i);
    return i;
}

/* Like batch_execute(), for a client of sentinel-port. It never passes the gate, because it uses no keys. */
static unsigned __attribute__((noinline)) batch_of_sentinel(struct worker *w, struct session *s)
{
    struct exec *x = &w->exec;
    unsigned i = 0;

    x->session = s;
    while (i < w->batch->len && !s->close_after_reply) {
        struct entry *e = &w->batch->entries[i++];

        if (e->status == PARSE_REFUSED)
            refuse_long(x, e->refused);
        else if (is_http(&e->request))
            hang_up_on_http(x);
        else if (!sentinel_answer(x, &e->request))
            refuse_unknown(x, &e->request);
    }
    x->errors = 0;
    session_count(&s->commands, i);
    counter_add(x->counters, commands_processed, i);
    return i;
}

static void answer_broken(struct worker *w, struct dispatch_input *in)
{
    struct exec *x = &w->exec;

    counter_add(x->counters, protocol_errors, 1);
    x->session = in->session;
    if (in->session->dialect == DIALECT_RESP && in->session->replies == REPLY_ON)
        reply_error(x, "ERR %s", in->parser->resp.error);
    else if (in->session->dialect == DIALECT_MEMCACHE && !in->session->binary &&
             in->parser->memcache.error[0] != '\0')
        reply_line(x, in->parser->memcache.error);
    in->session->close_after_reply = true;
}

static size_t wanted(const struct dispatch_input *in)
{
    if (in->session->dialect == DIALECT_RESP)
        return in->parser->resp.wanted;
    return in->session->binary ? in->parser->binary.wanted : in->parser->memcache.wanted;
}

static bool swallowing(const struct dispatch_input *in)
{
    if (in->session->dialect == DIALECT_RESP)
        return in->parser->resp.swallowing;
    return in->session->binary ? in->parser->binary.swallow > 0 : in->parser->memcache.swallow > 0;
}

/* For RESP, the parser itself refuses long requests from clients that have not logged in. */
static bool is_memcache_stranger(struct worker *w, const struct session *session)
{
    return session->dialect == DIALECT_MEMCACHE && memcache_lacks_login(w->server, session) &&
           !memcache_is_trusted(w->server, session->address);
}

static void refuse_stranger(struct worker *w, struct dispatch_input *in)
{
    w->exec.session = in->session;
    memcache_note_no_login(&w->exec);
    if (in->session->binary)
        binary_refuse_stranger(&w->exec, in->data + in->consumed);
    else
        reply_line(&w->exec, "CLIENT_ERROR unauthenticated");
}

/* Writes the next piece of a long reply. Returns false if the reply is not complete yet. */
static bool produce(struct worker *w, struct session *s)
{
    struct exec *x = &w->exec;
    bool more;

    if (w->backpressure.is_on &&
        !backpressure_admits(conn_of(s), (struct reply_guess){.bytes = EXEC_TURN_BYTES}))
        return false;
    x->session = s;
    /* Send the replies of other connections first, because the gate may be closed for a long time. */
    group_io_send(w->group_io);
    gate_enter(w->server->gate, w->index);
    x->db = server_db(w->server, s->db);
    more = command_go_on(x);
    gate_leave(w->server->gate, w->index);
    if (more)
        return false;
    if (out_pending(&s->producer->aside) > 0)
        out_move(x->out, &s->producer->aside);
    session_end_producer(s);
    return true;
}

/* Goes back to the beginning of the request that waits. The bytes before it are processed, including the rest
 * of a refused value. If they were read again, they would look like requests. */
static void leave_parked(struct dispatch_input *in, const struct batch *b, unsigned done)
{
    in->consumed = b->entries[done].begin;
    if (in->session->parked == PARK_CALL && b->status == PARSE_MORE)
        in->forwarded_size = (b->end - in->consumed) / (b->len - done);
    if (b->line_len > 0)
        memcpy(in->data + b->line_at, b->line, b->line_len);
    *in->parser = (union dispatch_parser){0};
}

/* A void batch may close its connection although its last request has begun to wait. That request will never
 * be executed again, so it must not count as blocked, nor get an element. */
static void __attribute__((noinline)) drop_parked(struct worker *w, struct session *s)
{
    if (s->parked == PARK_NOT)
        return;
    s->parked = PARK_NOT;
    s->waits_by_wish = s->yields = false;
    request_ends(w, s, ENDS_CLOSED);
}

/* Ends the wait of a request if it must not hold up others, and others are behind it. `end` is where it ends.
 * Without a rule, a wait is not worth giving up locks either. Returns true if the request has to be executed
 * again now. */
static bool gives_way(const struct dispatch_input *in, size_t end)
{
    struct session *s = in->session;
    bool keeps_locks = s->has_locks && s->gather != NULL && !s->insists && !s->gather->insists;

    if (!session_yields(s) || (!keeps_locks && (end >= in->len || (s->insists && !s->multiplexes))))
        return false;
    s->parked = PARK_NOT;
    s->yields = false;
    s->outcome = PARK_TIMED_OUT;
    return true;
}

static bool is_full(const struct worker *w)
{
    return w->out.len + w->out.pinned_bytes >= FULL_BYTES;
}

/* Uses replies of other nodes that may have arrived. Returns true if there is nothing more to do now. */
static bool answered_elsewhere(struct worker *w, struct dispatch_input *in, enum dispatch_status *status)
{
    queue_answer(w, in);
    if (in->session->parked != PARK_NOT) {
        *status = DISPATCH_PARKED;
        return !gives_way(in, (size_t)(queue_first(in->session)->ends - in->session->position));
    }
    if (is_full(w))
        *status = DISPATCH_FULL;
    else if (in->consumed == in->len)
        *status = DISPATCH_MORE;
    else
        return false;
    return true;
}

static bool __attribute__((noinline)) is_held_back(struct worker *w, struct session *s)
{
    return w->batch->len > 0 && !backpressure_admits(conn_of(s), reply_guess(w, s));
}

/* Executes the received requests, batch by batch, until one has to wait, the output is full, or no complete
 * request is left. */
static enum dispatch_status dispatch_requests(struct worker *w, struct dispatch_input *in)
{
    struct batch *b = w->batch;
    bool may_delay = w->has_dictionary && in->session->producer == NULL; /* no batch is delayed twice */
    enum dispatch_status status;

    /* A long reply ends before the replies that other nodes have sent for later requests. */
    if (in->session->producer != NULL && !produce(w, in->session))
        return DISPATCH_FULL;
    if (__builtin_expect(in->session->queue != NULL, 0) && answered_elsewhere(w, in, &status))
        return status;
    b->end = in->consumed;
    /* The first byte of a memcached connection shows whether it uses the binary protocol. */
    if (in->session->dialect == DIALECT_MEMCACHE && in->session->commands == 0 && in->len > 0)
        in->session->binary = in->data[0] == BINARY_MAGIC;
    for (;;) {
        if (!batch_fill(w, in))
            return DISPATCH_CLOSE;
        if ((__builtin_expect(w->backpressure.is_on, 0) && is_held_back(w, in->session)) ||
            (may_delay && long_reads_delay(w, in))) {
            leave_parked(in, b, 0);
            return DISPATCH_FULL;
        }
        bool checks = option_live(w->exec.options, self_check);
        if (__builtin_expect(checks, 0)) {
            batch_check(b, in->len);
            visits_forgive();
        }
        unsigned done = __builtin_expect(in->session->role == ROLE_SENTINEL, 0)
                            ? batch_of_sentinel(w, in->session)
                            : batch_execute(w, in);
        if (__builtin_expect(checks, 0))
            CHECK(visits_charge(b->words_len)); /* the requests have visited far more items than they name */
        if (in->session->close_after_reply) {
            drop_parked(w, in->session);
            return DISPATCH_CLOSE;
        }
        if (in->session->parked != PARK_NOT) {
            if (session_asks_other_nodes(in->session))
                backpressure_note_keys(conn_of(in->session),
                                       reply_guess_keys(in->session, &b->entries[done]));
            leave_parked(in, b, done);
            if (!gives_way(in, b->entries[done].end))
                return DISPATCH_PARKED;
            b->end = in->consumed;
            continue;
        }
        /* The remaining requests will be parsed again. */
        if (done < b->len || in->session->producer != NULL) {
            in->consumed = b->entries[done - 1].end;
            *in->parser = (union dispatch_parser){0};
            if (is_full(w) || in->session->producer != NULL || in->session->queue != NULL)
                return DISPATCH_FULL;
            b->end = in->consumed; /* the batch has only ended to serve waiting clients */
            continue;
        }
        in->consumed = b->end;
        if (b->status == PARSE_BROKEN) {
            answer_broken(w, in);
            return DISPATCH_CLOSE;
        }
        if (b->status == PARSE_MORE)
            break;
        if (is_full(w))
            return DISPATCH_FULL;
    }
    in->wanted = in->consumed < in->len ? wanted(in) : 0;
    in->swallowing = swallowing(in);
    if (in->wanted > STRANGER_BYTES && is_memcache_stranger(w, in->session)) {
        refuse_stranger(w, in);
        return DISPATCH_CLOSE;
    }
    return DISPATCH_MORE;
}

enum dispatch_status dispatch(struct worker *w, struct dispatch_input *in)
{
    enum dispatch_status status;

    /* CLIENT KILL may have its reply before this worker has closed the connection. */
    if (__builtin_expect(atomic_load_explicit(&in->session->killed, memory_order_relaxed), 0))
        return DISPATCH_CLOSE;
    if (__builtin_expect(in->session->push != NULL, 0) && !push_before_replies(w, in->session->push))
        return DISPATCH_CLOSE;
    status = dispatch_requests(w, in);
    if (__builtin_expect(in->session->modes & SESSION_TRACKING, 0) && push_waits(w))
        push_deliver(w); /* the invalidations for its own writes leave together with their replies */
    in->session->position += in->consumed;
    if (__builtin_expect(in->session->holding & HOLDS_LOCKS, 0))
        locking_pause(w, in->session, in->session->position >= locking_ends(in->session));
    return status;
}
