/* fetching_row.h - a row of the table of fetching.h. Four files share it, under the lock of its set:
 *
 *   fetching.c    counts the fetches, and decides which readers wait
 *   stale_sets.c  decides which values are too old to be stored
 *   pools.c       guesses how applications use their connections */
#ifndef CORRAL_FETCHING_ROW_H
#define CORRAL_FETCHING_ROW_H

#include "server/herd/loads/fetching.h"
#include "server/herd/loads/pools.h"
#include "server/herd/loads/stale_sets.h"

enum { ROW_SENT = 4 }; /* the first fetch of a key and the latest three; the others are only counted */

/* Clients are results of pools_client(). Times that end in _ms are the lower half of an instant. */
struct sent {
    uint32_t client : 30; /* 0: the fetch is so overdue that no reader waits for it */
    bool fresh : 1; /* the key was not deleted since, and no value has come over this connection for it */
    bool twin : 1;  /* the connection was sent once more, and the value of that fetch has come */
    uint32_t ms;
    uint32_t drops; /* the lower half of by->drops */
};

/* A key that is being loaded. */
struct row {
    uint64_t key;
    struct stale_guard stale;
    uint8_t unproven; /* how many values were not proven lately */
    /* The rest is about the recent fetches, for which readers may wait. */
    instant last_miss;  /* in full, because a row may stay unused for longer than 32 bits of ms last */
    uint32_t missed_ms; /* when the first round began */
    uint32_t round_ms;  /* when this round began */
    uint32_t came_ms;   /* when the first value came after the last miss */
    uint16_t more;      /* fetches that are not in `sent` */
    uint16_t sent_now;  /* how many clients were sent in this round */
    uint16_t slow_ms;   /* how long the last load took, if it was unusually slow; or NO_VALUE_MS */
    uint8_t len : 4;
    uint8_t again : 4; /* how often a client that was sent has read the key again without waiting */
    /* If no value comes in time, more clients are sent, in rounds of 2, 4, 8, ... The first round is 0. It
     * begins with the first miss after a value, or after a delete if there is no rule. */
    uint8_t round : 3;
    bool teaches : 1;              /* see fetching_by */
    bool blocked : 1;              /* a client that was sent has read the key again, and could not wait */
    bool misses : 1;               /* clients have missed the key since the first round began */
    bool asked_again : 1;          /* a client that was sent has read the key again, and had to wait */
    bool wasted_wait : 1;          /* a request has waited in vain */
    uint8_t counted : 3, owed : 3; /* misses that count for the kind, and those that no value has answered */
    bool refreshes : 1;   /* a client was sent although the key has a value, and none has come since */
    bool pooled : 1;      /* see fetching_by */
    bool copies : 1;      /* see fetching_by */
    uint8_t values : 4;   /* how many have come since the first round began */
    bool answered : 1;    /* a value has come since the last miss, not counting that of a reload */
    bool written_off : 1; /* earlier fetches have ended, because the rule names a lock */
    bool lock_passed : 1; /* if the application has a lock, its holder has got it after the last delete */
    uint8_t unfilled : 2; /* how many clients in a row have stored no value although they were sent */
    bool reloads : 1;     /* one of the fetches may be a reload, see reload.h */
    bool atomic : 1;      /* the last miss was part of a transaction */
    struct pool_watch pool;
    struct sent sent[ROW_SENT]; /* the oldest is the first */
};

/* Returns the time since `then_ms`. A worker reads the clock before it gets the lock, so another one may have
 * stored a slightly later time. */
static inline uint32_t row_age(uint32_t then_ms, instant now)
{
    enum { AHEAD_MAX_MS = 60 * 1000 };
    uint32_t ms = (uint32_t)now.ms - then_ms;

    return ms < UINT32_MAX - AHEAD_MAX_MS ? ms : 0;
}

static inline unsigned row_fetches(const struct row *r)
{
    return r->len + r->more;
}

/* Returns the index of the latest fetch of this client, or -1. */
static inline int row_find_sent(const struct row *r, uint64_t client)
{
    int i = r->len;

    while (--i >= 0 && r->sent[i].client != pools_client(client))
        ;
    return i;
}

/* ---- loads without a row ---- */

/* Like forgotten_add(). Known copies also go into filters of their own, which other misses cannot fill. */
void fetching_forget(struct fetching *fetching, uint64_t key, struct forgotten_load load, bool is_copy,
                     instant now);
/* Like forgotten_find() for a key with a rule. It has to be in both sets of filters. */
struct forgotten_load fetching_find_forgotten_copy(const struct fetching *fetching, uint64_t key,
                                                   instant now);

#endif
