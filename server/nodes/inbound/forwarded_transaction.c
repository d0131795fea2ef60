#include "server/nodes/inbound/forwarded_transaction.h"

#include <stdlib.h>

#include "server/command/handlers.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/nodes/inbound/peer_commands.h"
#include "server/nodes/remote/gather/expected.h"
#include "server/nodes/remote/locks/lock_share.h"
#include "server/nodes/remote/snapshot/snapshot_share.h"
#include "server/nodes/remote/transaction_frame.h"
#include "server/request/batch_run.h"
#include "server/request/dispatch.h"
#include "server/request/origin_writes.h"

enum { WORDS_AT_FIRST = 64 };

/* Reads the words of one command. `rq->argv` grows if necessary. Returns false if the command is
 * malformed, or if memory is short. */
static bool read_part(struct slice part, struct request *rq, uint64_t *asker)
{
    for (;;) {
        enum parse_status status = peer_request_decode(part, rq, asker);
        struct slice *more;

        if (status != PARSE_ARGV_FULL)
            return status == PARSE_DONE && rq->argc > 0;
        if ((more = realloc(rq->argv, rq->argc * sizeof *more)) == NULL)
            return false;
        rq->argv = more;
        rq->argv_max = rq->argc;
    }
}

/* Adds a command to the transaction. Its own reply ("QUEUED") is removed, but an error stays. Returns
 * false if there was an error. */
static bool queue_part(struct exec *x, const struct request *rq)
{
    const struct command *command = command_row(command_find(rq->argv[0]), rq);
    unsigned modes = atomic_load_explicit(&x->server->modes, memory_order_relaxed);
    size_t mark = out_mark(x->out);

    if (command == NULL || !command_arity_ok(command->arity, rq->argc) ||
        (!peer_command_is_for_nodes(command, rq) && command->handler != cmd_select)) {
        reply_error(
            x, "EXECABORT the node that has the keys does not know a command of the transaction, or does "
               "not do it for others");
        return false;
    }
    if ((modes & SERVER_ORIGINS) && !origins_may_queue(x, command, rq))
        return false;
    transaction_queue(x, command, rq);
    if (x->session->transaction->is_aborted)
        return false;
    out_rollback(x->out, mark);
    return true;
}

static bool queue_all(struct exec *x, struct slice body, struct share_terms *terms)
{
    struct request rq = {.argv = malloc(WORDS_AT_FIRST * sizeof *rq.argv), .argv_max = WORDS_AT_FIRST};
    struct slice part;
    bool ok = rq.argv != NULL;

    while (ok && peer_next_part(&body, &part)) {
        if (!(ok = read_part(part, &rq, &x->asked->writer)))
            x->asked->status = PEER_OVERLOADED;
        else if (transaction_frame_is_mark(&rq))
            continue;
        else if (share_read_terms(&rq, terms))
            x->session->transaction->is_share = true;
        else if (!expected_take(x, &rq, &ok))
            ok = queue_part(x, &rq);
        else if (!ok)
            x->asked->status = PEER_OVERLOADED;
    }
    free(rq.argv);
    return ok;
}

void inbound_transaction(struct exec *x, const struct entry *frame)
{
    struct slice word = slice_of("exec");
    struct entry exec = {.request = {.argv = &word, .argc = 1, .argv_max = 1},
                         .status = PARSE_DONE,
                         .command = command_find(word),
                         .begin = frame->begin,
                         .end = frame->end};
    struct session *s = x->session;
    bool needs_joint_node =
        x->asked->has_waited && s->transaction != NULL && s->transaction->needs_joint_node;
    struct share_terms terms = {0};
    struct out digests = {0};

    /* removes the commands that were queued before the transaction had to wait */
    transaction_end(x->server, s);
    if (transaction_of(s) == NULL) {
        x->asked->status = PEER_OVERLOADED;
        return;
    }
    transaction_begin(s);
    s->transaction->needs_joint_node = needs_joint_node;
    x->backing = NULL;
    if (queue_all(x, frame->request.data, &terms)) {
        for (const struct queued *q = s->transaction->first; x->asked->is_running && q != NULL; q = q->next)
            lock_share_note(x->asked, q->command, &q->request, &digests);
        if (x->declares)
            (void)batch_declare(x, &exec);
        if (s->transaction->is_share)
            share_serve(x, &terms, &exec, entry_run);
        else
            entry_run(x, &exec);
    }
    if (digests.len > 0 && s->parked == PARK_NOT && x->asked->status == PEER_OK)
        lock_share_leave(x->worker, x->asked, &digests);
    out_free(&digests);
    if (s->parked == PARK_NOT)
        transaction_end(x->server, s);
}
