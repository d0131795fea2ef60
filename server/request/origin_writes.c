/* origin_writes.c - sends writes to the origin of their keys, if it accepts writes.
 *
 * All protocols are translated into two operations: a key gets this value, or a key is deleted. A write that
 * cannot be expressed like this, for example an increment or a condition, is refused. The cache would apply
 * it to its own value, which may differ from that of the origin. Commands that only change how long a value
 * is kept (EXPIRE, touch) are not sent to the origin. */
#include "server/request/origin_writes.h"

#include <stdio.h>
#include <stdlib.h>

#include "protocol/memcache_meta.h"
#include "protocol/memcache_text.h"
#include "server/base/check.h"
#include "server/core/state.h"
#include "server/command/arguments.h"
#include "server/command/memcache/memcache.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/origin/origins_inside.h"
#include "server/origin/writes.h"
#include "server/push/park.h"
#include "server/request/guard.h"
#include "server/request/origin_reads.h"

enum { TEXT_MAX = 300 };

/* The parts of a request that the origins need. */
struct writing {
    struct exec *x;
    struct wanted_write wanted;
    bool can;                /* the value can be written to the origin */
    const char *cannot;      /* otherwise the reason; NULL: an error was sent already */
    struct key *keys;        /* all keys of the request */
    struct origin **origins; /* the origin of each key, pinned; NULL: it has none that accepts writes */
    size_t n;
    size_t theirs; /* how many keys must be written to an origin */
    enum origin_write how;
    bool mixed;         /* some keys are written before the reply, and others after it */
    unsigned existed;   /* how many of the deleted keys existed */
    char why[TEXT_MAX]; /* the reason, if the write has failed */
};

static void writing_free(struct writing *w)
{
    for (size_t i = 0; i < w->n; i++)
        origin_unpin(&w->origins[i]);
    free(w->origins);
    free(w->keys);
}

/* ---- the origins of the keys ---- */

static struct origin *origin_to_write(struct exec *x, struct slice name)
{
    struct origin *o = origins_match(x, x->db, name);

    if (o != NULL && o->rule.write == ORIGIN_WRITE_OFF)
        origin_unpin(&o);
    return o;
}

/* Adds a key of the request, with the origin to which it must be written, if there is one. */
static void add_key(struct writing *w, struct slice name)
{
    struct origin *o = origin_to_write(w->x, name);

    w->keys[w->n] = store_key_in(w->x->store, w->x->db, name);
    w->origins[w->n++] = o;
    if (o == NULL)
        return;
    w->mixed |= w->theirs > 0 && w->how != o->rule.write;
    w->how = o->rule.write;
    w->theirs++;
}

static bool make_room(struct writing *w, size_t n)
{
    w->keys = calloc(n, sizeof *w->keys);
    w->origins = calloc(n, sizeof(struct origin *));
    return w->keys != NULL && w->origins != NULL;
}

/* ---- writing ---- */

static void fail(struct writing *w, const struct origin *o, const char *why)
{
    origin_count((struct origin *)o, writes_refused);
    snprintf(w->why, sizeof w->why, "%.120s: %.160s", o->rule.shown, why);
}

/* Reserves a place at the origin for each key, or none at all. */
static bool reserve_all(struct writing *w)
{
    for (size_t i = 0; i < w->n; i++) {
        struct origin *o = w->origins[i];
        char why[ORIGIN_WHY_MAX];
        enum origin_place place = PLACE_SHUT;

        if (!origin_takes_writes(o, why))
            fail(w, o, why);
        else if ((place = origin_reserve(o)) == PLACE_KEPT)
            continue;
        else
            fail(w, o, place == PLACE_SHUT ? origin_shut_text(o) : "too many requests are ahead");
        while (i-- > 0)
            origin_unreserve(w->origins[i]);
        return false;
    }
    return true;
}

/* Starts to write to the origins. Returns true if the request now waits for them. */
static bool begin_through(struct writing *w)
{
    struct exec *x = w->x;

    if (!exec_may_park(x) || session_waits_no_more(x->session)) {
        fail(w, w->origins[0], exec_may_park(x) ? "it was told to wait no longer" : "the node stops");
        return false;
    }
    if (!reserve_all(w))
        return false;
    for (size_t i = 0; i < w->n; i++)
        origin_pin(w->origins[i]);
    if (writes_through(x->server->origins->writes, address_of(x->session), w->keys, w->origins, w->n,
                       &w->wanted)) {
        x->session->holding |= HOLDS_WRITE;
        exec_park(x, (span){0}); /* no limit is needed here, because each write has its own timeout */
        return true;
    }
    for (size_t i = 0; i < w->n; i++) {
        struct origin *o = w->origins[i];

        origin_unreserve(o);
        origin_unpin(&o);
    }
    fail(w, w->origins[0], "out of memory");
    return false;
}

enum written { WRITTEN, WRITING, NOT_WRITTEN };

/* Sends the writes, and waits for their results. */
static enum written write_through(struct writing *w)
{
    struct exec *x = w->x;
    struct write_result result;

    if (!(x->session->holding & HOLDS_WRITE) ||
        !writes_result(x->server->origins->writes, address_of(x->session), &result))
        return begin_through(w) ? WRITING : NOT_WRITTEN;
    if (result.left > 0 && exec_outcome(x) == PARK_WOKEN) {
        exec_park(x, (span){0});
        return WRITING;
    }
    origins_leave(x->server, x->session);
    if (result.left > 0) {
        fail(w, w->origins[0], "nobody waits for it any more, so it is not known whether it was written");
        return NOT_WRITTEN;
    }
    w->existed = result.existed;
    if (!result.failed)
        return WRITTEN;
    origin_count(w->origins[0], writes_refused);
    snprintf(w->why, sizeof w->why, "%.120s: %.160s", result.shown, result.why);
    return NOT_WRITTEN;
}

static const char *store_text(enum store_status why)
{
    return why == STORE_TOO_BIG ? "longer than max-item-size" : "memory is full";
}

/* Stores the values, and queues the writes. */
static enum written write_behind(struct writing *w)
{
    struct writes *writes = w->x->server->origins->writes;
    enum store_status why = STORE_OK;

    for (size_t i = 0; i < w->n; i++) {
        bool found = false;

        switch (writes_behind(writes, w->x, &w->keys[i], w->origins[i], &w->wanted, &why, &found)) {
        case BEHIND_ACCEPTED: w->existed += found; continue;
        case BEHIND_FULL: fail(w, w->origins[i], "too many writes wait for it"); return NOT_WRITTEN;
        case BEHIND_NO_MEMORY: fail(w, w->origins[i], "out of memory"); return NOT_WRITTEN;
        case BEHIND_NOT_STORED: fail(w, w->origins[i], store_text(why)); return NOT_WRITTEN;
        }
    }
    return WRITTEN;
}

/* Checks all names before any is written. With write-behind, the client has already got "OK", so it could not
 * get an error later. */
static bool names_fit(struct writing *w)
{
    for (size_t i = 0; i < w->n; i++) {
        const char *refusal = origin_refuses(w->origins[i], (struct slice){w->keys[i].data, w->keys[i].len});

        if (refusal == NULL)
            continue;
        fail(w, w->origins[i], refusal);
        return false;
    }
    return true;
}

/* Adds the names to the guards before the origin is written to. Otherwise readers could be told that the key
 * does not exist. */
static bool guards_admit(struct writing *w)
{
    for (size_t i = 0; i < w->n; i++) {
        if (guard_admits(w->x, w->origins[i], &w->keys[i]))
            continue;
        fail(w, w->origins[i], "its guard does not take the key: see BF.INFO");
        return false;
    }
    return true;
}

/* Returns one of the origins. There must be at least one. */
static struct origin *some_origin(const struct writing *w)
{
    size_t i = 0;

    while (w->origins[i] == NULL)
        i++;
    return w->origins[i];
}

static enum written write_all(struct writing *w)
{
    if (w->mixed || w->theirs < w->n) {
        fail(w, some_origin(w), "keys that are written to it and others cannot be in one request");
        return NOT_WRITTEN;
    }
    if (!(w->x->session->holding & HOLDS_WRITE) &&
        (!names_fit(w) || (w->wanted.kind == CALL_SET && !guards_admit(w))))
        return NOT_WRITTEN;
    return w->how == ORIGIN_WRITE_THROUGH ? write_through(w) : write_behind(w);
}

/* ---- RESP ---- */

static bool read_set(struct writing *w, const struct request *rq)
{
    static const struct {
        const char *word;
        struct moment_form form;
    } words[] = {
        {"ex", {true, false}}, {"px", {false, false}}, {"exat", {true, true}}, {"pxat", {false, true}}};

    w->wanted.kind = CALL_SET;
    w->wanted.value = rq->argv[2];
    if (rq->argc == 3)
        return true;
    for (size_t i = 0; i < sizeof words / sizeof *words && rq->argc == 5; i++) {
        if (!slice_is(rq->argv[3], words[i].word))
            continue;
        w->cannot = NULL; /* read_expiry() sends its own error */
        return read_expiry(w->x, "set", rq->argv[4], words[i].form, &w->wanted.expires);
    }
    return false;
}

static bool read_setex(struct writing *w, const struct request *rq, const char *command, bool in_seconds)
{
    w->wanted.kind = CALL_SET;
    w->wanted.value = rq->argv[3];
    w->cannot = NULL;
    return read_expiry(w->x, command, rq->argv[2], (struct moment_form){.in_seconds = in_seconds},
                       &w->wanted.expires);
}

static bool read_command(struct writing *w, const struct command *command, const struct request *rq)
{
    w->cannot = "only SET (with EX, PX, EXAT or PXAT), SETEX, PSETEX, DEL and UNLINK can be written to it";
    switch (command->writes) {
    case WRITES_VALUE: return read_set(w, rq);
    case WRITES_SECONDS: return read_setex(w, rq, "setex", true);
    case WRITES_MILLISECONDS: return read_setex(w, rq, "psetex", false);
    case WRITES_DELETE: w->wanted.kind = CALL_DELETE; return true;
    case WRITES_TIME:
    case WRITES_OTHER: break;
    }
    return false;
}

/* Finds the keys of a command that writes. Returns false if memory is short. */
static bool find_keys(struct writing *w, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);

    if (!make_room(w, rq->argc))
        return false;
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        struct slice name = rq->argv[keys_word(keys, n)];

        if (name.len <= STORE_KEY_MAX) /* the handler refuses longer ones */
            add_key(w, name);
    }
    return true;
}

/* A script only writes with its commands, which are checked one by one. */
static bool may_write_values(const struct command *command)
{
    return (command->flags & CMD_WRITE) && command->writes != WRITES_TIME && !command_is_script(command);
}

static void answer(struct writing *w, enum written written)
{
    struct exec *x = w->x;

    switch (written) {
    case WRITTEN:
        if (w->wanted.kind == CALL_SET)
            reply_ok(x);
        else
            reply_integer(x, w->existed);
        return;
    case WRITING: return;
    case NOT_WRITTEN: reply_error(x, "ORIGIN %s", w->why); return;
    }
    CHECK_UNREACHABLE();
}

static void write_command(struct writing *w, const struct command *command, const struct request *rq)
{
    if (read_command(w, command, rq)) {
        answer(w, write_all(w));
    } else if (w->cannot != NULL) {
        fail(w, some_origin(w), w->cannot);
        origins_refuse(w->x, command, rq, w->why);
    }
}

/* Returns true if the handler of the command should run, because no key is written to an origin. Otherwise
 * the client has its reply, or waits. */
static bool resp_ready(struct exec *x, const struct command *command, const struct request *rq)
{
    struct writing w = {.x = x};
    bool ours;

    if (!find_keys(&w, command, rq)) {
        writing_free(&w);
        x->out->failed = true;
        return false;
    }
    ours = w.theirs == 0;
    if (!ours)
        write_command(&w, command, rq);
    writing_free(&w);
    return ours;
}

bool origins_may_queue(struct exec *x, const struct command *command, const struct request *rq)
{
    struct writing w = {.x = x};
    bool may = true;

    if (!may_write_values(command) ||
        !atomic_load_explicit(&x->server->origins->takes_writes, memory_order_relaxed))
        return true;
    if (!find_keys(&w, command, rq)) {
        x->out->failed = true;
        may = false;
    } else if (w.theirs > 0) {
        fail(&w, some_origin(&w), "a transaction cannot wait for it to be written");
        reply_error(x, "ORIGIN %s", w.why);
        may = false;
    }
    writing_free(&w);
    return may;
}

/* ---- memcached ---- */

/* An origin only stores bytes, so a value with client flags is refused. */
static bool take_value(struct writing *w, struct slice value, uint32_t flags, int64_t exptime)
{
    w->wanted = (struct wanted_write){
        .kind = CALL_SET, .value = value, .expires = memcache_expiry(w->x->now, exptime)};
    if (flags != 0)
        w->cannot = "client flags other than 0 cannot be written to it";
    return flags == 0;
}

static bool read_set_line(struct writing *w, const struct request *rq)
{
    struct memcache_store line;
    uint32_t flags;
    int64_t exptime;

    if (w->x->session->binary)
        return binary_read_set(rq, &flags, &exptime) && take_value(w, rq->data, flags, exptime);
    return memcache_store_decode(rq, false, &line) == NULL &&
           take_value(w, rq->data, line.flags, line.exptime);
}

static bool read_meta(struct writing *w, const struct request *rq, const struct meta_request *meta)
{
    if (meta->has_cas || meta->has_cas_new || meta->invalidate || meta->empty_value || meta->has_vivify ||
        (meta->verb == META_SET && meta->mode != 0 && meta->mode != 'S' && meta->mode != 's'))
        return false;
    if (meta->verb == META_SET)
        return take_value(w, rq->data, meta->client_flags, meta->exptime);
    w->wanted.kind = CALL_DELETE;
    return true;
}

static bool is_meta(const struct command *command)
{
    return command->flags & CMD_BASE64;
}

static bool read_line(struct writing *w, const struct command *command, const struct request *rq,
                      const struct meta_request *meta)
{
    w->cannot = "only plain set and delete can be written to it";
    w->wanted.kind = CALL_DELETE;
    if (command->writes != WRITES_VALUE && command->writes != WRITES_DELETE)
        return false;
    if (is_meta(command))
        return read_meta(w, rq, meta);
    return command->writes == WRITES_DELETE || read_set_line(w, rq);
}

static void answer_line(struct writing *w, const struct command *command, const struct request *rq)
{
    struct exec *x = w->x;
    bool set = w->wanted.kind == CALL_SET, found = set || w->existed > 0;

    counter_add(x->counters, mc_cmd_set, set);
    counter_add(x->counters, mc_delete_hits, !set && found);
    counter_add(x->counters, mc_delete_misses, !set && !found);
    if (x->session->binary)
        binary_answer_written(x, rq, found);
    else if (is_meta(command))
        memcache_meta_answer_written(x, rq, found);
    else if (!memcache_noreply(rq))
        reply_line(x, set ? "STORED" : found ? "DELETED" : "NOT_FOUND");
}

static void write_line(struct writing *w, const struct command *command, const struct request *rq,
                       const struct meta_request *meta)
{
    enum written written = NOT_WRITTEN;

    if (read_line(w, command, rq, meta))
        written = write_all(w);
    else
        fail(w, w->origins[0], w->cannot);
    if (written == WRITTEN)
        answer_line(w, command, rq);
    else if (written == NOT_WRITTEN)
        origins_refuse(w->x, command, rq, w->why);
}

/* The same as resp_ready() for memcached commands. */
static bool line_ready(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);
    struct meta_request meta = {0};
    struct writing w = {.x = x};
    uint8_t room[COMMAND_KEY_ROOM];
    struct slice name;
    bool ours;

    if (keys_count(keys) == 0)
        return true;
    if (is_meta(command) &&
        meta_decode(rq, command->writes == WRITES_VALUE ? META_SET : META_DELETE, room, &meta) != NULL)
        return true; /* the handler will reply with the error */
    name = is_meta(command) ? meta.key : command_key(command, rq, keys.first, room);
    if (name.len == 0)
        return true;
    if (!make_room(&w, 1)) {
        writing_free(&w);
        x->out->failed = true;
        return false;
    }
    add_key(&w, name);
    ours = w.theirs == 0;
    if (!ours)
        write_line(&w, command, rq, &meta);
    writing_free(&w);
    return ours;
}

bool origins_write_ready(struct exec *x, const struct command *command, const struct request *rq)
{
    if (!may_write_values(command))
        return true;
    return x->session->dialect == DIALECT_RESP ? resp_ready(x, command, rq) : line_ready(x, command, rq);
}
