/* keep_advice.h - tells the operator that keep-memory is used up, or that kept keys have no replica. */
#ifndef CORRAL_KEEP_ADVICE_H
#define CORRAL_KEEP_ADVICE_H

#include "server/store/store.h"

struct server;

enum { KEEP_ADVICE_MAX = 256 };

/* Writes the advice, or "" if there is none. */
void keep_advice(const struct store *store, instant now, char text[KEEP_ADVICE_MAX]);
/* The same for kept keys that have been unprotected for some time, although the node has standby. */
void keep_advice_on_replica(struct server *server, instant steady, char text[KEEP_ADVICE_MAX]);

#endif
