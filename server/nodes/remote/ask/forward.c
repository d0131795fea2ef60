#include "server/nodes/remote/ask/forward.h"

#include <stdlib.h>

#include "protocol/memcache_binary.h"
#include "protocol/memcache_text.h"
#include "server/access/users.h"
#include "server/core/hooks.h"
#include "server/command/admission/kept_writes.h"
#include "server/command/memcache/memcache.h"
#include "server/command/refuse.h"
#include "server/herd/protect.h"
#include "server/net/conn.h"
#include "server/nodes/control/control.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/late_delete.h"
#include "server/nodes/remote/ask/outage.h"
#include "server/nodes/remote/news/protection_news.h"
#include "server/nodes/remote/news/script_text.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/ask/wait_left.h"
#include "server/nodes/remote/gather/split_transaction.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/link/link.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/nodes/remote/transaction_frame.h"
#include "server/origin/old_values.h"

enum { ATTEMPTS = 4 /* number of attempts in the time of a request */ };

static bool is_transaction(const struct entry *e)
{
    return e->command->asks == ASK_BY_QUEUE;
}

/* An MSET is only forwarded as a whole if it takes a detour. */
static bool may_fill_several(const struct entry *e)
{
    return command_is_script(e->command) || e->command->asks == ASK_HOLDERS_OK;
}

static uint32_t flags_of(const struct entry *e)
{
    return is_transaction(e) ? CMD_WRITE : command_flags(e->command, &e->request);
}

/* Only a request with one key can be answered with a miss. */
static enum max_wait max_wait_of(const struct exec *x, const struct forward *f, const struct entry *e,
                                 const struct key *key)
{
    if (!f->of_one_key || key->data == NULL)
        return MAX_WAIT_FULL;
    return outage_max_wait_of(x, e, key);
}

/* ---- sending ---- */

struct forward_extras *forward_prepare(struct exec *x, const struct entry *e, const struct key *key,
                                       const struct near_read *near)
{
    struct forward_extras needed = {.near = *near, .reads = !(flags_of(e) & CMD_WRITE)}, *extras;

    hints_note_forwarded(x, key);
    if (x->asked == NULL && x->session->dialect == DIALECT_RESP && command_is_script(e->command))
        script_text_keep(x->worker, e->command, &e->request);
    if (x->asked == NULL)
        needed.puts_back = put_back_of(e->command, &e->request);
    if (key->data != NULL && protect_on(x))
        needed.has_miss =
            remote_miss_begin(x->worker, x->session, x->asked, e->command, key_slice(key), &needed.miss);
    if (needed.puts_back == PUT_NOTHING && needed.near.ticket == 0 && !needed.has_miss)
        return NULL;
    if ((extras = malloc(sizeof needed)) != NULL)
        *extras = needed;
    else
        x->out->failed = true;
    return extras;
}

/* Sends the requests between MULTI and EXEC, and the keys that the client watches. */
static struct call *call_transaction(struct exec *x, uint16_t node, const struct call_options *o)
{
    struct transaction *t = x->session->transaction;
    struct call *call;
    uint8_t *at;

    script_text_in_queue(x->worker, t, true);
    call = call_room(x->worker, node, transaction_frame_put(x, NULL), o, &at);
    if (at != NULL)
        (void)transaction_frame_put(x, at);
    return call;
}

/* Returns after what time without any news the request is sent again, perhaps by a detour. 0: not before
 * its time is over. This is only possible if the request may be executed twice, and if no other request
 * was sent after it. Otherwise, the repeated request could be executed after that later one. */
static uint32_t silence_timeout_of(const struct exec *x, const struct forward *f)
{
    const struct queue *q = x->session->queue;

    if (!f->ask->repeats || f->ask->through || x->asked != NULL || f != &q->of[q->at] || q->at + 1 < q->len)
        return 0;
    return (uint32_t)(option_live(x->options, cluster_forward_timeout) / ATTEMPTS);
}

static void send(struct exec *x, const struct forward *f, const struct entry *e, const struct key *key,
                 uint16_t node, uint32_t silence_timeout_ms, uint8_t marks)
{
    struct ask *a = f->ask;
    struct call_options o;
    struct script_text text = {0};
    struct wait_left left;
    struct request request = e->request;
    const struct request *rq = &request;
    bool blocks = e->command->flags & CMD_BLOCKING;

    /* The other node checks the rights for what a script calls; see inbound/frames.c. */
    if ((x->session->modes & SESSION_LIMITED) && x->asked == NULL && command_is_script(e->command))
        request.data = slice_of(user_line(x->session->user));
    o = ask_options(x, a, is_transaction(e) ? PEER_TRANSACTION : PEER_REQUEST);
    x->session->forwarded_lease |= e->command->leases;
    o.silence_timeout_ms = silence_timeout_ms;
    o.marks |= marks;
    o.probes = !blocks;
    if (max_wait_of(x, f, e, key) != MAX_WAIT_FULL)
        outage_limit_call(x, a, node, flags_of(e) & CMD_WRITE, a->deadline, &o);
    if (a->through && !f->of_one_key)
        o.hops = HOPS_BY_ANOTHER;
    if (f->extras != NULL && f->extras->has_miss)
        o.flags |= remote_miss_flag(x->worker, &f->extras->miss, f->extras->reads, key_slice(key));
    if (is_transaction(e))
        o.flags |= remote_misses_flag_queue(x, node);
    else if (may_fill_several(e))
        o.flags |= remote_misses_flag_request(x, e->command, rq, node);
    if (a->with_text)
        rq = script_text_begin(&text, x->server, e->command, rq);
    if (blocks)
        rq = wait_left_begin(&left, x, f, e);
    if (x->server->standby != NULL && (flags_of(e) & CMD_WRITE))
        protection_news_note_write(x, f->of_one_key && !a->through ? node : NOBODY);
    ask_sent(x, a, node,
             is_transaction(e) ? call_transaction(x, node, &o) : call_begin(x->worker, node, rq, &o));
    if (a->with_text)
        script_text_end(&text);
    if (blocks)
        wait_left_end(&left);
    counter_add(x->counters, forward_passed_on, x->asked != NULL);
    counter_add(x->counters, gather_calls, !f->of_one_key);
}

void forward_send(struct exec *x, const struct forward *f, const struct entry *e, const struct key *key,
                  uint8_t marks)
{
    send(x, f, e, key, f->ask->node, 0, marks);
}

/* ---- requests without a reply ---- */

/* Why there is no reply of another node. */
enum failure { NOT_REACHED, POSTPONED, OUTCOME_UNKNOWN, TOO_BUSY };

static void tell_failure(struct exec *x, const struct request *rq, enum failure why)
{
    static const char *const texts[] = {
        [NOT_REACHED] = "the node that has the data cannot be reached, so nothing was done; try again later",
        [POSTPONED] = ("the node that has the data cannot be reached, so nothing was done yet; deletes of "
                       "cache keys will be repeated"),
        [OUTCOME_UNKNOWN] = "the node that has the data has not answered, so the outcome is unknown",
        [TOO_BUSY] = ("the node that has the data has been busy for longer than cluster-busy-timeout, so the "
                      "outcome is unknown")};
    const struct session *s = x->session;

    if (locking_note_failure(x->session) && why <= POSTPONED)
        why = OUTCOME_UNKNOWN;
    if (s->dialect == DIALECT_MEMCACHE && !s->binary && memcache_noreply(rq))
        return;
    refuse_request(x, rq, "CLUSTERDOWN", why <= POSTPONED ? refuse_undone(x, texts[why]) : texts[why]);
}

void forward_tell_unreached(struct exec *x, const struct request *rq, bool will_repeat)
{
    tell_failure(x, rq, will_repeat ? POSTPONED : NOT_REACHED);
}

void forward_tell_unknown(struct exec *x, const struct request *rq)
{
    tell_failure(x, rq, OUTCOME_UNKNOWN);
}

/* The request came from another node and cannot be forwarded. That node decides what to do. */
static enum forward_verdict hand_back(struct exec *x, enum peer_status status)
{
    x->asked->status = status;
    return FORWARD_DONE;
}

void forward_refuse(struct exec *x, const struct command *command, const struct request *rq)
{
    if (x->asked != NULL) {
        x->asked->status = PEER_OVERLOADED;
        return;
    }
    counter_add(x->counters, forward_writes_failed, 1);
    (void)hints_note(x, command, rq);
    /* other nodes may have executed their part */
    tell_failure(x, rq, x->session->gather != NULL ? OUTCOME_UNKNOWN : NOT_REACHED);
}

/* Selects a database that no client can choose and that is always empty. So every key is missing, and the
 * handler of each protocol writes this in its own way. */
static enum forward_verdict answer_as_miss(struct exec *x)
{
    x->db = DATABASE_OF_NOTHING;
    if (x->first_key.data != NULL)
        x->first_key = store_key_in(x->store, DATABASE_OF_NOTHING, key_slice(&x->first_key));
    return FORWARD_MISS;
}

static bool asks_why(const struct entry *e)
{
    return e->command != NULL && strcmp(e->command->name, "corral") == 0 && e->request.argc == 3 &&
           slice_is(e->request.argv[1], "why");
}

static void note_outage_miss(void *x, struct slice name)
{
    hints_note_outage_miss(x, name);
}

static bool names_key_with_origin(struct exec *x, const struct entry *e)
{
    struct key_words keys = command_keys(e->command, &e->request);
    uint8_t room[COMMAND_KEY_ROOM];

    for (uint32_t i = 0; (x->server->modes & SERVER_ORIGINS) && i < keys_count(keys); i++) {
        if (hooks.has_origin(x, x->db, command_key(e->command, &e->request, keys_word(keys, i), room)))
            return true;
    }
    return false;
}

/* A cache key is a miss. An unevictable key is not, because the client would replace a value that may still
 * exist. Nor is a string with an origin, because a miss would say that the origin lacks it. */
static enum forward_verdict give_up_read(struct exec *x, const struct entry *e)
{
    counter_add(x->counters, forward_reads_given_up, 1);
    if (!asks_why(e) && request_names_unevictable_key(x, e->command, &e->request)) {
        refuse_kept_read(x, &e->request);
        return FORWARD_DONE;
    }
    if (names_key_with_origin(x, e) && old_values_of(x, e->command, &e->request).need != NEEDS_NO_VALUE) {
        tell_failure(x, &e->request, NOT_REACHED);
        return FORWARD_DONE;
    }
    tracked_unanswered(x, e->command, &e->request);
    if (e->command->flags & CMD_ASKS_LATE)
        keys_each(x, e->command, &e->request, note_outage_miss, x);
    return answer_as_miss(x);
}

/* Answers a request without a reply of the other node. If that node is only busy, or if this node stops, the
 * key must not be reported as missing. */
static enum forward_verdict give_up(struct exec *x, const struct entry *e, bool of_one_key, enum failure why)
{
    bool reads = !(flags_of(e) & CMD_WRITE);

    if (x->asked != NULL)
        return hand_back(x, why == NOT_REACHED ? PEER_NOT_MINE : PEER_LOST);
    if (reads && of_one_key && why != TOO_BUSY && !server_stops(x->server))
        return give_up_read(x, e);
    counter_add(x->counters, forward_writes_failed, !reads);
    counter_add(x->counters, gather_lost, !of_one_key);
    tell_failure(x, &e->request, why);
    return FORWARD_DONE;
}

/* The first request of the queue is not sent again. Removes and answers it. */
static enum forward_verdict fail(struct exec *x, const struct entry *e)
{
    const struct forward *f = queue_first(x->session);
    const struct ask *a = f->ask;
    bool of_one_key = f->of_one_key, too_long = a->end == CALL_TOO_LONG, hurried = a->hurried;
    bool timed_out = (e->command->flags & CMD_BLOCKING) && a->end != CALL_BUSY &&
                     queue_is_in_a_hurry(x->worker, x->session, e->command) && (a->hurried || !a->lost);
    enum failure why = a->end == CALL_BUSY      ? TOO_BUSY
                       : a->lost || f->nth != 0 ? OUTCOME_UNKNOWN
                                                : NOT_REACHED;

    if (!too_long && !timed_out && !hurried)
        wait_budget_charge(x, ask_wait_began(x->options, a->deadline));
    queue_pop(x->session);
    if (too_long && x->asked != NULL)
        return hand_back(x, PEER_TOO_LONG);
    if (too_long) { /* the connection is closed, as it would be at the node that serves the key */
        x->out->over = x->out->failed = true;
        return FORWARD_DONE;
    }
    if (timed_out && x->asked == NULL &&
        (wait_is_wanted(e->command, &e->request) ||
         !request_names_unevictable_key(x, e->command, &e->request)))
        return answer_as_miss(x); /* the handler of BLPOP writes the reply for a timeout */
    /* It has waited for a value that another client loads, so the miss is true even if this node stops. */
    if (hurried && x->asked == NULL && of_one_key && why != TOO_BUSY && !(flags_of(e) & CMD_WRITE))
        return give_up_read(x, e);
    if (hints_note(x, e->command, &e->request) && why == NOT_REACHED)
        why = POSTPONED;
    return give_up(x, e, of_one_key, why);
}

/* In an empty database, a blocking read would begin to wait. A script would select the real one again. A miss
 * of a key with an origin would say that the origin lacks it. And the first run may have used up CLIENT
 * CACHING YES, so the client would keep a miss without ever getting an invalidation. */
static bool cannot_run_as_miss(struct exec *x, const struct entry *e)
{
    return command_is_script(e->command) ||
           ((e->command->flags & CMD_BLOCKING) && wait_is_wanted(e->command, &e->request)) ||
           names_key_with_origin(x, e) || tracked_is_opt_in(x->session);
}

/* Returns true for MGET and memcached's get. Their replies can report any key as missing. */
static bool is_multiget(const struct command *c)
{
    return c != NULL && (c->asks == ASK_HOLDERS_LIST || c->asks == ASK_HOLDERS_HITS) &&
           !(c->flags & CMD_WRITE);
}

enum forward_verdict forward_void(struct exec *x, struct entry *e)
{
    uint8_t room[COMMAND_KEY_ROOM];

    if (e->status != PARSE_DONE || (entry_key(x, e, room).data == NULL && !is_multiget(e->command)))
        return FORWARD_HERE;
    if (!(flags_of(e) & CMD_WRITE) && cannot_run_as_miss(x, e)) {
        counter_add(x->counters, forward_reads_given_up, 1);
        tell_failure(x, &e->request, NOT_REACHED);
        return FORWARD_DONE;
    }
    return give_up(x, e, true, OUTCOME_UNKNOWN); /* a multiget ends like a read of one key */
}

/* ---- when it is a request's turn ---- */

/* Returns true if the request has no reply, and may be sent again. What this node has executed before its
 * turn is not, because a later request of the client may have changed the key. */
static bool is_open(const struct exec *x, const struct forward *f, const struct entry *e)
{
    const struct ask *a = f->ask;

    return a->state == ASK_OPEN && f->nth == 0 && a->end != CALL_TOO_LONG && a->end != CALL_BUSY &&
           (a->end != CALL_LOST || (a->node != ROUTE_HERE && forward_repeats(x, flags_of(e)) &&
                                    !queue_is_overtaken(x->session->queue)));
}

enum elsewhere forward_progress(struct exec *x, const struct entry *e)
{
    const struct forward *f;

    if (x->session->gather != NULL)
        return ELSEWHERE_PARTLY;
    if ((f = queue_find(x, e)) == NULL || is_open(x, f, e))
        return ELSEWHERE_NOT;
    return f->ask->waits_there ? ELSEWHERE_WAITS : ELSEWHERE_BEGUN;
}

/* Returns true if the other node is only busy, or its keys are moving. A node without a serving lease answers
 * as if they were, and this may go on for any time. Such a node also refuses an attempt that arrives after
 * the deadline, which does not mean that it is busy. */
static bool is_worth_waiting(const struct exec *x, const struct ask *a, uint16_t node)
{
    if (a->cut_off && node == a->node && (a->end == CALL_NOT_MINE || a->end == CALL_REFUSED))
        return false;
    return node != ROUTE_NOBODY && links_work(x->worker->links, node) &&
           (a->end != CALL_NOT_MINE || control_has_majority(x->server->control));
}

/* Returns true if the request's node is unavailable, and the request has waited long enough for it. */
static bool is_given_up(const struct exec *x, const struct forward *f, const struct entry *e,
                        const struct key *key, uint16_t node, instant *end)
{
    const struct ask *a = f->ask;
    enum outage outage = outage_of(x, node, a, f->of_one_key ? key_slice(key) : (struct slice){0});

    if (outage == OUTAGE_NONE)
        return false;
    if (node == ROUTE_NOBODY && x->asked != NULL && outage_may_lack_quorum(x))
        return true; /* only the asking node can let a whole pipeline wait once */
    *end = outage_end(x, outage, max_wait_of(x, f, e, key), a->deadline);
    /* At the request's own deadline, is_over() decides, because the node may turn out to be only busy. */
    if (outage == OUTAGE_SUSPECTED && end->ms == a->deadline.ms)
        return false;
    return !is_before(x->steady, *end) && (a->tries > 0 || !outage_allows_attempt(x, outage, node));
}

/* Returns true if the request should not wait any longer, because its node could not be reached for a long
 * time, or because its time is over. If the other node works, the request may wait longer, because that node
 * is busy or has no room for more requests. */
static bool is_over(struct exec *x, struct ask *a, uint16_t node)
{
    struct links *links = x->worker->links;

    if (!is_before(x->steady, a->deadline)) {
        if (!is_worth_waiting(x, a, node))
            return true;
        if (a->last.ms == 0)
            a->last = after(a->deadline, (span){option_live(x->options, cluster_busy_timeout)});
        if (!is_before(x->steady, a->last)) {
            counter_add(x->counters, call_too_busy, 1);
            a->end = CALL_BUSY;
            return true;
        }
        a->deadline = after(x->steady, (span){option_live(x->options, cluster_forward_timeout)});
    }
    return node != ROUTE_NOBODY && !a->through && a->tries > 0 &&
           links_unreachable_ms(links, node) >= option_live(x->options, cluster_hold_ms);
}

/* Returns true if an open request is answered now although it has time left. If it came from another node,
 * this node has perhaps left the cluster, and gets no new routes any more. Then only the asking node can find
 * the holder. */
static bool stays_unsent(const struct exec *x, const struct forward *f, const struct entry *e, bool is_new)
{
    bool blocks = e->command->flags & CMD_BLOCKING,
         hurries = queue_is_in_a_hurry(x->worker, x->session, e->command);

    if (x->asked != NULL && ((x->asked->header.flags & PEER_HOPS) == PEER_HOPS || f->ask->tries >= ATTEMPTS ||
                             (x->worker->finishing && !f->of_one_key)))
        return true;
    if (is_new)
        return blocks && (x->asked != NULL ? hurries : session_waits_no_more(x->session));
    return hurries && (blocks || (!(flags_of(e) & CMD_WRITE) && (f->of_one_key || x->worker->finishing)));
}

/* A write whose wait for a fill has timed out still has to be executed. If it now waits for something else,
 * withdrawing it gains nothing, and its outcome may be unknown if the other node has passed it on. */
static bool must_end_wait_there(const struct exec *x, const struct forward *f, const struct entry *e)
{
    bool is_plain_write = (flags_of(e) & CMD_WRITE) && !(e->command->flags & CMD_BLOCKING);

    return f->ask->waits_there && queue_is_in_a_hurry(x->worker, x->session, e->command) &&
           (!is_plain_write || f->ask->call->yields || x->worker->finishing);
}

/* The node of a hint repeats it anyway, so it need not wait here for a link. */
static bool is_hint_without_link(const struct exec *x, uint16_t node)
{
    return node != ROUTE_NOBODY && delete_is_hint(delete_guard_of(x)) &&
           !link_is_up(links_to(x->worker->links, node));
}

/* Sends the request, perhaps by a detour. If this is impossible now, the request is tried again later.
 * Returns false if it should not wait any longer. */
static bool send_or_pause(struct exec *x, struct forward *f, const struct entry *e, const struct key *key,
                          const struct plan *plan)
{
    uint64_t version = x->worker->routes.routes->version;
    struct ask *a = f->ask;
    uint16_t node = plan->node;
    instant end = {0};

    /* The joint node hands a request back if it takes this node for the holder of all its keys. It cannot
     * know that this node lacks a lease for some of them. */
    a->cut_off |= !f->of_one_key && a->end == CALL_NOT_MINE && routes_are_long_unserved(x->worker);
    if (node != ROUTE_NOBODY && x->asked == NULL && !is_transaction(e))
        node = detour_to(x->worker, node, a->tries);
    if (is_given_up(x, f, e, key, plan->node, &end) || is_hint_without_link(x, node))
        return false;
    a->through = node != plan->node;
    if (is_over(x, a, plan->node))
        return false;
    if (node == ROUTE_NOBODY) {
        a->version = version;
        ask_later(a, x->steady);
        if (late_delete_waits(x->worker, x->guard))
            a->look = late_delete_turn(x->worker);
    } else if (a->version != version || !is_before(x->steady, a->look)) {
        a->repeats = forward_repeats(x, flags_of(e));
        send(x, f, e, key, node, silence_timeout_of(x, f), 0);
    }
    if (a->state == ASK_OPEN && is_before(x->steady, end) && is_before(end, a->look))
        a->look = end;
    return true;
}

static void hint_if_failed_there(struct exec *x, const struct forward *f, const struct entry *e)
{
    if (f->nth != 0 || !ask_has_failed_there(f->ask))
        return;
    if (slice_begins_with(f->ask->reply, slice_of("-CLUSTERDOWN")))
        (void)hints_note(x, e->command, &e->request);
    else
        hints_note_busy(x, e->command, &e->request);
}

static enum forward_verdict give_reply(struct exec *x, struct entry *e)
{
    if (is_transaction(e) && split_has_rest(x, queue_first(x->session)->ask->reply)) {
        queue_pop(x->session);
        return FORWARD_HERE;
    }
    hint_if_failed_there(x, queue_first(x->session), e);
    if (!queue_give(x))
        return fail(x, e);
    if (is_transaction(e)) {
        for (const struct queued *q = x->session->transaction->first; q != NULL; q = q->next) {
            IN_DB_OF(x, q);

            remote_misses_forget_queued(x, q->command, &q->request);
        }
    } else if (may_fill_several(e)) {
        remote_misses_forget_queued(x, e->command, &e->request);
    }
    return FORWARD_DONE;
}

enum forward_verdict forward_request(struct exec *x, struct entry *e, const struct plan *plan)
{
    uint8_t room[COMMAND_KEY_ROOM];
    struct forward *f = queue_find(x, e);
    bool is_new = f == NULL;
    struct near_read near = {0};
    struct key key;

    if (!is_new && !is_open(x, f, e)) {
        if (f->ask->state != ASK_SENT)
            return give_reply(x, e);
        if (must_end_wait_there(x, f, e))
            call_hurry(f->ask->call); /* the other node may have taken an element for it at this moment */
        queue_wait(x);
        return FORWARD_DONE;
    }
    key = entry_key(x, e, room);
    if (is_new && plan->of_one_key && x->asked == NULL &&
        near_give(x, e, near_find(x, e, &key, plan->node, &near), &near))
        return FORWARD_DONE;
    if (is_new && (f = queue_add_first(x, e)) == NULL) {
        x->out->failed = true;
        return FORWARD_DONE;
    }
    f->of_one_key = plan->of_one_key;
    if (is_new)
        f->extras = forward_prepare(x, e, &key, &near);
    if (stays_unsent(x, f, e, is_new) || !send_or_pause(x, f, e, &key, plan))
        return fail(x, e);
    queue_wait(x);
    return FORWARD_DONE;
}

/* ---- values that were too long ---- */

bool forward_is_refused_set(const struct session *s, const struct entry *e)
{
    if (e->command == NULL || e->command->writes != WRITES_VALUE)
        return false;
    if (s->binary) {
        struct binary_header h = binary_header_decode(e->request.argv[0].data);

        return binary_header_fits(&h);
    }
    return e->too_large && e->request.argc > 1;
}

void forward_refused(struct exec *x, const struct entry *e)
{
    uint8_t room[COMMAND_KEY_ROOM];
    struct key key = entry_key(x, e, room);

    if (key.data != NULL && keys_holder(x->worker, x->db, key_slice(&key)) != ROUTE_HERE)
        hints_drop_old_value(x, key_slice(&key));
}

/* ---- new routes ---- */

static void look_again(struct conn *c)
{
    struct session *s = &c->session;
    const struct forward *f = queue_first(s);

    if (s->parked == PARK_CALL && f != NULL && f->ask->state == ASK_OPEN) {
        f->ask->look = (instant){0};
        conn_wake_later(c, PARK_WOKEN);
    } else if (s->parked == PARK_WAITING) { /* the awaited event may now happen on another node */
        conn_wake_later(c, PARK_WOKEN);
    }
}

void forward_routes_changed(struct worker *w)
{
    for (struct conn *c = w->conns; c != NULL; c = c->next) {
        look_again(c);
        if (c->inbound != NULL)
            hooks.link_each(c, look_again);
    }
}
