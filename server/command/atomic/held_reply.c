#include "server/command/atomic/held_reply.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/command/pieces.h"
#include "server/core/session.h"

struct held_reply {
    struct producer producer; /* must be the first member, because the session has a pointer to it */
    struct out rest;
    struct out_place place;
};

/* Returns the offset in the buffer at which the next piece ends. */
static size_t end_of_piece(const struct out *rest, struct out_place place)
{
    size_t end = MIN(place.at + PIECE_BYTES, rest->len), pinned = 0;

    for (size_t i = place.pin; i < rest->pins_len && rest->pins[i].at < end; i++) {
        pinned += rest->pins[i].bytes.len;
        if (pinned >= PIECE_BYTES)
            return rest->pins[i].at;
    }
    return end;
}

static bool more(struct exec *x, struct producer *producer)
{
    struct held_reply *r = (struct held_reply *)producer;

    out_share_until(x->out, &r->rest, &r->place, end_of_piece(&r->rest, r->place));
    return r->place.at < r->rest.len;
}

static void end(struct producer *producer)
{
    struct held_reply *r = (struct held_reply *)producer;

    out_free(&r->rest);
    free(r);
}

void held_reply_send(struct exec *x, struct out *rest)
{
    struct held_reply *r = rest->failed ? NULL : malloc(sizeof *r);

    if (r == NULL) {
        x->out->failed = true;
        out_free(rest);
        return;
    }
    *r = (struct held_reply){.producer = {.more = more,
                                          .free = end,
                                          .held = rest->cap + rest->pins_cap * sizeof *rest->pins,
                                          .rest = &r->rest},
                             .rest = *rest};
    x->session->producer = &r->producer;
}
