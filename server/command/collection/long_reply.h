/* long_reply.h - sends the members of a large collection piece by piece, while the client reads them.
 *
 * Otherwise, twenty clients that read a collection of a million members at once would need as much memory as
 * twenty such collections, and all other clients would have to wait while the reply is written.
 *
 * The reply shows the collection as it was at the moment of the request. It has a pin on the blob with the
 * collection, and a client that changes a pinned collection gets a copy (writing_own() in access.c).
 *
 * The reply is written at once if the collection is small, in a transaction or a script, and if the client
 * has turned replies off. But the store cannot make room while the shard is locked. So after some megabytes,
 * command_run_queued() writes the rest. */
#ifndef CORRAL_COMMAND_COLLECTION_LONG_REPLY_H
#define CORRAL_COMMAND_COLLECTION_LONG_REPLY_H

#include "server/core/exec.h"

/* Replies with the next members until `out` has `most` bytes, and updates `rest`, which says what is left.
 * Returns false if these were the last members. */
typedef bool long_reply_some(struct exec *x, void *rest, size_t most);

/* Replies with all members that `rest` describes. `blob` is the memory of the collection, or NULL if the
 * collection is small. No other thread may change it during the call. `rest` has `size` bytes. It is copied
 * if the client gets several pieces, so it must not contain pointers to itself or to the stack. */
void long_reply(struct exec *x, struct blob *blob, long_reply_some *some, void *rest, size_t size);

/* Like reply_bulk(), but inlined, because its calls would take much of the time of a long reply. */
static inline void reply_one_of_many(struct exec *x, struct slice text)
{
    uint8_t *to = out_room(x->out, RESP_BULK_MAX(text.len));

    if (to == NULL)
        return;
    to = resp_put_bulk_header(to, text.len);
    out_commit(x->out, resp_put_eol(text.len > 0 ? mempcpy(to, text.data, text.len) : to));
}

#endif
