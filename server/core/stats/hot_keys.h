/* hot_keys.h - finds the keys that need the most time, bytes and requests, for HOTKEYS.
 *
 * There are two kinds of statistics. HOTKEYS START begins a *session*, as in redis 8.6, which measures time
 * and bytes. *Rates* are requests per second in the last complete window, as in Valkey 9.2. They are measured
 * while hotkeys-top-k is set, and for a few seconds after hot_keys_watch().
 *
 * Each worker has its own tables, and uses them only inside its batches. A worker that reads the tables of
 * all workers, or begins or ends a session, must be the only one that executes anything (CMD_EXCLUSIVE). */
#ifndef CORRAL_HOT_KEYS_H
#define CORRAL_HOT_KEYS_H

#include <stdint.h>

#include "cluster/slot.h"
#include "server/core/command.h"
#include "server/metrics/top_keys.h"

enum { HOT_KEYS_SESSION_MAX = 64 }; /* the most keys that a session returns */

/* The arguments of HOTKEYS START. */
struct hot_wanted {
    bool time, bytes;
    unsigned count;
    int64_t duration_ms; /* 0: until HOTKEYS STOP */
    uint32_t sample;     /* measure one request in this many */
    bool some_slots;
    uint64_t slots[SLOTS / 64]; /* one bit for each slot */
};

/* What all requests during a session needed, in nanoseconds and bytes. */
struct hot_totals {
    uint64_t ns, bytes;                   /* all requests */
    uint64_t selected_ns, selected_bytes; /* requests with a key in one of the wanted slots */
    uint64_t sampled_ns, sampled_bytes;   /* the part of these that was measured for single keys */
};

struct hot_session {
    struct hot_wanted wanted;
    bool known, active;
    int64_t began_unix_ms, began_ms; /* began_ms is on the steady clock */
    /* Inside hot_keys.c, the following fields are only correct after the session has ended. */
    int64_t lasted_ms;
    int64_t user_ms, system_ms; /* CPU time of the process */
};

struct hot_keys;

struct hot_keys *hot_keys_new(unsigned workers);
void hot_keys_free(struct hot_keys **hot_keys);
/* Call this after the options were read, or after one has changed. */
void hot_keys_apply(struct server *server);
/* Ends a session that has reached its duration, and hot_keys_watch(). Worker 0 calls this between two
 * batches. */
void hot_keys_tick(struct server *server, instant steady);

/* ---- called before and after each request, while SERVER_HOT_KEYS is set ---- */

struct hot_look {
    uint64_t began;
    size_t replied;
};
struct hot_look hot_keys_before(const struct exec *x);
void hot_keys_after(struct exec *x, const struct command *command, const struct request *rq,
                    const struct hot_look *look);
/* Instead of both, for a read that a near copy answers. It counts for the rates, because the key's node never
 * sees it. */
void hot_keys_copy_read(struct exec *x, const struct command *command, const struct request *rq);

/* ---- only while no other worker executes anything ---- */

/* Returns false if memory is short. */
bool hot_keys_start(struct exec *x, const struct hot_wanted *wanted);
void hot_keys_stop(struct exec *x);
void hot_keys_forget(struct exec *x); /* deletes the results of the session, and the rates */
struct hot_session hot_keys_session(const struct exec *x);
struct hot_totals hot_keys_totals(const struct exec *x);
/* Writes the keys that needed the most time or bytes to `out`, in descending order. `out` must have space for
 * HOT_KEYS_SESSION_MAX keys. Returns their number. */
unsigned hot_keys_heaviest(const struct exec *x, bool by_time, struct top_key *out);

/* Measures rates for the next few seconds, even if hotkeys-top-k is not set. The first ones are complete
 * after two seconds. */
void hot_keys_watch(struct exec *x);
/* Writes the keys with the most requests per second to `out`, in descending order, and at most `most` of
 * them. Returns their number. */
unsigned hot_keys_rates(const struct exec *x, struct top_key *out, unsigned most);

#endif
