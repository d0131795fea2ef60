/* client.h - declares the subcommands of CLIENT that connection.c lists but does not contain. */
#ifndef CORRAL_CLIENT_H
#define CORRAL_CLIENT_H

#include "server/core/exec.h"

command_handler client_tracking, client_trackinginfo, client_caching, client_getredir;
command_handler client_pause, client_unpause, client_unblock, client_no_evict, client_no_touch;
command_handler client_maint_notifications, client_polling;

/* Returns the word of CLIENT TRACKING with the id behind REDIRECT, or 0. */
uint32_t client_redirect_word(const struct request *rq);
/* If another node has that client, the request gets this data: 8 the mark of the node   8 its post_address */
enum { CLIENT_LISTENER_BYTES = 16 };

#endif
