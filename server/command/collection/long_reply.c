#include "server/command/collection/long_reply.h"

#include <stdlib.h>

#include "server/core/state.h"
#include "server/net/group_io.h"
#include "server/push/park.h"

enum { SHORT_BYTES = 4 * 1024, PIECE_BYTES = 128 * 1024, LOCKED_BYTES = 4 << 20 };

struct long_rest {
    struct producer producer; /* must be the first member, because the session has a pointer to it */
    long_reply_some *some;
    alignas(16) uint8_t rest[];
};

static size_t piece(const struct exec *x)
{
    return x->out->len + PIECE_BYTES;
}

static bool more(struct exec *x, struct producer *producer)
{
    struct long_rest *r = (struct long_rest *)producer;

    return r->some(x, r->rest, piece(x));
}

static void end(struct producer *producer)
{
    struct long_rest *r = (struct long_rest *)producer;

    blob_unpin(&r->producer.blob);
    free(r);
}

void long_reply(struct exec *x, struct blob *blob, long_reply_some *some, void *rest, size_t size)
{
    bool takes_turns = blob != NULL && exec_may_park(x) && !x->scripted && x->session->replies == REPLY_ON;
    size_t most = SIZE_MAX;
    struct long_rest *r;

    if (blob != NULL) {
        if (!some(x, rest, x->out->len + SHORT_BYTES))
            return;
        /* Other clients must not wait for a long reply. This only sends, so it may be done while the shard is
         * locked. */
        group_io_send(x->worker->group_io);
    }
    if (takes_turns)
        most = piece(x);
    else if (blob != NULL && x->out == x->worker->growth.queued_out && x->session->producer == NULL)
        most = x->out->len + LOCKED_BYTES;
    if (!some(x, rest, most))
        return;
    if ((r = malloc(sizeof *r + size)) == NULL) {
        x->out->failed = true;
        return;
    }
    *r = (struct long_rest){.producer = {.more = more, .free = end, .held = sizeof *r + size, .blob = blob},
                            .some = some};
    memcpy(r->rest, rest, size);
    blob_pin(blob);
    x->session->producer = &r->producer;
}
