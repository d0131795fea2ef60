#include "server/command/admission/disk_admission.h"

#include <stdio.h>

#include "server/aof/aof.h"
#include "server/client/scripts.h"
#include "server/client/state.h"
#include "server/client/transaction.h"
#include "server/command/refuse.h"
#include "server/push/park.h"

enum { LOOK_MS = 100 }; /* for a request that nothing wakes */

bool request_names_kept_key(const struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);
    uint8_t room[COMMAND_KEY_ROOM];

    for (uint32_t i = 0; i < keys_count(keys); i++) {
        if (store_keeps(x->store, x->db, command_key(command, rq, keys_word(keys, i), room)))
            return true;
    }
    return false;
}

static bool is_concerned(const struct exec *x, const struct command *c, const struct request *rq, bool all)
{
    return (command_flags(c, rq) & CMD_WRITE) && !scripts_declare_no_writes(x->server, c, rq) &&
           (all || request_names_kept_key(x, c, rq));
}

/* A transaction is looked at when EXEC comes. */
static bool writes(const struct exec *x, const struct command *c, const struct request *rq, bool all)
{
    const struct transaction *t = x->session->transaction;

    if (!(x->session->modes & SESSION_MULTI))
        return is_concerned(x, c, rq, all);
    for (const struct queued *q = t != NULL && c->asks == ASK_BY_QUEUE ? t->first : NULL; q != NULL;
         q = q->next) {
        if (is_concerned(x, q->command, &q->request, all))
            return true;
    }
    return false;
}

static bool waits(struct exec *x)
{
    const struct session *s = x->session;

    if (s->outcome != PARK_FRESH && since(x->steady, s->parked_first).ms >= AOF_PATIENCE_MS)
        return false;
    if (s->outcome == PARK_FRESH)
        counter_add(x->counters, aof_writes_delayed, 1);
    aof_wake_later(x->server->aof, s);
    return exec_park_early(x, (span){0}, after(x->steady, (span){LOOK_MS}), "the-disk");
}

bool disk_admits(struct exec *x, const struct command *c, const struct request *rq)
{
    char reason[AOF_REASON_MAX], text[AOF_REASON_MAX + 40];
    enum aof_room room;
    bool all;

    /* A request that already waits for an element has passed, and must keep its place in the queue. */
    if (x->session->pop != NULL || !writes(x, c, rq, true))
        return true;
    room = aof_room(x->server->aof, &all, reason);
    if (room == AOF_HAS_ROOM || !writes(x, c, rq, all))
        return true;
    if (room == AOF_BEHIND && waits(x))
        return false;
    counter_add(x->counters, aof_writes_refused, 1);
    snprintf(text, sizeof text, "Errors writing to the AOF file: %s",
             room == AOF_BEHIND ? "the disk is too slow" : reason);
    refuse_request(x, rq,
                   x->session->modes & SESSION_MULTI ? "EXECABORT Transaction discarded because of: MISCONF"
                                                     : "MISCONF",
                   text);
    return false;
}
