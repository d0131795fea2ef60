/* lease_commands.c - GETLEASE, SETLEASE and INVALIDATE: the lease commands of RESP.
 *
 * herd/lease.h describes the states of a lease, and docs/STAMPEDES.md explains the commands to clients. If a
 * key has a fresh value, GETLEASE reads it without a lock, like GET. Otherwise, it opens an edit and writes
 * the reply before the edit ends. So the state of the lease and the value in the reply belong together. */
#include "server/command/arguments.h"
#include "server/command/fills/fills.h"
#include "server/command/handlers.h"
#include "server/command/run.h"
#include "server/command/value.h"
#include "server/command/words.h"
#include "server/herd/loads/polls.h"

/* ---- GETLEASE ---- */

struct lease_question {
    bool takes_stale;
    uint32_t wait_ms; /* 0: the client does not want to wait */
};

/* Reads WAIT ms and STALE, in any order. Returns false, and replies with an error, if an option is wrong. */
static bool read_question(struct exec *x, const struct request *rq, struct lease_question *q)
{
    *q = (struct lease_question){0};
    for (uint32_t i = 2; i < rq->argc; i++) {
        if (slice_is(rq->argv[i], "stale")) {
            q->takes_stale = true;
        } else if (slice_is(rq->argv[i], "wait") && i + 1 < rq->argc) {
            if (!read_span_ms(x, "getlease", "wait", rq->argv[++i], 0, &q->wait_ms))
                return false;
        } else {
            return reply_syntax_error(x);
        }
    }
    return true;
}

static void open_answer(struct exec *x, const char *state)
{
    reply_map(x, 4);
    reply_text(x, "state");
    reply_text(x, state);
    reply_text(x, "value");
}

static void close_answer(struct exec *x, uint64_t token, int64_t lease_ms)
{
    reply_text(x, "token");
    reply_integer(x, (int64_t)token);
    reply_text(x, "lease-ms");
    reply_integer(x, lease_ms);
}

/* Replies with a fresh value without taking a lock. Returns false if there is none. */
static bool answer_live(struct exec *x, const struct key *key)
{
    size_t mark = out_mark(x->out);
    struct store_peek peek;

    for (;; out_rollback(x->out, mark)) {
        switch (exec_peek(x, key, &peek)) {
        case PEEK_MISS: return false;
        case PEEK_HIT:
            open_answer(x, "live");
            reply_racy_bulk(x, peek.value, peek.len);
            close_answer(x, 0, 0);
            if (!store_peek_ok(&peek))
                continue;
            if (state_shows(peek.state))
                return true;
            out_rollback(x->out, mark);
            return false;
        case PEEK_BLOB:
            if (!state_shows(peek.state)) {
                blob_unpin(&peek.blob);
                return false;
            }
            open_answer(x, "live");
            reply_bulk_blob(x, peek.blob, (struct slice){peek.value, peek.len});
            close_answer(x, 0, 0);
            return true;
        }
    }
}

/* Replies with the stale value if there is one and the client accepts it, else with null. */
static void reply_kept(struct exec *x, const struct key *key, const struct lease_question *q,
                       const struct store_edit *edit)
{
    if (!q->takes_stale || lease_state(edit) != LEASE_STALE) {
        reply_null(x);
        return;
    }
    reply_edited(x, edit);
    herd_note_stale_served(x, key_slice(key));
}

/* The client gets the lease, because the key has no fresh value and no other client has the lease. If there
 * is no memory for a lease, the client still gets this reply, but its token is 0 and cannot store a value. So
 * it loads the value from the origin, which is better than an error. */
static void reply_granted(struct exec *x, const struct key *key, const struct lease_question *q,
                          const struct store_edit *edit, uint64_t token)
{
    open_answer(x, "granted");
    reply_kept(x, key, q, edit);
    close_answer(x, token, token != 0 ? edit->herd.length_ms : 0);
}

static void reply_held(struct exec *x, const struct key *key, const struct lease_question *q,
                       const struct store_edit *edit)
{
    bool stale = q->takes_stale && lease_state(edit) == LEASE_STALE;

    open_answer(x, stale ? "stale" : "filling");
    reply_kept(x, key, q, edit);
    close_answer(x, 0, herd_left(x, edit).ms);
}

/* Returns false if the client has to wait. Then no reply was written. */
static bool answer_edit(struct exec *x, const struct key *key, const struct lease_question *q,
                        struct store_edit *edit)
{
    uint64_t token = 0;

    switch (lease_state(edit)) {
    case LEASE_LIVE: /* the value was stored after the peek */
        open_answer(x, "live");
        reply_edited(x, edit);
        close_answer(x, 0, 0);
        return true;
    case LEASE_NEGATIVE:
        open_answer(x, "negative");
        reply_null(x);
        close_answer(x, 0, 0);
        return true;
    case LEASE_ABSENT:
    case LEASE_PENDING:
    case LEASE_STALE: break;
    }
    if (herd_take(x, edit, 0, &token) == LEASE_HELD) {
        if (q->wait_ms != 0 && herd_wait_held(x, edit, q->wait_ms)) {
            x->session->waits_by_wish = true;
            return false;
        }
        reply_held(x, key, q, edit);
        return true;
    }
    reply_granted(x, key, q, edit, token); /* if there was no memory for a lease, the token is 0 */
    return true;
}

/* The reply never has a value, and the read before it has counted the miss. */
static void reply_poll(struct exec *x, struct poll_answer answer)
{
    static const char *const states[] = {[POLL_READY] = "ready",
                                         [POLL_FILLING] = "filling",
                                         [POLL_GRANTED] = "granted",
                                         [POLL_REFRESH] = "refresh"};

    if (answer.state == POLL_TURNED_AWAY) {
        reply_error(x, "TRYAGAIN " PROTECT_TURNED_AWAY);
        return;
    }
    open_answer(x, states[answer.state]);
    reply_null(x);
    close_answer(x, answer.token, answer.ms);
}

/* Executes GETLEASE with POLL or MISSED, which allow no other option. Returns false for other requests. */
static bool answer_poll(struct exec *x, const struct request *rq, const struct key *key)
{
    uint32_t waited_ms;

    if (rq->argc == 3 && slice_is(rq->argv[2], "missed"))
        reply_poll(x, polls_count_miss(x, key));
    else if (rq->argc != 4 || !slice_is(rq->argv[2], "poll"))
        return false;
    else if (read_span_ms(x, "getlease", "poll", rq->argv[3], 0, &waited_ms))
        reply_poll(x, polls_ask(x, key, waited_ms));
    return true;
}

void cmd_getlease(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct lease_question q;
    struct store_edit edit;
    bool answered, hit, expired;

    if (answer_poll(x, rq, &key) || !read_question(x, rq, &q))
        return;
    if (key.db == DATABASE_OF_NOTHING) { /* the key's node was not asked, and only it can grant the lease */
        open_answer(x, "filling");
        reply_null(x);
        close_answer(x, 0, herd_lease_ms(x, key_slice(&key)));
        return;
    }
    if (answer_live(x, &key)) {
        count_lookup(x, true, false);
        return;
    }
    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    if (refuse_typed(x, &edit))
        return;
    hit = edit_shows(&edit);
    expired = edit.expired;
    answered = answer_edit(x, &key, &q, &edit);
    store_edit_end(&edit);
    if (answered)
        count_lookup(x, hit, expired);
}

/* ---- SETLEASE ---- */

/* Returns when a negative entry expires: at the time that the client wants, but not later than
 * herd-negative-max-ms allows. */
static instant negative_expiry(const struct exec *x, instant asked)
{
    instant last = after(x->now, (span){option_live(x->options, herd_negative_max_ms)});

    return asked.ms != 0 && is_before(asked, last) ? asked : last;
}

static const struct {
    const char *word;
    struct moment_form form;
} moments[] = {
    {"ex", {.in_seconds = true}},
    {"px", {0}},
    {"exat", {.in_seconds = true, .absolute = true}},
    {"pxat", {.absolute = true}},
};

/* The arguments after the value, before they are checked. */
struct fill_options {
    const struct moment_form *form; /* NULL: the value does not expire */
    struct slice moment;
    bool has_grace, negative;
    struct slice grace;
};

/* Returns how many arguments the option at argument i has, or 0 if the word is no option or contradicts an
 * earlier one. */
static uint32_t read_fill_option(const struct request *rq, uint32_t i, struct fill_options *o)
{
    struct slice word = rq->argv[i];

    if (slice_is(word, "negative")) {
        o->negative = true;
        return 1;
    }
    if (i + 1 == rq->argc)
        return 0;
    if (slice_is(word, "grace")) {
        o->has_grace = true;
        o->grace = rq->argv[i + 1];
        return 2;
    }
    for (size_t m = 0; m < sizeof moments / sizeof *moments; m++) {
        if (!slice_is(word, moments[m].word))
            continue;
        if (o->form != NULL && o->form != &moments[m].form)
            return 0;
        o->form = &moments[m].form;
        o->moment = rq->argv[i + 1];
        return 2;
    }
    return 0;
}

/* Reads the options. GRACE is allowed only with an expiry time, because the grace begins then, and not with
 * NEGATIVE, because a negative entry has no value to serve. */
static bool read_fill_options(const struct request *rq, struct fill_options *o)
{
    *o = (struct fill_options){0};
    for (uint32_t i = 4; i < rq->argc;) {
        uint32_t words = read_fill_option(rq, i, o);

        if (words == 0)
            return false;
        i += words;
    }
    return !o->has_grace || (o->form != NULL && !o->negative);
}

/* Returns false, and replies with an error, if an option is wrong. */
static bool read_fill(struct exec *x, const struct request *rq, struct store_value *value)
{
    struct fill_options o;

    if (!read_fill_options(rq, &o))
        return reply_syntax_error(x);
    if (o.form != NULL && !read_expiry(x, "setlease", o.moment, *o.form, &value->expires))
        return false;
    if (o.has_grace && !read_span_ms(x, "setlease", "grace", o.grace, 1, &value->herd.grace_ms))
        return false;
    if (o.negative) {
        value->head = slice_of("");
        value->state = ITEM_NEGATIVE;
        value->expires = negative_expiry(x, value->expires);
    }
    return true;
}

void cmd_setlease(struct exec *x, struct request *rq)
{
    struct store_value value = {.head = rq->argv[3], .backing = x->backing};
    enum store_status why = STORE_OK;
    struct store_edit edit;
    enum lease_fill fill;
    uint32_t took_ms = 0;
    int64_t token;

    if (!slice_to_i64(rq->argv[2], &token)) {
        reply_not_integer(x);
        return;
    }
    if (!read_fill(x, rq, &value))
        return;
    exec_edit(x, rq, 1, &edit);
    fill = lease_fill(&edit, (uint64_t)token, value, &why, &took_ms);
    if (fill == FILL_REFUSED)
        herd_give_back(x, &edit, (uint64_t)token); /* other clients must not wait for this fill any longer */
    store_edit_end(&edit);
    switch (fill) {
    case FILL_STORED:
        herd_note_filled(x, rq->argv[1], took_ms);
        reply_ok(x);
        return;
    case FILL_LATE:
    case FILL_LATE_STALE:
        herd_note_late(x, rq->argv[1]);
        reply_null(x);
        return;
    case FILL_REFUSED: reply_store_refused(x, why); return;
    }
}

void lease_give_up(struct exec *x, const struct key *key, struct slice word)
{
    struct store_edit edit;
    int64_t token;

    if (!slice_to_i64(word, &token))
        return;
    store_edit_begin(x->store, x->local, key, x->now, &edit);
    herd_give_back(x, &edit, (uint64_t)token);
    store_edit_end(&edit);
}

/* ---- INVALIDATE ---- */

void cmd_invalidate(struct exec *x, struct request *rq)
{
    struct key keys[KEYS_AT_ONCE];
    struct store_edit edit;
    int64_t there = 0;
    bool began = false, exists;

    if (names_group(rq)) {
        /* command_row() is called only if a mode is set, so such a request may arrive here */
        cmd_invalidate_group(x, rq);
        return;
    }
    if (rq->argc > 2 && !command_begin_group(x, rq, 1, &began))
        return;
    for (uint32_t i = 1; i < rq->argc;) {
        uint32_t n = fetch_keys(x, rq, i, 1, keys);

        for (uint32_t k = 0; k < n; k++) {
            store_edit_begin(x->store, x->local, &keys[k], x->now, &edit);
            exists = edit_exists(&edit);
            there += delete_key(x, &edit, DELETE_INVALIDATE) && exists;
            store_edit_end(&edit);
        }
        i += n;
    }
    command_end_ordered(x, began);
    reply_integer(x, there);
}
