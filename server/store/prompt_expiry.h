/* prompt_expiry.h - makes the store remove expired items soon, for clients that wait for their events. */
#ifndef CORRAL_STORE_PROMPT_EXPIRY_H
#define CORRAL_STORE_PROMPT_EXPIRY_H

#include "server/store/store.h"

enum { PROMPT_EXPIRY_MS = 500 };

/* If it is on, a segment with expired items is walked at least once in PROMPT_EXPIRY_MS; see expiry.c. */
void store_set_prompt_expiry(struct store *store, bool on);

#endif
