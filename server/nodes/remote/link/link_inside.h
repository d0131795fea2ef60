/* link_inside.h - shared only by the files of this folder */
#ifndef CORRAL_LINK_INSIDE_H
#define CORRAL_LINK_INSIDE_H

#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/link.h"

enum {
    LINK_ENDING_MS = 200,    /* how long an ending link waits for its answers */
    LINK_RETRY_MAX_MS = 500, /* between two attempts to connect */
};

static inline void link_listen_to(struct link *l, unsigned events)
{
    if (l->listens_to == events)
        return;
    l->listens_to = events;
    loop_change(l->links->worker->loop, l->fd, events, &l->source);
}

/* ---- link_socket.c ---- */

/* Begins the TCP connection. If that fails, returns false and sets errno. */
bool link_open_socket(struct link *l, const struct view_member *member);

/* ---- link_connect.c ---- */

/* Begins to connect to this member. */
void link_connect(struct link *link, const struct view_member *member);
/* The socket is connected, or has failed. Sends the first frame of the handshake. */
void link_on_connected(struct link *l);
/* Handles the other node's part of the handshake. */
bool link_on_challenge(struct link *l, const struct peer_header *h, struct slice body);
/* Continues the TLS handshake. Returns false if the link has ended. */
bool link_continue_seal(struct link *l);

/* ---- link.c ---- */

/* Closes the link because of an error, and sets when to connect again. The pause grows with each failure. */
void link_fail(struct link *l, const char *why);
/* Handles the events of the socket, in all states. */
void link_on_ready(struct loop_source *source, unsigned events);
/* Closes the connection. Only what this node knows about the other one remains. */
void link_take_down(struct link *link);
/* Sends the queued frames, as far as the socket takes them. */
void link_send_frames(struct link *link);
/* Handles the bytes that a script has left. Returns false if the link has ended. */
bool link_read_kept(struct link *link);

/* ---- call.c ---- */

/* Asks the other node to hand back the requests that wait there, so that the next link can send them. */
void calls_withdraw_parked(struct link *link);

#endif
