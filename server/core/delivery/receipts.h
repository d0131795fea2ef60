/* receipts.h - lets a reply wait until the messages that its request has caused have arrived.
 *
 * A batch that sends invalidations, or messages to other nodes, opens a *receipt*. Each of these messages
 * pins it until its client's buffer has it, or until the other node has confirmed it or is given up. Receipts
 * are numbered, and a number is *confirmed* when no receipt up to it is open. Replies wait for such a number
 * (net/withheld.h), so a pipeline goes on meanwhile, and waits only once.
 *
 * A key is no longer tracked once its invalidation has left, but the next write of that key must not be
 * acknowledged before it arrives either. So a small table has the last receipt for the hash of each key.
 *
 * Any thread may call these functions, under any lock. */
#ifndef CORRAL_RECEIPTS_H
#define CORRAL_RECEIPTS_H

#include <pthread.h>
#include <stdatomic.h>

#include "protocol/bytes.h"
#include "server/base/clock.h"

struct server;
struct worker;

enum {
    RECEIPTS_KEYS = 4096,
    /* How long replies wait for a silent node. With the time to wake up, this stays below 250 ms. */
    RECEIPTS_WAIT_MS = 230
};

struct receipt {
    struct server *server;
    _Atomic uint32_t pins;
    uint64_t number;             /* 0 with `watcher` */
    struct worker *watcher;      /* see receipt_new_watched() */
    struct held_receipt *causes; /* stay open as long as this one */
    struct receipt *prev, *next;
};

struct receipts {
    pthread_mutex_t lock;
    struct receipt *open; /* the oldest one is the first */
    _Atomic uint64_t last, confirmed;
    _Atomic uint64_t of_all_keys;
    _Atomic uint64_t of_key[RECEIPTS_KEYS]; /* a number, and more bits of the key's hash */
    _Atomic bool is_ending;                 /* the workers are being freed */
};

/* The part of each worker. */
struct worker_receipts {
    struct receipt *of_batch; /* or NULL; push_flush() unpins it */
    struct receipt *cause;    /* while the worker passes a message on: the receipt of that message */
    uint64_t awaited;         /* the replies that are being written wait for this number */
    bool is_congested;        /* many messages wait, so the client's next requests have to wait, too */
    uint64_t seen;            /* the confirmed number for which withheld replies were last released */
};

static inline bool receipts_are_open(const struct receipts *all)
{
    return all->confirmed != all->last;
}

/* These two return a receipt with one pin, or NULL if memory is short. The second one has no number, so it
 * holds up no replies. Its worker is woken when a single pin is left. */
struct receipt *receipt_new(struct server *server);
struct receipt *receipt_new_watched(struct worker *watcher);
/* Both accept NULL. */
struct receipt *receipt_pin(struct receipt *receipt);
void receipt_unpin(struct receipt **receipt);

/* Returns the receipt for the messages that the worker sends now, without a new pin. Returns NULL if `worker`
 * is NULL, or if memory is short. */
struct receipt *receipts_current(struct worker *worker);
/* Lets the replies of the current request wait for the messages of its batch. `worker` may be NULL here and
 * in the next two functions. */
void receipts_await_batch(struct worker *worker);
/* The worker sends a message about this key. */
void receipts_note_key(struct worker *worker, struct slice name);
/* Lets the replies wait for all messages about this key. */
void receipts_await_key(struct worker *worker, struct slice name);
/* Returns the number for which they would wait, or 0 if all these messages have arrived. */
uint64_t receipts_of_key(struct receipts *all, struct slice name);
/* Lets the replies wait for this number, which may be 0. */
void receipts_await(struct worker *worker, uint64_t number);
/* All receipts so far may be about any key. */
void receipts_note_all_keys(struct server *server);
/* Returns the number for which the worker's replies since the last call have to wait, or 0. */
uint64_t receipts_take_awaited(struct worker *worker);

/* Receipts that wait until another node has confirmed a position in what it was sent. */
struct held_receipt {
    struct receipt *receipt;
    uint64_t position;
    instant until; /* only for the owner of the list */
    struct held_receipt *prev, *next;
};
/* Positions must not decrease. `receipt` may be NULL. */
void receipts_hold(struct held_receipt **list, struct receipt *receipt, uint64_t position, instant until);
/* Unpins the receipts up to this position. */
void receipts_release(struct held_receipt **list, uint64_t position);

#endif
