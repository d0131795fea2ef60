/* delayed_reads.c - lets forwarded reads wait while their long values are unpacked; request/long_reads.h.
 *
 * Such a read keeps its place among its client's requests like any other one that waits. But the asking node
 * gets no PARKED, because it would then take longer to give up on this node if it froze. */
#include "server/nodes/inbound/inbound_inside.h"

#include <utlist.h>

#include "server/nodes/remote/link/link.h"

static bool follows(const struct asked *asked)
{
    return asked->header.marks & (PEER_IN_ROUND | PEER_FOLLOWS);
}

/* A delay could cost a pipeline another round trip; round_order.h. */
static bool is_pipelined(const struct batch *b, const struct asked *asked)
{
    return follows(asked) || (asked + 1 < b->asked + b->len && follows(asked + 1));
}

static bool are_few_delayed(const struct worker *w)
{
    enum { DELAYED_MAX = 16 };
    const struct remote_request *remote = w->links->inbound->delayed;

    for (unsigned i = 1; remote != NULL && i < DELAYED_MAX; i++)
        remote = remote->next_delayed;
    return remote == NULL;
}

/* Requests that have to wait need the places more. And delayed reads are answered even if the other node does
 * not read, so only a few may add to the memory of its link. */
static bool has_room(const struct worker *w, const struct inbound *inbound)
{
    return inbound->waiting_len < (uint32_t)option_live(w->exec.options, cluster_guests_max) / 2 &&
           are_few_delayed(w);
}

bool inbound_delay(struct worker *w, struct inbound *inbound, const struct entry *e,
                   const struct asked *asked)
{
    struct remote_request *remote = request_of(inbound->spare);

    if (is_pipelined(w->batch, asked) || !has_room(w, inbound) ||
        (remote->read = long_read_begin(w, e)).ticket == 0)
        return false;
    DL_APPEND2(w->links->inbound->delayed, remote, prev_delayed, next_delayed);
    return true;
}

bool inbound_end_delay(struct conn *c)
{
    struct remote_request *remote = request_of(c);

    if (!inbound_is_delayed(c))
        return false;
    DL_DELETE2(c->worker->links->inbound->delayed, remote, prev_delayed, next_delayed);
    remote->read.ticket = 0;
    return true;
}

void inbound_unpack(struct worker *w)
{
    for (struct remote_request *remote = w->links->inbound->delayed;
         remote != NULL && !long_read_go_on(w, &remote->read); remote = remote->next_delayed)
        conn_wake_later(&remote->conn, PARK_WOKEN);
}

bool inbound_has_work(const struct worker *w)
{
    return w->links->inbound->delayed != NULL;
}
