#include "server/command/pieces.h"

#include "server/core/state.h"
#include "server/herd/protect.h"
#include "server/push/park.h"

enum { PIECE_NS = 300 * 1000 }; /* how long a piece may keep other clients waiting */

/* The rest of a request. It has its own copy of the keys, because the bytes of the request are already
 * gone. */
struct rest {
    struct producer producer; /* must be the first member, because the session has a pointer to it */
    struct blob *blob;        /* the memory that contains this struct */
    const struct pieces_kind *kind;
    struct request request; /* contains only the keys */
    uint32_t next, keys, hits;
    struct slice names[]; /* followed by the bytes of the keys */
};

static size_t size_of_piece(const struct exec *x)
{
    return x->out->len + x->out->pinned_bytes + PIECE_BYTES;
}

bool pieces_are_for_link(const struct exec *x)
{
    return x->asked != NULL && x->out == &x->worker->out;
}

struct piece piece_first(const struct exec *x, uint32_t keys)
{
    enum { FEW = 32 };
    unsigned modes = atomic_load_explicit(&x->server->modes, memory_order_relaxed);
    bool takes_turns = exec_may_park(x) && x->session->replies == REPLY_ON && !protect_on(x) &&
                       (modes & (SERVER_CLUSTER | SERVER_ORIGINS)) == 0;
    struct piece piece = {.is_all = !takes_turns, .max_bytes = size_of_piece(x), .until_ns = INT64_MAX};

    if (pieces_are_for_link(x) && x->gathered == NULL) {
        piece.is_all = false;
        piece.max_bytes = x->out->len + x->out->pinned_bytes + x->worker->reply_max + 1;
    }
    if (takes_turns && keys > FEW)
        piece.until_ns = clock_ticks_ns() + PIECE_NS;
    return piece;
}

bool piece_is_over(const struct exec *x, const struct piece *piece)
{
    return piece_is_full(x, piece) ||
           (x->worker->growth.stops_answer && !piece->is_all && pieces_are_for_link(x)) ||
           (!piece->is_all && piece->until_ns != INT64_MAX && clock_ticks_ns() >= piece->until_ns);
}

/* Writes the next piece. The request must not start to wait in the middle of a reply, even if a new rule
 * would demand it. So it runs as if it was alone. */
static bool more(struct exec *x, struct producer *producer)
{
    struct rest *r = (struct rest *)producer;
    struct piece piece = {.max_bytes = size_of_piece(x), .until_ns = clock_ticks_ns() + PIECE_NS};

    x->first_key = (struct key){0};
    x->no_touch = (x->session->modes & SESSION_NO_TOUCH) != 0;
    x->alone = true;
    r->next = r->kind->some(x, &r->request, r->next, &piece, &r->hits);
    x->alone = false;
    x->no_touch = false;
    if (r->next < r->request.argc)
        return true;
    if (r->kind->end != NULL)
        r->kind->end(x, r->keys, r->hits);
    return false;
}

static void end(struct producer *producer)
{
    struct blob *blob = ((struct rest *)producer)->blob;

    blob_unpin(&blob);
}

static struct rest *rest_of(const struct request *rq, uint32_t from)
{
    uint32_t keys = rq->argc - from;
    size_t bytes = sizeof(struct rest) + keys * sizeof(struct slice);
    struct blob *blob;
    struct rest *r;
    uint8_t *at;

    for (uint32_t i = from; i < rq->argc; i++)
        bytes += rq->argv[i].len;
    if ((blob = blob_new(bytes)) == NULL)
        return NULL;
    r = (struct rest *)(void *)blob->data;
    *r = (struct rest){.producer = {.more = more, .free = end, .held = bytes},
                       .blob = blob,
                       .request = {.argv = r->names, .argc = keys, .argv_max = keys}};
    at = (uint8_t *)&r->names[keys];
    for (uint32_t i = 0; i < keys; i++) {
        struct slice name = rq->argv[from + i];

        r->names[i] = (struct slice){at, name.len};
        if (name.len > 0)
            memcpy(at, name.data, name.len);
        at += name.len;
    }
    return r;
}

void pieces_go_on(struct exec *x, const struct request *rq, uint32_t from, uint32_t hits,
                  const struct pieces_kind *kind)
{
    struct rest *r;

    if (pieces_are_for_link(x))
        return;
    if ((r = rest_of(rq, from)) == NULL) {
        x->out->failed = true;
        return;
    }
    r->kind = kind;
    r->keys = rq->argc - 1;
    r->hits = hits;
    x->session->producer = &r->producer;
}
