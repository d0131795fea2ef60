/* protection_news.h - finds out for WAIT whether a client's writes of kept keys would survive a crash.
 *
 * If a node is protected (core/protection.h), its standby has all its committed changes. So the writes are
 * safe if the nodes that have them are protected at some moment after them, and have not failed in between.
 * Each worker asks the other nodes with the message PROTECTION, and its clients share the answers.
 *
 * Rules:
 * 1. This node must be protected now, the client's changes must be committed, and all slots must be served.
 * 2. Each other node must have said that it is protected. If the client has sent a write to that node since
 *    its last WAIT, or to a node that has passed writes on since then, only a question after the beginning of
 *    this WAIT counts. Otherwise, a recent one is enough, so a WAIT for local keys needs no message.
 * 3. A node that does not know the message is not protected.
 * 4. If the client has written at other nodes, and any node has crashed or lost a serving lease since then,
 *    the writes are in doubt. So are its writes at this node, if this one has lost a lease since.
 * 5. They stay in doubt until the client's next write, so that a repeated WAIT gets the same answer. */
#ifndef CORRAL_PROTECTION_NEWS_H
#define CORRAL_PROTECTION_NEWS_H

#include "server/core/hooks.h"
#include "server/nodes/control/routes.h"

struct protection_news; /* server->protection_news */

/* Returns NULL if memory is short. */
struct protection_news *protection_news_new(unsigned workers);
void protection_news_free(struct protection_news **news);

/* Returns the bit of a node in session->unconfirmed.nodes. */
static inline uint64_t protection_news_bit(const struct view_member *m)
{
    return UINT64_C(1) << (m->id.bytes[NODE_ID_BYTES - 1] & 63);
}
void protection_news_note_passing(const struct exec *x);
/* Call it when a write is sent to this member. NOBODY: to any number of nodes. */
static inline void protection_news_note_write(const struct exec *x, uint16_t member)
{
    struct unconfirmed_writes *u = &x->session->unconfirmed;

    if (x->asked != NULL)
        protection_news_note_passing(x);
    if (u->nodes == 0)
        u->since = x->steady;
    u->nodes |=
        member != NOBODY ? protection_news_bit(&x->worker->routes.routes->view->members[member]) : UINT64_MAX;
}

/* See hooks.writes_state. */
enum writes_state protection_news_state(struct exec *x, bool waits);
/* Wakes the clients for which there is news. Call it in each turn while worker->awaits_replicas is set. */
void protection_news_turn(struct worker *worker);
/* Notices crashes. Call it when the routes have changed. */
void protection_news_follow(struct server *server, const struct routes *before, const struct routes *now);

#endif
