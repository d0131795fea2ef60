/* link_inside.h - shared only by the files of this folder */
#ifndef CORRAL_LINK_INSIDE_H
#define CORRAL_LINK_INSIDE_H

#include "server/nodes/control/routes.h"
#include "server/nodes/remote/link/link.h"

enum { LINK_ENDING_MS = 200 /* how long an ending link waits for its answers */ };

/* Begins to connect to this member. */
void link_connect(struct link *link, const struct view_member *member);
/* Closes the connection. Only what this node knows about the other one remains. */
void link_take_down(struct link *link);
/* Sends the queued frames, as far as the socket takes them. */
void link_send_frames(struct link *link);
/* Handles the bytes that a script has left. Returns false if the link has ended. */
bool link_read_kept(struct link *link);
/* Asks the other node to hand back the requests that wait there, so that the next link can send them. */
void calls_withdraw_parked(struct link *link);

#endif
