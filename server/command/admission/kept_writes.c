#include "server/command/admission/kept_writes.h"

#include <stdio.h>

#include "server/aof/aof.h"
#include "server/core/hooks.h"
#include "server/core/pause.h"
#include "server/core/protection.h"
#include "server/core/scripts.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/command/refuse.h"
#include "server/journal/core/journal.h"
#include "server/push/park.h"
#include "server/store/eviction/moved.h"

/* ---- which requests are concerned ---- */

static bool is_kept(const struct exec *x, struct slice name)
{
    return store_keeps(x->store, x->db, name);
}

static bool may_be_unevictable(const struct exec *x, struct slice name)
{
    return store_may_be_unevictable(x->store, x->db, name);
}

static bool names_key(const struct exec *x, const struct command *command, const struct request *rq,
                      key_counts *counts)
{
    struct key_words keys = command_keys(command, rq);
    uint8_t room[COMMAND_KEY_ROOM];

    for (uint32_t i = 0; i < keys_count(keys); i++) {
        if (counts(x, command_key(command, rq, keys_word(keys, i), room)))
            return true;
    }
    return false;
}

bool request_names_kept_key(const struct exec *x, const struct command *command, const struct request *rq)
{
    return names_key(x, command, rq, is_kept);
}

bool request_names_unevictable_key(const struct exec *x, const struct command *command,
                                   const struct request *rq)
{
    return names_key(x, command, rq, may_be_unevictable);
}

/* Scripts, flushes and drops of groups also use keys that they do not name. */
static bool may_use_kept_key(const struct exec *x, const struct command *command, const struct request *rq)
{
    if (command_is_script(command) || (command_asks_all(command) && (command_flags(command, rq) & CMD_WRITE)))
        return true;
    return !(command->flags & CMD_PUBSUB) && names_key(x, command, rq, is_kept);
}

bool transaction_may_use_kept_key(struct exec *x)
{
    const struct transaction *t = x->session->transaction;

    for (const struct queued *q = t != NULL ? t->first : NULL; q != NULL; q = q->next) {
        IN_DB_OF(x, q);

        if (may_use_kept_key(x, q->command, &q->request))
            return true;
    }
    return false;
}

static bool is_concerned(const struct exec *x, const struct command *c, const struct request *rq,
                         key_counts *counts)
{
    return (command_flags(c, rq) & CMD_WRITE) && !scripts_declare_no_writes(x->server, c, rq) &&
           (counts == NULL || names_key(x, c, rq, counts));
}

bool request_writes_key(struct exec *x, const struct command *c, const struct request *rq, key_counts *counts)
{
    const struct transaction *t = x->session->transaction;

    if (x->session->pop != NULL)
        return false;
    if (!(x->session->modes & SESSION_MULTI))
        return is_concerned(x, c, rq, counts);
    for (const struct queued *q = t != NULL && c->asks == ASK_BY_QUEUE ? t->first : NULL; q != NULL;
         q = q->next) {
        IN_DB_OF(x, q);

        if (is_concerned(x, q->command, &q->request, counts))
            return true;
    }
    return false;
}

static bool is_overdue(const struct exec *x)
{
    const struct session *s = x->session;

    return s->outcome != PARK_FRESH && since(x->steady, s->parked_first).ms >= AOF_MAX_WAIT_MS;
}

static void refuse(struct exec *x, const struct request *rq, const char *code, const char *text)
{
    char words[64];

    snprintf(words, sizeof words, "%s%s",
             x->session->modes & SESSION_MULTI ? "EXECABORT Transaction discarded because of: " : "", code);
    refuse_request(x, rq, words, text);
}

/* ---- the file ---- */

/* If nothing wakes the request, it is tried again after `look`. */
static bool waits_for_disk(struct exec *x, span look)
{
    if (is_overdue(x))
        return false;
    if (exec_outcome(x) == PARK_FRESH)
        counter_add(x->counters, aof_writes_delayed, 1);
    aof_wake_later(x->server->aof, x->session);
    return exec_park_early(x, (span){0}, after(x->steady, look), "the-disk");
}

/* This wait only slows the writer down, so it must cause no timeout and lose no write. The requests behind
 * one that has waited do not wait again, and neither do those of a client that has closed its connection. */
static bool waits_for_compaction(struct exec *x)
{
    enum { WAIT_MS = 200 };
    const struct session *s = x->session;
    bool is_fresh = s->outcome == PARK_FRESH;
    span left = {WAIT_MS - (is_fresh ? 0 : since(x->steady, s->parked_first).ms)};

    return left.ms > 0 && !(is_fresh && x->woken) && !s->hung_up && waits_for_disk(x, left);
}

bool disk_admits(struct exec *x, const struct command *c, const struct request *rq)
{
    enum { LOOK_MS = 100 };
    char reason[AOF_REASON_MAX], text[AOF_REASON_MAX + 40];
    enum aof_room room;
    bool all;

    if (!request_writes_key(x, c, rq, NULL))
        return true;
    room = aof_room(x->server->aof, &all, reason);
    if (room == AOF_HAS_ROOM || !request_writes_key(x, c, rq, all ? NULL : is_kept))
        return true;
    if (room == AOF_TIGHT)
        return !waits_for_compaction(x);
    if (room == AOF_BEHIND && waits_for_disk(x, (span){LOOK_MS}))
        return false;
    counter_add(x->counters, aof_writes_refused, 1);
    snprintf(text, sizeof text, "Errors writing to the AOF file: %s",
             room == AOF_BEHIND ? "the disk is too slow" : reason);
    refuse(x, rq, "MISCONF", text);
    return false;
}

/* ---- a backup ---- */

/* Requests wait only at the node of their client, and only before they have begun. So the pause makes nothing
 * time out. Reads wait, too, because they can move keys to the joint node. */
bool backup_admits(struct exec *x, const struct command *c, const struct request *rq)
{
    const struct session *s = x->session;

    if (!pause_is_on_kept_keys(x->server, x->steady) || c == NULL || x->asked != NULL ||
        x->worker->finishing || s->outcome != PARK_FRESH ||
        (s->holding & HOLDS_OF_REQUEST & ~(unsigned)HOLDS_FORWARDS))
        return true;
    if (!(s->modes & SESSION_MULTI))
        return !may_use_kept_key(x, c, rq);
    return c->asks != ASK_BY_QUEUE || !transaction_may_use_kept_key(x);
}

/* ---- the standby ---- */

bool standby_refuses_writes(struct server *server)
{
    struct protection p;

    if (option_live(&server->options, min_replicas_to_write) == 0)
        return false;
    hooks.protection(server, &p);
    return p.gap != GAP_NONE;
}

void standby_update_mode(struct server *server, instant steady)
{
    bool is_set;

    if (steady.ms <= atomic_load_explicit(&server->standby_looked_ms, memory_order_relaxed))
        return;
    atomic_store_explicit(&server->standby_looked_ms, steady.ms, memory_order_relaxed);
    is_set = (atomic_load_explicit(&server->modes, memory_order_relaxed) & SERVER_STANDBY) != 0;
    if (is_set == (journal_is_behind(server->journal) || standby_refuses_writes(server)))
        return;
    if (is_set)
        atomic_fetch_and_explicit(&server->modes, ~(unsigned)SERVER_STANDBY, memory_order_relaxed);
    else
        atomic_fetch_or_explicit(&server->modes, SERVER_STANDBY, memory_order_relaxed);
}

/* Nothing wakes the write, because the standby needs more than LOOK_MS for such a backlog anyway. */
static bool waits_for_standby(struct exec *x)
{
    enum { LOOK_MS = 5 };

    if (is_overdue(x))
        return false;
    if (exec_outcome(x) == PARK_FRESH)
        counter_add(x->counters, standby_writes_delayed, 1);
    return exec_park_early(x, (span){0}, after(x->steady, (span){LOOK_MS}), "replicas");
}

bool standby_delays(struct exec *x, const struct command *c, const struct request *rq,
                    key_counts *is_kept_here)
{
    return journal_is_behind(x->server->journal) && !x->worker->finishing &&
           request_writes_key(x, c, rq, is_kept_here) && waits_for_standby(x);
}

bool standby_admits(struct exec *x, const struct command *c, const struct request *rq,
                    key_counts *is_kept_here)
{
    if (!request_writes_key(x, c, rq, is_kept_here))
        return true;
    if (!standby_refuses_writes(x->server)) {
        if (!journal_is_behind(x->server->journal) || x->worker->finishing)
            return true;
        if (waits_for_standby(x))
            return false;
    }
    counter_add(x->counters, standby_writes_refused, 1);
    refuse(x, rq, "NOREPLICAS", NOREPLICAS_TEXT);
    return false;
}
