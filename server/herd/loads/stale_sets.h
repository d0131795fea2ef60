/* stale_sets.h - decides whether a value may have been loaded before its key was deleted or changed.
 *
 * A plain SET carries no token, so the node cannot see from which fetch it comes. It can only count:
 *
 *          | a client is sent | a value comes              | the key is deleted
 *   -------+------------------+----------------------------+-------------------
 *   quiet  | fresh            | new                        | quiet
 *   fresh  | fresh            | new                        | old
 *   old    | mixed            | old                        | old
 *   mixed  | mixed            | new if proven, see below   | old
 *
 * quiet: no fetch is under way. fresh: the key was not deleted since the first one began. old: all fetches
 * began before the last delete. mixed: some began before it, and some after it. A key has such a state, and
 * with a rule, so has each connection that loads it (misses.h). A value of a mixed key is new if
 *
 * 1. its connection is fresh, and nothing suggests that it belongs to a pool or replaces another one,
 * 2. its bytes have come more often than there are old fetches, so that one of them began after the delete,
 * 3. its address has no old fetch (addresses.h), or
 * 4. the old fetches are so overdue that they count as lost (stale_horizon()).
 *
 * One guess is needed for GET, DEL, GET, SET in a single thread. If a connection has deleted the key itself,
 * or the key was dropped with a group, its value belongs to its last miss, until the connection is known to
 * be shared. If that was wrong, its next value deletes the first one.
 *
 * The values of one herd replace each other, as in Redis. A writer's value must not be replaced like that.
 * The node recognises a writer because its connection has not missed the key, or else afterwards, because
 * there are more values than misses.
 *
 * An old value is refused only if it is a copy: a rule says so, or the key was not deleted but invalidated,
 * alone or with a group of keys. For this, each fetch remembers how many drops of groups came before it. */
#ifndef CORRAL_STALE_SETS_H
#define CORRAL_STALE_SETS_H

#include "server/herd/loads/addresses.h"
#include "server/herd/loads/fetching.h"

/* A part of a row; see fetching_row.h for the types of clients and times. */
struct stale_guard {
    uint32_t first_ms;   /* the first miss since the key was quiet */
    uint32_t took_ms;    /* how long the slowest load has taken since then; 0: no value has come */
    uint32_t old_ms;     /* the last miss before the last delete */
    uint32_t deleted_ms; /* when the key was last deleted, */
    uint32_t deleted_in; /* in which turn of a client (see fetching_by), */
    uint32_t deleter;    /* and by which client. Both are 0 for a drop of many keys */
    uint32_t dropped;    /* the lower half of the number of the last drop that was looked at */
    uint32_t drain_ms;   /* if `refuses`: when readers last began to wait for the key to become quiet */
    uint32_t overdue_ms; /* how long after its miss an overdue value has come; 0: none since the last miss */
    uint32_t storer;     /* the client that sent the last value */
    uint32_t value;      /* a hash of the last value that came while the key was mixed, */
    uint8_t equal;       /* and how often it came in a row */
    uint8_t reuses : 2;  /* how many misses had fetching_by.reuses */
    bool several : 1;    /* more than one connection has missed the key */
    bool mixed : 1;
    bool refuses : 1; /* it is mixed, and its connections prove nothing, so further values will be refused */
    bool copies : 1;  /* the fetches that were overtaken load copies */
    bool unmatched : 1;      /* a value has come over a connection that had not missed the key */
    bool guessed : 1;        /* a value counted as new by the guess above */
    bool may_be_write : 1;   /* a value that has ended a fetch may have been a writer's */
    bool replaced : 1;       /* and a later one has replaced it */
    bool reload_differs : 1; /* a value that was taken for a reload has changed the key */
    bool lacks_drops : 1;    /* the fetches began before this node joined, so any tag may have been dropped */
    uint16_t old;            /* how many fetches the last delete has overtaken */
    uint16_t refusals;       /* how many values were refused because of a possible pool */
    uint16_t flushes;        /* the lower half of fetching->flushes when the row was last looked at */
    struct address_loads addresses;
};

/* Returns for how long after its miss a value is expected. */
span stale_horizon(const struct row *row, const struct fetching_by *by);
/* Applies flushes, drops of groups, and the time. Call this before the row is used. */
void stale_catch_up(struct row *row, const struct fetching_by *by, uint16_t flushes);
/* Call this before a fetch is added to the row. */
void stale_missed(struct row *row, const struct fetching_by *by);
void stale_deleted(struct row *row, const struct fetching_by *by);

/* Judges a value. If it ends a fetch, the caller removes one. `row` is NULL if there is none. */
struct fetching_value stale_judge(struct pools *pools, struct row *row, const struct fetching_by *by,
                                  struct slice value);

#endif
