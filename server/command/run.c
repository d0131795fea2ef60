#include "server/command/run.h"

#include <string.h>

#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/core/blocked_pops.h"
#include "server/core/stats/command_stats.h"
#include "server/core/stats/hot_keys.h"
#include "server/core/stats/slow_requests.h"
#include "server/core/hooks.h"
#include "server/core/scripts.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/command/admission/admission.h"
#include "server/command/atomic/used_keys.h"
#include "server/command/collection/blocking.h"
#include "server/command/fills/probes.h"
#include "server/command/fills/stale_keys.h"
#include "server/herd/protect.h"
#include "server/journal/core/journal.h"
#include "server/journal/core/recording.h"
#include "server/net/group_io.h"
#include "server/origin/origins.h"
#include "server/push/events.h"
#include "server/push/monitor.h"
#include "server/push/park.h"
#include "server/push/tracking.h"
#include "server/store/eviction/own_writes.h"

enum { LONG_NS = 1000000 };

/* ---- atomic requests ---- */

/* Takes the turn, and claims these keys. Closes the gate if `keys` is NULL. */
static void close_for(struct exec *x, const struct gate_keys *keys)
{
    struct worker *w = x->worker;

    if (gate_close_now(x->server->gate, w->index, keys))
        return;
    group_io_send(w->group_io); /* other workers may take long to leave the gate */
    if (keys != NULL)
        gate_close_for(x->server->gate, w->index, keys);
    else
        gate_close(x->server->gate, w->index);
    worker_look_at_clock(w);
}

static void note_alone(struct exec *x, bool claims)
{
    if (x->worker->links != NULL)
        worker_look_at_clock(x->worker); /* the right to serve the keys may have ended */
    x->alone = true;
    x->alone_count++;
    x->claims = claims;
    journal_begin_group(x);
    x->db = server_db(x->server, x->session->db); /* another worker may have run SWAPDB before */
}

static void open_gate(struct exec *x)
{
    journal_end_group(x);
    x->alone = x->claims = false;
    gate_open(x->server->gate, x->worker->index);
}

void command_stop_others(struct exec *x)
{
    close_for(x, NULL);
    note_alone(x, false);
}

/* Returns true if another script has paused half way while this request waited for the gate. When the worker
 * stops, so does that script. */
static bool has_become_busy(const struct exec *x)
{
    return (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_BUSY) &&
           !scripts_is_busy_for(x->server, x->session) && !x->worker->finishing;
}

/* The request begins again, so that the stages can refuse it in the usual way. */
static void give_way_to_script(struct exec *x)
{
    if (exec_park_early(x, (span){0}, x->steady, "a-script") && x->session->parked != PARK_NOT)
        return;
    reply_error(x, "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.");
    if (x->session->modes & SESSION_MULTI)
        transaction_end(x->server, x->session);
}

/* Much may have happened since the request has passed the stages. If it must not run now, opens the gate. */
static bool may_still_run(struct exec *x)
{
    bool is_late = x->asked != NULL && hooks.has_become_late(x), is_busy = !is_late && has_become_busy(x);

    if (!is_late && !is_busy && (x->worker->links == NULL || hooks.keys_are_still_here(x)))
        return true;
    open_gate(x);
    if (is_busy)
        give_way_to_script(x);
    return false;
}

bool command_begin_alone(struct exec *x)
{
    command_stop_others(x);
    return may_still_run(x);
}

/* Returns false if the request has to close the gate, because it will serve waiting clients, which may use
 * any keys. Or because subscribers must get its keyspace events without others in between. */
static bool is_unobserved(const struct exec *x, const struct gate_keys *keys)
{
    if (x->turn_bytes == 0 || (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_EVENTS))
        return false;
    for (unsigned i = blocked_pops_keys(x->server) > 0 ? 0 : keys->len; i < keys->len; i++) {
        if (blocked_pops_has(x->server, &(struct key){.db = x->db, .hash = keys->hashes[i]}))
            return false;
    }
    return true;
}

/* The overdraft is treated like a key, with this hash. A script with the turn claims it, because it may need
 * all of it. Requests that run at once only declare it, because there is enough for all of them. */
static const uint64_t overdraft_key = 0;

/* Returns how many workers may run such a request at once, with nothing but its keys. */
static unsigned concurrency_of(struct exec *x, const struct command *command, const struct request *rq,
                               const struct gate_keys *keys)
{
    return is_unobserved(x, keys) ? admission_concurrency(x, command, rq) : 1;
}

/* If not all workers may run such requests at once, each one claims one of so many further hashes, like the
 * permits of a semaphore. Returns false if the list is full. */
static bool add_permit(const struct exec *x, struct gate_keys *keys, unsigned concurrency)
{
    enum { STEP = 65 }; /* so that their claims share no cache line */

    return concurrency == x->server->workers_len ||
           gate_keys_add(keys, overdraft_key + STEP * (1 + x->worker->index % concurrency));
}

/* Returns false if the request may need the overdraft, and a script has claimed it. */
static bool declare_overdraft(struct exec *x, const struct command *command, const struct request *rq)
{
    return !store_may_be_full(x->store) ||
           gate_declare_too(x->server->gate, x->worker->index, overdraft_key) ||
           !admission_may_overdraw(x, command, rq);
}

static bool claim_own_keys(struct exec *x, const struct command *command, const struct request *rq,
                           const struct gate_keys *keys)
{
    if (gate_claim_now(x->server->gate, x->worker->index, keys) && declare_overdraft(x, command, rq))
        return true;
    close_for(x, keys);
    return declare_overdraft(x, command, rq);
}

static bool claim_with_turn(struct exec *x, struct gate_keys *keys)
{
    bool has_overdraft = store_may_be_full(x->store) && gate_keys_add(keys, overdraft_key);

    close_for(x, keys);
    return has_overdraft || !store_may_be_full(x->store);
}

/* Returns true if the worker has claimed the keys, and this is enough for the request. Other requests can
 * change the conditions until then, so they are checked twice. */
static bool claim(struct exec *x, const struct command *command, const struct request *rq, enum reach reach)
{
    uint8_t db = x->db;
    struct gate_keys keys;
    unsigned concurrency;
    bool is_enough;

    if (x->server->workers_len == 1 || !used_keys_to_claim(x, command, rq, &keys))
        return false;
    concurrency = reach == REACH_OWN_KEYS ? concurrency_of(x, command, rq, &keys) : 1;
    if (concurrency > 1 && add_permit(x, &keys, concurrency))
        is_enough =
            claim_own_keys(x, command, rq, &keys) && concurrency_of(x, command, rq, &keys) >= concurrency;
    else if (command_is_script(command) && keys.len > 0)
        is_enough = claim_with_turn(x, &keys);
    else
        return false;
    note_alone(x, true);
    if (is_enough && x->db == db && used_keys_are_known(x))
        return true;
    open_gate(x);
    return false;
}

bool command_begin_alone_for(struct exec *x, const struct command *command, const struct request *rq,
                             enum reach reach)
{
    return claim(x, command, rq, reach) ? may_still_run(x) : command_begin_alone(x);
}

void command_alone_with_all(struct exec *x)
{
    if (!x->claims)
        return;
    group_io_send(x->worker->group_io);
    gate_close_rest(x->server->gate, x->worker->index);
    x->claims = false;
}

void command_end_alone(struct exec *x)
{
    /* A script that has only paused still needs its keys. */
    if (x->worker->stale_keys != NULL &&
        !(atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_BUSY))
        stale_keys_evict(x);
    if (x->turn_bytes == 0) {
        command_alone_with_all(x); /* the waiting clients may use other keys, too */
        blocking_serve(x);
    }
    open_gate(x);
}

bool command_begin_ordered(struct exec *x, bool *began)
{
    CHECK(!x->claims); /* a request without keys cannot claim them */
    *began = !x->alone && journal_is_on(x->server->journal);
    return !*began || command_begin_alone(x);
}

bool command_begin_group(struct exec *x, const struct request *rq, uint32_t key_step, bool *began)
{
    unsigned kept = 0;

    if (!x->alone && journal_is_on(x->server->journal)) {
        for (uint32_t i = 1; i < rq->argc && kept < 2; i += key_step)
            kept += store_keeps(x->store, x->db, rq->argv[i]);
    }
    *began = kept == 2 || command_has_rivals(x);
    return !*began || command_begin_alone_for(x, command_find(rq->argv[0]), rq, REACH_OWN_KEYS);
}

void command_end_ordered(struct exec *x, bool began)
{
    if (began)
        command_end_alone(x);
}

/* ---- all requests ---- */

/* A DEL that finds nothing causes no invalidation. But that of an earlier DEL may still be on its way, and
 * the client must not go on using its copy either. */
static void await_earlier_writes(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);

    for (uint32_t i = 0; i < keys_count(keys); i++)
        receipts_await_key(x->worker, rq->argv[keys_word(keys, i)]);
}

/* Returns true for SUNION, PFCOUNT, LMPOP and the like. Commands that can be divided between nodes, such as
 * MGET and DEL, and those that may wait, isolate themselves. */
static bool combines_keys(const struct exec *x, const struct command *command, const struct request *rq)
{
    return (command->flags & (CMD_READONLY | CMD_WRITE)) &&
           !(command->flags & (CMD_BLOCKING | CMD_NOSCRIPT)) && command->asks == ASK_BY_KEYS &&
           x->server->workers_len > 1 && keys_count(command_keys(command, rq)) > 1 &&
           used_keys_are_named(command, rq);
}

static void __attribute__((noinline))
run_atomically(struct exec *x, const struct command *command, struct request *rq)
{
    if (x->alone || !((command->flags & CMD_EXCLUSIVE) || combines_keys(x, command, rq))) {
        admission_call(x, command, rq);
    } else if (command_begin_alone_for(x, command, rq, REACH_OWN_KEYS)) {
        own_writes_begin(x->local); /* such commands may write several keys */
        admission_call(x, command, rq);
        own_writes_end(x->local);
        command_end_alone(x);
    }
}

static void __attribute__((noinline))
run_specially(struct exec *x, const struct command *command, struct request *rq)
{
    if (!(command->flags & (CMD_EXCLUSIVE | CMD_MOVABLE_KEYS)) && command->last_key == command->first_key)
        admission_call(x, command, rq);
    else
        run_atomically(x, command, rq);
    if (protect_on(x))
        probes_note(x, command, rq);
    if ((command->flags & CMD_WRITE) && receipts_are_open(&x->server->receipts))
        await_earlier_writes(x, command, rq);
}

static inline void run_handler(struct exec *x, const struct command *command, struct request *rq)
{
    uint32_t kind = command->flags & (CMD_WRITE | CMD_DENYOOM | CMD_EXCLUSIVE | CMD_BLOCKING | CMD_ASKS_LATE |
                                      CMD_MOVABLE_KEYS);

    if (kind == CMD_ASKS_LATE || kind == (CMD_WRITE | CMD_DENYOOM) ||
        (kind == 0 && (command->last_key == command->first_key || rq->argc == 2) && !protect_on(x)))
        command->handler(x, rq); /* like GET, SET or TTL */
    else
        run_specially(x, command, rq);
}

/* This function is not inlined, so that the usual path in command_run() stays short. */
static void __attribute__((noinline))
call_timed(struct exec *x, const struct command *command, struct request *rq)
{
    struct stats *f = x->worker->stats;
    uint64_t began = stats_begin(f), ns;
    bool tracking;

    if (!(command->flags & (CMD_FAST | CMD_BRIEF | CMD_SENDS_FIRST)))
        group_io_send(x->worker->group_io);
    run_handler(x, command, rq);
    if (x->session->parked != PARK_NOT)
        return; /* the request will be executed again */
    tracking = atomic_load_explicit(&x->server->slow_requests->tracking, memory_order_relaxed);
    ns = stats_end(f, command, session_does(x->session), began, x->errors > 0, tracking);
    x->errors = 0; /* errors of a request in EXEC are not errors of EXEC itself */
    if (ns > LONG_NS && !x->alone)
        worker_look_at_clock(x->worker); /* so that the expiry times of the next requests are right */
    slow_requests_look(x, x->server->slow_requests, command, rq, ns);
}

void command_run(struct exec *x, const struct command *command, struct request *rq)
{
    struct stats *f = x->worker->stats;

    if (stats_times(f, command, rq->argc)) {
        call_timed(x, command, rq);
        return;
    }
    run_handler(x, command, rq);
    if (__builtin_expect(x->session->parked != PARK_NOT, 0))
        return; /* the request will be executed again */
    stats_count(&stats_of(f, command)->calls);
    if (__builtin_expect(x->errors > 0, 0)) {
        stats_count(&stats_of(f, command)->failed);
        x->errors = 0;
    }
}

/* The words of the request are gone, so SLOWLOG shows only the name of the command. */
static void note_long_reply(struct exec *x, uint64_t ns)
{
    struct slice name = slice_of(session_does(x->session));
    struct request rq = {.argv = &name, .argc = 1};
    const struct command *command =
        command_find((struct slice){name.data, strcspn((const char *)name.data, "|")});

    if (x->session->dialect == DIALECT_MEMCACHE || command == NULL)
        return; /* SLOWLOG has an entry for the whole batch */
    stats_went_on(x->worker->stats, command, session_does(x->session), ns);
    if (ns >= SLOW_REQUESTS_TIME_EACH_NS) /* a lower limit is for single requests, which are there already */
        slow_requests_look(x, x->server->slow_requests, command, &rq, ns);
}

bool command_go_on(struct exec *x)
{
    struct producer *p = x->session->producer;
    uint64_t began = ticks_now();
    bool more = p->more(x, p);

    p->took_ns += ticks_to_ns(ticks_between(began, ticks_now()));
    if (!more)
        note_long_reply(x, p->took_ns);
    return more;
}

/* After CLIENT NO-TOUCH ON, reads do not count as hits or misses either, because such clients copy keys or
 * look at them. Otherwise, `corral import` would change the hit ratio of both servers. */
static void run_without_touching(struct exec *x, const struct command *command, struct request *rq)
{
    struct read_counts *counts = exec_reads(x),
                       before = *counts; /* the command may select another database */

    x->no_touch = true;
    command_run(x, command, rq);
    x->no_touch = false;
    uncount_reads(counts, before);
}

void command_run_observed(struct exec *x, const struct command *command, struct request *rq, unsigned modes)
{
    struct hot_look look = {0};

    if (modes & SERVER_HOT_KEYS)
        look = hot_keys_before(x);
    if (modes & SESSION_TRACKING)
        tracking_before(x, command, rq);
    x->running = modes & SERVER_EVENTS ? command : NULL;
    if (modes & SESSION_NO_TOUCH)
        run_without_touching(x, command, rq);
    else
        command_run(x, command, rq);
    x->running = NULL;
    if (modes & SERVER_MONITORED)
        monitor_executed(x, command, rq);
    if (x->session->parked != PARK_NOT)
        return;
    if (modes & SERVER_HOT_KEYS)
        hot_keys_after(x, command, rq, &look);
    if (modes & SERVER_EVENTS)
        events_missed(x, command, rq);
    if (modes & SESSION_TRACKING)
        tracking_after(x, command);
}

static void __attribute__((noinline)) finish_long_reply(struct exec *x)
{
    while (!x->out->failed && !(x->out == &x->worker->out && x->worker->growth.stops_answer) &&
           x->session->producer->more(x, x->session->producer))
        ;
    session_end_producer(x->session);
}

void command_run_queued(struct exec *x, const struct command *command, struct request *rq)
{
    const struct out *outer = x->worker->growth.queued_out;
    const struct producer *producer = x->session->producer;
    unsigned modes = x->session->modes | atomic_load_explicit(&x->server->modes, memory_order_relaxed);

    x->db = server_db(x->server, x->session->db);
    session_doing(x->session, command->name);
    x->worker->growth.queued_out = x->out;
    if (modes == 0)
        command_run(x, command, rq);
    else if (!(modes & SERVER_ORIGINS) || origins_admit_step(x, command, rq))
        command_run_observed(x, command, rq, modes);
    else
        x->errors = 0; /* this is not an error of EXEC or of the script */
    x->worker->growth.queued_out = outer;
    if (__builtin_expect(x->session->producer != producer, 0))
        finish_long_reply(x);
}
