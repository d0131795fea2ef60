/* handover_ready.c - makes sure that all keys of a request have arrived before it is executed. */
#include "protocol/memcache_text.h"
#include "server/core/command.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/command/admission/kept_writes.h"
#include "server/command/memcache/memcache.h"
#include "server/command/refuse.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/handover/move.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/wait_left.h"
#include "server/nodes/remote/gather/gather.h"

struct sources {
    struct worker *worker;
    bool work;
};

static void check_source(void *arg, struct slice name)
{
    struct sources *s = arg;

    s->work = s->work && handover_source_works(s->worker, name);
}

/* A request may have waited at the joint node until the granule came here. Returns the limit of that wait,
 * but at most `usual` from now on. */
static int64_t earlier_limit_ms(const struct exec *x, span usual)
{
    const struct session *s = x->session;
    instant until = after(x->steady, usual);

    if (s->outcome != PARK_WOKEN || s->park_until.ms == 0)
        return 0;
    return since(is_before(s->park_until, until) ? s->park_until : until, s->parked_first).ms;
}

/* Returns how long the request may wait for its keys. The time counts from its first wait, which is long ago
 * if a BLPOP has followed its key to this node. That must not end before its own timeout.
 *
 * After this time, a write gives up the old value, or fails. So it waits longer if the previous node is only
 * busy. */
static span max_wait(struct exec *x, const struct command *c, const struct request *rq)
{
    span usual = {option_live(x->options, cluster_forward_timeout)};
    struct sources sources = {x->worker, true};
    int64_t ms, earlier = earlier_limit_ms(x, usual);

    keys_each(x, c, rq, check_source, &sources);
    ms = usual.ms + (sources.work ? option_live(x->options, cluster_busy_timeout) : 0);
    ms = ms > earlier ? ms : earlier;
    return wait_is_wanted(c, rq) ? wait_for_keys(x, c, rq, usual, (span){ms}) : (span){ms};
}

static enum handover_key worse(enum handover_key a, enum handover_key b)
{
    return a > b ? a : b;
}

/* Returns true for a read that looks at each key on its own. A script, or SINTER, would combine a missing
 * item with those that are here. */
static bool may_miss(const struct command *c, struct key_words keys)
{
    if (c->asks == ASK_HERE_ONLY)
        return true;
    return (c->flags & CMD_READONLY) && !command_is_script(c) &&
           (c->asks != ASK_BY_KEYS || keys_count(keys) == 1);
}

/* Asks for all missing keys at once, so that the request has to wait only once. */
static enum handover_key look_for_keys(struct exec *x, const struct command *c, const struct request *rq,
                                       bool is_atomic)
{
    struct key_words keys = command_keys(c, rq);
    uint8_t room[COMMAND_KEY_ROOM], db = x->db;
    struct key target;
    bool reads = !is_atomic && may_miss(c, keys);
    enum handover_key worst = HANDOVER_HERE;

    if (c->flags & CMD_PUBSUB)
        return HANDOVER_HERE;
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        uint32_t i = keys_word(keys, n);
        struct slice key = command_key(c, rq, i, room);

        if (key.data != NULL)
            worst = worse(worst, handover_look_for(x, key, reads));
    }
    if (keys_target(x, c, rq, &target)) {
        x->db = target.db;
        worst = worse(worst, handover_look_for(x, key_slice(&target), false));
        x->db = db;
    }
    return worst;
}

/* EXEC may wait, because none of its commands has been executed yet. If it is split between nodes, it is not
 * atomic, unless it is a snapshot. */
static enum handover_key look_for_queued(struct exec *x, const struct command *exec, const struct request *rq)
{
    struct session *s = x->session;
    unsigned modes = s->modes;
    enum handover_key worst = HANDOVER_HERE;

    if (s->transaction == NULL)
        return HANDOVER_HERE;
    s->modes &= ~(unsigned)SESSION_MULTI;
    for (const struct queued *q = s->transaction->first; q != NULL; q = q->next) {
        IN_DB_OF(x, q);

        worst = worse(worst, look_for_keys(x, q->command, &q->request,
                                           s->gather == NULL || s->gather->snapshot != NULL));
    }
    for (const struct expected *e = s->transaction->expected; e != NULL; e = e->next)
        worst = worse(worst, handover_look_for(x, (struct slice){e->name, e->len}, true));
    if (worst == HANDOVER_COMES)
        handover_park(x, max_wait(x, exec, rq));
    s->modes = modes;
    return worst;
}

/* Returns true if the time of a BLPOP is over, or CLIENT UNBLOCK has ended it. It changes nothing, so its
 * lists must not be given up although they have not arrived yet. But GETLEASE, and XREAD without BLOCK, would
 * report a missing key instead of a timeout. */
static bool only_times_out(const struct exec *x, const struct command *c, const struct request *rq)
{
    return (c->flags & CMD_BLOCKING) && session_waits_no_more(x->session) &&
           ((wait_is_wanted(c, rq) && c->writes != WRITES_TIME) || !request_names_unevictable_key(x, c, rq));
}

/* Many memcached clients give up a server after half a second (remote/ask/outage.h). But they may not notice
 * that a quiet write has failed, and an error for `gat` would hide the other keys, so these keep waiting. */
static bool is_impatient_write(struct exec *x, const struct command *c, const struct request *rq)
{
    return x->session->dialect == DIALECT_MEMCACHE && (command_flags(c, rq) & CMD_WRITE) &&
           !(x->session->binary ? binary_is_quiet(rq) : memcache_noreply(rq)) && c->asks == ASK_BY_KEYS &&
           keys_count(command_keys(c, rq)) == 1 && !request_names_unevictable_key(x, c, rq);
}

static enum handover_key look_for_request(struct exec *x, const struct command *c, const struct request *rq)
{
    enum handover_key worst = look_for_keys(x, c, rq, false);
    uint8_t room[COMMAND_KEY_ROOM];

    if (worst == HANDOVER_COMES && is_impatient_write(x, c, rq))
        worst = handover_limit_write(x, command_key(c, rq, keys_word(command_keys(c, rq), 0), room));
    if (worst == HANDOVER_COMES)
        handover_park(x, max_wait(x, c, rq));
    return worst;
}

bool handover_ready(struct exec *x, const struct command *command, const struct request *rq)
{
    enum handover_key worst;
    bool will_repeat;

    if (!x->worker->routes.routes->pulls || only_times_out(x, command, rq))
        return true;
    worst =
        command->asks == ASK_BY_QUEUE ? look_for_queued(x, command, rq) : look_for_request(x, command, rq);
    will_repeat = worst > HANDOVER_COMES && hints_note(x, command, rq);
    if (worst == HANDOVER_NO_ROOM)
        move_refuse(x, rq);
    else if (worst == HANDOVER_LATE)
        refuse_request(x, rq, "CLUSTERDOWN",
                       "a kept key is still at its previous node, which does not answer; nothing was done");
    else if (worst == HANDOVER_UNREACHABLE)
        forward_tell_unreached(x, rq, will_repeat);
    return worst == HANDOVER_HERE;
}
