/* standby_inside.h - what standby_holder.c and standby_heir.c share. */
#ifndef CORRAL_STANDBY_INSIDE_H
#define CORRAL_STANDBY_INSIDE_H

#include "cluster/holders/holders.h"
#include "cluster/placement.h"
#include "server/base/lock.h"
#include "server/client/state.h"
#include "server/nodes/near/voids.h"
#include "server/nodes/standby/standby.h"

enum copy_what {
    COPY_BEGINS = 1, /* this question begins the session */
    COPY_ALL = 2,    /* also items that are marked already */
    COPY_NAMED = 4,  /* only the items with these names; the answer has no cursor */
    COPY_CLOCK = 8   /* the heir understands VOID_TIME. Older versions ignore this */
};
/* A cursor in an answer: the holder has more new items. It means the same as 0 if a search is due. */
#define CURSOR_NEWEST UINT64_MAX
enum { COPY_HEAD = 17, COPY_CLOCK_BYTES = 8, COPY_LACKS_BYTES = 8, COPY_ANSWER_HEAD = 8, VOID_HEAD = 8 };

enum {
    HEIRS_MAX = 64,   /* nodes that can have copies of this node's keys */
    HOLDERS_MAX = 64, /* nodes of which this one can have copies */
    STRIPES = 64,
    SKIPPED_PLACES = 4096,
    CHANGED_BYTES = 64 * 1024
};

/* Another node that has copies of this node's keys. */
struct heir {
    enum { HEIR_NONE, HEIR_COPIES, HEIR_FAILED, HEIR_STRUCK } state;
    struct node_id node;
    uint64_t session;
    /* This node's clock of items is ahead of the heir's by this time, or by less. So if the heir gets an
     * expiry minus this, its copy does not live longer than the item. Valid if the heir has a clock. */
    bool has_clock;
    span ahead;
    /* How many items of this node belong to the heir, and how many of them it has: in the current search, and
     * in the last one. */
    uint64_t looked, had, all, copies;
    uint64_t lacks;    /* of these copies, the heir had no room for so many */
    uint64_t pages;    /* answers in the current search */
    instant search_at; /* when the next search begins */
    /* The number of items that were ever stored here when the heir last got all new ones. */
    uint64_t stored;
    struct store_place *newest; /* where new items are; NULL: a question is being answered, or none was yet */
};

/* Copies for which this node had no room. Their items have a mark, so only a pass with COPY_ALL brings them
 * again. */
struct lacking {
    uint64_t count;   /* may be too high, because some of the items may be gone */
    uint64_t in_pass; /* since the last such pass began */
    bool is_told;     /* the holder knows that some are lacking */
    bool retries;     /* such a pass is under way */
    unsigned tries;   /* passes in a row that have not brought all copies */
    instant retry_at;
};

/* Another node of which this one has copies. */
struct kept {
    uint64_t session; /* 0: this place is free */
    struct holder holder;
    bool known;  /* the holder supports standby copies */
    bool asking; /* a COPY is under way */
    bool begun;  /* the holder knows the session */
    bool all;    /* this pass also asks for marked items */
    uint64_t cursor;
    bool over;     /* this node serves some of the copies, so it is too late to delete any */
    int64_t pages; /* answers in this pass */
    instant next, died;
    instant refused; /* when the holder said that it does not know the session; ms 0: it has not */
    /* For each database of the clients: the hidden one with its copies; 0: none yet. */
    uint8_t hidden[STORE_DATABASES_MAX];
    /* The keys that changed while a COPY was under way. Its answer may contain their old values, so this node
     * skips them. It is a hash table: the lowest bits of each hash are replaced by enum skipped, and 0 is a
     * free place. */
    uint64_t skipped[SKIPPED_PLACES];
    unsigned skipped_len;
    bool skips_all;
    bool misses; /* some items have a mark, but this node has neither a copy nor their names */
    struct lacking lacking;
    /* Keys whose copies were deleted because of a change: for each, 1 database, 2 length, name. This node
     * asks for their new values. If there is no room for a name, the next search finds the item. */
    uint8_t changed[CHANGED_BYTES];
    size_t changed_len;
    instant changed_at; /* when the first of them was noted */
    /* While they were moved, the clients' databases were flushed. So no more may arrive there. */
    _Atomic bool flushed;
    /* For granules that this node has inherited: the position in the search for copies that are still here.
     */
    unsigned bring_db;
    uint64_t bring_cursor;
    bool brings;
};

struct standby {
    pthread_mutex_t lock; /* protects the first fields; taken before the locks of shards */
    struct heir heirs[HEIRS_MAX];
    /* For each heir, one bit for each granule: it was given all items; the current search gives it the items.
     * A granule gets another heir when nodes join or die. Then its items still have the marks from the old
     * one. */
    uint8_t given[HEIRS_MAX][GRANULES_MAX / 8], sought[HEIRS_MAX][GRANULES_MAX / 8];
    /* These bits say that the heir knows the lineage, without which the voters refuse its copies. */
    uint8_t knows[HEIRS_MAX][GRANULES_MAX / 8];
    struct kept kept[HOLDERS_MAX];
    bool hidden[STORE_DATABASES_MAX]; /* hidden databases in use */
    uint64_t ahead; /* bytes that have arrived too early for the limit of half of cluster-handover-rate */
    int64_t refilled_ms;
    _Atomic uint64_t received; /* copies that were ever stored here */
    uint64_t followed;         /* version of the routes when holder_tick() last looked at the heirs */
    bool is_full;              /* there is no memory for more copies */
    instant look;              /* when to look at this again */
    /* For worker 0: the granules whose copies it moves, with their number + 1 in `kept`. */
    uint8_t searched[GRANULES_MAX];
    _Atomic bool must_strike;
    _Atomic uint64_t gained;          /* number of the last change before this node got its latest granule */
    pthread_mutex_t stripes[STRIPES]; /* held while a copy moves to where clients find it */
    /* For each granule: one bit for each heir that may have copies of it. */
    _Atomic uint64_t copied_to[GRANULES_MAX];
    /* For each granule that this node has inherited: the number + 1 in `kept`; 0: none. */
    _Atomic uint8_t inherited[GRANULES_MAX];
};

/* Wakes the workers whose replies may be sent now. */
void standby_settled(struct server *server, const struct worker *by);

/* ---- standby_holder.c ---- */
/* Ends the sessions of dead heirs. */
void holder_tick(struct worker *worker);
/* Tells the heirs about all changes that they do not know yet. */
void holder_tell_voids(struct worker *worker);

/* ---- standby_heir.c ---- */
void heir_tick(struct worker *worker);
/* After another node has died, this one serves some of its keys. Moves some of their copies into the store.
 * Returns true if there are more. */
bool heir_bring_some(struct worker *worker);
void heir_dropped(struct server *server, const struct group_drop *drop);
void heir_flushed(struct server *server, int db);

#endif
