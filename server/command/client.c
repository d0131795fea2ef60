/* client.c - CLIENT TRACKING, PAUSE, UNBLOCK, NO-EVICT, NO-TOUCH and POLLING, and the command WAIT. */
#include "server/aof/aof.h"
#include "server/command/client.h"

#include <stdlib.h>

#include "server/core/clients.h"
#include "server/core/hooks.h"
#include "server/core/pause.h"
#include "server/core/protection.h"
#include "server/core/state.h"
#include "server/command/handlers.h"
#include "server/journal/core/journal.h"
#include "server/herd/loads/polls.h"
#include "server/push/maint_notifications.h"
#include "server/push/park.h"
#include "server/push/push.h"
#include "server/push/tracking.h"
#include "server/store/eviction/keep_watch.h"

/* ---- CLIENT TRACKING ---- */

struct tracking_request {
    bool bcast, optin, optout, noloop;
    post_address redirect;
    uint64_t redirect_node;
    uint32_t prefixes;
};

/* Returns 0 if there is no such client. */
static post_address address_of_id(struct exec *x, uint64_t id)
{
    post_address found = 0;

    clients_lock(x->server->registry);
    for (struct session *s = clients_first(x->server->registry); s != NULL;
         s = clients_next(x->server->registry)) {
        if (s->id == id)
            found = address_of(s);
    }
    clients_unlock(x->server->registry);
    return found;
}

static bool read_redirect(struct exec *x, const struct request *rq, struct tracking_request *t,
                          struct slice word)
{
    int64_t id;

    if (t->redirect != 0)
        return reply_error(x, "ERR A client can only redirect to a single other client");
    if (!slice_to_i64(word, &id))
        return reply_not_integer(x);
    if (rq->data.len == CLIENT_LISTENER_BYTES) {
        t->redirect_node = number_get(rq->data.data, 8);
        t->redirect = number_get(rq->data.data + 8, 8);
    } else if (id <= 0 || (t->redirect = address_of_id(x, (uint64_t)id)) == 0) {
        return reply_error(x, "ERR The client ID you want redirect to does not exist");
    }
    return true;
}

/* Returns true if argument i is PREFIX and another argument follows. */
static bool is_prefix_at(const struct request *rq, uint32_t i)
{
    return slice_is(rq->argv[i], "prefix") && i + 1 < rq->argc;
}

uint32_t client_redirect_word(const struct request *rq)
{
    for (uint32_t i = 3; i + 1 < rq->argc; i += 1 + is_prefix_at(rq, i)) {
        if (slice_is(rq->argv[i], "redirect"))
            return i + 1;
    }
    return 0;
}

/* A client of another node redirects its invalidations. Replies with the address of their receiver, or with 0
 * if this node does not have it. */
static void find_listener(struct exec *x, const struct request *rq)
{
    uint32_t word = client_redirect_word(rq);
    post_address who = 0;
    uint64_t id;

    if (word != 0 && slice_to_u64(rq->argv[word], &id) && (who = address_of_id(x, id)) != 0)
        post_to(x->server, WORKER_MSG_LISTEN, NULL, 0, &who, 1);
    reply_integer(x, (int64_t)who);
}

static bool read_tracking(struct exec *x, const struct request *rq, struct tracking_request *t)
{
    for (uint32_t i = 3; i < rq->argc; i++) {
        struct slice word = rq->argv[i];

        if (slice_is(word, "redirect") && i + 1 < rq->argc) {
            if (!read_redirect(x, rq, t, rq->argv[++i]))
                return false;
        } else if (slice_is(word, "bcast")) {
            t->bcast = true;
        } else if (slice_is(word, "optin")) {
            t->optin = true;
        } else if (slice_is(word, "optout")) {
            t->optout = true;
        } else if (slice_is(word, "noloop")) {
            t->noloop = true;
        } else if (is_prefix_at(rq, i)) {
            t->prefixes++;
            i++;
        } else {
            return reply_syntax_error(x);
        }
    }
    return true;
}

static bool fits_together(struct exec *x, const struct tracking_request *t, const struct tracking_state *now)
{
    if (t->prefixes > 0 && !t->bcast)
        return reply_error(x, "ERR PREFIX option requires BCAST mode to be enabled");
    if (now->on && now->bcast != t->bcast)
        return reply_error(
            x, "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and "
               "then re-enabling it with a different mode.");
    if (t->bcast && (t->optin || t->optout))
        return reply_error(x, "ERR OPTIN and OPTOUT are not compatible with BCAST");
    if (t->optin && t->optout)
        return reply_error(x, "ERR You can't specify both OPTIN mode and OPTOUT mode");
    if ((t->optin && now->optout) || (t->optout && now->optin))
        return reply_error(
            x, "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and "
               "then re-enabling it with a different mode.");
    return true;
}

struct given_prefix {
    struct slice name; /* must be the first member, because slice_compare() reads it */
    uint32_t place;    /* the argument; 0: the client already has this prefix */
};

static void refuse_overlap(struct exec *x, const struct given_prefix *a, const struct given_prefix *b)
{
    const struct given_prefix *first = a->place > 0 && (b->place == 0 || a->place < b->place) ? a : b;
    const struct given_prefix *other = first == a ? b : a;

    reply_error(x,
                "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single client must not "
                "overlap.",
                EXEC_QUOTED(first->name), other->place > 0 ? "another provided" : "an existing",
                EXEC_QUOTED(other->name));
}

/* Sorts the prefixes, so that those with the same beginning are neighbours. Returns false, and replies with
 * an error, if one prefix begins with another. */
static bool are_apart(struct exec *x, struct given_prefix *all, size_t n)
{
    qsort(all, n, sizeof *all, slice_compare);
    for (size_t i = 1; i < n; i++) {
        if (slice_begins_with(all[i].name, all[i - 1].name)) {
            refuse_overlap(x, &all[i - 1], &all[i]);
            return false;
        }
    }
    return true;
}

/* Returns true if none of the client's prefixes begins with another one. Otherwise, the client would get some
 * messages twice. */
static bool prefixes_are_apart(struct exec *x, const struct request *rq, const struct push *push)
{
    struct given_prefix *all = calloc(rq->argc + push->tracking.prefixes_len, sizeof *all);
    size_t n = 0;
    bool apart;

    if (all == NULL)
        return reply_error(x, "ERR out of memory");
    for (uint32_t old = 0; old < push->tracking.prefixes_len; old++)
        all[n++] = (struct given_prefix){.name = tracking_prefix_name(push, old)};
    for (uint32_t i = 3; i < rq->argc; i++) {
        if (is_prefix_at(rq, i)) {
            i++;
            all[n++] = (struct given_prefix){.name = rq->argv[i], .place = i};
        }
    }
    apart = are_apart(x, all, n);
    free(all);
    return apart;
}

static bool add_prefixes(struct exec *x, const struct request *rq, struct push *push,
                         const struct tracking_request *t)
{
    bool done = true;

    if (t->bcast && t->prefixes == 0 && push->tracking.prefixes_len == 0)
        done = tracking_add_prefix(x, push, slice_of(""));
    for (uint32_t i = 3; done && i < rq->argc; i++) {
        if (is_prefix_at(rq, i))
            done = tracking_add_prefix(x, push, rq->argv[++i]);
    }
    if (!done && !push->tracking.on)
        tracking_off(x->server, push); /* removes the prefixes that were already added */
    return done;
}

static void refuse_prefixes(struct exec *x)
{
    counter_add(x->counters, subscriptions_refused, 1);
    reply_error(x, "ERR too many prefixes, or one longer than any key; see tracking-max-prefixes");
}

/* Call this before comparing the prefixes, because comparing too many of them would take too long. */
static bool too_many(struct exec *x, const struct tracking_request *t, const struct push *push)
{
    uint64_t all = (uint64_t)push->tracking.prefixes_len + t->prefixes;

    return all > (uint64_t)option_live(x->options, tracking_max_prefixes);
}

static void start_tracking(struct exec *x, const struct request *rq, struct push *push,
                           const struct tracking_request *t)
{
    struct tracking_state *state = &push->tracking;

    if (!fits_together(x, t, state))
        return;
    if (too_many(x, t, push)) {
        refuse_prefixes(x);
        return;
    }
    if (!prefixes_are_apart(x, rq, push))
        return;
    if (!add_prefixes(x, rq, push, t)) {
        refuse_prefixes(x);
        return;
    }
    state->bcast = t->bcast;
    state->optin = t->optin;
    state->optout = t->optout;
    state->noloop = t->noloop;
    state->broken = false;
    state->redirect = t->redirect;
    state->redirect_node = t->redirect_node;
    tracking_on(x, push);
    reply_ok(x);
}

void client_tracking(struct exec *x, struct request *rq)
{
    struct tracking_request t = {0};
    struct push *push;

    if (x->asked != NULL) {
        find_listener(x, rq);
        return;
    }
    if (!read_tracking(x, rq, &t))
        return;
    if (!slice_is(rq->argv[2], "on") && !slice_is(rq->argv[2], "off")) {
        reply_syntax_error(x);
        return;
    }
    if ((push = push_of(x)) == NULL)
        return;
    if (slice_is(rq->argv[2], "on")) {
        start_tracking(x, rq, push, &t);
        return;
    }
    tracking_off(x->server, push);
    reply_ok(x);
}

void client_caching(struct exec *x, struct request *rq)
{
    struct push *push = x->session->push;
    bool yes = slice_is(rq->argv[2], "yes");

    if (push == NULL || !(push->tracking.optin || push->tracking.optout)) {
        reply_error(x, "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN "
                       "or OPTOUT mode enabled");
        return;
    }
    if (!yes && !slice_is(rq->argv[2], "no")) {
        reply_syntax_error(x);
        return;
    }
    if (yes && !push->tracking.optin) {
        reply_error(x, "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
        return;
    }
    if (!yes && !push->tracking.optout) {
        reply_error(x, "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
        return;
    }
    push->tracking.caching = true;
    reply_ok(x);
}

void client_getredir(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_integer(x, atomic_load_explicit(&x->session->redirect_shown, memory_order_relaxed));
}

void client_trackinginfo(struct exec *x, struct request *rq)
{
    static const struct tracking_state off = {0};
    struct push *push = x->session->push;
    const struct tracking_state *t = push != NULL ? &push->tracking : &off;
    const struct {
        bool is;
        const char *name;
    } flags[] = {
        {!t->on, "off"},
        {t->on, "on"},
        {t->bcast, "bcast"},
        {t->optin, "optin"},
        {t->optin && t->caching, "caching-yes"},
        {t->optout, "optout"},
        {t->optout && t->caching, "caching-no"},
        {t->noloop, "noloop"},
        {t->broken, "broken_redirect"},
    };
    size_t n = 0;

    (void)rq;
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++)
        n += flags[i].is;
    reply_map(x, 3);
    reply_text(x, "flags");
    reply_set(x, n);
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (flags[i].is)
            reply_text(x, flags[i].name);
    }
    reply_text(x, "redirect");
    reply_integer(x, atomic_load_explicit(&x->session->redirect_shown, memory_order_relaxed));
    reply_text(x, "prefixes");
    if (push != NULL)
        tracking_sort_prefixes(push);
    reply_array(x, t->prefixes_len);
    for (uint32_t i = 0; i < t->prefixes_len; i++)
        reply_bulk(x, tracking_prefix_name(push, i));
}

/* ---- waiting ---- */

/* Reads a timeout in milliseconds like redis. Returns false if it has replied with an error. */
static bool read_timeout(struct exec *x, struct slice word, span *timeout)
{
    if (!slice_to_i64(word, &timeout->ms))
        reply_error(x, "ERR timeout is not an integer or out of range");
    else if (timeout->ms < 0)
        reply_error(x, "ERR timeout is negative");
    else if (timeout->ms > INT64_MAX - x->now.ms)
        reply_error(x, "ERR timeout is out of range");
    else
        return true;
    return false;
}

/* Writes the version of CLIENT PAUSE or UNPAUSE (core/pause.h). Returns false if the command is only for this
 * node. A node that is alone needs a version, too, because others may join it. */
static bool get_version(struct exec *x, const struct request *rq, uint8_t version[PAUSE_VERSION_BYTES])
{
    if (x->server->control == NULL || x->session->redirects)
        return false;
    if (rq->data.len == PAUSE_VERSION_BYTES)
        memcpy(version, rq->data.data, PAUSE_VERSION_BYTES);
    else
        pause_next_version(x->server, version);
    return true;
}

void client_pause(struct exec *x, struct request *rq)
{
    uint8_t version[PAUSE_VERSION_BYTES];
    bool all = true;
    span timeout;

    if (rq->argc > 4) {
        reply_wrong_arity(x, "client|pause");
        return;
    }
    if (rq->argc == 4) {
        all = slice_is(rq->argv[3], "all");
        if (!all && !slice_is(rq->argv[3], "write")) {
            reply_error(x, "ERR CLIENT PAUSE mode must be WRITE or ALL");
            return;
        }
    }
    if (!read_timeout(x, rq->argv[2], &timeout))
        return;
    if (get_version(x, rq, version))
        pause_begin_cluster(x->server, version, after(x->steady, timeout), all);
    else
        pause_begin(x->server, after(x->steady, timeout), all);
    reply_ok(x);
}

void client_unpause(struct exec *x, struct request *rq)
{
    uint8_t version[PAUSE_VERSION_BYTES];

    if (get_version(x, rq, version))
        pause_end_cluster(x->server, version);
    else
        pause_end(x->server);
    reply_ok(x);
}

void client_unblock(struct exec *x, struct request *rq)
{
    bool error = rq->argc == 4 && slice_is(rq->argv[3], "error");
    post_address who = 0;
    int64_t id;

    if (rq->argc > 4) {
        reply_wrong_arity(x, "client|unblock");
        return;
    }
    if (rq->argc == 4 && !error && !slice_is(rq->argv[3], "timeout")) {
        reply_error(x, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
        return;
    }
    if (!slice_to_i64(rq->argv[2], &id)) {
        reply_not_integer(x);
        return;
    }
    clients_lock(x->server->registry);
    for (struct session *s = clients_first(x->server->registry); s != NULL;
         s = clients_next(x->server->registry)) {
        /* The thread that clears `waiting` unblocks the client. So if several clients send CLIENT UNBLOCK,
         * only one gets the reply 1. */
        if (s->id == (uint64_t)id && atomic_exchange_explicit(&s->waiting, false, memory_order_relaxed))
            who = address_of(s);
    }
    clients_unlock(x->server->registry);
    if (who != 0)
        post_to(x->server, error ? WORKER_MSG_UNBLOCK : WORKER_MSG_TIME_OUT, NULL, 0, &who, 1);
    reply_integer(x, who != 0);
}

/* Returns true if the journal's file has synced all changes from before this request. Those of a transaction
 * are not in the journal yet. */
static bool is_on_disk(struct exec *x)
{
    uint64_t *awaited = &x->session->journal_awaited;

    /* After the option keep has changed, the journal gets the new kept keys one after the other. */
    if (exec_outcome(x) == PARK_FRESH || *awaited == UINT64_MAX)
        *awaited = store_has_moves(x->store) ? UINT64_MAX : journal_last(x->server->journal);
    return !x->alone && aof_is_synced(x->server->aof, *awaited);
}

static void wait_for_disk(struct exec *x, span timeout)
{
    enum { LOOK_MS = 100 }; /* for a request that nothing wakes */

    if (x->session->journal_awaited != UINT64_MAX)
        aof_want_sync(x->server->aof, x->session->journal_awaited);
    exec_park_look(x, timeout, after(x->steady, (span){LOOK_MS}));
    x->session->waits_for = "the-disk";
    x->session->waits_by_wish = true;
}

static void wait_for_replicas(struct exec *x, span timeout, instant look)
{
    exec_park_look(x, timeout, look);
    x->session->waits_for = "replicas";
    x->session->waits_by_wish = true;
}

/* WAIT speaks only of kept keys, because others get their copies in the background. If the writes are in
 * doubt, it waits in vain, but not for ever. */
static void wait_for_standbys(struct exec *x, int64_t replicas, span timeout, bool may_wait)
{
    enum { LOOK_MS = 50 };
    struct session *s = x->session;
    bool waits = may_wait && replicas > 0;
    enum writes_state state = hooks.writes_state(x, waits);

    if (waits && (state == WRITES_IN_DOUBT ? timeout.ms > 0 : state == WRITES_UNKNOWN || replicas > 1)) {
        wait_for_replicas(x, timeout, after(x->steady, (span){LOOK_MS}));
        return;
    }
    if (state != WRITES_UNKNOWN)
        s->unconfirmed =
            (struct unconfirmed_writes){.in_doubt_at = state == WRITES_IN_DOUBT ? s->journal_seen + 1 : 0};
    reply_integer(x, state == WRITES_PROTECTED);
}

/* `at` is the argument with the number of replicas. A standby has no file, so it never counts for WAITAOF. */
static void wait_for_copies(struct exec *x, const struct request *rq, uint32_t at, bool wants_disk)
{
    bool may_wait = exec_outcome(x) != PARK_TIMED_OUT && exec_may_park(x), on_disk;
    int64_t replicas;
    span timeout;

    if (wants_disk && may_wait)
        aof_wake_later(x->server->aof, x->session);
    on_disk = at == 2 && is_on_disk(x);
    if (!slice_to_i64(rq->argv[at], &replicas)) {
        reply_not_integer(x);
    } else if (!read_timeout(x, rq->argv[at + 1], &timeout)) {
        return;
    } else if (exec_outcome(x) == PARK_UNBLOCKED) {
        reply_error(x, "UNBLOCKED client unblocked via CLIENT UNBLOCK");
    } else if (wants_disk && !on_disk && may_wait) {
        wait_for_disk(x, timeout);
    } else if (at == 1 && protection_is_wanted(x->server)) {
        wait_for_standbys(x, replicas, timeout, may_wait);
    } else if (replicas > 0 && may_wait) {
        wait_for_replicas(x, timeout, (instant){0});
    } else {
        if (at == 2) { /* WAITAOF */
            reply_array(x, 2);
            reply_integer(x, on_disk);
        }
        reply_integer(x, 0);
    }
}

void cmd_wait(struct exec *x, struct request *rq)
{
    wait_for_copies(x, rq, 1, false);
}

/* Like WAIT, but the reply also says whether this node's file has the writes. */
void cmd_waitaof(struct exec *x, struct request *rq)
{
    int64_t local;

    if (!slice_to_i64(rq->argv[1], &local))
        reply_not_integer(x);
    else if (local != 0 && local != 1)
        reply_error(x, "ERR value is out of range, value must between 0 and 1");
    else if (local == 1 && !option_live(x->options, appendonly))
        reply_error(x, "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.");
    else
        wait_for_copies(x, rq, 2, local == 1);
}

/* ---- settings of a single client ---- */

static bool read_on_off(struct exec *x, struct slice word, bool *on)
{
    *on = slice_is(word, "on");
    if (*on || slice_is(word, "off"))
        return true;
    return reply_syntax_error(x);
}

/* conn_is_spared() explains the effect. */
void client_no_evict(struct exec *x, struct request *rq)
{
    bool on;

    if (!read_on_off(x, rq->argv[2], &on))
        return;
    session_show(x->session, SHOWN_NO_EVICT, on);
    reply_ok(x);
}

/* Reads of this client do not count as use from now on. So they do not keep keys from being evicted. */
void client_no_touch(struct exec *x, struct request *rq)
{
    bool on;

    if (!read_on_off(x, rq->argv[2], &on))
        return;
    x->session->modes =
        on ? x->session->modes | SESSION_NO_TOUCH : x->session->modes & ~(unsigned)SESSION_NO_TOUCH;
    reply_ok(x);
}

/* The client needs the patterns, because it has to poll after each miss of such a key. */
void client_polling(struct exec *x, struct request *rq)
{
    const char *patterns[RULES_MAX];
    unsigned len;
    bool on;

    if (!read_on_off(x, rq->argv[2], &on))
        return;
    x->session->polls = on;
    len = polls_patterns(x, patterns);
    reply_array(x, len);
    for (unsigned i = 0; i < len; i++)
        reply_text(x, patterns[i]);
}

/* Later versions of redis have more options here. They concern messages that Corral does not send. */
void client_maint_notifications(struct exec *x, struct request *rq)
{
    uint8_t moving = 0;
    bool on;

    if (!read_on_off(x, rq->argv[2], &on))
        return;
    if (x->session->resp < 3) {
        reply_error(x, "ERR CLIENT MAINT_NOTIFICATIONS needs RESP3: say HELLO 3 before");
        return;
    }
    if (on)
        (void)moving_find(slice_of("internal-ip"), &moving);
    for (uint32_t i = 3; i < rq->argc; i += 2) {
        if (!slice_is(rq->argv[i], "moving-endpoint-type") || i + 1 == rq->argc ||
            !moving_find(rq->argv[i + 1], &moving)) {
            reply_syntax_error(x);
            return;
        }
    }
    x->session->moving = on ? moving : 0;
    x->session->moving_told = false;
    reply_ok(x);
}
