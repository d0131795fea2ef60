/* mget.c - MGET, which reads all its keys at one moment (atomic/one_moment.h). */
#include "server/command/atomic/one_moment.h"
#include "server/command/handlers.h"
#include "server/command/atomic/held_reply.h"
#include "server/command/pieces.h"
#include "server/command/value.h"
#include "server/core/hooks.h"
#include "server/herd/protect.h"

/* Writes the first piece of the reply to x->out, and what is left to `rest`. */
static void put_values(struct exec *x, const struct request *rq, struct read_set *set, struct out *rest)
{
    struct piece piece = piece_first(x, 0);
    bool is_for_link = pieces_are_for_link(x);
    struct out *first = x->out;
    struct key keys[KEYS_AT_ONCE];

    for (uint32_t i = 1; i < rq->argc && x->session->parked == PARK_NOT && !rest->failed;) {
        uint32_t n = moment_fetch(x, rq, i, set, keys);

        for (uint32_t k = 0; k < n && x->session->parked == PARK_NOT; k++) {
            if (is_for_link && piece_is_over(x, &piece))
                return; /* the reply will be discarded */
            if (piece_is_full(x, &piece))
                x->out = rest;
            if (x->gathered != NULL)
                hooks.put_answers_before(x);
            reply_value_of(x, &keys[k]);
        }
        i += n;
    }
    x->out = first;
}

static bool reply_values(struct exec *x, const struct request *rq, struct read_set *set)
{
    struct several_keys several;
    struct out rest = {0};
    bool holds;

    protect_begin(x, &several);
    reply_array(x, rq->argc - 1 + (x->gathered != NULL ? hooks.answers_elsewhere(x) : 0));
    put_values(x, rq, set, &rest);
    if (x->gathered != NULL && x->session->parked == PARK_NOT)
        hooks.put_answers_left(x);
    holds = moment_holds(x, rq, set) || x->session->parked != PARK_NOT;
    if (!holds) { /* no load has begun yet, because protect_end() does this */
        x->several_keys = NULL;
        if (x->gathered != NULL)
            hooks.rewind_answers(x);
        out_cut(x->out, several.mark, several.pins);
    }
    if (holds && !protect_end(x, &several) && (rest.len > 0 || rest.failed))
        held_reply_send(x, &rest);
    else if (rest.cap > 0 || rest.failed)
        out_free(&rest);
    return holds;
}

void cmd_mget(struct exec *x, struct request *rq)
{
    read_at_one_moment(x, rq, reply_values);
}
