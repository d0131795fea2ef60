/* origins_inside.h - struct origins, for the files of this folder and request/origin_reads.c. */
#ifndef CORRAL_ORIGIN_ORIGINS_PRIVATE_H
#define CORRAL_ORIGIN_ORIGINS_PRIVATE_H

#include "server/base/lock.h"
#include "server/origin/origin.h"
#include "server/origin/origins.h"
#include "server/origin/outcomes.h"

/* A key that is being loaded. A worker creates this struct. Afterwards only the origin thread uses it. */
struct fetch {
    struct job job; /* must be the first member */
    struct origins *origins;
    struct fetch *next, *prev; /* first in the inbox of the thread, then in its list of all fetches */
    uint64_t token;
    uint64_t dropped; /* the last drop of a group that this node knew when the request was sent */
    uint8_t db;
    size_t len;
    uint8_t name[];
};

enum { SECOND_MS = 1000 };

struct origins {
    struct loop_source source; /* must be the first member; belongs to the eventfd */
    int eventfd;
    struct server *server;
    struct loop *loop;
    struct timers timers;
    struct store_local *local;
    pthread_t thread;
    bool running; /* protected by options_lock */
    _Atomic bool stopping;
    _Atomic int64_t stop_by_ms;
    struct fetch *fetches; /* all running fetches; only the thread uses this list */
    /* protects the following fields; may be locked while a shard is locked, but no lock may follow */
    pthread_mutex_t lock;
    unsigned len;
    struct origin *all[ORIGIN_RULES_MAX];     /* one pin for each */
    struct origin *retired[ORIGIN_RULES_MAX]; /* old origins, until no other thread has a pin */
    struct fetch *inbox, *inbox_last;
    struct outcomes *outcomes;
    struct writes *writes;     /* has its own lock */
    _Atomic bool takes_writes; /* at least one rule allows writes */
};

/* ---- for the workers ---- */

/* Returns the origin of a key with a pin for the caller, or NULL if the key has none. */
struct origin *origins_match(const struct exec *x, uint8_t db, struct slice name);
/* Creates a fetch, and takes over one pin of `origin`. Returns NULL if memory is short; the caller then keeps
 * the pin. */
struct fetch *origins_fetch_new(struct origins *origins, struct origin *origin, const struct key *key);
void origins_fetch_free(struct fetch **fetch);
/* Gives the fetch to the origin thread. `token` belongs to the lease of the key. Removes an older outcome of
 * this key. */
void origins_submit(struct fetch *fetch, uint64_t token);
/* Removes the outcome of a key, because it is older than the reader, which must not get it. Call it while
 * the key's edit is open and its lease is taken, so that this is not the outcome for which the reader will
 * wait. */
void origins_forget(struct origins *origins, const struct key *key);
void origins_wake_thread(struct origins *origins);

/* Looks up a key without counting a hit. Returns false if the store has no item for it, in any state. */
bool origins_look(struct exec *x, const struct key *key, struct store_peek *peek);

/* Returns how long the lease for a key of this origin has to last. */
uint32_t origins_lease_ms(const struct origin *o);

/* ---- settle.c: storing the answers ---- */

/* A fetch has ended. Stores the value if the fetch still has the lease. If readers cannot see the result in
 * the store, leaves an outcome for them. Then wakes the clients that wait. */
void origins_settle(struct fetch *fetch, const struct answer *answer);

#endif
