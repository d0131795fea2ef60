/* history.h - figures of this node in the last hour, for the status page, and whether one command or client
 * delays the others. There is one moment for each half minute. Worker 0 adds them; any thread may read them.
 */
#ifndef CORRAL_HISTORY_H
#define CORRAL_HISTORY_H

#include <stddef.h>
#include <stdint.h>

#include "server/base/clock.h"

struct server;
struct history;

enum { HISTORY_LEN = 120, HISTORY_MS = 30 * 1000 };

struct moment {
    int64_t seconds; /* Unix time at its end */
    uint64_t requests, hits, misses, evicted;
    uint64_t refused; /* writes that had no room */
    uint64_t spared;  /* reads that got a value which another client had loaded */
    uint64_t used;    /* memory, in bytes */
    uint64_t unread;  /* clients that were disconnected because they did not read their replies */
    uint64_t slow_us; /* 99 of 100 requests took at most this long, with the time that they waited for a
                         value; 0: not known */
};

/* Returns NULL if memory is short. */
struct history *history_new(void);
void history_free(struct history **history);
/* Call this often. It adds a moment when the time has come. */
void history_tick(struct server *server, instant steady);
/* Copies the moments, the oldest first, and returns their number. */
size_t history_read(struct server *server, struct moment out[HISTORY_LEN]);

/* Returns true if clients missed many keys in the last five minutes. */
bool history_misses_much(struct server *server);
enum { HISTORY_ADVICE_MAX = 200 };
/* Writes one sentence of advice if a command takes much time, or if clients do not read their replies.
 * Otherwise writes "". */
void history_advice(struct server *server, char text[HISTORY_ADVICE_MAX]);

#endif
