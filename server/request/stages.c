#include "server/request/stages.h"

#include "cluster/slot.h"
#include "server/base/check.h"
#include "server/base/gate.h"
#include "server/core/blocked_pops.h"
#include "server/core/stats/hot_keys.h"
#include "server/core/hooks.h"
#include "server/core/login/session_user.h"
#include "server/core/pause.h"
#include "server/core/scripts.h"
#include "server/core/transaction.h"
#include "server/command/admission/admission.h"
#include "server/command/admission/kept_writes.h"
#include "server/command/memcache/memcache.h"
#include "server/command/refuse.h"
#include "server/command/run.h"
#include "server/command/users/permit.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/herd/herd.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/near/key_locks.h"
#include "server/nodes/near/loans.h"
#include "server/push/events.h"
#include "server/push/monitor.h"
#include "server/push/park.h"
#include "server/push/push.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/late_delete.h"
#include "server/nodes/remote/copies/lend.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/copies/tracked.h"
#include "server/nodes/remote/gather/several_nodes.h"
#include "server/nodes/remote/locks/lock_waits.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/request/round.h"
#include "server/request/memcached.h"
#include "server/request/origin_reads.h"
#include "server/request/origin_writes.h"
#include "server/request/trace.h"

enum verdict {
    GO_ON,
    RUN_NOW, /* skip the remaining stages and call the handler */
    DONE     /* the request was answered, or has to wait */
};

/* A request that passes through the stages. */
struct passage {
    struct exec *x;
    struct entry *e;      /* e->request is the part of the request that this node has to execute */
    struct request whole; /* the request as it was received */
    unsigned modes;
    struct plan plan;
    struct origin_reads origin_reads;
    bool has_asked_origins;
};

/* ---- calling the handler ---- */

static void show_monitors(struct exec *x, const struct entry *e)
{
    struct binary_words words;
    struct request line;

    if (x->session->dialect == DIALECT_RESP) {
        monitor_executed(x, e->command, &e->request);
        return;
    }
    line = x->session->binary ? binary_in_words(&e->request, &words) : e->request;
    monitor_executed(x, NULL, &line);
}

static inline void note_deletes(struct exec *x, const struct entry *e)
{
    if (x->server->standby != NULL && e->command != NULL && !(e->command->flags & CMD_READONLY))
        hints_await_standby(x, e->command, &e->request);
}

/* Executes the handler, and tells those that observe all commands: monitors, hot keys and events. */
static void run(struct exec *x, struct entry *e, unsigned modes)
{
    struct hot_look look = {0};

    note_deletes(x, e);
    if (x->session->dialect == DIALECT_RESP) {
        command_run_observed(x, e->command, &e->request, modes);
        return;
    }
    x->running = modes & SERVER_EVENTS ? e->command : NULL;
    if (modes & SERVER_HOT_KEYS)
        look = hot_keys_before(x);
    memcached_run(x, e);
    x->running = NULL;
    if ((modes & SERVER_HOT_KEYS) && e->command != NULL && x->session->parked == PARK_NOT)
        hot_keys_after(x, e->command, &e->request, &look);
    if ((modes & SERVER_EVENTS) && e->command != NULL && x->session->parked == PARK_NOT)
        events_missed(x, e->command, &e->request);
    if (modes & SERVER_MONITORED)
        show_monitors(x, e);
}

/* ---- requests that have already begun ---- */

enum { LOOK_MS = 20 }; /* how often a request checks whether a script has ended */

/* Returns true if another worker has executed the waiting request, for example BLPOP. Its reply is then
 * final, even if another node serves the key now, or if the user has lost the right. */
static bool is_served(const struct exec *x)
{
    return x->session->pop != NULL && x->session->pop->answered;
}

/* Returns how far other nodes are with this request. */
static enum elsewhere stands(const struct passage *p)
{
    return p->modes & SERVER_CLUSTER ? forward_progress(p->x, p->e) : ELSEWHERE_NOT;
}

/* The request now waits at another node. So this node must not execute it any more when the key changes here,
 * and other requests must not wait behind it. */
static void wait_elsewhere(struct exec *x)
{
    struct session *s = x->session;

    if (s->parked == PARK_NOT)
        return;
    if (s->pop != NULL && x->asked == NULL)
        s->has_seen_keys = s->position + 1;
    request_ends(x->worker, s, ENDS_ELSEWHERE);
}

/* Call this when a request is refused. */
static void refused(const struct passage *p)
{
    struct session *s = p->x->session;

    s->refused = queue_place(s, p->e->end);
    locking_note_refusal(s);
    request_ends(p->x->worker, s, ENDS_REFUSED);
}

/* Ends the transaction after EXEC, whatever its result is. */
static void end_transaction(const struct passage *p)
{
    if (p->e->command != NULL && p->e->command->asks == ASK_BY_QUEUE && p->x->session->parked == PARK_NOT)
        transaction_end(p->x->server, p->x->session);
}

/* ---- the stages ---- */

static enum verdict check_user(struct passage *p)
{
    const struct command *c = p->e->command;
    /* If this is true, the user's rights were checked when the request began. */
    bool has_begun = stands(p) >= ELSEWHERE_BEGUN;

    if (!has_begun &&
        (!permit(p->x, c, &p->e->request) || (c->asks == ASK_BY_QUEUE && !permit_queue(p->x)))) {
        refused(p);
        return DONE;
    }
    return GO_ON;
}

/* Inside MULTI, the deletes that are queued already fail with this request. */
static void hint_refused(struct exec *x, const struct entry *e)
{
    if ((x->session->modes & SESSION_MULTI) && e->command->asks != ASK_BY_QUEUE)
        hints_note_busy(x, command_find(slice_of("exec")), &e->request);
    hints_note_busy(x, e->command, &e->request);
}

/* Refuses requests while a script runs for too long, because they could see its unfinished changes. The
 * script's own request is allowed. If other nodes have already begun to execute a request, its client still
 * gets their reply. If this node has to execute a part of it, that part waits for the end of the script. */
static enum verdict refuse_busy(struct passage *p)
{
    static const char what[] = "busy running a script";
    struct exec *x = p->x;
    const struct command *c = p->e->command;
    enum elsewhere elsewhere = stands(p);

    if (scripts_is_busy_for(x->server, x->session))
        return RUN_NOW;
    if ((c != NULL && (command_flags(c, &p->e->request) & CMD_WHEN_BUSY)) || elsewhere == ELSEWHERE_WAITS ||
        elsewhere == ELSEWHERE_BEGUN)
        return GO_ON;
    if ((elsewhere == ELSEWHERE_PARTLY ||
         (x->asked != NULL && x->asked->is_running && x->asked->frees_keys)) &&
        exec_park_early(x, (span){0}, after(x->steady, (span){LOOK_MS}), "a-script"))
        return DONE;
    if (c != NULL && (p->modes & SERVER_CLUSTER))
        hint_refused(x, p->e);
    refused(p);
    counter_add(x->counters, scripts_busy_refused, 1);
    if (x->session->dialect == DIALECT_RESP) {
        reply_error(x, "%s" SCRIPTS_BUSY_ERROR,
                    c != NULL && c->asks == ASK_BY_QUEUE ? "EXECABORT Transaction discarded because of: "
                                                         : "");
        transaction_mark_aborted(x->session);
    } else if (x->session->binary) {
        binary_refuse_origin(x, &p->e->request, what);
    } else {
        reply_line(x, "SERVER_ERROR busy running a script");
    }
    return DONE;
}

/* Returns true if the modes of the session allow this command. Otherwise sends an error and returns false. */
static bool is_allowed(struct exec *x, const struct command *command, unsigned modes)
{
    if ((modes & SESSION_SUBSCRIBED) && x->session->resp == 2 && !(command->flags & CMD_IN_SUBSCRIBED)) {
        reply_error(
            x,
            "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
            "allowed in this context",
            command->name);
        return false;
    }
    if ((modes & SESSION_MONITOR) &&
        ((command->flags & (CMD_WRITE | CMD_READONLY)) || command->asks == ASK_ALL_TELL)) {
        /* Redis treats a client that uses MONITOR as a replica. */
        reply_error(x, "ERR Replica can't interact with the keyspace");
        return false;
    }
    if ((modes & SESSION_DEBUGS) && command_is_script(command)) {
        transaction_mark_aborted(x->session);
        return reply_error(x, "ERR the script was not run, because Corral has no debugger. To run it without "
                              "one, send SCRIPT DEBUG NO first");
    }
    return true;
}

static enum verdict check_session(struct passage *p)
{
    return is_allowed(p->x, p->e->command, p->modes) ? GO_ON : DONE;
}

static enum verdict hold_back(struct passage *p)
{
    enum elsewhere elsewhere = stands(p);

    if (elsewhere == ELSEWHERE_WAITS || elsewhere == ELSEWHERE_BEGUN)
        return GO_ON;
    /* A span with locks takes effect before the pause, because nobody can look at its keys meanwhile. */
    if ((exec_has_all_locks(p->x) || !pause_holds(p->x, p->e->command, &p->e->request)) &&
        (elsewhere != ELSEWHERE_NOT || backup_admits(p->x, p->e->command, &p->e->request)))
        return GO_ON;
    p->x->session->parked = PARK_PAUSED;
    return DONE;
}

static enum verdict check_disk(struct passage *p)
{
    enum elsewhere elsewhere = stands(p);

    if (elsewhere == ELSEWHERE_WAITS || elsewhere == ELSEWHERE_BEGUN ||
        disk_admits(p->x, p->e->command, &p->e->request))
        return GO_ON;
    if (p->x->session->parked == PARK_NOT)
        refused(p);
    return DONE;
}

static bool is_kept_here(const struct exec *x, struct slice name)
{
    return store_keeps(x->store, x->db, name) && keys_holder(x->worker, x->db, name) == ROUTE_HERE;
}

/* If other nodes have begun to execute the request, it is too late to refuse it. They may have as soon as
 * this node has granted its locks. */
static enum verdict check_standby(struct passage *p)
{
    if (p->x->worker->routes.routes == NULL || stands(p) != ELSEWHERE_NOT)
        return GO_ON;
    if (exec_has_locks(p->x))
        return standby_delays(p->x, p->e->command, &p->e->request, is_kept_here) ? DONE : GO_ON;
    if (standby_admits(p->x, p->e->command, &p->e->request, is_kept_here))
        return GO_ON;
    if (p->x->session->parked == PARK_NOT)
        refused(p);
    return DONE;
}

/* Makes the plan. If several nodes execute the request, e->request is the part for this node afterwards. */
static enum verdict find_nodes(struct passage *p)
{
    struct request *part = &p->whole;

    if (!plan_begin(p->x, p->e, &part, &p->plan)) {
        wait_elsewhere(p->x);
        return DONE;
    }
    p->e->request = *part;
    return GO_ON;
}

static enum verdict queue(struct passage *p)
{
    if (p->e->command->flags & CMD_NOT_QUEUED)
        return GO_ON;
    if ((p->modes & SERVER_ORIGINS) && !origins_may_queue(p->x, p->e->command, &p->e->request))
        transaction_mark_aborted(p->x->session);
    else
        transaction_queue(p->x, p->e->command, &p->e->request);
    return DONE;
}

/* Forwards a request that one other node executes. */
static enum verdict pass_on(struct passage *p)
{
    if (p->plan.where != PLAN_NODE)
        return GO_ON;
    if (forward_request(p->x, p->e, &p->plan) != FORWARD_DONE)
        return RUN_NOW;
    wait_elsewhere(p->x);
    if ((p->modes & SERVER_MONITORED) && p->plan.of_one_key) /* others are shown where they are executed */
        show_monitors(p->x, p->e);
    return DONE;
}

static enum verdict bring_keys(struct passage *p)
{
    if (!joint_may_run(p->x, p->e->command, &p->e->request) ||
        !handover_ready(p->x, p->e->command, &p->e->request))
        return DONE;
    /* A huge collection that has just come out of a replica is pinned for the standby, so a change would copy
     * it. The reply would have to wait for the standby anyway. */
    return p->x->worker->routes.routes->pulls && p->x->server->standby != NULL &&
                   stands(p) == ELSEWHERE_NOT &&
                   standby_delays(p->x, p->e->command, &p->e->request, is_kept_here)
               ? DONE
               : GO_ON;
}

/* Waits for the locks of other clients. Before a key changes, ends its near copies. */
static enum verdict call_in_loans(struct passage *p)
{
    if (lock_waits_in_vain(p->x, p->e))
        return p->x->asked == NULL && forward_void(p->x, p->e) == FORWARD_MISS ? RUN_NOW : DONE;
    if (!lock_waits_admit(p->x, p->e->command, &p->e->request))
        return DONE;
    return lend_ready(p->x, p->e->command, &p->e->request) ? GO_ON : DONE;
}

/* Most reads find their key and need no origin. So they are executed first. Only a read that misses a key
 * with an origin goes on to the next stage. */
static enum verdict try_local_first(struct passage *p)
{
    if ((p->modes & ~(unsigned)SERVER_CLUSTER) != SERVER_ORIGINS || !(p->e->command->flags & CMD_ASKS_LATE) ||
        plan_is_open(p->x) || exec_outcome(p->x) != PARK_FRESH)
        return GO_ON;
    p->x->park_on_origin_miss = true;
    run(p->x, p->e, 0);
    p->x->park_on_origin_miss = false;
    if (p->x->session->parked != PARK_ASKING)
        return DONE;
    p->x->session->parked = PARK_NOT;
    return GO_ON;
}

static enum verdict ask_origins(struct passage *p)
{
    p->has_asked_origins = true;
    if (origins_ready(p->x, p->e->command, &p->e->request, &p->origin_reads))
        return GO_ON;
    if (p->modes & SERVER_MONITORED)
        show_monitors(p->x, p->e);
    return DONE;
}

static const struct stage {
    unsigned modes; /* the stage is used if one of these modes is set */
    bool unknown;   /* also for unknown commands */
    enum verdict (*pass)(struct passage *p);
    /* For CORRAL TRACE: the name, and the text if the request goes on; NULL: the nodes that have its keys. */
    const char *name, *passed;
} stages[] = {
    {SESSION_LIMITED, false, check_user, "check_user", "the user has the right to do this"},
    {SERVER_BUSY, true, refuse_busy, "refuse_busy", "allowed although a script runs"},
    {SESSION_SUBSCRIBED | SESSION_MONITOR | SESSION_DEBUGS, false, check_session, "check_session", "allowed"},
    {SERVER_PAUSED, true, hold_back, "hold_back", "CLIENT PAUSE does not delay this request"},
    {SERVER_DISK, false, check_disk, "check_disk", "the journal's file does not delay this request"},
    {SERVER_STANDBY, false, check_standby, "check_heir", "the standby does not delay this request"},
    {SERVER_CLUSTER, false, find_nodes, "find_nodes", NULL},
    {SESSION_MULTI, false, queue, "queue", "not queued"},
    {SERVER_CLUSTER, false, pass_on, "pass_on", "not forwarded"},
    {SERVER_CLUSTER, false, bring_keys, "bring_keys", "nothing has to come from the previous node"},
    {SERVER_CLUSTER, false, call_in_loans, "call_in_loans", "no copy at another node has to end"},
    {SERVER_ORIGINS, false, try_local_first, "try_local_first", "not answered at once"},
    {SERVER_ORIGINS, false, ask_origins, "ask_origins", "nothing more to get from an origin"},
};

enum { STAGES = sizeof stages / sizeof *stages };

/* Returns the first stage for this request. If an origin is writing its keys, or has written them, it is too
 * late to refuse the request, so the first stages are skipped. But other nodes may still have to execute a
 * part of the request, or may serve the key by now. Such a node must write the new value, too. Otherwise it
 * would go on returning the old one. */
static size_t first_stage(const struct exec *x)
{
    size_t i = 0;

    if (!(x->session->holding & HOLDS_WRITE))
        return 0;
    while (stages[i].pass != find_nodes)
        i++;
    return i;
}

static bool is_passed(const struct passage *p, const struct stage *stage)
{
    return (stage->modes & p->modes) && (p->e->command != NULL || stage->unknown);
}

/* Passes a request through the stages for CORRAL TRACE, and notes what each has done. */
static enum verdict pass_traced(struct passage *p)
{
    static const enum trace_step steps[] = {
        [GO_ON] = TRACE_GOES_ON, [RUN_NOW] = TRACE_RUNS, [DONE] = TRACE_ENDS};
    enum verdict verdict = GO_ON;

    p->modes &= ~(unsigned)SESSION_TRACED;
    for (size_t i = first_stage(p->x); i < STAGES && verdict == GO_ON; i++) {
        if (!is_passed(p, &stages[i]))
            continue;
        verdict = stages[i].pass(p);
        trace_stage(p->x, p->e, stages[i].name, stages[i].passed, steps[verdict]);
    }
    if (verdict == DONE)
        return DONE;
    trace_handler(p->x);
    return RUN_NOW;
}

/* For requests that have begun already, or are traced. Returns GO_ON if the request has to pass through the
 * stages as usual. */
static enum verdict __attribute__((noinline)) begin_specially(struct passage *p)
{
    const struct session *s = p->x->session;

    if (is_served(p->x))
        return RUN_NOW;
    if (trace_is_inside(s))
        return pass_traced(p);
    /* CORRAL TRACE itself has passed through the stages before its request began to wait. */
    return s->trace != NULL ? RUN_NOW : GO_ON;
}

static inline bool may_go_last(const struct exec *x, const struct entry *e)
{
    return is_before(x->steady, late_delete_turn(x->worker)) && request_deletes(e->command, &e->request);
}

/* Returns true if only the keys of the request could give a stage something to do. */
static inline bool is_ordinary(const struct exec *x, const struct entry *e, unsigned modes)
{
    const struct routes *routes = x->worker->routes.routes;

    return modes == SERVER_CLUSTER &&
           (x->session->holding & ~(unsigned)(HOLDS_FORWARDS | HOLDS_TRANSACTION | HOLDS_LOCKS)) == 0 &&
           routes != NULL && !routes->pulls && e->key.data != NULL && e->key.db == x->db &&
           e->command->row_with == NULL && e->command->refused_in_cluster == NULL &&
           !(e->command->flags & CMD_NOT_QUEUED);
}

static bool __attribute__((noinline)) is_locked(const struct exec *x, const struct entry *e, uint64_t hash)
{
    struct locked_key key = {.hash = hash, .writes = command_flags(e->command, &e->request) & CMD_WRITE};

    return !exec_has_all_locks(x) && key_locks_cover(x->server->key_locks, key);
}

/* Returns true if this node serves a key of the request, and no stage would do anything about it. */
static inline __attribute__((always_inline)) bool is_simply_here(const struct exec *x, const struct entry *e,
                                                                 uint64_t hash, unsigned slot)
{
    const struct server *server = x->server;

    return routes_holder(x->worker->routes.routes, slot) == ROUTE_HERE &&
           !joint_keys_in_slot(server->joint_keys, slot) &&
           (!key_locks_may_cover(server->key_locks, hash) || !is_locked(x, e, hash)) &&
           (!(command_flags(e->command, &e->request) & CMD_WRITE) ||
            (!may_go_last(x, e) && (!loans_watch_changes(server->loans, x->steady) ||
                                    !loans_have(server->loans, hash, x->steady))));
}

/* In a cluster without further modes, nobody observes the request. */
static inline void run_unobserved(struct exec *x, struct entry *e)
{
    note_deletes(x, e);
    if (x->session->dialect == DIALECT_RESP)
        command_run(x, e->command, &e->request);
    else
        memcached_run(x, e);
}

bool stages_run_here(struct exec *x, struct entry *e, unsigned modes)
{
    if (!is_ordinary(x, e, modes) || !command_is_of_one_key(e->command, &e->request) ||
        !is_simply_here(x, e, e->key.hash, entry_slot(e)))
        return false;
    run_unobserved(x, e);
    return true;
}

static bool declare_too(const struct exec *x, uint64_t hash)
{
    return !x->declares || gate_declare_too(x->server->gate, x->worker->index, hash);
}

/* With several workers, the request may wait for its claims. It then has to look at its keys again, and may
 * have become late. Returns false in that case. */
static bool run_with_claims(struct exec *x, struct entry *e)
{
    enum peer_status unused = PEER_OK, *status = x->asked != NULL ? &x->asked->status : &unused,
                     before = *status;
    bool is_late;

    *status = PEER_OK;
    if (joint_may_run(x, e->command, &e->request) && lend_ready(x, e->command, &e->request))
        run_unobserved(x, e);
    lend_done(x);
    joint_done(x);
    if (x->session->holding & HOLDS_LOCK_TURN)
        lock_waits_end(x->worker, x->session);
    is_late = *status != PEER_OK;
    *status = before;
    return !is_late;
}

/* Like stages_run_here(), for several keys. A write of much data or of kept keys may have to wait at the
 * gate, and its keys could leave meanwhile. */
static bool run_several_here(struct exec *x, struct entry *e, unsigned modes)
{
    const struct request *rq = &e->request;
    bool writes = e->command->flags & CMD_WRITE;
    struct key_words keys;

    if (!is_ordinary(x, e, modes) || !several_nodes_divide(e->command, rq) ||
        (writes && admission_needs_to_be_alone(x, rq)))
        return false;
    keys = command_keys(e->command, rq);
    for (uint32_t i = keys.first; i <= keys.last; i += keys.step) {
        struct slice name = rq->argv[i];
        uint64_t hash;

        if (name.len > STORE_KEY_MAX || (writes && store_keeps(x->store, x->db, name)))
            return false;
        hash = store_key_in(x->store, x->db, name).hash;
        if (!declare_too(x, hash) || !is_simply_here(x, e, hash, slot_of_key(name)))
            return false;
    }
    if (command_has_rivals(x))
        return run_with_claims(x, e);
    run_unobserved(x, e);
    return true;
}

bool stages_run_at_once(struct exec *x, struct entry *e, unsigned modes)
{
    struct session *s = x->session;
    size_t mark = out_mark(x->out), pins = x->out->pins_len;

    if ((s->dialect == DIALECT_RESP && !command_arity_ok(e->command->arity, e->request.argc)) ||
        !declare_too(x, e->key.hash) || !(stages_run_here(x, e, modes) || run_several_here(x, e, modes)))
        return false;
    if (s->parked == PARK_NOT && !(s->holding & HOLDS_FILL) && s->producer == NULL)
        return true;
    herd_withdraw(x->server, s);
    s->parked = PARK_NOT;
    session_end_producer(s);
    out_cut(x->out, mark, pins);
    return false;
}

unsigned stages_modes(struct exec *x, unsigned modes)
{
    if (modes & SERVER_USERS)
        session_look_at_user(x->session);
    return (modes & ~(unsigned)SESSION_LIMITED) | x->session->modes;
}

/* Lets the request pass all stages that its modes require, and then executes it unless a stage has answered
 * it. */
static void pass_stages(struct exec *x, struct entry *e, unsigned modes)
{
    e->command = command_row(e->command, &e->request);
    struct passage p = {.x = x, .e = e, .whole = e->request, .modes = modes};
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    enum verdict verdict = GO_ON;
    bool tracks = (modes & SESSION_TRACKING) && (modes & SERVER_CLUSTER) && e->command != NULL;

    if (modes & SERVER_MONITORED)
        monitor_begin(x->session, queue_place(x->session, e->end));
    if (tracks)
        tracked_before(x, e);
    if (__builtin_expect((x->session->holding & (HOLDS_POP | HOLDS_TRACE)) != 0, 0))
        verdict = begin_specially(&p);
    for (size_t i = first_stage(x); i < STAGES && verdict == GO_ON; i++) {
        if (is_passed(&p, &stages[i]))
            verdict = stages[i].pass(&p);
    }
    if (verdict != DONE)
        run(x, e, modes);
    else
        end_transaction(&p);
    if (p.has_asked_origins)
        origins_done(x, e->command, &e->request, &p.origin_reads, mark, pins);
    if (x->db == DATABASE_OF_NOTHING)
        refuse_turned_away(x, &e->request, mark, pins);
    if (modes & SERVER_CLUSTER) {
        lend_done(x);
        joint_done(x);
        if (x->session->holding & HOLDS_LOCK_TURN)
            lock_waits_done(x);
        x->waits_since = (instant){0};
        x->guard = NULL;
    }
    if (plan_is_open(x))
        plan_end(x, e->command);
    if (tracks)
        tracked_after(x, e->command, &p.whole);
    if (modes & SESSION_TRACKING)
        push_after_request(x);
    /* A request that waits is executed again, so its client would get this part of the reply twice. */
    if (x->session->parked != PARK_NOT && option_live(x->options, self_check))
        CHECK(x->out->failed || (out_mark(x->out) == mark && x->out->pins_len == pins));
    /* The memory of the partial request has been freed, and the slowlog may need the words. */
    e->request = p.whole;
}

/* Most requests of a user with limits need no stage but a quick check_user. Returns false for all others. */
static bool run_permitted(struct exec *x, struct entry *e, unsigned modes)
{
    if ((modes & ~(unsigned)SERVER_CLUSTER) != SESSION_LIMITED || e->command == NULL ||
        !permit_at_once(x, e->command, &e->request))
        return false;
    if (modes & SERVER_CLUSTER)
        return stages_run_here(x, e, SERVER_CLUSTER);
    command_run(x, e->command, &e->request);
    return true;
}

void stages_run(struct exec *x, struct entry *e, unsigned modes)
{
    const struct forward *f;

    modes = stages_modes(x, modes);
    if (__builtin_expect(x->session->holding & HOLDS_LOCKS, 0) && !locking_resume(x, e))
        return;
    if (x->session->queue != NULL && round_continue(x, e))
        return;
    f = queue_first(x->session);
    /* a request that was sent to another node has its reply there, even if its key is here now */
    if ((f == NULL || f->ends > queue_place(x->session, e->end)) &&
        (modes & SESSION_LIMITED ? run_permitted(x, e, modes) : stages_run_here(x, e, modes)))
        return;
    if (f == NULL && (modes & SERVER_CLUSTER) && round_run(x, e, modes))
        return;
    if (!queue_waits(x, e))
        pass_stages(x, e, modes);
}
