/* pieces.h - sends the values of many keys in several pieces, so that other clients need not wait.
 *
 * Copying ten thousand values takes ten milliseconds, and all other clients of the worker would have to wait
 * for it. So a long reply is continued by a producer (session.h). The keys are then read at different
 * moments, which memcached's `get` allows. MGET reads them all at once (held_reply.h).
 *
 * The whole reply is written at once if one of the keys could make the request wait or send it to another
 * node: with rules of herd-protect, with origins, or in a cluster. The same is true in a transaction, and if
 * the client has turned replies off. */
#ifndef CORRAL_COMMAND_PIECES_H
#define CORRAL_COMMAND_PIECES_H

#include "server/core/exec.h"

enum { PIECE_BYTES = 256 * 1024 };

struct piece {
    bool is_all;      /* no limit: the piece contains all remaining keys */
    size_t max_bytes; /* the piece ends when this many bytes wait to be sent */
    int64_t until_ns;
};

struct pieces_kind {
    /* Replies with the values of the keys from argument `from` on, until piece_is_over(), but of at least one
     * key. Returns the first argument that is left, and adds the number of hits to *hits. */
    uint32_t (*some)(struct exec *x, const struct request *rq, uint32_t from, const struct piece *piece,
                     uint32_t *hits);
    void (*end)(struct exec *x, uint32_t keys, uint32_t hits); /* called after the last key; may be NULL */
};

/* Returns true if the reply goes to another node. The buffer of a link has no limit, because it must not
 * fail. Instead, a reply that is longer than worker->reply_max is discarded in the end. So its rest is not
 * written. */
bool pieces_are_for_link(const struct exec *x);
/* Returns the first piece of a request with this many keys. If there are only a few keys, the piece ends only
 * because of its size. */
struct piece piece_first(const struct exec *x, uint32_t keys);
bool piece_is_over(const struct exec *x, const struct piece *piece);
/* The same, but only looks at the size, which takes no time. Call it after each value, because values may be
 * large. */
static inline bool piece_is_full(const struct exec *x, const struct piece *piece)
{
    return !piece->is_all && x->out->len + x->out->pinned_bytes >= piece->max_bytes;
}
/* Call this if the first piece ended before argument `from`. A producer then sends the remaining keys. */
void pieces_go_on(struct exec *x, const struct request *rq, uint32_t from, uint32_t hits,
                  const struct pieces_kind *kind);

#endif
