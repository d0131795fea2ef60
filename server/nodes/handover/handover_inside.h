/* handover_inside.h - what handover.c and the handover_*.c files share: the state of all transfers. */
#ifndef CORRAL_HANDOVER_PRIVATE_H
#define CORRAL_HANDOVER_PRIVATE_H

#include "protocol/key_names.h"
#include "server/core/state.h"
#include "server/nodes/handover/flushes.h"
#include "server/nodes/handover/gains.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/handover/move.h"
#include "server/nodes/handover/pulls.h"
#include "server/nodes/handover/unpacker.h"
#include "server/nodes/loss/aside.h"

/* Which keys a BATCH lists. A round makes the passes in the order PASS_UNEVICTABLE, PASS_USED, PASS_ALL. */
enum pass { PASS_USED, PASS_ALL, PASS_UNEVICTABLE };

/* A round goes through all items that one other node still has for this one. Only worker 0 uses it. */
struct round {
    struct round *next;
    struct node_id source;
    struct worker *worker;
    bool running, asking; /* the round is not finished; a call is under way */
    enum pass pass;
    bool page_last;   /* the last page of this pass has arrived */
    bool left_some;   /* some keys were left out, so another round is needed */
    bool lacked_room; /* some of them because this node had no room */
    /* The next round pulls only so many granules, see narrow(). 0: all. */
    unsigned width;
    bool is_narrow;         /* this round does so */
    int64_t rests_until_ms; /* after a key has found no room, in ticks */
    /* The other node has no more items for this one. But pulls that began before, up to last_pull, may
     * still be under way. */
    bool closing;
    uint64_t last_pull; /* pulls_serial() at that time */
    uint64_t last_move; /* move_last_number() when those pulls had ended; UINT64_MAX: they have not */
    uint64_t cursor;
    struct out page;    /* the names of the last page */
    size_t page_done;   /* bytes of it that were dealt with */
    unsigned take_keys; /* most keys in the next TAKE, see pace() */
    int64_t min_ms;     /* how long a small TAKE needs */
    /* copy of handover->gained when the round began, for the granules with this source; 0 for all others */
    uint32_t gained[GRANULES_MAX];
};

struct paging {
    struct worker *worker;
    struct round *round;
};

/* The flags of a granule are not one state, because it can be closed, swept and set aside, and have guests,
 * all at once. They are arrays because the sweep and routes_close() take sets of granules. */
struct handover {
    struct moves *moves;
    struct pulls *pulls;
    struct gains gains;
    struct unpacker *unpacker;
    struct retention *retention; /* these two exist only with the option standby */
    struct hidden *hidden;
    _Atomic unsigned noted_backs; /* questions for noted keys that are under way */
    struct round *rounds;
    uint64_t bytes_ahead; /* how many bytes arrived too early for cluster-handover-rate; only for worker 0 */
    int64_t refilled_ms;
    /* For each granule with a source: the database was flushed, so no more of its items are pulled. There is
     * a row for each database, and no table outside of a cluster. Nodes have the default number of granules.
     */
    _Atomic bool (*void_source)[GRANULES_DEFAULT];
    /* how often each granule has got a source; this is a part of the ids in `pulls` */
    _Atomic uint32_t gained[GRANULES_MAX];
    /* the value of `gained` when all items of the granule had arrived */
    _Atomic uint32_t pulled[GRANULES_MAX];
    /* the value of `gained` when a read has last missed a key that may still arrive */
    _Atomic uint32_t missed[GRANULES_MAX];
    _Atomic int64_t awaited_ms[GRANULES_MAX]; /* since when the source is SOURCE_AWAITED */
    /* For the control thread: granules that have moved away, and of which this node may still have items. */
    bool leftovers[GRANULES_MAX];
    bool was_given[GRANULES_MAX]; /* it has moved as planned, so its recipient takes all these items */
    /* For the granules in `leftovers`: the number that identifies their items (see cluster_state), if this
     * node may serve these items again; else 0. */
    uint32_t items_id[GRANULES_MAX];
    /* Those of `leftovers` that this node will serve as soon as their old items are dropped. */
    bool closed[GRANULES_MAX];
    /* See handover_flush_leftovers(). If a granule has such marks, a sweep drops only these databases. */
    struct flushes late_flushes;
    bool has_guests[GRANULES_MAX]; /* this node will serve these as soon as it has put their guests away */
    bool swept[GRANULES_MAX];      /* the granules that the current sweep drops */
    uint64_t sweep_at;             /* its position in the store */
    uint64_t sweep_dropped;
    /* For the granules in `leftovers`: their loss count when this node last served them, or NO_FAILOVER. */
    uint16_t losses[GRANULES_MAX];
    bool is_set_aside[GRANULES_MAX];        /* their kept items are in a file, or on their way to it */
    bool is_unkept_set_aside[GRANULES_MAX]; /* the same for their other unevictable items */
    struct aside_job *aside;                /* the sweep waits for it */
    bool has_stopped; /* nothing is swept any more, because all kept items are set aside */
    /* If this node has become the owner of more granules lately: how many it had before, and until when
     * keep-memory grows with them. Otherwise 0. */
    unsigned usual_share;
    int64_t stretched_until_ms;
    struct {
        uint64_t routes_version;
        unsigned leftovers, share;
    } counted; /* the last arguments and result of present_share() */
    unsigned granules, closed_len, swept_len;
    _Atomic unsigned leftovers_len; /* other threads read it */
    _Atomic bool has_outdated;      /* see handover_has_outdated() */
};

/* Selects the databases of the clients, and the items that wait for an acknowledgement, but no granule yet.
 */
struct aside_keys handover_own_keys(const struct server *server);

/* Lists all items, also expired ones, because they may be in their grace. */
static const instant long_ago = {0};

/* Call it after `leftovers` has changed. */
void handover_note_outdated(struct handover *h);

/* Raises keep-memory while this node serves more granules than usual, and lowers it again afterwards. The
 * control thread calls it regularly. */
void handover_update_keep_limit(struct server *server);

/* Returns how many bytes may arrive at once at this rate. */
static inline uint64_t rate_burst(const struct worker *w)
{
    uint64_t rate = option_live(w->exec.options, cluster_handover_rate);

    return rate == 0 ? UINT64_MAX : rate / 20 + 1; /* for 50 ms */
}

/* Returns true if the item of this key is here, if there is one, and not at the previous node. Otherwise
 * begins to pull it. */
bool handover_is_settled(struct worker *worker, const struct key *key);
/* Like handover_is_settled(), for a script that runs alone and cannot begin again: waits for the item on the
 * spot, for at most this time. */
bool handover_settle_now(struct worker *w, const struct key *key, int64_t max_ms);

/* ---- bodies of BATCH ---- */

enum { PAGE_ASK = 11, PAGE_EXPECTS = 8 + GRANULES_MAX / 8, PAGE_HEAD = 10 };
void page_ask(uint8_t body[PAGE_ASK], uint64_t cursor, enum pass pass, unsigned keys);
/* Writes the optional end of the question: which process it is for, and which granules the round pulls. */
void page_expect(uint8_t to[PAGE_EXPECTS], const struct round *round, const struct routes *routes,
                 uint16_t source);
/* Reads the answer: removes the part in front of the names of the keys. Returns false if it is malformed. */
bool page_open(struct slice *page, uint64_t *cursor, unsigned *keys);

#endif
