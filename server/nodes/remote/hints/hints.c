#include "server/nodes/remote/hints/hints.h"

#include <inttypes.h>
#include <stdlib.h>

#include <utlist.h>

#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/base/log.h"
#include "server/core/hooks.h"
#include "server/command/handlers.h"
#include "server/command/string/value_options.h"
#include "server/command/words.h"
#include "server/journal/core/journal.h"
#include "server/nodes/remote/hints/failed_writes.h"
#include "server/nodes/remote/hints/group_hints.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/late_delete.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/link/detour.h"
#include "server/nodes/remote/link/link.h"
#include "server/store/eviction/moved.h"

enum {
    BYTES_MAX = 16 << 20,
    WRITE_BYTES_MAX =
        BYTES_MAX / 2, /* an outage has far more failed writes, so they leave room for deletes */
    SENT_MAX = 512,
    LINK_SHARE = 4, /* hints use at most this fraction of the calls and of a link's buffer */
    RETRY_MS = 50,
    SILENCE_TIMEOUT_MS = 500,
    ALONE_MS = 60000, /* how long a hint for a key of this node waits for another node; see find_relay() */
    FREEZE_MS = 1100, /* even an idle worker has a turn more often */
    BACKLOG_MS = 200  /* after a freeze, the worker needs this long to read what has arrived meanwhile */
};

struct hint {
    UT_hash_handle hh; /* in hints->waiting */
    struct hint *next, *prev;
    struct hints *all;
    struct delete_guard guard;
    uint64_t term,
        until;       /* in hints->unconfirmed, as in struct withheld. `until` is 0 during the first turn */
    uint64_t digest; /* with has_digest: a value with this digest stays */
    unsigned failures;
    bool was_late;    /* so the next attempt gets more time */
    bool invalidates; /* it repeats an INVALIDATE, which leaves a stale value */
    bool has_digest;
    bool is_filtered; /* in hints->unconfirmed: it has no key, but stands for some that are in the filter */
    bool goes_last;   /* see waits_for_backlog() */
    uint16_t len;
    uint8_t id[]; /* the client's number of the database, and `len` bytes of the key */
};

/* The waiting hints for some neighbouring slots. They usually have one holder, so one look is enough if it
 * cannot be reached. */
struct bin {
    struct bin *next, *prev;
    struct hint *hints;
};

struct hints {
    struct timer timer; /* must be the first member; see on_timer() */
    struct worker *worker;
    struct group_hints *groups;
    struct hint *waiting;
    struct hint *unconfirmed; /* deletes that the standby may lack, oldest first. They are not counted yet */
    unsigned filtered;        /* how many of them have is_filtered */
    struct outage_misses *misses; /* or NULL */
    struct bin bins[GRANULES_DEFAULT], *filled;
    size_t bytes;
    unsigned sent;
    bool has_progress;
    instant last_turn, froze, woke;
    struct log_limit log_limit, limit_log_limit;
};

/* ---- keeping hints ---- */

static struct slice name_of(const struct hint *h)
{
    return (struct slice){h->id + 1, h->len};
}

static size_t size_for(size_t key_len)
{
    return sizeof(struct hint) + 1 + key_len;
}

/* Returns NULL if the hints would then have more than `bytes_max`. */
static struct hint *hint_new(struct hints *all, int db, struct slice name, size_t bytes_max)
{
    struct hint *h;

    if (all->bytes + size_for(name.len) > bytes_max || (h = malloc(size_for(name.len))) == NULL)
        return NULL;
    *h = (struct hint){.all = all, .len = (uint16_t)name.len};
    h->id[0] = (uint8_t)db;
    memcpy(h->id + 1, name.data, name.len);
    all->bytes += size_for(name.len);
    return h;
}

static void hint_free(struct hint *h)
{
    h->all->bytes -= size_for(h->len);
    h->all->filtered -= h->is_filtered;
    free(h);
}

static void count_stored(struct hint *h)
{
    atomic_fetch_add_explicit(&h->all->worker->server->hints, 1, memory_order_relaxed);
    counter_add(&h->all->worker->counters, hints_stored, 1);
}

static void end(struct hint *h)
{
    atomic_fetch_sub_explicit(&h->all->worker->server->hints, 1, memory_order_relaxed);
    hint_free(h);
}

void hints_report_drop(struct hints *all, const char *why)
{
    counter_add(&all->worker->counters, hints_dropped, 1);
    if (log_limit_allows(&all->log_limit, all->worker->ticks_ms))
        log_event(LOG_LEVEL_WARNING, "hints_dropped",
                  "reason=\"%s\": failed deletes are not repeated, so old values may stay until they expire",
                  why);
}

void hints_report_limit(struct hints *all)
{
    if (log_limit_allows(&all->limit_log_limit, all->worker->ticks_ms))
        log_event(LOG_LEVEL_WARNING, "hints_merged",
                  "worker=%u: too many deletes have failed, so their repetition may evict other keys, too",
                  all->worker->index);
}

/* For a key whose hint has found no room. */
static void add_to_filter(struct hints *all, uint8_t db, struct slice name, struct delete_guard guard)
{
    hints_report_limit(all);
    group_hints_remember(all->groups, db, name, guard);
    group_hints_find_remembered(all->groups, db);
}

static void drop(struct hint *h, const char *why)
{
    hints_report_drop(h->all, why);
    end(h);
}

static void merge(struct hint *into, struct hint *h)
{
    delete_guard_merge(&into->guard, &h->guard);
    into->invalidates &= h->invalidates;
    into->goes_last |= h->goes_last;
    into->has_digest &= h->has_digest && h->digest == into->digest;
    end(h);
}

static void enlist(struct hint *h)
{
    struct hints *all = h->all;
    struct bin *bin = &all->bins[slot_of_key(name_of(h)) / (SLOTS / GRANULES_DEFAULT)];
    struct hint *same;

    HASH_FIND(hh, all->waiting, h->id, 1u + h->len, same);
    if (same != NULL) {
        merge(same, h);
        return;
    }
    HASH_ADD(hh, all->waiting, id, 1u + h->len, h);
    if (h->hh.tbl == NULL) {
        drop(h, "out of memory");
        return;
    }
    if (bin->hints == NULL)
        DL_APPEND(all->filled, bin);
    DL_APPEND(bin->hints, h);
}

static void unlist(struct bin *bin, struct hint *h)
{
    HASH_DEL(h->all->waiting, h);
    DL_DELETE(bin->hints, h);
}

void hints_add(struct hints *all, uint8_t db, struct slice name, struct delete_guard guard)
{
    struct server *server = all->worker->server;
    struct hint *h;

    if (!hints_cover(server, server_db(server, db), name))
        return;
    if ((h = hint_new(all, db, name, BYTES_MAX)) == NULL) {
        add_to_filter(all, db, name, guard);
        return;
    }
    h->guard = guard;
    count_stored(h);
    enlist(h);
    all->has_progress = true;
}

bool hints_are_few(const struct hints *all)
{
    return all->bytes < BYTES_MAX / 8;
}

/* ---- sending ---- */

/* The first attempt of hints_drop_old_value() has an empty reply. */
static void on_attempted(void *arg, struct call *call, const struct call_answer *answer)
{
    struct hint *h = arg;
    struct hints *all = h->all;

    (void)call;
    if (answer->end == CALL_ANSWERED && (answer->bytes.len == 0 || answer->bytes.data[0] == ':')) {
        counter_add(&all->worker->counters, hints_delivered, 1);
        all->has_progress = true;
        end(h);
        return;
    }
    if (answer->end == CALL_ANSWERED && slice_begins_with(answer->bytes, slice_of("-ERR")))
        h->has_digest = false; /* only a string has one */
    h->failures++;
    h->was_late = answer->end == CALL_REFUSED;
    enlist(h);
}

static void on_done(void *arg, struct call *call, const struct call_answer *answer)
{
    struct hint *h = arg;

    CHECK(h->all->sent > 0);
    h->all->sent--;
    on_attempted(h, call, answer);
}

/* With this callback, the call waits for a busy node. Otherwise, its link would count as silent. */
static void on_told(void *arg, uint32_t ms)
{
    (void)arg;
    (void)ms;
}

/* A delete needs a session, in which it may have to wait. So if this node is the holder, another one forwards
 * the hint back to it. */
static uint16_t find_relay(struct worker *w, unsigned failures)
{
    const struct routes *r = w->routes.routes;

    for (size_t i = 0; i < r->view->member_count; i++) {
        uint16_t other = (uint16_t)((r->self + failures + i) % r->view->member_count);

        if (other != r->self && view_lives(r->view, other) && link_is_up(links_to(w->links, other)))
            return other;
    }
    return ROUTE_NOBODY;
}

static unsigned sent_max(const struct hints *all)
{
    unsigned share = (unsigned)option_live(all->worker->exec.options, cluster_calls_max) / LINK_SHARE;

    return share < 2 ? 2 : share < SENT_MAX ? share : SENT_MAX;
}

/* Attempts that will probably time out leave half of the calls to the others. */
static bool has_room(const struct hints *all, const struct link *l, bool is_uncertain)
{
    return all->sent < sent_max(all) / (is_uncertain ? 2 : 1) &&
           out_pending(&l->out) < option_live(all->worker->exec.options, cluster_link_buffer) / LINK_SHARE;
}

struct call_options hints_call_options(const struct worker *w, uint8_t db, bool was_late)
{
    return (struct call_options){.kind = PEER_REQUEST,
                                 .dialect = PEER_RESP2,
                                 .db = db,
                                 .max_wait_ms =
                                     (uint32_t)option_live(w->exec.options, cluster_forward_timeout),
                                 .silence_timeout_ms = was_late ? 0 : SILENCE_TIMEOUT_MS,
                                 .probes = true,
                                 .told = on_told};
}

static bool send(struct hint *h, uint16_t to, bool through)
{
    struct worker *w = h->all->worker;
    struct slice words[4] = {slice_of(h->invalidates ? "invalidate" : "del"), name_of(h)};
    struct request rq = {.argv = words, .argc = 2};
    struct call_options o = hints_call_options(w, h->id[0], h->was_late);
    char digest[DIGEST_TEXT + 1];

    if (h->has_digest) {
        snprintf(digest, sizeof digest, "%016" PRIx64, h->digest);
        words[0] = slice_of("delex");
        words[rq.argc++] = slice_of("ifdne");
        words[rq.argc++] = slice_of(digest);
    }
    o.guard = &h->guard;
    o.through = through;
    o.done = on_done;
    o.arg = h;
    if (call_begin(w, to, &rq, &o) == NULL)
        return false;
    h->all->sent++;
    return true;
}

/* After a freeze, a worker reads its sockets in any order. So a delete can fail with the old serving lease,
 * while an earlier SET waits for the new one. Its hint must neither overtake that SET nor spare its value. */
static bool waits_for_backlog(struct hint *h)
{
    const struct worker *w = h->all->worker;

    if (h->goes_last) {
        h->guard.values_after = w->now;
        h->goes_last =
            since(w->now, h->all->woke).ms < LATE_DELETE_MS || is_before(w->steady, late_delete_turn(w));
    }
    return h->goes_last;
}

/* This node may wait long for a key that it has asked for as the joint node. The key's home may still serve
 * it meanwhile, so the hint goes there, like those of other nodes. */
static uint16_t holder_or_home(struct worker *w, uint8_t db, struct slice name)
{
    uint16_t holder = keys_holder(w, db, name), home = routes_holder(w->routes.routes, slot_of_key(name));

    return holder == ROUTE_NOBODY && home != ROUTE_HERE ? home : holder;
}

enum attempt { SENT, LATER, NEVER };

static enum attempt attempt(struct hint *h)
{
    struct worker *w = h->all->worker;
    uint8_t db = server_db(w->server, h->id[0]);
    uint16_t holder = holder_or_home(w, db, name_of(h)), to = holder;
    const struct link *l;

    if (!hints_cover(w->server, db, name_of(h)))
        return NEVER;
    if (holder == ROUTE_NOBODY || waits_for_backlog(h))
        return LATER;
    if (holder == ROUTE_HERE && (to = find_relay(w, h->failures)) == ROUTE_NOBODY)
        return since(w->steady, w->routes.routes->since).ms > ALONE_MS &&
                       since(w->now, h->guard.values_after).ms > ALONE_MS
                   ? NEVER
                   : LATER;
    if (holder < ROUTE_HERE && (h->failures % 2 == 1 || !link_is_up(links_to(w->links, holder))))
        to = detour_to(w, holder, h->failures / 2);
    if (to == ROUTE_NOBODY || !link_is_up(l = links_to(w->links, to)))
        return LATER;
    return has_room(h->all, l, link_is_bad(l) || to != holder) && send(h, to, to != holder) ? SENT : LATER;
}

/* The bins take turns, so the hints for a failed node do not hold up the others. */
void hints_send(struct hints *all)
{
    struct bin *bin, *blocked = NULL;

    if (all->worker->routes.routes == NULL) /* restored hints are there first */
        return;
    while ((bin = all->filled) != NULL && all->sent < sent_max(all)) {
        struct hint *h = bin->hints;
        enum attempt result = attempt(h);

        DL_DELETE(all->filled, bin);
        if (result == LATER) { /* the joint node may have the bin's next key */
            DL_DELETE(bin->hints, h);
            DL_APPEND(bin->hints, h);
            DL_APPEND(blocked, bin);
            continue;
        }
        unlist(bin, h);
        if (bin->hints != NULL)
            DL_APPEND(all->filled, bin);
        if (result == NEVER)
            drop(h, "no node can repeat them safely");
    }
    DL_CONCAT(blocked, all->filled);
    all->filled = blocked;
}

static void on_timer(struct timer *timer)
{
    hints_send((struct hints *)timer);
}

static void look_for_freeze(struct hints *all)
{
    instant now = all->worker->now;

    if (all->last_turn.ms != 0 && since(now, all->last_turn).ms > FREEZE_MS) {
        all->froze = all->last_turn;
        all->woke = now;
    }
    all->last_turn = now;
}

/* Forgets the deletes that the standby has confirmed. If their term has ended, it may serve the old values.
 */
static void settle_unconfirmed(struct hints *all)
{
    const struct server *server = all->worker->server;
    /* Before the term is checked, because everything counts as committed once it has ended. */
    uint64_t committed = journal_committed(server->journal), last = journal_last(server->journal);
    uint64_t term = serving_term(&server->serving);
    bool is_over = serving_is_over(&server->serving, term);

    for (struct hint *h = all->unconfirmed->prev; h->until == 0 && last != 0; h = h->prev)
        h->until = last;
    for (struct hint *h; (h = all->unconfirmed) != NULL;) {
        bool has_failed = h->term == term ? is_over : serving_is_over(&server->serving, h->term);

        if (!has_failed && h->until > committed)
            return;
        DL_DELETE(all->unconfirmed, h);
        if (has_failed && h->is_filtered) {
            hints_report_limit(all);
            group_hints_find_remembered(all->groups, h->id[0]);
        }
        if (!has_failed || h->is_filtered) {
            hint_free(h);
            continue;
        }
        count_stored(h);
        enlist(h);
    }
}

void hints_turn(struct hints *all)
{
    struct worker *w = all->worker;

    look_for_freeze(all);
    if (all->unconfirmed != NULL)
        settle_unconfirmed(all);
    if (all->has_progress)
        hints_send(all);
    all->has_progress = false;
    if (all->filtered == 0)
        group_hints_forget(all->groups);
    if (all->misses != NULL)
        outage_misses_expire(&all->misses, w->steady);
    if (all->bytes > 0 && all->timer.place == 0)
        (void)timers_set(&w->timers, &all->timer, after(w->steady, (span){RETRY_MS}));
}

/* ---- which requests get hints ---- */

bool request_deletes(const struct command *c, const struct request *rq)
{
    if (c->writes == WRITES_DELETE)
        return command_flags(c, rq) & CMD_REPEATS;
    return (c->handler == cmd_invalidate && command_row(c, rq) == c) ||
           ((c->handler == cmd_delex || c->handler == cmd_getdel) && rq->argc == 2);
}

/* With origins, a delete may also reach the database. With a volatile- policy, the holder looks at the TTL.
 */
bool hints_cover(const struct server *server, uint8_t db, struct slice name)
{
    return !(atomic_load_explicit(&server->modes, memory_order_relaxed) & SERVER_ORIGINS) &&
           !store_is_unevictable(server->store, db, name, true);
}

/* Returns the earliest time at which the current request may have reached this node. It may have waited
 * behind other failed requests, or in its socket while this process was frozen. */
static instant arrival(const struct exec *x, struct hints *all)
{
    const struct session *s = x->session;
    instant steady = wait_budget_began(x), arrived;

    if (s->deleting.ends > s->position && is_before(s->deleting.arrived, steady))
        steady = s->deleting.arrived;
    if (s->queue != NULL && is_before(queue_first(s)->ask->began, steady))
        steady = queue_first(s)->ask->began;
    arrived = after(x->now, since(wait_budget_end(x, steady, (span){0}), x->steady));
    look_for_freeze(all);
    return is_before(all->froze, arrived) && since(arrived, all->woke).ms < BACKLOG_MS ? all->froze : arrived;
}

static struct delete_guard guard_for_failure(const struct exec *x)
{
    return (struct delete_guard){.locks_after = arrival(x, x->worker->links->hints), .values_after = x->now};
}

/* Returns NULL if the key has gone into the filter instead. */
static struct hint *hint_for_failure(const struct exec *x, int db, struct slice name,
                                     enum write_effect effect)
{
    struct hints *all = x->worker->links->hints;
    struct hint *h = hint_new(all, db, name, effect == WRITE_OUTDATES_NOTHING ? BYTES_MAX : WRITE_BYTES_MAX);
    struct delete_guard guard = guard_for_failure(x);

    if (effect == WRITE_CHANGES)
        guard.locks_after.ms = 0;
    if (h == NULL) {
        add_to_filter(all, (uint8_t)db, name, guard);
        return NULL;
    }
    h->guard = guard;
    count_stored(h);
    return h;
}

struct failed_delete {
    struct exec *x;
    int db;
    struct failed_write write; /* zeros for a real delete */
    bool invalidates, is_noted;
};

static bool is_fill(const struct failed_delete *d, uint8_t db, struct slice name)
{
    struct key key = store_key_in(d->x->store, db, name);

    return d->write.effect == WRITE_REPLACES &&
           outage_misses_take(d->x->worker->links->hints->misses, d->x, &key);
}

static void note_key(void *arg, struct slice name)
{
    struct failed_delete *d = arg;
    uint8_t db = server_db(d->x->server, d->db);
    struct hint *h;

    if (!hints_cover(d->x->server, db, name) || is_fill(d, db, name))
        return;
    d->is_noted = true;
    if ((h = hint_for_failure(d->x, d->db, name, d->write.effect)) == NULL)
        return;
    h->has_digest = d->write.has_digest;
    h->digest = d->write.digest;
    h->invalidates = d->invalidates;
    h->goes_last = since(d->x->now, h->all->woke).ms < BACKLOG_MS;
    if (attempt(h) != SENT)
        enlist(h);
}

/* Returns a hint with is_filtered for a delete of this term, outside of the list. NULL: there is no room. */
static struct hint *stand_in(struct hints *all, int db, uint64_t term)
{
    struct hint *h = all->unconfirmed != NULL ? all->unconfirmed->prev : NULL;

    if (h != NULL && h->is_filtered && h->id[0] == db && h->term == term) {
        DL_DELETE(all->unconfirmed, h);
        h->until = 0;
    } else if ((h = hint_new(all, db, slice_of(""), BYTES_MAX + BYTES_MAX / 16)) != NULL) {
        h->is_filtered = true;
        all->filtered++;
    }
    return h;
}

static void note_unconfirmed_key(void *arg, struct slice name)
{
    const struct failed_delete *d = arg;
    const struct exec *x = d->x;
    struct hints *all = x->worker->links->hints;
    uint8_t db = server_db(x->server, d->db);
    /* The next client may take the lock within the same millisecond. */
    struct delete_guard guard = {.locks_after =
                                     after(x->guard != NULL ? x->guard->locks_after : x->now, (span){-1}),
                                 .values_after = x->now};
    struct hint *h;

    if (!hints_cover(x->server, db, name) || keys_holder(x->worker, db, name) != ROUTE_HERE)
        return;
    if ((h = hint_new(all, d->db, name, BYTES_MAX / 2)) == NULL) {
        group_hints_remember(all->groups, (uint8_t)d->db, name, guard);
        h = stand_in(all, d->db, x->worker->routes.term);
    }
    if (h == NULL) { /* nothing can wait for the outcome, so assume the worst */
        group_hints_find_remembered(all->groups, (uint8_t)d->db);
        return;
    }
    h->guard = guard;
    h->invalidates = d->invalidates;
    h->term = x->worker->routes.term;
    DL_APPEND(all->unconfirmed, h);
}

/* Only the client's node keeps hints, because it knows when the request has arrived. */
static bool keeps_hints(const struct exec *x)
{
    const struct routes *r = x->worker->routes.routes;

    return x->asked == NULL && r != NULL && (!r->all_slots || routes_of_several(r));
}

/* A transaction cannot drop groups in a cluster. */
static bool drops_groups(const struct exec *x, const struct command *c, const struct request *rq)
{
    return command_row(c, rq)->asks == ASK_ALL_AGREED && names_group(rq) &&
           !(x->session->modes & SESSION_MULTI);
}

/* A single server would not execute a write at such a moment, either, and would save the old value. */
static bool is_planned_stop(const struct exec *x)
{
    return server_stops(x->server) || ask_all_nodes_stop(x);
}

static bool note_deletes(struct exec *x, int db, const struct command *c, const struct request *rq)
{
    struct failed_delete d = {.x = x, .db = db, .invalidates = c->handler == cmd_invalidate};

    if (!keeps_hints(x))
        return false;
    if (request_deletes(c, rq)) {
        keys_each(x, c, rq, note_key, &d);
    } else if (command_is_script(c)) {
        hooks.script_deletes(x, c, rq, note_key, &d);
    } else if (drops_groups(x, c, rq) && hints_cover(x->server, server_db(x->server, db), slice_of(""))) {
        group_hints_note(x->worker->links->hints->groups, db, rq, guard_for_failure(x));
        return true;
    }
    return d.is_noted;
}

bool hints_note_in(struct exec *x, int db, const struct command *c, const struct request *rq)
{
    struct failed_delete d = {.x = x, .db = db, .write = failed_write_of(c, rq)};

    if (d.write.effect == WRITE_OUTDATES_NOTHING)
        return note_deletes(x, db, c, rq);
    if (keeps_hints(x) && !is_planned_stop(x))
        keys_each(x, c, rq, note_key, &d);
    return false;
}

static bool note_unconfirmed(struct exec *x, int db, const struct command *c, const struct request *rq)
{
    struct failed_delete d = {.x = x, .db = db, .invalidates = c->handler == cmd_invalidate};

    if (request_deletes(c, rq) && keeps_hints(x))
        keys_each(x, c, rq, note_unconfirmed_key, &d);
    return false;
}

typedef bool request_visitor(struct exec *x, int db, const struct command *c, const struct request *rq);

static bool visit_deletes(struct exec *x, const struct command *c, const struct request *rq,
                          request_visitor *visit)
{
    const struct transaction *t = x->session->transaction;
    bool is_noted = false;

    if (c->asks != ASK_BY_QUEUE && (t == NULL || !(x->session->modes & SESSION_MULTI)))
        return visit(x, x->session->db, c, rq);
    if (t == NULL || t->watched.len > 0 || t->expected != NULL)
        return false;
    if (c->asks != ASK_BY_QUEUE)
        return visit(x, t->db, c, rq);
    for (const struct queued *q = t->first; q != NULL && !t->is_aborted; q = q->next)
        is_noted |= visit(x, q->db, q->command, &q->request);
    return is_noted;
}

bool hints_note(struct exec *x, const struct command *c, const struct request *rq)
{
    return visit_deletes(x, c, rq, hints_note_in);
}

void hints_note_busy(struct exec *x, const struct command *c, const struct request *rq)
{
    (void)visit_deletes(x, c, rq, x->session->dialect == DIALECT_RESP ? note_deletes : hints_note_in);
}

void hints_await_standby(struct exec *x, const struct command *c, const struct request *rq)
{
    (void)visit_deletes(x, c, rq, note_unconfirmed);
}

void hints_script_executes(struct exec *x, const struct command *c, const struct request *rq)
{
    (void)note_unconfirmed(x, x->session->db, c, rq);
}

static void note_key_of_script(void *arg, struct slice name)
{
    const struct exec *x = arg;

    hints_add(x->worker->links->hints, (uint8_t)x->session->db, name, guard_for_failure(x));
}

/* The client's node does not know these keys, so the script's node keeps the hints. */
void hints_script_fails(struct exec *x, const struct command *c, const struct request *rq)
{
    if (request_deletes(c, rq))
        keys_each(x, c, rq, note_key_of_script, x);
}

void hints_note_outage_miss(struct exec *x, struct slice name)
{
    struct key key = store_key_in(x->store, x->db, name);

    outage_misses_add(&x->worker->links->hints->misses, x, &key);
}

void hints_note_forwarded(struct exec *x, const struct key *key)
{
    struct outage_misses *misses = x->worker->links->hints->misses;

    if (misses != NULL && key->data != NULL)
        outage_misses_note_request(misses, x, key);
}

void hints_drop_old_value(struct exec *x, struct slice name)
{
    struct slice words[3] = {slice_of("delete"), name, slice_of("noreply")};
    struct hint *h = hints_cover(x->server, x->db, name)
                         ? hint_for_failure(x, x->session->db, name, WRITE_REPLACES)
                         : NULL;
    struct call_options o = {.kind = PEER_REQUEST,
                             .dialect = PEER_TEXT,
                             .db = (uint8_t)x->session->db,
                             .asker = call_asker(x->session),
                             .max_wait_ms = (uint32_t)option_live(x->options, cluster_forward_timeout),
                             .done = h != NULL ? on_attempted : NULL,
                             .arg = h};
    uint16_t holder = keys_holder(x->worker, x->db, name);
    bool is_sent = holder < ROUTE_HERE &&
                   call_begin(x->worker, holder, &(struct request){.argv = words, .argc = 3}, &o) != NULL;

    if (h != NULL && !is_sent)
        enlist(h);
}

/* ---- all hints of a worker ---- */

struct hints *hints_new(struct worker *w)
{
    struct hints *all = calloc(1, sizeof *all);

    if (all == NULL || (all->groups = group_hints_new(w, all)) == NULL) {
        free(all);
        return NULL;
    }
    all->worker = w;
    all->timer.fire = on_timer;
    return all;
}

static void restore(void *arg, const struct saved_hint *h)
{
    struct hints *all = arg;

    if (h->db >= all->worker->server->options.databases)
        return;
    if (h->kind == SAVED_HINT_KEY)
        hints_add(all, h->db, h->name, h->guard);
    else
        group_hints_restore(all->groups, h);
}

void hints_restore(struct hints *all)
{
    if (!hints_file_take(&all->worker->server->options, restore, all))
        hints_report_drop(all, "their file is damaged, or cannot be read");
}

void hints_free(struct hints **hints)
{
    struct hints *all = *hints;
    struct out records = {0};

    *hints = NULL;
    group_hints_free(&all->groups, &records);
    timers_cancel(&all->worker->timers, &all->timer);
    for (struct bin *bin = all->filled; bin != NULL; bin = bin->next) {
        for (struct hint *h; (h = bin->hints) != NULL;) {
            unlist(bin, h);
            hints_file_put(&records, &(struct saved_hint){SAVED_HINT_KEY, h->id[0], h->guard, name_of(h)});
            end(h);
        }
    }
    if ((records.len > 0 || records.failed) && !hints_file_append(&all->worker->server->options, &records))
        hints_report_drop(all, "this node stops, and cannot write them beside a cluster-config-file");
    out_free(&records);
    free(all->misses);
    for (struct hint *h; (h = all->unconfirmed) != NULL;) {
        DL_DELETE(all->unconfirmed, h);
        hint_free(h);
    }
    CHECK(all->bytes == 0 && all->sent == 0);
    free(all);
}
