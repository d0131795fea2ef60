/* walk.h - goes through all items, or through all of something else, for one client.
 *
 * A walk over millions of items takes a second. So it is done in small steps, by the producer of a reply
 * (session.h). Between the steps, the worker serves its other clients, and requests that must run alone can
 * close the gate. The next request of the same client has to wait until the walk ends. In a transaction, or
 * if the client has turned replies off, the whole walk is done at once. */
#ifndef CORRAL_COMMAND_WALK_H
#define CORRAL_COMMAND_WALK_H

#include "server/core/exec.h"

struct walk;

struct walk_kind {
    /* Does one step of the walk. Returns true at the end. If `step` is NULL, the walk goes through the items
     * of the store, and uses the functions below. */
    bool (*step)(struct walk *walk);
    /* Called for each item of the walk's database. The shard is locked, so this function must not call the
     * store. */
    void (*visit)(struct walk *walk, const struct scan_item *item);
    /* returns true if the walk can end early; NULL: it never can */
    bool (*has_enough)(const struct walk *walk);
    void (*answer)(struct exec *x, struct walk *walk); /* called at the end of the walk to write the reply */
    /* called before the walk is freed, even if there was no reply; may be NULL */
    void (*end)(struct walk *walk);
};

struct walk {
    struct producer producer; /* must be the first member, because the session has a pointer to it */
    const struct walk_kind *kind;
    uint64_t cursor;
    unsigned again;       /* how often the walk starts again after its end */
    uint8_t db;           /* the number that the store uses for the database */
    size_t step;          /* number of buckets that are visited under one lock */
    bool grows;           /* the step doubles while nothing is found, up to the usual size */
    int64_t count;        /* number of listed keys, or of what else `visit` counts */
    struct blob **listed; /* the keys that walk_list() has written, in blocks that need not be copied again */
    size_t listed_len, listed_cap;
    size_t last_len;     /* number of bytes in the last block */
    size_t bytes, limit; /* allocated bytes of all blocks, and the limit for replies */
    /* `failed`: the walk had to give up; `over`: it did so because `limit` was reached */
    bool failed, over;
};

/* Allocates a struct of `size` bytes that begins with a struct walk. All other bytes are zero. If there is no
 * memory, returns NULL, and the connection is closed. */
void *walk_new(struct exec *x, size_t size, const struct walk_kind *kind);
/* Starts the walk, and may also finish it. The walk is freed at its end. */
void walk_run(struct exec *x, struct walk *walk);

/* For `visit`: walk_list() adds a key to the list, and walk_forget() empties the list. */
void walk_list(struct walk *walk, struct slice key);
void walk_forget(struct walk *walk);
/* For `answer`: replies with the listed keys, one after the other. */
void walk_reply_listed(struct exec *x, struct walk *walk);

#endif
