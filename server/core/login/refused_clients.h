/* refused_clients.h - tells the operator about clients that are locked out, and how to let them in.
 *
 * Many libraries turn each error into a miss, so the application only gets slower, and reports nothing. Any
 * thread may call these functions. They take server->options_lock. */
#ifndef CORRAL_REFUSED_CLIENTS_H
#define CORRAL_REFUSED_CLIENTS_H

#include "server/base/clock.h"

struct server;

enum refused_for {
    REFUSED_NO_LOGIN,
    REFUSED_NO_TRUSTED_USER,
    REFUSED_NO_RIGHT,
    REFUSED_PROTECTED_MEMCACHED,
    REFUSED_PROTECTED_RESP,
    REFUSED_REASONS
};

/* The recent refusals for one reason. It begins as zeros. */
struct refused_clients {
    uint64_t count;
    instant last, logged; /* on the steady clock */
    char address[56];     /* of the last client */
};

/* Counts a refusal, and logs at most one line a minute for each reason. */
void refused_clients_note(struct server *server, enum refused_for reason, const char *address,
                          instant steady);

enum { REFUSED_ADVICE_MAX = 300 };
/* Returns false if no client was refused for this reason in the last ten minutes. */
bool refused_clients_advice(struct server *server, enum refused_for reason, instant steady, bool names_client,
                            char text[REFUSED_ADVICE_MAX]);

#endif
